//! The two builds of the workspace, minimal and full. All test commands use one of these two,
//! because any other selection of packages would make cargo compile many crates again.

use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

use anyhow::{Context, Result};

use crate::brokers;
use crate::run::{cargo, run, target};

/// The packages that need the client of a broker, or of OpenTelemetry.
fn only_in_full_build() -> Vec<String> {
    let brokers = brokers::ALL.iter().map(|broker| broker.name);
    let names = brokers.chain(["otel", "bench", "bench-everyday", "test-config"]);
    names.map(|name| format!("pumphouse-{name}")).collect()
}

/// The packages that have default features. The minimal build compiles them without those features,
/// and the full build with them.
const IN_BOTH_BUILDS: &[&str] =
    &["pumphouse", "pumphouse-conformance", "pumphouse-e2e", "pumphouse-fuzzing"];

/// If this variable is set, the full build optimizes the host's core and its libraries. Their first
/// build then takes much longer, so it pays only where the result is kept, as in CI's cache.
const OPTIMIZE: &str = "PUMPHOUSE_TEST_OPTIMIZE";

/// Large crates of which the tests run too little to be worth optimizing.
const RARELY_RUN: &[&str] = &[
    "aws-config",
    "aws-lc-sys",
    "aws-sdk-signin",
    "aws-sdk-sns",
    "aws-sdk-sso",
    "aws-sdk-ssooidc",
    "aws-sdk-sts",
    "chrono-tz",
    "google-cloud-pubsub",
    "pulley-interpreter",
    "rdkafka-sys",
    "rocketmq-auth",
    "rocketmq-client-rust",
    "rocketmq-model",
    "rocketmq-observability",
    "rocketmq-protocol",
    "rocketmq-runtime",
    "rocketmq-transport",
    "wast",
];

fn in_full_build() -> Vec<String> {
    IN_BOTH_BUILDS.iter().map(|name| (*name).to_owned()).chain(only_in_full_build()).collect()
}

/// Cargo's settings for [`OPTIMIZE`]. Assertions and overflow checks stay on. The full build's own
/// packages aren't optimized, because most of their code is tests.
fn optimizing_settings() -> Vec<String> {
    let skipped = RARELY_RUN.iter().map(|name| (*name).to_owned()).chain(in_full_build());
    let skipped = skipped.map(|name| format!("profile.dev.package.{name}.opt-level=0"));
    // Of the levels that optimize, "z" compiles fastest.
    skipped.chain([r#"profile.dev.opt-level="z""#.to_owned()]).collect()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Build {
    /// Without default features. It reuses everything that the quickstart has compiled.
    Minimal,
    /// The program as it ships, and the packages that the minimal build leaves out.
    Full,
}

impl Build {
    /// A cargo command for the packages of this build.
    pub(crate) fn cargo(self, arguments: &[&str]) -> Command {
        let mut command = cargo(arguments);
        match self {
            Self::Minimal => {
                command.args(["--workspace", "--no-default-features"]);
                command.args(only_in_full_build().iter().flat_map(|name| ["--exclude", name]));
            }
            Self::Full => {
                command.args(in_full_build().iter().flat_map(|name| ["-p", name]));
                if env::var_os(OPTIMIZE).is_some() {
                    command.args(optimizing_settings().iter().flat_map(|it| ["--config", it]));
                }
            }
        }
        command
    }

    /// Builds `pumphouse` and the other binaries. It also builds one small test, because only then
    /// does cargo enable the features of the dev-dependencies. With the same features, it reuses
    /// the crates that it has compiled for the tests.
    pub(crate) fn build_binaries(self) -> Result<()> {
        run(&mut self.cargo(&["build", "--bins", "--test", "repository"]))?;
        self.save_pumphouse()
    }

    /// The path of this build's `pumphouse`. The file exists after [`Self::save_pumphouse`].
    pub(crate) fn pumphouse(self) -> PathBuf {
        match self {
            Self::Minimal => target().join("debug/pumphouse-minimal"),
            Self::Full => target().join("debug/pumphouse-full"),
        }
    }

    /// Keeps the `pumphouse` that cargo has just built under a separate name, as a hard link. Both
    /// builds write to `debug/pumphouse`, so the other build would replace it.
    pub(crate) fn save_pumphouse(self) -> Result<()> {
        let link = self.pumphouse();
        // The link may not exist yet.
        let _ = fs::remove_file(&link);
        fs::hard_link(target().join("debug/pumphouse"), &link)
            .with_context(|| format!("can't create {}", link.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::output;

    /// Each dependency with its features.
    #[cfg(target_os = "linux")]
    fn dependencies(mut tree: Command) -> std::collections::BTreeSet<String> {
        tree.args(["--offline", "--prefix=none", "--format={p} {f}"]);
        output(&mut tree).unwrap().lines().map(|line| line.replace(" (*)", "")).collect()
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn the_minimal_build_reuses_every_crate_of_the_quickstart() {
        let quickstart = ["tree", "-p", "pumphouse", "--no-default-features", "--edges=no-dev"];
        let quickstart = dependencies(cargo(&quickstart));
        let minimal = dependencies(Build::Minimal.cargo(&["tree"]));

        let compiled_again = Vec::from_iter(quickstart.difference(&minimal));
        assert!(
            compiled_again.is_empty(),
            "the tests enable more features of these crates; enable them in \
             host/sandbox/features too: {compiled_again:#?}"
        );
    }

    #[test]
    fn the_tests_of_every_default_feature_are_built() {
        let metadata = output(&mut cargo(&["metadata", "--no-deps", "--format-version=1"]));
        let metadata: serde_json::Value = serde_json::from_str(&metadata.unwrap()).unwrap();

        for package in metadata["packages"].as_array().unwrap() {
            let name = package["name"].as_str().unwrap();
            let is_only_in_full_build = only_in_full_build().iter().any(|it| it == name);
            if package["features"]["default"].is_array() && !is_only_in_full_build {
                assert!(IN_BOTH_BUILDS.contains(&name), "add {name} to IN_BOTH_BUILDS");
            }
        }
    }
}

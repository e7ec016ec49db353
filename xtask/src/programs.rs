//! Builds and runs the test programs. Prints the output of each when it ends.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

use anyhow::{Context, Result};
use serde_json::Value;

use crate::cache::search_path;
use crate::guests;
use crate::run::{cargo, output, root, target};
use crate::summary::{Counts, Report, TestNames, failures_in};
use crate::times::Times;
use crate::tools::{Missing, Tool};

/// This package marks the trials of missing brokers as ignored.
const CONFORMANCE: &str = "pumphouse-conformance/";

/// A broker's crate has its tests with a server in a program of this name. They mostly wait, so more
/// threads than processors help.
const BROKER_SUITE: &str = "/suite";
const BROKER_SUITE_THREADS: &str = "6";

/// A command that runs tests, and takes the arguments of Rust's test harness.
pub(crate) struct Program {
    /// `package/target`
    pub(crate) name: String,
    command: Command,
}

/// Builds the programs like `cargo test` does.
pub(crate) fn build() -> Result<Vec<Program>> {
    let arguments = ["test", "--no-run", "--workspace", "--message-format=json-render-diagnostics"];
    println!("\n$ cargo {}", arguments.join(" "));
    let lines = output(cargo(&arguments).stderr(Stdio::inherit()))?;

    let messages = lines.lines().filter_map(|line| serde_json::from_str(line).ok());
    let mut programs: Vec<_> = messages.filter_map(|message| Program::of(&message)).collect();
    programs.push(Program::cargo("guests/all", "guests", &["test"]));
    programs.push(Program::cargo("documentation/all", ".", &["test", "--doc", "--workspace"]));
    programs.push(build_without_features());
    Ok(programs)
}

/// Checks that the quickstart's program compiles. The quickstart and the lints reuse this build.
fn build_without_features() -> Program {
    let arguments = ["build", "--package", "pumphouse", "--no-default-features"];
    let mut program = Program::cargo("without-features/pumphouse", ".", &arguments);

    // Shares the compiled crates, but doesn't replace the program that other tests run.
    let shared = std::env::var_os("CARGO_BUILD_BUILD_DIR").unwrap_or_else(|| target().into());
    program.command.env("CARGO_BUILD_BUILD_DIR", shared);
    program.command.env("CARGO_TARGET_DIR", target().join("without-features"));
    program
}

/// Lists the tests of the programs in which some need a tool.
pub(crate) fn test_names(programs: &[Program], tools: &[&Tool]) -> Result<TestNames> {
    let mut names = TestNames::new();
    for program in programs {
        let mut tests = tools.iter().flat_map(|tool| tool.tests);
        if !tests.any(|tests| tests.program == program.name) {
            continue;
        }

        let list = output(Command::new(program.command.get_program()).arg("--list"))?;
        let tests = list.lines().filter_map(|line| line.strip_suffix(": test"));
        names.insert(program.name.clone(), tests.map(str::to_owned).collect());
    }
    Ok(names)
}

impl Program {
    /// Tests that cargo compiles when it runs them. `folder` starts at the repository's root.
    pub(crate) fn cargo(name: &str, folder: &str, arguments: &[&str]) -> Self {
        let mut command = cargo(arguments);
        command.arg("--").current_dir(root().join(folder));
        Self { name: name.to_owned(), command }
    }

    /// Reads one of cargo's messages. The program gets the same environment as from cargo.
    fn of(message: &Value) -> Option<Self> {
        if !message.pointer("/profile/test")?.as_bool()? {
            return None;
        }

        // For example `path+file:///…/host/cli#pumphouse@0.1.0`. Cargo omits the name if the folder
        // has the same name.
        let (path, id) = message["package_id"].as_str()?.rsplit_once('#')?;
        let (package, version) = match id.split_once('@') {
            Some((package, version)) => (package, version),
            None => (path.rsplit('/').next()?, id),
        };
        let name = format!("{package}/{}", message.pointer("/target/name")?.as_str()?);
        let folder = Path::new(message["manifest_path"].as_str()?).parent()?;

        let mut command = Command::new(message["executable"].as_str()?);
        command
            .current_dir(folder)
            .env("CARGO_MANIFEST_DIR", folder)
            .env("CARGO_PKG_NAME", package)
            .env("CARGO_PKG_VERSION", version)
            // Tests build new projects with equal names, which must not share a folder.
            .env_remove("CARGO_BUILD_BUILD_DIR")
            // Otherwise the tests build the binary, with other features of its dependencies.
            .env("PUMPHOUSE_BINARY", guests::pumphouse());
        if name.ends_with(BROKER_SUITE) {
            command.env("RUST_TEST_THREADS", BROKER_SUITE_THREADS);
        }
        if name.starts_with(CONFORMANCE) {
            command.env("PUMPHOUSE_SAMPLE", "1");
        } else {
            // Tests that need a tool are marked as ignored, for a plain `cargo test`.
            command.arg("--include-ignored");
        }
        Some(Self { name, command })
    }

    /// Lets the program use only the processor time that others leave.
    pub(crate) fn at_lowest_priority(self) -> Self {
        let mut nice = Command::new("nice");
        nice.args(["-n", "19"]).arg(self.command.get_program()).args(self.command.get_args());
        nice.current_dir(self.command.get_current_dir().unwrap_or(&root()));
        for (name, value) in self.command.get_envs() {
            match value {
                Some(value) => nice.env(name, value),
                None => nice.env_remove(name),
            };
        }
        Self { command: nice, ..self }
    }

    /// Runs the tests that need none of the missing tools.
    pub(crate) fn run(mut self, missing: &[Missing]) -> Report {
        self.skip(missing);

        let log = target().join("tests").join(format!("{}.log", self.name.replace('/', "-")));
        let (failure, times) = match self.run_with_log(&log) {
            Ok((status, times)) if status.success() => (None, times),
            Ok((status, times)) => (Some(format!("{status}; see {}", log.display())), times),
            Err(error) => (Some(format!("{error:#}")), Times::default()),
        };

        let text = fs::read(&log).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let result = failure.as_deref().unwrap_or("ok");
        println!("\n== {} after {} s: {result}\n{text}", self.name, times.wall.as_secs());
        let (counts, failed_tests) = (Counts::parse(&text), failures_in(&text));
        Report { program: self.name, counts, times, failure, failed_tests }
    }

    fn skip(&mut self, missing: &[Missing]) {
        for tests in missing.iter().flat_map(|missing| missing.tool.tests) {
            if tests.program == self.name {
                self.command.args(["--skip", tests.filter]);
            }
        }

        let brokers: Vec<_> = missing.iter().filter_map(|missing| missing.tool.broker).collect();
        if brokers.is_empty() {
            self.command.env_remove("PUMPHOUSE_SKIP");
        } else {
            self.command.env("PUMPHOUSE_SKIP", brokers.join(","));
        }
    }

    fn run_with_log(&mut self, log: &Path) -> Result<(ExitStatus, Times)> {
        let file = fs::create_dir_all(log.parent().unwrap_or(log))
            .and_then(|()| File::create(log))
            .with_context(|| format!("can't create {}", log.display()))?;

        self.command.env("PATH", search_path()?);
        self.command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        Times::measure(&mut self.command).context("it could not be started")
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use serde_json::json;

    use super::*;
    use crate::tools::samples;

    fn without_sqs_and_pubsub(package: &str, target: &str) -> Command {
        let message = json!({
            "package_id": format!("path+file:///a#{package}@0.1.0"),
            "manifest_path": "/a/Cargo.toml",
            "target": { "name": target },
            "profile": { "test": true },
            "executable": "/a/test",
        });
        let mut program = Program::of(&message).unwrap();
        let missing = |tool| Missing { tool, cause: String::new() };
        program.skip(&[missing(&samples::SQS), missing(&samples::PUBSUB)]);
        program.command
    }

    #[test]
    fn a_missing_tool_skips_only_its_own_tests() {
        let cloud = without_sqs_and_pubsub("pumphouse-e2e", "cloud");
        assert_eq!(
            Vec::from_iter(cloud.get_args()),
            ["--include-ignored", "--skip", "sqs::", "--skip", "hosts::", "--skip", "pubsub::"]
        );

        let embedded = without_sqs_and_pubsub("pumphouse-e2e", "embedded");
        assert_eq!(Vec::from_iter(embedded.get_args()), ["--include-ignored"]);
    }

    #[test]
    fn the_conformance_suite_gets_the_names_of_missing_brokers() {
        let suite = without_sqs_and_pubsub("pumphouse-conformance", "conformance");
        let skip = (OsStr::new("PUMPHOUSE_SKIP"), Some(OsStr::new("sqs,pubsub")));
        assert!(suite.get_envs().any(|variable| variable == skip));
        assert_eq!(suite.get_args().count(), 0);
    }
}

//! Builds the test programs, and finds the group of each test. A group, such as `kafka` or
//! `python`, is a set of tests that need the same tools (see `groups.rs`). `builds.rs` describes
//! the minimal and the full build.

use std::env::consts::OS;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::builds::Build;
use crate::groups::{self, FEATURES, QUICK};
use crate::job::Job;
use crate::run::{at_low_priority, output};

/// The programs whose tests are in several groups. In these, a test's path names its group, as
/// `python` does in `libraries::python::a_test`. In other programs, a module with a group's name
/// has no special meaning.
const GROUPED_BY_PATH: &[&str] = &[
    "e2e/cloud",
    "e2e/embedded",
    "e2e/libraries",
    "e2e/random",
    "e2e/runtimes",
    "embedded/processes",
    "hostile/hostile",
    "sandbox/reuse",
    "telemetry/metrics",
    "test-brokers/servers",
    STORE_TESTS,
];

/// The tests of this program are in the group `postgres`, unless their path names another group.
const STORE_TESTS: &str = "test-store/store";

/// These tests reach more code in the full build, so the group `features` runs them again. Each
/// entry is a program, or a program and a module.
const RUN_IN_BOTH_BUILDS: &[&str] = &[
    "pumphouse/unit",
    "fuzzing/short",
    "e2e/embedded operate::commands::",
    "e2e/embedded operate::configuration::",
];

/// The end of a conformance suite's name. Such a program gets the names of the groups, and selects
/// its trials itself, because it compares their results with a table.
const CONFORMANCE: &str = "/conformance";
/// The conformance suite that `cargo xtask conformance --cloud` runs.
const SHARED_CONFORMANCE: &str = "conformance/conformance";

/// A broker's crate has its tests with a server in a program of this name. They mostly wait, so more
/// threads than processors help.
const BROKER_SUITE: &str = "/suite";
const BROKER_SUITE_THREADS: &str = "6";

/// An executable that takes the arguments of Rust's test harness.
pub(crate) struct Program {
    /// `package/target`, without the prefix `pumphouse-`.
    name: String,
    build: Build,
    executable: PathBuf,
    /// The folder of its package.
    folder: PathBuf,
    tests: Vec<String>,
}

/// Builds `pumphouse` and all test programs.
pub(crate) fn build(build: Build, is_low_priority: bool) -> Result<Vec<Program>> {
    let format = "--message-format=json-render-diagnostics";
    let mut cargo = build.cargo(&["build", "--bins", "--tests", format]);
    if is_low_priority {
        cargo = at_low_priority(cargo.arg("--quiet"));
    }
    let lines = output(cargo.stderr(Stdio::inherit()))?;
    build.save_pumphouse()?;

    let messages = lines.lines().filter_map(|line| serde_json::from_str(line).ok());
    let mut programs = Vec::from_iter(messages.filter_map(|it| Program::parse(&it, build)));
    programs.sort_by(|a, b| a.name.cmp(&b.name));
    for program in &mut programs {
        program.tests = list_tests(program.command())?;
    }
    Ok(programs)
}

/// Builds only the conformance suite. Its command keeps the current folder, because the path of a
/// credentials file may be relative.
pub(crate) fn build_conformance() -> Result<Command> {
    let format = "--message-format=json-render-diagnostics";
    let mut cargo = Build::Full.cargo(&["build", "--test", "conformance", format]);
    let lines = output(cargo.stderr(Stdio::inherit()))?;

    let messages = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let mut programs = messages.filter_map(|it| Program::parse(&it, Build::Full));
    let program = programs.find(|program| program.name == SHARED_CONFORMANCE);
    Ok(Command::new(program.context("cargo built no conformance suite")?.executable))
}

fn list_tests(mut command: Command) -> Result<Vec<String>> {
    let list = output(command.arg("--list"))?;
    Ok(list.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
}

/// Whether a test can run on this operating system. A test that needs Linux has a name that starts
/// with `on_linux_`. Marking it as ignored wouldn't do, because xtask also runs ignored tests.
fn runs_on(system: &str, test: &str) -> bool {
    system == "linux" || !test.split("::").any(|name| name.starts_with("on_linux_"))
}

/// Prepares a job for each program that has tests in these groups. If both builds have a program,
/// the full build's is used.
pub(crate) fn jobs(minimal: &[Program], full: &[Program], groups: &[&str]) -> Result<Vec<Job>> {
    let only_minimal = minimal.iter().filter(|it| full.iter().all(|other| other.name != it.name));

    let mut jobs = Vec::new();
    for program in only_minimal.chain(full) {
        let job = if program.name.ends_with(CONFORMANCE) {
            program.conformance_job(groups)?
        } else {
            program.job(|test| groups.contains(&program.group_of(test, minimal)))
        };
        if job.expected_tests != Some(0) {
            jobs.push(job);
        }
    }
    Ok(jobs)
}

impl Program {
    /// Reads one of cargo's JSON messages. `None` unless it describes a test program.
    fn parse(message: &Value, build: Build) -> Option<Self> {
        if !message.pointer("/profile/test")?.as_bool()? {
            return None;
        }

        // For example `path+file:///…/host/cli#pumphouse@0.1.0`. Cargo omits the name if the folder
        // has the same name.
        let (path, id) = message["package_id"].as_str()?.rsplit_once('#')?;
        let package = match id.split_once('@') {
            Some((package, _version)) => package.trim_start_matches("pumphouse-"),
            None => path.rsplit('/').next()?,
        };
        let target = match message.pointer("/target/kind/0")?.as_str()? {
            "lib" | "bin" => "unit",
            _ => message.pointer("/target/name")?.as_str()?,
        };

        Some(Self {
            name: format!("{package}/{target}"),
            build,
            executable: message["executable"].as_str()?.into(),
            folder: Path::new(message["manifest_path"].as_str()?).parent()?.into(),
            tests: Vec::new(),
        })
    }

    /// The name of a test's group. The group `quick` runs only the minimal build. So a test that
    /// exists only in the full build gets another group, even if its path says `quick`. Otherwise
    /// it would never run.
    fn group_of(&self, test: &str, minimal: &[Self]) -> &'static str {
        let name = self.name.as_str();
        let in_path = groups::first_in(test.split("::"));
        match in_path.filter(|_| GROUPED_BY_PATH.contains(&name)) {
            Some(group) if group != QUICK => return group,
            None if name == STORE_TESTS => return "postgres",
            _ if self.build == Build::Minimal => return QUICK,
            _ => {}
        }

        let has_test = |other: &Self| other.name == name && other.tests.iter().any(|it| it == test);
        let full_name = format!("{name} {test}");
        let runs_again = RUN_IN_BOTH_BUILDS.iter().any(|prefix| full_name.starts_with(prefix));
        if minimal.iter().any(has_test) && !runs_again {
            return QUICK;
        }
        // The program's name may contain a group, as in `kafka/suite` or `e2e/browser`.
        groups::first_in(name.split(['/', '-'])).unwrap_or(FEATURES)
    }

    fn job(&self, is_selected: impl Fn(&str) -> bool) -> Job {
        let (selected, others): (Vec<_>, Vec<_>) =
            self.tests.iter().partition(|test| is_selected(test) && runs_on(OS, test));

        let mut command = self.command();
        // Tests that need a tool are marked as ignored, for a plain `cargo test`.
        command.args(["--include-ignored", "--exact"]);
        command.args(others.iter().flat_map(|test| ["--skip", test]));
        if self.name.ends_with(BROKER_SUITE) {
            command.env("RUST_TEST_THREADS", BROKER_SUITE_THREADS);
        }
        Job { expected_tests: Some(selected.len()), ..Job::new(&self.name, command) }
    }

    fn conformance_job(&self, groups: &[&str]) -> Result<Job> {
        let mut all_groups = self.command();
        all_groups.env("PUMPHOUSE_TEST_GROUPS", groups::names(groups::ALL.iter()).join(","));
        ensure!(
            list_tests(all_groups)? == self.tests,
            "a broker of the conformance suite has no group; add it to xtask/src/groups.rs"
        );

        let command = || {
            let mut command = self.command();
            command.env("PUMPHOUSE_SAMPLE", "1").env("PUMPHOUSE_TEST_GROUPS", groups.join(","));
            command
        };
        let expected_tests = Some(list_tests(command())?.len());
        Ok(Job { expected_tests, ..Job::new(&self.name, command()) })
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.executable);
        command
            .current_dir(&self.folder)
            .env("CARGO_MANIFEST_DIR", &self.folder)
            // Tests build new Rust projects with equal names, which must not share a build folder.
            .env_remove("CARGO_BUILD_BUILD_DIR")
            // Otherwise the tests would build `pumphouse`.
            .env("PUMPHOUSE_BINARY", self.build.pumphouse());
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(name: &str, build: Build, tests: &[&str]) -> Program {
        let tests = tests.iter().map(|test| test.to_string()).collect();
        Program { name: name.into(), build, executable: "true".into(), folder: "/".into(), tests }
    }

    #[test]
    fn every_test_has_the_group_of_what_it_needs() {
        let minimal =
            ["e2e/embedded", "fuzzing/short"].map(|name| program(name, Build::Minimal, &["both"]));

        for (name, build, test, group) in [
            ("sandbox/reuse", Build::Minimal, "libraries::go::a", "go"),
            ("sandbox/reuse", Build::Minimal, "cargo::lets_go", QUICK),
            ("build/unit", Build::Minimal, "go::tests::a", QUICK),
            ("e2e/random", Build::Full, "kafka::postgres::seed_1", "kafka"),
            ("e2e/embedded", Build::Full, "both", QUICK),
            ("e2e/embedded", Build::Full, "only_with_features", FEATURES),
            ("e2e/embedded", Build::Full, "quick::only_with_features", FEATURES),
            ("test-store/store", Build::Minimal, "locks::quick::a", QUICK),
            ("test-store/store", Build::Minimal, "shared::a", "postgres"),
            ("fuzzing/short", Build::Full, "both", FEATURES),
            ("kafka/unit", Build::Full, "a", "kafka"),
            ("bench/quick", Build::Full, "a", "bench"),
        ] {
            assert_eq!(program(name, build, &[]).group_of(test, &minimal), group, "{name} {test}");
        }
    }

    #[test]
    fn other_systems_skip_only_the_tests_that_need_linux() {
        assert!(runs_on("linux", "kill::on_linux_a"));
        assert!(!runs_on("macos", "kill::on_linux_a"));
        assert!(runs_on("macos", "kill::a"));
    }

    #[test]
    fn a_job_skips_only_the_tests_of_other_groups() {
        let minimal = [program("e2e/random", Build::Minimal, &["sqs::a", "kafka::a"])];
        let full = [
            program("e2e/random", Build::Full, &["sqs::a", "kafka::a"]),
            program("kafka/suite", Build::Full, &["a"]),
        ];

        let jobs = jobs(&minimal, &full, &["sqs"]).unwrap();
        assert_eq!(jobs.len(), 1);
        let arguments = Vec::from_iter(jobs[0].command.get_args());
        assert_eq!(arguments, ["--include-ignored", "--exact", "--skip", "kafka::a"]);
    }

    #[test]
    fn the_conformance_suite_gets_the_names_of_the_groups() {
        let job = program(CONFORMANCE, Build::Full, &[]).conformance_job(&["sqs", "go"]).unwrap();
        let groups = ("PUMPHOUSE_TEST_GROUPS".as_ref(), Some("sqs,go".as_ref()));
        assert!(job.command.get_envs().any(|variable| variable == groups));
    }
}

//! Says what took long, what passed, what failed, what wasn't run, and how to get what is missing.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::times::Times;
use crate::tools::{Missing, Tests, Tool};

/// The end of an installer's output usually has the error.
const MAX_CAUSE_LINES: usize = 3;

/// The summary repeats this much of a program's failures, because a long log may be cut.
const MAX_FAILURE_LINES: usize = 60;

/// Quicker programs are left out of the table of times.
const MIN_SHOWN_TIME: Duration = Duration::from_secs(1);

/// The names of tests, by the name of their program.
pub(crate) type TestNames = BTreeMap<String, Vec<String>>;

/// Numbers of tests.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Counts {
    passed: usize,
    failed: usize,
    not_run: usize,
}

impl Counts {
    /// Adds up the lines like `test result: ok. 2 passed; 0 failed; 1 ignored; …`.
    pub(crate) fn parse(output: &str) -> Self {
        let mut counts = Self::default();
        let results = output.lines().filter_map(|line| line.strip_prefix("test result: "));
        let parts = results.filter_map(|result| result.split_once(". "));

        for part in parts.flat_map(|(_verdict, numbers)| numbers.split("; ")) {
            let Some((number, label)) = part.split_once(' ') else { continue };
            let number = number.parse().unwrap_or(0);
            match label {
                "passed" => counts.passed += number,
                "failed" => counts.failed += number,
                "ignored" | "filtered out" => counts.not_run += number,
                _ => {}
            }
        }
        counts
    }
}

/// The beginning of what a test program says about its failed tests. Each line ends with a newline.
pub(crate) fn failures_in(output: &str) -> String {
    let lines = output.lines().skip_while(|line| *line != "failures:").skip(1);
    let lines = lines.filter(|line| !line.is_empty()).take(MAX_FAILURE_LINES);
    lines.flat_map(|line| ["  ", line, "\n"]).collect()
}

/// The result of one test program.
pub(crate) struct Report {
    pub(crate) program: String,
    pub(crate) counts: Counts,
    pub(crate) times: Times,
    pub(crate) failure: Option<String>,
    /// See [`failures_in`].
    pub(crate) failed_tests: String,
}

/// The result of all test programs.
pub(crate) struct Summary {
    pub(crate) reports: Vec<Report>,
    pub(crate) tools: Vec<&'static Tool>,
    pub(crate) missing: Vec<Missing>,
    pub(crate) names: TestNames,
}

impl Summary {
    /// Whether the command succeeds.
    pub(crate) fn verdict(&self, are_tools_required: bool) -> Result<()> {
        let failed = self.reports.iter().filter(|report| report.failure.is_some()).count();
        ensure!(failed == 0, "{failed} of {} test programs failed", self.reports.len());

        // After a test is renamed, it would fail on machines without its tool.
        for tests in self.tools.iter().flat_map(|tool| tool.tests) {
            let Tests { program, filter } = tests;
            ensure!(
                self.count(tests) > 0,
                "no test of {program} matches {filter:?}; update xtask/src/tools.rs or \
                 tests/brokers/src/backends/mod.rs"
            );
        }

        ensure!(
            self.missing.is_empty() || !are_tools_required,
            "tools are missing, and CI=true requires all of them"
        );
        Ok(())
    }

    fn count(&self, tests: &Tests) -> usize {
        let names = self.names.get(tests.program).into_iter().flatten();
        names.filter(|name| name.contains(tests.filter)).count()
    }

    fn total(&self, count: fn(&Counts) -> usize) -> usize {
        self.reports.iter().map(|report| count(&report.counts)).sum()
    }

    fn write_missing(&self, f: &mut Formatter<'_>, missing: &Missing) -> fmt::Result {
        let Missing { tool, cause } = missing;
        writeln!(f, "\nMissing: {}", tool.name)?;

        for tests in tool.tests {
            let name = format!("{} {}", tests.program, tests.filter);
            writeln!(f, "  not run:   {} ({})", name.trim_end(), self.count(tests))?;
        }
        if let Some(broker) = tool.broker {
            writeln!(f, "  not run:   the conformance suite on {broker}")?;
        }

        let lines: Vec<&str> = cause.lines().filter(|line| !line.is_empty()).collect();
        let last = lines.rchunks(MAX_CAUSE_LINES).next().unwrap_or_default();
        writeln!(f, "  cause:     {}", last.join("\n             "))?;
        writeln!(f, "  to get it: {}", tool.advice)
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}  program", Times::HEADINGS)?;
        for report in self.reports.iter().filter(|report| report.times.wall >= MIN_SHOWN_TIME) {
            writeln!(f, "{}  {}", report.times, report.program)?;
        }

        writeln!(
            f,
            "\nTests: {} passed, {} failed, {} not run",
            self.total(|counts| counts.passed),
            self.total(|counts| counts.failed),
            self.total(|counts| counts.not_run),
        )?;

        for report in &self.reports {
            if let Some(failure) = &report.failure {
                writeln!(f, "\nFailed: {}: {failure}", report.program)?;
                f.write_str(&report.failed_tests)?;
            }
        }
        self.missing.iter().try_for_each(|missing| self.write_missing(f, missing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::{self, samples};

    const OUTPUT: &str = "test a ... ok\n\
        test result: ok. 2 passed; 0 failed; 1 ignored; 0 measured; 3 filtered out; finished in 1.5s\n\
        test result: ok. 5 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.0s\n";

    /// A run without failures, in which each filter matches one test.
    fn without_pubsub() -> Summary {
        let tools = [tools::ALL, &[&samples::PUBSUB]].concat();
        let mut names = TestNames::new();
        for tests in tools.iter().flat_map(|tool| tool.tests) {
            names.entry(tests.program.into()).or_default().push(tests.filter.into());
        }
        let [wall, processor, idle] = [10, 4, 15].map(Duration::from_secs);
        let times = Times { wall, processor: Some(processor), idle: Some(idle) };
        let report = Report {
            program: "a/b".into(),
            counts: Counts::parse(OUTPUT),
            times,
            failure: None,
            failed_tests: failures_in(OUTPUT),
        };
        let missing = Missing { tool: &samples::PUBSUB, cause: "no java".into() };
        Summary { reports: vec![report], tools, missing: vec![missing], names }
    }

    #[test]
    fn the_summary_says_what_was_not_run_and_how_to_get_it() {
        let expected = format!(
            "      wall  processor idle cores  program
      10 s        4 s        1.5  a/b

Tests: 7 passed, 0 failed, 4 not run

Missing: the Pub/Sub emulator
  not run:   pumphouse-pubsub/suite (1)
  not run:   pumphouse-e2e/cloud pubsub:: (1)
  not run:   pumphouse-e2e/random pubsub:: (1)
  not run:   the conformance suite on pubsub
  cause:     no java
  to get it: {}
",
            samples::PUBSUB.advice
        );
        assert_eq!(without_pubsub().to_string(), expected);
    }

    #[test]
    fn a_missing_tool_is_a_failure_only_if_tools_are_required() {
        let mut summary = without_pubsub();
        summary.verdict(false).unwrap();
        summary.verdict(true).unwrap_err();

        summary.missing.clear();
        summary.verdict(true).unwrap();
    }

    #[test]
    fn a_program_that_crashed_without_a_result_is_a_failure() {
        let mut summary = without_pubsub();
        summary.reports[0].failure = Some("signal: 11".into());

        summary.verdict(false).unwrap_err();
        assert!(summary.to_string().contains("Failed: a/b: signal: 11"));
    }

    #[test]
    fn the_summary_names_a_failed_test_and_its_cause() {
        let mut summary = without_pubsub();
        summary.reports[0].failure = Some("exit status: 1".into());
        summary.reports[0].failed_tests =
            failures_in("test a ... FAILED\n\nfailures:\n\n---- a ----\ntimed out\n");

        let text = summary.to_string();
        assert!(text.contains("a/b: exit status: 1\n  ---- a ----\n  timed out\n"), "{text}");
    }

    #[test]
    fn a_filter_that_matches_no_test_is_a_failure() {
        let mut summary = without_pubsub();
        summary.names.insert("pumphouse-telemetry/metrics".into(), vec!["renamed".into()]);

        let error = summary.verdict(false).unwrap_err().to_string();
        assert!(error.contains("queries::"), "{error}");
    }
}

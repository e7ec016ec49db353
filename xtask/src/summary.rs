//! Says what took long, what passed, what failed, what wasn't run, and how to get what is missing.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::times::Times;
use crate::tools::Missing;

/// The end of an installer's output usually has the error.
const MAX_CAUSE_LINES: usize = 3;

/// The summary shows this much of each part of a failed job's log.
const MAX_FAILURE_LINES: usize = 60;

/// Quicker jobs are left out of the table of times.
const MIN_SHOWN_TIME: Duration = Duration::from_secs(10);

/// The conformance suite starts a line with this for each trial that it has run twice.
const RETRIED: &str = "retried: ";

/// Numbers of tests.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) passed: usize,
    failed: usize,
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
                _ => {}
            }
        }
        counts
    }
}

/// The result of one job.
pub(crate) struct Report {
    pub(crate) job: String,
    pub(crate) output: String,
    pub(crate) times: Times,
    pub(crate) failure: Option<String>,
}

impl Report {
    /// The beginning of the first panic and of the list of failed tests. Without such a list, the
    /// end of the output.
    fn excerpt(&self) -> Vec<&str> {
        let lines = Vec::from_iter(self.output.lines().filter(|line| !line.is_empty()));
        let Some(start) = lines.iter().position(|line| *line == "failures:") else {
            return last(&lines, MAX_FAILURE_LINES).to_vec();
        };

        let (before, failures) = lines.split_at(start);
        let panic = before.iter().skip_while(|line| !line.contains("panicked at"));
        let panic = panic.take_while(|line| !line.starts_with("test ")).take(MAX_FAILURE_LINES);
        panic.chain(failures.iter().skip(1).take(MAX_FAILURE_LINES)).copied().collect()
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let seconds = self.times.wall.as_secs();
        match (&self.failure, Counts::parse(&self.output).passed) {
            (Some(failure), _) => write!(f, "{} FAILED: {failure}", self.job),
            (None, 0) => write!(f, "{}: passed in {seconds} s", self.job),
            (None, passed) => write!(f, "{}: {passed} passed in {seconds} s", self.job),
        }
    }
}

/// The result of all jobs.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) reports: Vec<Report>,
    pub(crate) missing: Vec<Missing>,
    /// The selected groups that need a missing tool.
    pub(crate) skipped_groups: Vec<&'static str>,
}

impl Summary {
    /// Fails if a job has failed, or if a missing tool kept a group from running.
    pub(crate) fn verdict(&self) -> Result<()> {
        let failed = self.reports.iter().filter(|report| report.failure.is_some());
        let failed = Vec::from_iter(failed.map(|report| report.job.as_str()));
        ensure!(failed.is_empty(), "tests failed in {}", failed.join(", "));
        ensure!(
            self.missing.is_empty(),
            "some groups didn't run, because their tools aren't ready"
        );
        Ok(())
    }
}

impl Display for Summary {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}  program", Times::HEADINGS)?;
        for report in self.reports.iter().filter(|report| report.times.wall >= MIN_SHOWN_TIME) {
            writeln!(f, "{}  {}", report.times, report.job)?;
        }

        let output = String::from_iter(self.reports.iter().flat_map(|it| [&it.output, "\n"]));
        let Counts { passed, failed } = Counts::parse(&output);
        writeln!(f, "\nTests: {passed} passed, {failed} failed")?;
        for line in output.lines().filter(|line| line.starts_with(RETRIED)) {
            writeln!(f, "{line}")?;
        }

        for report in self.reports.iter().filter(|report| report.failure.is_some()) {
            writeln!(f, "\n{report}\n  {}", report.excerpt().join("\n  "))?;
        }

        if !self.skipped_groups.is_empty() {
            writeln!(f, "\nGroups that didn't run: {}", self.skipped_groups.join(", "))?;
        }
        for Missing { tool, cause } in &self.missing {
            let lines = Vec::from_iter(cause.lines().filter(|line| !line.is_empty()));
            writeln!(f, "\nCan't prepare {}", tool.name)?;
            writeln!(f, "  {}", last(&lines, MAX_CAUSE_LINES).join("\n  "))?;
            writeln!(f, "  If the cause is a missing program, {}", tool.advice)?;
        }
        Ok(())
    }
}

fn last<T>(items: &[T], count: usize) -> &[T] {
    items.rchunks(count).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::KAFKA;

    const OUTPUT: &str = "test a ... ok\n\
        test result: ok. 2 passed; 0 failed; 1 ignored; 0 measured; 3 filtered out; finished in 1.5s\n\
        retried: a\n\
        test result: ok. 5 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.0s\n";

    fn summary(output: &str, failure: Option<&str>) -> Summary {
        let [wall, processor, idle] = [10, 4, 15].map(Duration::from_secs);
        let times = Times { wall, processor: Some(processor), idle: Some(idle) };
        let failure = failure.map(str::to_owned);
        let report = Report { job: "a/b".into(), output: output.into(), times, failure };
        Summary { reports: vec![report], ..Summary::default() }
    }

    fn without_kafka() -> Summary {
        let missing = vec![Missing { tool: &KAFKA, cause: "no java".into() }];
        Summary { missing, skipped_groups: vec!["kafka"], ..summary(OUTPUT, None) }
    }

    #[test]
    fn the_summary_says_what_was_retried_or_not_run() {
        let expected = "      wall  processor idle cores  program
      10 s        4 s        1.5  a/b

Tests: 7 passed, 0 failed
retried: a

Groups that didn't run: kafka

Can't prepare Kafka
  no java
  If the cause is a missing program, install Maven and a JDK 17 or later
";
        assert_eq!(without_kafka().to_string(), expected);
    }

    #[test]
    fn a_missing_tool_is_a_failure() {
        summary(OUTPUT, None).verdict().unwrap();
        without_kafka().verdict().unwrap_err();
    }

    #[test]
    fn a_program_that_crashed_without_a_result_is_a_failure() {
        let summary = summary("stack overflow", Some("signal: 11"));
        summary.verdict().unwrap_err();
        assert!(summary.to_string().contains("a/b FAILED: signal: 11\n  stack overflow\n"));
    }

    #[test]
    fn the_summary_names_a_failed_test_and_its_cause() {
        let output = "panicked at a.rs\ntest a ... FAILED\n\nfailures:\n\n---- a ----\ntimed out\n";
        let text = summary(output, Some("exit status: 1")).to_string();
        assert!(text.contains("1\n  panicked at a.rs\n  ---- a ----\n  timed out\n"), "{text}");
    }
}

//! Shows the results of test cases, as text and as JUnit XML.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_build::CASES_FOLDER;
use pumphouse_contract::activity::FailedRequest;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::case::Case;

pub(super) struct CaseResult {
    name: String,
    path: PathBuf,
    /// Why the case failed. Each problem may have several lines.
    problems: Vec<String>,
    /// The requests that the handler had no grant for. They don't fail the case, because it may be
    /// testing how the handler copes with a denial.
    warnings: Vec<String>,
    /// The handler's last log lines. The sandbox has escaped them.
    log: Vec<String>,
    duration: Duration,
}

impl CaseResult {
    pub(super) fn new(
        case: Case,
        problems: Vec<String>,
        log: Vec<String>,
        duration: Duration,
    ) -> Self {
        Self { name: case.name, path: case.path, problems, warnings: Vec::new(), log, duration }
    }

    /// Adds a warning for each denial that no problem mentions.
    pub(super) fn with_denials(mut self, requests: Vec<FailedRequest>) -> Self {
        let denials = requests.into_iter().filter(|it| it.is_denied).map(|it| it.detail);
        let is_new = |denial: &String| !self.problems.iter().any(|it| it.contains(denial));
        self.warnings = denials.filter(is_new).collect();
        self
    }

    pub(super) fn has_passed(&self) -> bool {
        self.problems.is_empty()
    }

    fn to_junit(&self) -> TestCase {
        let status = match self.has_passed() {
            true => TestCaseStatus::success(),
            false => failure(NonSuccessKind::Failure, &self.problems.join("\n")),
        };

        let mut case = TestCase::new(self.name.as_str(), status);
        case.set_classname(CASES_FOLDER).set_time(self.duration);
        if !self.log.is_empty() {
            case.set_system_out(self.log.join("\n"));
        }
        case
    }
}

impl fmt::Display for CaseResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.has_passed() {
            write!(f, "ok    {}", self.name)?;
        } else {
            write!(f, "FAIL  {} ({})", self.name, self.path.display())?;
        }

        for line in self.problems.iter().flat_map(|problem| problem.lines()) {
            write!(f, "\n      {line}")?;
        }
        for warning in &self.warnings {
            write!(f, "\n      warning: {warning}")?;
        }
        if self.has_passed() {
            return Ok(());
        }
        for line in &self.log {
            write!(f, "\n      log: {line}")?;
        }
        Ok(())
    }
}

/// Writes the results as JUnit XML. An error that stopped the run appears as a case named `setup`.
pub(super) fn write_junit(path: &Path, results: &Result<Vec<CaseResult>>) -> Result<()> {
    let mut suite = TestSuite::new(CASES_FOLDER);
    match results {
        Ok(results) => suite.add_test_cases(results.iter().map(CaseResult::to_junit)),
        Err(error) => {
            let status = failure(NonSuccessKind::Error, &format!("{error:#}"));
            suite.add_test_case(TestCase::new("setup", status))
        }
    };

    let mut report = Report::new("pumphouse");
    report.add_test_suite(suite);
    let xml = report.to_string()?;
    std::fs::create_dir_all(path.parent().unwrap_or(Path::new("")))
        .and_then(|()| std::fs::write(path, xml))
        .with_context(|| format!("can't write {}", path.display()))
}

fn failure(kind: NonSuccessKind, text: &str) -> TestCaseStatus {
    let mut status = TestCaseStatus::non_success(kind);
    status.set_message(text.lines().next().unwrap_or_default()).set_description(text);
    status
}

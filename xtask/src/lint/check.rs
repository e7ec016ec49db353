//! Runs formatters and linters, and reports the findings of all of them.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use crate::run::{map_concurrently, root};

const CONCURRENT_CHECKS: usize = 2;

/// One run of a formatter or a linter.
#[derive(Debug)]
pub(super) struct Check {
    name: &'static str,
    pub(super) command: Command,
    /// Whether any output counts as a failure. gofmt needs this: it lists the files that it would
    /// change, but still succeeds.
    fails_on_output: bool,
}

impl Check {
    /// Prepares a command in the root of the repository.
    pub(super) fn new(name: &'static str, program: impl AsRef<OsStr>, arguments: &[&str]) -> Self {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(root());
        Self::from_command(name, command)
    }

    pub(super) fn from_command(name: &'static str, command: Command) -> Self {
        Self { name, command, fails_on_output: false }
    }

    pub(super) fn args(mut self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> Self {
        self.command.args(arguments);
        self
    }

    pub(super) fn failing_on_output(self) -> Self {
        Self { fails_on_output: true, ..self }
    }

    fn run(&mut self) -> Result<()> {
        let program = self.command.get_program().to_owned();
        let output = self.command.output();
        let output = output.with_context(|| format!("can't start {}", program.display()))?;
        let text = [output.stdout, output.stderr].concat();
        let has_passed = output.status.success() && (!self.fails_on_output || text.is_empty());
        ensure!(has_passed, "\n{}", String::from_utf8_lossy(&text));
        Ok(())
    }
}

/// Runs all checks, even after one has failed. Returns the names of those that failed.
pub(super) fn run_all(checks: Vec<Check>) -> Vec<&'static str> {
    let failed = map_concurrently(CONCURRENT_CHECKS, checks, |mut check| {
        let started = Instant::now();
        let result = check.run();
        if result.is_ok() {
            println!("{} passed in {:.1} s", check.name, started.elapsed().as_secs_f64());
        }
        report_failure(check.name, result)
    });
    failed.into_iter().flatten().collect()
}

/// Prints the error and returns the name, if there is an error.
pub(super) fn report_failure(name: &'static str, result: Result<()>) -> Option<&'static str> {
    println!("{name} FAILED: {:#}", result.err()?);
    Some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_failed_check_is_reported() {
        let mut failed = run_all(vec![
            Check::new("fails", "false", &[]),
            Check::new("is missing", "/no/such/program", &[]),
            Check::new("lists a file", "echo", &["a.go"]).failing_on_output(),
            Check::new("lists nothing", "true", &[]).failing_on_output(),
            Check::new("prints a summary", "echo", &["all is well"]),
        ]);

        failed.sort_unstable();
        assert_eq!(failed, ["fails", "is missing", "lists a file"]);
    }
}

//! Runs one test command, and shows its progress. The command's output goes to a log.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::cache::search_path;
use crate::run::with_usual_file_limit;
use crate::summary::{Counts, Report};
use crate::times::Times;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

pub(crate) struct Job {
    pub(crate) name: String,
    pub(crate) command: Command,
    /// The number of tests that the command must run, if it is known.
    pub(crate) expected_tests: Option<usize>,
}

impl Job {
    pub(crate) fn new(name: &str, command: Command) -> Self {
        Self { name: name.to_owned(), command, expected_tests: None }
    }

    /// Runs the command to its end, with its log in this folder.
    pub(crate) fn run(mut self, logs: &Path) -> Report {
        let log = logs.join(format!("{}.log", self.name.replace('/', "-")));
        let result = self.run_with_log(&log);
        let output = read(&log);
        let passed = Counts::parse(&output).passed;

        let failure = match (&result, self.expected_tests) {
            (Err(error), _) => Some(format!("{error:#}")),
            (Ok((status, _)), _) if !status.success() => Some(status.to_string()),
            (_, Some(expected)) if passed < expected => {
                Some(format!("it ran only {passed} of {expected} tests"))
            }
            _ => None,
        };
        let failure = failure.map(|cause| format!("{cause}; see {}", log.display()));
        let times = result.map(|(_, times)| times).unwrap_or_default();
        Report { job: self.name, output, times, failure }
    }

    fn run_with_log(&mut self, log: &Path) -> Result<(ExitStatus, Times)> {
        let file = fs::create_dir_all(log.parent().unwrap_or(log))
            .and_then(|()| File::create(log))
            .with_context(|| format!("can't create {}", log.display()))?;
        if cfg!(target_os = "macos") {
            self.command = with_usual_file_limit(&self.command);
        }
        self.command.env("PATH", search_path()?);
        self.command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);

        thread::scope(|scope| {
            // The channel closes when the command has ended.
            let (_running, ended) = mpsc::channel::<()>();
            let (name, expected) = (&self.name, self.expected_tests);
            scope.spawn(move || {
                while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    println!("        {name}: {}", progress(&read(log), expected));
                }
            });
            Times::measure(&mut self.command).context("it could not be started")
        })
    }
}

fn progress(output: &str, expected_tests: Option<usize>) -> String {
    match expected_tests {
        Some(expected) => {
            format!("{} of {expected} passed so far", output.matches(" ... ok").count())
        }
        None => output.lines().next_back().unwrap_or("started").trim().to_owned(),
    }
}

fn read(log: &Path) -> String {
    String::from_utf8_lossy(&fs::read(log).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::output;

    #[test]
    fn a_command_keeps_its_variables_and_gets_the_usual_file_limit() {
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo $(ulimit -Sn) $UNIT"]).env("UNIT", "files");
        assert_eq!(output(&mut with_usual_file_limit(&shell)).unwrap(), "1024 files\n");
    }

    #[test]
    fn a_command_that_runs_too_few_tests_is_a_failure() {
        let mut echo = Command::new("echo");
        echo.arg("test result: ok. 1 passed; 0 failed");
        let job = Job { expected_tests: Some(2), ..Job::new("a/b", echo) };

        let logs = std::env::temp_dir().join(format!("xtask-{}", std::process::id()));
        let failure = job.run(&logs).failure.unwrap();
        fs::remove_dir_all(logs).unwrap();
        assert!(failure.starts_with("it ran only 1 of 2 tests"), "{failure}");
    }
}

//! A child process with a log, and what Linux knows about its use of resources.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Error, Result, anyhow};

const SHOWN_LINES: usize = 15;
const MAX_SHOWN_CHARACTERS: usize = 1_000;

/// A child process. Dropping this kills it.
pub(crate) struct Process {
    pub(crate) child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts the command, and writes all of its output to the file `log`.
    pub(crate) fn start(command: &mut Command, log: &Path) -> Result<Self> {
        let file = File::create(log).with_context(|| format!("can't create {}", log.display()))?;
        Self::spawn(command.stdout(file.try_clone()?).stderr(file), log)
    }

    /// Starts a command whose output the caller has already directed to the file `log`.
    pub(crate) fn spawn(command: &mut Command, log: &Path) -> Result<Self> {
        let child = command.spawn();
        let child =
            child.with_context(|| format!("can't start {}", command.get_program().display()))?;
        Ok(Self { child, log: log.to_owned() })
    }

    /// Waits until the process ends, and fails unless it has succeeded.
    pub(crate) fn finish(mut self) -> Result<()> {
        let status = self.child.wait()?;
        if status.success() { Ok(()) } else { Err(self.error(&format!("it failed ({status})"))) }
    }

    pub(crate) fn ensure_running(&mut self) -> Result<()> {
        match self.child.try_wait()? {
            Some(status) => Err(self.error(&format!("it ended ({status})"))),
            None => Ok(()),
        }
    }

    pub(crate) fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap_or_default()).into_owned()
    }

    /// Creates an error that includes the last lines of the log.
    pub(crate) fn error(&self, problem: &str) -> Error {
        let log = self.log();
        let lines = log.lines().skip(log.lines().count().saturating_sub(SHOWN_LINES));
        let lines: Vec<String> =
            lines.map(|line| line.chars().take(MAX_SHOWN_CHARACTERS).collect()).collect();
        anyhow!("{problem}; {} ends with:\n    {}", self.log.display(), lines.join("\n    "))
    }

    /// The processor time of the process and its children, such as a host's workers and its
    /// compiler.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        pumphouse_e2e::cpu_seconds(self.child.id()).context("can't read the processor time")
    }

    /// The memory of the process and its children. This is the proportional set size, which divides
    /// shared pages among their users.
    pub(crate) fn memory_mib(&self) -> Result<f64> {
        let bytes = pumphouse_e2e::proportional_bytes(self.child.id());
        Ok(bytes.context("can't read the size of the memory")? as f64 / 1_024.0 / 1_024.0)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // These calls fail only if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

//! A child process with a log, and what Linux knows about its use of resources.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use anyhow::{Context, Error, Result, anyhow};

/// The unit of times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;
const SHOWN_LINES: usize = 15;
const MAX_SHOWN_CHARACTERS: usize = 1_000;

/// Killed when dropped.
pub(crate) struct Process {
    pub(crate) child: Child,
    log: PathBuf,
}

impl Process {
    /// Writes all of its output to the log.
    pub(crate) fn start(command: &mut Command, log: &Path) -> Result<Self> {
        let file = File::create(log).with_context(|| format!("can't create {}", log.display()))?;
        Self::spawn(command.stdout(file.try_clone()?).stderr(file), log)
    }

    /// The caller has directed its output to the log.
    pub(crate) fn spawn(command: &mut Command, log: &Path) -> Result<Self> {
        let child = command.spawn();
        let child =
            child.with_context(|| format!("can't start {}", command.get_program().display()))?;
        Ok(Self { child, log: log.to_owned() })
    }

    /// Waits for its end, and fails unless it succeeded.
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

    /// An error with the end of the log.
    pub(crate) fn error(&self, problem: &str) -> Error {
        let log = self.log();
        let lines = log.lines().skip(log.lines().count().saturating_sub(SHOWN_LINES));
        let lines: Vec<String> =
            lines.map(|line| line.chars().take(MAX_SHOWN_CHARACTERS).collect()).collect();
        anyhow!("{problem}; {} ends with:\n    {}", self.log.display(), lines.join("\n    "))
    }

    /// The processor time of all its threads, also in the kernel. Its children, such as the host's
    /// compiler, don't count.
    pub(crate) fn cpu_seconds(&self) -> Result<f64> {
        let stat = self.read("stat")?;
        // The name in parentheses may contain spaces. `utime` and `stime` are the fields 14 and 15.
        let (_, after_name) = stat.rsplit_once(')').context("/proc/PID/stat has no name")?;
        let ticks = after_name.split_whitespace().skip(11).take(2).map(str::parse::<f64>);
        Ok(ticks.sum::<Result<f64, _>>()? / TICKS_PER_SECOND)
    }

    /// The proportional set size: a page that several processes share counts in part for each.
    pub(crate) fn memory_mib(&self) -> Result<f64> {
        let rollup = self.read("smaps_rollup")?;
        let line = rollup.lines().find_map(|line| line.strip_prefix("Pss:"));
        let kib = line.context("/proc/PID/smaps_rollup has no Pss")?.trim_end_matches("kB").trim();
        Ok(kib.parse::<f64>()? / 1_024.0)
    }

    fn read(&self, name: &str) -> Result<String> {
        let path = format!("/proc/{}/{name}", self.child.id());
        fs::read_to_string(&path).with_context(|| format!("can't read {path}"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

//! Exit codes and output of the process.

use std::io::Write;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

/// The exit codes, as documented in `docs/operating.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Success. For `run`, all calls finished before the shutdown timeout.
    Done,
    /// Any other error, or a drain that took too long.
    Failed,
    /// An invalid command line.
    Usage,
    /// An invalid configuration.
    Configuration,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Done => 0,
            Exit::Failed => 1,
            Exit::Usage => 64,
            Exit::Configuration => 78,
        })
    }
}

/// Whether writing to standard output failed.
static UNSAID: AtomicBool = AtomicBool::new(false);

/// Prints to standard output. Ignores a closed pipe, but remembers other errors, such as a full disk.
pub(crate) fn say(text: impl std::fmt::Display) {
    let mut out = std::io::stdout().lock();
    let said = writeln!(out, "{text}").and_then(|()| out.flush());
    if said.is_err_and(|error| error.kind() != std::io::ErrorKind::BrokenPipe) {
        UNSAID.store(true, Ordering::Relaxed);
    }
}

/// Whether all output was written.
pub(crate) fn all_said() -> bool {
    !UNSAID.load(Ordering::Relaxed)
}

pub(crate) fn warn(text: impl std::fmt::Display) {
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}

/// Prints an error and its causes.
pub(crate) fn complain(error: &anyhow::Error) {
    warn(format!("error: {error:#}"));
}

//! Exit codes and output of the process.

use std::io::Write;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

use pumphouse_build::AlreadyReported;
use pumphouse_contract::text::shorten;
use pumphouse_runtime::Error as HostError;
use pumphouse_telemetry::{MAX_LINE_BYTES, escape_invisible};

/// The exit codes, as documented in `docs/reference/admin-api.md`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exit {
    /// Success. For `run`, all calls finished before the shutdown timeout.
    Done,
    /// Any other error. For `run`, also a shutdown that had to abort calls.
    Failed,
    /// An invalid command line.
    Usage,
    /// An invalid configuration, or state that another version of Pumphouse wrote.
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
static PRINT_FAILED: AtomicBool = AtomicBool::new(false);

/// Prints to standard output. Ignores a closed pipe, but remembers other errors, such as a full
/// disk. Escapes invisible characters, so JSON with untrusted texts is safe to print.
pub(crate) fn print(text: impl std::fmt::Display) {
    try_print(text);
}

/// Like [`print()`]. Returns whether it succeeded.
pub(crate) fn try_print(text: impl std::fmt::Display) -> bool {
    let mut out = std::io::stdout().lock();
    let result =
        writeln!(out, "{}", escape_invisible(&text.to_string())).and_then(|()| out.flush());
    if result.as_ref().is_err_and(|error| error.kind() != std::io::ErrorKind::BrokenPipe) {
        PRINT_FAILED.store(true, Ordering::Relaxed);
    }
    result.is_ok()
}

/// Prints to standard error, for remarks that aren't part of the output.
pub(crate) fn note(text: impl std::fmt::Display) {
    let _ = writeln!(std::io::stderr().lock(), "{}", escape_invisible(&text.to_string()));
}

/// Suggests commands, each with what it does.
pub(crate) fn suggest(steps: impl IntoIterator<Item = (String, &'static str)>) {
    let steps = Vec::from_iter(steps);
    let width = steps.iter().map(|(command, _)| command.len()).max().unwrap_or(0);
    note("\nNext:");
    for (command, effect) in steps {
        note(format!("  {command:width$}  # {effect}"));
    }
}

/// Whether some output is missing.
pub(crate) fn has_print_failed() -> bool {
    PRINT_FAILED.load(Ordering::Relaxed)
}

/// The rendered errors of a configuration file.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct InvalidConfig(pub(crate) String);

/// Prints an error and its causes, and returns its exit code.
pub(crate) fn report(error: &anyhow::Error) -> Exit {
    if error.is::<AlreadyReported>() {
        return Exit::Failed;
    }

    let (prefix, exit) = if error.is::<InvalidConfig>() {
        ("", Exit::Configuration)
    } else if let Some(HostError::IncompatibleState(_)) = error.downcast_ref::<HostError>() {
        ("error: ", Exit::Configuration)
    } else {
        ("error: ", Exit::Failed)
    };

    // For `run`, standard error is the log, so keep each line within the log's length limit.
    for line in format!("{prefix}{error:#}").lines() {
        note(shorten(&escape_invisible(line), MAX_LINE_BYTES - 1));
    }
    exit
}

//! Runs a compiler or another tool. The user sees what it writes to standard error.

use std::process::{Command, ExitStatus, Stdio};

use anyhow::{Context, Result, bail};

/// A tool has failed, and has already printed why.
#[derive(Debug, thiserror::Error)]
#[error("the build failed")]
pub struct AlreadyReported;

/// Runs a tool, and returns its standard output. That is empty if the caller has redirected it.
pub(crate) fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("can't start {program}; install it"))?;
    check_exit(&program, output.status)?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Turns a tool's exit status into a result. A tool that exits with an error code has printed why,
/// so the error is `AlreadyReported`. A tool that a signal has killed gets an error that says so.
pub fn check_exit(program: &str, status: ExitStatus) -> Result<()> {
    match status.code() {
        Some(0) => Ok(()),
        Some(_) => bail!(AlreadyReported),
        None => bail!("{program} was killed ({status})"),
    }
}

/// Runs a tool, and returns its standard output. Hides its errors, and ignores a failure. Use it to
/// look for the cause of a failed build, whose errors the user has already seen.
pub(crate) fn ask(command: &mut Command) -> String {
    let printed = command.output().map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&printed).into_owned()
}

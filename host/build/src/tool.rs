//! Runs a compiler or another tool. The user sees what it writes to standard error.

use std::process::{Command, ExitStatus, Stdio};

use anyhow::{Context, Result, bail};

/// A tool has failed, and has already printed why.
#[derive(Debug, thiserror::Error)]
#[error("the build failed")]
pub struct AlreadyReported;

/// Returns the tool's standard output, unless the command sends it elsewhere.
pub(crate) fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("can't start {program}; install it"))?;
    check_exit(&program, output.status)?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// A tool explains its own failure, unless a signal has ended it.
pub fn check_exit(program: &str, status: ExitStatus) -> Result<()> {
    match status.code() {
        Some(0) => Ok(()),
        Some(_) => bail!(AlreadyReported),
        None => bail!("{program} was killed ({status})"),
    }
}

/// Returns what the tool prints, if anything. For finding the cause of an error that it has already
/// reported.
pub(crate) fn ask(command: &mut Command) -> String {
    let printed = command.output().map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&printed).into_owned()
}

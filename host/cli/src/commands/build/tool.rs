//! Runs a compiler or another tool. The user sees what it writes to standard error.

use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};

/// Returns the tool's standard output, unless the command sends it elsewhere.
pub(super) fn run(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("can't start {program}; install it"))?;
    ensure!(output.status.success(), "the build failed");
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns what the tool prints, if anything. For finding the cause of an error that it has already
/// reported.
pub(super) fn ask(command: &mut Command) -> String {
    let printed = command.output().map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&printed).into_owned()
}

//! The common part of `--cloud sqs` and `--cloud pubsub`, which run the conformance suite in a real
//! cloud account (ADR 99).

use std::collections::BTreeSet;
use std::io::{Write, stdout};
use std::process::{ExitCode, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_conformance::{CloudRun, Configuration, Suite};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::sleep;

/// How long a change may take to become visible. AWS documents this delay for a queue's depth and
/// policy, and Google for a seek.
const CONSISTENCY_DELAY: Duration = Duration::from_mins(1);

const SKIPPED: &[(&str, &str)] = &[
    ("C-6 allocations", "it doesn't depend on the server"),
    ("C-6 calls", "the proxy that counts calls supports neither TLS nor signatures"),
    ("S-1 quota", "it would take the quota from the account's other programs"),
    ("D-10", "its other clients are set up only for the emulators"),
];

/// The name of a queue that seems to belong to another run. The cleanup must leave it alone.
pub(crate) const BYSTANDER: &str = "pumphouse-test-000000000000-t0-0-source";

pub(crate) struct Service {
    pub(crate) name: &'static str,
    pub(crate) permissions: &'static str,
    /// Returns the address of the emulator, if the environment names one.
    pub(crate) emulator: fn() -> Option<String>,
    pub(crate) add: fn(&mut Suite, &Arc<CloudRun>),
}

impl Service {
    pub(crate) fn is_emulated(&self) -> bool {
        (self.emulator)().is_some()
    }

    pub(crate) fn consistency_delay(&self) -> Duration {
        if self.is_emulated() { Duration::ZERO } else { CONSISTENCY_DELAY }
    }

    pub(crate) fn run(&self, arguments: &[String]) -> Result<ExitCode> {
        let run = CloudRun::new(SKIPPED);
        self.print_plan(run.prefix())?;

        let mut suite = Suite::new();
        (self.add)(&mut suite, &run);
        Ok(suite.run_in_cloud(&run, arguments)?.exit_code())
    }

    fn print_plan(&self, prefix: &str) -> Result<()> {
        let (name, mut out) = (self.name, stdout());
        match (self.emulator)() {
            Some(address) => writeln!(out, "Target: an emulator of {name} at {address}")?,
            None => writeln!(
                out,
                "Target: {name}, at your cost. Trials take minutes, because each count of messages waits a minute."
            )?,
        }
        writeln!(
            out,
            "We have run this only on emulators, so a failure may be the suite's fault."
        )?;
        writeln!(out, "Permissions: {}", self.permissions)?;
        writeln!(out, "Resources: {prefix}*. Each trial removes its own, also after Ctrl-C.")?;
        for (case, reason) in SKIPPED {
            writeln!(out, "Skipped: {case}, because {reason}")?;
        }
        Ok(())
    }
}

/// Runs `--cloud` on an emulator, lets one trial pass, and interrupts the next. Checks that the
/// emulator then has the same resources as before.
pub(crate) async fn check_removal(
    service: &str,
    configuration: Configuration,
    variables: &[(&str, &str)],
    list: impl AsyncFn() -> Result<BTreeSet<String>>,
) -> Result<()> {
    let before = list().await?;
    ensure!(before.iter().any(|name| name.ends_with(BYSTANDER)), "no bystander in {before:?}");

    let mut command = Command::new(std::env::current_exe()?);
    command.args(["--cloud", service, &format!("/{}/sequential", configuration.name)]);
    command.args(["--skip=at least once", "--test-threads=1", "--color=never"]);
    // Clears the environment, so that no real credentials reach the child process.
    command.env_clear().envs(variables.iter().copied()).kill_on_drop(true);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;

    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    let mut line = String::new();
    while !line.starts_with("test ") {
        line = lines.next_line().await?.context("no trial ran")?;
    }
    ensure!(line.ends_with(" ok"), "the first trial didn't pass: {line}");

    while list().await? == before {
        sleep(Duration::from_millis(50)).await;
    }
    let kill = format!("kill -INT {}", child.id().context("the run has ended")?);
    Command::new("sh").args(["-c", &kill]).status().await?;
    while lines.next_line().await?.is_some() {}

    let output = child.wait_with_output().await?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(error.contains("the run was stopped"), "{}: {error}", output.status);
    let after = list().await?;
    ensure!(after == before, "expected {before:?}, saw {after:?}");
    Ok(())
}

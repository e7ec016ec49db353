//! Waits until every host runs a version.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use pumphouse_admin::{HostRollout, Rollout, RolloutState};
use pumphouse_store::versions::{ChangeKind, HistoryEntry};
use pumphouse_telemetry::Escaped;
use serde::de::DeserializeOwned;

use crate::exit::{Exit, note, print};
use crate::output::progress::ProgressLines;
use crate::output::render::count;
use crate::remote::client::Client;
use crate::remote::hosts::describe_unconfirmed;

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long a failing request is repeated. That is long enough for a load balancer to drop a dead
/// host.
const MAX_SILENCE: Duration = Duration::from_secs(30);

const STAYS_ACTIVE: &str = "The version stays active; `pumphouse history` lists the earlier ones.";

/// Waits until every host runs the version. Fails if a host can't load it, if another version
/// replaces it, or after `timeout`.
///
/// A rollback also fails if a host has stopped sending heartbeats, because that host may still run
/// the bad version. A deployment only warns then, so that a crashed host doesn't fail every CI
/// pipeline.
pub(super) fn wait_for_hosts(
    client: &Client,
    handler: &str,
    change: &HistoryEntry,
    timeout: Duration,
) -> Result<Exit> {
    let (started, spinner) = (Instant::now(), spinner("waiting for the hosts"));
    let lines = ProgressLines::start_if_hidden(&spinner, "waiting for the hosts");

    loop {
        let rollout: Rollout = get_patiently(client, &format!("/v1/handlers/{handler}/rollout"))
            .context("the version is active, but its rollout is unknown")?;
        let Rollout { desired, hosts, silent_hosts, .. } = &rollout;
        if desired.active.as_ref() != Some(&change.digest) {
            bail!(
                "another deployment or rollback has replaced this version; see `pumphouse history`"
            );
        }

        let behind: Vec<_> = hosts.iter().filter(|it| it.state != RolloutState::Running).collect();
        let all = count(hosts.len() as u64, "host");
        if rollout.is_finished() {
            drop((spinner, lines));
            print(format!("it runs on {all}"));
            if !silent_hosts.is_empty() {
                let problem = describe_unconfirmed(silent_hosts);
                ensure!(change.kind != ChangeKind::Rollback, problem);
                note(format!("warning: {problem}"));
            }
            return Ok(Exit::Done);
        }

        let others =
            if rollout.has_all_hosts { "" } else { ", but others may not have reported yet" };
        let progress = format!("it runs on {} of {all}{others}", hosts.len() - behind.len());
        if behind.iter().any(|host| host.state == RolloutState::Failed) {
            bail!(
                "a host can't load the version; {progress}\n{}\n{STAYS_ACTIVE}",
                describe(&behind)
            );
        }
        if started.elapsed() > timeout {
            bail!("timed out; {progress}\n{}\n{STAYS_ACTIVE}", describe(&behind));
        }

        spinner.set_message(progress);
        sleep(POLL_INTERVAL);
    }
}

/// Sends a GET request, and repeats it after errors for up to `MAX_SILENCE`.
pub(super) fn get_patiently<T: DeserializeOwned>(client: &Client, path: &str) -> Result<T> {
    let started = Instant::now();
    loop {
        match client.get(path) {
            Err(_) if started.elapsed() < MAX_SILENCE => sleep(POLL_INTERVAL),
            result => return result,
        }
    }
}

pub(super) fn describe(hosts: &[&HostRollout]) -> String {
    let line = |host: &&HostRollout| {
        let problem = host.problem.as_deref().unwrap_or("hasn't loaded it yet");
        format!("  {}: {}", Escaped(&host.name), Escaped(problem))
    };
    hosts.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Shows a message and the elapsed time while the command waits, if it runs in a terminal.
pub(super) fn spinner(message: &'static str) -> ProgressBar {
    let spinner = ProgressBar::new_spinner().with_message(message);
    if let Ok(style) = ProgressStyle::with_template("{spinner} {msg} ({elapsed_precise})") {
        spinner.set_style(style);
    }
    spinner.enable_steady_tick(Duration::from_millis(100));
    spinner
}

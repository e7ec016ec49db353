//! Waits until a canary is promoted or rolled back. The hosts decide about it, and this command
//! only watches.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use pumphouse_admin::{Rollout, RolloutState, Status};
use pumphouse_contract::canary::{CanaryCounts, CanaryPlan};
use pumphouse_store::versions::{ChangeKind, History, HistoryEntry};
use pumphouse_telemetry::Escaped;

use super::rollout::{POLL_INTERVAL, describe, get_patiently, spinner, wait_for_hosts};
use crate::args::versions::Deploy;
use crate::exit::{Exit, note, print};
use crate::output::render::count;
use crate::remote::client::Client;

const UNKNOWN: &str = "the canary has started, but its result is unknown; see `pumphouse history`";

const ACTIVE_VERSION_FAILS: &str = "the active version fails or defers every message, and a canary gets no retries; if the new version is the fix, deploy it without --canary";

/// The active version counts as failing after this many deliveries in a row weren't handled.
const MAX_UNHANDLED: u64 = 5;

/// Succeeds if the canary is promoted, and every host then runs it.
pub(super) fn wait_for_verdict(
    client: &Client,
    handler: &str,
    start: &HistoryEntry,
    arguments: &Deploy,
) -> Result<Exit> {
    wait_for_end(client, handler, start.number, arguments)?;

    let history: History =
        get_patiently(client, &format!("/v1/handlers/{handler}/versions")).context(UNKNOWN)?;
    match history.entries.iter().find(|entry| entry.number == start.number + 1) {
        Some(HistoryEntry { kind: ChangeKind::CanaryPromoted, .. }) => {
            print("the canary was promoted");
            wait_for_hosts(client, handler, start, arguments.wait.timeout)
        }
        Some(HistoryEntry { kind: ChangeKind::CanaryRolledBack, error: Some(error), .. }) => {
            let lines: Vec<_> = error.lines().map(|line| Escaped(line).to_string()).collect();
            bail!("the canary was rolled back: {}", lines.join("\n"))
        }
        _ => bail!("another deployment or rollback has ended the canary; see `pumphouse history`"),
    }
}

/// Shows the canary's progress until it ends. `number` is its entry in the handler's history. Gives
/// up after the canary's minimum time plus `--timeout`.
fn wait_for_end(client: &Client, handler: &str, number: u64, arguments: &Deploy) -> Result<()> {
    let continues = format!(
        "The canary continues; `{}` shows it, and `{}` ends it.",
        arguments.handler.host.command_line("status"),
        arguments.handler.command_line("rollback")
    );
    let path = format!("/v1/handlers/{handler}/rollout");
    let read_rollout = || get_patiently::<Rollout>(client, &path).context(UNKNOWN);

    let started = Instant::now();
    let Some(plan) = read_rollout()?.desired.canary.map(|canary| canary.plan) else {
        return Ok(());
    };
    let limit = Duration::from_secs(plan.min_seconds).saturating_add(arguments.wait.timeout);
    print(format!(
        "it gets {}% of the messages, and needs {} s and {} to be promoted",
        plan.percent,
        plan.min_seconds,
        count(plan.min_messages, "message")
    ));

    let spinner = spinner("waiting for the hosts");
    let mut active = ActiveVersion::default();
    let mut warned_failing = false;
    loop {
        let Rollout { desired, canary, hosts, .. } = read_rollout()?;
        if desired.number != number {
            return Ok(());
        }

        let behind: Vec<_> = hosts.iter().filter(|it| it.state != RolloutState::Running).collect();
        if behind.iter().any(|host| host.state == RolloutState::Failed) {
            bail!("a host can't load the canary\n{}\n{continues}", describe(&behind));
        }

        if !warned_failing
            && let Ok(status) = client.get("/status")
            && active.is_failing(&status, handler)
        {
            warned_failing = true;
            spinner.suspend(|| note(format!("warning: {ACTIVE_VERSION_FAILS}")));
        }

        let progress = progress(&canary.unwrap_or_default(), started.elapsed(), plan, behind.len());
        if started.elapsed() > limit {
            bail!("timed out; {progress}\n{continues}");
        }

        spinner.set_message(progress);
        sleep(POLL_INTERVAL);
    }
}

/// Notices if the active version, which gets the messages that the canary doesn't, keeps failing.
/// It watches the handler's counts in the status. Those leave out the canary's failures, so any
/// failures in them are the active version's.
#[derive(Default)]
struct ActiveVersion {
    handled: Option<u64>,
    /// The number of failed, deferred and rejected deliveries at the time when `handled` last
    /// changed.
    unhandled_before: u64,
}

impl ActiveVersion {
    fn is_failing(&mut self, status: &Status, handler: &str) -> bool {
        let bindings = status.subscriptions.iter().flat_map(|it| &it.bindings);
        let own = bindings.filter(|binding| binding.handler == handler);
        let handled: u64 = own.clone().map(|it| it.handled).sum();
        let unhandled: u64 = own.map(|it| it.failed + it.deferred + it.rejected).sum();

        if self.handled.replace(handled) != Some(handled) {
            self.unhandled_before = unhandled;
        }
        unhandled.saturating_sub(self.unhandled_before) >= MAX_UNHANDLED
    }
}

fn progress(counts: &CanaryCounts, age: Duration, plan: CanaryPlan, hosts_behind: usize) -> String {
    let CanaryCounts { succeeded, failed, inconclusive, .. } = counts;
    let CanaryPlan { min_seconds, min_messages, .. } = plan;
    let text = format!(
        "{} of {min_seconds} s, {succeeded} of {min_messages} messages handled, {failed} failed, {inconclusive} inconclusive",
        age.as_secs()
    );

    match hosts_behind {
        0 => text,
        hosts => format!("{text}; not loaded on {}", count(hosts as u64, "host")),
    }
}

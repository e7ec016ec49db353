//! Cases in which the host fails to publish a dead letter, or to remove or release a message (C-9,
//! C-13, C-14, C-15).

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Action;
use tokio::time::sleep;
use tracing::Level;

use super::{
    Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_ms, ensure_calls,
    ensure_increasing, metadata, steps,
};
use crate::backend::{QueueOptions, Role};
use crate::fixture::{Fixture, Queues, both, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};
use crate::logs::Line;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-9",
        "confirmed first",
        confirmed_first,
        "the original is removed only after the copy is confirmed"
    ),
    case!(
        "C-9",
        "unknown outcome",
        unknown_outcome,
        "an unconfirmed publish counts as failed, and may leave two copies"
    ),
    case!(
        "C-9",
        "failed removal",
        failed_removal,
        "the host logs a failed removal with the message id, and continues"
    ),
    case!(
        "C-13",
        "original stays",
        keeps_original,
        "if a publish fails, the original stays; a publish never creates its destination"
    ),
    case!(
        "C-13",
        "backoff",
        backoff,
        "after a failed publish, the original is released with the backoff, at most 10 s"
    ),
    case!(
        "C-13",
        "failed release",
        failed_release,
        "the host logs a failed release, and the message comes back when its lease expires"
    ),
    case!(
        "C-14",
        "",
        native_limit_ends_retries,
        "if a publish keeps failing, only the broker's native limit ends the retries",
        unless = "the queue has no limit at which the broker moves a message"
    ),
    case!(
        "C-15",
        "",
        effective_limit,
        "the lower of `max_deliveries` and the native limit applies; messages that the broker moves have no metadata",
        unless = "the queue has no limit at which the broker moves a message"
    ),
];

pub(super) const COPY_FAILED: &str = "dead letter not published; the message stays at its source";
pub(super) const SETTLEMENT_FAILED: &str = "settlement failed; the message may be handled again";

/// Returns the host's error lines with this text. Checks that each has the id of the message with
/// this tag.
fn errors(host: &Host, text: &str, tag: &str) -> Result<Vec<Line>> {
    let lines = host.lines(Level::ERROR, text);
    let call =
        host.calls.for_tag(tag).into_iter().next().context("the message was never handled")?;
    for line in &lines {
        ensure_eq("the message that the error names", line.field("message_id"), &call.message.id)?;
    }
    Ok(lines)
}

async fn confirmed_first(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(1)).await?;
    host.fail_publishes(Role::DeadLetter, 2);
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let actions: Vec<Action> =
        host.source.settled().iter().map(|settlement| settlement.action).collect();
    let release = Action::Release(Duration::ZERO);
    ensure_eq("the settlements", actions, vec![release, release, Action::Remove])?;
    ensure_eq("errors", errors(&host, COPY_FAILED, "m")?.len(), 2)?;
    queues.take_copy(Role::DeadLetter).await?;
    Ok(Holds)
}

async fn unknown_outcome(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(1)).await?;
    host.lose_confirmations(Role::DeadLetter, 1);
    queues.send("m", defer()).await?;
    host.wait_for_events("CopyPublished", 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("errors", errors(&host, COPY_FAILED, "m")?.len(), 1)?;
    // The host published the dead letter twice. A destination that deduplicates keeps only one.
    let copies = if fixture.configuration().deduplicates { 1 } else { 2 };
    queues.take_copies(Role::DeadLetter, copies).await?;
    Ok(Holds)
}

async fn failed_removal(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let host =
        queues.start_host(HostOptions { short_lease: true, ..HostOptions::budget(1) }).await?;
    host.fail_next_ack();
    queues.send("m", defer()).await?;
    wait_until("the failed removal is logged", || {
        !host.lines(Level::ERROR, SETTLEMENT_FAILED).is_empty()
    })
    .await?;
    let lines = errors(&host, SETTLEMENT_FAILED, "m")?;
    ensure_eq("the failed action", lines.first().map(|line| line.field("action")), Some("ack"))?;
    queues.send("next", ack()).await?;
    host.wait_for_ack("next").await?;
    host.end_leases_after(3).await?;
    host.wait_for_calls("m", 2).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_increasing(&host.calls.counts("m"))?;
    ensure!(queues.depth(Role::DeadLetter).await? > 0, "the copy is gone");
    Ok(Holds)
}

async fn keeps_original(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let missing = queues.queue(Role::Missing);
    let options = HostOptions { dead_letter: Some(Role::Missing), ..HostOptions::budget(1) };
    let second = Duration::from_secs(1);
    let host = queues.start_host(options.with_backoff(second)).await?;
    queues.send("m", defer()).await?;
    wait_until("two releases", || host.source.releases("m").len() >= 2).await?;
    let lines = errors(&host, COPY_FAILED, "m")?;
    ensure!(lines.iter().all(|line| line.field("reason") == "delivery-error"), "{lines:?}");
    let releases = Vec::from_iter(host.source.releases("m").into_iter().take(2));
    host.check_count(&["m"], ensure_eq("the first releases", releases, vec![second, second * 2]))?;
    ensure!(!fixture.backend().exists(&missing).await?, "a publish created its destination");
    // Waits instead of checking once, because a message that the host is republishing exists twice
    // for a moment.
    queues.wait_for_depth(Role::Source, 1).await?;
    fixture.backend().create_queue(&missing).await?;
    queues.wait_for_depth(Role::Missing, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    Ok(Holds)
}

async fn backoff(fixture: Fixture) -> Result<Verdict> {
    let first_release = async |base: Duration| -> Result<Duration> {
        let queues = fixture.create_queues().await?;
        let host = queues.start_host(HostOptions::budget(1).with_backoff(base)).await?;
        host.fail_publishes(Role::DeadLetter, 1);
        queues.send("m", defer()).await?;
        wait_until("the release", || !host.source.releases("m").is_empty()).await?;
        host.stop().await?;
        host.source.releases("m").first().copied().context("no release")
    };
    let minute = Duration::from_secs(60);
    let (capped, none) = both(first_release(minute), first_release(Duration::ZERO)).await?;
    ensure_eq("the release after a backoff of a minute", capped, Duration::from_secs(10))?;
    ensure_eq("the release without a backoff", none, Duration::ZERO)?;
    Ok(Holds)
}

async fn failed_release(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let host =
        queues.start_host(HostOptions { short_lease: true, ..HostOptions::default() }).await?;
    host.fail_releases(2);
    // Defers twice, so that the host releases the message even if its first delivery is lost.
    queues.send("m", steps([defer_ms(0), defer_ms(0), ack()])).await?;
    wait_until("the failed release is logged", || {
        !host.lines(Level::ERROR, SETTLEMENT_FAILED).is_empty()
    })
    .await?;
    let lines = errors(&host, SETTLEMENT_FAILED, "m")?;
    ensure_eq(
        "the failed action",
        lines.first().map(|line| line.field("action")),
        Some("release"),
    )?;
    host.end_leases_after(2).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_increasing(&host.calls.counts("m"))?;
    Ok(Holds)
}

async fn native_limit_ends_retries(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture
        .create_queues_with(QueueOptions { native: Some(5), ..QueueOptions::default() })
        .await?;
    let options = HostOptions { dead_letter: Some(Role::Missing), ..HostOptions::budget(3) };
    if !fixture.configuration().has_native_limit() {
        return check_calls_continue(&fixture, &queues, options).await;
    }
    let host = queues.start_host(options).await?;
    queues.send("m", defer()).await?;
    if !fixture.configuration().moves_at_native_limit() {
        return check_calls_end(&queues, &host).await;
    }
    queues.wait_for_depth(Role::Native, 1).await?;
    check_calls_stay_within_limit(&host).await?;
    host.stop().await?;
    check_no_metadata(&queues).await?;
    Ok(Holds)
}

/// Checks a server that stops delivering a message at the native limit, but fails to move it. The
/// calls must end, and the message must stay at the source.
async fn check_calls_end(queues: &Queues, host: &Host) -> Result<Verdict> {
    host.wait_for_calls("m", 4).await?;
    check_calls_stay_within_limit(host).await?;
    ensure_eq("messages that the server moved", queues.depth(Role::Native).await?, 0)?;
    ensure_eq("messages at the source", queues.depth(Role::Source).await?, 1)?;
    host.stop().await?;
    Ok(NotApplicable)
}

/// Checks that the native limit of 5 has ended the calls. Waits before it counts them, because the
/// fifth delivery may still be on its way to the host.
async fn check_calls_stay_within_limit(host: &Host) -> Result<()> {
    sleep(Duration::from_secs(10)).await;
    let calls = host.calls.len();
    ensure!(calls > 3 && calls <= 5, "expected 4 or 5 calls, saw {calls}");
    ensure!(!errors(host, COPY_FAILED, "m")?.is_empty(), "no error was logged");
    Ok(())
}

async fn check_no_metadata(queues: &Queues) -> Result<()> {
    let copy = queues.take_copy(Role::Native).await?;
    let reserved = names::RESERVED.iter().find(|name| copy.message.headers.get(name).is_some());
    ensure_eq("metadata on the moved message", reserved, None)
}

/// Without a native limit, the message keeps coming back until its destination exists.
async fn check_calls_continue(
    fixture: &Fixture,
    queues: &Queues,
    options: HostOptions,
) -> Result<Verdict> {
    let host = queues.start_host(options.with_backoff(Duration::from_millis(20))).await?;
    queues.send("m", defer()).await?;
    host.wait_for_calls("m", 7).await?;
    ensure!(!errors(&host, COPY_FAILED, "m")?.is_empty(), "no error was logged");
    ensure_increasing(&host.calls.counts("m"))?;
    let moved = fixture.backend().has_moved(&queues.names).await?;
    ensure_eq("moved by the broker", moved, false)?;
    // Waits instead of checking once, because a message that the host is republishing exists twice
    // for a moment.
    queues.wait_for_depth(Role::Source, 1).await?;
    fixture.backend().create_queue(&queues.queue(Role::Missing)).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let copy = queues.take_copy(Role::Missing).await?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(description.contains("max_deliveries reached"), "the text is {description:?}");
    Ok(NotApplicable)
}

async fn effective_limit(fixture: Fixture) -> Result<Verdict> {
    let limit = fixture.configuration().native_limit(3);
    let queues = fixture
        .create_queues_with(QueueOptions { native: Some(limit), ..QueueOptions::default() })
        .await?;
    let host = queues.start_host(HostOptions::budget(10)).await?;
    queues.send("m", defer()).await?;
    if !fixture.configuration().has_native_limit() {
        return check_only_host_limit(&fixture, &queues, &host, limit).await;
    }
    let moves = fixture.configuration().moves_at_native_limit();
    if moves {
        queues.wait_for_depth(Role::Native, 1).await?;
    } else {
        host.wait_for_calls("m", 3).await?;
    }
    // Leave time for unexpected deliveries.
    sleep(Duration::from_secs(if moves { 2 } else { 5 })).await;
    host.stop().await?;
    let calls = host.calls.len();
    let max = usize::try_from(limit)?;
    ensure!((1..=max).contains(&calls), "expected 1 to {max} calls, saw {calls}");
    ensure_eq("copies from the host", queues.depth(Role::DeadLetter).await?, 0)?;
    ensure_eq("the broker's limit afterwards", queues.facts().await?.native_limit, Some(limit))?;
    let other = fixture
        .create_queues_with(QueueOptions { without_counter: true, ..QueueOptions::default() })
        .await?;
    other.start_host(HostOptions::budget(10)).await?.stop().await?;
    ensure_eq(
        "the native limit of a queue without a policy",
        other.facts().await?.native_limit,
        None,
    )?;
    if !moves {
        ensure_eq("messages that the server moved", queues.depth(Role::Native).await?, 0)?;
        return Ok(NotApplicable);
    }
    check_no_metadata(&queues).await?;
    Ok(Holds)
}

/// Checks a broker that applies no limit itself, such as RocketMQ, which ignores the group's retry
/// maximum. The handler must get all ten deliveries of `max_deliveries`, although `limit` is lower.
async fn check_only_host_limit(
    fixture: &Fixture,
    queues: &Queues,
    host: &Host,
    limit: u32,
) -> Result<Verdict> {
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_calls(host, "m", 10)?;
    let counts = host.calls.counts("m");
    ensure_increasing(&counts)?;
    let is_above_limit = counts.last().is_some_and(|count| *count >= limit);
    ensure!(is_above_limit, "expected calls beyond {limit} deliveries, saw {counts:?}");
    let moved = fixture.backend().has_moved(&queues.names).await?;
    ensure_eq("moved by the broker", moved, false)?;
    let reason = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the reason", metadata(&reason, names::REJECTION_REASON), "DeliveryError")?;
    Ok(NotApplicable)
}

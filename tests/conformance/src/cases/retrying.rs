//! Cases for backoff, delays, the retry window, and the three kinds of failure (S-2 to S-4).

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::{Backoff, Jitter, Timestamp};
use tokio::time::sleep;
use tracing::Level;

use super::{
    Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_ms, defer_then_ack, metadata,
    reject, steps,
};
use crate::backend::Role;
use crate::fixture::{Fixture, both, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};

pub(super) const CASES: &[Case] = &[
    case!(
        "S-2",
        "backoff",
        backoff,
        "the backoff doubles with each delivery, and the broker waits for it"
    ),
    case!("S-2", "jitter", jitter, "full jitter chooses a random delay up to the backoff"),
    case!("S-2", "handler delay", handler_delay, "a delay from the handler replaces the backoff"),
    case!(
        "S-2",
        "many delays",
        many_delays,
        "messages that wait for their delays don't stop the others",
        unless = "a deferred message blocks one of the topic's queues"
    ),
    case!(
        "S-2",
        "too long",
        too_long,
        "a delay above the broker's maximum is shortened, counted, and logged once"
    ),
    case!("S-3", "window", window, "after the retry window, a deferral becomes a delivery error"),
    case!(
        "S-3",
        "first wins",
        first_wins,
        "the delivery limit or the retry window ends the retries, whichever comes first"
    ),
    case!(
        "S-3",
        "old message",
        old_message,
        "time in a backlog doesn't count: a message that is older than the window is retried"
    ),
    case!(
        "S-4",
        "",
        three_failures,
        "unacceptable, transient and permanent failures stay distinct"
    ),
];

/// How much too early a delay may seem to end, because the broker's clock can differ slightly.
const CLOCK_TOLERANCE: Duration = Duration::from_millis(250);

/// Returns the pauses between a message's calls.
fn gaps(host: &Host, tag: &str) -> Vec<Duration> {
    let calls = host.calls.for_tag(tag);
    let ended = |index: usize| -> Option<Instant> { Some(calls.get(index)?.ended.as_ref()?.0) };
    let gap = |(index, next): (usize, &crate::recorder::Call)| Some(next.started - ended(index)?);
    calls.iter().skip(1).enumerate().filter_map(gap).collect()
}

/// Checks that the host asked for these delays, and that the broker waited for them.
fn check_delays(host: &Host, tag: &str, expected: &[Duration]) -> Result<()> {
    let (delays, gaps) = (&*host.source.releases(tag), gaps(host, tag));
    host.check_count(&[tag], ensure_eq("the releases", delays, expected))?;

    let are_long_enough =
        gaps.iter().zip(delays).all(|(gap, delay)| *gap + CLOCK_TOLERANCE >= *delay);
    ensure!(
        are_long_enough && gaps.len() == delays.len(),
        "expected delays {delays:?}, saw {gaps:?}"
    );
    Ok(())
}

async fn backoff(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let second = Duration::from_secs(1);
    let host = queues.start_host(HostOptions::default().with_backoff(second)).await?;
    queues.send("m", defer_then_ack(2)).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    check_delays(&host, "m", &[second, second * 2])?;
    Ok(Holds)
}

/// Pub/Sub counts a deferred message against a stream's limit, and RabbitMQ against a consumer's.
/// So this defers more messages than a host handles concurrently.
async fn many_delays(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let keys_share_queues = fixture.configuration().keys_share_queues;
    let deferred = if keys_share_queues { 1 } else { 10 };
    let tags = Vec::from_iter((0..deferred).map(|number| format!("m{number}")));
    for tag in &tags {
        queues.send_keyed(tag, tag, defer_ms(500_000)).await?;
    }
    for tag in &tags {
        host.wait_for_calls(tag, 1).await?;
    }

    queues.send_keyed(&format!("m{deferred}"), "now", ack()).await?;
    host.wait_for_ack("now").await?;
    host.stop().await?;
    Ok(if keys_share_queues { NotApplicable } else { Holds })
}

async fn jitter(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let base = Duration::from_secs(1);
    let backoff = Backoff { base, max: base, jitter: Jitter::Full };
    let host = queues.start_host(HostOptions { backoff, ..HostOptions::default() }).await?;
    let tags: Vec<String> = (0..6).map(|number| format!("m{number}")).collect();
    for tag in &tags {
        // Defers twice, so that there are releases even if the first delivery of every message is
        // lost.
        queues.send(tag, defer_then_ack(2)).await?;
    }
    for tag in &tags {
        host.wait_for_ack(tag).await?;
    }
    host.stop().await?;
    let mut releases: Vec<_> = tags.iter().flat_map(|tag| host.source.releases(tag)).collect();
    ensure!(
        releases.iter().all(|release| *release <= base),
        "longer than the backoff: {releases:?}"
    );
    releases.sort();
    releases.dedup();
    ensure!(releases.len() > 1, "all releases are the same to the nanosecond: {releases:?}");
    Ok(Holds)
}

async fn handler_delay(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send("m", steps([defer_ms(1_500), ack()])).await?;
    host.wait_for_ack("m").await?;
    host.stop().await?;
    check_delays(&host, "m", &[Duration::from_millis(1_500)])?;
    Ok(Holds)
}

async fn too_long(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let years = 10 * 365 * 24 * 3_600 * 1_000;
    queues.send("m0", defer_ms(years)).await?;
    queues.send("m1", defer_ms(years)).await?;
    host.wait_for_events("Settled", 2).await?;
    host.stop().await?;
    ensure_eq("events", host.events.count("DelayShortened"), 2)?;
    let warning = "delay shortened to the broker's maximum";
    ensure_eq("lines", host.lines(Level::WARN, warning).len(), 1)?;
    let max_delay = host.capabilities().max_delay;
    for tag in ["m0", "m1"] {
        let releases = host.source.releases(tag);
        let release = releases.first().context("not released")?;
        let is_near_max = *release <= max_delay && *release + Duration::from_secs(120) > max_delay;
        ensure!(
            is_near_max && releases.len() == 1,
            "expected about {max_delay:?}, saw {releases:?}"
        );
    }
    queues.wait_for_depth(Role::Source, 2).await?;
    Ok(Holds)
}

async fn window(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let window = Some(Duration::from_secs(2));
    let host = queues.start_host(HostOptions { window, ..HostOptions::default() }).await?;
    let clock = &fixture.shared().clock;
    let sent_at = clock.wall();
    queues.send("m", defer_ms(700)).await?;
    host.wait_for_calls("m", 1).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let copy = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the reason", metadata(&copy, names::REJECTION_REASON), "DeliveryError")?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(description.contains("retry.window is over"), "the text is {description:?}");

    // Measures from the first receive to the time in the dead letter. The times of the calls won't
    // do: on a busy machine, a call may start long after its receive, and end long after its start.
    let rejected_at = Timestamp::parse(metadata(&copy, names::REJECTION_TIMESTAMP));
    let rejected_at = rejected_at.context("the copy has no time")?;
    let first_delivery = host.source.first_delivery_at().context("not received")?;
    let age = match host.source.deliveries().iter().find_map(|it| it.first_received_at) {
        Some(received_at) => rejected_at.since(received_at.max(sent_at)),
        None => first_delivery.elapsed().saturating_sub(clock.wall().since(rejected_at)),
    };
    ensure!(
        age + CLOCK_TOLERANCE >= Duration::from_secs(2),
        "rejected {age:?} after its window began"
    );
    Ok(Holds)
}

async fn first_wins(fixture: Fixture) -> Result<Verdict> {
    let rejected_by = async |budget: i64, window: u64| -> Result<String> {
        let queues = fixture.create_queues().await?;
        let window = Some(Duration::from_secs(window));
        let host = queues.start_host(HostOptions { window, ..HostOptions::budget(budget) }).await?;
        queues.send("m", defer_ms(500)).await?;
        queues.wait_for_depth(Role::DeadLetter, 1).await?;
        host.stop().await?;
        let copy = queues.take_copy(Role::DeadLetter).await?;
        Ok(metadata(&copy, names::REJECTION_MESSAGE).to_owned())
    };
    let (budget, window) = both(rejected_by(2, 3_600), rejected_by(100, 1)).await?;
    ensure!(budget.contains("max_deliveries reached"), "the text is {budget:?}");
    ensure!(window.contains("retry.window is over"), "the text is {window:?}");
    Ok(Holds)
}

async fn old_message(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    // Long enough for the first call, even on a busy machine.
    let window = Duration::from_secs(6);
    queues.send("m", steps([defer(), ack()])).await?;
    sleep(window + Duration::from_millis(100)).await;
    let options = HostOptions { window: Some(window), ..HostOptions::default() };
    let host = queues.start_host(options).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("copies", queues.depth(Role::DeadLetter).await?, 0)?;
    Ok(Holds)
}

async fn three_failures(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(9)).await?;
    queues.send("never", reject("unacceptable")).await?;
    queues.send("failed", reject("delivery-error")).await?;
    queues.send("later", steps([defer(), ack()])).await?;
    if !fixture.configuration().decodes_everything {
        queues.send_undecodable("broken").await?;
        host.wait_for_events("RejectedWithoutCall", 1).await?;
    }
    host.wait_for_ack("later").await?;
    for tag in ["never", "failed"] {
        host.wait_for_calls(tag, 1).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    wait_until("all are settled", || {
        host.events.count("Settled") >= host.source.deliveries().len()
    })
    .await?;
    host.stop().await?;
    for tag in ["never", "failed"] {
        ensure_eq(&format!("calls for {tag}"), host.calls.counts(tag).len(), 1)?;
        ensure_eq("its releases", host.source.releases(tag), vec![])?;
    }
    let unacceptable = if fixture.configuration().decodes_everything { 1 } else { 2 };
    queues.take_copies(Role::Invalid, unacceptable).await?;
    queues.take_copies(Role::DeadLetter, 1).await?;
    Ok(Holds)
}

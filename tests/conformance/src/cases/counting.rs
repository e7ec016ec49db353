//! Cases for the delivery count, which the broker keeps and the host passes to the handler (C-1,
//! C-2, C-3, C-8).

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Counter;
use pumphouse_contract::{BrokerCount, Budget};
use tracing::Level;

use super::rejecting::REJECTED;
use super::{
    Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_ms, defer_then_ack, ensure_calls,
    ensure_increasing, is_exact, metadata, steps,
};
use crate::backend::{QueueOptions, Role};
use crate::cases::findings;
use crate::fixture::{Fixture, Queues, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};

pub(super) const CASES: &[Case] = &[
    case!("C-1", "release", release, "a released message comes back with a higher count"),
    case!(
        "C-1",
        "expired lease",
        expired_lease,
        "a message whose lease expired comes back with a higher count"
    ),
    case!("C-1", "restart", restart, "the count survives a restart of the host"),
    case!("C-1", "competing", competing, "the count increases across competing hosts"),
    case!("C-2", "", first, "the first delivery has the count 0"),
    case!(
        "C-2",
        "lost response",
        lost_response,
        "a delivery counts even if the broker's response is lost"
    ),
    case!(
        "C-3",
        "",
        nth,
        "delivery n has the count n − 1, or at least n − 1 if the counter is approximate"
    ),
    case!(
        "C-8",
        "",
        advances,
        "if the broker doesn't count deliveries, F-3 reports it and the retry window still applies",
        unless = "the broker always counts"
    ),
];

async fn wait_for_ack_and_stop(queues: &Queues, host: &Host, tag: &str) -> Result<()> {
    host.wait_for_ack(tag).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await
}

async fn release(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send("m", defer_then_ack(3)).await?;
    wait_for_ack_and_stop(&queues, &host, "m").await?;
    let counts = host.calls.counts("m");
    ensure_increasing(&counts)?;
    ensure!(counts.len() > 1, "the released message didn't come back: {counts:?}");
    Ok(Holds)
}

/// Drops the host's acknowledgements before they reach the broker, so the message comes back only
/// because its lease expires.
async fn expired_lease(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let host =
        queues.start_host(HostOptions { short_lease: true, ..HostOptions::default() }).await?;
    host.source.faults.drop_settlements.store(usize::MAX, Ordering::SeqCst);
    if fixture.configuration().withholds_expired {
        queues.send_without_key("m", ack()).await?;
    } else {
        queues.send("m", ack()).await?;
    }
    // If the broker's shortest lease is long, wait for one expiry instead of two, to save time.
    let is_short = fixture.configuration().min_lease <= Duration::from_secs(10);
    let deliveries = if is_short { 3 } else { 2 };
    for calls in 1..=deliveries {
        host.wait_for_calls("m", calls).await?;
        if fixture.configuration().republishes {
            // The host republishes the message to count the delivery, and the new message can
            // arrive before the old one is removed. Wait for the removal, or ending the leases
            // would bring both back.
            queues.wait_for_depth(Role::Source, 1).await?;
        }
        if calls < deliveries {
            host.end_leases_after(calls).await?;
        }
    }
    if let Some(operations) = fixture.backend().operations() {
        let calls = fixture.backend().calls();
        let settles = |name: &&str| calls.contains_key(*name);
        let settling: Vec<_> =
            [operations.ack, operations.release].into_iter().filter(settles).collect();
        ensure!(settling.is_empty(), "a host that settles nothing called {settling:?}");
    }
    host.source.faults.drop_settlements.store(0, Ordering::SeqCst);
    host.end_leases_after(deliveries).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_increasing(&host.calls.counts("m"))?;
    Ok(Holds)
}

async fn restart(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let options = HostOptions::default();
    let first = queues.start_host(options.clone()).await?;
    queues.send("m", steps([defer_ms(1_000), ack()])).await?;
    first.wait_for_calls("m", 1).await?;
    first.stop().await?;
    fixture.backend().restart().await?;
    let second = queues.start_host(options).await?;
    wait_for_ack_and_stop(&queues, &second, "m").await?;
    let counts = second.calls.counts("m");
    ensure_increasing(&counts)?;
    second.check_count(&["m"], ensure_eq("whether it was called again", counts.len() > 1, true))?;
    Ok(Holds)
}

async fn competing(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let options = HostOptions::default();
    let first_host = queues.start_host(options.clone()).await?;
    let second_host = queues.start_host(options).await?;
    let tags: Vec<String> = (0..6).map(|number| format!("m{number}")).collect();
    for tag in &tags {
        queues.send(tag, defer_then_ack(2)).await?;
    }
    for tag in &tags {
        first_host.wait_for_ack(tag).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    pass_between_hosts(&queues, [&first_host, &second_host]).await?;
    for tag in &tags {
        let counts = first_host.calls.counts(tag);
        ensure_increasing(&counts)?;
        if is_exact(&first_host) {
            first_host.check_count(
                &[tag],
                ensure_eq(&format!("counts of {tag}"), counts, vec![0, 1, 2]),
            )?;
        }
    }
    Ok(Holds)
}

/// Makes each host handle the same message, checks its counts, and stops both hosts. A broker may
/// always prefer one host, so the host that gets the message first is stopped to give the other a
/// turn.
async fn pass_between_hosts(queues: &Queues, hosts: [&Host; 2]) -> Result<()> {
    let has_deferred = |host: &Host| !host.source.releases("shared").is_empty();
    queues.send("shared", defer_ms(1_000)).await?;
    wait_until("a host defers", || hosts.into_iter().any(has_deferred)).await?;

    let [a, b] = hosts;
    let (first, other) = if has_deferred(a) { (a, b) } else { (b, a) };
    first.stop().await?;
    wait_until("the other host defers", || has_deferred(other)).await?;
    other.stop().await?;

    let counts = other.calls.counts("shared");
    ensure!(counts.len() > 1, "only {counts:?} over two hosts");
    ensure_increasing(&counts)
}

async fn first(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let tags: Vec<String> = (0..5).map(|number| format!("m{number}")).collect();
    for tag in &tags {
        queues.send(tag, ack()).await?;
    }
    for tag in &tags {
        host.wait_for_ack(tag).await?;
    }
    host.stop().await?;
    for tag in &tags {
        ensure_calls(&host, tag, 1)?;
    }
    Ok(Holds)
}

async fn lost_response(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_short_lease_queues().await?;
    let options =
        HostOptions { short_lease: true, loses_first_response: true, ..HostOptions::default() };
    let host = queues.start_host(options).await?;
    queues.send("m", ack()).await?;
    host.end_leases_when(|| host.source.faults.drop_responses.load(Ordering::SeqCst) == 0).await?;
    wait_for_ack_and_stop(&queues, &host, "m").await?;
    let counts = host.calls.counts("m");
    let first = counts.first().copied().unwrap_or_default();
    ensure!(first >= 1, "the broker did not count the delivery that was lost: {counts:?}");
    Ok(Holds)
}

async fn nth(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send("m", defer_then_ack(4)).await?;
    wait_for_ack_and_stop(&queues, &host, "m").await?;
    let counts = host.calls.counts("m");
    if is_exact(&host) {
        host.check_count(&["m"], ensure_eq("counts", counts, vec![0, 1, 2, 3, 4]))?;
    } else {
        let is_high_enough = counts.iter().zip(0..).all(|(count, n)| *count >= n);
        ensure!(is_high_enough, "call n must have a count of at least n − 1, saw {counts:?}");
    }
    for delivery in host.source.deliveries() {
        let matches_capability = match host.capabilities().counter {
            Counter::Exact => matches!(delivery.broker_count, BrokerCount::Exact(_)),
            Counter::Approximate => matches!(delivery.broker_count, BrokerCount::Approximate(_)),
        };
        ensure!(matches_capability, "the count's type differs from the capabilities: {delivery:?}");
    }
    Ok(Holds)
}

async fn advances(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    ensure!(host.capabilities().count_advances, "the source must count deliveries");
    queues.send("m", defer_then_ack(2)).await?;
    wait_for_ack_and_stop(&queues, &host, "m").await?;
    ensure_increasing(&host.calls.counts("m"))?;
    let mut facts = findings::facts(&queues).await?;
    facts.budget = Budget::Deliveries(3);
    let finding = pumphouse_contract::findings::budget_unenforceable(&facts, &[]);
    ensure_eq("the F-3 finding", finding, None)?;
    if fixture.configuration().has_optional_counter {
        return without_counter(&fixture).await;
    }
    Ok(NotApplicable)
}

/// Tests a queue that doesn't count deliveries, such as a Pub/Sub subscription without a
/// dead-letter policy. Every delivery then has the count 0, so a delivery limit above 1 has no
/// effect. The retry window must still end the retries.
async fn without_counter(fixture: &Fixture) -> Result<Verdict> {
    let options = QueueOptions { without_counter: true, ..QueueOptions::default() };
    let queues = fixture.create_queues_with(options).await?;
    // Long enough for three calls, even on a busy machine.
    let window = Some(Duration::from_secs(8));
    let host = queues.start_host(HostOptions { window, ..HostOptions::budget(2) }).await?;
    ensure!(!host.capabilities().count_advances, "the source claims to count deliveries");
    queues.send("m", defer_ms(500)).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let counts = host.calls.counts("m");
    ensure!(counts.len() > 2, "expected more calls than the limit of 2, saw {counts:?}");
    ensure!(counts.iter().all(|count| *count == 0), "expected only counts of 0, saw {counts:?}");
    let copy = queues.take_copy(Role::DeadLetter).await?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(description.contains("retry.window is over"), "the text is {description:?}");

    let findings = host.lines(Level::WARN, "finding");
    let rules: Vec<_> = findings.iter().map(|line| line.field("rule")).collect();
    ensure_eq("the findings in the log", rules, vec!["F-3"])?;
    let mut lines = host.logs();
    lines.retain(|line| {
        ![REJECTED, "finding"].contains(&&*line.message)
            && line.level <= Level::INFO
            && !line.is_about_settings()
    });
    ensure!(lines.len() <= 1, "expected one line at most, for the start, saw {lines:?}");
    check_limit_of_one(&queues).await?;
    let mut facts = findings::facts(&queues).await?;
    facts.uncounted_because = Some("it has no dead-letter policy".to_owned());
    let finding = pumphouse_contract::findings::budget_unenforceable(&facts, &[]);
    let finding = finding.unwrap_or_default();
    ensure!(finding.contains("it has no dead-letter policy"), "F-3 says {finding:?}");
    Ok(Holds)
}

/// A delivery limit of 1 works even without a delivery count (C-5).
async fn check_limit_of_one(queues: &Queues) -> Result<()> {
    let host = queues.start_host(HostOptions::budget(1)).await?;
    queues.send("once", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("calls with a limit of 1", host.calls.counts("once"), vec![0])
}

//! Checks that the host receives only messages that it can handle (C-18), and that it settles each
//! delivery once (C-19).

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering as AtomicOrdering;

use anyhow::{Result, ensure};
use pumphouse_contract::Receipt;
use pumphouse_contract::ports::Ordering;
use pumphouse_pump::SharedLimit;
use serde_json::json;

use super::{
    Case, Holds, NotApplicable, Verdict, ack, case, defer_then_ack, ensure_calls, is_exact, reject,
    steps,
};
use crate::backend::Role;
use crate::configuration::Dispatch;
use crate::fixture::{Fixture, both, ensure_eq, wait_until};
use crate::host::HostOptions;
use crate::recorder::{Call, Calls};

pub(super) const CASES: &[Case] = &[
    case!(
        "C-18",
        "drain",
        drain,
        "the broker counts a delivery that is released during a shutdown, and the host reports it"
    ),
    case!("C-18", "pause", pause, "a busy host receives only as many messages as it can handle"),
    case!(
        "C-18",
        "shared limit",
        shared_limit,
        "two subscriptions that share one slot handle every message at its first delivery"
    ),
    case!(
        "C-18",
        "single receive",
        single_receive,
        "if a batch could contain several messages of a key, the host receives one message at a time",
        unless = "the source keeps no order, or a batch never repeats a key"
    ),
    case!("C-19", "", settles_once, "every delivery ends in one acknowledgement or one release"),
];

async fn drain(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let first = queues.start_host(HostOptions::default()).await?;
    first.source.faults.hold.store(true, AtomicOrdering::SeqCst);
    queues.send("m", ack()).await?;
    wait_until("the receive", || first.source.faults.held.load(AtomicOrdering::SeqCst) > 0).await?;
    let let_through = async {
        first.source.faults.hold.store(false, AtomicOrdering::SeqCst);
        Ok(())
    };
    // The host begins to stop while the received message is still held back. So it must release the
    // message without calling the handler.
    both(first.stop(), let_through).await?;
    // There may be more than one release, because a poll that was still waiting may have received
    // the message again.
    let released = first.events.count("ReleasedWithoutCall");
    ensure_eq("releases without a call", released, first.source.deliveries().len())?;
    ensure!(released > 0, "the message was not released");
    ensure_eq("calls of the host that drained", first.calls.len(), 0)?;
    let second = queues.start_host(HostOptions::default()).await?;
    second.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    second.stop().await?;
    let counts = second.calls.counts("m");
    ensure!(counts.iter().all(|count| *count >= 1), "the release was not counted: {counts:?}");
    if is_exact(&second) {
        ensure_eq("the count", counts, vec![u32::try_from(released)?])?;
    }
    Ok(Holds)
}

async fn pause(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let limit = fixture.dispatch().concurrency();
    let number = limit * 2 + 1;
    for message in 0..number {
        let slow = json!({ "do": "sleep", "ms": 250 });
        queues.send(&format!("m{message}"), slow).await?;
    }
    for message in 0..number {
        host.wait_for_ack(&format!("m{message}")).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("releases without a call", host.events.count("ReleasedWithoutCall"), 0)?;
    ensure_eq("deliveries", host.source.deliveries().len(), number)?;
    let max = max_concurrency(&host.calls.all());
    ensure!(max <= limit, "{max} concurrent calls, and the limit is {limit}");
    Ok(Holds)
}

/// Two subscriptions share a limit of one call, although each could run more.
async fn shared_limit(fixture: Fixture) -> Result<Verdict> {
    const MESSAGES: usize = 6;
    let limit = Arc::new(SharedLimit::new(1));
    let calls = Arc::<Calls>::default();
    let options = || HostOptions {
        limits: vec![limit.clone()],
        calls: calls.clone(),
        ..HostOptions::budget(2)
    };
    let subscription = async |name: &str| {
        let queues = fixture.create_queues().await?;
        for number in 0..MESSAGES {
            let slow = json!({ "do": "sleep", "ms": 250 });
            queues.send(&format!("{name}{number}"), slow).await?;
        }
        let host = queues.start_host(options()).await?;
        queues.wait_for_depth(Role::Source, 0).await?;
        host.stop().await?;
        for number in 0..MESSAGES {
            ensure_calls(&host, &format!("{name}{number}"), 1)?;
        }
        ensure_eq("releases without a call", host.events.count("ReleasedWithoutCall"), 0)?;
        ensure_eq("copies", host.events.count("CopyPublished"), 0)
    };
    both(subscription("a"), subscription("b")).await?;
    let calls = calls.all();
    ensure_eq("calls", calls.len(), 2 * MESSAGES)?;
    ensure_eq("concurrent calls", max_concurrency(&calls), 1)?;
    Ok(Holds)
}

/// Returns the maximum number of concurrent calls.
fn max_concurrency(calls: &[Call]) -> usize {
    let runs_at = |call: &Call, other: &Call| {
        let ended = call.ended.as_ref().is_none_or(|(ended, _)| *ended > other.started);
        call.started <= other.started && ended
    };
    calls
        .iter()
        .map(|other| calls.iter().filter(|call| runs_at(call, other)).count())
        .max()
        .unwrap_or_default()
}

async fn single_receive(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    for number in 0..4 {
        queues.send_keyed("k", &format!("m{number}"), ack()).await?;
    }
    let host = queues.start_host(HostOptions::default()).await?;
    for number in 0..4 {
        host.wait_for_ack(&format!("m{number}")).await?;
    }
    host.stop().await?;
    let capabilities = host.capabilities();
    let max = host.source.requests().iter().map(|request| request.max).max().unwrap_or_default();
    if capabilities.batch_may_share_key {
        ensure_eq("the largest requested batch", max, 1)?;
        return Ok(Holds);
    }
    if fixture.dispatch() == Dispatch::Concurrent {
        ensure!(max > 1, "the host never requested a batch: {max}");
    }
    if capabilities.ordering == Ordering::Key {
        ensure_eq("messages of each receive", host.source.batches(), vec![1; 4])?;
    }
    Ok(NotApplicable)
}

async fn settles_once(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(3)).await?;
    let trap = json!({ "do": "trap", "text": "on purpose" });
    let commands = [
        ("ack", ack()),
        ("twice", defer_then_ack(1)),
        ("spent", json!({ "do": "defer" })),
        ("trap", steps([trap, ack()])),
        ("unacceptable", reject("unacceptable")),
        ("error", reject("delivery-error")),
        ("none", reject("none")),
    ];
    for (tag, command) in &commands {
        queues.send(tag, command.clone()).await?;
    }
    for (tag, _) in &commands {
        host.wait_for_calls(tag, 1).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let mut settlements: HashMap<Receipt, usize> =
        host.source.deliveries().into_iter().map(|delivery| (delivery.receipt, 0)).collect();
    for settled in
        host.source.settled().into_iter().filter(|settlement| settlement.failed.is_none())
    {
        *settlements.entry(settled.receipt).or_default() += 1;
    }
    let wrong: Vec<_> = settlements.values().filter(|number| **number != 1).collect();
    ensure!(wrong.is_empty(), "deliveries that weren't settled exactly once: {wrong:?}");
    let deliveries = host.source.deliveries().len();
    ensure_eq("settlements that the pump reported", host.events.count("Settled"), deliveries)?;
    Ok(Holds)
}

//! Cases for the budget, `max_deliveries` (C-4, C-5).

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use pumphouse_contract::Reason;
use pumphouse_contract::copy::names;

use super::{Case, Holds, Verdict, case, defer, defer_then_ack, ensure_calls, metadata};
use crate::backend::Role;
use crate::fixture::{Fixture, ensure_eq};
use crate::host::HostOptions;

pub(super) const CASES: &[Case] = &[
    case!("C-4", "", limits_calls, "a handler that always defers is called `max_deliveries` times"),
    case!("C-5", "unlimited", unlimited, "`max_deliveries = -1` means no limit"),
    case!(
        "C-5",
        "immediately",
        rejects_immediately,
        "with a limit of 1, 0 or −5, the first deferral rejects the message without releasing it"
    ),
];

async fn limits_calls(fixture: Fixture) -> Result<Verdict> {
    try_join_all([1, 2, 3].map(|budget| check_limit(&fixture, budget))).await?;
    Ok(Holds)
}

async fn check_limit(fixture: &Fixture, budget: u32) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(budget.into())).await?;
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_calls(&host, "m", usize::try_from(budget)?)?;
    let copy = queues.take_copy(Role::DeadLetter).await?;
    let reason = metadata(&copy, names::REJECTION_REASON);
    ensure_eq("the reason", reason, Reason::DeliveryError.wire_name())?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    let expected = format!("delivery {budget} of {budget} was deferred");
    let what = format!("whether {description:?} says {expected:?}");
    host.check_count(&["m"], ensure_eq(&what, description.contains(&expected), true))
}

async fn unlimited(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(-1)).await?;
    queues.send("m", defer_then_ack(8)).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_calls(&host, "m", 9)?;
    ensure_eq("published copies", host.events.count("CopyPublished"), 0)?;
    ensure_eq("copies", queues.depth(Role::DeadLetter).await?, 0)?;
    Ok(Holds)
}

async fn rejects_immediately(fixture: Fixture) -> Result<Verdict> {
    try_join_all([1, 0, -5].map(|budget| check_immediate_rejection(&fixture, budget))).await?;
    if let Some(operations) = fixture.backend().operations() {
        let calls = fixture.backend().calls();
        let released = calls.contains_key(operations.release);
        ensure!(!released, "expected no release, saw {calls:?}");
    }
    Ok(Holds)
}

async fn check_immediate_rejection(fixture: &Fixture, budget: i64) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(budget)).await?;
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq(&format!("calls with a limit of {budget}"), host.calls.len(), 1)?;
    ensure_eq("releases", host.source.releases("m"), vec![])?;
    Ok(())
}

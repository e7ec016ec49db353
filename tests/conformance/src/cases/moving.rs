//! Cases for a shared subscription, which moves each message to the backlog of a tenant on a plan
//! (M-1 to M-5).

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::{Action, Actor, Ordering};
use pumphouse_contract::{Message, Outgoing};
use pumphouse_store::dead_letters::Filter;
use pumphouse_store::signups::SignupChange;
use serde_json::{Value, json};

use super::ordering::check_order;
use super::publishing::{NEXT, publish, publisher, take_published};
use super::{Case, Holds, Verdict, ack, case, defer, defer_ms, steps, user_headers};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, add_tag, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};
use crate::options::{Plan, TENANT_HEADER};
use crate::recorder::tag;

pub(super) const CASES: &[Case] = &[
    case!(
        "M-1",
        "",
        moves,
        "a message stays at the source until the store has it; it keeps its id, time, headers and the source's order, and its count starts at 0"
    ),
    case!(
        "M-2",
        "",
        unmatched,
        "a message that names no tenant on a plan becomes a dead letter of the shared subscription"
    ),
    case!(
        "M-3",
        "",
        paused,
        "a paused tenant delays no other, even with the same key; a message beyond its `limits.backlog` becomes a dead letter"
    ),
    case!(
        "M-4",
        "",
        own_state,
        "each tenant has its own retries, marks and dead letters; no retry goes through the source"
    ),
    case!(
        "M-5",
        "",
        own_name,
        "a published message has its tenant's name in the header; publishing one with another name fails"
    ),
];

fn plan() -> Plan {
    Plan { tenants: &["ann", "bob"], paused: None, max_backlog: 100, faults: Arc::default() }
}

async fn start_host(queues: &Queues, plan: Plan) -> Result<Arc<Host>> {
    let options = HostOptions { plan: Some(plan), invalid_message: None, ..HostOptions::default() };
    queues.start_host(options).await
}

/// All these messages have the same ordering key.
async fn send_to(queues: &Queues, tenant: &str, tag: &str, mut command: Value) -> Result<()> {
    add_tag(&mut command, tag);
    let message = Outgoing {
        ordering_key: Some("k".to_owned()),
        headers: [(TENANT_HEADER, tenant), ("colour", "green")].into_iter().collect(),
        body: command.to_string().into(),
        ..Outgoing::default()
    };
    queues.send_message(message).await
}

async fn moves(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    // The first message has a count at the source, and the others must wait for its second call.
    send_to(&queues, "ann", "a0", steps([defer_ms(300), ack()])).await?;
    queues.receive_and_release(Role::Source, 1).await?;

    let plan = plan();
    let store = plan.faults.clone();
    store.is_down.store(true, SeqCst);
    let host = start_host(&queues, plan).await?;
    // Google's emulator would give a new stream the later messages while the first is still leased.
    wait_until("the first write", || store.refused.load(SeqCst) >= 1).await?;
    for tag in ["a1", "a2"] {
        send_to(&queues, "ann", tag, ack()).await?;
    }
    wait_until("the host repeats a write", || store.refused.load(SeqCst) >= 2).await?;
    let is_acknowledged = host.source.settled().iter().any(|it| it.action == Action::Remove);
    ensure!(!is_acknowledged, "a message was acknowledged before the store had it");
    store.is_down.store(false, SeqCst);

    for tag in ["a0", "a1", "a2"] {
        host.wait_for_ack(tag).await?;
        check_first_call(&host, tag)?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    if host.capabilities().ordering == Ordering::Key {
        check_order(&host, "a")?;
    }
    Ok(Holds)
}

/// Checks that the handler got the message as the source has delivered it, but with the count 0.
fn check_first_call(host: &Host, name: &str) -> Result<()> {
    let call = host.calls.for_tag(name).into_iter().next().context("no call")?;
    ensure_eq("the handler", call.handler.as_str(), "ann/events")?;
    ensure_eq("the first count", call.count, 0)?;
    ensure_eq("a header", call.message.headers.text("colour"), Some("green"))?;

    let parts =
        |it: &Message| (it.id.clone(), it.published_at, it.ordering_key.clone(), user_headers(it));
    let deliveries = host.source.deliveries();
    let delivered = deliveries.iter().filter(|it| tag(&it.message.body) == name);
    let (delivered, handled) =
        (Vec::from_iter(delivered.map(|it| parts(&it.message))), parts(&call.message));
    ensure!(delivered.contains(&handled), "received {delivered:?}, but handled {handled:?}");
    Ok(())
}

async fn unmatched(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = start_host(&queues, plan()).await?;
    queues.send("nameless", ack()).await?;
    send_to(&queues, "nobody", "unknown", ack()).await?;

    let copies = queues.take_copies(Role::DeadLetter, 2).await?;
    let mut tags = Vec::from_iter(copies.iter().map(|it| tag(&it.message.body)));
    tags.sort();
    ensure_eq("the dead letters", tags.join(", ").as_str(), "nameless, unknown")?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_eq("calls", host.calls.len(), 0)?;
    Ok(Holds)
}

async fn paused(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = start_host(&queues, Plan { paused: Some("bob"), max_backlog: 1, ..plan() }).await?;
    for (tenant, tag) in [("bob", "b0"), ("bob", "b1"), ("ann", "a0")] {
        send_to(&queues, tenant, tag, ack()).await?;
    }

    host.wait_for_ack("a0").await?;
    let excess = tag(&queues.take_copy(Role::DeadLetter).await?.message.body);
    queues.wait_for_depth(Role::Source, 0).await?;
    ensure_eq("calls during the pause", host.calls.len(), 1)?;

    // On a source without order, either message may reach the backlog first.
    let is_swapped = host.capabilities().ordering == Ordering::None && excess == "b0";
    let (kept, rejected) = if is_swapped { ("b1", "b0") } else { ("b0", "b1") };
    ensure_eq("the dead letter", excess.as_str(), rejected)?;

    let queue = host.name.clone();
    let resume = SignupChange::Pause { queue, is_paused: false, by: Actor::Tenant };
    host.signups.change("bob".to_owned(), resume).await?;
    host.wait_for_ack(kept).await?;
    host.stop().await?;
    ensure_eq("calls", host.calls.len(), 2)?;
    Ok(Holds)
}

async fn own_state(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    // All messages have the same colour, so a tenant's first success makes its others duplicates.
    let options = HostOptions {
        plan: Some(plan()),
        deduplicate_by: Some("colour"),
        invalid_message: None,
        ..HostOptions::budget(2)
    };
    let host = queues.start_host(options).await?;
    send_to(&queues, "ann", "a0", ack()).await?;
    host.wait_for_ack("a0").await?;

    send_to(&queues, "ann", "duplicate", ack()).await?;
    send_to(&queues, "bob", "b0", defer()).await?;
    host.wait_for_events("Duplicate", 1).await?;
    host.wait_for_events("CopyPublished", 1).await?;
    ensure_eq("calls for the duplicate", host.calls.counts("duplicate"), vec![])?;
    ensure_eq("the counts of the other tenant", host.calls.counts("b0"), vec![0, 1])?;

    let entries = host.runtime.dead_letters().list(Filter::default(), None, 10).await?.entries;
    let owners = Vec::from_iter(entries.into_iter().map(|entry| entry.subscription));
    ensure_eq("the dead letters", owners, vec![Some(format!("{}@bob", host.name))])?;
    queues.wait_for_depth(Role::Source, 0).await?;
    queues.wait_for_depth(Role::DeadLetter, 0).await?;
    let is_released = host.source.settled().iter().any(|it| it.action != Action::Remove);
    ensure!(!is_released, "a message went back to the source");
    host.stop().await?;
    Ok(Holds)
}

async fn own_name(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let options = HostOptions { plan: Some(plan()), budget: 1, ..publisher() };
    let host = queues.start_host(options).await?;

    let forged = json!({ "do": "publish", "to": "next", "headers": { TENANT_HEADER: "bob" }, "then": ack() });
    send_to(&queues, "ann", "forged", forged).await?;
    host.wait_for_events("CopyPublished", 1).await?;
    let call = host.calls.for_tag("forged").pop().context("no call")?;
    let (_, result) = call.ended.context("the call hasn't ended")?;
    ensure!(result.contains("names another tenant"), "the call has ended with {result}");
    ensure_eq("published messages", host.attempts(NEXT).len(), 0)?;

    send_to(&queues, "ann", "own", publish("own", &ack())).await?;
    let message = take_published(&queues, NEXT, 1).await?.pop().context("no message")?;
    ensure_eq("the tenant", message.headers.text(TENANT_HEADER), Some("ann"))?;
    host.stop().await?;
    Ok(Holds)
}

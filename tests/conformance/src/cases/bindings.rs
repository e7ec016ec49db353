//! Cases for subscriptions with several handlers (C-20, D-3, S-4).
//!
//! The handlers share the budget. The command `by-role` gives each handler a different instruction.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::DeadLetterResult::{Discarded, Handled};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Ordering;
use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey};
use pumphouse_contract::store::StoreResult;
use pumphouse_contract::{Delivery, Outgoing, Reason};
use pumphouse_store::dead_letters::{Entry, Operation, Redrive, Via};
use serde_json::{Value, json};

use super::{Case, Holds, Verdict, ack, case, defer_ms, defer_then_ack, is_exact, metadata};
use crate::backend::Role;
use crate::fixture::{Fixture, both, ensure_eq, wait_until};
use crate::host::{Host, HostOptions};
use crate::operator::{Operator, job, until_redriven, via};
use crate::options::Binding;
use crate::recorder::Call;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-20",
        "",
        outcomes,
        "each handler has its own outcome, and all share the count; a redelivery calls only those that are due, also on another host; no message of an ordered source overtakes a half-done one"
    ),
    case!(
        "D-3",
        "several handlers",
        redrives,
        "two handlers' entries of one message are redriven and discarded separately; an entry that names no handler goes to all that match"
    ),
    case!(
        "S-4",
        "unmatched",
        conditions,
        "a message goes to the handlers whose `when` matches, and needs no store if that is one; if there is none, it is unacceptable, or acknowledged with `unmatched = \"ack\"`"
    ),
];

/// A delay during which another handler can get two more deliveries, even if the broker adds two
/// seconds to each.
const LONG_DELAY_MS: u64 = 7_000;
const BUDGET: u32 = 3;

const BY_HEADER: Binding =
    Binding { when: Some("headers.kind = 'order'"), ..Binding::new("by-header") };
const BY_BODY: Binding =
    Binding { when: Some("body.detail.size = [1, 2]"), ..Binding::new("by-body") };

async fn outcomes(fixture: Fixture) -> Result<Verdict> {
    both(shared_budget(&fixture), another_host(&fixture)).await?;
    Ok(Holds)
}

/// The handlers `slow` and `fast` always defer, with different delays, while `done` acknowledges. A
/// second message has the same ordering key, so it must wait on an ordered source.
async fn shared_budget(fixture: &Fixture) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let bindings = ["slow", "done", "fast"].map(Binding::new).to_vec();
    let options = HostOptions { bindings, ..HostOptions::budget(BUDGET.into()) };
    let host = queues.start_host(options).await?;

    let command =
        json!({ "do": "by-role", "slow": defer_ms(LONG_DELAY_MS), "fast": defer_ms(100) });
    queues.send_keyed("k", "m", command).await?;
    queues.send_keyed("k", "next", ack()).await?;
    host.wait_for_events("CopyPublished", 2).await?;
    host.wait_for_calls("next", 3).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;

    check_budget(&host)?;
    ensure_waited(&calls_of(&host, "slow"))?;
    ensure_eq("calls of the handler that is done", calls_of(&host, "done").len(), 1)?;
    ensure_eq("handlers of the next message", handlers(&host, "next"), "slow done fast".into())?;
    if host.capabilities().ordering == Ordering::Key {
        let tags: Vec<_> = host.calls.all().into_iter().map(|call| call.tag).collect();
        ensure!(tags.is_sorted(), "a message overtook a half-done one: {tags:?}");
    }

    let copies = queues.take_copies(Role::DeadLetter, 2).await?;
    let mut rejecters: Vec<_> = copies.iter().map(rejecter).collect();
    rejecters.sort();
    let expected = ["fast", "slow"].map(|name| format!("{}/test/{name}", host.name));
    ensure_eq("the handlers in the copies", rejecters, expected.to_vec())
}

/// Each handler is rejected at its first deferral that finds the budget used up.
fn check_budget(host: &Host) -> Result<()> {
    let (slow, fast) = (calls_of(host, "slow"), calls_of(host, "fast"));
    let counts = |calls: &[Call]| Vec::from_iter(calls.iter().map(|call| call.count));
    for counts in [counts(&slow), counts(&fast)] {
        let first_exhausted = counts.iter().position(|count| count + 1 >= BUDGET);
        let is_last = first_exhausted.is_some_and(|index| index + 1 == counts.len());
        ensure!(is_last, "only the last call may have used up the budget, saw counts {counts:?}");
    }

    // The exact counts are known only if `fast` finished long before the delay of `slow` ended. On
    // a busy machine, that may not be so.
    let (first, last) = slow.first().zip(fast.last()).context("no calls")?;
    let was_fast = last.started - first.started < Duration::from_millis(LONG_DELAY_MS / 2);
    if is_exact(host) && was_fast {
        ensure_eq("counts", (counts(&fast), counts(&slow)), (vec![0, 1, 2], vec![0, 3]))?;
    }
    Ok(())
}

/// Two handlers defer on the first host, and acknowledge on the second one.
async fn another_host(fixture: &Fixture) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let directory = tempfile::tempdir()?;
    let mut options = HostOptions {
        bindings: ["waiting", "done", "due"].map(Binding::new).to_vec(),
        binding_states: Some(pumphouse_sqlite::open(directory.path())?.binding_states),
        ..HostOptions::default()
    };

    let first = queues.start_host(options.clone()).await?;
    let command =
        json!({ "do": "by-role", "waiting": defer_ms(LONG_DELAY_MS), "due": defer_ms(2_000) });
    queues.send("m", command).await?;
    wait_until("the message is released", || !first.source.releases("m").is_empty()).await?;
    first.stop().await?;

    for binding in &mut options.bindings {
        binding.role = "none";
    }
    let second = queues.start_host(options).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    second.stop().await?;

    // Both hosts record their calls in one list, so `second` also shows the calls of `first`.
    for name in ["waiting", "done", "due"] {
        let calls = calls_of(&second, name);
        let acks = calls.iter().filter(|call| call.is_acknowledged()).count();
        ensure_eq(&format!("acknowledgements of {name}"), acks, 1)?;
    }
    ensure_waited(&calls_of(&second, "waiting"))
}

/// Checks that each call started only after the long delay that the previous call asked for.
fn ensure_waited(calls: &[Call]) -> Result<()> {
    // Allows 100 ms of error, because the store keeps whole milliseconds and uses a different
    // clock.
    let min_wait = Duration::from_millis(LONG_DELAY_MS - 100);
    for (previous, next) in calls.iter().zip(calls.iter().skip(1)) {
        let wait = next.started - previous.started;
        ensure!(wait >= min_wait, "{} was called again after only {wait:?}", next.handler);
    }
    Ok(())
}

async fn conditions(fixture: Fixture) -> Result<Verdict> {
    both(matching(&fixture), unmatched_is_acknowledged(&fixture)).await?;
    Ok(Holds)
}

async fn matching(fixture: &Fixture) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let directory = tempfile::tempdir()?;
    let inner = pumphouse_sqlite::open_temporary(directory.path())?.binding_states;
    let states = Arc::new(CountingStates { inner, requests: AtomicUsize::new(0) });
    let options = HostOptions {
        bindings: vec![BY_HEADER, BY_BODY],
        binding_states: Some(states.clone()),
        ..HostOptions::default()
    };
    let host = queues.start_host(options).await?;

    queues.send_message(message("header", "order", 3, defer_then_ack(1))).await?;
    queues.send_message(message("body", "refund", 2, ack())).await?;
    queues.send_message(message("neither", "refund", 3, ack())).await?;
    host.wait_for_ack("header").await?;
    host.wait_for_ack("body").await?;
    host.wait_for_events("CopyPublished", 1).await?;
    ensure_eq("requests to the store", states.requests.load(SeqCst), 0)?;

    queues.send_message(message("both", "order", 1, ack())).await?;
    host.wait_for_calls("both", 2).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure!(states.requests.load(SeqCst) > 0, "the host uses another store");

    let check = ensure_eq("handlers", &*handlers(&host, "header"), "by-header by-header");
    host.check_count(&["header"], check)?;
    let called = ["body", "neither", "both"].map(|tag| handlers(&host, tag));
    let expected = ["by-body", "", "by-header by-body"];
    ensure_eq("handlers", called, expected.map(String::from))?;

    let copy = queues.take_copy(Role::Invalid).await?;
    let reason = metadata(&copy, names::REJECTION_REASON);
    ensure_eq("the reason", reason, Reason::Unacceptable.wire_name())?;
    ensure_eq("the handler in the copy", rejecter(&copy), format!("{}/test/*", host.name))
}

async fn unmatched_is_acknowledged(fixture: &Fixture) -> Result<()> {
    let queues = fixture.create_queues().await?;
    let bindings = vec![BY_HEADER];
    let options = HostOptions { bindings, unmatched: Some("ack"), ..HostOptions::default() };
    let host = queues.start_host(options).await?;

    queues.send_message(message("m", "refund", 1, ack())).await?;
    host.wait_for_events("Unmatched", 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;

    ensure_eq("calls", host.calls.len(), 0)?;
    ensure_eq("published copies", host.events.count("CopyPublished"), 0)
}

async fn redrives(fixture: Fixture) -> Result<Verdict> {
    let options = HostOptions {
        bindings: vec![Binding::new("done"), BY_HEADER, BY_BODY],
        // All handlers get the same deduplication key. Once one has handled the message, the others
        // must still not treat it as a duplicate.
        deduplicate_by: Some("id"),
        ..HostOptions::budget(1)
    };
    let operator = Operator::start_with(&fixture, options).await?;
    let [a_first, a_second] = reject_twice(&operator, "a").await?;
    let [b_first, b_second] = reject_twice(&operator, "b").await?;

    operator.run(job(via(Via::Handler), &[&a_first]), &[Handled]).await?;
    operator.run(job(Operation::Discard, &[&b_first]), &[Discarded]).await?;
    operator.wait_for_depth(2).await?;

    let sink = operator.queues.sink(Role::DeadLetter).await?;
    let without_metadata = sink.publish(message("c", "refund", 1, ack())).await?;
    let to_handlers = ["by-header", "by-body"].map(String::from).into();
    let redrive =
        Redrive { to: Some(operator.host.name.clone()), to_handlers, ..Redrive::default() };
    let mut rest = job(Operation::Redrive(redrive), &[&a_second, &b_second]);
    rest.filter.ids.get_or_insert_default().insert(without_metadata);
    operator.run(rest, &[Handled; 3]).await?;
    operator.wait_for_depth(0).await?;

    let called = ["a", "b", "c"].map(|tag| handlers(&operator.host, tag));
    let expected =
        ["done by-header by-body by-header by-body", "done by-header by-body by-body", "by-body"];
    ensure_eq("handlers", called, expected.map(String::from))?;
    Ok(Holds)
}

/// Sends a message that the handlers `by-header` and `by-body` both reject until it is redriven.
/// Returns the entries of the two dead letters, in that order.
async fn reject_twice(operator: &Operator, tag: &str) -> Result<[Entry; 2]> {
    let answer = until_redriven(tag, ack());
    let command = json!({ "do": "by-role", "by-header": answer, "by-body": answer });
    let before = operator.host.events.count("CopyPublished");
    operator.queues.send_message(message(tag, "order", 1, command)).await?;
    operator.host.wait_for_events("CopyPublished", before + 2).await?;

    let entries = operator.entries().await?;
    let find = |name: &str| {
        entries.iter().find(|it| it.error == tag && it.handler.as_deref() == Some(name)).cloned()
    };
    let (Some(first), Some(second)) = (find("test/by-header"), find("test/by-body")) else {
        bail!("expected an entry of each handler for {tag}, saw {entries:?}");
    };
    ensure_eq("the message ids", &first.message_id, &second.message_id)?;
    Ok([first, second])
}

/// A message for [`BY_HEADER`] and [`BY_BODY`]. Its tag is also its ordering key and its header `id`.
fn message(tag: &str, kind: &str, size: u32, command: Value) -> Outgoing {
    let body =
        json!({ "tag": tag, "detail": { "size": size }, "do": "sequence", "steps": [command] });
    Outgoing {
        headers: [("id", tag), ("kind", kind)].into_iter().collect(),
        ordering_key: Some(tag.to_owned()),
        body: body.to_string().into(),
        ..Outgoing::default()
    }
}

/// One handler's calls for the message `m`.
fn calls_of(host: &Host, name: &str) -> Vec<Call> {
    let mut calls = host.calls.for_tag("m");
    calls.retain(|call| call.handler == format!("test/{name}"));
    calls
}

/// The handlers of a message's calls in order, without their tenant.
fn handlers(host: &Host, tag: &str) -> String {
    let calls = host.calls.for_tag(tag);
    Vec::from_iter(calls.iter().map(|call| call.handler.trim_start_matches("test/"))).join(" ")
}

/// Returns the subscription and handler that rejected a dead letter: its `rejectedBy` without the
/// version.
fn rejecter(copy: &Delivery) -> String {
    metadata(copy, names::REJECTED_BY).split('@').next().unwrap_or_default().to_owned()
}

/// Wraps the real store of the handlers' progress, and counts the requests about messages.
struct CountingStates {
    inner: Arc<dyn BindingStates>,
    requests: AtomicUsize,
}

impl CountingStates {
    fn counted(&self) -> &dyn BindingStates {
        self.requests.fetch_add(1, SeqCst);
        &*self.inner
    }
}

impl BindingStates for CountingStates {
    fn load<'a>(&'a self, key: &'a MessageKey) -> StoreResult<'a, BTreeMap<String, BindingState>> {
        self.counted().load(key)
    }

    fn save<'a>(
        &'a self,
        key: &'a MessageKey,
        handler: &'a str,
        state: BindingState,
    ) -> StoreResult<'a, ()> {
        self.counted().save(key, handler, state)
    }

    fn forget(&self, key: MessageKey) {
        self.counted().forget(key);
    }

    fn handlers<'a>(&'a self, scope: &'a str) -> StoreResult<'a, Vec<String>> {
        self.inner.handlers(scope)
    }
}

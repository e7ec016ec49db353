//! Cases for redrives (D-1 to D-4). A redrive either calls the handler directly, or publishes the
//! message to its source.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::SeqCst;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::DeadLetterResult::{Duplicate, Failed, Handled, Published, Unknown};
use pumphouse_contract::copy::names;
use pumphouse_contract::{
    Count, HeaderValue, Headers, Message, Outgoing, Reason, RejectionCause, RejectionOrigin,
    Timestamp, to_dead_letter,
};
use pumphouse_store::dead_letters::{Operation, Redrive, Via};
use serde_json::json;

use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, reject};
use crate::backend::Role;
use crate::configuration::Dispatch;
use crate::fixture::{Fixture, ensure_eq};
use crate::host::HostOptions;
use crate::operator::{Operator, job, until_redriven, via};

pub(super) const CASES: &[Case] = &[
    case!(
        "D-1",
        "handler",
        direct,
        "by default, a redrive calls the handler, keeps the subscription's concurrency and order, and removes the entry after the handler's answer"
    ),
    case!(
        "D-1",
        "source",
        through_source,
        "a redrive through the source removes the entry only after the broker's confirmation, and is refused if `deduplicate` could drop the message",
        unless = "the host can't publish the envelope that the source expects"
    ),
    case!(
        "D-1",
        "order",
        order,
        "a host without an index finds all entries, and redrives those with the same key in order",
        unless = "the source keeps no order"
    ),
    case!(
        "D-2",
        "",
        identity,
        "a redriven message has a new id, its old and its first id, its first time, the count 0 and no rejection metadata"
    ),
    case!(
        "D-3",
        "",
        target,
        "an entry goes only to the handler that failed, or to the subscription that the operator names"
    ),
    case!(
        "D-4",
        "stays",
        stays,
        "an entry stays if the handler defers, rejects or fails, or if it is a duplicate"
    ),
    case!(
        "D-4",
        "history",
        history,
        "a message that is rejected again shows its first error and its redrives, and doesn't grow",
        unless = "the host can't publish the envelope that the source expects"
    ),
];

async fn direct(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let entry = operator.poison("k", "old", ack()).await?;
    operator.queues.send_keyed("k", "new", json!({ "do": "sleep", "ms": 1_500 })).await?;
    operator.host.wait_for_calls("new", 1).await?;
    operator.run(job(Operation::Redrive(Redrive::default()), &[&entry]), &[Handled]).await?;
    let redriven = operator.host.calls.for_tag("old").pop().context("no call")?;
    ensure!(redriven.ended.is_some_and(|(_, result)| result == "Ok(Ack)"), "no answer yet");
    if operator.is_ordered() || fixture.dispatch() == Dispatch::Sequential {
        let ended = operator.host.calls.for_tag("new").pop().and_then(|call| call.ended);
        ensure!(ended.is_some_and(|(at, _)| at <= redriven.started), "the calls overlapped");
    }
    operator.wait_for_depth(0).await?;
    operator.queues.send_keyed("k", "later", ack()).await?;
    operator.host.wait_for_ack("later").await?;
    Ok(Holds)
}

/// Starts a host that deduplicates by the header `customer`.
async fn start_deduplicating(fixture: &Fixture) -> Result<Operator> {
    let options = HostOptions { deduplicate_by: Some("customer"), ..HostOptions::budget(1) };
    Operator::start_with(fixture, options).await
}

async fn through_source(fixture: Fixture) -> Result<Verdict> {
    let operator = start_deduplicating(&fixture).await?;
    let entry = operator.poison("k", "a", ack()).await?;
    operator.host.faults.sink(&operator.queues.queue(Role::Source)).unconfirmed.store(1, SeqCst);
    let result = if operator.can_publish() { Unknown } else { Failed };
    operator.run(job(via(Via::Source), &[&entry]), &[result]).await?;
    operator.wait_for_depth(1).await?;
    if !operator.can_publish() {
        return Ok(NotApplicable);
    }
    operator.run(job(via(Via::Source), &[&entry]), &[Published]).await?;
    operator.wait_for_depth(0).await?;
    // Both redrives have published the message, with the same deduplication id (D-2). A source that
    // deduplicates delivers it once, and other sources twice.
    let calls = if fixture.configuration().deduplicates {
        operator.queues.wait_for_depth(Role::Source, 0).await?;
        2
    } else {
        operator.host.wait_for_calls("a", 3).await?;
        3
    };
    ensure_eq("calls", operator.host.calls.len(), calls)?;

    operator.queues.send_message(with_header("b", until_redriven("b", ack()))).await?;
    operator.host.wait_for_events("CopyPublished", 2).await?;
    let entry = operator.entries().await?.pop().context("no entry")?;
    let status = operator.run(job(via(Via::Source), &[&entry]), &[Failed]).await?;
    ensure!(format!("{status:?}").contains("deduplicate.key"), "{status:?}");
    Ok(Holds)
}

async fn order(fixture: Fixture) -> Result<Verdict> {
    let mut operator = Operator::start(&fixture).await?;
    let tags = ["a", "b", "c", "d"];
    for tag in tags {
        operator.poison("k", tag, ack()).await?;
    }
    operator.replace_host().await?;
    operator.run(job(Operation::Redrive(Redrive::default()), &[]), &[Handled; 4]).await?;
    operator.wait_for_depth(0).await?;
    if !operator.is_ordered() {
        return Ok(NotApplicable);
    }
    operator.host.wait_for_ack("d").await?;
    let calls = operator.host.calls.all();
    let redriven =
        calls.iter().skip(4).map(|call| (&*call.tag, call.message.ordering_key.as_deref()));
    ensure_eq("order", redriven.collect(), tags.map(|tag| (tag, Some("k"))).to_vec())?;
    Ok(Holds)
}

/// A message with a header, whose tag is also its ordering key.
fn with_header(tag: &str, mut command: serde_json::Value) -> Outgoing {
    command.as_object_mut().map(|command| command.insert("tag".into(), tag.into()));
    Outgoing {
        headers: [("customer", "c-7")].into_iter().collect(),
        ordering_key: Some(tag.to_owned()),
        body: command.to_string().into(),
        ..Outgoing::default()
    }
}

async fn identity(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let ways = [("a", Via::Handler, Handled), ("b", Via::Source, Published)];
    let count = if operator.can_publish() { 2 } else { 1 };
    for (before, (tag, way, result)) in ways.into_iter().take(count).enumerate() {
        let mut message = with_header(tag, until_redriven(tag, ack()));
        // The sender uses three of the host's names for its own purposes.
        for name in [names::REJECTION_REASON, names::DELIVERY_COUNT, names::REDRIVE_COUNT] {
            message.headers.set(name, "the sender's");
        }
        operator.queues.send_message(message).await?;
        operator.host.wait_for_events("CopyPublished", before + 1).await?;
        let entry = operator.entries().await?.pop().context("no entry")?;
        operator.run(job(via(way), &[&entry]), &[result]).await?;
        operator.host.wait_for_ack(tag).await?;
        let calls = operator.host.calls.for_tag(tag);
        let [old, new] = &*calls else { anyhow::bail!("{} calls", calls.len()) };
        ensure!(new.message.id != old.message.id, "the id is the same");
        operator.host.check_count(&[tag], ensure_eq("count", new.count, 0))?;
        let Message { mut headers, body, .. } = Message::clone(&new.message);
        ensure_eq("link", headers.text(names::REDRIVEN_FROM), Some(&old.message.id))?;
        ensure_eq("first id", headers.text(names::FIRST_MESSAGE_ID), Some(&old.message.id))?;
        let first_time = headers.text(names::FIRST_PUBLISHED_AT).and_then(Timestamp::parse);
        ensure_eq("first time", first_time, old.message.published_at)?;
        for name in [names::REDRIVEN_FROM, names::FIRST_MESSAGE_ID, names::FIRST_PUBLISHED_AT] {
            headers.remove(name);
        }
        ensure_eq("headers", sorted(&headers), sorted(&old.message.headers))?;
        ensure_eq("body", &body, &old.message.body)?;
    }
    Ok(Holds)
}

/// Sorts the headers, because a redrive may change their order.
fn sorted(headers: &Headers) -> BTreeMap<&str, &HeaderValue> {
    headers.iter().collect()
}

async fn target(fixture: Fixture) -> Result<Verdict> {
    let options = HostOptions { neighbour: Some(Role::Invalid), ..HostOptions::budget(1) };
    let operator = Operator::start_with(&fixture, options).await?;
    let name = &operator.host.name;
    let handler = operator.host.handler();
    let source = operator.queues.queue(Role::Source);
    let sink = operator.queues.sink(Role::DeadLetter).await?;
    let forged = [
        (format!("removed/{handler}@0"), &*source, "subscription removed does not exist"),
        (format!("neighbour/{handler}@0"), &source, "not a destination of subscription neighbour"),
        (format!("{name}/acme/old@0"), &source, "handler acme/old no longer exists"),
        (format!("{name}/{handler}@0"), "elsewhere", "it comes from elsewhere"),
    ];
    for (number, (rejected_by, source, _)) in forged.iter().enumerate() {
        let (id, ordering_key) = (number.to_string(), Some(number.to_string()));
        let message = Message { id, ordering_key, body: "{}".into(), ..Message::default() };
        let origin = RejectionOrigin { source, position: None, rejected_by, now: Timestamp(1) };
        let cause = RejectionCause::Handler("no".into());
        sink.publish(to_dead_letter(&message, Count(0), Reason::None, &cause, origin)).await?;
    }
    sink.publish(with_header("plain", ack())).await?;
    let status = operator.run(job(via(Via::Handler), &[]), &[Failed; 5]).await?;
    for error in forged.map(|(.., error)| error).into_iter().chain(["add --to"]) {
        ensure!(status.results.iter().any(|it| it.detail.contains(error)), "{error}: {status:?}");
    }
    ensure_eq("calls", operator.host.calls.len(), 0)?;
    let named = Redrive { to: Some(name.clone()), ..Redrive::default() };
    // With `to`, two entries now succeed: the one without metadata, and the one whose subscription
    // no longer exists.
    let results = [Handled, Handled, Failed, Failed, Failed];
    operator.run(job(Operation::Redrive(named), &[]), &results).await?;
    operator.host.wait_for_ack("plain").await?;
    operator.wait_for_depth(3).await?;
    Ok(Holds)
}

async fn stays(fixture: Fixture) -> Result<Verdict> {
    let operator = start_deduplicating(&fixture).await?;
    let answers = [("deferred", defer()), ("rejected", reject("none")), ("trap", json!("trap"))];
    for (tag, answer) in answers {
        operator.poison(tag, tag, answer).await?;
    }
    // This message has the same key as `deferred`, whose redrive fails. On an ordered source, it
    // must not overtake that message, so it isn't redriven.
    operator.poison("deferred", "behind", defer()).await?;
    operator.queues.send_message(with_header("duplicate", until_redriven("", ack()))).await?;
    operator.host.wait_for_events("CopyPublished", 5).await?;
    operator.queues.send_message(with_header("resent", ack())).await?;
    operator.host.wait_for_ack("resent").await?;

    let results = [Duplicate, Failed, Failed, Failed, Failed];
    let status = operator.run(job(via(Via::Handler), &[]), &results).await?;
    ensure!(
        !status.is_success() && format!("{status:?}").contains("deduplicate.key"),
        "{status:?}"
    );
    for entry in operator.entries().await?.iter().take(3) {
        let second = entry.redrive_error.as_deref().unwrap_or_default();
        ensure!(entry.redrives == 1 && second.contains(&entry.error), "{entry:?}");
    }
    let calls = operator.host.calls.counts("behind").len();
    ensure_eq("calls behind a failure", calls, if operator.is_ordered() { 1 } else { 2 })?;
    ensure_eq("counted", operator.host.events.count("Redriven { result: Failed"), 4)?;
    operator.wait_for_depth(5).await?;
    Ok(Holds)
}

async fn history(fixture: Fixture) -> Result<Verdict> {
    let operator = Operator::start(&fixture).await?;
    let mut entry = operator.poison("k", "first", reject("none")).await?;
    if !operator.can_publish() {
        operator.run(job(via(Via::Source), &[&entry]), &[Failed]).await?;
        return Ok(NotApplicable);
    }
    let first_error = Some(format!("{} first", entry.rejected_at.rfc3339()));
    let mut header_counts = Vec::new();
    for round in 1..=3 {
        // The last job selects all dead letters. It must not also pick up the new dead letter that
        // its own redrive causes.
        let selected: &[_] = if round < 3 { &[&entry] } else { &[] };
        operator.run(job(via(Via::Source), selected), &[Published]).await?;
        operator.host.wait_for_events("CopyPublished", round + 1).await?;
        entry = operator.entries().await?.pop().context("no new entry")?;
        let seen = (entry.redrives as usize, &entry.first_error, &*entry.error);
        ensure_eq("history", seen, (round, &first_error, "on purpose"))?;
        let letter = operator.dead_letters().get(entry.id.clone()).await?.context("no message")?;
        // The broker's copy has no diagnosis, and the job may be the first to index that copy.
        let headers = letter.message.headers.iter().filter(|(name, _)| *name != names::DIAGNOSIS);
        header_counts.push(headers.count());
    }
    // The dead letter has all metadata except `rejectionCause`, which a handler's rejection lacks.
    // The other five headers record the redrives.
    let metadata = names::RESERVED.len() - 1;
    ensure_eq("headers", header_counts, vec![metadata + 5; 3])?;
    Ok(Holds)
}

//! Cases for the messages that a handler publishes (P-1 to P-8, and F-5). The *original* is the
//! message that the handler is handling. A published message's *identity* is its `idempotency-key`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::{Action, Ordering};
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{Headers, Message, Outgoing};
use serde_json::{Value, json};

use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, reject, steps};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, TIMEOUT, ensure_eq, receive_and_ack, wait_until};
use crate::host::{Host, HostOptions};
use crate::logs::{self, Line};

pub(super) const CASES: &[Case] = &[
    case!("F-5", "publishing", loops, "a loop through `grants.publish` is an error"),
    case!("P-1", "", only_after_ack, "a handler's messages leave only if it acknowledges"),
    case!(
        "P-2",
        "",
        confirmed_first,
        "the original is acknowledged only after all its messages are confirmed"
    ),
    case!(
        "P-3",
        "",
        same_identity,
        "a repeated message has the same identity, and other messages have different ones"
    ),
    case!(
        "P-4",
        "",
        order_and_trace,
        "the trace continues, and so does the order within a key if the broker keeps one",
        unless = "the source keeps no order"
    ),
    case!(
        "P-5",
        "",
        refused_at_the_call,
        "a name that isn't granted, or a message that its destination would refuse, is an error at the call"
    ),
    case!("P-6", "", no_forged_metadata, "a handler can't set the host's metadata"),
    case!(
        "P-7",
        "",
        destination_away,
        "while a destination is away, the subscription waits, says why and rejects nothing"
    ),
    case!(
        "P-8",
        "",
        delay,
        "a delayed message arrives late; if the broker can't delay, that is an error at the call",
        unless = "the destination can't delay a message"
    ),
];

/// The queue behind the destination `next`, to which the handler publishes. These cases reuse the
/// queue for invalid messages, which every trial creates anyway. Their hosts therefore have no
/// `invalid_message`.
pub(super) const NEXT: Role = Role::Invalid;

pub(super) fn publisher() -> HostOptions {
    HostOptions {
        publishes_to: vec![("next", NEXT)],
        invalid_message: None,
        ..HostOptions::default()
    }
}

async fn start(fixture: &Fixture, options: HostOptions) -> Result<(Queues, Arc<Host>)> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(options).await?;
    Ok((queues, host))
}

pub(super) fn publish(body: &str, then: &Value) -> Value {
    json!({ "do": "publish", "to": "next", "body": body, "then": then })
}

fn text(body: &[u8]) -> String {
    String::from_utf8_lossy(body).into_owned()
}

fn identity(headers: &Headers) -> Result<String> {
    Ok(headers.text(names::IDEMPOTENCY_KEY).context("a message has no identity")?.to_owned())
}

/// Removes messages from a queue until it has seen `number` different identities. Returns the first
/// message with each identity, in the order of their arrival.
pub(super) async fn take_published(
    queues: &Queues,
    role: Role,
    number: usize,
) -> Result<Vec<Message>> {
    let source = queues.direct_source(role).await?;
    let started = Instant::now();
    let (mut messages, mut identities) = (Vec::new(), BTreeSet::new());
    while messages.len() < number {
        ensure!(started.elapsed() < TIMEOUT, "only {} of {number} messages came", messages.len());
        for delivery in receive_and_ack(&*source, Duration::from_secs(1)).await? {
            if identities.insert(identity(&delivery.message.headers)?) {
                messages.push(Message::clone(&delivery.message));
            }
        }
    }
    Ok(messages)
}

/// The bodies of all messages that the host has tried to publish to `next`, without repeats.
fn attempted_bodies(host: &Host) -> Vec<String> {
    let attempts = host.attempts(NEXT);
    let bodies: BTreeSet<_> = attempts.iter().map(|message| text(&message.body)).collect();
    bodies.into_iter().collect()
}

fn is_acknowledged(host: &Host, tag: &str) -> bool {
    host.source.settled().iter().any(|it| it.tag == tag && it.action == Action::Remove)
}

async fn wait_until_acknowledged(host: &Host, tag: &str) -> Result<()> {
    wait_until(&format!("the host acknowledges {tag}"), || is_acknowledged(host, tag)).await
}

/// Waits until the handler has logged an error of `publish` that contains this text.
async fn wait_for_error(host: &Host, part: &str) -> Result<()> {
    let is_error =
        |line: &Line| line.field("context") == "ignored" && line.field("text").contains(part);
    let is_logged = || logs::lines_of(&host.handler()).iter().any(is_error);
    wait_until(&format!("an error about {part:?}"), is_logged).await
}

async fn loops(fixture: Fixture) -> Result<Verdict> {
    let options = HostOptions { publishes_to: vec![("next", Role::Source)], ..publisher() };
    let Err(error) = fixture.name_queues().start_host(options).await else {
        bail!("a handler may publish to its own source");
    };

    let error = error.to_string();
    let expected = "grants.publish.next: published messages would go in a loop";
    ensure!(error.contains(expected), "{error}");
    Ok(Holds)
}

async fn only_after_ack(fixture: Fixture) -> Result<Verdict> {
    let (queues, host) = start(&fixture, publisher()).await?;
    let retried = steps([
        publish("deferred", &defer()),
        publish("trapped", &json!({ "do": "trap" })),
        publish("acknowledged", &ack()),
    ]);
    queues.send("retried", retried).await?;
    queues.send("rejected", publish("rejected", &reject("delivery-error"))).await?;

    wait_until_acknowledged(&host, "retried").await?;
    wait_until_acknowledged(&host, "rejected").await?;
    ensure_eq("the messages", attempted_bodies(&host), vec!["acknowledged".to_owned()])?;
    Ok(Holds)
}

async fn confirmed_first(fixture: Fixture) -> Result<Verdict> {
    const SLOW: Role = Role::DeadLetter;
    let publishes_to = vec![("next", NEXT), ("slow", SLOW)];
    let options = HostOptions { publishes_to, dead_letter: None, ..publisher() };
    let (queues, host) = start(&fixture, options).await?;
    let slow = host.faults.sink(&queues.queue(SLOW));
    slow.holds_confirmations.store(true, SeqCst);

    queues
        .send("m", publish("first", &json!({ "do": "publish", "to": "slow", "body": "last" })))
        .await?;
    take_published(&queues, NEXT, 1).await?;
    take_published(&queues, SLOW, 1).await?;
    ensure!(!is_acknowledged(&host, "m"), "acknowledged before the last confirmation");

    slow.holds_confirmations.store(false, SeqCst);
    wait_until_acknowledged(&host, "m").await?;
    Ok(Holds)
}

/// Two originals each publish two equal messages, which makes four identities. One original is
/// handled twice, so there are six publishes.
async fn same_identity(fixture: Fixture) -> Result<Verdict> {
    let (queues, host) = start(&fixture, publisher()).await?;
    host.source.faults.release_acks.store(1, SeqCst);
    for tag in ["a", "b"] {
        queues.send(tag, publish("same", &publish("same", &ack()))).await?;
    }

    wait_until_acknowledged(&host, "a").await?;
    wait_until_acknowledged(&host, "b").await?;
    wait_until("the repeat is published", || host.attempts(NEXT).len() >= 6).await?;
    let mut sent = BTreeSet::new();
    for message in host.attempts(NEXT) {
        let identity = identity(&message.headers)?;
        ensure_eq("the deduplication id", message.deduplication_id.as_ref(), Some(&identity))?;
        sent.insert(identity);
    }
    ensure_eq("the number of identities", sent.len(), 4)?;

    let arrived = take_published(&queues, NEXT, 4).await?;
    let arrived = arrived.iter().map(|message| identity(&message.headers));
    ensure_eq("the identities that arrived", arrived.collect::<Result<BTreeSet<_>>>()?, sent)?;
    Ok(Holds)
}

async fn order_and_trace(fixture: Fixture) -> Result<Verdict> {
    const TRACE: &str = "00-0af7651916cd43dd8448eb211c80319c-";
    let (queues, host) = start(&fixture, publisher()).await?;
    let parent = format!("{TRACE}b7ad6b7169203331-01");
    for (first, second) in [("1", "2"), ("3", "4")] {
        let original = Outgoing {
            headers: [(TRACEPARENT, parent.as_str())].into_iter().collect(),
            ordering_key: Some("k".to_owned()),
            body: publish(first, &publish(second, &ack())).to_string().into(),
            ..Outgoing::default()
        };
        queues.send_message(original).await?;
    }

    let messages = take_published(&queues, NEXT, 4).await?;
    for message in &messages {
        let parent = message.headers.text(TRACEPARENT).unwrap_or_default();
        ensure!(parent.starts_with(TRACE), "another trace: {parent:?}");
    }
    if host.capabilities().ordering == Ordering::None {
        return Ok(NotApplicable);
    }

    let order: String = messages.iter().map(|message| text(&message.body)).collect();
    ensure_eq("the order", order.as_str(), "1234")?;
    for message in &messages {
        ensure_eq("the ordering key", message.ordering_key.as_deref(), Some("k"))?;
    }
    Ok(Holds)
}

async fn refused_at_the_call(fixture: Fixture) -> Result<Verdict> {
    const YEAR_MS: u64 = 365 * 24 * 60 * 60 * 1_000;
    let (queues, host) = start(&fixture, publisher()).await?;
    let refused = json!({
        "do": "publish", "to": "next", "body": "refused", "delay_ms": YEAR_MS,
        "ignore_error": true, "then": publish("kept", &ack()),
    });
    let not_granted =
        json!({ "do": "publish", "to": "elsewhere", "ignore_error": true, "then": refused });
    queues.send("m", not_granted).await?;

    wait_until_acknowledged(&host, "m").await?;
    wait_for_error(&host, "elsewhere").await?;
    wait_for_error(&host, "delay").await?;
    ensure_eq("the messages", attempted_bodies(&host), vec!["kept".to_owned()])?;
    Ok(Holds)
}

async fn no_forged_metadata(fixture: Fixture) -> Result<Verdict> {
    let (queues, host) = start(&fixture, publisher()).await?;
    let forwarded = json!({
        "do": "publish", "to": "next", "body": "text",
        "headers": { names::DELIVERY_COUNT: "7", names::IDEMPOTENCY_KEY: "order-7" },
    });
    let forged = json!({
        "do": "publish", "to": "next", "headers": { names::REJECTION_REASON: "Unacceptable" },
        "ignore_error": true, "then": forwarded, "tag": "m",
    });
    queues
        .send_message(Outgoing {
            headers: [(names::DELIVERY_COUNT, "7")].into_iter().collect(),
            ordering_key: Some("m".into()),
            body: forged.to_string().into(),
            ..Outgoing::default()
        })
        .await?;

    wait_for_error(&host, "is reserved").await?;
    let message = take_published(&queues, NEXT, 1).await?.pop().context("no message")?;
    let mut arrived: Vec<_> = message.headers.iter().map(|(name, _)| name).collect();
    arrived.retain(|name| *name != TRACEPARENT);
    arrived.sort_unstable();
    ensure_eq("the headers", arrived, vec![names::DELIVERY_COUNT, names::IDEMPOTENCY_KEY])?;
    ensure_eq("the handler's own key", identity(&message.headers)?.as_str(), "order-7")?;
    ensure_eq("the body", text(&message.body).as_str(), "text")?;
    Ok(Holds)
}

/// Uses `max_deliveries = 1`. If the missing destination counted as a failure of the message, the
/// host would reject the original immediately.
async fn destination_away(fixture: Fixture) -> Result<Verdict> {
    let options =
        HostOptions { budget: 1, publishes_to: vec![("next", Role::Missing)], ..publisher() };
    let (queues, host) = start(&fixture, options).await?;
    queues.send("m", publish("late", &ack())).await?;

    let missing = queues.queue(Role::Missing);
    let is_explained = || {
        let problems = host.runtime.subscriptions().list().into_iter().filter_map(|it| it.problem);
        problems.collect::<String>().contains(&missing)
    };
    wait_until("the status names the destination", is_explained).await?;
    ensure!(!is_acknowledged(&host, "m"), "acknowledged without a destination");

    fixture.backend().create_queue(&missing).await?;
    wait_until_acknowledged(&host, "m").await?;
    take_published(&queues, Role::Missing, 1).await?;
    ensure_eq("the dead letters", host.attempts(Role::DeadLetter).len(), 0)?;
    wait_until("the status recovers", || !is_explained()).await?;
    Ok(Holds)
}

async fn delay(fixture: Fixture) -> Result<Verdict> {
    const DELAY_MS: u64 = 2_000;
    /// Some brokers round the time of delivery down to a second.
    const MIN_DELAY: Duration = Duration::from_millis(DELAY_MS - 1_000);
    let (queues, host) = start(&fixture, publisher()).await?;
    let command = json!({
        "do": "publish", "to": "next", "body": "late", "delay_ms": DELAY_MS, "ignore_error": true,
    });
    let sent_at = Instant::now();
    queues.send("m", command).await?;

    if !fixture.configuration().delays_messages {
        wait_until_acknowledged(&host, "m").await?;
        wait_for_error(&host, "delay").await?;
        ensure_eq("the number of messages", host.attempts(NEXT).len(), 0)?;
        return Ok(NotApplicable);
    }

    take_published(&queues, NEXT, 1).await?;
    let delay = sent_at.elapsed();
    ensure!(delay >= MIN_DELAY, "the message came after {delay:?}");
    Ok(Holds)
}

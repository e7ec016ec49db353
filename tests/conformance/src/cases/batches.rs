//! Cases for batches, in which one call of the handler gets several messages (B-1 to B-3, B-5 and
//! B-6). The other rules about batches don't depend on the broker, so they aren't tested here.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_contract::batch::BatchSettings;
use pumphouse_contract::ports::Ordering;
use serde_json::{Value, json};

use super::ordering::check_order;
use super::publishing::{NEXT, publish, publisher, take_published};
use super::{Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_then_ack, reject, steps};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, ensure_eq};
use crate::host::{Host, HostOptions};
use crate::recorder::tag;

pub(super) const CASES: &[Case] = &[
    case!("B-1", "", starts, "a call starts when its batch is full, or else after `batch.wait`"),
    case!("B-2", "", own_outcomes, "each message of a batch has its own outcome and count"),
    case!(
        "B-3",
        "",
        bad_message,
        "the messages of a failed batch run alone, and only the bad one loses a delivery"
    ),
    case!(
        "B-5",
        "",
        one_of_each_key,
        "a batch has at most one message of each key, and they stay in order",
        unless = "the source keeps no order"
    ),
    case!(
        "B-6",
        "",
        published_by_cause,
        "a published message leaves only if the message that has caused it is acknowledged"
    ),
];

/// The wait is long enough to receive three messages, even on a busy machine.
const BATCH: BatchSettings = BatchSettings { size: 3, wait: Duration::from_secs(8) };
const TAGS: [&str; 3] = ["a", "b", "c"];

/// Sends the messages `a`, `b` and `c`, and starts a host that takes them in one batch.
async fn start(
    fixture: &Fixture,
    options: HostOptions,
    commands: [Value; 3],
) -> Result<(Queues, Arc<Host>)> {
    let queues = fixture.create_queues().await?;
    for (tag, command) in TAGS.into_iter().zip(commands) {
        queues.send(tag, command).await?;
    }
    let host = queues.start_host(HostOptions { batch: Some(BATCH), ..options }).await?;
    Ok((queues, host))
}

/// Checks each call that got the message with this tag. `(0, "a b c")` expects a call in which the
/// message had the delivery count 0, and whose batch held `a`, `b` and `c`.
fn ensure_calls(host: &Host, tag: &str, expected: &[(u32, &str)]) -> Result<()> {
    let calls = host.calls.for_tag(tag);
    let actual = Vec::from_iter(calls.iter().map(|call| (call.count, call.batch.join(" "))));
    let expected = Vec::from_iter(expected.iter().map(|&(count, batch)| (count, batch.to_owned())));
    host.check_count(&TAGS, ensure_eq(&format!("the calls of {tag}"), actual, expected))
}

async fn starts(fixture: Fixture) -> Result<Verdict> {
    let (queues, host) = start(&fixture, HostOptions::default(), [ack(), ack(), ack()]).await?;
    for tag in TAGS {
        host.wait_for_ack(tag).await?;
        ensure_calls(&host, tag, &[(0, "a b c")])?;
    }

    let sent = Instant::now();
    queues.send("late", ack()).await?;
    host.wait_for_ack("late").await?;
    let waited = host.calls.for_tag("late").first().context("no call")?.started - sent;
    let check = ensure_eq("whether a single message waited", waited >= BATCH.wait, true);
    host.check_count(&["late"], check)?;

    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    Ok(Holds)
}

async fn own_outcomes(fixture: Fixture) -> Result<Verdict> {
    let commands = [ack(), defer_then_ack(1), reject("delivery-error")];
    let (queues, host) = start(&fixture, HostOptions::default(), commands).await?;
    host.wait_for_ack("b").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;

    ensure_calls(&host, "a", &[(0, "a b c")])?;
    ensure_calls(&host, "b", &[(0, "a b c"), (1, "b")])?;
    ensure_calls(&host, "c", &[(0, "a b c")])?;
    ensure_dead_letter(&queues, "c").await
}

async fn bad_message(fixture: Fixture) -> Result<Verdict> {
    let commands = [ack(), json!({ "do": "trap" }), ack()];
    let (queues, host) = start(&fixture, HostOptions::budget(2), commands).await?;
    host.wait_for_events("CopyPublished", 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;

    ensure_calls(&host, "a", &[(0, "a b c"), (0, "a")])?;
    ensure_calls(&host, "b", &[(0, "a b c"), (0, "b"), (1, "b")])?;
    ensure_calls(&host, "c", &[(0, "a b c"), (0, "c")])?;
    ensure_dead_letter(&queues, "b").await
}

/// Checks that only this message is a dead letter.
async fn ensure_dead_letter(queues: &Queues, expected: &str) -> Result<Verdict> {
    let copy = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the dead letter", tag(&copy.message.body).as_str(), expected)?;
    Ok(Holds)
}

/// Sends three messages for each of two ordering keys. A batch has room for all six, so only the
/// rule can keep a key's messages apart.
async fn one_of_each_key(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let tags = ["a0", "a1", "b0", "b1", "a2", "b2"];
    for tag in tags {
        let command = if tag == "a1" { defer_then_ack(1) } else { ack() };
        queues.send_keyed(tag.trim_end_matches(char::is_numeric), tag, command).await?;
    }
    let batch = Some(BatchSettings { size: tags.len(), wait: Duration::from_secs(1) });
    let host = queues.start_host(HostOptions { batch, ..HostOptions::default() }).await?;
    for tag in tags {
        host.wait_for_ack(tag).await?;
    }
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    if host.capabilities().ordering == Ordering::None {
        return Ok(NotApplicable);
    }

    for key in ["a", "b"] {
        for call in host.calls.all() {
            let of_key = call.batch.iter().filter(|tag| tag.starts_with(key)).count();
            ensure!(of_key <= 1, "one call got {:?}", call.batch);
        }
        check_order(&host, key)?;
    }
    Ok(Holds)
}

async fn published_by_cause(fixture: Fixture) -> Result<Verdict> {
    let commands = [
        publish("of a", &ack()),
        steps([publish("of the deferred b", &defer()), publish("of b", &ack())]),
        publish("of c", &reject("delivery-error")),
    ];
    let (queues, host) = start(&fixture, publisher(), commands).await?;
    host.wait_for_ack("b").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    ensure_calls(&host, "a", &[(0, "a b c")])?;

    let published = take_published(&queues, NEXT, 2).await?;
    let mut bodies = Vec::from_iter(published.iter().map(|it| String::from_utf8_lossy(&it.body)));
    bodies.sort();
    ensure_eq("the published messages", bodies, vec!["of a".into(), "of b".into()])?;
    queues.take_copies(NEXT, 0).await?;
    Ok(Holds)
}

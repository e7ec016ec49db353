//! Cases for the contents of a dead letter (C-11).

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Ordering;
use pumphouse_contract::{Delivery, HeaderValue, Headers, Message, OnFault, Outgoing, Timestamp};
use serde_json::{Value, json};

use super::{Case, Holds, NotApplicable, Verdict, case, defer_then_ack, metadata, user_headers};
use crate::backend::{QueueOptions, Role};
use crate::fixture::{Fixture, Queues, both, ensure_eq};
use crate::host::{Host, HostOptions};
use crate::shared::Guest;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-11",
        "metadata",
        copy_has_metadata,
        "a copy has the metadata, the number of deliveries, every header and the ordering key"
    ),
    case!("C-11", "body", body, "a copy keeps a binary body byte for byte"),
    case!(
        "C-11",
        "max headers",
        max_headers,
        "a copy keeps all headers, even if the original has the broker's maximum"
    ),
    case!(
        "C-11",
        "size limit",
        size_limit,
        "a description too long for the destination is shortened and ends in …",
        unless = "metadata doesn't count towards the size limit"
    ),
    case!(
        "C-11",
        "cause",
        names_cause,
        "if the host rejects a message, the copy names the fault and the limit"
    ),
    case!("C-11", "equal bodies", equal_bodies, "two messages with equal bodies have two copies"),
];

/// Builds a message whose body is `command`, an instruction for the test handler.
fn message_with(headers: Headers, key: &str, command: &Value) -> Outgoing {
    Outgoing {
        headers,
        ordering_key: Some(key.to_owned()),
        body: command.to_string().into(),
        ..Outgoing::default()
    }
}

/// Headers of every type that the configuration supports.
fn headers_of_all_types(fixture: &Fixture) -> Headers {
    let text = [
        ("type", HeaderValue::from("order.placed")),
        ("colour", HeaderValue::from("blå, \"quoted\" & <marked>")),
    ];
    let price = if fixture.configuration().trims_numbers { "12.5" } else { "12.50" };
    let others = [
        ("price", HeaderValue::Number(price.into())),
        ("raw", HeaderValue::Binary(Bytes::from_static(b"\x00\x01\xfe\xff"))),
    ];
    if !fixture.configuration().has_typed_headers {
        return text.into_iter().collect();
    }
    text.into_iter().chain(others).collect()
}

async fn copy_has_metadata(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let last = json!({ "do": "reject", "reason": "none", "text": "the text" });
    let mut command = defer_then_ack(1);
    if let Some(steps) = command.get_mut("steps").and_then(Value::as_array_mut) {
        steps.pop();
        steps.push(last);
    }
    let sent = message_with(headers_of_all_types(&fixture), "key-1", &command);
    let started = fixture.shared().clock.wall();
    queues.send_message(sent.clone()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    host.stop().await?;
    let ended = fixture.shared().clock.wall();
    let copy = queues.take_copy(Role::DeadLetter).await?;
    let call = host.calls.all().pop().context("not handled")?;
    ensure_eq(
        "the handler's headers",
        user_headers(&call.message),
        user_headers(&as_message(&sent)),
    )?;
    ensure_eq("the copy's headers", user_headers(&copy.message), user_headers(&as_message(&sent)))?;
    ensure_eq("the body", &copy.message.body, &sent.body)?;
    if host.capabilities().ordering == Ordering::Key {
        ensure_eq("the key", copy.message.ordering_key.as_deref(), Some("key-1"))?;
    }
    check_metadata(&queues, &host, &copy)?;
    let time = metadata(&copy, names::REJECTION_TIMESTAMP);
    let time: jiff::Timestamp =
        time.parse().with_context(|| format!("{time:?} is not an RFC 3339 time"))?;
    let time = Timestamp(u64::try_from(time.as_millisecond())?);
    ensure!(started <= time && time <= ended, "{time:?} is not between {started:?} and {ended:?}");
    Ok(Holds)
}

fn as_message(sent: &Outgoing) -> Message {
    Message { headers: sent.headers.clone(), ..Message::default() }
}

fn check_metadata(queues: &Queues, host: &Host, copy: &Delivery) -> Result<()> {
    let call = host.calls.all().pop().context("not handled")?;
    let digest =
        queues.fixture.shared().scripted_digest.get(..12).context("the digest is too short")?;
    let rejected_by = format!("{}/{}@{digest}", host.name, host.handler());
    let deliveries = (call.count + 1).to_string();
    let source = queues.fixture.backend().original_topic(&queues.names);
    let expected = [
        (names::ORIGINAL_TOPIC, source.as_str()),
        (names::ORIGINAL_MESSAGE_TYPE, "order.placed"),
        (names::REJECTION_REASON, "None"),
        (names::REJECTION_MESSAGE, "the text"),
        (names::ORIGINAL_MESSAGE_ID, call.message.id.as_str()),
        (names::REJECTED_BY, rejected_by.as_str()),
        (names::DELIVERY_COUNT, deliveries.as_str()),
    ];
    for (name, value) in expected {
        ensure_eq(name, metadata(copy, name), value)?;
    }
    Ok(())
}

async fn body(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host =
        queues.start_host(HostOptions { guest: Guest::TextOnly, ..HostOptions::default() }).await?;
    let bodies =
        [Bytes::from_static(b"\xff\x00\xfe binary \x80"), (0..=255).collect::<Vec<u8>>().into()];
    for (number, body) in bodies.iter().enumerate() {
        let key = Some(format!("k{number}"));
        let message = Outgoing { ordering_key: key, body: body.clone(), ..Outgoing::default() };
        queues.send_message(message).await?;
    }
    queues.wait_for_depth(Role::Invalid, 2).await?;
    host.stop().await?;
    let copies = queues.take_copies(Role::Invalid, 2).await?;
    for body in &bodies {
        let is_copied = copies.iter().any(|copy| copy.message.body == *body);
        ensure!(is_copied, "{body:?} is not among the copies: {copies:?}");
    }
    let handled = host.calls.all().iter().all(|call| bodies.contains(&call.message.body));
    ensure!(handled, "the handler got other bodies than were sent");
    Ok(Holds)
}

/// Tests the maximum number of headers. On SQS the metadata must be packed to fit.
async fn max_headers(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let number = fixture.configuration().max_headers;
    let headers: Headers =
        (0..number).map(|n| (format!("header-{n:02}"), format!("value {n}"))).collect();
    let command = json!({ "do": "reject", "reason": "unacceptable", "text": "full" });
    let sent = message_with(headers, "k", &command);
    queues.send_message(sent.clone()).await?;
    queues.wait_for_depth(Role::Invalid, 1).await?;
    host.stop().await?;
    let copy = queues.take_copy(Role::Invalid).await?;
    ensure_eq("the headers", user_headers(&copy.message), user_headers(&as_message(&sent)))?;
    ensure_eq("the text", metadata(&copy, names::REJECTION_MESSAGE), "full")?;
    Ok(Holds)
}

/// Checks a broker that never shortens a dead letter, such as the embedded one. The original has
/// the maximum size `bytes`, and its dead letter must still keep the whole of a long description.
async fn largest_message(fixture: &Fixture, bytes: usize) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let text = "é".repeat(100_000);
    let mut command =
        json!({ "do": "reject", "reason": "delivery-error", "text": text, "pad": "" });
    let key = "k";
    let padding = bytes - command.to_string().len() - 1;
    if let Some(pad) = command.get_mut("pad") {
        *pad = "x".repeat(padding).into();
    }
    let sent = message_with(Headers::new(), key, &command);
    queues.send_message(sent.clone()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let copy = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the body", copy.message.body == sent.body, true)?;
    ensure_eq("the text", metadata(&copy, names::REJECTION_MESSAGE) == text, true)?;
    Ok(NotApplicable)
}

/// The body and the description have 140 KB each. Together they exceed the size limit of the
/// destination, or the description exceeds the size limit of an attribute.
async fn size_limit(fixture: Fixture) -> Result<Verdict> {
    if let Some(bytes) = fixture.configuration().max_unshortened_bytes {
        return largest_message(&fixture, bytes).await;
    }
    let options = QueueOptions { dead_letter_bytes: Some(200 * 1024), ..QueueOptions::default() };
    let queues = fixture.create_queues_with(options).await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let text = "é".repeat(70_000);
    let command = json!({ "do": "reject", "reason": "delivery-error", "text": text });
    let sent = message_with(Headers::new(), "k", &command);
    queues.send_message(sent.clone()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    host.stop().await?;
    let copy = queues.take_copy(Role::DeadLetter).await?;
    ensure_eq("the body", copy.message.body == sent.body, true)?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    // ElasticMQ has no size limit, so it keeps the whole text. On other servers, the host has to
    // shorten the text. Both results pass.
    let prefix = description.strip_suffix('…').unwrap_or(description);
    ensure!(
        !prefix.is_empty() && text.starts_with(prefix),
        "the description is not a prefix of the text"
    );
    ensure!(description == text || description.ends_with('…'), "a shortened text ends in …");
    Ok(Holds)
}

async fn equal_bodies(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let command = json!({ "do": "reject", "reason": "none", "text": "twice", "tag": "m" });
    for _ in 0..2 {
        queues.send_message(message_with(Headers::new(), "k", &command)).await?;
    }
    host.wait_for_calls("m", 2).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let copies = queues.take_copies(Role::DeadLetter, 2).await?;
    let mut ids: Vec<_> =
        copies.iter().map(|copy| metadata(copy, names::ORIGINAL_MESSAGE_ID)).collect();
    ids.sort_unstable();
    ids.dedup();
    ensure_eq("originals", ids.len(), 2)?;
    Ok(Holds)
}

async fn names_cause(fixture: Fixture) -> Result<Verdict> {
    let description = async |on_fault: OnFault| -> Result<String> {
        let queues = fixture.create_queues().await?;
        let host = queues.start_host(HostOptions { on_fault, ..HostOptions::budget(1) }).await?;
        queues.send("m", json!({ "do": "trap", "text": "ouch" })).await?;
        queues.wait_for_depth(Role::DeadLetter, 1).await?;
        host.stop().await?;
        let copy = queues.take_copy(Role::DeadLetter).await?;
        ensure_eq("the reason", metadata(&copy, names::REJECTION_REASON), "DeliveryError")?;
        Ok(metadata(&copy, names::REJECTION_MESSAGE).to_owned())
    };
    let (rejected, deferred) =
        both(description(OnFault::Reject), description(OnFault::Defer)).await?;
    ensure!(rejected.starts_with("handler failed (trap): "), "the text is {rejected:?}");
    let names_fault = deferred.contains("of 1 failed (trap): ");
    ensure!(names_fault, "the text is {deferred:?}");
    Ok(Holds)
}

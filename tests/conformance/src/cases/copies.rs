//! Cases for reading dead letters, and for ordinary messages that carry a dead letter's metadata
//! (C-7).

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::{Headers, Outgoing};
use serde_json::json;

use super::{Case, Holds, NotApplicable, Verdict, case, defer, ensure_increasing, metadata, steps};
use crate::backend::Role;
use crate::fixture::{Fixture, Queues, ensure_eq};
use crate::host::{Host, HostOptions};

pub(super) const CASES: &[Case] = &[
    case!(
        "C-7",
        "stored count",
        keeps_count,
        "a rejected copy keeps the count in its metadata, however often it is received"
    ),
    case!(
        "C-7",
        "limit",
        limit_continues,
        "the count in a rejected copy counts towards the delivery limit of its reader"
    ),
    case!(
        "C-7",
        "ordinary source",
        ordinary_source,
        "on an ordinary source, rejection metadata from elsewhere stays visible and doesn't change the count"
    ),
    case!(
        "C-7",
        "other client",
        other_client,
        "another client can read the metadata",
        unless = "only the host can open the queue"
    ),
];

/// Creates a rejected copy with a delivery count of 1 at the dead-letter destination. Returns the
/// stopped host.
async fn create_copy(queues: &Queues) -> Result<Arc<Host>> {
    let host = queues.start_host(HostOptions::budget(1)).await?;
    queues.send("m", defer()).await?;
    queues.wait_for_depth(Role::DeadLetter, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    Ok(host)
}

fn dead_letter_reader(budget: i64) -> HostOptions {
    HostOptions {
        reads: Role::DeadLetter,
        dead_letter: Some(Role::Invalid),
        invalid_message: None,
        ..HostOptions::budget(budget)
    }
}

async fn keeps_count(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = create_copy(&queues).await?;
    let reader = queues.start_host(dead_letter_reader(9)).await?;
    reader.wait_for_calls("m", 3).await?;
    reader.stop().await?;
    let counts = reader.calls.counts("m");
    host.check_count(&["m"], ensure_eq("the copy's counts", &counts, &vec![1; counts.len()]))?;
    let broker_counts: Vec<u32> =
        reader.source.deliveries().iter().map(|delivery| delivery.broker_count.count().0).collect();
    ensure_increasing(&broker_counts)?;
    Ok(Holds)
}

async fn limit_continues(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = create_copy(&queues).await?;
    let reader = queues.start_host(dead_letter_reader(2)).await?;
    queues.wait_for_depth(Role::Invalid, 1).await?;
    queues.wait_for_depth(Role::DeadLetter, 0).await?;
    reader.stop().await?;
    ensure_eq("calls for the copy", reader.calls.len(), 1)?;
    host.check_count(&["m"], ensure_eq("the counts", reader.calls.counts("m"), vec![1]))?;
    let copy = queues.take_copy(Role::Invalid).await?;
    let description = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(description.contains("stored in this dead letter"), "the text is {description:?}");
    host.check_count(
        &["m"],
        ensure_eq("the count in the second copy", metadata(&copy, names::DELIVERY_COUNT), "2"),
    )?;
    Ok(Holds)
}

/// Sends an ordinary message with rejection metadata from elsewhere. The metadata is there twice:
/// as plain headers, and packed into one attribute as on SQS.
async fn ordinary_source(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let foreign = [
        (names::REJECTION_REASON, "DeliveryError"),
        (names::DELIVERY_COUNT, "7"),
        (names::ORIGINAL_MESSAGE_ID, "m-0"),
        (names::ORIGINAL_TOPIC, "elsewhere"),
    ];
    let packed = json!(BTreeMap::from(foreign)).to_string();
    let others = [("pumphouse", packed.as_str()), ("googclient_deliveryattempt", "9")];
    let headers: Headers = foreign.into_iter().chain(others).collect();
    let last = json!({ "do": "reject", "reason": "unacceptable", "text": "ours" });
    let mut body = steps([defer(), last]);
    if let Some(body) = body.as_object_mut() {
        body.insert("tag".into(), "m".into());
    }
    queues
        .send_message(Outgoing {
            headers,
            ordering_key: Some("m".into()),
            body: body.to_string().into(),
            ..Outgoing::default()
        })
        .await?;
    queues.wait_for_depth(Role::Invalid, 1).await?;
    host.stop().await?;
    let counts = host.calls.counts("m");
    host.check_count(&["m"], ensure_eq("the first count", counts.first(), Some(&0)))?;
    ensure_increasing(&counts)?;
    for call in host.calls.all() {
        let header = call.message.headers.text(names::DELIVERY_COUNT);
        ensure_eq("the header", header, Some("7"))?;
    }
    let copy = queues.take_copy(Role::Invalid).await?;
    ensure_eq("the copy's reason", metadata(&copy, names::REJECTION_REASON), "Unacceptable")?;
    let injected = copy.message.headers.get("googclient_deliveryattempt");
    ensure_eq("another broker's counter attribute", injected, None)?;
    let deliveries = counts.last().map(|count| (count + 1).to_string());
    ensure_eq(
        "the copy's count",
        Some(metadata(&copy, names::DELIVERY_COUNT)),
        deliveries.as_deref(),
    )?;
    Ok(Holds)
}

async fn other_client(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = create_copy(&queues).await?;
    let Some(actual) = fixture.backend().read_raw(&queues.queue(Role::DeadLetter)).await? else {
        // No other client can open this queue, so a second host reads it instead. Its handler must
        // see the metadata as headers.
        let reader =
            queues.start_host(HostOptions { budget: -1, ..dead_letter_reader(-1) }).await?;
        reader.wait_for_calls("m", 2).await?;
        reader.stop().await?;
        let call = reader.calls.for_tag("m").remove(0);
        let reason = call.message.headers.text(names::REJECTION_REASON);
        ensure_eq("the reason", reason, Some("DeliveryError"))?;
        return Ok(NotApplicable);
    };
    ensure_eq("the reason", actual.metadata(names::REJECTION_REASON), "DeliveryError")?;
    host.check_count(&["m"], ensure_eq("the count", actual.metadata(names::DELIVERY_COUNT), "1"))?;
    let topic = fixture.backend().original_topic(&queues.names);
    ensure_eq("the source", actual.metadata(names::ORIGINAL_TOPIC), &topic)?;
    let mut sent = defer();
    if let Some(sent) = sent.as_object_mut() {
        sent.insert("tag".into(), "m".into());
    }
    ensure_eq("the body", actual.body.as_str(), sent.to_string().as_str())?;
    Ok(Holds)
}

//! Cases for the cost of a delivery (C-6): the allocations, broker requests and log lines that it
//! takes to read the delivery count, and to acknowledge or release the message.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result, bail, ensure};
use pumphouse_contract::copy::{count_in_copy, is_dead_letter};
use pumphouse_contract::lambda::sns_headers;
use pumphouse_contract::{BrokerCount, Delivery, HeaderValue, Headers, Outgoing};
use serde_json::Value;
use tracing::Level;

use super::{
    Case, Holds, NotApplicable, Verdict, ack, case, defer, defer_then_ack, ensure_increasing,
    reject, steps, user_headers,
};
use crate::allocations;
use crate::backend::Role;
use crate::configuration::Dispatch;
use crate::fixture::{Fixture, Queues, ensure_eq};
use crate::host::{Host, HostOptions};

pub(super) const CASES: &[Case] = &[
    case!(
        "C-6",
        "counter attribute",
        counter_attribute,
        "the count never comes from a message attribute, and isn't added as one"
    ),
    case!(
        "C-6",
        "allocations",
        allocations_of_reading,
        "reading the count allocates nothing",
        unless = "the source has no separate step that reads the count from a response"
    ),
    case!(
        "C-6",
        "calls",
        calls,
        "reading the count needs no call to the broker; the table below lists all calls",
        unless = "no proxy counts this broker's calls"
    ),
    case!(
        "C-6",
        "same message",
        same_message,
        "a deferral doesn't republish the message: its id and publish time stay the same",
        unless = "a classic queue has no count, so the host republishes the message with it"
    ),
    case!("C-6", "quiet", no_log_lines, "ordinary deliveries and deferrals aren't logged"),
];

async fn counter_attribute(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    let headers: Headers = [
        ("ApproximateReceiveCount", HeaderValue::Number("9".into())),
        ("deliveryCount", HeaderValue::Number("7".into())),
        ("own", HeaderValue::Number("5".into())),
    ]
    .into_iter()
    .collect();
    let mut body = defer_then_ack(1);
    body.as_object_mut().context("the command is not an object")?.insert("tag".into(), "m".into());
    queues
        .send_message(Outgoing {
            headers,
            ordering_key: Some("m".into()),
            body: body.to_string().into(),
            ..Outgoing::default()
        })
        .await?;
    host.wait_for_ack("m").await?;
    host.stop().await?;
    let calls = host.calls.for_tag("m");
    host.check_count(
        &["m"],
        ensure_eq("the first count", calls.first().map(|call| call.count), Some(0)),
    )?;
    ensure_increasing(&host.calls.counts("m"))?;
    let actual = calls.first().map(|call| {
        let mut names: Vec<_> = call.message.headers.iter().map(|(n, _)| n.to_owned()).collect();
        names.retain(|name| !sns_headers::ALL.contains(&name.as_str()));
        names.sort();
        names
    });
    ensure_eq(
        "the headers that the handler got",
        actual,
        Some(vec!["deliveryCount".to_owned(), "own".to_owned()]),
    )?;
    Ok(Holds)
}

async fn allocations_of_reading(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send("m", defer_then_ack(1)).await?;
    host.wait_for_ack("m").await?;
    host.stop().await?;
    let deliveries = host.source.deliveries();
    host.check_count(&["m"], ensure_eq("whether it came back", deliveries.len() > 1, true))?;
    for delivery in &deliveries {
        let read = || {
            let headers = &delivery.message.headers;
            let copy_count = is_dead_letter(headers).then(|| count_in_copy(headers));
            copy_count.unwrap_or_else(|| delivery.broker_count.count())
        };
        let (count, allocated) = allocations::count(read);
        ensure_eq(&format!("allocations for count {}", count.0), allocated, 0)?;
    }
    for text in ["0", "1", "2147483647"] {
        let (_, allocated) = allocations::count(|| BrokerCount::parse(text));
        ensure_eq(&format!("allocations for the counter {text:?}"), allocated, 0)?;
    }
    let (_, control) = allocations::count(|| "counted".to_owned());
    ensure_eq("allocations of a new string", control, 1)?;

    let Some(broker) = fixture.backend().allocations_of_counting().await? else {
        return Ok(NotApplicable);
    };
    ensure_eq("allocations of the source", broker, 0)?;
    Ok(Holds)
}

/// Counts the host's requests to the broker so far, by operation. Leaves out receives, because an
/// empty receive doesn't belong to any message.
fn broker_calls(fixture: &Fixture) -> BTreeMap<String, u64> {
    let mut calls = fixture.backend().calls();
    if let Some(operations) = fixture.backend().operations() {
        calls.remove(operations.receive);
    }
    calls
}

/// Describes the requests that were made between two results of `broker_calls`, as in `1
/// Acknowledge, 1 Publish`.
fn difference(before: &BTreeMap<String, u64>, after: &BTreeMap<String, u64>) -> String {
    let more = |(name, count): (&String, &u64)| {
        let added = count - before.get(name).copied().unwrap_or_default();
        (added > 0).then(|| format!("{added} {name}"))
    };
    let added: Vec<String> = after.iter().filter_map(more).collect();
    added.join(", ")
}

async fn calls(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    // With sequential calls, one deferred message would fill a Pub/Sub stream, and the host would
    // pull meanwhile. The table shows the usual cost.
    let dispatch = Some(Dispatch::Concurrent);
    let options = HostOptions { budget: 2, dispatch, ..HostOptions::default() };
    let host = queues.start_host(options).await?;
    let Some(operations) = fixture.backend().operations() else {
        queues.send("m", ack()).await?;
        host.wait_for_ack("m").await?;
        host.stop().await?;
        return Ok(NotApplicable);
    };
    // The first message causes additional requests that happen only once, so it isn't measured.
    calls_for_message(&fixture, &queues, &host, "first", ack()).await?;
    let ack = calls_for_message(&fixture, &queues, &host, "a", ack()).await?;
    let twice =
        calls_for_message(&fixture, &queues, &host, "b", steps([defer(), super::ack()])).await?;
    let rejection =
        calls_for_message(&fixture, &queues, &host, "c", reject("delivery-error")).await?;
    host.fail_publishes(Role::DeadLetter, 1);
    let failed = calls_for_message(&fixture, &queues, &host, "d", reject("delivery-error")).await?;
    host.stop().await?;
    let deliveries = host.source.batches();
    // Five messages make seven deliveries, because `b` and `d` each come twice.
    let check = ensure_eq("messages of each receive", deliveries, vec![1; 7]);
    if check.is_err() {
        // Returns before the requests are recorded, because this run's numbers would be wrong in
        // the table of results.
        return host.check_count(&["b"], check).map(|()| Holds);
    }
    let release = subtract(&twice, &ack)?;

    let configuration = fixture.configuration();
    let results = &fixture.shared().results;
    results.record_calls(configuration, "delivery", operations.delivery)?;
    results.record_calls(configuration, "acknowledgement", &ack)?;
    results.record_calls(configuration, "release", &release)?;
    results.record_calls(configuration, "rejection", &rejection)?;
    let failed = subtract(&failed, &rejection)?;
    results.record_calls(configuration, "rejection whose publish fails", &failed)?;
    Ok(Holds)
}

/// Sends one message, and describes the requests that the host makes to the broker until the
/// message has left the source.
async fn calls_for_message(
    fixture: &Fixture,
    queues: &Queues,
    host: &Host,
    tag: &str,
    command: Value,
) -> Result<String> {
    let before = broker_calls(fixture);
    queues.send(tag, command).await?;
    host.wait_for_calls(tag, 1).await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.wait_for_events("Settled", host.source.deliveries().len()).await?;
    Ok(difference(&before, &broker_calls(fixture)))
}

/// Subtracts the requests in `part` from those in `all`. Both have the format of `difference`.
fn subtract(all: &str, part: &str) -> Result<String> {
    let count = |text: &str| -> Result<BTreeMap<String, i64>> {
        let each = text.split(", ").map(|call| {
            let (count, name) = call.split_once(' ').context("expected a count and a name")?;
            Ok((name.to_owned(), count.parse::<i64>()?))
        });
        each.collect()
    };
    let mut remaining = count(all)?;
    for (name, number) in count(part)? {
        *remaining.entry(name).or_default() -= number;
    }
    if remaining.values().any(|number| *number < 0) {
        bail!("expected {all} to contain {part}");
    }
    let remaining: Vec<_> = remaining.into_iter().filter(|(_, number)| *number > 0).collect();
    Ok(remaining
        .iter()
        .map(|(name, number)| format!("{number} {name}"))
        .collect::<Vec<_>>()
        .join(", "))
}

async fn same_message(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::default()).await?;
    queues.send("m", defer_then_ack(3)).await?;
    host.wait_for_ack("m").await?;
    queues.wait_for_depth(Role::Source, 0).await?;
    host.stop().await?;
    let deliveries = host.source.deliveries();
    let first = deliveries.first().context("no delivery")?;
    for delivery in &deliveries {
        ensure_eq("the message id", &delivery.message.id, &first.message.id)?;
        ensure_eq("the time", delivery.message.published_at, first.message.published_at)?;
        ensure_eq("the headers", user_headers(&delivery.message), user_headers(&first.message))?;
        ensure_eq("the body", &delivery.message.body, &first.message.body)?;
    }
    check_first_receive_time(&fixture, &deliveries)?;
    ensure_increasing(&host.calls.counts("m"))?;
    if fixture.configuration().republishes {
        return Ok(NotApplicable);
    }

    let broker_calls = fixture.backend().calls();
    let published = fixture
        .backend()
        .operations()
        .and_then(|operations| broker_calls.get(operations.publish).copied());
    ensure_eq("publishes", published.unwrap_or_default(), 0)?;
    Ok(Holds)
}

/// Checks that all deliveries report the same time for the first receive. Skips the first delivery
/// on RocketMQ, which reports that time only from the second delivery on.
fn check_first_receive_time(fixture: &Fixture, deliveries: &[Delivery]) -> Result<()> {
    let skipped = usize::from(fixture.configuration().reports_first_receive_late);
    let times = deliveries.iter().skip(skipped).map(|delivery| delivery.first_received_at);
    let times: BTreeSet<_> = times.collect();
    ensure_eq(&format!("times of the first receive, {times:?}"), times.len(), 1)
}

async fn no_log_lines(fixture: Fixture) -> Result<Verdict> {
    let queues = fixture.create_queues().await?;
    let host = queues.start_host(HostOptions::budget(9)).await?;
    for number in 0..4 {
        queues.send(&format!("m{number}"), defer_then_ack(2)).await?;
    }
    for number in 0..4 {
        host.wait_for_ack(&format!("m{number}")).await?;
    }
    host.stop().await?;
    let lines = host.logs();
    let visible: Vec<_> = lines
        .iter()
        .filter(|line| line.level <= Level::INFO && !line.is_about_settings())
        .collect();
    let about_count = visible.iter().find(|line| line.has("count") || line.has("delivery"));
    ensure!(about_count.is_none(), "a line mentions a delivery's count: {about_count:?}");
    ensure!(visible.len() <= 1, "expected one line at most, for the start, saw {visible:?}");
    Ok(Holds)
}

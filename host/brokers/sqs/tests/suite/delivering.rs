//! Tests receiving, deleting and releasing messages, against two emulators of SQS.

use std::time::{Duration, Instant};

use bytes::Bytes;
use pumphouse_contract::ports::{Action, Settlement};
use pumphouse_contract::{Count, HeaderValue, Headers, Outgoing};
use pumphouse_test_brokers::sqs::SqsProxy;
use serde_json::json;

use crate::common::{
    self, LEASE, ack, connect, count, is_empty, outgoing, receive_one, request, settle, sink,
    source, unique,
};
use crate::fixture::send;

against_both!(
    every_kind_of_header_and_body_comes_back,
    plain_messages_of_other_programs_are_read,
    a_stale_receipt_harms_nothing,
    a_source_has_an_arn_and_its_errors_hide_receipt_handles,
    a_batch_has_one_result_per_entry_in_order,
    a_receive_from_an_empty_queue_waits_for_the_requested_time,
);

async fn every_kind_of_header_and_body_comes_back(endpoint: &str) {
    let (sqs, queue) = (connect(endpoint).await, unique("kinds"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &queue).await);
    let headers: Headers = [
        ("binary", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ("number", HeaderValue::Number("-12.5".into())),
        ("text", HeaderValue::from("ä\t\n\"")),
    ]
    .into_iter()
    .collect();
    for body in [&b"text \xc3\xa4\n"[..], b"\0\x01\xff", b"\x0b", b""] {
        let message = Outgoing {
            headers: headers.clone(),
            content_type: Some("application/json".into()),
            body: Bytes::from_static(body),
            ..Outgoing::default()
        };
        let id = sink.publish(message).await.expect("published");
        let got = receive_one(source.as_ref(), LEASE).await;
        assert_eq!(got.undecodable, None);
        assert_eq!(got.message.id, id);
        assert_eq!(got.message.body, body);
        assert_eq!(got.message.headers, headers);
        assert_eq!(got.message.content_type.as_deref(), Some("application/json"));
        assert!(got.message.published_at.is_some() && got.first_received_at.is_some());
        ack(source.as_ref(), &got).await;
    }
    assert!(is_empty(source.as_ref()).await);
}

async fn plain_messages_of_other_programs_are_read(endpoint: &str) {
    let (sqs, queue) = (connect(endpoint).await, unique("plain"));
    let source = source(&sqs, &queue).await;
    send(endpoint, &queue, json!({ "MessageBody": "hello" })).await;
    let got = receive_one(source.as_ref(), LEASE).await;
    assert_eq!(got.message.body, "hello");
    assert!(got.message.headers.is_empty());
    assert_eq!(
        (got.message.content_type.as_ref(), got.message.ordering_key.as_ref()),
        (None, None)
    );
    ack(source.as_ref(), &got).await;
    let attributes = json!({
        "id": { "DataType": "String.uuid", "StringValue": "u" },
        "n": { "DataType": "Number.int", "StringValue": "7" },
    });
    let message = json!({ "MessageBody": "x", "MessageAttributes": attributes });
    send(endpoint, &queue, message).await;
    let got = receive_one(source.as_ref(), LEASE).await;
    assert_eq!(got.message.headers.text("id"), Some("u"));
    assert_eq!(got.message.headers.get("n"), Some(&HeaderValue::Number("7".into())));
    // A message that is published with these headers keeps the custom data types.
    let sink = sink(&sqs, &queue).await;
    let copy = Outgoing { headers: got.message.headers.clone(), ..outgoing("copy") };
    sink.publish(copy).await.expect("published");
    ack(source.as_ref(), &got).await;
    let again = receive_one(source.as_ref(), LEASE).await;
    assert_eq!(again.message.headers, got.message.headers);
}

/// The two emulators answer differently to the receipt of an earlier delivery. Such a receipt must
/// neither lose the message nor make the host retry forever.
async fn a_stale_receipt_harms_nothing(endpoint: &str) {
    use pumphouse_contract::ports::SettleFailure;
    let (sqs, queue) = (connect(endpoint).await, unique("stale"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &queue).await);
    sink.publish(outgoing("stale")).await.expect("published");
    let stale = receive_one(source.as_ref(), Duration::from_secs(1)).await;
    let current = receive_one(source.as_ref(), LEASE).await;
    assert_ne!(stale.receipt, current.receipt);
    let released = settle(source.as_ref(), &stale, Action::Release(Duration::from_secs(30))).await;
    if let Err(error) = released {
        assert_eq!(error.failure, SettleFailure::Gone, "{}", error.text);
    }
    ack(source.as_ref(), &current).await;
    for action in [Action::Remove, Action::Release(Duration::ZERO)] {
        if let Err(error) = settle(source.as_ref(), &stale, action).await {
            assert_eq!(error.failure, SettleFailure::Gone, "{}", error.text);
        }
    }
    assert!(is_empty(source.as_ref()).await);
}

async fn a_source_has_an_arn_and_its_errors_hide_receipt_handles(endpoint: &str) {
    use pumphouse_contract::ports::SettleFailure;
    let (sqs, queue) = (connect(endpoint).await, unique("handle"));
    let source = source(&sqs, &queue).await;
    send(endpoint, &queue, json!({ "MessageBody": "hello" })).await;
    let got = receive_one(source.as_ref(), LEASE).await;

    let arn = source.event_source().and_then(|it| it.as_sqs()?.arn.clone()).expect("an ARN");
    assert!(arn.starts_with("arn:aws:sqs:") && arn.ends_with(&queue), "{arn}");
    ack(source.as_ref(), &got).await;

    let released = settle(source.as_ref(), &got, Action::Release(Duration::ZERO)).await;
    let error = released.expect_err("a deleted message");
    assert_eq!(error.failure, SettleFailure::Gone, "{}", error.text);
    // A receipt ends with the handle.
    let receipt = got.receipt.as_text();
    assert!(!error.text.contains(&receipt[receipt.len() - 16..]), "{}", error.text);
}

async fn a_batch_has_one_result_per_entry_in_order(endpoint: &str) {
    use pumphouse_contract::Receipt;
    use pumphouse_contract::ports::SettleFailure;
    let (sqs, queue) = (connect(endpoint).await, unique("batch"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &queue).await);
    for at in 0..4 {
        sink.publish(outgoing(&at.to_string())).await.expect("published");
    }
    let mut got = Vec::new();
    while got.len() < 4 {
        got.extend(
            source.receive(request(10, common::ARRIVAL_TIMEOUT, LEASE)).await.expect("a receive"),
        );
    }
    let mut batch: Vec<Settlement> = got
        .iter()
        .enumerate()
        .map(|(at, delivery)| Settlement {
            receipt: delivery.receipt.clone(),
            action: if at % 2 == 0 { Action::Remove } else { Action::Release(Duration::ZERO) },
        })
        .collect();
    let foreign =
        Settlement { receipt: Receipt::from("foreign".to_owned()), action: Action::Remove };
    batch.insert(1, foreign.clone());
    let results = source.settle(batch).await;
    let oks: Vec<bool> = results.iter().map(Result::is_ok).collect();
    assert_eq!(oks, [true, false, true, true, true]);
    let refused = results.into_iter().find_map(Result::err).expect("one refusal");
    assert_eq!((refused.settlement, refused.failure), (foreign, SettleFailure::Refused));
    for _ in 0..2 {
        let back = receive_one(source.as_ref(), LEASE).await;
        assert_eq!(count(&back), Count(1));
    }
    assert!(is_empty(source.as_ref()).await);
}

async fn a_receive_from_an_empty_queue_waits_for_the_requested_time(endpoint: &str) {
    let proxy = SqsProxy::start(endpoint).await.expect("a proxy");
    let (sqs, queue) = (connect(&proxy.endpoint()).await, unique("empty"));
    let source = source(&sqs, &queue).await;
    // Each case has the requested wait and the shortest acceptable one, in milliseconds.
    for (wait, min) in [(0, 0), (300, 300), (1_000, 900)]
        .map(|(w, l)| (Duration::from_millis(w), Duration::from_millis(l)))
    {
        proxy.reset();
        let start = Instant::now();
        assert!(source.receive(request(10, wait, LEASE)).await.expect("a receive").is_empty());
        let elapsed = start.elapsed();
        assert!(elapsed >= min, "{wait:?}: {elapsed:?}");

        let requests = proxy.requests();
        let seconds = requests.iter().map(|it| it["WaitTimeSeconds"].as_f64().expect("a wait"));
        assert!(seconds.sum::<f64>() <= wait.as_secs_f64().ceil(), "{wait:?}: {requests:?}");
    }
}

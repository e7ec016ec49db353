//! Tests acknowledging and releasing messages, against Google's emulator.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Receipt;
use pumphouse_contract::ports::{Action, SettleFailure, Settlement};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::grpc::{GrpcProxy, code};

use crate::common::{
    ack, connect, emulator, is_empty, open, outgoing, receive_one, release, request, settings,
    settle, sink, spec, unique,
};

/// The acknowledgements share one request, and so do the releases with the same delay.
#[tokio::test]
async fn a_batch_is_one_request_for_each_kind_of_action() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let (pubsub, name) = (connect(&proxy.endpoint()).await, unique("batch"));
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    for body in ["0", "1", "2", "3"] {
        sink.publish(outgoing(body)).await.expect("published");
    }
    let mut got = Vec::new();
    while got.len() < 4 {
        got.extend(source.receive(request(10, Duration::from_secs(5))).await.expect("a receive"));
    }
    proxy.reset();
    let (soon, later) = (Duration::ZERO, Duration::from_secs(60));
    let actions = [Action::Remove, Action::Release(soon), Action::Remove, Action::Release(later)];
    let settlements = got.iter().zip(actions);
    let settlements = settlements
        .map(|(one, action)| Settlement { receipt: one.receipt.clone(), action })
        .collect();
    let results = source.settle(settlements).await;
    assert_eq!(results, vec![Ok(()); 4]);
    assert_eq!((proxy.count("Acknowledge"), proxy.count("ModifyAckDeadline")), (1, 2));
    let back = receive_one(source.as_ref()).await;
    assert_eq!(back.message.id, got[1].message.id);
    ack(source.as_ref(), &back).await;
    assert!(is_empty(source.as_ref()).await);
    proxy.reset();
    assert!(source.settle(Vec::new()).await.is_empty());
    assert_eq!(proxy.count("Acknowledge") + proxy.count("ModifyAckDeadline"), 0);
}

#[tokio::test]
async fn a_failed_settlement_is_reported_and_can_be_retried() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let (pubsub, name) = (connect(&proxy.endpoint()).await, unique("refused"));
    let source = open(&pubsub, spec(&name)).await;
    sink(&pubsub, &name).await.publish(outgoing("body")).await.expect("published");
    let got = receive_one(source.as_ref()).await;
    for (method, action) in
        [("Acknowledge", Action::Remove), ("ModifyAckDeadline", Action::Release(Duration::ZERO))]
    {
        for (status, failure) in [
            (code::UNAVAILABLE, SettleFailure::Retry),
            (code::NOT_FOUND, SettleFailure::Gone),
            (code::PERMISSION_DENIED, SettleFailure::Refused),
        ] {
            let rule = proxy.on(method).times(1).status(status, "scripted error");
            let error = settle(source.as_ref(), &got, action).await.expect_err("refused");
            assert_eq!(error.failure, failure, "{method}: {}", error.text);
            assert_eq!(error.settlement, Settlement { receipt: got.receipt.clone(), action });
            assert!(error.text.contains("scripted error") && rule.count() == 1);
        }
    }
    ack(source.as_ref(), &got).await;
    assert!(is_empty(source.as_ref()).await);
}

/// Repeating an acknowledgement that took effect is harmless.
#[tokio::test]
async fn c_9_a_lost_or_late_answer_is_a_failed_settlement() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let mut settings = settings(&proxy.endpoint());
    settings.timeouts.settle = Duration::from_secs(2);
    let pubsub = pumphouse_pubsub::Pubsub::connect(settings, Arc::new(SystemClock::new()))
        .await
        .expect("a connection");
    let name = unique("lost");
    let source = open(&pubsub, spec(&name)).await;
    sink(&pubsub, &name).await.publish(outgoing("body")).await.expect("published");
    let got = receive_one(source.as_ref()).await;
    let late = proxy.on("Acknowledge").times(1).hang();
    let error = settle(source.as_ref(), &got, Action::Remove).await.expect_err("no answer");
    assert!(error.failure == SettleFailure::Retry && late.count() == 1, "{}", error.text);
    let lost = proxy.on("Acknowledge").times(1).drop_after();
    let error = settle(source.as_ref(), &got, Action::Remove).await.expect_err("no answer");
    assert!(error.failure == SettleFailure::Retry && lost.count() == 1, "{}", error.text);
    ack(source.as_ref(), &got).await;
    assert!(is_empty(source.as_ref()).await);
}

/// The emulator accepts old receipts. So does Pub/Sub, except with exactly-once delivery.
#[tokio::test]
async fn a_stale_receipt_harms_nothing() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("stale"));
    let source = open(&pubsub, spec(&name)).await;
    sink(&pubsub, &name).await.publish(outgoing("body")).await.expect("published");
    let stale = receive_one(source.as_ref()).await;
    release(source.as_ref(), &stale, Duration::ZERO).await;
    let got = receive_one(source.as_ref()).await;
    ack(source.as_ref(), &got).await;
    for action in [Action::Remove, Action::Release(Duration::ZERO)] {
        settle(source.as_ref(), &stale, action).await.expect("tolerated");
        settle(source.as_ref(), &got, action).await.expect("tolerated");
    }
    assert!(is_empty(source.as_ref()).await);
}

/// The failure is `Refused` and not `Retry`, because retrying wouldn't help.
#[tokio::test]
async fn an_invalid_receipt_is_refused() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("nobody"));
    let source = open(&pubsub, spec(&name)).await;
    let settlement = Settlement { receipt: Receipt::from("x".to_owned()), action: Action::Remove };
    let response = source.settle(vec![settlement]).await.pop().expect("an answer");
    assert_eq!(response.expect_err("no receipt").failure, SettleFailure::Refused);
}

//! Tests receiving with `Pull` requests, against Google's emulator.

use std::time::{Duration, Instant};

use bytes::Bytes;
use pumphouse_contract::ports::ReceiveError;
use pumphouse_contract::{Count, Headers, Outgoing};
use pumphouse_pubsub::{Provision, SourceSpec};
use pumphouse_test_brokers::grpc::GrpcProxy;

use crate::common::{
    ARRIVAL_TIMEOUT, MIN_LEASE, ack, connect, count, counting_spec, emulator, is_empty, open,
    outgoing, receive_one, release, request, sink, spec, topic, unique,
};

#[tokio::test]
async fn every_kind_of_header_and_body_comes_back() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("kinds"));
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    let headers: Headers = [("empty", ""), ("text", "ä\t\n\"\0")].into_iter().collect();
    for (body, headers) in [
        (&b"text \xc3\xa4\n"[..], headers.clone()),
        (b"\0\x01\xff", headers.clone()),
        (b"", headers),
        (b"", Headers::new()),
    ] {
        let content_type = (!headers.is_empty()).then(|| "application/json".to_owned());
        let message = Outgoing {
            headers: headers.clone(),
            content_type: content_type.clone(),
            ordering_key: Some("ä key".into()),
            body: Bytes::from_static(body),
            ..Outgoing::default()
        };
        let id = sink.publish(message).await.expect("published");
        let got = receive_one(source.as_ref()).await;
        assert_eq!(got.undecodable, None);
        assert_eq!((got.message.id.as_str(), &got.message.body[..]), (id.as_str(), body));
        assert_eq!(got.message.headers, headers);
        assert_eq!(got.message.content_type, content_type);
        assert_eq!(got.message.ordering_key.as_deref(), Some("ä key"));
        assert!(got.message.published_at.is_some());
        ack(source.as_ref(), &got).await;
    }
    assert!(is_empty(source.as_ref()).await);
}

/// The service holds an empty pull open. The source neither ends the wait early nor polls in a
/// tight loop.
#[tokio::test]
async fn an_empty_pull_waits_for_the_requested_time() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("empty"));
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    let start = Instant::now();
    assert!(source.receive(request(1, Duration::ZERO)).await.expect("a receive").is_empty());
    let without_wait = start.elapsed();
    let start = Instant::now();
    let wait = Duration::from_secs(3);
    assert!(source.receive(request(1, wait)).await.expect("a wait").is_empty());
    let waited = start.elapsed();
    assert!(waited >= Duration::from_secs(2), "{waited:?}");
    // A source that ignored the requested wait would use its maximum of 20 s. The emulator may
    // answer a second early, so the limit must be below 19 s to detect that.
    assert!(without_wait.max(waited) < Duration::from_secs(18), "{without_wait:?} {waited:?}");
    let start = Instant::now();
    let publish = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        sink.publish(outgoing("come")).await.expect("published");
    };
    let (got, ()) = tokio::join!(source.receive(request(1, 2 * ARRIVAL_TIMEOUT)), publish);
    assert_eq!(got.expect("a receive").len(), 1);
    assert!(start.elapsed() < 2 * ARRIVAL_TIMEOUT, "{:?}", start.elapsed());
}

/// A message that arrives just as a wait ends must not be leased to the abandoned request, which
/// would use up a delivery (C-2).
#[tokio::test]
async fn c_2_a_message_that_comes_when_a_wait_ends_is_not_lost() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("edges"));
    let (source, sink) = (open(&pubsub, counting_spec(&name)).await, sink(&pubsub, &name).await);
    let wait = Duration::from_millis(200);
    for at in 0..10 {
        let publish = async {
            tokio::time::sleep(wait - Duration::from_millis(10) + at * Duration::from_millis(2))
                .await;
            sink.publish(outgoing("at the edge")).await.expect("published");
        };
        let (got, ()) = tokio::join!(source.receive(request(1, wait)), publish);
        let got = match got.expect("a receive").pop() {
            Some(got) => got,
            None => receive_one(source.as_ref()).await,
        };
        assert_eq!(count(&got), Count(0), "{at}");
        ack(source.as_ref(), &got).await;
    }
}

/// S-6: the service delivers one message per key at a time, even if more are requested.
#[tokio::test]
async fn s_6_a_key_is_kept_in_order_over_releases() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("ordered"));
    let ordered = SourceSpec { ordered: true, ..counting_spec(&name) };
    let (source, sink) = (open(&pubsub, ordered).await, sink(&pubsub, &name).await);
    for body in ["1", "2", "3"] {
        let message = Outgoing { ordering_key: Some("key".into()), ..outgoing(body) };
        sink.publish(message).await.expect("published");
    }
    let mut seen = Vec::new();
    for round in 0..6 {
        let mut got = source.receive(request(10, ARRIVAL_TIMEOUT)).await.expect("a receive");
        if got.is_empty() {
            got.push(receive_one(source.as_ref()).await);
        }
        assert_eq!(got.len(), 1);
        let got = got.remove(0);
        seen.push(String::from_utf8_lossy(&got.message.body).into_owned());
        if round % 2 == 0 {
            release(source.as_ref(), &got, Duration::ZERO).await;
        } else {
            ack(source.as_ref(), &got).await;
        }
    }
    assert_eq!(seen, ["1", "1", "2", "2", "3", "3"]);
}

#[tokio::test]
async fn receiving_from_a_missing_subscription_fails() {
    let (pubsub, name) = (connect(&emulator().await).await, unique("absent"));
    let assumed = SourceSpec { provision: Provision::Assume, ..spec(&name) };
    let source = open(&pubsub, assumed).await;
    for wait in [Duration::ZERO, Duration::from_secs(1)] {
        let error = source.receive(request(1, wait)).await.expect_err("no subscription");
        assert!(matches!(error, ReceiveError::Missing(..)), "{error}");
    }
}

/// An unanswered pull doesn't show that the subscription is empty. It counts as empty only if the
/// service answers another call.
#[tokio::test]
async fn an_unanswered_pull_is_an_error() {
    let proxy = GrpcProxy::start(&emulator().await).await.expect("a proxy");
    let (pubsub, name) = (connect(&proxy.endpoint()).await, unique("silent"));
    let source = open(&pubsub, spec(&name)).await;
    let wait = Duration::from_secs(1);
    proxy.on("Pull").hang();
    let quiet = source.receive(request(1, wait)).await.expect("another call is answered");
    assert!(quiet.is_empty());
    proxy.on("GetSubscription").hang();
    let error = source.receive(request(1, wait)).await.expect_err("nothing is answered");
    assert!(matches!(error, ReceiveError::Unavailable(..)), "{error}");
    // The hanging calls may have broken the connection.
    proxy.clear_rules();
    let start = Instant::now();
    while let Err(error) = source.receive(request(1, wait)).await {
        assert!(start.elapsed() < Duration::from_secs(60), "{error}");
    }
}

#[tokio::test]
async fn a_full_name_needs_no_project() {
    let endpoint = emulator().await;
    let (pubsub, name) = (connect(&endpoint).await, unique("full"));
    let source = open(&pubsub, spec(&name)).await;
    sink(&pubsub, &topic(&name)).await.publish(outgoing("full")).await.expect("published");
    let got = receive_one(source.as_ref()).await;
    assert!(got.lease.until.since(got.lease.received) == MIN_LEASE);
    ack(source.as_ref(), &got).await;
}

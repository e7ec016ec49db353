//! Tests publishing, against Google's emulator.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1 as api;
use pumphouse_contract::Outgoing;
use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::ports::{Depth, PublishError, publish_copy};
use pumphouse_pubsub::{Provision, Pubsub, SinkSpec};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::grpc::{GrpcProxy, code};
use pumphouse_test_support::within_a_minute;

use crate::common::{
    RawClient, ack, connect, emulator, is_empty, open, outgoing, receive_one, reject, settings,
    sink, spec, topic, unique,
};

/// Pub/Sub allows 100 attributes, and the dead letter adds nine. So from 92 on, the original's
/// attributes no longer fit as they are (C-11).
#[tokio::test]
async fn c_11_a_copy_keeps_all_hundred_attributes() {
    let endpoint = emulator().await;
    let (pubsub, name, dead) = (connect(&endpoint).await, unique("full"), unique("full-dead"));
    let source = open(&pubsub, spec(&name)).await;
    let (sink, copies) = (sink(&pubsub, &dead).await, open(&pubsub, spec(&dead)).await);
    let mut raw = RawClient::connect(&endpoint).await;
    for (count, size) in [(91, 10), (92, 10), (100, 10), (100, 1_000)] {
        let attributes: HashMap<_, _> =
            (0..count).map(|at| (format!("own-{at}"), "v".repeat(size))).collect();
        let message = api::PubsubMessage {
            data: vec![0, 1, 255].into(),
            attributes,
            ordering_key: "a key".into(),
            ..api::PubsubMessage::default()
        };
        raw.publish(&name, message).await;
        let original = receive_one(source.as_ref()).await;
        sink.publish(reject(&original, "no good")).await.expect("published");
        ack(source.as_ref(), &original).await;
        let copy = receive_one(copies.as_ref()).await;
        assert!(is_dead_letter(&copy.message.headers));
        for (name, value) in original.message.headers.iter() {
            assert_eq!(copy.message.headers.get(name), Some(value), "{count}: {name}");
        }
        // Only the nine metadata headers are new.
        assert_eq!(copy.message.headers.len(), count + 9);
        assert_eq!(copy.message.body, original.message.body);
        assert_eq!(copy.message.ordering_key.as_deref(), Some("a key"));
        ack(copies.as_ref(), &copy).await;
    }
}

/// The host removes a message only after it has written the dead letter. If that didn't fit, the
/// handler would be called again and again until Pub/Sub deletes the message (C-11).
#[tokio::test]
async fn c_11_the_largest_message_can_be_rejected() {
    let endpoint = emulator().await;
    let (pubsub, name, dead) = (connect(&endpoint).await, unique("large"), unique("large-dead"));
    let source = open(&pubsub, spec(&name)).await;
    let (sink, copies) = (sink(&pubsub, &dead).await, open(&pubsub, spec(&dead)).await);
    let data = vec![7; 10_000_000];
    let message = api::PubsubMessage { data: data.into(), ..api::PubsubMessage::default() };
    RawClient::connect(&endpoint).await.publish(&name, message).await;
    let original = receive_one(source.as_ref()).await;
    publish_copy(sink.as_ref(), reject(&original, "no good")).await.expect("published");
    ack(source.as_ref(), &original).await;
    let copy = receive_one(copies.as_ref()).await;
    assert!(copy.message.body == original.message.body && copy.message.headers.is_empty());
    ack(copies.as_ref(), &copy).await;
}

#[tokio::test]
async fn c_11_metadata_is_readable_by_other_programs() {
    let endpoint = emulator().await;
    let (pubsub, name, dead) = (connect(&endpoint).await, unique("read"), unique("read-dead"));
    let source = open(&pubsub, spec(&name)).await;
    open(&pubsub, spec(&dead)).await;
    let mut raw = RawClient::connect(&endpoint).await;
    let pairs = [("own", "x"), ("CloudPubSubDeadLetterSourceDeliveryCount", "5")];
    let attributes: HashMap<_, _> = pairs.map(|(n, v)| (n.to_owned(), v.to_owned())).into();
    let message =
        api::PubsubMessage { data: "body".into(), attributes, ..api::PubsubMessage::default() };
    raw.publish(&name, message).await;
    let original = receive_one(source.as_ref()).await;
    assert!(original.message.headers.text("CloudPubSubDeadLetterSourceDeliveryCount").is_some());
    sink(&pubsub, &dead).await.publish(reject(&original, "\0 ü")).await.expect("published");
    let copy = raw.pull(&dead).await;
    let id = original.message.id.clone();
    let published_at = original.message.published_at.expect("a time").rfc3339();
    let expected = [
        ("own", "x"),
        ("originalTimestamp", published_at.as_str()),
        ("originalTopic", "orders"),
        ("originalMessageType", ""),
        ("rejectionReason", "Unacceptable"),
        ("rejectionMessage", "\u{fffd} ü"),
        ("rejectionTimestamp", "2026-11-30T02:50:14.123Z"),
        ("originalMessageId", id.as_str()),
        ("rejectedBy", "orders/acme/orders@abc"),
        ("deliveryCount", "1"),
    ];
    let expected: HashMap<_, _> = expected.map(|(n, v)| (n.to_owned(), v.to_owned())).into();
    assert_eq!((copy.attributes, copy.data.as_ref()), (expected, &b"body"[..]));
}

async fn is_missing(pubsub: &Pubsub, name: &str) -> bool {
    let found = pubsub.sink(SinkSpec::new(name, Provision::Validate)).await;
    found.is_err_and(|error| !error.is_retryable())
}

/// Also checks that a failed publish doesn't block later ones with the same ordering key (C-13).
#[tokio::test]
async fn c_13_publishing_to_a_missing_topic_fails_and_does_not_create_it() {
    let endpoint = emulator().await;
    let (pubsub, name) = (connect(&endpoint).await, unique("absent"));
    let keyed = || Outgoing { ordering_key: Some("key".into()), ..outgoing("body") };
    let assumed = pubsub.sink(SinkSpec::new(&name, Provision::Assume)).await.expect("a sink");
    for message in [keyed(), keyed(), outgoing("body")] {
        let error = assumed.publish(message).await.expect_err("no topic");
        assert!(matches!(&error, PublishError::Missing(at, _) if *at == name), "{error}");
    }
    assert!(is_missing(&pubsub, &name).await);
    assert_eq!(assumed.depth().await, Ok(Depth::default()));
    // A new topic loses messages until it has a subscription.
    let mut raw = RawClient::connect(&endpoint).await;
    let created = api::Topic { name: topic(&name), ..api::Topic::default() };
    raw.publisher.create_topic(created).await.expect("created");
    let error = assumed.publish(keyed()).await.expect_err("no subscription");
    assert!(
        matches!(&error, PublishError::Missing(_, why) if why.contains("subscription")),
        "{error}"
    );
    // The same sink works as soon as there is a subscription.
    let source = open(&pubsub, spec(&name)).await;
    assumed.publish(keyed()).await.expect("published");
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    // If the topic is deleted, the error comes back.
    let gone = api::DeleteTopicRequest { topic: topic(&name) };
    raw.publisher.delete_topic(gone).await.expect("deleted");
    let error = assumed.publish(keyed()).await.expect_err("no topic");
    assert!(matches!(error, PublishError::Missing(..)), "{error}");
}

/// The service's status decides whether the message is refused or the topic unavailable (C-9).
#[tokio::test]
async fn c_9_a_failed_publish_is_reported_and_not_retried() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let (pubsub, name) = (connect(&proxy.endpoint()).await, unique("failing"));
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    let keyed = || Outgoing { ordering_key: Some("key".into()), ..outgoing("body") };
    for (status, refused) in [
        (code::UNAVAILABLE, false),
        (code::RESOURCE_EXHAUSTED, false),
        (code::PERMISSION_DENIED, false),
        (code::FAILED_PRECONDITION, false),
        (code::INVALID_ARGUMENT, true),
    ] {
        let rule = proxy.on("Publish").times(1).status(status, "scripted error");
        let error = sink.publish(keyed()).await.expect_err("refused");
        assert_eq!(matches!(error, PublishError::Refused(..)), refused, "{error}");
        assert!(error.to_string().contains("scripted error") && rule.count() == 1, "{error}");
    }
    assert_eq!(proxy.count("Publish"), 5);
    sink.publish(keyed()).await.expect("the key is not blocked");
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    assert!(is_empty(source.as_ref()).await);
}

/// C-9: an unknown result counts as a failure, even if the message was published.
#[tokio::test]
async fn c_9_an_answer_that_is_lost_or_late_is_a_failed_publish() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let mut settings = settings(&proxy.endpoint());
    settings.timeouts.publish = Duration::from_secs(2);
    let pubsub =
        Pubsub::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
    let name = unique("unknown");
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    let keyed = || Outgoing { ordering_key: Some("key".into()), ..outgoing("body") };
    // The emulator's first response may be slow.
    within_a_minute(async { while sink.publish(outgoing("first")).await.is_err() {} }).await;
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    let lost = proxy.on("Publish").times(1).drop_after();
    let error = sink.publish(keyed()).await.expect_err("no answer");
    assert!(matches!(error, PublishError::Unavailable(..)) && lost.count() == 1, "{error}");
    ack(source.as_ref(), &receive_one(source.as_ref()).await).await;
    let late = proxy.on("Publish").times(1).hang();
    let start = Instant::now();
    let error = within_a_minute(sink.publish(keyed())).await.expect_err("no answer");
    assert!(matches!(error, PublishError::Unavailable(..)) && late.count() == 1, "{error}");
    let waited = start.elapsed();
    assert!(waited >= Duration::from_millis(1_900), "{waited:?}");
    assert!(error.to_string().contains("no answer within 2s"), "{error}");
    sink.publish(keyed()).await.expect("the key is not blocked");
    assert_eq!(receive_one(source.as_ref()).await.message.body, "body");
}

#[tokio::test]
async fn publishing_recovers_after_an_outage() {
    let endpoint = emulator().await;
    let proxy = GrpcProxy::start(&endpoint).await.expect("a proxy");
    let (pubsub, name) = (connect(&proxy.endpoint()).await, unique("unavailable"));
    let (source, sink) = (open(&pubsub, spec(&name)).await, sink(&pubsub, &name).await);
    sink.publish(outgoing("before")).await.expect("published");
    proxy.network().take_down().await;
    let error = sink.publish(outgoing("meanwhile")).await.expect_err("unavailable");
    assert!(matches!(error, PublishError::Unavailable(..)), "{error}");
    proxy.network().restore().await;
    let until = Instant::now() + Duration::from_secs(60);
    while let Err(error) = sink.publish(outgoing("after")).await {
        assert!(Instant::now() < until, "{error}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(receive_one(source.as_ref()).await.message.body, "before");
}

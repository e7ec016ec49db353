//! Tests publishing, against two emulators of SQS: fauxqs and ElasticMQ.

use std::time::Duration;

use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::ports::{PublishError, publish_copy};
use pumphouse_sqs::{Provision, SinkSpec};
use serde_json::{Value, json};

use crate::common::{
    LEASE, ack, connect, is_empty, outgoing, receive_one, reject, sink, source, unique,
};
use crate::fixture::{self, send};

against_both!(
    a_copy_keeps_up_to_ten_typed_attributes,
    c_11_metadata_is_readable_by_other_programs,
    a_fifo_destination_gets_group_and_deduplication_id,
    publishing_to_a_missing_queue_fails_and_does_not_create_it,
    a_depth_counts_waiting_leased_and_delayed_messages,
);

fn attributes(number: usize) -> Value {
    let attribute = |at: usize| match at % 3 {
        0 => json!({ "DataType": "String", "StringValue": format!("value {at}") }),
        1 => json!({ "DataType": "Number.int", "StringValue": at.to_string() }),
        _ => json!({ "DataType": "Binary", "BinaryValue": "AAEC/w==" }),
    };
    (0..number)
        .map(|at| (format!("own-{at}"), attribute(at)))
        .collect::<serde_json::Map<_, _>>()
        .into()
}

async fn a_copy_keeps_up_to_ten_typed_attributes(endpoint: &str) {
    let sqs = connect(endpoint).await;
    for number in 8..=10 {
        let (queue, dead) = (unique("full"), unique("full-dead"));
        let source = source(&sqs, &queue).await;
        let (sink, copies) = (sink(&sqs, &dead).await, crate::common::source(&sqs, &dead).await);
        let message = json!({ "MessageBody": "body", "MessageAttributes": attributes(number) });
        send(endpoint, &queue, message).await;
        let original = receive_one(source.as_ref(), LEASE).await;
        sink.publish(reject(&original, "no good")).await.expect("published");
        let copy = receive_one(copies.as_ref(), LEASE).await;
        assert!(is_dead_letter(&copy.message.headers));
        for (name, value) in original.message.headers.iter() {
            assert_eq!(copy.message.headers.get(name), Some(value), "{number}: {name}");
        }
        // Only the nine metadata headers are new.
        assert_eq!(copy.message.headers.len(), original.message.headers.len() + 9, "{number}");
        assert_eq!(copy.message.body, "body");
        assert_eq!(copy.message.headers.text("originalMessageId"), Some(&*original.message.id));
    }
}

async fn c_11_metadata_is_readable_by_other_programs(endpoint: &str) {
    let (sqs, queue, dead) = (connect(endpoint).await, unique("read"), unique("read-dead"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &dead).await);
    send(endpoint, &queue, json!({ "MessageBody": "body" })).await;
    let original = receive_one(source.as_ref(), LEASE).await;
    sink.publish(reject(&original, "\0 ü \u{ffff}")).await.expect("published");
    let message = fixture::read_one(endpoint, &dead).await;
    assert_eq!(message["Body"], "body");
    let metadata = fixture::metadata_of(&message);
    assert_eq!(metadata["rejectionReason"], "Unacceptable");
    assert_eq!(metadata["rejectionMessage"], "\u{fffd} ü \u{fffd}");
    assert_eq!(metadata["rejectionTimestamp"], "2026-11-30T02:50:14.123Z");
    assert_eq!(
        (&metadata["deliveryCount"], &metadata["originalTopic"]),
        (&"1".into(), &"orders".into())
    );
}

/// Only against fauxqs: ElasticMQ doesn't support `MaximumMessageSize`.
#[tokio::test]
async fn c_11_a_copy_fits_the_queues_own_size_limit() {
    let endpoint = &fixture::fauxqs().await;
    let (sqs, queue, dead) = (connect(endpoint).await, unique("small"), unique("small-dead"));
    let source = source(&sqs, &queue).await;
    fixture::create_queue(endpoint, &dead, json!({ "MaximumMessageSize": "2048" })).await;
    let copies = crate::common::source(&sqs, &dead).await;
    // With `Assume`, the sink doesn't know the limit, so the dead letter shrinks only after the
    // server has refused it. `described` says whether the body leaves room for a shortened
    // description.
    for (provision, size, described) in [
        (Provision::Validate, 1_000, true),
        (Provision::Validate, 2_048, false),
        (Provision::Assume, 1_000, true),
        (Provision::Assume, 2_048, false),
    ] {
        let sink = sqs.sink(SinkSpec::new(&dead, provision)).await.expect("a sink");
        send(endpoint, &queue, json!({ "MessageBody": "b".repeat(size) })).await;
        let original = receive_one(source.as_ref(), LEASE).await;
        let copy = reject(&original, &"ä".repeat(3_000));
        publish_copy(sink.as_ref(), copy).await.expect("published");
        ack(source.as_ref(), &original).await;
        let copy = receive_one(copies.as_ref(), LEASE).await;
        assert_eq!(copy.message.body, original.message.body);
        let description = copy.message.headers.text("rejectionMessage");
        assert_eq!(description.is_some_and(|it| it.ends_with('…') && it.len() > 200), described);
        ack(copies.as_ref(), &copy).await;
    }
    let sink = sqs.sink(SinkSpec::new(&dead, Provision::Validate)).await.expect("a sink");
    let refused = sink.publish(outgoing(&"b".repeat(2_049))).await.expect_err("too large");
    assert!(matches!(&refused, PublishError::Refused(_, why) if why.contains("2048")), "{refused}");
}

/// Two messages with the same body get separate dead letters, but a dead letter that is published
/// twice arrives once. The queue has no content-based deduplication.
async fn a_fifo_destination_gets_group_and_deduplication_id(endpoint: &str) {
    let sqs = connect(endpoint).await;
    let (queue, dead) = (unique("moved.fifo"), unique("moved-dead.fifo"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &dead).await);
    let copies = crate::common::source(&sqs, &dead).await;
    for id in ["1", "2"] {
        let message = json!({
            "MessageBody": "same", "MessageGroupId": "group-a", "MessageDeduplicationId": id,
        });
        send(endpoint, &queue, message).await;
        let original = receive_one(source.as_ref(), LEASE).await;
        let copy = reject(&original, "no good");
        sink.publish(copy.clone()).await.expect("published");
        sink.publish(copy).await.expect("published again");
        ack(source.as_ref(), &original).await;
    }
    for _ in 0..2 {
        let copy = receive_one(copies.as_ref(), LEASE).await;
        assert_eq!(copy.message.ordering_key.as_deref(), Some("group-a"));
        ack(copies.as_ref(), &copy).await;
    }
    assert!(is_empty(copies.as_ref()).await);
}

async fn publishing_to_a_missing_queue_fails_and_does_not_create_it(endpoint: &str) {
    let (sqs, queue) = (connect(endpoint).await, unique("absent"));
    let refused = sqs.sink(SinkSpec::new(&queue, Provision::Validate)).await;
    let refused = refused.err().expect("it does not exist");
    assert!(!refused.is_retryable() && refused.to_string().contains(&queue), "{refused}");
    let sink = sqs.sink(SinkSpec::new(&queue, Provision::Assume)).await.expect("a sink");
    for _ in 0..2 {
        let error = sink.publish(outgoing("lost")).await.expect_err("no queue");
        assert!(matches!(&error, PublishError::Missing(name, _) if *name == queue), "{error}");
    }
    assert!(matches!(sink.depth().await, Err(PublishError::Missing(..))));
    // The same sink works as soon as the queue exists.
    let source = source(&sqs, &queue).await;
    sink.publish(outgoing("found")).await.expect("published");
    ack(source.as_ref(), &receive_one(source.as_ref(), LEASE).await).await;
    // If the queue is deleted, the error comes back.
    fixture::call(endpoint, &queue, "DeleteQueue", json!({})).await;
    let error = sink.publish(outgoing("lost")).await.expect_err("no queue");
    assert!(matches!(error, PublishError::Missing(..)), "{error}");
}

/// The age is `None`, because SQS doesn't report the age of the oldest message (S-7).
async fn a_depth_counts_waiting_leased_and_delayed_messages(endpoint: &str) {
    let (sqs, queue) = (connect(endpoint).await, unique("depth"));
    let (source, sink) = (source(&sqs, &queue).await, sink(&sqs, &queue).await);
    assert_eq!(sink.depth().await.expect("a depth").messages, Some(0));
    sink.publish(outgoing("leased")).await.expect("published");
    receive_one(source.as_ref(), LEASE).await;
    sink.publish(outgoing("waiting")).await.expect("published");
    send(endpoint, &queue, json!({ "MessageBody": "delayed", "DelaySeconds": 60 })).await;
    let depth = sink.depth().await.expect("a depth");
    assert_eq!((depth.messages, depth.oldest_age), (Some(3), None::<Duration>));
}

/// fauxqs drops the group of a standard queue.
#[tokio::test]
async fn a_standard_queue_gets_the_key_as_the_group() {
    let (sqs, queue) = (connect(&fixture::elasticmq().await).await, unique("fair"));
    let source = source(&sqs, &queue).await;
    let message = pumphouse_test_support::keyed("text", "alice");
    sink(&sqs, &queue).await.publish(message).await.expect("published");

    let delivery = receive_one(source.as_ref(), LEASE).await;
    assert_eq!(delivery.message.ordering_key.as_deref(), Some("alice"));
}

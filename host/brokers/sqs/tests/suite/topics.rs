//! Queues that are subscribed to SNS topics, against fauxqs.

use std::sync::Arc;

use pumphouse_contract::HeaderValue;
use pumphouse_contract::ports::Source;
use pumphouse_sqs::{Envelope, Provision, ProvisionError, SourceSpec, Sqs};
use pumphouse_test_brokers::raw;
use serde_json::json;

use crate::common::{self, LEASE, ack, connect, is_empty, receive_one, send, unique};

/// Specifies a new queue and a new topic.
fn topic_spec(stem: &str, envelope: Envelope) -> SourceSpec {
    let queue = unique(stem);
    let topic = Some(format!("topic-{queue}"));
    SourceSpec { topic, envelope, ..SourceSpec::new(queue, Provision::Create) }
}

async fn open(sqs: &Sqs, spec: &SourceSpec) -> Arc<dyn Source> {
    sqs.source(spec.clone()).await.expect("a source")
}

fn arn(spec: &SourceSpec) -> String {
    format!("arn:aws:sns:us-east-1:000000000000:{}", spec.topic.as_deref().expect("a topic"))
}

async fn publish(endpoint: &str, parameters: &[(&str, &str)]) {
    let response = raw::sns(endpoint, "Publish", parameters).await.expect("an answer");
    assert_eq!(response.status, 200, "{}", response.body);
}

const ATTRIBUTES: [(&str, &str); 6] = [
    ("MessageAttributes.entry.1.Name", "kind"),
    ("MessageAttributes.entry.1.Value.DataType", "String"),
    ("MessageAttributes.entry.1.Value.StringValue", "order"),
    ("MessageAttributes.entry.2.Name", "bytes"),
    ("MessageAttributes.entry.2.Value.DataType", "Binary"),
    ("MessageAttributes.entry.2.Value.BinaryValue", "AP8="),
];

#[tokio::test]
async fn raw_and_enveloped_deliveries_are_decoded_alike() {
    let endpoint = common::fauxqs().await;
    let sqs = connect(&endpoint).await;
    for envelope in [Envelope::Raw, Envelope::Enveloped] {
        let spec = topic_spec("fed", envelope);
        let source = open(&sqs, &spec).await;
        assert_eq!(source.topic(), spec.topic.as_deref());
        let topic = arn(&spec);
        let mut parameters = vec![("TopicArn", topic.as_str()), ("Message", "hello \"ä\"")];
        parameters.extend(ATTRIBUTES);
        publish(&endpoint, &parameters).await;
        let got = receive_one(source.as_ref(), LEASE).await;
        assert_eq!(got.undecodable, None);
        assert_eq!(got.message.body, "hello \"ä\"".as_bytes(), "{envelope:?}");
        assert_eq!(got.message.headers.text("kind"), Some("order"), "{envelope:?}");
        let bytes = Some(&HeaderValue::Binary((&b"\0\xff"[..]).into()));
        assert_eq!(got.message.headers.get("bytes"), bytes, "{envelope:?}");
        assert!(got.message.published_at.is_some());
        let has_sns_id = got.message.headers.text("snsMessageId").is_some();
        assert_eq!(has_sns_id, envelope == Envelope::Enveloped);
        ack(source.as_ref(), &got).await;
        assert!(is_empty(source.as_ref()).await);
    }
}

/// Such a message can still be settled.
#[tokio::test]
async fn a_body_without_an_envelope_is_undecodable() {
    let endpoint = common::fauxqs().await;
    let sqs = connect(&endpoint).await;
    let spec = topic_spec("bare", Envelope::Enveloped);
    let source = open(&sqs, &spec).await;
    send(&endpoint, &spec.queue, json!({ "MessageBody": "no envelope" })).await;
    let got = receive_one(source.as_ref(), LEASE).await;
    assert!(got.undecodable.as_deref().is_some_and(|why| why.contains("envelope")));
    assert_eq!(got.message.body, "no envelope");
    ack(source.as_ref(), &got).await;
}

#[tokio::test]
async fn creating_a_subscribed_queue_is_idempotent() {
    let endpoint = common::fauxqs().await;
    let sqs = connect(&endpoint).await;
    for stem in ["twice", "twice.fifo"] {
        let spec = topic_spec(stem, Envelope::Raw);
        open(&sqs, &spec).await;
        open(&sqs, &spec).await;
        let validated = SourceSpec { provision: Provision::Validate, ..spec.clone() };
        let source = open(&sqs, &validated).await;
        let topic = arn(&spec);
        let parameters = [
            ("TopicArn", topic.as_str()),
            ("Message", "once"),
            ("MessageGroupId", "g"),
            ("MessageDeduplicationId", "d"),
        ];
        let fifo = stem.ends_with(".fifo");
        publish(&endpoint, if fifo { &parameters } else { &parameters[..2] }).await;
        ack(source.as_ref(), &receive_one(source.as_ref(), LEASE).await).await;
        assert!(is_empty(source.as_ref()).await, "one subscription, so one message");
    }
}

async fn differences(sqs: &Sqs, spec: SourceSpec) -> Vec<String> {
    match sqs.source(spec).await.err().expect("it differs") {
        ProvisionError::Differs { differences, .. } => {
            differences.iter().map(ToString::to_string).collect()
        }
        other => panic!("{other}"),
    }
}

#[tokio::test]
async fn every_difference_of_topic_and_subscription_is_named() {
    let endpoint = common::fauxqs().await;
    let sqs = connect(&endpoint).await;
    let spec = topic_spec("differs", Envelope::Raw);
    let validate = SourceSpec { provision: Provision::Validate, ..spec.clone() };
    // Only the queue exists.
    let alone = SourceSpec { topic: None, ..spec.clone() };
    open(&sqs, &alone).await;
    let found = differences(&sqs, validate.clone()).await;
    assert!(matches!(found.as_slice(), [one] if one.contains("does not exist")), "{found:?}");
    // The topic exists, but has no subscription and no access to the queue.
    let topic = [("Name", spec.topic.as_deref().expect("a topic"))];
    raw::sns(&endpoint, "CreateTopic", &topic).await.expect("an answer");
    let found = differences(&sqs, validate.clone()).await;
    assert!(
        matches!(found.as_slice(), [policy, subscription]
        if policy.contains("Policy") && subscription.contains("the subscription of queue")),
        "{found:?}"
    );
    // If only the subscription's form differs, it is reported and not changed, even with `Create`.
    open(&sqs, &spec).await;
    for provision in [Provision::Validate, Provision::Create] {
        let other = SourceSpec { envelope: Envelope::Enveloped, provision, ..spec.clone() };
        let found = differences(&sqs, other).await;
        assert!(
            matches!(found.as_slice(), [one] if one.contains("RawMessageDelivery")),
            "{found:?}"
        );
    }
    open(&sqs, &validate).await;
}

#[tokio::test]
async fn a_policy_that_denies_the_topic_is_reported() {
    let endpoint = common::fauxqs().await;
    let (sqs, spec) = (connect(&endpoint).await, topic_spec("denied", Envelope::Raw));
    open(&sqs, &spec).await;

    let statement = |effect| json!({ "Effect": effect, "Principal": "*", "Action": "sqs:*" });
    let policy = json!({ "Statement": [statement("Allow"), statement("Deny")] }).to_string();
    let url = common::url(&endpoint, &spec.queue).await;
    let input = json!({ "QueueUrl": url, "Attributes": { "Policy": policy } });
    common::call_raw(&endpoint, "SetQueueAttributes", input).await;

    let found = differences(&sqs, spec).await;
    assert!(matches!(found.as_slice(), [one] if one.contains("Deny")), "{found:?}");
}

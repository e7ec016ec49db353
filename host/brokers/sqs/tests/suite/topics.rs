//! Queues that are subscribed to SNS topics, and publishing to topics, against the emulator fauxqs.

use std::sync::Arc;

use futures_util::future::try_join_all;
use pumphouse_contract::HeaderValue;
use pumphouse_contract::Outgoing;
use pumphouse_contract::lambda::TYPES_HEADER;
use pumphouse_contract::ports::{PublishError, Source};
use pumphouse_sqs::{Envelope, Provision, ProvisionError, SourceSpec, Sqs};
use pumphouse_test_brokers::raw;
use pumphouse_test_brokers::sqs::SqsProxy;
use pumphouse_test_support::from_handler;
use serde_json::json;

use crate::common::{LEASE, ack, connect, is_empty, outgoing, receive_one, unique};
use crate::fixture::{self, publish, send};

/// Specifies a new queue and a new topic.
fn topic_spec(stem: &str, envelope: Envelope) -> SourceSpec {
    let queue = unique(stem);
    let topic = Some(format!("topic-{queue}"));
    SourceSpec { topic, envelope, ..SourceSpec::new(queue, Provision::Create) }
}

async fn open(sqs: &Sqs, spec: &SourceSpec) -> Arc<dyn Source> {
    sqs.source(spec.clone()).await.expect("a source")
}

fn topic(spec: &SourceSpec) -> &str {
    spec.topic.as_deref().expect("a topic")
}

fn arn(spec: &SourceSpec) -> String {
    fixture::topic_arn(topic(spec))
}

#[tokio::test]
async fn raw_and_enveloped_deliveries_are_decoded_alike() {
    let endpoint = fixture::fauxqs().await;
    let sqs = connect(&endpoint).await;
    for envelope in [Envelope::Raw, Envelope::Enveloped] {
        let spec = topic_spec("fed", envelope);
        let source = open(&sqs, &spec).await;
        assert_eq!(source.topic(), spec.topic.as_deref());
        let attributes = json!({
            "kind": { "DataType": "String", "StringValue": "order" },
            "bytes": { "DataType": "Binary", "BinaryValue": "AP8=" },
        });
        let message = json!({ "MessageBody": "hello \"ä\"", "MessageAttributes": attributes });
        publish(&endpoint, topic(&spec), message).await;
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

/// An undecodable message is still delivered, and can be acknowledged.
#[tokio::test]
async fn a_body_without_an_envelope_is_undecodable() {
    let endpoint = fixture::fauxqs().await;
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
    let endpoint = fixture::fauxqs().await;
    let sqs = connect(&endpoint).await;
    for stem in ["twice", "twice.fifo"] {
        let spec = topic_spec(stem, Envelope::Raw);
        open(&sqs, &spec).await;
        open(&sqs, &spec).await;
        let validated = SourceSpec { provision: Provision::Validate, ..spec.clone() };
        let source = open(&sqs, &validated).await;
        publish(&endpoint, topic(&spec), fixture::new_message(stem, "g", "once")).await;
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
    let endpoint = fixture::fauxqs().await;
    let sqs = connect(&endpoint).await;
    let spec = topic_spec("differs", Envelope::Raw);
    let validate = SourceSpec { provision: Provision::Validate, ..spec.clone() };
    // Only the queue exists.
    let alone = SourceSpec { topic: None, ..spec.clone() };
    open(&sqs, &alone).await;
    let found = differences(&sqs, validate.clone()).await;
    assert!(matches!(found.as_slice(), [one] if one.contains("does not exist")), "{found:?}");
    // The topic exists, but has no subscription and no access to the queue.
    fixture::call_sns(&endpoint, "CreateTopic", &[("Name", topic(&spec))]).await;
    let found = differences(&sqs, validate.clone()).await;
    assert!(
        matches!(found.as_slice(), [policy, subscription]
        if policy.contains("Policy") && subscription.contains("the subscription of queue")),
        "{found:?}"
    );
    // If only the subscription's `RawMessageDelivery` differs, it is reported and not changed, even
    // with `Create`.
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
    let endpoint = fixture::fauxqs().await;
    let (sqs, spec) = (connect(&endpoint).await, topic_spec("denied", Envelope::Raw));
    open(&sqs, &spec).await;

    let statement = |effect| json!({ "Effect": effect, "Principal": "*", "Action": "sqs:*" });
    let policy = json!({ "Statement": [statement("Allow"), statement("Deny")] }).to_string();
    fixture::set_attribute(&endpoint, &spec.queue, "Policy", &policy).await;

    let found = differences(&sqs, spec).await;
    assert!(matches!(found.as_slice(), [one] if one.contains("Deny")), "{found:?}");
}

#[tokio::test]
async fn a_filter_policy_reads_the_headers_of_a_published_message() {
    let endpoint = fixture::fauxqs().await;
    let sqs = connect(&endpoint).await;
    let (topic, queue) = (unique("events"), unique("filtered"));
    let error = sqs.topic_sink(&topic, Provision::Create).await.err().expect("no subscriber yet");
    assert!(error.to_string().contains("has no subscriber"), "{error}");
    fixture::create_queue(&endpoint, &queue, json!({})).await;
    // Unlike SNS, the emulator can't filter by a list, so we only check the list's type below.
    let filter = ("FilterPolicy", r#"{"price": [{"numeric": [">", 100]}]}"#);
    fixture::subscribe(&endpoint, &topic, &queue, filter).await;

    let sink = sqs.topic_sink(&topic, Provision::Create).await.expect("a sink");
    for (body, price) in [("cheap", "99"), ("placed", "250")] {
        let headers = [
            ("price", HeaderValue::Number(price.into())),
            ("tags", r#"["new","gift"]"#.into()),
            (TYPES_HEADER, r#"{"tags":"String.Array"}"#.into()),
        ];
        let message = Outgoing { headers: headers.into_iter().collect(), ..outgoing(body) };
        sink.publish(message).await.expect("published");
    }
    let receive = json!({ "MaxNumberOfMessages": 10, "WaitTimeSeconds": 5 });
    let received = fixture::call(&endpoint, &queue, "ReceiveMessage", receive).await;
    let [message] = &received["Messages"].as_array().expect("messages")[..] else {
        panic!("{received}")
    };
    let envelope: serde_json::Value =
        serde_json::from_str(message["Body"].as_str().unwrap()).unwrap();
    assert_eq!(envelope["Message"], "placed");
    assert_eq!(
        envelope["MessageAttributes"],
        json!({
            "price": { "Type": "Number", "Value": "250" },
            "tags": { "Type": "String.Array", "Value": r#"["new","gift"]"# },
        })
    );
}

#[tokio::test]
async fn concurrent_messages_share_requests_and_a_fifo_topic_drops_repeats() {
    let endpoint = fixture::fauxqs().await;
    let spec = topic_spec("fed.fifo", Envelope::Raw);
    let source = open(&connect(&endpoint).await, &spec).await;
    let proxy = SqsProxy::start(&endpoint).await.expect("a proxy");
    let sqs = connect(&proxy.endpoint()).await;
    let sink = sqs.topic_sink(&arn(&spec), Provision::Validate).await.expect("a sink");

    let messages = (0..20).map(|number| sink.publish(from_handler(number, None)));
    try_join_all(messages).await.expect("published");
    assert_eq!(proxy.count("PublishBatch"), 2);

    sink.publish(from_handler(7, None)).await.expect("published again");
    assert_eq!(raw::sqs_depth(&endpoint, &spec.queue).await.expect("a depth"), 20);
    assert_eq!(receive_one(source.as_ref(), LEASE).await.message.ordering_key, None);
}

#[tokio::test]
async fn p_5_a_message_that_a_topic_or_its_queues_would_refuse_fails_at_the_call() {
    let sqs = connect(&fixture::fauxqs().await).await;
    let spec = topic_spec("limits", Envelope::Raw);
    open(&sqs, &spec).await;
    let sink = sqs.topic_sink(&arn(&spec), Provision::Validate).await.expect("a sink");
    let headers = pumphouse_test_support::numbered_headers(11);

    for (message, problem) in [
        (outgoing(&"x".repeat((256 << 10) + 1)), "limit 262144"),
        (Outgoing { headers, ..outgoing("text") }, "11 attributes, limit 10"),
    ] {
        let error = sink.check(&message).expect_err(problem).to_string();
        assert!(error.contains(problem), "{error}");
    }
}

/// The error must be `Refused`. Any other would make the host wait for the topic, and send the
/// message again forever.
#[tokio::test]
async fn without_a_known_limit_the_topic_refuses_a_large_message() {
    let sqs = connect(&fixture::fauxqs().await).await;
    let spec = topic_spec("large", Envelope::Raw);
    open(&sqs, &spec).await;
    let sink = sqs.topic_sink(&arn(&spec), Provision::Assume).await.expect("a sink");

    let error = sink.publish(outgoing(&"x".repeat(300 << 10))).await.expect_err("too large");
    assert!(matches!(error, PublishError::Refused(..)), "{error}");
}

#[tokio::test]
async fn p_7_a_topic_takes_no_message_while_it_has_no_subscriber() {
    let endpoint = fixture::fauxqs().await;
    let (sqs, spec) = (connect(&endpoint).await, topic_spec("left", Envelope::Raw));
    open(&sqs, &spec).await;
    let sink = sqs.topic_sink(&arn(&spec), Provision::Validate).await.expect("a sink");
    sink.publish(outgoing("before")).await.expect("published");

    let subscription = fixture::subscription_arn(&endpoint, topic(&spec)).await;
    fixture::call_sns(&endpoint, "Unsubscribe", &[("SubscriptionArn", &subscription)]).await;
    let error = sink.publish(outgoing("meanwhile")).await.expect_err("it would be lost");
    assert!(matches!(error, PublishError::Missing(..)), "{error}");

    open(&sqs, &spec).await;
    sink.publish(outgoing("after")).await.expect("published");
    assert_eq!(raw::sqs_depth(&endpoint, &spec.queue).await.expect("a depth"), 2);
}

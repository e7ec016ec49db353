//! Creating and checking queues, against two emulators of SQS: fauxqs and ElasticMQ.

use std::time::Duration;

use pumphouse_sqs::{
    NativeRedrive, Provision, ProvisionError, QueueProperties, SinkSpec, SourceSpec,
};
use pumphouse_test_support::assert_each;
use serde_json::{Value, json};

use crate::common::{self, LEASE, connect, outgoing, receive_one, sink, unique};
use crate::fixture::{self, queue_url, set_attribute};

against_both!(
    a_queue_can_be_configured_by_name_url_or_arn,
    a_redrive_policy_is_created_only_if_configured,
    c_15_an_existing_policy_is_never_changed,
    assume_only_looks_up_the_url,
);

fn native(limit: u32, dead_letter: &str) -> Option<NativeRedrive> {
    Some(NativeRedrive { max_receive_count: limit, dead_letter: dead_letter.into() })
}

async fn attributes(endpoint: &str, queue: &str) -> Value {
    let input = json!({ "AttributeNames": ["All"] });
    fixture::call(endpoint, queue, "GetQueueAttributes", input).await["Attributes"].clone()
}

async fn a_queue_can_be_configured_by_name_url_or_arn(endpoint: &str) {
    let (sqs, queue) = (connect(endpoint).await, unique("spelled"));
    let sink = sink(&sqs, &queue).await;
    let arn = attributes(endpoint, &queue).await["QueueArn"].as_str().expect("an ARN").to_owned();
    for name in [queue.clone(), queue_url(endpoint, &queue), arn] {
        for provision in [Provision::Create, Provision::Validate, Provision::Assume] {
            let source = sqs.source(SourceSpec::new(&name, provision)).await;
            let source = source.unwrap_or_else(|error| panic!("{name}: {error}"));
            sink.publish(outgoing(&name)).await.expect("published");
            let got = receive_one(source.as_ref(), LEASE).await;
            assert_eq!(got.message.body, name);
            common::ack(source.as_ref(), &got).await;
        }
    }
}

/// The host also reads the policy's limit, to warn if it isn't above `max_deliveries` (F-2).
async fn a_redrive_policy_is_created_only_if_configured(endpoint: &str) {
    for stem in ["native", "native.fifo"] {
        let (sqs, queue) = (connect(endpoint).await, unique(stem));
        let dead = unique(stem);
        let plain = SourceSpec::new(&queue, Provision::Create);
        sqs.source(plain.clone()).await.expect("a source");
        assert_eq!(
            sqs.properties(&plain).await.map(|properties| properties.native_limit),
            Ok(None),
            "none is implied"
        );
        let configured = SourceSpec { native: native(5, &dead), ..plain.clone() };
        for _ in 0..2 {
            sqs.source(configured.clone()).await.expect("a source");
        }
        let properties: QueueProperties = sqs.properties(&plain).await.expect("facts");
        assert_eq!(properties.native_limit, Some(5));
        let policy = attributes(endpoint, &queue).await["RedrivePolicy"].to_string();
        assert!(policy.contains(&format!(":{dead}")), "{policy}");
        let validated = SourceSpec { provision: Provision::Validate, ..configured };
        sqs.source(validated).await.expect("a source");
    }
}

async fn c_15_an_existing_policy_is_never_changed(endpoint: &str) {
    let (sqs, queue, dead) = (connect(endpoint).await, unique("found"), unique("found-dead"));
    let configured = |limit| SourceSpec {
        native: native(limit, &dead),
        ..SourceSpec::new(&queue, Provision::Create)
    };
    sqs.source(configured(5)).await.expect("a source");
    let before = attributes(endpoint, &queue).await["RedrivePolicy"].clone();
    let error = sqs.source(configured(7)).await.err().expect("it differs");
    assert!(error.to_string().contains("maxReceiveCount is 5, expected 7"), "{error}");
    assert!(!error.is_retryable());
    // If the configuration describes no redrive policy (`native`), any policy is accepted.
    sqs.source(SourceSpec::new(&queue, Provision::Create)).await.expect("a source");
    assert_eq!(attributes(endpoint, &queue).await["RedrivePolicy"], before);
}

/// Only against fauxqs: ElasticMQ doesn't support retention.
#[tokio::test]
async fn a_missing_queue_or_redrive_policy_is_reported() {
    let endpoint = &fixture::fauxqs().await;
    let (sqs, queue, dead) = (connect(endpoint).await, unique("other"), unique("other-dead"));
    sqs.source(SourceSpec::new(&queue, Provision::Create)).await.expect("a source");
    set_attribute(endpoint, &queue, "MessageRetentionPeriod", "3600").await;
    let properties =
        sqs.properties(&SourceSpec::new(&queue, Provision::Assume)).await.expect("facts");
    assert_eq!(properties.retention, Some(Duration::from_secs(3_600)));
    let configured =
        SourceSpec { native: native(3, &dead), ..SourceSpec::new(&queue, Provision::Validate) };
    let error = sqs.source(configured.clone()).await.err().expect("it differs");
    let ProvisionError::Differs { differences, .. } = &error else { panic!("{error}") };
    let differences: Vec<_> = differences.iter().map(ToString::to_string).collect();
    assert_each(&differences, &[&dead]);
    common::sink(&sqs, &dead).await;
    let error = sqs.source(configured).await.err().expect("it differs");
    let ProvisionError::Differs { differences, .. } = &error else { panic!("{error}") };
    let differences: Vec<_> = differences.iter().map(ToString::to_string).collect();
    assert_each(&differences, &["RedrivePolicy"]);
    let absent = SourceSpec::new(unique("absent"), Provision::Validate);
    let error = sqs.source(absent).await.err().expect("it does not exist");
    assert!(error.to_string().contains("does not exist"), "{error}");
}

async fn assume_only_looks_up_the_url(endpoint: &str) {
    use pumphouse_test_brokers::sqs::SqsProxy;
    let (sqs, queue) = (connect(endpoint).await, unique("assumed"));
    sink(&sqs, &queue).await;
    let proxy = SqsProxy::start(endpoint).await.expect("a proxy");
    let sqs = connect(&proxy.endpoint()).await;
    sqs.source(SourceSpec::new(&queue, Provision::Assume)).await.expect("a source");
    sqs.sink(SinkSpec::new(&queue, Provision::Assume)).await.expect("a sink");
    let by_url = SourceSpec::new(queue_url(endpoint, &queue), Provision::Assume);
    sqs.source(by_url).await.expect("a source");
    let counts: Vec<_> = proxy.counts().into_iter().collect();
    assert_eq!(counts, [("GetQueueUrl".to_owned(), 2)]);
}

#[tokio::test]
async fn a_new_destination_keeps_messages_for_fourteen_days() {
    let endpoint = fixture::fauxqs().await;
    let (sqs, queue) = (connect(&endpoint).await, unique("kept"));
    sink(&sqs, &queue).await;
    assert_eq!(attributes(&endpoint, &queue).await["MessageRetentionPeriod"], "1209600");
    // An existing queue isn't changed.
    set_attribute(&endpoint, &queue, "MessageRetentionPeriod", "3600").await;
    sink(&sqs, &queue).await;
    assert_eq!(attributes(&endpoint, &queue).await["MessageRetentionPeriod"], "3600");
}

#[tokio::test]
async fn an_unavailable_broker_is_retryable() {
    let unreachable = "http://127.0.0.1:9";
    let sqs = connect(unreachable).await;
    for provision in [Provision::Create, Provision::Validate, Provision::Assume] {
        let error =
            sqs.source(SourceSpec::new("orders", provision)).await.err().expect("unavailable");
        assert!(error.is_retryable(), "{error}");
        assert!(!error.to_string().contains("no answer within"), "it timed out: {error}");
        let error = sqs.sink(SinkSpec::new("orders", provision)).await.err().expect("unavailable");
        assert!(error.is_retryable(), "{error}");
        assert!(!error.to_string().contains("no answer within"), "it timed out: {error}");
    }
}

#[tokio::test]
async fn a_sink_notices_a_raised_size_limit() {
    let endpoint = fixture::fauxqs().await;
    let (sqs, queue) = (connect(&endpoint).await, unique("raised"));
    sink(&sqs, &queue).await;
    set_attribute(&endpoint, &queue, "MaximumMessageSize", "1024").await;
    let sink = sink(&sqs, &queue).await;
    let large = || outgoing(&"x".repeat(2_000));
    sink.publish(large()).await.expect_err("too large");

    set_attribute(&endpoint, &queue, "MaximumMessageSize", "4096").await;
    sink.depth().await.expect("a depth");
    sink.publish(large()).await.expect("published");
}

/// Reading the depth also updates the limit, but the host never reads the depth of a queue that a
/// handler publishes to. Such a sink learns of a new limit only when the host checks its queue
/// again.
#[tokio::test]
async fn checking_a_queue_again_updates_the_size_limit_of_its_sinks() {
    let endpoint = fixture::fauxqs().await;
    let (sqs, queue) = (connect(&endpoint).await, unique("changed"));
    let sink = sink(&sqs, &queue).await;

    for (limit, fits) in [("1024", false), ("4096", true)] {
        set_attribute(&endpoint, &queue, "MaximumMessageSize", limit).await;
        sqs.sink(SinkSpec::new(&queue, Provision::Validate)).await.expect("valid");
        assert_eq!(sink.check(&outgoing(&"x".repeat(2_000))).is_ok(), fits, "{limit}");
    }
}

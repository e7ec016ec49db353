//! Helpers for this crate's tests: two emulators of SQS (fauxqs and ElasticMQ), connections to
//! them, and requests that bypass this crate.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Credentials, Provision, SinkSpec, SourceSpec, Sqs, SqsSettings};
pub(crate) use pumphouse_test_brokers::unique;
use pumphouse_test_brokers::{ElasticMq, Fauxqs, raw};
pub(crate) use pumphouse_test_support::{ack, count, outgoing, reject, request, settle};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

/// A lease that doesn't end during a test.
pub(crate) const LEASE: Duration = Duration::from_secs(60);

/// How long to wait for a message that should arrive.
pub(crate) const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs each test against both servers.
macro_rules! against_both {
    ($($case:ident),+ $(,)?) => {
        mod fauxqs {
            $(#[tokio::test] async fn $case() { super::$case(&crate::common::fauxqs().await).await })+
        }
        mod elasticmq {
            $(#[tokio::test] async fn $case() { super::$case(&crate::common::elasticmq().await).await })+
        }
    };
}

/// Starts one fauxqs per test binary.
pub(crate) async fn fauxqs() -> String {
    static SERVER: OnceCell<Fauxqs> = OnceCell::const_new();
    let start = || async { Fauxqs::start().await.expect("fauxqs starts") };
    SERVER.get_or_init(start).await.endpoint()
}

/// Starts one ElasticMQ per test binary.
pub(crate) async fn elasticmq() -> String {
    static SERVER: OnceCell<ElasticMq> = OnceCell::const_new();
    let start = || async { ElasticMq::start().await.expect("ElasticMQ starts") };
    SERVER.get_or_init(start).await.endpoint()
}

pub(crate) fn settings(endpoint: &str) -> SqsSettings {
    SqsSettings {
        region: Some("us-east-1".into()),
        endpoint: Some(endpoint.to_owned()),
        credentials: Some(Credentials::new("test", "test", None, None, "test")),
        ..SqsSettings::default()
    }
}

pub(crate) async fn connect(endpoint: &str) -> Sqs {
    Sqs::connect(settings(endpoint), Arc::new(SystemClock::new())).await.expect("a connection")
}

pub(crate) async fn source(sqs: &Sqs, queue: &str) -> Arc<dyn Source> {
    sqs.source(SourceSpec::new(queue, Provision::Create)).await.expect("a source")
}

pub(crate) async fn sink(sqs: &Sqs, queue: &str) -> Arc<dyn Sink> {
    sqs.sink(SinkSpec::new(queue, Provision::Create)).await.expect("a sink")
}

/// Expects a message soon.
pub(crate) async fn receive_one(source: &dyn Source, lease: Duration) -> Delivery {
    let mut got = source.receive(request(1, ARRIVAL_TIMEOUT, lease)).await.expect("a receive");
    got.pop().expect("a message")
}

/// Whether no message arrives within a second.
pub(crate) async fn is_empty(source: &dyn Source) -> bool {
    source.receive(request(1, Duration::from_secs(1), LEASE)).await.expect("a receive").is_empty()
}

/// Calls the server without this crate, as another program would.
pub(crate) async fn call_raw(endpoint: &str, operation: &str, input: Value) -> Value {
    let response = raw::sqs(endpoint, operation, &input).await.expect("an answer");
    assert!(response.status == 200, "{operation}: {} {}", response.status, response.body);
    response.body
}

pub(crate) async fn url(endpoint: &str, queue: &str) -> String {
    let found = call_raw(endpoint, "GetQueueUrl", json!({ "QueueName": queue })).await;
    found["QueueUrl"].as_str().expect("a URL").to_owned()
}

/// Sends without this crate, as another program would.
pub(crate) async fn send(endpoint: &str, queue: &str, mut message: Value) {
    message["QueueUrl"] = url(endpoint, queue).await.into();
    call_raw(endpoint, "SendMessage", message).await;
}

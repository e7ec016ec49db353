//! Servers, connections and calls of other programs, for the tests of this crate.
#![allow(dead_code, reason = "each test binary uses a part of it")]

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Action, ReceiveRequest, SettleError, Settlement, Sink, Source};
use pumphouse_contract::{Count, Delivery, Outgoing};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Provision, SinkSpec, SourceSpec, Sqs, SqsSettings, StaticCredentials};
pub(crate) use pumphouse_test_brokers::unique;
use pumphouse_test_brokers::{ElasticMq, Fauxqs, raw};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

/// A lease that doesn't end during a test.
pub(crate) const LEASE: Duration = Duration::from_secs(60);

/// How long to wait for a message that should arrive.
pub(crate) const SOON: Duration = Duration::from_secs(5);

/// Runs each test against both servers.
#[macro_export]
macro_rules! against_both {
    ($($case:ident),+ $(,)?) => {
        mod fauxqs {
            $(#[tokio::test] async fn $case() { super::$case(&super::common::fauxqs().await).await })+
        }
        mod elasticmq {
            $(#[tokio::test] async fn $case() { super::$case(&super::common::elasticmq().await).await })+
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
        credentials: Some(StaticCredentials {
            access_key_id: "test".into(),
            secret_access_key: "test".into(),
            session_token: None,
        }),
        ..SqsSettings::new(Arc::new(SystemClock::new()))
    }
}

pub(crate) async fn connect(endpoint: &str) -> Sqs {
    Sqs::connect(settings(endpoint)).await.expect("a connection")
}

pub(crate) async fn source(sqs: &Sqs, queue: &str) -> Arc<dyn Source> {
    sqs.source(SourceSpec::new(queue, Provision::Create)).await.expect("a source")
}

/// A queue that contains rejected copies.
pub(crate) async fn rejected_source(sqs: &Sqs, queue: &str) -> Arc<dyn Source> {
    let spec = SourceSpec { rejected: true, ..SourceSpec::new(queue, Provision::Create) };
    sqs.source(spec).await.expect("a source")
}

pub(crate) async fn sink(sqs: &Sqs, queue: &str) -> Arc<dyn Sink> {
    sqs.sink(SinkSpec::new(queue, Provision::Create)).await.expect("a sink")
}

pub(crate) fn outgoing(body: &str) -> Outgoing {
    Outgoing { body: body.as_bytes().to_vec().into(), ..Outgoing::default() }
}

pub(crate) fn request(max: usize, wait: Duration, lease: Duration) -> ReceiveRequest {
    ReceiveRequest { max, wait, lease }
}

/// Expects a message soon.
pub(crate) async fn one(source: &dyn Source, lease: Duration) -> Delivery {
    let mut got = source.receive(request(1, SOON, lease)).await.expect("a receive");
    got.pop().expect("a message")
}

/// Whether no message arrives within a second.
pub(crate) async fn is_empty(source: &dyn Source) -> bool {
    source.receive(request(1, Duration::from_secs(1), LEASE)).await.expect("a receive").is_empty()
}

pub(crate) async fn settle(
    source: &dyn Source,
    delivery: &Delivery,
    action: Action,
) -> Result<(), SettleError> {
    let settlement = Settlement { receipt: delivery.receipt.clone(), action };
    source.settle(vec![settlement]).await.pop().expect("an answer")
}

pub(crate) async fn ack(source: &dyn Source, delivery: &Delivery) {
    settle(source, delivery, Action::Ack).await.expect("an acknowledgement");
}

pub(crate) async fn release(source: &dyn Source, delivery: &Delivery) {
    settle(source, delivery, Action::Release(Duration::ZERO)).await.expect("a release");
}

pub(crate) fn count(delivery: &Delivery) -> Count {
    delivery.broker_count.count()
}

/// Calls the server without this crate, as another program would.
pub(crate) async fn foreign(endpoint: &str, operation: &str, input: Value) -> Value {
    let answer = raw::sqs(endpoint, operation, &input).await.expect("an answer");
    assert!(answer.status == 200, "{operation}: {} {}", answer.status, answer.body);
    answer.body
}

pub(crate) async fn url(endpoint: &str, queue: &str) -> String {
    let found = foreign(endpoint, "GetQueueUrl", json!({ "QueueName": queue })).await;
    found["QueueUrl"].as_str().expect("a URL").to_owned()
}

/// Sends without this crate, as another program would.
pub(crate) async fn send(endpoint: &str, queue: &str, mut message: Value) {
    message["QueueUrl"] = url(endpoint, queue).await.into();
    foreign(endpoint, "SendMessage", message).await;
}

//! Helpers that use this crate's client. `fixture` has the servers, and requests that bypass this
//! crate.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Credentials, Provision, SinkSpec, SourceSpec, Sqs, SqsSettings};
pub(crate) use pumphouse_test_brokers::unique;
pub(crate) use pumphouse_test_support::{ack, count, outgoing, reject, request, settle};

use crate::fixture::REGION;

/// A lease that doesn't end during a test.
pub(crate) const LEASE: Duration = Duration::from_secs(60);

/// How long to wait for a message that should arrive.
pub(crate) const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs each test against both servers.
macro_rules! against_both {
    ($($case:ident),+ $(,)?) => {
        mod fauxqs {
            $(#[tokio::test] async fn $case() { super::$case(&crate::fixture::fauxqs().await).await })+
        }
        mod elasticmq {
            $(#[tokio::test] async fn $case() { super::$case(&crate::fixture::elasticmq().await).await })+
        }
    };
}

pub(crate) fn settings(endpoint: &str) -> SqsSettings {
    SqsSettings {
        region: Some(REGION.into()),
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

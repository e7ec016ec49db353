//! Helpers for sending and reading test messages.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Sink, Source};
use pumphouse_rocketmq::{Kind, Provision, Rocketmq, SinkSpec, SourceSpec};
use pumphouse_test_brokers::{Received, RocketMq};

pub(crate) use crate::shared::{
    ARRIVAL_TIMEOUT, connect, one_broker as server, receive_one, settings, start_server, unique,
};
pub(crate) use pumphouse_test_support::{ack, keyed, outgoing, reject, reject_message};

/// A topic and a group with the same name.
pub(crate) fn spec(name: &str, kind: Kind) -> SourceSpec {
    SourceSpec { kind, queues: 4, ..SourceSpec::new(name, name, Provision::Create) }
}

pub(crate) async fn open(rocketmq: &Rocketmq, spec: SourceSpec) -> Arc<dyn Source> {
    rocketmq.source(spec).await.expect("a source")
}

pub(crate) async fn sink(rocketmq: &Rocketmq, name: &str, kind: Kind) -> Arc<dyn Sink> {
    let spec = SinkSpec { kind, queues: 4, ..SinkSpec::new(name, Provision::Create) };
    rocketmq.sink(spec).await.expect("a sink")
}

/// A sink whose topic is neither created nor checked.
pub(crate) async fn unchecked_sink(rocketmq: &Rocketmq, name: &str, kind: Kind) -> Arc<dyn Sink> {
    let spec = SinkSpec { kind, ..SinkSpec::new(name, Provision::Assume) };
    rocketmq.sink(spec).await.expect("a sink")
}

/// Reads messages with RocketMQ's own client.
pub(crate) async fn read_with_java_client(
    server: &RocketMq,
    topic: &str,
    count: u32,
) -> Vec<Received> {
    let group = unique("foreign");
    server.create_group(&group, false).await.expect("a group");
    let got = server.java_client().receive(topic, &group, count, Duration::from_secs(60)).await;
    let got = got.expect("messages");
    assert_eq!(got.len(), count as usize, "{got:#?}");
    got
}

/// Bytes that can't be compressed.
pub(crate) fn random_bytes(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    rand::fill(bytes.as_mut_slice());
    bytes
}

//! Compares a host with a hand-written consumer at forwarding: each message's body is published to
//! another queue.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_runtime::{Brokers, EmbeddedBroker};

use super::comparison::{Comparison, turn_size};
use super::host::RunningHost;
use super::network::add_delay;
use super::plain::{Concurrency, PlainConsumer, PlainHandler};
use super::queue::{EmbeddedQueue, Keyed, Queue, Received};
use super::sqs_queue::SqsQueue;
use crate::host::HostSpec;
use crate::options::Options;
use crate::report::Row;
use crate::sqs::Server;

const COMPONENT: &str = "forward.wasm";

const SQS_MESSAGES: usize = 3_000;
const SQS_CONCURRENCY: Concurrency = Concurrency { loops: 8, batch_size: 10 };

const EMBEDDED_MESSAGES: usize = 8_000;
/// 128 messages at a time, which is a tenant's default limit.
const EMBEDDED_CONCURRENCY: Concurrency = Concurrency { loops: 2, batch_size: 64 };

pub(super) async fn on_sqs(folder: &Path, delay: Duration, options: &Options) -> Result<Vec<Row>> {
    let mut server = Server::start().await?;
    server.address = add_delay(&server.address, delay).await?;

    let route = SqsQueue::route(&server, "host").await?;
    let spec = HostSpec {
        folder,
        brokers: Server::brokers(),
        source: route.input.endpoint(),
        concurrency: SQS_CONCURRENCY.total(),
        settings: server.settings(),
    };
    let host = RunningHost::start(spec, COMPONENT, route).await?;
    let route = SqsQueue::route(&server, "plain").await?;

    let comparison = Comparison {
        name: "forwarding, SQS".to_owned(),
        delay,
        server: Some("broker"),
        host,
        plain: Arc::new(PlainConsumer { route, handler: Forward, concurrency: SQS_CONCURRENCY }),
    };
    comparison.run(options, || new_messages(turn_size(options, SQS_MESSAGES))).await
}

pub(super) async fn on_embedded(
    folder: &Path,
    broker: &EmbeddedQueues,
    options: &Options,
) -> Result<Vec<Row>> {
    let concurrency = EMBEDDED_CONCURRENCY;
    let route = EmbeddedQueue::route(broker, "host").await?;
    let spec = HostSpec {
        folder,
        brokers: Brokers::new().with(EmbeddedBroker::sharing(broker.clone())),
        source: route.input.endpoint(),
        concurrency: concurrency.total(),
        settings: String::new(),
    };
    let host = RunningHost::start(spec, COMPONENT, route).await?;
    let route = EmbeddedQueue::route(broker, "plain").await?;

    let comparison = Comparison {
        name: "forwarding, embedded broker".to_owned(),
        delay: Duration::ZERO,
        server: None,
        host,
        plain: Arc::new(PlainConsumer { route, handler: Forward, concurrency }),
    };
    comparison.run(options, || new_messages(turn_size(options, EMBEDDED_MESSAGES))).await
}

/// Creates messages with random keys. Each body repeats its key to fill 256 bytes.
fn new_messages(count: usize) -> Vec<Keyed> {
    let keys = (0..count).map(|_| format!("{:032x}", rand::random::<u128>()));
    keys.map(|key| Keyed { body: key.repeat(8), key }).collect()
}

struct Forward;

impl PlainHandler for Forward {
    async fn handle(&self, batch: Vec<Received>) -> Result<Vec<Keyed>> {
        let event = |Received { id, message }| Keyed { key: id, body: message.body };
        Ok(batch.into_iter().map(event).collect())
    }
}

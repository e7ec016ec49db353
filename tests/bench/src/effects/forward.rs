//! Forwarding: each message's body is published to another queue.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_runtime::{Brokers, EmbeddedBroker};
use pumphouse_sqs::SqsBroker;

use super::comparison::{Comparison, turn_size};
use super::host::HostSpec;
use super::network::add_delay;
use super::plain::{Concurrency, PlainConsumer, PlainHandler};
use super::queue::{EmbeddedQueue, Keyed, Received};
use super::sqs_queue::SqsQueue;
use crate::options::Options;
use crate::report::Line;
use crate::sqs::Server;

const COMPONENT: &str = "forward.wasm";

const SQS_MESSAGES: usize = 3_000;
const SQS_CONCURRENCY: Concurrency = Concurrency { loops: 8, batch_size: 10 };

const EMBEDDED_MESSAGES: usize = 8_000;
/// As much as a tenant may use by default.
const EMBEDDED_CONCURRENCY: Concurrency = Concurrency { loops: 2, batch_size: 64 };

pub(super) async fn on_sqs(folder: &Path, delay: Duration, options: &Options) -> Result<Vec<Line>> {
    let mut server = Server::start().await?;
    server.address = add_delay(&server.address, delay).await?;
    let settings = server.settings();
    let (region, endpoint) =
        (settings.region.unwrap_or_default(), settings.endpoint.unwrap_or_default());
    let broker = SqsBroker { credentials: settings.credentials };

    let host = HostSpec {
        folder,
        brokers: Brokers::new().with(EmbeddedBroker::default()).with(broker),
        component: COMPONENT,
        route: SqsQueue::route(&server, "host").await?,
        concurrency: SQS_CONCURRENCY.total(),
        settings: format!(r#"sqs = {{ region = "{region}", endpoint = "{endpoint}" }}"#),
    };
    let route = SqsQueue::route(&server, "plain").await?;

    let comparison = Comparison {
        name: "forwarding, SQS",
        delay,
        server: Some("broker"),
        host: host.start().await?,
        plain: Arc::new(PlainConsumer { route, handler: Forward, concurrency: SQS_CONCURRENCY }),
    };
    comparison.run(options, || new_messages(turn_size(options, SQS_MESSAGES))).await
}

pub(super) async fn on_embedded(
    folder: &Path,
    broker: &EmbeddedQueues,
    options: &Options,
) -> Result<Vec<Line>> {
    let concurrency = EMBEDDED_CONCURRENCY;
    let host = HostSpec {
        folder,
        brokers: Brokers::new().with(EmbeddedBroker::sharing(broker.clone())),
        component: COMPONENT,
        route: EmbeddedQueue::route(broker, "host").await?,
        concurrency: concurrency.total(),
        settings: String::new(),
    };
    let route = EmbeddedQueue::route(broker, "plain").await?;

    let comparison = Comparison {
        name: "forwarding, embedded broker",
        delay: Duration::ZERO,
        server: None,
        host: host.start().await?,
        plain: Arc::new(PlainConsumer { route, handler: Forward, concurrency }),
    };
    comparison.run(options, || new_messages(turn_size(options, EMBEDDED_MESSAGES))).await
}

/// The bodies differ, and have 256 bytes.
fn new_messages(count: usize) -> Vec<Keyed> {
    let keys = (0..count).map(|_| format!("{:032x}", rand::random::<u128>()));
    keys.map(|key| Keyed { body: key.repeat(8), key }).collect()
}

struct Forward;

impl PlainHandler for Forward {
    async fn handle(&self, Received { id, message }: Received) -> Result<Keyed> {
        Ok(Keyed { key: id, body: message.body })
    }
}

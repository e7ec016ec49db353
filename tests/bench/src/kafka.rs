//! Compares a host on Kafka with a plain loop of rdkafka.

use std::hint::black_box;

use anyhow::Result;
use pumphouse_kafka::KafkaBroker;
use pumphouse_test_brokers::{Kafka, KafkaRecord};
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::{ClientConfig, Message};
use serde_json::json;
use tempfile::TempDir;

use crate::guests;
use crate::host::{self, HostSpec};
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

/// So many messages that the time to join the consumer group hardly affects the result.
const MESSAGES: usize = 50_000;
const KEYS: usize = 1_000;
const CONCURRENCY: usize = 200;
/// With batches, a subscription's default concurrency is four batches. This size makes that equal
/// to [`CONCURRENCY`].
const BATCH_SIZE: usize = 50;

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let fixture = Fixture::start(options).await?;
        let run_turn = async |turn: Turn| match turn.is_host() {
            true => fixture.run_host(turn, None).await,
            false => consume(&fixture.server, &group_of(turn), fixture.messages).await,
        };
        take_turns("Kafka", options, run_turn).await
    })
}

/// Compares a host that has batches with one that hasn't.
pub(crate) fn run_batches(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(async {
        let fixture = Fixture::start(options).await?;
        let run_turn =
            async |turn: Turn| fixture.run_host(turn, turn.is_host().then_some(BATCH_SIZE)).await;
        take_turns("Kafka, batches against single calls", options, run_turn).await
    })
}

/// Each turn uses a new consumer group, so that all turns can read the same records.
fn group_of(turn: Turn) -> String {
    format!("turn-{turn}")
}

/// A Kafka server with a filled topic.
struct Fixture {
    server: Kafka,
    folder: TempDir,
    messages: usize,
}

impl Fixture {
    async fn start(options: &Options) -> Result<Self> {
        let (server, messages) = (Kafka::start().await?, options.scaled(MESSAGES));
        fill(&server, messages).await?;
        Ok(Self { server, folder: host::create_folder()?, messages })
    }

    async fn run_host(&self, turn: Turn, batch_size: Option<usize>) -> Result<Sample> {
        let (component, batch) = match batch_size {
            Some(size) => (guests::EMPTY_BATCH, format!("subscriptions.work.batch.size = {size}")),
            None => (guests::EMPTY, String::new()),
        };
        let (group, address, timeout) =
            (group_of(turn), self.server.address(), Kafka::SESSION_TIMEOUT);
        let host = HostSpec {
            folder: self.folder.path(),
            brokers: host::brokers().with(KafkaBroker),
            source: format!(
                "{{ kafka = {{ topic = 'orders', group = '{group}', start = 'earliest' }} }}"
            ),
            concurrency: CONCURRENCY,
            settings: format!(
                "kafka = {{ bootstrap_servers = ['{address}'], {timeout} }}\n{batch}"
            ),
        };
        host.consume_with(component, self.messages).await
    }
}

async fn fill(server: &Kafka, messages: usize) -> Result<()> {
    let (name, value) = message::HEADER;
    let records = Vec::from_iter((0..messages).map(|number| KafkaRecord {
        headers: [(name.to_owned(), Some(value.to_owned()))].into(),
        ..KafkaRecord::new(&(number % KEYS).to_string(), &message::text())
    }));

    server.create_topic("orders", 1, json!({})).await?;
    for batch in records.chunks(KEYS) {
        server.send("orders", batch).await?;
    }
    Ok(())
}

/// The usual consumer: it handles one record after another, and commits every five seconds.
async fn consume(server: &Kafka, group: &str, messages: usize) -> Result<Sample> {
    let consumer: StreamConsumer = ClientConfig::new()
        .set("bootstrap.servers", server.address())
        .set("group.id", group)
        .set("group.protocol", "consumer")
        .set("auto.offset.reset", "earliest")
        .create()?;

    let consumer = async move {
        consumer.subscribe(&["orders"])?;
        for _ in 0..messages {
            black_box(consumer.recv().await?.payload());
        }
        Ok(consumer.commit_consumer_state(CommitMode::Sync)?)
    };
    time_callers([consumer].into_iter(), messages).await
}

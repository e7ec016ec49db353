//! Compares a host on Kafka with a plain loop of rdkafka.

use std::hint::black_box;

use anyhow::Result;
use pumphouse_kafka::KafkaBroker;
use pumphouse_test_brokers::{Kafka, KafkaRecord};
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::{ClientConfig, Message};
use serde_json::json;

use crate::host::{self, HostSpec};
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::options::Options;
use crate::report::Row;
use crate::runtime;
use crate::turns::{Turn, take_turns};

/// So many that joining the group hardly counts.
const MESSAGES: usize = 50_000;
const KEYS: usize = 1_000;
const CONCURRENCY: usize = 200;

pub(crate) fn run(options: &Options) -> Result<Vec<Row>> {
    runtime::block_on(compare(options))
}

async fn compare(options: &Options) -> Result<Vec<Row>> {
    let (server, folder) = (Kafka::start().await?, host::create_folder()?);
    let messages = options.scaled(MESSAGES);
    fill(&server, messages).await?;

    // Each turn is a new group that reads the same partition.
    let run_turn = async |turn: Turn| {
        let group = format!("turn-{turn}");
        if !turn.is_host() {
            return consume(&server, &group, messages).await;
        }

        let (address, timeout) = (server.address(), Kafka::SESSION_TIMEOUT);
        let host = HostSpec {
            folder: folder.path(),
            brokers: host::brokers().with(KafkaBroker),
            source: format!(
                "{{ kafka = {{ topic = 'orders', group = '{group}', start = 'earliest' }} }}"
            ),
            concurrency: CONCURRENCY,
            settings: format!("kafka = {{ bootstrap_servers = ['{address}'], {timeout} }}"),
        };
        host.consume(messages).await
    };
    take_turns("Kafka", options, run_turn).await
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

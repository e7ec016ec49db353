//! Compares the pump on Kafka with a plain loop of rdkafka. The requests are the commits.

use std::hint::black_box;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use pumphouse_broker_common::{Broker, Brokers, ConnectContext};
use pumphouse_contract::ports::Source;
use pumphouse_kafka::KafkaBroker;
use pumphouse_test_brokers::{Kafka, KafkaRecord};
use rdkafka::consumer::{CommitMode, Consumer, StreamConsumer};
use rdkafka::{ClientConfig, Message};
use serde_json::json;

use crate::counting_source::CountingSource;
use crate::measure::{Sample, time_callers};
use crate::message;
use crate::native::Native;
use crate::options::Options;
use crate::pump_run::PumpRun;
use crate::report::Line;
use crate::runtime::{self, clock};
use crate::turns::{Side, turns};

const ROUNDS: usize = 10;
/// So many that joining the group hardly counts.
const MESSAGES: usize = 50_000;
const KEYS: usize = 1_000;
const CONCURRENCY: usize = 200;

pub(crate) fn run(options: &Options) -> Result<Vec<Line>> {
    runtime::block_on(async {
        let (server, messages) = (Kafka::start().await?, options.scaled(MESSAGES));
        fill(&server, messages).await?;
        let (mut plain, mut pumped) = (Side::default(), Side::default());

        // Each turn is a new group that reads the same partition.
        for turn in turns(options.scaled(ROUNDS)) {
            let (group, commits_before) = (format!("turn-{turn}"), count_commits(&server).await);
            let (side, sample) = if turn.is_pump() {
                let (source, handler) =
                    (CountingSource::new(open_source(&server, &group).await?), Arc::new(Native));
                let run =
                    PumpRun { source, handler, clock: clock(), concurrency: CONCURRENCY, messages };
                (&mut pumped, run.run().await?)
            } else {
                (&mut plain, consume(&server, &group, messages).await?)
            };
            side.add(turn, sample, count_commits(&server).await - commits_before, messages);
        }
        Ok(pumped.compare_with("kafka, native", "plain", &plain))
    })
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

/// Each commit is a record in Kafka's own topic, and so are a few changes of each group. That topic
/// doesn't exist before the first group.
async fn count_commits(server: &Kafka) -> usize {
    server.lag("__consumer_offsets", "nobody").await.unwrap_or(0) as usize
}

async fn open_source(server: &Kafka, group: &str) -> Result<Arc<dyn Source>> {
    let text = format!(
        "kafka = {{ bootstrap_servers = ['{}'], {} }}\n\
         tenants.a.handlers.a.component = 'a.wasm'\n\
         [subscriptions.a]\nhandler = 'a/a'\n\
         source.kafka = {{ topic = 'orders', group = '{group}', start = 'earliest' }}",
        server.address(),
        Kafka::SESSION_TIMEOUT
    );
    let loaded = pumphouse_config::parse(
        &text,
        Path::new("pumphouse.toml"),
        &Brokers::new().with(KafkaBroker),
    );
    let mut config = loaded.map_err(|errors| anyhow!("{errors}"))?.config;
    let source = config.subscriptions.pop().context("no subscription")?.source;

    let context = ConnectContext { clock: clock(), state_directory: "".into() };
    let connection = KafkaBroker.connect(&source.endpoint.connection, &context).await?;
    Ok(connection.open_source(&source).await?.source)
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

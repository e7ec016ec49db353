//! Adapts Apache Kafka to the conformance suite, with both protocols for consumer groups. Each
//! topic has one partition.
//!
//! A subscription's consumer group has the name of its topic. When a test case reads a topic
//! itself, it uses that group for the source, and the group of the host's redrive jobs for a
//! destination.

mod samples;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use parking_lot::Mutex;
use pumphouse_broker_common::{Broker, Brokers, ConnectContext, Connection, SourceConfig};
use pumphouse_conformance::{
    Backend, Configuration, QueueNames, QueueOptions, RawMessage, Role, Sample, Suite, async_trait,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_kafka::KafkaBroker;
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::Kafka;
use serde_json::json;
use tokio::sync::OnceCell;
use tokio::time::sleep;

const CONSUMER: Configuration =
    Configuration { max_headers: 1_000, reports_depth: true, ..Configuration::new("Kafka") };
const CLASSIC: Configuration = Configuration { name: "Kafka classic", ..CONSUMER };

pub(crate) const CONFIGURATIONS: &[Configuration] = &[CONSUMER, CLASSIC];

static SERVER: OnceCell<Kafka> = OnceCell::const_new();

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add(configuration, move || async move {
        Ok(Box::new(Topics {
            server: SERVER.get_or_try_init(Kafka::start).await?,
            protocol: if configuration == CLASSIC { "classic" } else { "consumer" },
            sources: Mutex::default(),
            connection: OnceCell::new(),
        }) as Box<dyn Backend>)
    });
}

struct Topics {
    server: &'static Kafka,
    protocol: &'static str,
    /// The topics that have the role of a source.
    sources: Mutex<BTreeSet<String>>,
    connection: OnceCell<Arc<dyn Connection>>,
}

fn source_key(topic: &str) -> String {
    format!("source.kafka = {{ topic = '{topic}', group = '{topic}', start = 'earliest' }}")
}

/// Returns the number of waiting messages. Retries for a minute, because a server that has just
/// started may answer too late on a busy machine.
async fn count(sink: &dyn Sink) -> Result<u64> {
    let start = Instant::now();
    loop {
        match sink.depth().await {
            Err(_) if start.elapsed() < Duration::from_mins(1) => {
                sleep(Duration::from_secs(1)).await
            }
            result => return result?.messages.context("no depth"),
        }
    }
}

impl Topics {
    /// Returns the test case's own connection, and two configurations for reading the topic: first
    /// as a subscription's source, then as a dead-letter destination.
    async fn open(&self, topic: &str) -> Result<(&dyn Connection, [SourceConfig; 2])> {
        let parse = |source: &str, dead_letter: &str| {
            let text = format!(
                "[kafka]\n{}\n[tenants.a.handlers.a]\ncomponent = 'a.wasm'\n\
                 [subscriptions.a]\nhandler = 'a/a'\n{}\ndead_letter = {}",
                self.section_keys(),
                source_key(source),
                self.sink_value(dead_letter)
            );
            let loaded = pumphouse_config::parse(
                &text,
                Path::new("a.toml"),
                &Brokers::new().with(KafkaBroker),
            );
            let mut config = loaded.map_err(|errors| anyhow!("{errors}"))?.config;
            config.subscriptions.pop().context("no subscription")
        };
        let source = parse(topic, "other")?.source;
        let destination = parse("other", topic)?.dead_letter.context("no destination")?.reader;

        let context = ConnectContext {
            clock: Arc::new(SystemClock::new()),
            state_directory: "".into(),
            message_memory: Default::default(),
        };
        let connect = || KafkaBroker.connect(&source.endpoint.connection, &context);
        Ok((&**self.connection.get_or_try_init(connect).await?, [source, destination]))
    }
}

#[async_trait]
impl Backend for Topics {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(KafkaBroker)
    }

    fn section_keys(&self) -> String {
        format!(
            "bootstrap_servers = ['{}']\nprovision = 'assume'\ngroup_protocol = '{}'\n{}",
            self.server.address(),
            self.protocol,
            Kafka::SESSION_TIMEOUT
        )
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        source_key(&names.of(role))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ kafka.topic = '{queue}' }}")
    }

    async fn create(&self, names: &QueueNames, _: QueueOptions) -> Result<()> {
        self.sources.lock().insert(names.of(Role::Source));
        for role in [Role::Source, Role::DeadLetter, Role::Invalid] {
            self.create_queue(&names.of(role)).await?;
        }
        Ok(())
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        Ok(self.server.create_topic(queue, 1, json!({})).await?)
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        Ok(self.server.call(json!({ "do": "exists", "topic": queue })).await?)
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let (connection, [source, destination]) = self.open(queue).await?;
        let is_source = self.sources.lock().contains(queue);
        let opening = if is_source {
            connection.open_source(&source)
        } else {
            connection.open_reader(&destination)
        };
        Ok(opening.await?.source)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let (connection, [source, destination]) = self.open(queue).await?;
        let is_source = self.sources.lock().contains(queue);
        Ok(connection
            .open_sink(if is_source { &source.endpoint } else { &destination.endpoint })
            .await?)
    }

    /// A topic is read either by a subscription or by redrive jobs, which use different consumer
    /// groups. So this counts the waiting messages of both groups, and takes the lower number.
    async fn depth(&self, queue: &str) -> Result<u64> {
        let (connection, readers) = self.open(queue).await?;
        let mut depth = u64::MAX;
        for reader in readers {
            let sink = connection.open_sink(&reader.endpoint).await?;
            depth = depth.min(count(&*sink).await?);
        }
        Ok(depth)
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        samples::send(self.server, &names.of(Role::Source)).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        samples::read(self.server, &names.of(Role::Source), count).await
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let record = self.server.read(queue).await?.pop().context("no record")?;
        Ok(Some(RawMessage {
            metadata: record.text_headers(),
            body: record.value.context("no body")?,
        }))
    }

    /// Deletes this test's consumer groups. Before a redrive through the source, the host looks for
    /// other readers, and would otherwise have to inspect hundreds of old groups.
    async fn close(&self) {
        let sources = self.sources.lock().clone();
        for source in sources {
            let prefix = source.trim_end_matches("source");
            let _ = self.server.run(json!({ "do": "forget", "group": prefix })).await;
        }
    }

    /// Returns `None`, because Kafka's responses contain no delivery count.
    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }
}

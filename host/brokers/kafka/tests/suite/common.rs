//! The shared server, and a subscription that is opened as a host would open it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{Broker, Brokers, ConnectContext, Connection, OpenError, OpenSource};
use pumphouse_config::Subscription;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{ReceiveError, Sink, Source};
use pumphouse_contract::{Clock, Delivery};
use pumphouse_kafka::KafkaBroker;
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::{Kafka, KafkaRecord, TcpProxy, unique};
use pumphouse_test_support::{eventually_some, request};
use serde_json::json;
use tokio::sync::OnceCell;

pub(crate) const LEASE: Duration = Duration::from_secs(600);
pub(crate) const SECOND: Duration = Duration::from_secs(1);
pub(crate) const PROTOCOLS: [&str; 2] = ["consumer", "classic"];
/// Two keys that Java's client puts into different partitions, if the topic has two.
pub(crate) const KEYS: [&str; 2] = ["a", "d"];

pub(crate) async fn server() -> &'static Kafka {
    static SERVER: OnceCell<Kafka> = OnceCell::const_new();
    SERVER.get_or_init(|| async { Kafka::start().await.unwrap() }).await
}

/// The configuration of a test. Its group has the name of its topic. Dead letters go to
/// `TOPIC-dead`, and events to `TOPIC-events`.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) topic: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) provision: &'static str,
    pub(crate) protocol: &'static str,
    pub(crate) start: &'static str,
    pub(crate) session: &'static str,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) section: String,
    pub(crate) memory: MessageMemory,
}

impl Setup {
    /// Chooses a new name for the topic, but creates nothing on the server.
    pub(crate) fn new(server: &Kafka) -> Self {
        Self {
            topic: unique("orders"),
            addresses: server.addresses(),
            provision: "create",
            protocol: "consumer",
            start: "earliest",
            session: Kafka::SESSION_TIMEOUT,
            clock: Arc::new(SystemClock::new()),
            section: String::new(),
            memory: MessageMemory::default(),
        }
    }

    /// Creates the source's topic on the shared server, as another program would.
    pub(crate) async fn with_partitions(partitions: u32) -> Self {
        let setup = Self::new(server().await);
        server().await.create_topic(&setup.topic, partitions, json!({})).await.unwrap();
        setup
    }

    pub(crate) async fn with_proxy(&self) -> (Self, TcpProxy) {
        let proxy = server().await.proxies().await.unwrap().remove(0);
        (Self { addresses: vec![proxy.address()], ..self.clone() }, proxy)
    }

    /// Sends pairs of a key and a body with Java's client. Returns the messages' ids.
    pub(crate) async fn send(&self, records: &[(&str, &str)]) -> Vec<String> {
        let records = Vec::from_iter(records.iter().map(|(key, body)| KafkaRecord::new(key, body)));
        server().await.send(&self.topic, &records).await.unwrap()
    }

    pub(crate) async fn members(&self) -> Vec<String> {
        server().await.call(json!({ "do": "members", "group": self.topic })).await.unwrap()
    }

    pub(crate) async fn wait_for_members(&self, count: usize) {
        let has_count = async || (self.members().await.len() == count).then_some(());
        eventually_some(&format!("{count} members"), has_count).await;
    }

    pub(crate) async fn wait_for_lag(&self, lag: u64) {
        let server = server().await;
        let has_lag =
            async || (server.lag(&self.topic, &self.topic).await.ok()? == lag).then_some(());
        eventually_some(&format!("a lag of {lag}"), has_lag).await;
    }

    pub(crate) async fn try_connect(&self) -> Result<Host, OpenError> {
        let Self { topic, addresses, provision, protocol, start, session, clock, section, .. } =
            self;
        // On this server, that protocol is the default.
        let protocol = match *protocol {
            "consumer" => String::new(),
            other => format!("group_protocol = '{other}'"),
        };
        let text = format!(
            "[kafka]\nbootstrap_servers = {addresses:?}\nprovision = '{provision}'\n\
             {protocol}\n{session}\n{section}\n\
             [tenants.acme.handlers.work]\ncomponent = 'work.wasm'\n\
             grants.publish.events.kafka.topic = '{topic}-events'\n\
             [subscriptions.orders]\nhandler = 'acme/work'\n\
             source.kafka = {{ topic = '{topic}', group = '{topic}', start = '{start}' }}\n\
             dead_letter.kafka.topic = '{topic}-dead'"
        );
        let loaded =
            pumphouse_config::parse(&text, Path::new("a.toml"), &Brokers::new().with(KafkaBroker));
        let subscription =
            loaded.unwrap_or_else(|errors| panic!("{errors}")).config.subscriptions.remove(0);

        let context = ConnectContext {
            clock: clock.clone(),
            state_directory: "".into(),
            message_memory: self.memory.clone(),
        };
        let connection =
            KafkaBroker.connect(&subscription.source.endpoint.connection, &context).await?;
        Ok(Host { connection, subscription })
    }

    pub(crate) async fn connect(&self) -> Host {
        self.try_connect().await.unwrap()
    }

    /// The source of a new host. It joins the group at its first receive.
    pub(crate) async fn source(&self) -> Arc<dyn Source> {
        self.connect().await.source().await
    }
}

pub(crate) struct Host {
    pub(crate) connection: Arc<dyn Connection>,
    pub(crate) subscription: Subscription,
}

/// Calls `open` again after a retryable error, as a host would. A busy server may answer too late.
pub(crate) async fn open<T>(open: impl AsyncFn() -> Result<T, OpenError>) -> Result<T, OpenError> {
    let attempt = async || match open().await {
        Err(error) if error.is_retryable => None,
        result => Some(result),
    };
    eventually_some("an answer", attempt).await
}

impl Host {
    pub(crate) async fn try_source(&self) -> Result<OpenSource, OpenError> {
        open(async || self.connection.open_source(&self.subscription.source).await).await
    }

    pub(crate) async fn source(&self) -> Arc<dyn Source> {
        self.try_source().await.unwrap().source
    }

    /// A sink that publishes to the source's topic.
    pub(crate) async fn sink(&self) -> Arc<dyn Sink> {
        self.connection
            .open_sink(self.subscription.source.publisher.as_ref().unwrap())
            .await
            .unwrap()
    }

    pub(crate) async fn dead_letter_sink(&self) -> Result<Arc<dyn Sink>, OpenError> {
        let endpoint = &self.subscription.dead_letter.as_ref().unwrap().endpoint;
        open(async || self.connection.open_sink(endpoint).await).await
    }

    pub(crate) async fn dead_letter_reader(&self) -> Arc<dyn Source> {
        let reader = &self.subscription.dead_letter.as_ref().unwrap().reader;
        open(async || self.connection.open_reader(reader).await).await.unwrap().source
    }

    pub(crate) async fn event_sink(&self) -> Result<Arc<dyn Sink>, OpenError> {
        let endpoint = &self.subscription.bindings[0].publishes_to["events"];
        open(async || self.connection.open_sink(endpoint).await).await
    }
}

pub(crate) async fn depth(sink: &dyn Sink) -> u64 {
    eventually_some("the depth", async || sink.depth().await.ok()?.messages).await
}

/// Waits a second for records.
pub(crate) async fn poll(source: &dyn Source, max: usize) -> Result<Vec<Delivery>, ReceiveError> {
    source.receive(request(max, SECOND, LEASE)).await
}

/// Waits for this many records, also through an outage.
pub(crate) async fn take(source: &dyn Source, count: usize) -> Vec<Delivery> {
    let mut deliveries = Vec::new();
    eventually_some(&format!("{count} records"), async || {
        deliveries.extend(poll(source, count - deliveries.len()).await.ok()?);
        (deliveries.len() == count).then_some(())
    })
    .await;
    deliveries
}

pub(crate) async fn next(source: &dyn Source) -> Delivery {
    take(source, 1).await.remove(0)
}

/// Waits until the source has joined its group, and checks that it has no record.
pub(crate) async fn assert_idle(source: &dyn Source) {
    let deliveries = eventually_some("an answer", async || poll(source, 1).await.ok()).await;
    assert!(deliveries.is_empty(), "{deliveries:?}");
}

/// Waits until a receive fails with this text.
pub(crate) async fn wait_for_error(source: &dyn Source, text: &str) -> ReceiveError {
    let says = |error: &ReceiveError| error.to_string().contains(text);
    eventually_some(text, async || poll(source, 1).await.err().filter(says)).await
}

#[track_caller]
pub(crate) fn assert_says(error: &impl ToString, text: &str) {
    let error = error.to_string();
    assert!(error.contains(text), "{error:?} doesn't say {text:?}");
}

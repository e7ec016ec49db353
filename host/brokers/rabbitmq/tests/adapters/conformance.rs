//! Adapts RabbitMQ 4 to the conformance suite, with quorum queues and classic queues.
//!
//! Hosts reach the server through the trial's own proxy, which can cut their connections. The case
//! itself uses its queues without the proxy.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use parking_lot::Mutex;
use pumphouse_broker_common::{
    Broker, Brokers, ConnectContext, Connection, OpenSource, SourceConfig,
};
use pumphouse_conformance::{
    Backend, Configuration, DeliveryLimit, QueueNames, QueueOptions, QueueSettings, RawMessage,
    Role, Sample, Suite, async_trait,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_rabbitmq::RabbitmqBroker;
use pumphouse_test_brokers::{RabbitMq, TcpProxy};
use serde_json::json;
use tokio::sync::OnceCell;

const QUORUM: Configuration = Configuration {
    max_headers: 1_000,
    delivery_limit: DeliveryLimit::Moves,
    leases_expire: false,
    reports_depth: true,
    ..Configuration::new("RabbitMQ quorum")
};
const CLASSIC: Configuration = Configuration {
    name: "RabbitMQ classic",
    delivery_limit: DeliveryLimit::None,
    has_optional_counter: true,
    republishes: true,
    ..QUORUM
};

pub(crate) const CONFIGURATIONS: &[Configuration] = &[QUORUM, CLASSIC];

static SERVER: OnceCell<RabbitMq> = OnceCell::const_new();

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add(configuration, move || Rabbitmq::connect(configuration == CLASSIC));
}

struct Rabbitmq {
    server: &'static RabbitMq,
    is_classic: bool,
    proxy: TcpProxy,
    /// The options of the sources, by queue.
    options: Mutex<BTreeMap<String, QueueOptions>>,
    direct: OnceCell<Arc<dyn Connection>>,
    /// The publisher of each queue. It is kept for reuse, because each has its own connection.
    sinks: Mutex<BTreeMap<String, Arc<dyn Sink>>>,
}

impl Rabbitmq {
    async fn connect(is_classic: bool) -> Result<Box<dyn Backend>> {
        let server = SERVER.get_or_try_init(RabbitMq::start).await?;
        Ok(Box::new(Self {
            server,
            is_classic,
            proxy: TcpProxy::start(&server.address()).await?,
            options: Mutex::default(),
            direct: OnceCell::new(),
            sinks: Mutex::default(),
        }))
    }

    fn source_key(&self, queue: &str) -> String {
        let options = self.options.lock().get(queue).copied().unwrap_or_default();
        let kind = if self.is_classic { "classic" } else { "quorum" };
        let republish = self.is_classic && !options.without_counter;
        let is_unlimited = !self.is_classic && options.native.is_none();
        let limit = if is_unlimited { "\nnative.delivery_limit = -1" } else { "" };
        format!(
            "source.rabbitmq = {{ queue = '{queue}', kind = '{kind}', republish = {republish} }}{limit}"
        )
    }

    /// Returns a connection that bypasses the proxy, and the configuration of this queue as a
    /// source.
    async fn direct(&self, queue: &str) -> Result<(&dyn Connection, SourceConfig)> {
        let text = format!(
            "rabbitmq = {{ addresses = ['{}'], provision = 'assume' }}\n\
             tenants.a.handlers.a.component = 'a.wasm'\n\
             [subscriptions.a]\nhandler = 'a/a'\n{}",
            self.server.address(),
            self.source_key(queue)
        );
        let (broker, path) = (RabbitmqBroker::default(), Path::new("pumphouse.toml"));
        let loaded = pumphouse_config::parse(&text, path, &Brokers::new().with(broker.clone()));
        let mut config = loaded.map_err(|errors| anyhow!("{errors}"))?.config;
        let source = config.subscriptions.pop().context("no subscription")?.source;

        let context = ConnectContext {
            clock: Arc::new(SystemClock::new()),
            state_directory: "".into(),
            message_memory: Default::default(),
        };
        let connect = || broker.connect(&source.endpoint.connection, &context);
        Ok((&**self.direct.get_or_try_init(connect).await?, source))
    }

    /// Calls a function of `samples.py`.
    async fn run_client(&self, call: &str) -> Result<Vec<Sample>> {
        let code = format!("{}\nprint(json.dumps({call}))", include_str!("samples.py"));
        Ok(serde_json::from_str(&self.server.pika(&code).await?)?)
    }

    async fn open(&self, queue: &str) -> Result<OpenSource> {
        let (connection, source) = self.direct(queue).await?;
        Ok(connection.open_source(&source).await?)
    }
}

#[async_trait]
impl Backend for Rabbitmq {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(RabbitmqBroker::default())
    }

    fn section_keys(&self) -> String {
        format!("addresses = ['{}']\nprovision = 'assume'", self.proxy.address())
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        self.source_key(&names.of(role))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ rabbitmq.queue = '{queue}' }}")
    }

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        let source = names.of(Role::Source);
        self.options.lock().insert(source.clone(), options);
        for role in [Role::DeadLetter, Role::Invalid] {
            self.create_queue(&names.of(role)).await?;
        }
        let (Some(deliveries), false) = (options.native, self.is_classic) else {
            return self.create_queue(&source).await;
        };

        self.create_queue(&names.of(Role::Native)).await?;
        let arguments = json!({
            "x-delivery-limit": deliveries - 1,
            "x-dead-letter-exchange": "",
            "x-dead-letter-routing-key": names.of(Role::Native),
        });
        Ok(self.server.create_queue(&source, &arguments).await?)
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        let arguments = if self.is_classic {
            json!({ "x-queue-type": "classic" })
        } else if self.options.lock().contains_key(queue) {
            json!({ "x-delivery-limit": -1 })
        } else {
            // The host can't see policies here, so it reads dead letters only from a queue that
            // has a dead-letter exchange.
            let dropped = format!("{queue}.dropped");
            json!({ "x-delivery-limit": -1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dropped })
        };
        Ok(self.server.create_queue(queue, &arguments).await?)
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        let exists = format!("rabbit_amqqueue:exists(control:queue(<<{queue:?}>>))");
        Ok(self.server.eval(&exists).await?.parse()?)
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.open(queue).await?.source)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let (connection, source) = self.direct(queue).await?;
        let sink = connection.open_sink(&source.publisher.context("no publisher")?).await?;
        Ok(self.sinks.lock().entry(queue.to_owned()).or_insert(sink).clone())
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        self.run_client(&format!("send({:?})", names.of(Role::Source))).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        self.run_client(&format!("read({:?}, {count})", names.of(Role::Source))).await
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        Ok(self.server.depth(queue).await?)
    }

    async fn end_leases(&self) {
        self.proxy.network().disconnect().await;
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        let native_limit = self.open(&names.of(Role::Source)).await?.info.native_limit;
        Ok(QueueSettings { native_limit, ..QueueSettings::default() })
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let code = format!(
            "_, properties, body = channel.basic_get('{queue}', auto_ack=True)\n\
             print(json.dumps([body.decode(), {{k: str(v) for k, v in properties.headers.items()}}]))"
        );
        let (body, metadata) = serde_json::from_str(&self.server.pika(&code).await?)?;
        Ok(Some(RawMessage { body, metadata }))
    }

    /// Returns `None`. The source decodes the count together with the rest of the message, so there
    /// is no separate step to measure.
    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }
}

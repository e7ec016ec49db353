//! The shared server, and a subscription that is opened as a host would open it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{Broker, Brokers, ConnectContext, Connection, OpenError, OpenSource};
use pumphouse_config::Subscription;
use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{ReceiveError, Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_rabbitmq::RabbitmqBroker;
use pumphouse_test_brokers::{RabbitMq, TcpProxy, unique};
use pumphouse_test_support::{eventually_some, outgoing, request};
use serde_json::{Value, json};
use tokio::sync::{OnceCell, RwLock, RwLockReadGuard, RwLockWriteGuard};

pub(crate) const LEASE: Duration = Duration::from_secs(60);
pub(crate) const CLASSIC: &str =
    "source.rabbitmq.kind = 'classic'\nsource.rabbitmq.republish = true";

async fn lock() -> &'static RwLock<RabbitMq> {
    static SERVER: OnceCell<RwLock<RabbitMq>> = OnceCell::const_new();
    SERVER
        .get_or_init(|| async { RwLock::new(RabbitMq::start_with_management().await.unwrap()) })
        .await
}

pub(crate) async fn server() -> RwLockReadGuard<'static, RabbitMq> {
    lock().await.read().await
}

/// Waits until no other test uses the server. For a test that disturbs the whole server.
pub(crate) async fn server_alone() -> RwLockWriteGuard<'static, RabbitMq> {
    lock().await.write().await
}

/// The configuration of a test. In its TOML snippets, `QUEUE` stands for the name of its queue.
#[derive(Clone)]
pub(crate) struct Setup {
    pub(crate) queue: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) provision: &'static str,
    /// More TOML for the section `[rabbitmq]`.
    pub(crate) section: String,
    /// More TOML for the subscription.
    pub(crate) keys: String,
    /// The value for `native.delivery_limit`, by which an operator tells the host the queue's
    /// limit. Ignored if `keys` sets anything in `native`.
    pub(crate) stated_limit: Option<i64>,
    pub(crate) has_dead_letter: bool,
    /// Where the handler may publish.
    pub(crate) events: &'static str,
    pub(crate) broker: RabbitmqBroker,
}

impl Setup {
    /// A setup with a new queue name. `keys` is TOML for the subscription, whose dead letters go to
    /// `QUEUE-dead`.
    pub(crate) fn new(server: &RabbitMq, keys: &str) -> Self {
        Self {
            queue: unique("orders"),
            addresses: vec![server.address()],
            provision: "create",
            section: String::new(),
            keys: keys.to_owned(),
            stated_limit: None,
            has_dead_letter: true,
            events: "exchange = 'QUEUE-events', routing_key = 'a.b'",
            broker: RabbitmqBroker::default(),
        }
    }

    /// Creates the queue with these arguments, as another program would. If the queue's delivery
    /// limit drops messages, sets `stated_limit` to that limit.
    pub(crate) async fn existing(server: &RabbitMq, arguments: Value, keys: &str) -> Self {
        let drops =
            arguments["x-queue-type"] != "classic" && arguments["x-dead-letter-exchange"].is_null();
        let limit = arguments.get("x-delivery-limit").map_or(Some(20), Value::as_i64);
        let stated_limit = if drops { limit } else { None };
        let setup = Self { stated_limit, ..Self::new(server, keys) };
        server.create_queue(&setup.queue, &arguments).await.unwrap();
        setup
    }

    pub(crate) async fn with_default_limit(server: &RabbitMq, keys: &str) -> Self {
        Self::existing(server, json!({}), keys).await
    }

    pub(crate) async fn add_proxy(&mut self) -> TcpProxy {
        let proxy = TcpProxy::start(&self.addresses[0]).await.unwrap();
        self.addresses = vec![proxy.address()];
        proxy
    }

    pub(crate) async fn connect(&self) -> Host {
        let Self {
            queue,
            addresses,
            provision,
            section,
            keys,
            has_dead_letter,
            events,
            broker,
            ..
        } = self;
        let native = match self.stated_limit {
            Some(limit) if !keys.contains("native") => format!("native.delivery_limit = {limit}"),
            _ => String::new(),
        };
        let dead_letter =
            if *has_dead_letter { "dead_letter.rabbitmq.queue = 'QUEUE-dead'" } else { "" };
        let text = format!(
            "[rabbitmq]\naddresses = {addresses:?}\nprovision = '{provision}'\n{section}\n\
             [tenants.acme.handlers.work]\ncomponent = 'work.wasm'\n\
             grants.publish.events.rabbitmq = {{ {events} }}\n\
             [subscriptions.orders]\nhandler = 'acme/work'\n\
             source.rabbitmq.queue = 'QUEUE'\n{dead_letter}\n{native}\n{keys}"
        );
        let brokers = Brokers::new().with(broker.clone());
        let loaded =
            pumphouse_config::parse(&text.replace("QUEUE", queue), Path::new("a.toml"), &brokers);
        let subscription =
            loaded.unwrap_or_else(|errors| panic!("{errors}")).config.subscriptions.remove(0);

        let context = ConnectContext {
            clock: Arc::new(SystemClock::new()),
            state_directory: "".into(),
            message_memory: Default::default(),
        };
        let connection = broker.connect(&subscription.source.endpoint.connection, &context).await;
        Host { connection: connection.unwrap(), subscription }
    }
}

pub(crate) struct Host {
    pub(crate) connection: Arc<dyn Connection>,
    pub(crate) subscription: Subscription,
}

impl Host {
    pub(crate) async fn try_source(&self) -> Result<OpenSource, OpenError> {
        self.connection.open_source(&self.subscription.source).await
    }

    pub(crate) async fn source(&self) -> Arc<dyn Source> {
        self.try_source().await.unwrap().source
    }

    pub(crate) async fn source_error(&self) -> OpenError {
        self.try_source().await.err().expect("an error")
    }

    /// Opens a sink that publishes to the source's queue.
    pub(crate) async fn sink(&self) -> Arc<dyn Sink> {
        self.connection
            .open_sink(self.subscription.source.publisher.as_ref().unwrap())
            .await
            .unwrap()
    }

    pub(crate) async fn send(&self, bodies: &[&str]) {
        let sink = self.sink().await;
        for body in bodies {
            sink.publish(outgoing(body)).await.unwrap();
        }
    }

    pub(crate) async fn dead_letter_sink(&self) -> Result<Arc<dyn Sink>, OpenError> {
        self.connection.open_sink(&self.subscription.dead_letter.as_ref().unwrap().endpoint).await
    }

    pub(crate) async fn source_warnings(&self) -> String {
        let info = self.connection.validate_source(&self.subscription.source).await;
        format!("{:?}", info.unwrap().warnings)
    }

    pub(crate) async fn dead_letter_warnings(&self) -> String {
        self.dead_letter_sink().await.unwrap();
        let sink = &self.subscription.dead_letter.as_ref().unwrap().endpoint;
        format!("{:?}", self.connection.validate_sink(sink).await.unwrap().warnings)
    }

    pub(crate) async fn dead_letter_reader(&self) -> Result<OpenSource, OpenError> {
        self.connection.open_reader(&self.subscription.dead_letter.as_ref().unwrap().reader).await
    }

    pub(crate) async fn event_sink(&self) -> Result<Arc<dyn Sink>, OpenError> {
        self.connection.open_sink(&self.subscription.bindings[0].publishes_to["events"]).await
    }
}

/// Receives up to `max` messages, without waiting for new ones.
pub(crate) async fn poll(source: &dyn Source, max: usize) -> Result<Vec<Delivery>, ReceiveError> {
    source.receive(request(max, Duration::ZERO, LEASE)).await
}

/// Waits for the next message. Retries after errors, so it also works across an outage.
pub(crate) async fn next(source: &dyn Source) -> Delivery {
    let request = request(1, Duration::from_secs(1), LEASE);
    eventually_some("a message", async || source.receive(request).await.ok()?.pop()).await
}

pub(crate) async fn wait_for_depth(server: &RabbitMq, queue: &str, messages: u64) {
    let has_depth = async || (server.depth(queue).await.ok()? == messages).then_some(());
    eventually_some(&format!("{messages} messages in {queue}"), has_depth).await;
}

#[track_caller]
pub(crate) fn assert_says(error: &impl ToString, text: &str) {
    let error = error.to_string();
    assert!(error.contains(text), "{error:?} doesn't say {text:?}");
}

//! The trait that each kind of broker implements, and the list of brokers that a program supports.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::BoxFuture;
use pumphouse_reader::{Code, Problem, Report, Table};

use crate::{
    BrokerInfo, ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, Section,
    SinkConfig, SourceConfig,
};

/// A kind of broker. It reads its keys of the configuration, and connects. Below, `KEY` stands for
/// the broker's name in the configuration, such as `sqs`.
///
/// The `read_` methods do no I/O. The host learns which keys are valid by watching which ones these
/// methods read, and lists them in its errors. For that, it also calls the methods for tables that
/// the file doesn't have. An implementation must therefore read every key, and not return at the
/// first missing one.
pub trait Broker: Send + Sync {
    /// Describes the broker.
    fn info(&self) -> BrokerInfo;

    /// Reads the section of one connection. The host reads `provision` and `connections` itself.
    fn read_section(&self, _section: &Table<'_>) -> Section {
        Section::default()
    }

    /// Reads `source.KEY`. `None` if it's missing or wrong.
    fn read_source(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<SourceConfig>;

    /// Reads `dead_letter.KEY` or `invalid_message.KEY` of a subscription. The last argument is
    /// that subscription's source, which may be on another broker. By default, a destination is
    /// configured with the same keys as a source.
    fn read_sink(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
        _source: Option<&SourceConfig>,
    ) -> Option<SinkConfig> {
        let reader = self.read_source(keys, connection)?;
        Some(SinkConfig { endpoint: reader.endpoint.clone(), reader, has_custom_reader: false })
    }

    /// Reads `grants.publish.NAME.KEY` of a handler. By default, it is configured with the same
    /// keys as `dead_letter`.
    fn read_publish_grant(
        &self,
        keys: &Table<'_>,
        connection: &Arc<ConnectionConfig>,
    ) -> Option<Endpoint> {
        Some(self.read_sink(keys, connection, None)?.endpoint)
    }

    /// Reads the table `native`, which describes the broker's own dead-letter policy, and adds the
    /// policy to the source. `source` is `None` unless the table exists and the source is on this
    /// broker. By default, the broker has no such policy.
    fn read_native(&self, native: &Table<'_>, source: Option<&mut SourceConfig>) {
        if source.is_some() {
            let message = format!("`{}` has no native dead-letter policy", self.info().key);
            native.table_error(Problem::new(Code::Unsupported, message));
        }
    }

    /// Checks the broker's rules that involve several keys or subscriptions, and fills in the
    /// settings that depend on them. Gets all subscriptions, also those on other brokers.
    fn review(&self, _subscriptions: &mut [SubscriptionView<'_>], _report: &Report<'_>) {}

    /// Creates a connection when a subscription first needs it. After an error, the subscription
    /// waits and the host tries again.
    ///
    /// # Errors
    /// The settings or the credentials can't be used.
    fn connect<'a>(
        &'a self,
        config: &'a ConnectionConfig,
        context: &'a ConnectContext,
    ) -> BoxFuture<'a, Result<Arc<dyn Connection>, OpenError>>;
}

/// A subscription as [`Broker::review`] sees it.
#[derive(Debug)]
pub struct SubscriptionView<'a> {
    /// The path of its table, such as `subscriptions.orders`.
    pub path: String,
    /// Its source.
    pub source: &'a mut SourceConfig,
    /// Its destinations for rejected messages, each with its key in the file, such as
    /// `dead_letter`.
    pub sinks: Vec<(&'static str, &'a SinkConfig)>,
    /// Whether it has `dead_letter = "discard"`.
    pub discards: bool,
    /// Where its handlers may publish, each with the path of its table.
    pub publishes_to: Vec<(String, &'a Endpoint)>,
    /// The maximum number of messages that are handled concurrently.
    pub concurrency: usize,
    /// The lease that its handlers need if leases can be renewed. `None` if the configuration
    /// doesn't define one of the handlers.
    pub lease: Option<Duration>,
    /// The number of deliveries after which the host or the broker stops retrying a message.
    pub delivery_limit: Option<u32>,
    /// The number of its handlers.
    pub handlers: usize,
    /// Whether it recognizes duplicates by their message id.
    pub deduplicates_by_id: bool,
}

/// The brokers that a configuration can use.
#[derive(Clone, Default)]
pub struct Brokers(Vec<Arc<dyn Broker>>);

impl Brokers {
    /// An empty list.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a broker. It replaces one with the same key.
    pub fn add(&mut self, broker: impl Broker + 'static) {
        let key = broker.info().key;
        self.0.retain(|other| other.info().key != key);
        self.0.push(Arc::new(broker));
    }

    /// Like [`add`](Self::add), for chaining.
    #[must_use]
    pub fn with(mut self, broker: impl Broker + 'static) -> Self {
        self.add(broker);
        self
    }

    /// The broker with this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Arc<dyn Broker>> {
        self.iter().find(|broker| broker.info().key == key)
    }

    /// All brokers, in the order in which they were added.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn Broker>> {
        self.0.iter()
    }

    /// Their keys in the configuration.
    #[must_use]
    pub fn keys(&self) -> Vec<&'static str> {
        self.iter().map(|broker| broker.info().key).collect()
    }
}

impl fmt::Debug for Brokers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.keys().fmt(f)
    }
}

impl PartialEq for Brokers {
    fn eq(&self, other: &Self) -> bool {
        self.keys() == other.keys()
    }
}

impl Eq for Brokers {}

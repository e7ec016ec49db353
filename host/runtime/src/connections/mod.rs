//! The connections to brokers. They open the sources and destinations of subscriptions.

pub(crate) mod backlog;
mod bookmark;
pub(crate) mod databases;
pub(crate) mod inspect;
mod lazy;
pub(crate) mod notes;
pub(crate) mod open;
mod position;
mod shared;
mod store_queues;
mod tenant_sink;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use pumphouse_broker_common::{
    ConnectContext, Connection, ConnectionConfig, Endpoint, OpenError, OpenSource, SinkConfig,
    SourceConfig, SourceInfo,
};
use pumphouse_config::{Binding, Config, Subscription};
use pumphouse_contract::Clock;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{Depth, Queues, Sink, Source};
use pumphouse_embedded::EmbeddedBroker;
use pumphouse_pump::{Sinks, SystemClock};
use pumphouse_store::Store;
use pumphouse_store::bookmarks::Bookmarks;
use tokio::sync::OnceCell;

use backlog::{Backlog, BacklogConnection};
use bookmark::StoredBookmark;
use inspect::SinkAnswers;
use lazy::LazyConnection;
pub(crate) use shared::SharedSinks;
use store_queues::StoreConnection;
use tenant_sink::TenantSink;

use crate::error::name_handler_if_several;

/// The open destinations of a handler, by their names in `grants.publish`.
pub(crate) type GrantedSinks = BTreeMap<Arc<str>, Arc<dyn Sink>>;

/// The open source and destinations of a subscription.
pub(crate) struct Endpoints {
    pub(crate) source: Arc<dyn Source>,
    pub(crate) broker_info: SourceInfo,
    pub(crate) sinks: Sinks,
    /// The destinations of its handlers, in the order of the bindings.
    pub(crate) publishes_to: Vec<GrantedSinks>,
    /// The queue to which the broker's own (*native*) dead-letter policy moves messages. The host
    /// only measures the number of messages in this queue (S-7).
    pub(crate) native_queue: Option<Arc<dyn Sink>>,
}

/// The connections of one configuration. Each connection is created when something first needs it,
/// so a connection that fails affects only the subscriptions that use it.
#[derive(Clone)]
pub struct Connections {
    configured: Arc<[Arc<LazyConnection>]>,
    /// The queues in the store. `None` without a host.
    store: Option<Arc<StoreConnection>>,
    /// `None` without a host.
    bookmarks: Option<Arc<dyn Bookmarks>>,
    context: ConnectContext,
    sink_answers: Arc<SinkAnswers>,
    /// Set in the connections of a tenant on a plan.
    tenant: Option<Arc<PlanTenant>>,
}

struct PlanTenant {
    name: String,
    backlog: Arc<BacklogConnection>,
    /// The headers in which shared subscriptions look for a tenant's name.
    headers: Vec<String>,
}

impl Connections {
    /// Prepares the connections without a host, to publish messages. Don't use these connections
    /// for embedded queues, because only the host can open the embedded broker's files.
    #[must_use]
    pub fn new(config: &Config) -> Self {
        Self::with_clock(config, Arc::new(SystemClock::new()))
    }

    fn with_clock(config: &Config, clock: Arc<dyn Clock>) -> Self {
        let context = ConnectContext {
            clock,
            state_directory: config.host.state.clone(),
            message_memory: MessageMemory::new(pumphouse_sandbox::host_memory()),
        };
        Self {
            configured: reuse_or_create(config, &[]),
            store: None,
            bookmarks: None,
            context,
            sink_answers: Arc::default(),
            tenant: None,
        }
    }

    /// The limit on the memory that the received messages of all subscriptions take together. A
    /// reload keeps the same limit.
    pub(crate) fn message_memory(&self) -> &MessageMemory {
        &self.context.message_memory
    }

    /// Prepares the connections of a host, and opens the embedded broker if it's needed.
    pub(crate) async fn open(config: &Config, clock: &Arc<dyn Clock>) -> Result<Self, OpenError> {
        let connections = Self::with_clock(config, clock.clone());
        connections.open_embedded(config).await?;
        Ok(connections)
    }

    /// Adds the queues and the bookmarks in the host's store.
    pub(crate) fn with_store(self, store: &Store, config: &Config) -> Self {
        let queues = StoreConnection::new(store.queues.clone(), self.context.clock.clone());
        queues.activate(config);
        Self { store: Some(Arc::new(queues)), bookmarks: Some(store.bookmarks.clone()), ..self }
    }

    /// Adds the backlog of a tenant on a plan. `config` is that of the file.
    pub(crate) fn for_tenant(&self, config: &Config, name: &str, backlog: Backlog) -> Self {
        let tenant = PlanTenant {
            name: name.to_owned(),
            backlog: Arc::new(BacklogConnection(Arc::new(backlog))),
            headers: config.shared_subscriptions().map(|(_, it)| it.header.clone()).collect(),
        };
        Self { tenant: Some(Arc::new(tenant)), ..self.clone() }
    }

    /// Prepares the connections for a new configuration. Reuses each connection whose section in
    /// the configuration file is unchanged.
    pub(crate) async fn reopen(&self, config: &Config) -> Result<Self, OpenError> {
        let connections = Self {
            configured: reuse_or_create(config, &self.configured),
            store: self.store.clone(),
            bookmarks: self.bookmarks.clone(),
            context: self.context.clone(),
            sink_answers: Arc::default(),
            tenant: None,
        };
        connections.open_embedded(config).await?;
        Ok(connections)
    }

    async fn open_embedded(&self, config: &Config) -> Result<(), OpenError> {
        let Some(lazy) = self.embedded() else { return Ok(()) };
        let mut endpoints = config.subscriptions.iter().flat_map(Subscription::endpoints);
        let is_used = endpoints.any(|endpoint| endpoint.connection.is_embedded());

        // Also open an embedded broker that no subscription uses, if its directory exists. An
        // earlier configuration may have left messages there, which the host must report.
        if is_used || EmbeddedBroker::directory(&self.context.state_directory).exists() {
            lazy.connect(&self.context).await?;
        }
        Ok(())
    }

    /// Call this when a reload has made `config` the active configuration.
    pub(crate) fn activate(&self, config: &Config) {
        self.store.iter().for_each(|store| store.activate(config));
    }

    /// Drops the connections that `new` doesn't share.
    pub(crate) fn release_unused(&self, new: &Self) {
        for lazy in self.configured.iter() {
            if !new.configured.iter().any(|other| Arc::ptr_eq(lazy, other)) {
                lazy.release();
            }
        }
    }

    /// Closes all connections. Call this after the last message is settled. Closing is needed
    /// because some brokers' clients run their own threads.
    pub async fn close(&self) {
        let connections: Vec<_> = self.configured.iter().filter_map(|lazy| lazy.get()).collect();
        join_all(connections.iter().map(|connection| connection.close())).await;
    }

    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, OpenError> {
        if let (Some(tenant), true) = (&self.tenant, endpoint.connection.is_backlog()) {
            return Ok(tenant.backlog.clone());
        }
        match (self.find(endpoint), &self.store) {
            (Some(lazy), _) => lazy.connect(&self.context).await,
            (None, Some(store)) if endpoint.connection.is_store() => Ok(store.clone()),
            (None, _) => {
                Err(OpenError::fatal(format!("the connection of {endpoint} is not configured")))
            }
        }
    }

    fn find(&self, endpoint: &Endpoint) -> Option<&Arc<LazyConnection>> {
        self.configured.iter().find(|lazy| is_same(&lazy.config, &endpoint.connection))
    }

    fn embedded(&self) -> Option<&Arc<LazyConnection>> {
        self.configured.iter().find(|lazy| lazy.config.is_embedded())
    }

    /// The embedded queues, for the admin interface.
    pub(crate) fn queues(&self) -> Option<Arc<dyn Queues>> {
        self.embedded()?.get()?.queues()
    }

    /// Whether the embedded broker has stopped after a disk error.
    pub(crate) fn has_embedded_failed(&self) -> bool {
        let connection = self.embedded().and_then(|lazy| lazy.get());
        connection.is_some_and(|connection| connection.has_failed())
    }

    /// The number of messages in each embedded queue.
    pub(crate) fn embedded_depths(&self) -> BTreeMap<String, u64> {
        let connection = self.embedded().and_then(|lazy| lazy.get());
        connection.map(|connection| connection.depths()).unwrap_or_default()
    }

    /// Like [`Self::embedded_depths`], for one queue.
    pub(crate) fn embedded_depth(&self, queue: &str) -> Option<u64> {
        self.embedded()?.get()?.depth_of(queue)
    }

    /// Asks the broker for the number of messages in a source's queue.
    pub(crate) async fn depth(&self, source: &SourceConfig) -> Option<u64> {
        self.depth_with_sink(source, &OnceCell::new()).await?.messages
    }

    /// Like [`Self::depth`]. The request goes through a sink that publishes to the source. This
    /// method caches that sink in `sink`, so that later calls needn't open it again.
    pub(crate) async fn depth_with_sink(
        &self,
        source: &SourceConfig,
        sink: &OnceCell<Arc<dyn Sink>>,
    ) -> Option<Depth> {
        let _permit = match self.find(&source.endpoint) {
            Some(lazy) => Some(lazy.depth_requests.acquire().await.ok()?),
            None => None,
        };
        sink.get_or_try_init(|| self.publisher(source)).await.ok()?.depth().await.ok()
    }

    /// Whether the broker's own dead-letter policy moves a source's messages to a destination.
    pub(crate) async fn moves_messages(&self, source: &SourceConfig, to: &Endpoint) -> bool {
        let Ok(connection) = self.connect(&source.endpoint).await else { return false };
        connection.moves_messages(source, to).await
    }

    /// Asks the broker for another subscription or consumer group of a source's topic.
    pub(crate) async fn other_reader(
        &self,
        source: &SourceConfig,
    ) -> Result<Option<String>, OpenError> {
        Ok(self.connect(&source.endpoint).await?.other_reader(source).await?)
    }

    /// Opens a sink that publishes to a source.
    ///
    /// # Errors
    ///
    /// Fails if the source's topic is unknown, or if its connection can't be created.
    pub async fn publisher(&self, source: &SourceConfig) -> Result<Arc<dyn Sink>, OpenError> {
        let Some(publisher) = &source.publisher else {
            let (name, key) = (&source.endpoint.name, source.endpoint.broker().key);
            return Err(OpenError::fatal(format!(
                "the topic of subscription {name} is unknown: set source.{key}.topic"
            )));
        };
        self.open_sink(publisher).await
    }

    /// Opens a destination of rejected messages as a source, so that a job can read its dead
    /// letters.
    pub(crate) async fn open_dead_letters(
        &self,
        reader: &SourceConfig,
    ) -> Result<Arc<dyn Source>, OpenError> {
        let opened = self.connect(&reader.endpoint).await?.open_reader(reader).await;
        let opened = opened.map_err(|error| error.with_connection(&reader.endpoint.connection))?;
        if opened.info.native_limit.is_some() {
            return Err(OpenError::fatal(
                "it has a dead-letter policy itself, so reading it could move its messages away; remove that policy",
            ));
        }
        Ok(opened.source)
    }

    /// Provisions and opens a subscription's source and destinations.
    pub(crate) async fn open_endpoints(
        &self,
        subscription: &Subscription,
        shared: &SharedSinks,
    ) -> Result<Endpoints, OpenError> {
        let Subscription { source, dead_letter, invalid_message, .. } = subscription;
        let OpenSource { source, mut info } = self.open_source(source).await?;
        info.counts_deliveries = Some(source.capabilities().count_advances);

        // The broker's own route for rejected messages takes the place of the store (C-12).
        let is_routed = subscription.uses_store_queue() && info.routes_rejections_to.is_some();
        let dead_letter = self.share_sink(endpoint(dead_letter), shared).await?;
        let (dead_letter, fallback) =
            if is_routed { (None, dead_letter) } else { (dead_letter, None) };
        let invalid_message = self.share_sink(endpoint(invalid_message), shared).await?;
        let sinks = Sinks { dead_letter, invalid_message, fallback, ..Sinks::default() };

        let mut publishes_to = Vec::new();
        for binding in &subscription.bindings {
            let sinks = self.open_granted_sinks(binding, shared).await;
            publishes_to.push(sinks.map_err(|error| OpenError {
                message: name_handler_if_several(subscription, &binding.handler, &error.message),
                ..error
            })?);
        }

        let native_queue = match self.share_sink(native_queue(subscription, &info), shared).await {
            Err(OpenError { is_retryable: false, message: problem }) => {
                tracing::warn!(
                    subscription = subscription.name,
                    problem,
                    "queue of the redrive policy not monitored"
                );
                None
            }
            result => result?,
        };
        Ok(Endpoints { source, broker_info: info, sinks, publishes_to, native_queue })
    }

    async fn open_granted_sinks(
        &self,
        binding: &Binding,
        shared: &SharedSinks,
    ) -> Result<GrantedSinks, OpenError> {
        let mut sinks = GrantedSinks::new();
        for (name, destination) in &binding.publishes_to {
            let sink = shared.get_or_open(destination, Box::pin(self.open_sink(destination))).await;
            let sink = sink.map_err(|error| OpenError {
                message: format!("grants.publish.{name}: {}", error.message),
                ..error
            })?;
            let sink = match self.tenant.as_deref() {
                Some(PlanTenant { name, headers, .. }) => {
                    Arc::new(TenantSink { sink, tenant: name.clone(), headers: headers.clone() })
                }
                None => sink,
            };
            sinks.insert(name.as_str().into(), sink);
        }
        Ok(sinks)
    }

    async fn share_sink(
        &self,
        sink: Option<&Endpoint>,
        shared: &SharedSinks,
    ) -> Result<Option<Arc<dyn Sink>>, OpenError> {
        let Some(sink) = sink else { return Ok(None) };
        shared.get_or_open(sink, Box::pin(self.open_sink(sink))).await.map(Some)
    }

    async fn open_source(&self, source: &SourceConfig) -> Result<OpenSource, OpenError> {
        let connection = self.connect(&source.endpoint).await?;
        let opened = match self.bookmarks.clone() {
            Some(store) => {
                connection.open_source_at(source, &StoredBookmark::new(store, source)).await
            }
            None => connection.open_source(source).await,
        };
        opened.map_err(|error| error.with_connection(&source.endpoint.connection))
    }

    /// Opens a destination.
    ///
    /// # Errors
    ///
    /// Fails if the destination or its connection can't be used.
    pub async fn open_sink(&self, sink: &Endpoint) -> Result<Arc<dyn Sink>, OpenError> {
        let opened = self.connect(sink).await?.open_sink(sink).await;
        opened.map_err(|error| error.with_connection(&sink.connection))
    }
}

fn reuse_or_create(config: &Config, old: &[Arc<LazyConnection>]) -> Arc<[Arc<LazyConnection>]> {
    let find_or_create = |connection: &Arc<ConnectionConfig>| {
        if let Some(lazy) = old.iter().find(|lazy| is_same(&lazy.config, connection)) {
            return Some(lazy.clone());
        }
        let broker = config.brokers.get(connection.broker.key)?;
        Some(Arc::new(LazyConnection::new(connection.clone(), broker.clone())))
    };
    config.connections.iter().filter_map(find_or_create).collect()
}

/// Whether both configurations stand for the same connection. Two configurations of the embedded
/// broker always do, because its files can't be opened twice. So the embedded broker stays the same
/// until a restart.
fn is_same(a: &ConnectionConfig, b: &ConnectionConfig) -> bool {
    a == b || (a.is_embedded() && b.is_embedded())
}

fn endpoint(sink: &Option<SinkConfig>) -> Option<&Endpoint> {
    sink.as_ref().map(|sink| &sink.endpoint)
}

/// The queue of the broker's own dead-letter policy, whose depth the host measures. `None` if that
/// queue is also one of the subscription's destinations, because those are measured anyway.
fn native_queue<'a>(subscription: &Subscription, info: &'a SourceInfo) -> Option<&'a Endpoint> {
    let queue = info.native_queue.as_ref()?;
    let is_destination = subscription.sinks().any(|(_, sink)| {
        sink.endpoint.connection == queue.connection && sink.endpoint.short_name == queue.short_name
    });
    (!is_destination).then_some(queue)
}

//! Opens streams as a host does: from the text of a configuration.
#![allow(dead_code, reason = "each test program uses a part")]

use std::fs;
use std::path::Path;
use std::sync::Arc;

use pumphouse_broker_common::{
    Broker, Brokers, ConnectContext, Connection, Endpoint, SinkConfig, SourceConfig,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_redis::RedisBroker;
use tempfile::NamedTempFile;

use crate::fixture::new_url_file;

pub(crate) const SOURCE: &str = "stream = 'orders', group = 'work', start = 'earliest'";

/// A configuration with these keys in `[redis]` and in `source.redis`. Its handler may publish to
/// the stream `events`.
pub(crate) fn config(section: &str, source: &str, dead_letters: &str) -> String {
    format!(
        "[redis]\n{section}\n\
         [tenants.acme.handlers.work]\ncomponent = 'work.wasm'\n\
         grants.publish.events.redis.stream = 'events'\n\
         [subscriptions.orders]\nhandler = 'acme/work'\nmax_deliveries = 5\n\
         source.redis = {{ {source} }}\ndead_letter.redis.stream = '{dead_letters}'\n"
    )
}

/// The source and the destinations of one subscription, and their connection.
pub(crate) struct Streams {
    pub(crate) connection: Arc<dyn Connection>,
    pub(crate) source: SourceConfig,
    pub(crate) dead_letters: SinkConfig,
    pub(crate) events: Endpoint,
    url_file: Arc<NamedTempFile>,
}

impl Streams {
    /// With `provision = "create"`, the source [`SOURCE`], and the stream `dead` for dead letters.
    pub(crate) async fn new(url: &str) -> Self {
        Self::with(url, "provision = 'create'", SOURCE, "dead").await
    }

    /// The arguments after the URL are those of [`config`].
    pub(crate) async fn with(url: &str, section: &str, source: &str, dead_letters: &str) -> Self {
        Self::with_url_file(Arc::new(new_url_file(url)), section, source, dead_letters).await
    }

    /// Like `with`, but the URL is in `url_file`. Each new connection reads that file, so the
    /// caller must keep it while it uses a source or a sink.
    pub(crate) async fn with_url_file(
        url_file: Arc<NamedTempFile>,
        section: &str,
        source: &str,
        dead_letters: &str,
    ) -> Self {
        let section = format!("url.file = {:?}\n{section}", url_file.path());

        let (text, brokers) =
            (config(&section, source, dead_letters), Brokers::new().with(RedisBroker));
        let loaded = pumphouse_config::parse(&text, Path::new("pumphouse.toml"), &brokers);
        let subscription =
            loaded.unwrap_or_else(|it| panic!("{it}")).config.subscriptions.remove(0);

        let context = ConnectContext {
            clock: Arc::new(SystemClock::new()),
            state_directory: "".into(),
            message_memory: Default::default(),
        };
        let connection =
            RedisBroker.connect(&subscription.source.endpoint.connection, &context).await;
        Self {
            connection: connection.expect("valid settings"),
            events: subscription.bindings[0].publishes_to["events"].clone(),
            dead_letters: subscription.dead_letter.expect("a destination"),
            source: subscription.source,
            url_file,
        }
    }

    /// Changes the URL for new connections.
    pub(crate) fn set_url(&self, url: &str) {
        fs::write(self.url_file.path(), url).expect("the URL is written");
    }

    pub(crate) async fn open_source(&self) -> Arc<dyn Source> {
        self.connection.open_source(&self.source).await.expect("a source").source
    }

    /// Opens the sink that publishes to the source, and measures its depth.
    pub(crate) async fn open_publisher(&self) -> Arc<dyn Sink> {
        self.open_sink(self.source.publisher.as_ref().expect("a publisher")).await
    }

    pub(crate) async fn open_sink(&self, endpoint: &Endpoint) -> Arc<dyn Sink> {
        self.connection.open_sink(endpoint).await.expect("a sink")
    }

    /// Opens the stream of dead letters for reading, as a redrive does.
    pub(crate) async fn open_reader(&self) -> Arc<dyn Source> {
        self.connection.open_reader(&self.dead_letters.reader).await.expect("a reader").source
    }
}

//! An open connection to a broker.

use std::collections::BTreeMap;
use std::future::ready;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Clock;
use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{BoxFuture, Queues, Sink, Source};

use crate::{Bookmark, ConnectionConfig, Endpoint, ProvisionError, SourceConfig};

/// The parts of the host that `Broker::connect` may need.
#[derive(Clone)]
pub struct ConnectContext {
    /// The host's clock.
    pub clock: Arc<dyn Clock>,
    /// The host's state folder (the key `host.state`).
    pub state_directory: PathBuf,
    /// Limits the memory of the messages that sources read ahead, across all connections.
    pub message_memory: MessageMemory,
}

/// Opens the sources and destinations of one connection. All its subscriptions share it.
///
/// A reload keeps a connection whose section is unchanged. If the section has changed, the host
/// drops the connection. The sources and sinks that came from it may still be in use then, and must
/// keep working.
pub trait Connection: Send + Sync {
    /// Creates or checks a source as its `provision` says, and opens it.
    ///
    /// # Errors
    /// The source is missing or differs from the configuration, or the broker is unavailable.
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>>;

    /// Like [`open_source`](Self::open_source), and what a host calls. A broker whose groups can
    /// start after the existing messages must implement it.
    ///
    /// # Errors
    /// The same as [`open_source`](Self::open_source).
    fn open_source_at<'a>(
        &'a self,
        source: &'a SourceConfig,
        _bookmark: &'a dyn Bookmark,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        self.open_source(source)
    }

    /// Creates or checks a destination as its `provision` says, and opens it. Also opens a source's
    /// `publisher`.
    ///
    /// # Errors
    /// The same as [`open_source`](Self::open_source).
    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>>;

    /// Opens a destination's `reader`, to list and redrive dead letters.
    ///
    /// # Errors
    /// The same as [`open_source`](Self::open_source).
    fn open_reader<'a>(
        &'a self,
        reader: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        self.open_source(reader)
    }

    /// Checks that a source exists and matches the configuration, even if its `provision` is
    /// `create` or `assume`. Receives nothing, changes nothing and logs nothing. `check --connect`
    /// calls it, and a running host repeats it.
    ///
    /// # Errors
    /// Exactly those that would make [`open_source`](Self::open_source) fail. Everything else is a
    /// [`Warning`].
    fn validate_source<'a>(
        &'a self,
        _source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(ready(Ok(SourceInfo::default())))
    }

    /// Checks a destination, as `validate_source` checks a source.
    ///
    /// # Errors
    /// Exactly those that would make [`open_sink`](Self::open_sink) fail.
    fn validate_sink<'a>(
        &'a self,
        _sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(ready(Ok(SinkInfo::default())))
    }

    /// Says where a host would start to read a source, which may not exist yet. Changes nothing.
    /// The default suits a plain queue: the host starts at the oldest message, and the number of
    /// consumers is unknown.
    ///
    /// # Errors
    /// The broker doesn't tell.
    fn read_position<'a>(
        &'a self,
        _source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Position, ProvisionError>> {
        Box::pin(ready(Ok(Position::default())))
    }

    /// If this source reads a topic, names another subscription or consumer group of that topic.
    /// The host asks before it redrives a dead letter through the topic, because that other reader
    /// would get the message too (D-1). A broker with topics must implement this method.
    ///
    /// # Errors
    /// The broker doesn't tell.
    fn other_reader<'a>(
        &'a self,
        _source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<Option<String>, ProvisionError>> {
        Box::pin(ready(Ok(None)))
    }

    /// Whether the broker's own dead-letter policy moves a source's messages to this destination.
    /// The broker moves them with all their headers. So a sender could have forged the headers that
    /// say why and where a message was rejected, and the host can't trust them.
    fn moves_messages<'a>(
        &'a self,
        _source: &'a SourceConfig,
        _destination: &'a Endpoint,
    ) -> BoxFuture<'a, bool> {
        Box::pin(ready(false))
    }

    /// Only for the embedded broker: its queues, for the admin API.
    fn queues(&self) -> Option<Arc<dyn Queues>> {
        None
    }

    /// Only for the embedded broker: the number of messages in each of its queues.
    fn depths(&self) -> BTreeMap<String, u64> {
        BTreeMap::new()
    }

    /// Like [`Self::depths`], for one queue.
    fn depth_of(&self, _queue: &str) -> Option<u64> {
        None
    }

    /// Only for the embedded broker: whether it has stopped after a disk error. Must not block.
    fn has_failed(&self) -> bool {
        false
    }

    /// Called when the host stops, after its last message.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }
}

/// A source, and what its broker reported about it.
pub struct OpenSource {
    /// The source.
    pub source: Arc<dyn Source>,
    /// Its settings at the broker.
    pub info: SourceInfo,
}

impl OpenSource {
    /// A source about which the broker reported nothing.
    pub fn new(source: Arc<dyn Source>) -> Self {
        Self { source, info: SourceInfo::default() }
    }
}

/// The settings that the broker reported for a source. Each is `None` if it isn't set or is
/// unknown.
#[derive(Debug, Clone, Default)]
pub struct SourceInfo {
    /// The broker's own delivery limit.
    pub native_limit: Option<u32>,
    /// The number of deliveries after which other clients of the source give up.
    pub advisory_limit: Option<u32>,
    /// How long the broker keeps a message.
    pub retention: Option<Duration>,
    /// The queue's own visibility timeout, on SQS. It is how long a message stays hidden after it
    /// has failed in another client of the queue.
    pub visibility_timeout: Option<Duration>,
    /// The queue to which the broker's own policy moves messages, if the host should measure its
    /// depth (S-7).
    pub native_queue: Option<Endpoint>,
    /// The size of the largest message that the source accepts.
    pub max_message_bytes: Option<usize>,
    /// Whether the broker counts deliveries, if that depends on its settings.
    pub counts_deliveries: Option<bool>,
    /// Where the broker keeps a message that the host rejects there, such as `the exchange failed`.
    /// That takes the place of the store (C-12).
    pub routes_rejections_to: Option<String>,
    /// What the source is, such as `quorum queue` or `topic with 4 partitions`.
    pub description: Option<String>,
    /// Problems that an operator should know about, although the source can be used.
    pub warnings: Vec<Warning>,
}

/// Where a host would start to read a source, and who reads it now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Position {
    /// The message at which the host would start.
    pub start: StartingPoint,
    /// The number of messages from `start` on. Only a broker without `BrokerInfo::reports_depth`
    /// needs to set it, because the host asks the others for their depth.
    pub waiting: Option<u64>,
    /// The number of connected consumers, which includes running hosts. `None` if it's unknown.
    pub consumers: Option<usize>,
    /// Problems that an operator should know about before the host starts.
    pub warnings: Vec<Warning>,
}

/// The first message that a host would get.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum StartingPoint {
    /// The oldest one that the source's earlier consumers haven't finished.
    #[default]
    Unfinished,
    /// The oldest one of the topic, because the group is new.
    Earliest,
    /// The next one that is published, because the group or the subscription is new.
    Latest,
}

/// The settings that the broker reported for a destination.
#[derive(Debug, Clone, Default)]
pub struct SinkInfo {
    /// The size of the largest message that the destination accepts, if it's known.
    pub max_message_bytes: Option<usize>,
    /// Problems that an operator should know about, although the destination can be used.
    pub warnings: Vec<Warning>,
}

/// Something that can drop, hide, reorder or refuse messages, but doesn't stop a subscription. The
/// log, `status` and `check --connect` show it.
///
/// The text is one line that names the resource, the consequence and the remedy. The host repeats
/// its checks, and logs each text that it hasn't seen before. So the text should change only when a
/// setting does.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Warning {
    /// A setting at the broker can cause such a problem.
    #[error("{0}")]
    Setting(String),
    /// The broker may have such a setting, but doesn't show it to the host.
    #[error("{0}")]
    Unverified(String),
    /// The host lacks the permission to receive or publish. The host starts and waits for the
    /// permission, but `check --connect` fails.
    #[error("{0}")]
    Denied(String),
}

/// Why a connection, a source or a destination couldn't be opened.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct OpenError {
    /// Whether a retry may help, because the broker is unavailable.
    pub is_retryable: bool,
    /// The problem and how to solve it.
    pub message: String,
}

impl OpenError {
    /// An error that needs an operator.
    pub fn fatal(message: impl ToString) -> Self {
        Self { is_retryable: false, message: message.to_string() }
    }

    /// Adds the connection's name, if it has one. The host does this for every broker.
    #[must_use]
    pub fn with_connection(self, connection: &ConnectionConfig) -> Self {
        Self { message: connection.prefix_problem(self.message), ..self }
    }
}

impl From<ProvisionError> for OpenError {
    fn from(error: ProvisionError) -> Self {
        Self { is_retryable: error.is_retryable(), message: error.to_string() }
    }
}

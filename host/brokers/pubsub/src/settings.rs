//! The settings of connections, sources and destinations.

use std::path::PathBuf;
use std::time::Duration;

use pumphouse_broker_common::{Provision, Timeouts};

/// The maximum size of a message with its attributes.
pub(crate) const MAX_MESSAGE_BYTES: usize = 10_000_000;

/// How to reach Pub/Sub. Missing settings come from the same places as for Google's tools.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PubsubSettings {
    /// The project of topics and subscriptions that are given only by their id. By default, it
    /// comes from `PUBSUB_PROJECT_ID`, `GOOGLE_CLOUD_PROJECT` or similar variables, the
    /// credentials, the metadata server, or the full name of the source or destination.
    pub project: Option<String>,
    /// The URL of Pub/Sub. By default, the emulator in `PUBSUB_EMULATOR_HOST`, or Google's.
    /// `http://` URLs are called without TLS and credentials.
    pub endpoint: Option<String>,
    /// A credentials file, which is read again when it changes. By default, Application Default
    /// Credentials.
    pub credentials_file: Option<PathBuf>,
    /// The URL of Resource Manager. By default, Google's. Creating a dead-letter policy needs the
    /// project's number from there.
    #[doc(hidden)]
    pub resource_manager: Option<String>,
    /// How long calls may take.
    pub timeouts: Timeouts,
}

/// How to receive messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Mode {
    /// With `Pull` requests. The lease is the subscription's acknowledgement deadline.
    Pull,
    /// With `StreamingPull`: the service pushes messages. The stream sets its own lease.
    #[default]
    Stream,
}

/// The Pub/Sub subscription's own dead-letter policy, which the key `native` describes. Configuring
/// a `dead_letter` destination never creates such a policy (C-15).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NativeDeadLetter {
    /// How often Pub/Sub delivers a message, including the first time, before it forwards the
    /// message; 5 to 100.
    pub max_delivery_attempts: u32,
    /// The dead-letter topic's id or full name.
    pub dead_letter: String,
    /// The IAM member with which Pub/Sub forwards messages. By default, Resource Manager is asked
    /// for it (C-16).
    pub service_agent: Option<String>,
}

/// A subscription to read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceSpec {
    /// The subscription's id, or `projects/P/subscriptions/S`.
    pub subscription: String,
    /// The topic's id, or `projects/P/topics/T`. Required to create the subscription.
    pub topic: Option<String>,
    /// How to receive messages.
    pub mode: Mode,
    /// Whether messages with the same ordering key arrive in order.
    pub ordered: bool,
    /// Whether to create or check the subscription before reading from it.
    pub provision: Provision,
    /// The lease that handlers need, from 10 to 600 s.
    pub lease: Duration,
    /// The dead-letter policy that the subscription must have. `None` accepts any policy.
    pub native: Option<NativeDeadLetter>,
    /// The maximum number of messages that are handled concurrently. A stream asks the service not
    /// to push more unacknowledged messages than this.
    pub concurrency: usize,
    /// The maximum number of messages that a stream buffers.
    pub max_buffered: usize,
}

impl SourceSpec {
    /// An unordered stream with default settings.
    #[must_use]
    pub fn new(subscription: impl Into<String>, provision: Provision) -> Self {
        Self {
            subscription: subscription.into(),
            topic: None,
            mode: Mode::Stream,
            ordered: false,
            provision,
            lease: Duration::from_secs(60),
            native: None,
            concurrency: 16,
            max_buffered: 1_000,
        }
    }
}

/// A topic to publish to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SinkSpec {
    /// The topic's id, or `projects/P/topics/T`.
    pub topic: String,
    /// The subscription from which its dead letters are read. By default, the one with the topic's
    /// id.
    pub subscription: Option<String>,
    /// Whether handlers publish to the topic. The host then creates no subscription for it, because
    /// nobody would read that subscription.
    pub is_for_handlers: bool,
    /// Whether to create or check the topic at startup. Publishing never creates it.
    pub provision: Provision,
}

impl SinkSpec {
    /// A topic with default settings.
    #[must_use]
    pub fn new(topic: impl Into<String>, provision: Provision) -> Self {
        Self { topic: topic.into(), subscription: None, is_for_handlers: false, provision }
    }
}

/// A subscription's settings on Pub/Sub. The host compares them with its configuration, to warn
/// about limits and retries that can't work (F-2, F-3, F-7).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SubscriptionProperties {
    /// `max_delivery_attempts` of the dead-letter policy. Without a policy, Pub/Sub doesn't count
    /// deliveries (C-8).
    pub native_limit: Option<u32>,
    /// The dead-letter policy's topic, as a full name.
    pub native_dead_letter: Option<String>,
    /// How long the subscription or its topic keeps messages.
    pub retention: Option<Duration>,
    /// The acknowledgement deadline.
    pub ack_deadline: Duration,
    /// The full name of its topic.
    pub topic: Option<String>,
}

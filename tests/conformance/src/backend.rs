//! The trait through which the conformance suite uses a broker. Each tested broker implements it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use async_trait::async_trait;
use pumphouse_broker_common::Broker;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{Sink, Source};

/// Gives one trial access to a broker. The first methods supply the configuration of the trial's
/// hosts. The other methods let a case use the broker directly, as another program would.
///
/// A "queue" is whatever can be both published to and received from, such as a topic with one
/// subscription.
#[async_trait]
pub trait Backend: Send + Sync {
    /// The broker that hosts use.
    fn broker(&self) -> Arc<dyn Broker>;

    /// The keys in the broker's section of a host's configuration, as lines of TOML.
    fn section_keys(&self) -> String {
        String::new()
    }

    /// Returns the lines of TOML for a subscription that reads the queue with this role: `source`,
    /// and also `native` if the host must know the queue's own delivery limit. These lines must not
    /// make the host create anything.
    fn source_keys(&self, names: &QueueNames, role: Role) -> String;

    /// The value of `dead_letter` for this queue, as an inline table. The queue need not exist.
    fn sink_value(&self, queue: &str) -> String;

    /// The value of `grants.publish.NAME` for this queue, as an inline table.
    fn publish_value(&self, queue: &str) -> String {
        self.sink_value(queue)
    }

    /// The `originalTopic` of the dead letters from the source.
    fn original_topic(&self, names: &QueueNames) -> String {
        names.of(Role::Source)
    }

    /// Creates the source and the two destinations for rejected messages, with the properties that
    /// the options ask for.
    async fn create(&self, names: &QueueNames, _options: QueueOptions) -> Result<()> {
        for role in [Role::Source, Role::DeadLetter, Role::Invalid] {
            self.create_queue(&names.of(role)).await?;
        }
        Ok(())
    }

    /// Creates one queue. Running hosts may already be trying to publish to it.
    async fn create_queue(&self, queue: &str) -> Result<()>;

    /// Whether a queue exists.
    async fn exists(&self, queue: &str) -> Result<bool>;

    /// Opens a queue for receiving. The reader must not fetch more messages than a request asks
    /// for.
    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>>;

    /// Opens the source with the settings that a host would use.
    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        self.reader(&names.of(Role::Source)).await
    }

    /// Opens a queue for publishing.
    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>>;

    /// Counts the messages of a queue, including leased and delayed ones.
    async fn depth(&self, queue: &str) -> Result<u64>;

    /// How long [`depth`](Self::depth) waits for a consistent count. The suite extends its own time
    /// limits accordingly.
    fn depth_delay(&self) -> Duration {
        Duration::ZERO
    }

    /// Sends a message to the source.
    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        self.sink(&names.of(Role::Source)).await?.publish(message).await?;
        Ok(())
    }

    /// Sends a message whose body doesn't match its declared encoding.
    async fn send_undecodable(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        let headers = [("pumphouse-encoding", "base64")].into_iter().collect();
        self.send(names, Outgoing { headers, ..message }).await
    }

    /// Restarts the broker, if it's part of the host's process.
    async fn restart(&self) -> Result<()> {
        Ok(())
    }

    /// Ends all leases by cutting the hosts' connections. Implement this only if the broker's
    /// leases last as long as a connection, instead of expiring.
    async fn end_leases(&self) {}

    /// Reads the settings of the source.
    async fn settings(&self, _names: &QueueNames) -> Result<QueueSettings> {
        Ok(QueueSettings::default())
    }

    /// The names of the broker's operations. `None` if its calls can't be counted.
    fn operations(&self) -> Option<Operations> {
        None
    }

    /// The number of requests that hosts have sent to the broker so far, by operation. Periodic
    /// requests that concern no message, such as heartbeats, are left out.
    fn calls(&self) -> BTreeMap<String, u64> {
        BTreeMap::new()
    }

    /// Makes the hosts' next requests about a queue fail on the network. Returns `false` if this
    /// backend can't do that. The suite then simulates the failure inside the host.
    fn inject(&self, _fault: Fault, _queue: &str, _times: u64) -> bool {
        false
    }

    /// Lets other programs take the whole quota for administrative requests. Returns `false` if the
    /// hosts make no request that has such a quota.
    fn use_up_quota(&self) -> bool {
        false
    }

    /// The number of the hosts' requests that the quota has refused.
    fn refused_by_quota(&self) -> u64 {
        0
    }

    /// Reads the only message of a queue with another client. `None` if there is no other client.
    async fn read_raw(&self, _queue: &str) -> Result<Option<RawMessage>> {
        Ok(None)
    }

    /// Sends sample messages to the source with a third-party client, and returns them. Together,
    /// the samples use every feature that the protocol can carry. Returns an empty list if there is
    /// no such client.
    async fn send_samples(&self, _names: &QueueNames) -> Result<Vec<Sample>> {
        Ok(Vec::new())
    }

    /// Reads the source with the client of `send_samples`, after the `count` samples were redriven
    /// there. Returns only the redriven messages, even if the broker also keeps the originals.
    async fn read_samples(&self, _names: &QueueNames, _count: usize) -> Result<Vec<Sample>> {
        Ok(Vec::new())
    }

    /// Returns the number of [allocations](crate::count_allocations) that a source makes to read a
    /// delivery count from the broker's response. `None` if the source has no such step.
    ///
    /// # Errors
    /// The source failed to read the count, or read a wrong one.
    async fn allocations_of_counting(&self) -> Result<Option<u64>>;

    /// Whether the broker has moved a message from the source to a dead-letter queue that the
    /// broker created itself.
    async fn has_moved(&self, _names: &QueueNames) -> Result<bool> {
        Ok(false)
    }

    /// Called at the end of the trial, after its hosts have stopped.
    async fn close(&self) {}
}

/// The purpose of a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Role {
    /// The queue to which cases send their messages.
    Source,
    /// The destination in `dead_letter`.
    DeadLetter,
    /// The destination in `invalid_message`.
    Invalid,
    /// The destination of the broker's own dead-letter policy.
    Native,
    /// A queue that doesn't exist until a case creates it.
    Missing,
}

/// The unique names of a source and its destinations.
#[derive(Debug, Clone)]
pub struct QueueNames {
    pub(crate) prefix: String,
    pub(crate) suffix: &'static str,
}

impl QueueNames {
    /// The name of the queue with this role.
    #[must_use]
    pub fn of(&self, role: Role) -> String {
        self.named(match role {
            Role::Source => "source",
            Role::DeadLetter => "dead-letter",
            Role::Invalid => "invalid",
            Role::Native => "native",
            Role::Missing => "missing",
        })
    }

    /// A unique name for another resource, such as `topic`.
    #[must_use]
    pub fn named(&self, purpose: &str) -> String {
        format!("{}-{purpose}{}", self.prefix, self.suffix)
    }
}

/// Special properties that a case needs of its queues. A broker ignores those that it lacks.
#[derive(Debug, Clone, Copy, Default)]
pub struct QueueOptions {
    /// The broker's own delivery limit for the source.
    pub native: Option<u32>,
    /// The size limit of the dead-letter destination, in bytes.
    pub dead_letter_bytes: Option<u32>,
    /// Whether the source has the shortest possible lease.
    pub has_short_lease: bool,
    /// Whether the source doesn't count deliveries.
    pub without_counter: bool,
    /// Whether the case redrives the dead letters. The destinations must then pass the checks that
    /// the host makes before a redrive, and the source must have no other reader.
    pub is_redriven: bool,
}

/// The settings that a queue reports.
#[derive(Debug, Clone, Copy, Default)]
pub struct QueueSettings {
    /// The broker's own delivery limit.
    pub native_limit: Option<u32>,
    /// A limit that other clients of the queue apply, but the broker doesn't.
    pub advisory_limit: Option<u32>,
    /// How long the broker keeps a message.
    pub retention: Option<Duration>,
}

/// A failure between a host and its server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// A publish that fails before it reaches its destination.
    Publish,
    /// A publish that reaches its destination without a confirmation.
    Confirmation,
    /// An acknowledgement that doesn't reach the server.
    Ack,
    /// A release that the server answers with an error.
    Release,
    /// A lost response that contains messages.
    LostResponse,
}

/// The names of a server's operations.
#[derive(Debug, Clone, Copy)]
pub struct Operations {
    /// Receives messages.
    pub receive: &'static str,
    /// The requests that one delivery takes, as the table of results shows them, such as `1
    /// ReceiveMessage`.
    pub delivery: &'static str,
    /// Releases a message.
    pub release: &'static str,
    /// Acknowledges a message.
    pub ack: &'static str,
    /// Publishes a message.
    pub publish: &'static str,
}

/// A message as a third-party client sees it, as pairs of name and value. There is a pair for each
/// header, and for each other part, such as `(body)`. The text of a value must also show its type.
pub type Sample = Vec<(String, String)>;

/// A dead letter as another program sees it.
#[derive(Debug)]
pub struct RawMessage {
    /// The body.
    pub body: String,
    /// The rejection metadata, by name.
    pub metadata: BTreeMap<String, String>,
}

impl RawMessage {
    pub(crate) fn metadata(&self, name: &str) -> &str {
        self.metadata.get(name).map(String::as_str).unwrap_or_default()
    }
}

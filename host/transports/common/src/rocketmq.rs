//! The settings for Apache RocketMQ. They are in this crate so that the configuration can use them without the SDK.

use std::fmt;

use crate::{Provision, Timeouts};

/// Settings for the connection to RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RocketmqSettings {
    /// The name servers, each as `host:port`. At least one.
    pub name_servers: Vec<String>,
    /// The namespace of topics and groups. RocketMQ calls them `namespace%name`.
    pub namespace: Option<String>,
    /// Signs the requests. `None` if the brokers don't require it.
    pub access: Option<Access>,
    /// Settings for TLS. `None` for plain TCP.
    pub tls: Option<Tls>,
    /// The time limits of calls.
    pub timeouts: Timeouts,
}

/// An access key and its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Access {
    /// The access key.
    pub key: String,
    /// The secret.
    pub secret: String,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("key", &self.key).finish_non_exhaustive()
    }
}

/// Paths of PEM files for TLS.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tls {
    /// The trusted certificates. `None` for the system's.
    pub ca_file: Option<String>,
    /// The client's certificate, if the servers require one.
    pub cert_file: Option<String>,
    /// The private key of the client's certificate.
    pub key_file: Option<String>,
}

impl RocketmqSettings {
    /// Settings without a namespace, TLS or signatures.
    #[must_use]
    pub fn new(name_servers: Vec<String>) -> Self {
        Self {
            name_servers,
            namespace: None,
            access: None,
            tls: None,
            timeouts: Timeouts::default(),
        }
    }
}

/// The kind of a topic, which is its `message.type` in RocketMQ 5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Kind {
    /// The messages have no order.
    #[default]
    Normal,
    /// The messages of a group stay in order.
    Fifo,
}

/// A topic to read as a consumer group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceSpec {
    /// The topic, without the namespace.
    pub topic: String,
    /// The consumer group, without the namespace.
    pub group: String,
    /// The kind of the topic.
    pub kind: Kind,
    /// The tags to read, as `a || b`. `None` for all messages.
    pub tags: Option<String>,
    /// The number of queues on each broker, if the topic is created.
    pub queues: u32,
    /// What to do before reading.
    pub provision: Provision,
}

impl SourceSpec {
    /// The default for [`SourceSpec::queues`].
    pub const DEFAULT_QUEUES: u32 = 8;

    /// A normal topic with default settings.
    #[must_use]
    pub fn new(topic: impl Into<String>, group: impl Into<String>, provision: Provision) -> Self {
        Self {
            topic: topic.into(),
            group: group.into(),
            kind: Kind::Normal,
            tags: None,
            queues: Self::DEFAULT_QUEUES,
            provision,
        }
    }
}

/// A topic to publish to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SinkSpec {
    /// The topic, without the namespace.
    pub topic: String,
    /// The kind of the topic.
    pub kind: Kind,
    /// The number of queues on each broker, if the topic is created.
    pub queues: u32,
    /// What to do at the start. Publishing never creates the topic.
    pub provision: Provision,
}

impl SinkSpec {
    /// A normal topic with default settings.
    #[must_use]
    pub fn new(topic: impl Into<String>, provision: Provision) -> Self {
        Self {
            topic: topic.into(),
            kind: Kind::Normal,
            queues: SourceSpec::DEFAULT_QUEUES,
            provision,
        }
    }
}

/// Facts about a topic and its group that findings need.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupProperties {
    /// The maximum number of deliveries according to the group's `retryMaxTimes`. The broker doesn't apply it to POP,
    /// but other clients of the group do.
    pub retry_limit: Option<u32>,
    /// The kind of the topic. `None` if the broker doesn't report it.
    pub kind: Option<Kind>,
}

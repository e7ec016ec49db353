//! The settings of connections, sources and destinations.

use std::collections::BTreeSet;
use std::fmt;

use pumphouse_broker_common::keys::Tls;
use pumphouse_broker_common::{Provision, Timeouts};

/// The consumer group that reads dead letters.
pub const DEAD_LETTER_GROUP: &str = "pumphouse-dead-letters";

/// This prefix and a group's name form the topic from which the group's push consumers get their
/// retries.
pub(crate) const RETRY_PREFIX: &str = "%RETRY%";

/// This prefix and a group's name form the topic that gets a message after a push consumer's last
/// retry.
pub(crate) const DLQ_PREFIX: &str = "%DLQ%";

/// Splits a topic that belongs to a consumer group into its prefix and the group.
pub(crate) fn split_group_topic(topic: &str) -> Option<(&'static str, &str)> {
    let split = |prefix| Some((prefix, topic.strip_prefix(prefix)?));
    split(RETRY_PREFIX).or_else(|| split(DLQ_PREFIX))
}

/// The name of a topic or a group as the broker knows it.
pub(crate) fn full_name(namespace: Option<&str>, name: &str) -> String {
    let Some(namespace) = namespace else { return name.to_owned() };
    let (prefix, name) = split_group_topic(name).unwrap_or(("", name));
    format!("{prefix}{namespace}%{name}")
}

/// The tags in `a || b`. Empty for `*`, which selects all messages.
pub(crate) fn split_tags(tags: &str) -> BTreeSet<&str> {
    tags.split("||").map(str::trim).filter(|tag| !["", "*"].contains(tag)).collect()
}

/// Settings for the connection to RocketMQ.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RocketmqSettings {
    /// The name servers, each as `host:port`. At least one.
    pub name_servers: Vec<String>,
    /// The namespace of topics and groups. Their full names are then `namespace%name`.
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
    /// Messages with the same message group, which is their ordering key, stay in order.
    Fifo,
}

/// Where a consumer group starts if it has never read the topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Start {
    /// With the oldest message that the broker still has.
    #[default]
    Earliest,
    /// With the next message that is sent.
    Latest,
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
    /// Where a new group starts.
    pub start: Start,
    /// Those of the group's `%RETRY%` and `%DLQ%` topics that the configuration doesn't use.
    /// Nothing reads them, so the host warns if they have messages.
    pub unread_topics: Vec<String>,
    /// The number of queues on each broker, if the topic is created.
    pub queues: u32,
    /// Whether to create or check the topic and the group before reading.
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
            start: Start::Earliest,
            unread_topics: Vec::new(),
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
    /// Whether to create or check the topic at the start. Publishing never creates it.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_namespace_comes_before_the_name_of_the_topic_or_group() {
        assert_eq!(full_name(None, "orders"), "orders");
        assert_eq!(full_name(Some("acme"), "orders"), "acme%orders");
        assert_eq!(full_name(Some("acme"), "%RETRY%work"), "%RETRY%acme%work");
        assert_eq!(full_name(Some("acme"), "%DLQ%work"), "%DLQ%acme%work");
    }
}

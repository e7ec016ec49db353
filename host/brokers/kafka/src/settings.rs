//! What the configuration says, as plain data.

use std::time::Duration;

use pumphouse_broker_common::keys::Tls;
use pumphouse_reader::{Secret, Setting};

/// OpenTelemetry's `messaging.system`.
pub(crate) const SYSTEM: &str = "kafka";
pub(crate) const DEAD_LETTER_GROUP_SUFFIX: &str = ".pumphouse";

/// `[kafka]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClientSettings {
    pub(crate) bootstrap_servers: Vec<String>,
    pub(crate) tls: Option<Tls>,
    pub(crate) sasl: Option<Sasl>,
    /// `None` chooses the newest that the servers have.
    pub(crate) group_protocol: Option<GroupProtocol>,
    /// A group gives a silent member's partitions to others after this time.
    pub(crate) session_timeout: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Sasl {
    Password { mechanism: &'static str, username: Setting, password: Secret },
    Token(Secret),
}

/// How the members of a group divide its partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GroupProtocol {
    /// Needs Kafka 4. A rebalance affects only the members whose partitions move.
    Consumer,
    /// Works with older servers. No member can commit while a rebalance waits for a dead member.
    Classic,
}

/// A consumer group that reads a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SourceSpec {
    pub(crate) topic: String,
    pub(crate) group: String,
    pub(crate) start: Start,
}

/// Where a new group starts reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    Earliest,
    Latest,
}

/// The settings of a source or destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicSpec {
    pub(crate) topic: String,
    pub(crate) role: Role,
}

/// What the host uses a topic for. The role decides which settings are checked, and how waiting
/// records are counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    /// Handlers publish to it. Its readers are unknown.
    Events,
    DeadLetters,
    Source(SourceSpec),
}

/// The group whose offsets say which dead letters of a topic are removed. Its name starts with the
/// topic's name, so that one prefix in Kafka's permissions matches both the topic and the group.
pub(crate) fn dead_letter_group(topic: &str) -> String {
    format!("{topic}{DEAD_LETTER_GROUP_SUFFIX}")
}

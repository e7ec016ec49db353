//! The settings of connections and streams.

use pumphouse_broker_common::keys::Tls;
use pumphouse_reader::Secret;

/// The default of `body_field`. Dead letters always use it.
pub(crate) const BODY_FIELD: &str = "body";

/// The group through which the commands for dead letters read their stream.
pub(crate) const DEAD_LETTER_GROUP: &str = "pumphouse-dead-letters";

/// The keys of the section `[redis]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClientSettings {
    pub(crate) url: Secret,
    pub(crate) tls: Option<Tls>,
}

/// A stream, and what the host does with it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stream {
    pub(crate) name: String,
    /// The field of an entry that has the message's body.
    pub(crate) body_field: String,
    pub(crate) role: Role,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    /// A subscription reads it.
    Source { group: String, start: Start },
    /// It gets rejected messages.
    DeadLetters,
    /// Handlers publish to it.
    Publishing,
}

/// Where a new group starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    Earliest,
    Latest,
}

impl Stream {
    /// The group of a source. Empty for a destination, which is how the scripts expect it.
    pub(crate) fn group(&self) -> &str {
        match &self.role {
            Role::Source { group, .. } => group,
            Role::DeadLetters | Role::Publishing => "",
        }
    }

    pub(crate) fn starts_at_end(&self) -> bool {
        matches!(self.role, Role::Source { start: Start::Latest, .. })
    }
}

//! What a host knows about a handler's recent messages. Hosts that share a store exchange this, so
//! that each can judge a subscription's health by the messages of all.
//!
//! These types are part of the hosts' reports, so a field must never change its type. Times are
//! seconds since 1970.

use serde::{Deserialize, Serialize};

/// The recent messages of one version of a handler, in one subscription and on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Results {
    /// The handler's full name, or `TENANT/*` for the messages that match no handler.
    pub handler: String,
    /// The version's digest.
    pub version: String,
    /// Pairs of a time and the number of messages that succeeded then, oldest first.
    pub successes: Vec<(u64, u64)>,
    /// The number of messages whose latest delivery to this host has failed.
    pub failed: u64,
    /// Those with the lowest ids. All hosts thus choose the same messages, which reveals how many
    /// failures concern a message that another host has counted too.
    pub failed_sample: Vec<SampledMessage>,
    /// Messages that have succeeded in a retry, and so may have failed on another host.
    pub retried_sample: Vec<SampledMessage>,
    /// The waits for a retry or for the end of a hold, since the last success.
    pub waits: Option<Streak>,
    /// The holds since a message that had asked for one last succeeded.
    pub holds: Option<Streak>,
    /// Why the last message wasn't done.
    pub cause: String,
}

/// A hash of a message's id, and the time of its result.
pub type SampledMessage = (u32, u64);

/// A series of waits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Streak {
    /// When the first began.
    pub since: u64,
    /// When the last ends.
    pub until: u64,
    /// The hash of the message's id, if all waits belong to one message that blocks no others.
    pub only_message: Option<u32>,
    /// Whether a message's waits have ended in its rejection.
    pub has_rejection: bool,
}

/// What the other hosts report about a subscription.
#[derive(Debug, Clone, Default)]
pub struct OtherHosts {
    /// The results of each of their handlers.
    pub results: Vec<Results>,
    /// Whether one of them has messages in progress, or had some in the last seconds.
    pub are_busy: bool,
}

impl Results {
    /// Whether any message has failed or waits.
    #[must_use]
    pub fn has_unfinished(&self) -> bool {
        self.failed > 0 || self.waits.is_some() || self.holds.is_some()
    }

    /// When a message last succeeded.
    #[must_use]
    pub fn last_success(&self) -> Option<u64> {
        self.successes.last().map(|(at, _)| *at)
    }
}

//! Tracks which messages a pass has seen, and which it can't have seen. The index lists the dead
//! letters that the pass expects to find.
//!
//! An ordered destination delivers a message only after the earlier ones with its key are removed.
//! So a dead letter that the index knows and the broker doesn't deliver is either blocked by a
//! message that the pass has leased, or overdue.

use std::collections::{HashMap, HashSet};

use pumphouse_contract::Timestamp;
use pumphouse_store::dead_letters::Entry;

/// Where a dead letter is in an ordered destination.
pub(super) struct Position {
    ordering_key: Option<String>,
    pub(super) rejected_at: Timestamp,
}

impl From<&Entry> for Position {
    fn from(entry: &Entry) -> Self {
        Self { ordering_key: entry.ordering_key.clone(), rejected_at: entry.rejected_at }
    }
}

/// All maps and sets are by the dead letter's id, unless their names say otherwise.
#[derive(Default)]
pub(super) struct Coverage {
    /// Whether the destination delivers messages with the same key in order.
    pub(super) is_ordered: bool,
    /// The dead letters that the index had at the start of the pass.
    indexed: HashMap<String, Position>,
    /// The dead letters that the broker has delivered.
    received: HashMap<String, Position>,
    /// The dead letters that were delivered and not removed.
    leased: HashSet<String>,
    /// The leased messages that keep back later ones with their key.
    blocking: HashSet<String>,
    /// The keys whose later messages became visible, because the pass removed an earlier one.
    unblocked_keys: HashSet<String>,
}

impl Coverage {
    pub(super) fn add_indexed(&mut self, entry: &Entry) {
        self.indexed.insert(entry.id.clone(), entry.into());
    }

    /// Records a delivery. Returns whether it is the dead letter's first in this pass.
    pub(super) fn add_received(&mut self, entry: &Entry, has_ordering_key: bool) -> bool {
        self.leased.insert(entry.id.clone());
        if self.is_ordered && has_ordering_key {
            self.blocking.insert(entry.id.clone());
        }

        self.received.insert(entry.id.clone(), entry.into()).is_none()
    }

    pub(super) fn add_removed(&mut self, entry: &Entry) {
        self.leased.remove(&entry.id);
        self.blocking.remove(&entry.id);
        if self.is_ordered {
            self.unblocked_keys.extend(entry.ordering_key.clone());
        }
    }

    pub(super) fn has_leased(&self, id: &str) -> bool {
        self.leased.contains(id)
    }

    pub(super) fn was_indexed(&self, id: &str) -> bool {
        self.indexed.contains_key(id)
    }

    /// Whether the host couldn't know this dead letter until the pass removed an earlier one with
    /// its key: the index didn't list it, and the broker didn't deliver it.
    pub(super) fn appeared_after_unblocking(&self, entry: &Entry) -> bool {
        !self.was_indexed(&entry.id)
            && entry.ordering_key.as_ref().is_some_and(|key| self.unblocked_keys.contains(key))
    }

    /// The dead letters that keep back later ones with their key.
    pub(super) fn blocking(&self) -> impl Iterator<Item = (&String, &Position)> {
        self.blocking.iter().filter_map(|id| self.received.get_key_value(id))
    }

    /// The ids of the indexed dead letters that the broker hasn't delivered, although nothing keeps
    /// them back.
    pub(super) fn overdue(&self) -> Vec<&String> {
        // For each key, the time at which its earliest leased message was rejected. That message
        // blocks only those that were rejected at the same time or later.
        let mut blocked_since = HashMap::new();
        for (_, Position { ordering_key, rejected_at }) in self.blocking() {
            let since = blocked_since.entry(ordering_key).or_insert(*rejected_at);
            *since = (*since).min(*rejected_at);
        }

        let mut overdue = Vec::new();
        for (id, position) in &self.indexed {
            let since = blocked_since.get(&position.ordering_key);
            let is_blocked = since.is_some_and(|since| position.rejected_at >= *since);
            if !self.received.contains_key(id) && !is_blocked {
                overdue.push(id);
            }
        }
        overdue
    }

    /// The number of messages that the pass knows to have been in the destination at this time.
    pub(super) fn count_at(&self, time: Timestamp) -> u64 {
        let received = self.received.values().filter(|position| position.rejected_at <= time);
        (received.count() + self.count_blocked()) as u64
    }

    /// The number of messages that the pass knows to be in the destination now.
    pub(super) fn count_now(&self) -> u64 {
        (self.leased.len() + self.count_blocked()) as u64
    }

    fn count_blocked(&self) -> usize {
        let blocked_or_overdue = self.indexed.keys().filter(|id| !self.received.contains_key(*id));
        blocked_or_overdue.count() - self.overdue().len()
    }
}

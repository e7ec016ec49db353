//! The state of one queue: its messages, their leases and delays, and the order of the messages
//! that share an ordering key.
//!
//! Nothing here waits, locks or uses the disk. A change that must reach the disk before anyone sees
//! it has two steps. [`Index::take`] and [`Index::begin_settle`] reserve a message, and another
//! call then confirms or cancels the change. The brokers in memory and on the disk use the same
//! steps.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::message_memory::MAX_RECEIVE_BYTES;
use pumphouse_contract::ordering_key::abbreviate;
use pumphouse_contract::{Lease, Message, Mono, Timestamp};

use super::dedup::DedupCache;
use crate::quota::QuotaGuard;

/// A number that increases with every message. It defines the order within a key.
pub(crate) type Sequence = u64;

/// A message in the index.
#[derive(Debug)]
pub(crate) struct Entry {
    /// The ordering key, abbreviated because it stays in memory. Messages with the same key are
    /// delivered one after the other.
    pub(crate) key: Option<Arc<str>>,
    pub(crate) published_at: Timestamp,
    /// Number of deliveries so far.
    pub(crate) count: u32,
    pub(crate) first_received_at: Option<Timestamp>,
    /// `None` if the message is only on the disk.
    pub(crate) message: Option<Arc<Message>>,
    /// Whether it has rejection metadata.
    pub(crate) is_dead_letter: bool,
    /// The room that the message uses in the broker. Dropping the entry frees it.
    pub(crate) quota: QuotaGuard,
}

impl Entry {
    /// A new message that is kept in memory.
    pub(crate) fn new(message: Arc<Message>, published_at: Timestamp, quota: QuotaGuard) -> Self {
        Self {
            key: message.ordering_key.as_deref().map(|key| abbreviate(key).into()),
            published_at,
            count: 0,
            first_received_at: None,
            is_dead_letter: is_dead_letter(&message.headers),
            message: Some(message),
            quota,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Availability {
    /// In the list of available messages.
    Ready,
    /// Waits for an earlier message with the same key.
    Behind,
    /// Taken, but its delivery count isn't stored yet.
    Taken,
    /// Leased until this time.
    Leased(Mono),
    /// Leased until this time. Its settlement isn't stored yet.
    Settling(Mono),
    /// Released, and available from this time on.
    Delayed(Mono),
    /// Published with a delay. It lines up behind the other messages of its key only when the delay
    /// ends.
    Scheduled(Mono),
}

impl Availability {
    /// The state that operators see. An expired lease or delay still shows until the next receive.
    fn label(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Behind => "behind",
            Self::Taken | Self::Leased(_) | Self::Settling(_) => "leased",
            Self::Delayed(_) | Self::Scheduled(_) => "delayed",
        }
    }
}

#[derive(Debug)]
struct Item {
    entry: Entry,
    state: Availability,
}

/// A message that was taken for delivery.
#[derive(Debug, Clone)]
pub(crate) struct TakenMessage {
    pub(crate) sequence: Sequence,
    /// Number of deliveries, including this one.
    pub(crate) count: u32,
    pub(crate) first_received_at: Timestamp,
    pub(crate) lease: Lease,
    /// `None` until it is read from the disk.
    pub(crate) message: Option<Arc<Message>>,
    /// Why the stored message can't be decoded.
    pub(crate) undecodable: Option<String>,
}

/// A message that an operator looks at.
pub(crate) struct PeekedMessage {
    pub(crate) sequence: Sequence,
    /// `None` until it is read from the disk, or if it was removed in the meantime.
    pub(crate) message: Option<Arc<Message>>,
    pub(crate) deliveries: u32,
    pub(crate) state: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LeaseError {
    #[error("the lease expired, or the delivery is already settled")]
    Ended,
    #[error("an earlier settlement is still in progress")]
    Settling,
}

#[derive(Debug, Default)]
pub(crate) struct Index {
    items: BTreeMap<Sequence, Item>,
    /// The available messages: those without a key, and at most the first of each key.
    ready: VecDeque<Sequence>,
    /// The messages of each key in order. We call each list a *lane*. Only the first message of a
    /// lane can be taken, so none overtakes another.
    lanes: HashMap<Arc<str>, VecDeque<Sequence>>,
    /// When leases expire and delays end.
    timers: BTreeSet<(Mono, Sequence)>,
    /// Recent deduplication ids. Unused by the durable broker.
    pub(crate) dedup: DedupCache,
    /// Whether the disk is deleting all messages. None can be taken meanwhile.
    is_purging: bool,
}

impl Index {
    /// Adds a message. Call it in sequence order.
    pub(crate) fn push(&mut self, sequence: Sequence, entry: Entry, delayed_until: Option<Mono>) {
        let is_first_of_key = self.join_lane(sequence, entry.key.clone());
        let state = match delayed_until {
            // Only the first message of a key is ever taken, so the others have no delay.
            _ if !is_first_of_key => Availability::Behind,
            Some(until) => Availability::Delayed(until),
            None => Availability::Ready,
        };
        self.items.insert(sequence, Item { entry, state });
        self.schedule(sequence, state);
    }

    /// Adds a message that was published with a delay. Until the delay ends, the message doesn't
    /// block later messages with the same key: a reminder for tomorrow must not stop today's
    /// messages.
    pub(crate) fn push_scheduled(&mut self, sequence: Sequence, entry: Entry, until: Mono) {
        let state = Availability::Scheduled(until);
        self.items.insert(sequence, Item { entry, state });
        self.schedule(sequence, state);
    }

    /// Puts a message behind the others of its key. Returns whether it is the first.
    fn join_lane(&mut self, sequence: Sequence, key: Option<Arc<str>>) -> bool {
        key.is_none_or(|key| {
            let lane = self.lanes.entry(key).or_default();
            lane.push_back(sequence);
            lane.len() == 1
        })
    }

    /// Whether a message is available. Ignores leases and delays that have ended since the last
    /// call of `expire_timers`.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    pub(crate) fn is_dead_letter(&self, sequence: Sequence) -> bool {
        self.items.get(&sequence).is_some_and(|item| item.entry.is_dead_letter)
    }

    /// When the next lease expires or the next delay ends.
    pub(crate) fn next_due(&self) -> Option<Mono> {
        self.timers.first().map(|(due, _)| *due)
    }

    /// The number of messages.
    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    /// When the oldest message was published.
    pub(crate) fn oldest(&self) -> Option<Timestamp> {
        self.items.first_key_value().map(|(_, item)| item.entry.published_at)
    }

    /// The oldest messages, without taking them.
    pub(crate) fn peek(&self, max: usize) -> Vec<PeekedMessage> {
        let oldest = self.items.iter().take(max).map(|(&sequence, item)| PeekedMessage {
            sequence,
            message: item.entry.message.clone(),
            deliveries: item.entry.count,
            state: item.state.label(),
        });
        oldest.collect()
    }

    /// Ends the leases and delays that are due, so that their messages can be taken.
    pub(crate) fn expire_timers(&mut self, now: Mono) {
        while let Some(&(due, sequence)) = self.timers.first()
            && due <= now
        {
            self.timers.pop_first();
            let is_first_of_key = match self.items.get(&sequence) {
                Some(Item { entry, state: Availability::Scheduled(_) }) => {
                    self.join_lane(sequence, entry.key.clone())
                }
                _ => true,
            };
            self.set_state(
                sequence,
                if is_first_of_key { Availability::Ready } else { Availability::Behind },
            );
        }
    }

    /// How many ready messages one receive takes: at most `max`, and no more once they have reached
    /// `MAX_RECEIVE_BYTES`.
    fn batch_size(&self, max: usize) -> usize {
        let mut bytes = 0;
        let batch = self.ready.iter().take(max).take_while(|sequence| {
            let has_room = bytes < MAX_RECEIVE_BYTES;
            bytes += self.items.get(sequence).map_or(0, |item| item.entry.quota.bytes());
            has_room
        });
        batch.count()
    }

    /// Reserves up to `max` messages and counts their delivery. Call [`Self::confirm_take`] or
    /// [`Self::cancel_take`] next.
    pub(crate) fn take(&mut self, max: usize, lease: Lease, now: Timestamp) -> Vec<TakenMessage> {
        if self.is_purging {
            return Vec::new();
        }
        self.expire_timers(lease.received);
        let batch = self.ready.drain(..self.batch_size(max)).filter_map(|sequence| {
            let Item { entry, state } = self.items.get_mut(&sequence)?;
            *state = Availability::Taken;
            entry.count = entry.count.saturating_add(1);
            Some(TakenMessage {
                sequence,
                count: entry.count,
                first_received_at: *entry.first_received_at.get_or_insert(now),
                lease,
                message: entry.message.clone(),
                undecodable: None,
            })
        });
        batch.collect()
    }

    /// Starts the leases of taken messages.
    pub(crate) fn confirm_take(&mut self, batch: &[TakenMessage]) {
        for taken in batch {
            self.set_state(taken.sequence, Availability::Leased(taken.lease.until));
        }
    }

    /// Puts taken messages back at the front. Nobody received them, so the deliveries don't count.
    pub(crate) fn cancel_take(&mut self, batch: &[TakenMessage]) {
        for taken in batch.iter().rev() {
            let Some(item) = self.items.get_mut(&taken.sequence) else { continue };
            item.state = Availability::Ready;
            item.entry.count = item.entry.count.saturating_sub(1);
            if item.entry.count == 0 {
                item.entry.first_received_at = None;
            }
            self.ready.push_front(taken.sequence);
        }
    }

    /// Reserves a delivery for its settlement. `count` is the delivery's number. Call
    /// [`Self::remove`], [`Self::release`] or [`Self::cancel_settle`] next.
    pub(crate) fn begin_settle(
        &mut self,
        sequence: Sequence,
        count: u32,
        now: Mono,
    ) -> Result<(), LeaseError> {
        let item = self.items.get_mut(&sequence).ok_or(LeaseError::Ended)?;
        match item.state {
            _ if item.entry.count != count => Err(LeaseError::Ended),
            Availability::Leased(until) if until > now => {
                item.state = Availability::Settling(until);
                self.timers.remove(&(until, sequence));
                Ok(())
            }
            Availability::Settling(_) => Err(LeaseError::Settling),
            _ => Err(LeaseError::Ended),
        }
    }

    /// Extends the lease of a delivery. `count` is the delivery's number.
    pub(crate) fn extend(
        &mut self,
        sequence: Sequence,
        count: u32,
        now: Mono,
        until: Mono,
    ) -> Result<(), LeaseError> {
        self.begin_settle(sequence, count, now)?;
        self.set_state(sequence, Availability::Leased(until));
        Ok(())
    }

    /// Restores the lease after the settlement couldn't be stored.
    pub(crate) fn cancel_settle(&mut self, sequence: Sequence) {
        if let Some(Availability::Settling(until)) =
            self.items.get(&sequence).map(|item| item.state)
        {
            self.set_state(sequence, Availability::Leased(until));
        }
    }

    /// Removes a message. The next message with the same key becomes available.
    pub(crate) fn remove(&mut self, sequence: Sequence) {
        let Some(item) = self.items.remove(&sequence) else { return };
        let Some(key) = item.entry.key else { return };
        let Some(lane) = self.lanes.get_mut(&key) else { return };
        lane.pop_front();
        match lane.front().copied() {
            Some(next) => self.set_state(next, Availability::Ready),
            None => drop(self.lanes.remove(&key)),
        }
    }

    /// Makes a message available again, immediately or from `until` on. It stays the first of its
    /// key.
    pub(crate) fn release(&mut self, sequence: Sequence, until: Option<Mono>) {
        self.set_state(sequence, until.map_or(Availability::Ready, Availability::Delayed));
    }

    /// Reserves all messages for their deletion. Call [`Self::purge`] or [`Self::cancel_purge`] next.
    /// Returns false if a message is being taken, because the disk may still have to read it.
    pub(crate) fn begin_purge(&mut self) -> bool {
        let is_busy = self.items.values().any(|item| item.state == Availability::Taken);
        !is_busy && !std::mem::replace(&mut self.is_purging, true)
    }

    pub(crate) fn cancel_purge(&mut self) {
        self.is_purging = false;
    }

    /// Removes all messages and deduplication ids. Returns the number of messages.
    pub(crate) fn purge(&mut self) -> usize {
        std::mem::take(self).len()
    }

    fn set_state(&mut self, sequence: Sequence, state: Availability) {
        if let Some(item) = self.items.get_mut(&sequence) {
            item.state = state;
            self.schedule(sequence, state);
        }
    }

    /// Adds a message to the ready list or the timers, as its new state requires.
    fn schedule(&mut self, sequence: Sequence, state: Availability) {
        match state {
            Availability::Ready => self.ready.push_back(sequence),
            Availability::Leased(due)
            | Availability::Delayed(due)
            | Availability::Scheduled(due) => {
                self.timers.insert((due, sequence));
            }
            Availability::Behind | Availability::Taken | Availability::Settling(_) => {}
        }
    }
}

#[cfg(test)]
#[path = "index_tests.rs"]
mod tests;

//! The state of one queue: its messages, their leases and delays, and the order within each key.
//!
//! Nothing here waits, locks or uses the disk. If a change must reach the disk before anyone sees it, it has two
//! steps. [`Ledger::take`] and [`Ledger::hold`] reserve a message, and another call then completes or undoes the
//! change. The brokers in memory and on the disk use the same steps.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use pumphouse_contract::{Message, Mono, Timestamp};

use crate::limits::Charge;
use crate::peek::Glimpse;
use crate::recent::Recent;

/// A number that increases with every message. It defines the order within a key.
pub(crate) type Sequence = u64;

/// A message to add to the ledger.
#[derive(Debug)]
pub(crate) struct Entry {
    /// The ordering key. Messages with the same key are delivered one after the other.
    pub(crate) key: Option<Arc<str>>,
    pub(crate) published_at: Timestamp,
    /// Number of deliveries so far.
    pub(crate) count: u32,
    pub(crate) first_received_at: Option<Timestamp>,
    /// `None` if the message is only on the disk.
    pub(crate) message: Option<Arc<Message>>,
    /// Frees the message's share of the quota when it is removed.
    pub(crate) _charge: Charge,
}

impl Entry {
    /// A new message that is kept in memory.
    pub(crate) fn new(message: Arc<Message>, published_at: Timestamp, charge: Charge) -> Self {
        Self {
            key: message.ordering_key.as_deref().map(Arc::from),
            published_at,
            count: 0,
            first_received_at: None,
            message: Some(message),
            _charge: charge,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// In the list of available messages.
    Ready,
    /// Waits for an earlier message with the same key.
    Behind,
    /// Taken, but its lease isn't stored yet.
    Granting,
    /// Leased until this time.
    Leased(Mono),
    /// Leased until this time. Its settlement isn't stored yet.
    Settling(Mono),
    /// Released, and available from this time on.
    Delayed(Mono),
}

impl State {
    /// The state that operators see. An expired lease or delay still shows until the next receive.
    fn label(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Behind => "behind",
            Self::Granting | Self::Leased(_) | Self::Settling(_) => "leased",
            Self::Delayed(_) => "delayed",
        }
    }
}

#[derive(Debug)]
struct Kept {
    entry: Entry,
    state: State,
}

/// A message that was taken for delivery.
#[derive(Debug, Clone)]
pub(crate) struct Grant {
    pub(crate) sequence: Sequence,
    /// Number of deliveries, including this one.
    pub(crate) count: u32,
    pub(crate) first_received_at: Timestamp,
    /// `None` until it is read from the disk.
    pub(crate) message: Option<Arc<Message>>,
    /// Why the stored message can't be decoded.
    pub(crate) undecodable: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stale {
    /// The lease expired, or the delivery is already settled.
    Gone,
    /// An earlier settlement of the delivery is still in progress.
    Pending,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    kept: BTreeMap<Sequence, Kept>,
    /// The available messages: those without a key, and at most the first of each key.
    ready: VecDeque<Sequence>,
    /// The messages of each key in order. Only the first can be taken, so none overtakes another.
    lanes: HashMap<Arc<str>, VecDeque<Sequence>>,
    /// When leases expire and delays end.
    timers: BTreeSet<(Mono, Sequence)>,
    /// Recent deduplication ids. Unused by the durable broker.
    pub(crate) recent: Recent,
}

impl Ledger {
    pub(crate) fn push(&mut self, sequence: Sequence, entry: Entry) {
        let state = if self.join_lane(sequence, &entry) { State::Ready } else { State::Behind };
        if state == State::Ready {
            self.ready.push_back(sequence);
        }
        self.kept.insert(sequence, Kept { entry, state });
    }

    /// Adds a stored message with the end of its lease or delay. Call it in sequence order.
    pub(crate) fn restore(&mut self, sequence: Sequence, entry: Entry, until: Mono) {
        // Only the first message of a key was ever taken, so the others have no lease or delay.
        let state =
            if self.join_lane(sequence, &entry) { State::Delayed(until) } else { State::Behind };
        if state != State::Behind {
            self.timers.insert((until, sequence));
        }
        self.kept.insert(sequence, Kept { entry, state });
    }

    /// Whether the message is the first of its key. Always true without a key.
    fn join_lane(&mut self, sequence: Sequence, entry: &Entry) -> bool {
        let Some(key) = &entry.key else { return true };
        let lane = self.lanes.entry(Arc::clone(key)).or_default();
        lane.push_back(sequence);
        lane.len() == 1
    }

    /// Whether a message is available now.
    pub(crate) fn any_ready(&mut self, now: Mono) -> bool {
        self.promote(now);
        !self.ready.is_empty()
    }

    /// Whether a message was available at the last update. Ignores leases and delays that ended since.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// When the next lease expires or the next delay ends.
    pub(crate) fn next_due(&self) -> Option<Mono> {
        self.timers.first().map(|(due, _)| *due)
    }

    /// The number of messages, and when the oldest was published.
    pub(crate) fn depth(&self) -> (usize, Option<Timestamp>) {
        let oldest = self.kept.first_key_value().map(|(_, kept)| kept.entry.published_at);
        (self.kept.len(), oldest)
    }

    /// The oldest messages, without taking them.
    pub(crate) fn peek(&self, max: usize) -> Vec<Glimpse> {
        let oldest = self.kept.iter().take(max);
        let glimpse = |(sequence, kept): (&Sequence, &Kept)| Glimpse {
            sequence: *sequence,
            message: kept.entry.message.clone(),
            deliveries: kept.entry.count,
            state: kept.state.label(),
        };
        oldest.map(glimpse).collect()
    }

    /// Makes messages available whose lease or delay has ended.
    fn promote(&mut self, now: Mono) {
        while let Some(&(due, sequence)) = self.timers.first() {
            if due > now {
                break;
            }
            self.timers.pop_first();
            if let Some(kept) = self.kept.get_mut(&sequence) {
                kept.state = State::Ready;
                self.ready.push_back(sequence);
            }
        }
    }

    /// Reserves up to `max` messages and counts their delivery. Call [`Self::grant`] or [`Self::ungrant`] next.
    pub(crate) fn take(&mut self, now: Mono, wall: Timestamp, max: usize) -> Vec<Grant> {
        self.promote(now);
        let count = max.min(self.ready.len());
        let kept = &mut self.kept;
        self.ready
            .drain(..count)
            .filter_map(|sequence| Some(kept.get_mut(&sequence)?.begin(sequence, wall)))
            .collect()
    }

    /// Starts the lease of a taken message, after the lease was stored.
    pub(crate) fn grant(&mut self, sequence: Sequence, until: Mono) {
        self.lease(sequence, until);
    }

    /// Returns a taken message whose lease couldn't be stored. Nobody received it, so the delivery doesn't count.
    pub(crate) fn ungrant(&mut self, sequence: Sequence) {
        if let Some(kept) = self.kept.get_mut(&sequence) {
            kept.state = State::Ready;
            kept.entry.count = kept.entry.count.saturating_sub(1);
            if kept.entry.count == 0 {
                kept.entry.first_received_at = None;
            }
            self.ready.push_front(sequence);
        }
    }

    fn lease(&mut self, sequence: Sequence, until: Mono) {
        if let Some(kept) = self.kept.get_mut(&sequence) {
            kept.state = State::Leased(until);
            self.timers.insert((until, sequence));
        }
    }

    /// Reserves a delivery for its settlement. `count` is the delivery's number. Call [`Self::remove`],
    /// [`Self::release`] or [`Self::unhold`] next.
    pub(crate) fn hold(&mut self, sequence: Sequence, count: u32, now: Mono) -> Result<(), Stale> {
        let kept = self.kept.get_mut(&sequence).ok_or(Stale::Gone)?;
        match kept.state {
            _ if kept.entry.count != count => Err(Stale::Gone),
            State::Leased(until) if until > now => {
                kept.state = State::Settling(until);
                self.timers.remove(&(until, sequence));
                Ok(())
            }
            State::Settling(_) => Err(Stale::Pending),
            State::Leased(_)
            | State::Ready
            | State::Behind
            | State::Granting
            | State::Delayed(_) => Err(Stale::Gone),
        }
    }

    /// Extends the lease of a delivery. `count` is the delivery's number.
    pub(crate) fn extend(
        &mut self,
        sequence: Sequence,
        count: u32,
        now: Mono,
        until: Mono,
    ) -> Result<(), Stale> {
        self.hold(sequence, count, now)?;
        self.lease(sequence, until);
        Ok(())
    }

    /// Restores the lease after the settlement couldn't be stored.
    pub(crate) fn unhold(&mut self, sequence: Sequence) {
        if let Some(State::Settling(until)) = self.kept.get(&sequence).map(|kept| kept.state) {
            self.lease(sequence, until);
        }
    }

    /// Removes a message. The next message with the same key becomes available.
    pub(crate) fn remove(&mut self, sequence: Sequence) {
        let Some(kept) = self.kept.remove(&sequence) else { return };
        let Some(key) = kept.entry.key else { return };
        let Some(lane) = self.lanes.get_mut(&key) else { return };
        lane.pop_front();
        match lane.front().copied() {
            Some(next) => self.make_ready(next),
            None => drop(self.lanes.remove(&key)),
        }
    }

    /// Makes a message available again, immediately or from `until` on. It stays the first of its key.
    pub(crate) fn release(&mut self, sequence: Sequence, until: Option<Mono>) {
        let Some(until) = until else { return self.make_ready(sequence) };
        if let Some(kept) = self.kept.get_mut(&sequence) {
            kept.state = State::Delayed(until);
            self.timers.insert((until, sequence));
        }
    }

    fn make_ready(&mut self, sequence: Sequence) {
        if let Some(kept) = self.kept.get_mut(&sequence) {
            kept.state = State::Ready;
            self.ready.push_back(sequence);
        }
    }
}

impl Kept {
    /// Counts a new delivery.
    fn begin(&mut self, sequence: Sequence, wall: Timestamp) -> Grant {
        self.state = State::Granting;
        self.entry.count = self.entry.count.saturating_add(1);
        Grant {
            sequence,
            count: self.entry.count,
            first_received_at: *self.entry.first_received_at.get_or_insert(wall),
            message: self.entry.message.clone(),
            undecodable: None,
        }
    }
}

#[cfg(test)]
#[path = "ledger_tests.rs"]
mod tests;

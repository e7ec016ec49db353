//! Keeps the order of one key's buffered messages, by delivering one at a time.
//!
//! Pub/Sub pushes released messages again after a delay. The lane remembers them as a `Gap` until
//! they return, so that later messages of the key can't overtake them.

use std::collections::VecDeque;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use pumphouse_contract::Mono;
use pumphouse_contract::message_memory::CountedBytes;

/// How long a gap waits for its messages after their delay has ended.
const GAP_TIMEOUT: Duration = Duration::from_secs(60);

/// The maximum number of released messages per key to wait for.
const MAX_GAP_MESSAGES: usize = 10_000;

/// A message that arrives before earlier ones of its key is released, with at least this delay.
const MIN_REORDER_DELAY: Duration = Duration::from_secs(1);

/// A message that the service has pushed.
#[derive(Debug)]
pub(crate) struct PushedMessage {
    pub(crate) received: ReceivedMessage,
    pub(crate) received_at: Mono,
    /// When its lease began or was last extended.
    pub(crate) lease_start: Mono,
    pub(crate) lease_end: Mono,
    /// Counts the message towards the host's memory limit. `None` until it is pushed to the
    /// backlog.
    pub(crate) counted: Option<CountedBytes>,
}

impl PushedMessage {
    pub(crate) fn id(&self) -> &str {
        self.received.message.as_ref().map_or("", |message| &message.message_id)
    }

    pub(crate) fn key(&self) -> &str {
        self.received.message.as_ref().map_or("", |message| &message.ordering_key)
    }

    pub(crate) fn ack_id(&self) -> &str {
        &self.received.ack_id
    }

    /// Whether less than `min_remaining` remains of the lease. At least a quarter of the lease must
    /// have passed, or a lease that is shorter than `min_remaining` would be extended constantly.
    pub(crate) fn needs_extension(&self, now: Mono, min_remaining: Duration) -> bool {
        let quarter = self.lease_end.since(self.lease_start) / 4;
        self.lease_end.since(now) < min_remaining && now.since(self.lease_start) >= quarter
    }
}

/// The message that the host is handling.
#[derive(Debug)]
pub(crate) struct InFlight {
    pub(crate) id: String,
    pub(crate) ack_id: String,
    pub(crate) lease_end: Mono,
}

/// Released messages, which must return before later ones can be delivered.
#[derive(Debug)]
pub(crate) struct Gap {
    /// Their ids, in order.
    missing: VecDeque<String>,
    /// When the first one can return.
    expected_at: Mono,
}

impl Gap {
    pub(crate) fn new(
        first: String,
        others: impl IntoIterator<Item = String>,
        expected_at: Mono,
    ) -> Self {
        let mut gap = Self { missing: VecDeque::from([first]), expected_at };
        gap.extend(others);
        gap
    }

    /// Returns whether an arriving message may be buffered, and shrinks the gap if so. The gap's
    /// first message is always accepted. Its other messages are accepted only from `expected_at`
    /// on. The service keeps the order, so if it skips messages that are due, they must have been
    /// dead-lettered, or gone to another host.
    fn accept(&mut self, id: &str, now: Mono) -> bool {
        if self.is_expired(now) {
            self.missing.clear();
            return true;
        }
        match self.missing.iter().position(|missing| missing == id) {
            None => false,
            Some(index) if index > 0 && now < self.expected_at => false,
            Some(index) => {
                self.missing.drain(..=index);
                true
            }
        }
    }

    pub(crate) fn is_expired(&self, now: Mono) -> bool {
        now >= self.expected_at.plus(GAP_TIMEOUT)
    }

    /// Adds messages to the end of the gap. Those beyond `MAX_GAP_MESSAGES` aren't remembered, so
    /// only the service keeps their order.
    pub(crate) fn extend(&mut self, ids: impl IntoIterator<Item = String>) {
        for id in ids {
            if self.missing.len() < MAX_GAP_MESSAGES && !self.missing.contains(&id) {
                self.missing.push_back(id);
            }
        }
    }
}

/// Where an arriving message belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Position {
    /// It replaces the older delivery at this index.
    Replace(usize),
    /// First, because it is a new delivery of the message that the host is handling.
    Front,
    /// Last.
    Back,
    /// It must be released with this delay, because earlier messages are still missing.
    Release(Duration),
}

/// A release in progress, which includes the key's buffered messages.
#[derive(Debug)]
pub(crate) struct PendingRelease {
    pub(crate) delay: Duration,
    /// The key's buffered messages, which the same request releases.
    pub(crate) followers: VecDeque<PushedMessage>,
    /// Messages that arrived in the meantime. They are buffered or released when the release ends.
    pub(crate) new_arrivals: VecDeque<PushedMessage>,
    /// The ids of messages that arrived in the meantime and didn't fit into the buffer.
    pub(crate) overflowed: Vec<String>,
}

/// The buffered messages of one ordering key, or a single message that has no order.
#[derive(Debug, Default)]
pub(crate) struct Lane {
    pub(crate) queue: VecDeque<PushedMessage>,
    pub(crate) in_flight: Option<InFlight>,
    pub(crate) pending_release: Option<PendingRelease>,
    pub(crate) gap: Option<Gap>,
    /// Whether the lane is in the backlog's queue of lanes that have a message to deliver.
    pub(crate) is_queued: bool,
}

impl Lane {
    /// Whether the first message can be delivered.
    pub(crate) fn is_ready(&self) -> bool {
        self.in_flight.is_none() && self.pending_release.is_none() && !self.queue.is_empty()
    }

    /// Whether there are no messages.
    pub(crate) fn is_idle(&self) -> bool {
        self.in_flight.is_none() && self.pending_release.is_none() && self.queue.is_empty()
    }

    /// Whether the lane can be forgotten.
    pub(crate) fn is_expired(&self, now: Mono) -> bool {
        self.is_idle() && self.gap.as_ref().is_none_or(|gap| gap.is_expired(now))
    }

    /// Decides where an arriving message goes. If it must be released, adds it to the gap.
    pub(crate) fn position_for(&mut self, id: &str, now: Mono) -> Position {
        if self.in_flight.as_ref().is_some_and(|in_flight| in_flight.id == id) {
            let first = self.queue.front().is_some_and(|first| first.id() == id);
            return if first { Position::Replace(0) } else { Position::Front };
        }
        if let Some(index) = self.queue.iter().position(|buffered| buffered.id() == id) {
            return Position::Replace(index);
        }
        let Some(gap) = &mut self.gap else { return Position::Back };
        if gap.accept(id, now) {
            if gap.missing.is_empty() {
                self.gap = None;
            }
            return Position::Back;
        }
        gap.extend([id.to_owned()]);
        Position::Release(gap.expected_at.since(now).max(MIN_REORDER_DELAY))
    }

    /// Adds released messages to the front of the gap.
    pub(crate) fn open_gap(
        &mut self,
        first: String,
        others: impl IntoIterator<Item = String>,
        expected_at: Mono,
    ) {
        let mut gap = Gap::new(first, others, expected_at);
        gap.extend(self.gap.take().into_iter().flat_map(|previous| previous.missing));
        self.gap = Some(gap);
    }

    /// Removes and returns the buffered messages from index `start` on. They become a gap, so they
    /// must return before later ones can be delivered.
    pub(crate) fn split_off(&mut self, start: usize, expected_at: Mono) -> Vec<PushedMessage> {
        let removed: Vec<PushedMessage> = self.queue.drain(start.min(self.queue.len())..).collect();
        if let Some(first) = removed.first() {
            let missing = removed.iter().map(|buffered| buffered.id().to_owned());
            self.open_gap(first.id().to_owned(), missing, expected_at);
        }
        removed
    }
}

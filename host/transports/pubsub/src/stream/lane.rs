//! The messages of one ordering key, or a single message that has no order.

use std::collections::VecDeque;
use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use pumphouse_contract::Mono;

/// How long to wait for released messages after their delay.
const PATIENCE: Duration = Duration::from_secs(60);

/// The maximum number of released messages per key to wait for.
const REMEMBERED: usize = 10_000;

/// The minimum delay of a message that arrived before others that must precede it.
const AFTER_OTHERS: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Pushed {
    pub(crate) received: ReceivedMessage,
    /// When it arrived.
    pub(crate) at: Mono,
    /// When its lease began or was last extended.
    pub(crate) from: Mono,
    /// When its lease ends.
    pub(crate) until: Mono,
}

impl Pushed {
    pub(crate) fn id(&self) -> &str {
        self.received.message.as_ref().map_or("", |message| &message.message_id)
    }

    pub(crate) fn key(&self) -> &str {
        self.received.message.as_ref().map_or("", |message| &message.ordering_key)
    }

    pub(crate) fn ack_id(&self) -> &str {
        &self.received.ack_id
    }

    /// Whether less than `need` remains of the lease. At least a quarter of the lease must have passed, because no
    /// extension may be long enough for `need`.
    pub(crate) fn is_due(&self, now: Mono, need: Duration) -> bool {
        let quarter = self.until.since(self.from) / 4;
        self.until.since(now) < need && now.since(self.from) >= quarter
    }
}

/// The message that the pump is handling.
#[derive(Debug)]
pub(crate) struct Out {
    pub(crate) id: String,
    pub(crate) ack_id: String,
    pub(crate) until: Mono,
}

/// Released messages, which must return before later ones can be delivered.
#[derive(Debug)]
pub(crate) struct Gap {
    /// Their ids, in order.
    gone: VecDeque<String>,
    /// When the first one can return.
    back: Mono,
}

impl Gap {
    pub(crate) fn new(first: String, others: impl IntoIterator<Item = String>, back: Mono) -> Self {
        let mut gap = Self { gone: VecDeque::from([first]), back };
        gap.also(others);
        gap
    }

    /// Whether this message is next. Usually that is the first missing one. If a later one arrives although the first
    /// had time to return, those before it won't come, because the service keeps their order: the dead-letter policy
    /// forwarded them, or another host has them.
    fn arrives(&mut self, id: &str, now: Mono) -> bool {
        if self.is_over(now) {
            self.gone.clear();
            return true;
        }
        match self.gone.iter().position(|gone| gone == id) {
            None => false,
            Some(at) if at > 0 && now < self.back => false,
            Some(at) => {
                self.gone.drain(..=at);
                true
            }
        }
    }

    pub(crate) fn is_over(&self, now: Mono) -> bool {
        now >= self.back.plus(PATIENCE)
    }

    /// Adds messages that were released after the others. Beyond the limit, only the service keeps the order.
    pub(crate) fn also(&mut self, ids: impl IntoIterator<Item = String>) {
        for id in ids {
            if self.gone.len() < REMEMBERED && !self.gone.contains(&id) {
                self.gone.push_back(id);
            }
        }
    }
}

/// Where an arriving message belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// It replaces the older delivery at this index.
    Instead(usize),
    /// First, because it is a new delivery of the message that the pump is handling.
    Front,
    /// Last.
    Back,
    /// It must be released with this delay, because earlier messages are still missing.
    Away(Duration),
}

/// A release in progress, which includes the key's buffered messages.
#[derive(Debug)]
pub(crate) struct Leaving {
    pub(crate) delay: Duration,
    /// The messages that are released too.
    pub(crate) followers: VecDeque<Pushed>,
    /// Messages that arrived in the meantime. They get a place when the release ends.
    pub(crate) meanwhile: VecDeque<Pushed>,
    /// Messages that arrived in the meantime and didn't fit into the buffer.
    pub(crate) refused: Vec<String>,
}

#[derive(Debug, Default)]
pub(crate) struct Lane {
    pub(crate) queue: VecDeque<Pushed>,
    pub(crate) out: Option<Out>,
    pub(crate) leaving: Option<Leaving>,
    pub(crate) gap: Option<Gap>,
    /// Whether the lane is in the queue of those with a message to deliver.
    pub(crate) listed: bool,
}

impl Lane {
    /// Whether the first message can be delivered.
    pub(crate) fn is_free(&self) -> bool {
        self.out.is_none() && self.leaving.is_none() && !self.queue.is_empty()
    }

    /// Whether there are no messages.
    pub(crate) fn is_idle(&self) -> bool {
        self.out.is_none() && self.leaving.is_none() && self.queue.is_empty()
    }

    /// Whether the lane can be forgotten.
    pub(crate) fn is_over(&self, now: Mono) -> bool {
        self.is_idle() && self.gap.as_ref().is_none_or(|gap| gap.is_over(now))
    }

    /// Finds the place of an arriving message. If it can't stay, remembers it.
    pub(crate) fn place(&mut self, id: &str, now: Mono) -> Place {
        if self.out.as_ref().is_some_and(|out| out.id == id) {
            let first = self.queue.front().is_some_and(|first| first.id() == id);
            return if first { Place::Instead(0) } else { Place::Front };
        }
        if let Some(at) = self.queue.iter().position(|held| held.id() == id) {
            return Place::Instead(at);
        }
        let Some(gap) = &mut self.gap else { return Place::Back };
        if gap.arrives(id, now) {
            if gap.gone.is_empty() {
                self.gap = None;
            }
            return Place::Back;
        }
        gap.also([id.to_owned()]);
        Place::Away(gap.back.since(now).max(AFTER_OTHERS))
    }

    /// Remembers released messages, which precede those that were released earlier.
    pub(crate) fn leave(
        &mut self,
        first: String,
        others: impl IntoIterator<Item = String>,
        back: Mono,
    ) {
        let mut gap = Gap::new(first, others, back);
        gap.also(self.gap.take().into_iter().flat_map(|before| before.gone));
        self.gap = Some(gap);
    }

    /// Removes the messages from this index on. They must return before later ones can be delivered.
    pub(crate) fn cut(&mut self, from: usize, back: Mono) -> Vec<Pushed> {
        let cut: Vec<Pushed> = self.queue.drain(from.min(self.queue.len())..).collect();
        if let Some(first) = cut.first() {
            let gone = cut.iter().map(|held| held.id().to_owned());
            self.leave(first.id().to_owned(), gone, back);
        }
        cut
    }
}

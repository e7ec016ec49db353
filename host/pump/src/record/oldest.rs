//! Remembers the oldest message that is being retried, for the status. Such a message can block its
//! ordering key for hours. Nothing else would show that, because the subscription still handles
//! other keys, and so doesn't count as stalled.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::UnfinishedMessage;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Message, Mono};

use crate::verdict::FORGET_AFTER_SECONDS;

/// The maximum length of the message's id and of its ordering key. Senders can make them very long,
/// and the host includes both in each heartbeat, its periodic report to the other hosts.
const MAX_NAME_BYTES: usize = 100;

/// The maximum number of tracked messages. Further ones are ignored. That rarely hides the oldest
/// message, because a message that fails later is usually younger.
const MAX_MESSAGES: usize = 256;

#[derive(Default)]
pub(crate) struct OldestUnfinished {
    /// The messages that have gone back to their source for a retry, by the hash of their id.
    messages: Mutex<HashMap<u64, Released>>,
    hasher: RandomState,
    /// Whether `messages` may have entries. If not, `record_removal` can skip the lock.
    has_messages: AtomicBool,
}

struct Released {
    /// The message, with the age that it had at `first_at`.
    message: UnfinishedMessage,
    first_at: Mono,
    expires_at: Mono,
}

impl Released {
    fn age_seconds(&self, now: Mono) -> u64 {
        self.message.age_seconds.saturating_add(now.since(self.first_at).as_secs())
    }
}

impl OldestUnfinished {
    /// Records that a message has gone back to its source, and is due again after `delay`. `age` is
    /// ignored if the message is already tracked.
    pub(crate) fn record_release(
        &self,
        message: &Message,
        age: Duration,
        delay: Duration,
        now: Mono,
    ) {
        let hash = self.hasher.hash_one(&message.id);
        let expires_at = now.plus(delay).plus(Duration::from_secs(FORGET_AFTER_SECONDS));

        let mut messages = self.messages.lock();
        if let Some(known) = messages.get_mut(&hash) {
            known.expires_at = expires_at;
        } else if messages.len() < MAX_MESSAGES {
            let message = UnfinishedMessage {
                age_seconds: age.as_secs(),
                id: shorten(&message.id, MAX_NAME_BYTES),
                key: message.ordering_key.as_deref().map(|key| shorten(key, MAX_NAME_BYTES)),
            };
            messages.insert(hash, Released { message, first_at: now, expires_at });
            self.has_messages.store(true, Ordering::Relaxed);
        }
    }

    pub(crate) fn record_removal(&self, message_id: &str) {
        if self.has_messages.load(Ordering::Relaxed) {
            let mut messages = self.messages.lock();
            messages.remove(&self.hasher.hash_one(message_id));
            self.has_messages.store(!messages.is_empty(), Ordering::Relaxed);
        }
    }

    /// Returns the oldest message that is being retried. Also forgets the messages that haven't
    /// come back in time, because another host has probably taken them.
    pub(crate) fn get(&self, now: Mono) -> Option<UnfinishedMessage> {
        let mut messages = self.messages.lock();
        messages.retain(|_, released| now <= released.expires_at);
        let oldest = messages.values().max_by_key(|released| released.age_seconds(now))?;
        Some(UnfinishedMessage { age_seconds: oldest.age_seconds(now), ..oldest.message.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_message_shows_until_it_fails_to_come_back() {
        let (oldest, seconds) = (OldestUnfinished::default(), Duration::from_secs);
        for (id, age) in [("young", 5), ("old", 50), ("middle", 20)] {
            let message = Message { id: id.to_owned(), ..Message::default() };
            oldest.record_release(&message, seconds(age), seconds(10), Mono(seconds(0)));
        }

        let shown = |now| oldest.get(Mono(seconds(now))).map(|it| (it.id, it.age_seconds));
        assert_eq!(shown(70), Some(("old".to_owned(), 120)));
        oldest.record_removal("old");
        assert_eq!(shown(70), Some(("middle".to_owned(), 90)));
        assert_eq!(shown(71), None);
    }
}

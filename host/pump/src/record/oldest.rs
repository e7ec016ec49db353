//! Remembers the oldest message that is being retried. It can block its ordering key for hours
//! while other messages are handled, so the subscription doesn't count as stalled.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::UnfinishedMessage;
use pumphouse_contract::{Message, Mono};

use super::stall::FORGET_AFTER;

/// Senders choose ids and keys, and each heartbeat has these two.
const MAX_NAME_BYTES: usize = 100;

/// Keeps only one message. After its removal, the next oldest shows when it is released again.
#[derive(Default)]
pub(crate) struct OldestUnfinished {
    oldest: Mutex<Option<Released>>,
    /// If false, a removal needs no lock.
    is_set: AtomicBool,
}

struct Released {
    id: String,
    key: Option<String>,
    at: Mono,
    age_at_release: Duration,
    expires_at: Mono,
}

impl Released {
    fn age(&self, now: Mono) -> Duration {
        self.age_at_release.saturating_add(now.since(self.at))
    }
}

impl OldestUnfinished {
    pub(crate) fn record_release(
        &self,
        message: &Message,
        age: Duration,
        delay: Duration,
        now: Mono,
    ) {
        let mut oldest = self.oldest.lock();
        let age_at_release = match &*oldest {
            // `age` may be an estimate that is too low.
            Some(same) if same.id == message.id => same.age(now).max(age),
            Some(other) if now <= other.expires_at && other.age(now) >= age => return,
            _ => age,
        };

        *oldest = Some(Released {
            id: message.id.clone(),
            key: message.ordering_key.clone(),
            at: now,
            age_at_release,
            expires_at: now.plus(delay).plus(FORGET_AFTER),
        });
        self.is_set.store(true, Ordering::Relaxed);
    }

    pub(crate) fn record_removal(&self, message_id: &str) {
        if self.is_set.load(Ordering::Relaxed) {
            let mut oldest = self.oldest.lock();
            oldest.take_if(|oldest| oldest.id == message_id);
            self.is_set.store(oldest.is_some(), Ordering::Relaxed);
        }
    }

    pub(crate) fn get(&self, now: Mono) -> Option<UnfinishedMessage> {
        let oldest = self.oldest.lock();
        let oldest = oldest.as_ref().filter(|oldest| now <= oldest.expires_at)?;
        Some(UnfinishedMessage {
            age_seconds: oldest.age(now).as_secs(),
            id: shorten(&oldest.id, MAX_NAME_BYTES),
            key: oldest.key.as_deref().map(|key| shorten(key, MAX_NAME_BYTES)),
        })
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
        assert_eq!(shown(71), None);
    }
}

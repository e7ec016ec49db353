//! Tracks the messages that a subscription has in progress, for its status and its shutdown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::{Message, Mono};

#[derive(Debug)]
struct Started {
    message: Arc<Message>,
    at: Mono,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// The messages by a serial number that increases, so the first entry is the oldest.
    started: Mutex<BTreeMap<u64, Started>>,
}

impl Progress {
    /// Counts a message as in progress until the guard is dropped.
    pub(crate) fn begin(&self, message: &Arc<Message>, now: Mono) -> InProgress<'_> {
        let mut started = self.started.lock();
        let id = started.last_key_value().map_or(0, |(last, _)| last + 1);
        started.insert(id, Started { message: message.clone(), at: now });
        InProgress { progress: self, id }
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.started.lock().len()
    }

    pub(crate) fn oldest(&self, now: Mono) -> Option<Duration> {
        self.started.lock().first_key_value().map(|(_, started)| now.since(started.at))
    }

    pub(crate) fn messages(&self) -> Vec<Arc<Message>> {
        self.started.lock().values().map(|started| started.message.clone()).collect()
    }
}

#[derive(Debug)]
pub(crate) struct InProgress<'a> {
    progress: &'a Progress,
    id: u64,
}

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.progress.started.lock().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_message_is_the_first_that_is_still_in_progress() {
        let progress = Progress::default();
        let at = |seconds| Mono(Duration::from_secs(seconds));
        let first = progress.begin(&Arc::default(), at(1));
        let second = progress.begin(&Arc::default(), at(3));
        assert_eq!(progress.oldest(at(5)), Some(Duration::from_secs(4)));
        drop(first);
        assert_eq!(progress.in_flight(), 1);
        assert_eq!(progress.oldest(at(5)), Some(Duration::from_secs(2)));
        drop(second);
        assert_eq!(progress.in_flight(), 0);
        assert_eq!(progress.oldest(at(5)), None);
    }
}

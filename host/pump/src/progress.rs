//! Counts the messages in progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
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
    /// Ids increase, so the first entry is the oldest.
    started: Mutex<BTreeMap<u64, Started>>,
    /// The number of messages that will probably be settled soon. Other settlements wait briefly
    /// for them, to share a request.
    expected_settlements: AtomicUsize,
}

impl Progress {
    /// Counts a message as in progress until the guard is dropped.
    pub(crate) fn begin(&self, message: &Arc<Message>, now: Mono) -> InProgress<'_> {
        let mut started = self.started.lock();
        let id = started.last_key_value().map_or(0, |(last, _)| last + 1);
        started.insert(id, Started { message: message.clone(), at: now });
        InProgress { progress: self, id }
    }

    /// Announces a settlement that will come soon, until the guard is withdrawn or dropped.
    pub(crate) fn expect_settlement(self: &Arc<Self>) -> ExpectedSettlement {
        self.expected_settlements.fetch_add(1, Ordering::AcqRel);
        ExpectedSettlement { progress: self.clone(), is_withdrawn: AtomicBool::new(false) }
    }

    pub(crate) fn expected_settlements(&self) -> usize {
        self.expected_settlements.load(Ordering::Acquire)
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

/// A settlement that will probably come soon, so that it is worth waiting for.
#[derive(Debug)]
pub(crate) struct ExpectedSettlement {
    progress: Arc<Progress>,
    is_withdrawn: AtomicBool,
}

impl ExpectedSettlement {
    /// Other settlements no longer wait for this message.
    pub(crate) fn withdraw(&self) {
        if !self.is_withdrawn.swap(true, Ordering::Relaxed) {
            self.progress.expected_settlements.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Drop for ExpectedSettlement {
    fn drop(&mut self) {
        self.withdraw();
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

    #[test]
    fn a_settlement_can_be_expected_before_its_message_is_in_progress() {
        let progress = Arc::new(Progress::default());
        let (first, second) = (progress.expect_settlement(), progress.expect_settlement());
        assert_eq!((progress.in_flight(), progress.expected_settlements()), (0, 2));
        drop(first);
        assert_eq!(progress.expected_settlements(), 1);
        drop(second);
        assert_eq!(progress.expected_settlements(), 0);
    }
}

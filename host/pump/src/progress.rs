//! Counts the messages in progress.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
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
    /// The number of received messages without a decision. Settlements wait briefly for them, to
    /// share a request.
    undecided: AtomicUsize,
}

impl Progress {
    fn started(&self) -> MutexGuard<'_, BTreeMap<u64, Started>> {
        self.started.lock()
    }

    /// Counts a message as in progress until the guard is dropped.
    pub(crate) fn begin(&self, message: &Arc<Message>, now: Mono) -> InProgress<'_> {
        let mut started = self.started();
        let id = started.last_key_value().map_or(0, |(last, _)| last + 1);
        started.insert(id, Started { message: message.clone(), at: now });
        InProgress { progress: self, id }
    }

    /// Counts a message as undecided until the guard is ended or dropped.
    pub(crate) fn add_undecided(self: &Arc<Self>) -> Undecided {
        self.undecided.fetch_add(1, Ordering::AcqRel);
        Undecided { progress: self.clone(), has_ended: AtomicBool::new(false) }
    }

    pub(crate) fn undecided(&self) -> usize {
        self.undecided.load(Ordering::Acquire)
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.started().len()
    }

    pub(crate) fn oldest(&self, now: Mono) -> Option<Duration> {
        self.started().first_key_value().map(|(_, started)| now.since(started.at))
    }

    pub(crate) fn messages(&self) -> Vec<Arc<Message>> {
        self.started().values().map(|started| started.message.clone()).collect()
    }
}

#[derive(Debug)]
pub(crate) struct InProgress<'a> {
    progress: &'a Progress,
    id: u64,
}

impl Drop for InProgress<'_> {
    fn drop(&mut self) {
        self.progress.started().remove(&self.id);
    }
}

/// A message that will probably be settled soon, so that it is worth waiting for.
#[derive(Debug)]
pub(crate) struct Undecided {
    progress: Arc<Progress>,
    has_ended: AtomicBool,
}

impl Undecided {
    /// Other settlements no longer wait for this message.
    pub(crate) fn end(&self) {
        if !self.has_ended.swap(true, Ordering::Relaxed) {
            self.progress.undecided.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Drop for Undecided {
    fn drop(&mut self) {
        self.end();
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
    fn a_message_can_be_undecided_before_it_is_in_progress() {
        let progress = Arc::new(Progress::default());
        let (first, second) = (progress.add_undecided(), progress.add_undecided());
        assert_eq!((progress.in_flight(), progress.undecided()), (0, 2));
        drop(first);
        assert_eq!(progress.undecided(), 1);
        drop(second);
        assert_eq!(progress.undecided(), 0);
    }
}

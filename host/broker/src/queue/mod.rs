//! A queue: its index behind a lock, and a signal for receivers that wait for messages.

mod dedup;
pub(crate) mod index;
pub(crate) mod settle;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use pumphouse_contract::{Message, Timestamp};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use index::Index;

/// A message that is being published.
pub(crate) struct NewMessage {
    pub(crate) message: Arc<Message>,
    pub(crate) published_at: Timestamp,
    pub(crate) deduplication_id: Option<String>,
    /// The bytes that count towards the limits.
    pub(crate) size: usize,
}

#[derive(Debug)]
pub(crate) struct Queue {
    /// The queue's id in the store. 0 in memory.
    pub(crate) id: i64,
    index: Mutex<Index>,
    changed: Notify,
}

impl Queue {
    pub(crate) fn read<R>(&self, read: impl FnOnce(&Index) -> R) -> R {
        read(&self.index.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Changes the index and wakes the receivers that the change concerns.
    pub(crate) fn update<R>(&self, update: impl FnOnce(&mut Index) -> R) -> R {
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        let due_before = index.next_due();
        let result = update(&mut index);
        let is_due_sooner =
            index.next_due().is_some_and(|due| due_before.is_none_or(|before| due < before));
        let has_ready = index.has_ready();
        drop(index);
        if is_due_sooner {
            // All waiting receivers sleep until the next due time. Wake all of them, because any one may stop waiting
            // early.
            self.changed.notify_waiters();
        }
        if has_ready {
            // One is enough. If it leaves messages behind, its own change wakes the next receiver.
            self.changed.notify_one();
        }
        result
    }

    /// Completes at the next change that concerns a waiting receiver.
    pub(crate) fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }
}

/// The queues by name. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct QueueMap(Arc<RwLock<BTreeMap<String, Arc<Queue>>>>);

impl QueueMap {
    pub(crate) fn get(&self, name: &str) -> Option<Arc<Queue>> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(name).cloned()
    }

    /// Adds a queue, unless one with that name exists.
    pub(crate) fn add(&self, name: &str, id: i64, index: Index) {
        let queue = Arc::new(Queue { id, index: Mutex::new(index), changed: Notify::new() });
        let mut queues = self.0.write().unwrap_or_else(PoisonError::into_inner);
        queues.entry(name.to_owned()).or_insert(queue);
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).keys().cloned().collect()
    }

    pub(crate) fn wake_all(&self) {
        let queues = self.0.read().unwrap_or_else(PoisonError::into_inner);
        queues.values().for_each(|queue| queue.changed.notify_waiters());
    }
}

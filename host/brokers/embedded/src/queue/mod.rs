//! A queue: its index behind a lock, and a signal for receivers that wait for messages.

mod dedup;
pub(crate) mod index;
pub(crate) mod settle;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use pumphouse_contract::copy::{is_dead_letter, names};
use pumphouse_contract::{Headers, Message, Mono, Timestamp};
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::quota::{Admission, Usage};
use index::Index;

/// How often the log says that a queue is full.
const FULL_WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// How many bytes of one queue's new messages may wait for the disk. All queues share each commit,
/// so this limits how long one queue can delay the others.
const MAX_UNWRITTEN_BYTES: u32 = 1 << 20;

/// A message that is being published.
pub(crate) struct NewMessage {
    pub(crate) message: Arc<Message>,
    pub(crate) published_at: Timestamp,
    pub(crate) deduplication_id: Option<String>,
    /// How long after `published_at` it becomes available.
    pub(crate) delay: Option<Duration>,
    /// The bytes that count towards the limits.
    pub(crate) size: usize,
    pub(crate) admission: Admission,
    /// The usage that the message counts towards: that of its queue, or of the queue that rejected
    /// it.
    pub(crate) usage: Arc<Usage>,
}

#[derive(Debug)]
pub(crate) struct Queue {
    /// The queue's id in the database. 0 in memory.
    pub(crate) id: i64,
    /// The room that its messages and their dead letters use.
    pub(crate) usage: Arc<Usage>,
    /// When the log last said that the queue is full.
    warned_full_at: Mutex<Option<Mono>>,
    index: Mutex<Index>,
    changed: Notify,
    unwritten_bytes: Arc<Semaphore>,
}

impl Queue {
    pub(crate) fn read<R>(&self, read: impl FnOnce(&Index) -> R) -> R {
        read(&self.index.lock())
    }

    /// Changes the index and wakes the receivers that the change concerns.
    pub(crate) fn update<R>(&self, update: impl FnOnce(&mut Index) -> R) -> R {
        let mut index = self.index.lock();
        let due_before = index.next_due();
        let result = update(&mut index);
        let is_due_sooner =
            index.next_due().is_some_and(|due| due_before.is_none_or(|before| due < before));
        let has_ready = index.has_ready();
        drop(index);
        if is_due_sooner {
            // Waiting receivers sleep until the old due time, so they must set their timers again.
            // Waking only one isn't enough, because its receive may time out before the new due
            // time.
            self.changed.notify_waiters();
        }

        if has_ready {
            // Waking one receiver is enough. If it leaves messages behind, its own call of `update`
            // wakes the next receiver.
            self.changed.notify_one();
        }
        result
    }

    /// Waits until a message of this size may go to the disk. Drop the result when it is there.
    pub(crate) async fn wait_for_turn(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(MAX_UNWRITTEN_BYTES);
        Arc::clone(&self.unwritten_bytes).acquire_many_owned(bytes).await.ok()
    }

    /// Whether to log now that the queue is full.
    pub(crate) fn should_warn_full(&self, now: Mono) -> bool {
        let mut warned_at = self.warned_full_at.lock();
        let is_due = warned_at.is_none_or(|at| now.since(at) >= FULL_WARNING_INTERVAL);
        if is_due {
            *warned_at = Some(now);
        }
        is_due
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
        self.0.read().get(name).cloned()
    }

    /// The queue that a dead letter with these headers came from. `None` for other messages, and
    /// for dead letters of other brokers.
    pub(crate) fn origin_of(&self, headers: &Headers) -> Option<Arc<Queue>> {
        if is_dead_letter(headers) { self.get(headers.text(names::ORIGINAL_TOPIC)?) } else { None }
    }

    /// Adds an empty queue, unless one with that name exists. Returns the queue.
    pub(crate) fn add(&self, name: &str, id: i64) -> Arc<Queue> {
        let queue = Queue {
            id,
            usage: Arc::default(),
            warned_full_at: Mutex::default(),
            index: Mutex::default(),
            changed: Notify::new(),
            unwritten_bytes: Arc::new(Semaphore::new(MAX_UNWRITTEN_BYTES as usize)),
        };
        let mut queues = self.0.write();
        Arc::clone(queues.entry(name.to_owned()).or_insert_with(|| Arc::new(queue)))
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.0.read().keys().cloned().collect()
    }

    pub(crate) fn wake_all(&self) {
        let queues = self.0.read();
        queues.values().for_each(|queue| queue.changed.notify_waiters());
    }
}

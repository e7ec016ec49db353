//! Keeps deferred messages in the host until they are due, for brokers that can't delay a release.
//!
//! A source that uses this queue reports the release as done immediately, so the message no longer
//! counts towards the subscription's concurrency. The source tells the broker only when the delay
//! ends. So if the host crashes, the broker still has the message, and at worst delivers it early.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::message_memory::{MessageHolder, MessageMemory};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// The number of deferred messages at which a queue is full.
pub const MAX_MESSAGES: usize = 10_000;
/// The size of the deferred messages at which a queue is full, on a host with plenty of memory.
pub const MAX_BYTES: usize = 64 << 20;

/// The deferred messages of one source.
#[derive(Debug)]
pub struct DelayQueue<T> {
    state: Mutex<State<T>>,
    first_changed: Notify,
    /// Counts the messages' sizes towards the host's limit.
    memory: MessageHolder,
}

#[derive(Debug)]
struct State<T> {
    /// Each message with its size. The key is the time at which the message is due, and a serial
    /// number that keeps messages with equal times in the order of insertion.
    messages: BTreeMap<(Instant, u64), (T, usize)>,
    last_serial: u64,
}

impl<T> DelayQueue<T> {
    /// An empty queue.
    #[must_use]
    pub fn new(memory: &MessageMemory) -> Self {
        let state = Mutex::new(State { messages: BTreeMap::new(), last_serial: 0 });
        Self { state, first_changed: Notify::new(), memory: memory.add_holder() }
    }

    /// Adds a message that occupies `bytes` of memory. Even a full queue accepts it, because the
    /// alternative would be to skip its delay.
    pub fn insert(&self, message: T, bytes: usize, delay: Duration) {
        let mut state = self.state.lock();
        state.last_serial += 1;
        self.memory.add(bytes);

        let key = (Instant::now() + delay, state.last_serial);
        state.messages.insert(key, (message, bytes));
        if state.messages.keys().next() == Some(&key) {
            self.first_changed.notify_one();
        }
    }

    /// Whether the source must stop receiving until some messages are due.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let messages = self.state.lock().messages.len();
        messages >= MAX_MESSAGES || (self.memory.held() > 0 && !self.has_room_for(0))
    }

    /// Whether a message of this size leaves the queue below [`MAX_BYTES`], and within its part of
    /// the host's memory.
    #[must_use]
    pub fn has_room_for(&self, bytes: usize) -> bool {
        self.memory.held() + bytes < self.max_bytes()
    }

    /// Whether a message of this size leaves the queue less than half full.
    #[must_use]
    pub fn has_spare_room_for(&self, bytes: usize) -> bool {
        self.memory.held() + bytes < self.max_bytes() / 2
    }

    fn max_bytes(&self) -> usize {
        MAX_BYTES.min(self.memory.limit())
    }

    /// Waits until messages are due, and removes them. Only one task may wait. Cancel-safe.
    pub async fn take_due(&self) -> Vec<T> {
        loop {
            let first = self.state.lock().messages.keys().next().map(|(due, _)| *due);
            let changed = self.first_changed.notified();
            match first {
                Some(due) if due <= Instant::now() => return self.take_until(Instant::now()),
                Some(due) => _ = timeout_at(due, changed).await,
                None => changed.await,
            }
        }
    }

    /// Removes all messages, in the order in which they are due.
    #[must_use]
    pub fn take_all(&self) -> Vec<T> {
        let last = self.state.lock().messages.keys().next_back().map(|(due, _)| *due);
        last.map(|due| self.take_until(due)).unwrap_or_default()
    }

    fn take_until(&self, time: Instant) -> Vec<T> {
        let messages = &mut self.state.lock().messages;
        let mut taken = Vec::new();
        for (_, (message, size)) in messages.extract_if(..(time, u64::MAX), |_, _| true) {
            self.memory.remove(size);
            taken.push(message);
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_message_that_is_due_sooner_ends_a_longer_wait() {
        let (queue, start) = (DelayQueue::new(&MessageMemory::default()), Instant::now());
        queue.insert("late", 0, 60 * SECOND);
        let insert = async {
            tokio::time::sleep(SECOND).await;
            queue.insert("first", 0, 2 * SECOND);
            queue.insert("second", 0, 2 * SECOND);
        };

        let (due, ()) = tokio::join!(queue.take_due(), insert);
        assert_eq!((due, start.elapsed()), (vec!["first", "second"], 3 * SECOND));
        assert_eq!((queue.take_due().await, start.elapsed()), (vec!["late"], 60 * SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn a_queue_is_full_by_number_or_size_until_messages_leave() {
        for (messages, bytes) in [(MAX_MESSAGES, 0), (2, MAX_BYTES / 2)] {
            let queue = DelayQueue::new(&MessageMemory::default());
            queue.insert((), bytes, SECOND);
            for _ in 1..messages {
                assert!(!queue.is_full());
                queue.insert((), bytes, 2 * SECOND);
            }
            assert!(queue.is_full());

            assert_eq!(queue.take_due().await.len(), 1);
            assert!(!queue.is_full());
            assert_eq!(queue.take_all().len(), messages - 1);
        }
    }

    #[tokio::test]
    async fn the_queues_of_a_small_host_are_full_sooner() {
        let queue = DelayQueue::new(&MessageMemory::new(16 << 20));
        queue.insert((), 1 << 20, Duration::ZERO);
        assert!(queue.is_full());

        assert_eq!(queue.take_all().len(), 1);
        assert!(!queue.is_full());
    }
}

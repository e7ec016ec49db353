//! Keeps deferred messages in the host until they are due, for brokers that can't delay a release.
//!
//! A source confirms the release to the pump immediately, which frees the message's slot. It leaves
//! the message unsettled at the broker, so a crash only ends the delay early.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

/// The number of deferred messages at which a timer is full.
pub const MAX_MESSAGES: usize = 10_000;
/// The size of the deferred messages at which a timer is full.
pub const MAX_BYTES: usize = 64 << 20;

/// The deferred messages of one source.
#[derive(Debug)]
pub struct Timer<T> {
    queue: Mutex<Queue<T>>,
    first_changed: Notify,
}

#[derive(Debug)]
struct Queue<T> {
    /// Each message with its size. The serial number keeps equal times in the order of insertion.
    messages: BTreeMap<(Instant, u64), (T, usize)>,
    last_serial: u64,
    bytes: usize,
}

impl<T> Default for Timer<T> {
    fn default() -> Self {
        let queue = Queue { messages: BTreeMap::new(), last_serial: 0, bytes: 0 };
        Self { queue: Mutex::new(queue), first_changed: Notify::new() }
    }
}

impl<T> Timer<T> {
    /// Adds a message that occupies `bytes` of memory. Even a full timer accepts it, because the
    /// alternative would be to skip its delay.
    pub fn insert(&self, message: T, bytes: usize, delay: Duration) {
        let mut queue = self.queue.lock();
        queue.last_serial += 1;
        queue.bytes += bytes;

        let key = (Instant::now() + delay, queue.last_serial);
        queue.messages.insert(key, (message, bytes));
        if queue.messages.keys().next() == Some(&key) {
            self.first_changed.notify_one();
        }
    }

    /// Whether the source must stop receiving until some messages are due.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let queue = self.queue.lock();
        queue.messages.len() >= MAX_MESSAGES || queue.bytes >= MAX_BYTES
    }

    /// Waits until messages are due, and removes them. Only one task may wait. Cancel-safe.
    pub async fn take_due(&self) -> Vec<T> {
        loop {
            let first = self.queue.lock().messages.keys().next().map(|(due, _)| *due);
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
        let last = self.queue.lock().messages.keys().next_back().map(|(due, _)| *due);
        last.map(|due| self.take_until(due)).unwrap_or_default()
    }

    fn take_until(&self, time: Instant) -> Vec<T> {
        let Queue { messages, bytes, .. } = &mut *self.queue.lock();
        let mut taken = Vec::new();
        for (_, (message, size)) in messages.extract_if(..(time, u64::MAX), |_, _| true) {
            *bytes -= size;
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
        let (timer, start) = (Timer::default(), Instant::now());
        timer.insert("late", 0, 60 * SECOND);
        let insert = async {
            tokio::time::sleep(SECOND).await;
            timer.insert("first", 0, 2 * SECOND);
            timer.insert("second", 0, 2 * SECOND);
        };

        let (due, ()) = tokio::join!(timer.take_due(), insert);
        assert_eq!((due, start.elapsed()), (vec!["first", "second"], 3 * SECOND));
        assert_eq!((timer.take_due().await, start.elapsed()), (vec!["late"], 60 * SECOND));
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_is_full_by_number_or_size_until_messages_leave() {
        for (messages, bytes) in [(MAX_MESSAGES, 0), (2, MAX_BYTES / 2)] {
            let timer = Timer::default();
            timer.insert((), bytes, SECOND);
            for _ in 1..messages {
                assert!(!timer.is_full());
                timer.insert((), bytes, 2 * SECOND);
            }
            assert!(timer.is_full());

            assert_eq!(timer.take_due().await.len(), 1);
            assert!(!timer.is_full());
            assert_eq!(timer.take_all().len(), messages - 1);
        }
    }
}

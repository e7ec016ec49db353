//! Limits the memory of the messages that all subscriptions have received or read ahead.
//!
//! Each [`MessageHolder`] may use half of what the other holders leave free. For example, if the
//! capacity is 100 MB and the others use 60 MB, the holder's limit is 20 MB. So the holders
//! together stay within the capacity, however many there are.
//!
//! A holder can exceed its limit, because it learns the size of a message only after receiving it.
//! That could leave nothing for the others, so each holder is also guaranteed a small part of the
//! capacity. All sizes are bytes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A source stops adding messages to a receive once it has this many bytes, if its broker allows
/// that. So a receive stays small even if its messages are much larger than expected.
pub const MAX_RECEIVE_BYTES: usize = 8 << 20;

/// Messages get an eighth of the host's memory.
const HOST_DIVISOR: usize = 8;
/// The guaranteed parts of all holders add up to a quarter of the memory for messages.
const GUARANTEED_DIVISOR: usize = 4;

/// The memory for the messages of one host. Clones share it.
#[derive(Debug, Clone)]
pub struct MessageMemory {
    capacity: usize,
    used: Arc<AtomicUsize>,
    holders: Arc<AtomicUsize>,
}

impl Default for MessageMemory {
    /// Has no limit.
    fn default() -> Self {
        Self::new(u64::MAX)
    }
}

impl MessageMemory {
    /// Creates the memory for the messages of a host. `host_memory` is the size of its container or
    /// machine.
    #[must_use]
    pub fn new(host_memory: u64) -> Self {
        Self::with_capacity(usize::try_from(host_memory).unwrap_or(usize::MAX) / HOST_DIVISOR)
    }

    /// Creates a memory with exactly this capacity.
    #[must_use]
    pub fn with_capacity(capacity: usize) -> Self {
        Self { capacity, used: Arc::default(), holders: Arc::default() }
    }

    /// The capacity that all holders share. One holder gets at most half of it.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// The capacity, divided by the number of holders.
    #[must_use]
    pub fn equal_part(&self) -> usize {
        self.capacity / self.holders.load(Relaxed).max(1)
    }

    /// The bytes that all holders use together.
    #[must_use]
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Adds a holder, such as a pump or a source that reads ahead.
    #[must_use]
    pub fn add_holder(&self) -> MessageHolder {
        self.holders.fetch_add(1, Relaxed);
        MessageHolder { memory: self.clone(), held: AtomicUsize::new(0) }
    }
}

/// Counts the messages of one holder, until it is dropped.
///
/// A holder is anything that keeps messages in memory, such as a pump. The holder must keep to its
/// [limit](Self::limit) itself, by receiving less. The default has no limit.
#[derive(Debug)]
pub struct MessageHolder {
    memory: MessageMemory,
    held: AtomicUsize,
}

impl Default for MessageHolder {
    fn default() -> Self {
        MessageMemory::default().add_holder()
    }
}

impl MessageHolder {
    /// The maximum that this holder may use: half of what the others leave free, but at least its
    /// guaranteed part.
    pub fn limit(&self) -> usize {
        let of_others = self.memory.used().saturating_sub(self.held());
        let guaranteed = self.memory.equal_part() / GUARANTEED_DIVISOR;
        guaranteed.max(self.memory.capacity.saturating_sub(of_others) / 2)
    }

    /// The memory that it shares with the other holders.
    pub fn memory(&self) -> &MessageMemory {
        &self.memory
    }

    /// The bytes that this holder uses.
    pub fn held(&self) -> usize {
        self.held.load(Relaxed)
    }

    /// Adds bytes to this holder's count until the guard is dropped, even beyond the limit.
    pub fn count(self: &Arc<Self>, bytes: usize) -> CountedBytes {
        self.add(bytes);
        CountedBytes { holder: self.clone(), bytes }
    }

    /// Adds bytes to this holder's count, even beyond the limit.
    pub fn add(&self, bytes: usize) {
        self.held.fetch_add(bytes, Relaxed);
        self.memory.used.fetch_add(bytes, Relaxed);
    }

    /// Reverses [`Self::add`].
    pub fn remove(&self, bytes: usize) {
        self.held.fetch_sub(bytes, Relaxed);
        self.memory.used.fetch_sub(bytes, Relaxed);
    }

    /// Replaces the count.
    pub fn set(&self, bytes: usize) {
        self.memory.used.fetch_add(bytes, Relaxed);
        self.memory.used.fetch_sub(self.held.swap(bytes, Relaxed), Relaxed);
    }
}

impl Drop for MessageHolder {
    fn drop(&mut self) {
        self.set(0);
        self.memory.holders.fetch_sub(1, Relaxed);
    }
}

/// Counts bytes for a holder, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct CountedBytes {
    holder: Arc<MessageHolder>,
    bytes: usize,
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        self.holder.remove(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_holders_end_up_with_equal_parts_that_fit_together() {
        let memory = MessageMemory::new(9_000 * 8);
        let holders = [(); 8].map(|()| memory.add_holder());
        for _round in 0..50 {
            for holder in &holders {
                holder.set(holder.limit());
                assert!(memory.used() < memory.capacity() * 5 / 4);
            }
        }
        assert!(holders.iter().all(|holder| holder.held().abs_diff(1_000) < 5), "{holders:?}");

        drop(holders);
        assert_eq!(memory.add_holder().limit(), 4_500);
    }

    #[test]
    fn a_holder_that_exceeds_its_limit_does_not_stop_the_others() {
        let memory = MessageMemory::new(8_000 * 8);
        let (greedy, other) = (memory.add_holder(), memory.add_holder());
        greedy.add(20_000);
        assert_eq!(other.limit(), 1_000);
    }
}

//! Limits the memory of the messages that all subscriptions have received or read ahead.
//!
//! A holder may have as much as it leaves free. So the limits don't add up to more than the whole,
//! however many there are. Others may have exceeded theirs, so a small equal part is always allowed.
//! All sizes are bytes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Messages get an eighth of the host's memory.
const HOST_DIVISOR: usize = 8;
/// The parts that are always allowed add up to a quarter of that.
const GUARANTEED_DIVISOR: usize = 4;

/// The memory for the messages of one host. Clones share it.
#[derive(Debug, Clone)]
pub struct MessageMemory {
    host_memory: usize,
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
    /// For a host whose container or machine has this much memory.
    #[must_use]
    pub fn new(host_memory: u64) -> Self {
        Self {
            host_memory: host_memory.try_into().unwrap_or(usize::MAX),
            used: Arc::default(),
            holders: Arc::default(),
        }
    }

    /// The size of the whole, of which one holder gets at most half.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.host_memory / HOST_DIVISOR
    }

    /// Adds a holder, such as a pump or a source that reads ahead.
    #[must_use]
    pub fn add_holder(&self) -> MessageHolder {
        self.holders.fetch_add(1, Relaxed);
        MessageHolder { memory: self.clone(), held: AtomicUsize::new(0) }
    }
}

/// Counts the messages of one holder, until it is dropped. The holder must keep to its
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
    /// How much it may have in all: half of what the others leave, or its guaranteed part.
    pub fn limit(&self) -> usize {
        let of_others = self.memory.used.load(Relaxed).saturating_sub(self.held());
        let capacity = self.memory.capacity();
        let guaranteed = capacity / GUARANTEED_DIVISOR / self.memory.holders.load(Relaxed).max(1);
        guaranteed.max(capacity.saturating_sub(of_others) / 2)
    }

    /// How much it has.
    pub fn held(&self) -> usize {
        self.held.load(Relaxed)
    }

    /// Counts more, even beyond the limit.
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
                assert!(memory.used.load(Relaxed) < memory.capacity() * 5 / 4);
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

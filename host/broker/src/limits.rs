//! The broker's limits, and how much of them is in use.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::error::StoreError;

pub(crate) const MAX_DELAY: Duration = Duration::from_secs(7 * 24 * 60 * 60);
pub(crate) const MAX_LEASE: Duration = Duration::from_secs(12 * 60 * 60);
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(20);

/// Maximum number of messages in one receive, and of settlements in one batch.
pub(crate) const MAX_BATCH: usize = 128;

/// How long a queue remembers a deduplication id.
pub(crate) const DEDUP_WINDOW: Duration = Duration::from_secs(5 * 60);

/// Maximum number of messages in one peek. Their bodies stay in memory until they are sent.
pub(crate) const MAX_PEEK_MESSAGES: usize = 100;

/// Maximum number of body bytes in one peek. The first message is included even if it is larger.
pub(crate) const MAX_PEEK_BYTES: usize = 8 << 20;

/// The limits of a broker. All its queues share them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of a message in bytes: body, headers, content type and ordering key together. The metadata of a
    /// rejected copy may exceed it.
    pub message_bytes: usize,
    /// Maximum number of messages. Each takes about 300 bytes of memory in addition to its body, in both brokers.
    pub messages: usize,
    /// Maximum number of message bytes in memory. A broker in memory rejects messages beyond it. The durable broker
    /// keeps them only on the disk and reads them when they are received.
    pub memory_bytes: usize,
}

impl Limits {
    /// Limits of a broker in memory: a million messages of at most 4 MiB each, 512 MiB in total.
    pub const MEMORY: Self =
        Self { message_bytes: 4 << 20, messages: 1_000_000, memory_bytes: 512 << 20 };

    /// Limits of a durable broker: five million messages of at most 4 MiB each, 64 MiB of them cached in memory.
    pub const DURABLE: Self =
        Self { message_bytes: 4 << 20, messages: 5_000_000, memory_bytes: 64 << 20 };
}

/// How much of the limits all queues use together.
#[derive(Debug)]
pub(crate) struct Quota {
    pub(crate) limits: Limits,
    messages: AtomicUsize,
    bytes: AtomicUsize,
}

impl Quota {
    pub(crate) fn new(limits: Limits) -> Arc<Self> {
        Arc::new(Self { limits, messages: AtomicUsize::new(0), bytes: AtomicUsize::new(0) })
    }

    /// Reserves space for one message, without its bytes.
    pub(crate) fn acquire(self: &Arc<Self>) -> Result<QuotaGuard, StoreError> {
        let max = self.limits.messages;
        let before = self.messages.fetch_add(1, Ordering::Relaxed);
        let guard = QuotaGuard { quota: Arc::clone(self), bytes: 0 };
        if before < max { Ok(guard) } else { Err(StoreError::TooManyMessages(max)) }
    }

    /// Reserves space for a message that is already stored, even beyond the limit.
    pub(crate) fn force_acquire(self: &Arc<Self>) -> QuotaGuard {
        self.messages.fetch_add(1, Ordering::Relaxed);
        QuotaGuard { quota: Arc::clone(self), bytes: 0 }
    }
}

/// The part of the quota that one message uses. Dropping it frees that part.
#[derive(Debug)]
pub(crate) struct QuotaGuard {
    quota: Arc<Quota>,
    bytes: usize,
}

impl QuotaGuard {
    /// Reserves space for the message's bytes too.
    pub(crate) fn add_bytes(&mut self, bytes: usize) -> Result<(), StoreError> {
        let max = self.quota.limits.memory_bytes;
        let before = self.quota.bytes.fetch_add(bytes, Ordering::Relaxed);
        if before.saturating_add(bytes) > max {
            self.quota.bytes.fetch_sub(bytes, Ordering::Relaxed);
            return Err(StoreError::MemoryFull(max));
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for QuotaGuard {
    fn drop(&mut self) {
        self.quota.messages.fetch_sub(1, Ordering::Relaxed);
        self.quota.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_a_guard_frees_its_share() {
        let quota = Quota::new(Limits { message_bytes: 10, messages: 2, memory_bytes: 10 });
        let mut one = quota.acquire().unwrap();
        let two = quota.acquire().unwrap();
        assert_eq!(quota.acquire().err(), Some(StoreError::TooManyMessages(2)));
        assert_eq!(one.add_bytes(11), Err(StoreError::MemoryFull(10)));
        assert_eq!(one.add_bytes(10), Ok(()));
        drop((one, two));
        let mut again = quota.acquire().unwrap();
        assert_eq!(again.add_bytes(10), Ok(()));
    }
}

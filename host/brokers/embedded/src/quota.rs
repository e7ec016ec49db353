//! Shares the broker's room (its limits on messages, memory and disk space) between its queues.
//!
//! A queue accepts a new message only if the broker's free room stays at least twice as large as
//! the queue. With room for 900 messages, a first queue is full at 300, and a second at 200. So a
//! queue gets a third of what the others leave, and needs no configured share. Network switches
//! share their buffers in the same way.
//!
//! A dead letter counts towards the queue that it came from. Rejecting and redriving only move a
//! message within that share, so they also work if the queue is full.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use pumphouse_contract::Headers;
use pumphouse_contract::copy::names;
use pumphouse_contract::message_memory::MessageMemory;

use crate::error::StorageError;
use crate::limits::Limits;

/// Room that each message reserves for the metadata that it would get if it were rejected.
const METADATA_BYTES: usize = 512;
/// Even an empty header needs about this much memory. It is counted for each header beyond the
/// first `UNCOUNTED_HEADERS`.
const HEADER_OVERHEAD: usize = 64;
const UNCOUNTED_HEADERS: usize = 32;
/// Deduplication ids may take a quarter as much memory as the messages.
const RECENT_IDS_DIVISOR: usize = 4;

/// Why a message is added. This decides how much room it must leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// A sender published it.
    New,
    /// It is a dead letter with a long description of its rejection. Unlike other dead letters, it
    /// must leave some room free, so that a handler can't fill the broker with long descriptions.
    LongCopy,
    /// It is a dead letter or a redriven message, whose original is removed next.
    Replacement,
}

impl Admission {
    /// The room that must stay free in the broker after adding the message, if its queue then uses
    /// `used`.
    pub(crate) fn min_free(self, used: usize) -> usize {
        match self {
            Self::New => used.saturating_mul(2),
            Self::LongCopy => used,
            Self::Replacement => 0,
        }
    }

    fn fits(self, used_by_queue: usize, used_by_all: usize, limit: usize) -> bool {
        // A replacement may exceed the limit by an eighth, because its original still takes room
        // when the replacement is added.
        let margin = if self == Self::Replacement { limit / 8 } else { 0 };
        used_by_all.saturating_add(self.min_free(used_by_queue)) <= limit.saturating_add(margin)
    }
}

/// The messages and bytes of one queue and its dead letters, or of all queues together.
#[derive(Debug, Default)]
pub(crate) struct Usage {
    messages: AtomicUsize,
    bytes: AtomicUsize,
}

impl Usage {
    fn messages(&self) -> usize {
        self.messages.load(Ordering::Relaxed)
    }

    fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    fn add(&self, bytes: usize) {
        self.messages.fetch_add(1, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    fn remove(&self, bytes: usize) {
        self.messages.fetch_sub(1, Ordering::Relaxed);
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

/// The limits, and how much of them all queues use together.
#[derive(Debug)]
pub(crate) struct Quota {
    pub(crate) limits: Limits,
    total: Usage,
    /// The message bytes that the durable broker also keeps in memory.
    cached_bytes: AtomicUsize,
    /// Limits the memory for the deduplication ids of all queues. The durable broker doesn't use
    /// it.
    pub(crate) recent_ids: MessageMemory,
}

impl Quota {
    pub(crate) fn new(limits: Limits) -> Arc<Self> {
        let recent_ids = MessageMemory::with_capacity(limits.memory_bytes / RECENT_IDS_DIVISOR);
        Arc::new(Self { limits, total: Usage::default(), cached_bytes: 0.into(), recent_ids })
    }

    /// Counts a message towards a queue's usage, even beyond the limits. The caller then checks the
    /// limits with the returned guard.
    pub(crate) fn count(
        self: &Arc<Self>,
        queue: &Arc<Usage>,
        size: usize,
        headers: &Headers,
    ) -> QuotaGuard {
        let metadata = headers.iter().filter(|(name, _)| names::RESERVED.contains(name));
        let metadata: usize = metadata.map(|(name, value)| name.len() + value.len()).sum();
        let overhead = headers.len().saturating_sub(UNCOUNTED_HEADERS) * HEADER_OVERHEAD;
        let bytes = size + overhead + METADATA_BYTES.saturating_sub(metadata);

        self.total.add(bytes);
        queue.add(bytes);
        QuotaGuard { quota: Arc::clone(self), queue: Arc::clone(queue), bytes, is_cached: false }
    }
}

/// The room that one message uses. Dropping it frees that room.
#[derive(Debug)]
pub(crate) struct QuotaGuard {
    quota: Arc<Quota>,
    queue: Arc<Usage>,
    bytes: usize,
    is_cached: bool,
}

impl QuotaGuard {
    /// Roughly the message's size.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Checks the limit on the number of messages.
    pub(crate) fn check_messages(&self, admission: Admission) -> Result<(), StorageError> {
        let limit = self.quota.limits.messages;
        if admission.fits(self.queue.messages(), self.quota.total.messages(), limit) {
            Ok(())
        } else {
            Err(StorageError::MessageShareUsed(limit))
        }
    }

    /// Checks the limit on the bytes of a broker in memory.
    pub(crate) fn check_memory(&self, admission: Admission) -> Result<(), StorageError> {
        let limit = self.quota.limits.memory_bytes;
        if admission.fits(self.queue.bytes(), self.quota.total.bytes(), limit) {
            Ok(())
        } else {
            Err(StorageError::MemoryShareUsed(limit))
        }
    }

    /// The bytes that the message's queue uses, including this message.
    pub(crate) fn queue_bytes(&self) -> usize {
        self.queue.bytes()
    }

    /// Reserves room in the durable broker's cache. Returns false if there is none.
    pub(crate) fn try_cache(&mut self) -> bool {
        let cached_bytes = &self.quota.cached_bytes;
        let before = cached_bytes.fetch_add(self.bytes, Ordering::Relaxed);
        self.is_cached = before + self.bytes <= self.quota.limits.memory_bytes;
        if !self.is_cached {
            cached_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        }
        self.is_cached
    }
}

impl Drop for QuotaGuard {
    fn drop(&mut self) {
        self.quota.total.remove(self.bytes);
        self.queue.remove(self.bytes);
        if self.is_cached {
            self.quota.cached_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_a_guard_frees_its_room() {
        let quota = Quota::new(Limits { message_bytes: 10, messages: 3, memory_bytes: 1_000 });
        let queue = Arc::default();
        let mut one = quota.count(&queue, 10, &Headers::new());
        assert_eq!(one.check_messages(Admission::New), Ok(()));
        assert!(one.try_cache());

        let mut two = quota.count(&queue, 1, &Headers::new());
        assert_eq!(two.check_messages(Admission::New), Err(StorageError::MessageShareUsed(3)));
        assert!(!two.try_cache());

        drop((one, two));
        assert_eq!((queue.bytes(), quota.total.messages()), (0, 0));
        assert!(quota.count(&queue, 10, &Headers::new()).try_cache());
    }

    #[test]
    fn a_replacement_may_exceed_the_limit_a_little() {
        assert!(!Admission::New.fits(1, 80, 80));
        assert!(Admission::Replacement.fits(90, 90, 80));
        assert!(!Admission::Replacement.fits(91, 91, 80));
    }
}

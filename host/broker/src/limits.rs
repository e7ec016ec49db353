//! The broker's limits, and how much of them is in use.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

pub(crate) const LONGEST_DELAY: Duration = Duration::from_secs(7 * 24 * 60 * 60);

pub(crate) const LONGEST_LEASE: Duration = Duration::from_secs(12 * 60 * 60);

pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(20);

/// Maximum number of messages in one receive, and of settlements in one batch.
pub(crate) const BATCH: usize = 128;

/// How long a queue remembers a deduplication id.
pub(crate) const DEDUPLICATION: Duration = Duration::from_secs(5 * 60);

/// A queue in memory forgets the oldest deduplication id when it has this many.
pub(crate) const MOST_REMEMBERED: usize = 100_000;

/// In bytes.
pub(crate) const LONGEST_NAME: usize = 255;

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
    limits: Limits,
    messages: AtomicUsize,
    bytes: AtomicUsize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Exceeded {
    Messages(usize),
    Bytes(usize),
}

impl std::fmt::Display for Exceeded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Messages(most) => write!(f, "the broker is full: it holds {most} messages"),
            Self::Bytes(most) => write!(f, "the broker is full: it holds {most} bytes in memory"),
        }
    }
}

impl Quota {
    pub(crate) fn new(limits: Limits) -> Arc<Self> {
        Arc::new(Self { limits, messages: AtomicUsize::new(0), bytes: AtomicUsize::new(0) })
    }

    pub(crate) fn limits(&self) -> &Limits {
        &self.limits
    }

    /// Reserves space for one message, without its bytes.
    pub(crate) fn slot(self: &Arc<Self>) -> Result<Charge, Exceeded> {
        let most = self.limits.messages;
        let before = self.messages.fetch_add(1, Ordering::Relaxed);
        let charge = Charge { quota: Arc::clone(self), bytes: 0 };
        if before < most { Ok(charge) } else { Err(Exceeded::Messages(most)) }
    }

    /// Reserves space for a message that is already stored, even beyond the limit.
    pub(crate) fn forced_slot(self: &Arc<Self>) -> Charge {
        self.messages.fetch_add(1, Ordering::Relaxed);
        Charge { quota: Arc::clone(self), bytes: 0 }
    }
}

/// The part of the quota that one message uses. Dropping it frees that part.
#[derive(Debug)]
pub(crate) struct Charge {
    quota: Arc<Quota>,
    bytes: usize,
}

impl Charge {
    /// Reserves space for the message's bytes too.
    pub(crate) fn hold_bytes(&mut self, bytes: usize) -> Result<(), Exceeded> {
        let most = self.quota.limits.memory_bytes;
        let before = self.quota.bytes.fetch_add(bytes, Ordering::Relaxed);
        if before.saturating_add(bytes) > most {
            self.quota.bytes.fetch_sub(bytes, Ordering::Relaxed);
            return Err(Exceeded::Bytes(most));
        }
        self.bytes += bytes;
        Ok(())
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.quota.messages.fetch_sub(1, Ordering::Relaxed);
        self.quota.bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_given_up_can_be_held_again() {
        let quota = Quota::new(Limits { message_bytes: 10, messages: 2, memory_bytes: 10 });
        let mut one = quota.slot().expect("room");
        let two = quota.slot().expect("room");
        assert_eq!(quota.slot().err(), Some(Exceeded::Messages(2)));
        assert_eq!(one.hold_bytes(11), Err(Exceeded::Bytes(10)));
        assert_eq!(one.hold_bytes(10), Ok(()));
        drop((one, two));
        let mut again = quota.slot().expect("room");
        assert_eq!(again.hold_bytes(10), Ok(()));
    }
}

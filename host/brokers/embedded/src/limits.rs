//! The broker's limits.

use std::time::Duration;

pub(crate) const MAX_DELAY: Duration = Duration::from_secs(7 * 24 * 60 * 60);
pub(crate) const MAX_LEASE: Duration = Duration::from_secs(12 * 60 * 60);
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(20);

/// Maximum number of messages in one receive, and of settlements in one batch.
pub(crate) const MAX_BATCH: usize = 128;

/// How long a queue remembers a deduplication id.
pub(crate) const DEDUP_WINDOW: Duration = Duration::from_secs(5 * 60);

/// Maximum number of messages in one peek. Their bodies stay in memory until they are sent.
pub(crate) const MAX_PEEK_MESSAGES: usize = 100;

/// Maximum number of bytes in one peek. The first message is included even if it is larger.
pub(crate) const MAX_PEEK_BYTES: usize = 8 << 20;

const INDEX_BYTES_PER_MESSAGE: usize = 300;

/// The limits of a broker. The limits on messages and bytes apply to all queues together. One queue
/// and its dead letters may use a third of what the other queues leave free: 200,000 of a million
/// messages, if the others have 400,000. The durable broker shares its disk in the same way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Maximum size of a message in bytes: body, headers, content type and ordering key together.
    /// The metadata of a dead letter may exceed it.
    pub message_bytes: usize,
    /// Maximum number of messages. Each takes about 300 bytes of memory in addition to its body,
    /// whether the broker is in memory or durable.
    pub messages: usize,
    /// Maximum number of message bytes in memory. A broker in memory refuses messages beyond it.
    /// The durable broker keeps such messages only on the disk, and reads them when they are
    /// received.
    pub memory_bytes: usize,
}

impl Limits {
    /// Limits of a broker in memory: a million messages of at most 4 MiB each, 512 MiB in total.
    pub const MEMORY: Self =
        Self { message_bytes: 4 << 20, messages: 1_000_000, memory_bytes: 512 << 20 };

    /// Limits of a durable broker: five million messages of at most 4 MiB each, 64 MiB of them
    /// cached in memory.
    pub const DURABLE: Self =
        Self { message_bytes: 4 << 20, messages: 5_000_000, memory_bytes: 64 << 20 };

    /// Lowers the limits, so that neither the bodies nor the index take more than `bytes` of memory.
    #[must_use]
    pub fn within(self, bytes: usize) -> Self {
        let messages = self.messages.min(bytes / INDEX_BYTES_PER_MESSAGE);
        Self { messages, memory_bytes: self.memory_bytes.min(bytes), ..self }
    }
}

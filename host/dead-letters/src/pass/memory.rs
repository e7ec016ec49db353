//! Keeps the bodies that a pass has in memory within its part of the host's memory for messages.

use pumphouse_contract::message_memory::MessageHolder;

use crate::catalog::DestinationInfo;
use crate::context::Context;

/// The limit for one receive or one round, even on a large host.
pub(super) const MAX_BYTES: usize = 16 << 20;

pub(super) struct PassMemory(MessageHolder);

impl PassMemory {
    /// All pumps share the host's memory for messages. Without a pump, only [`MAX_BYTES`] applies.
    pub(super) fn new(context: &Context, destination: &DestinationInfo) -> Self {
        let pump = destination.subscriptions.iter().find_map(|it| context.catalog.target(it)?.pump);
        Self(pump.map(|it| it.subscription().message_memory.add_holder()).unwrap_or_default())
    }

    /// Reserves memory for the first messages of these sizes, and returns how many fit. The first
    /// one always does, so that every pass can go on. Replaces the earlier reservation.
    pub(super) fn reserve(&self, sizes: impl IntoIterator<Item = usize>) -> usize {
        let limit = self.0.limit().min(MAX_BYTES);
        let (mut count, mut bytes) = (0, 0_usize);
        for size in sizes {
            if count > 0 && bytes.saturating_add(size) > limit {
                break;
            }
            count += 1;
            bytes += size;
        }

        self.0.set(bytes);
        count.max(1)
    }
}

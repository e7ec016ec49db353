//! Keeps a pass within its part of the host's memory. It has a few bodies at a time, but it must
//! remember something about every dead letter that it has seen. All sizes are bytes.

use pumphouse_contract::message_memory::MessageHolder;

use crate::catalog::DestinationInfo;
use crate::context::Context;

/// The limit for one receive or one round, even on a large host.
pub(super) const MAX_BYTES: usize = 16 << 20;

/// The index may take three quarters of a pass's bookkeeping, so that it can still receive.
const INDEX_PERCENT: usize = 75;

pub(super) struct PassMemory {
    bodies: MessageHolder,
    bookkeeping: MessageHolder,
}

impl PassMemory {
    /// All pumps share the host's memory for messages. Without a pump, only [`MAX_BYTES`] applies.
    pub(super) fn new(context: &Context, destination: &DestinationInfo) -> Self {
        let pump = destination.subscriptions.iter().find_map(|it| context.catalog.target(it)?.pump);
        let bodies = pump.map(|it| it.subscription().message_memory.add_holder());
        Self { bodies: bodies.unwrap_or_default(), bookkeeping: context.bookkeeping.add_holder() }
    }

    /// Replaces the count of what the pass remembers.
    pub(super) fn set_bookkeeping(&self, bytes: usize) {
        self.bookkeeping.set(bytes);
    }

    pub(super) fn has_room_to_receive(&self) -> bool {
        self.bookkeeping.held() < self.bookkeeping.limit()
    }

    pub(super) fn has_room_for_index(&self) -> bool {
        self.bookkeeping.held() < self.bookkeeping.limit() / 100 * INDEX_PERCENT
    }

    /// Reserves memory for the first messages of these sizes, and returns how many fit. The first
    /// one always does, so that every pass can go on. Replaces the earlier reservation.
    pub(super) fn reserve(&self, sizes: impl IntoIterator<Item = usize>) -> usize {
        let limit = self.bodies.limit().min(MAX_BYTES);
        let (mut count, mut bytes) = (0, 0_usize);
        for size in sizes {
            if count > 0 && bytes.saturating_add(size) > limit {
                break;
            }
            count += 1;
            bytes += size;
        }

        self.bodies.set(bytes);
        count.max(1)
    }
}

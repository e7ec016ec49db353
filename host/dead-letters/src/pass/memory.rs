//! Keeps a pass within its part of the host's memory.
//!
//! A pass has two budgets, both in bytes. `bodies` is for the few messages that it holds at a time.
//! `bookkeeping` is for the notes that it keeps about every dead letter that it has seen.

use pumphouse_contract::message_memory::MessageHolder;

use crate::catalog::DestinationInfo;
use crate::context::Context;

/// The most bytes of messages in one receive, or in one group of concurrent redrives, even on a
/// large host.
pub(super) const MAX_BYTES: usize = 16 << 20;

/// Entries that are loaded from the store's index may fill this much of `bookkeeping`. The rest is
/// kept for the dead letters that the pass then receives.
const INDEX_PERCENT: usize = 75;

pub(super) struct PassMemory {
    bodies: MessageHolder,
    bookkeeping: MessageHolder,
}

impl PassMemory {
    /// Registers the pass with both budgets. Bodies count against the host's memory for messages.
    /// Every running subscription has a handle to that budget, so this takes it from one that uses
    /// the destination. If none of those runs, only [`MAX_BYTES`] limits the bodies.
    pub(super) fn new(context: &Context, destination: &DestinationInfo) -> Self {
        let pump = destination.subscriptions.iter().find_map(|it| context.catalog.target(it)?.pump);
        let bodies = pump.map(|it| it.subscription().message_memory.add_holder());
        Self { bodies: bodies.unwrap_or_default(), bookkeeping: context.bookkeeping.add_holder() }
    }

    /// Sets how many bytes of `bookkeeping` the pass uses now.
    pub(super) fn set_bookkeeping(&self, bytes: usize) {
        self.bookkeeping.set(bytes);
    }

    pub(super) fn has_room_to_receive(&self) -> bool {
        self.bookkeeping.held() < self.bookkeeping.limit()
    }

    pub(super) fn has_room_for_index(&self) -> bool {
        self.bookkeeping.held() < self.bookkeeping.limit() / 100 * INDEX_PERCENT
    }

    /// Reserves memory for as many messages as fit, in the order of `sizes`, and returns their
    /// number. The first message is always accepted, so that every pass can go on. Replaces the
    /// earlier reservation.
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

//! Counts the memory of one instance: its linear memories, temporary files and HTTP requests.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Enforces `limits.memory` for an instance's whole life. All numbers are bytes.
///
/// Only the instance's own task uses it. It still has atomic fields, because several owners refer
/// to it, such as each temporary file.
#[derive(Debug, Default)]
pub(crate) struct InstanceMemory {
    max: u64,
    /// The part of `max` that the host has reserved for this call. Beyond it, the call must pause
    /// and ask for more.
    allowance: AtomicU64,
    used: AtomicU64,
    used_before_call: AtomicU64,
    peak: AtomicU64,
    /// The total that the last denied request of this call would have needed, or 0.
    denied: AtomicU64,
}

impl InstanceMemory {
    pub(crate) fn new(max: u64) -> Self {
        Self { max, ..Self::default() }
    }

    pub(crate) fn set_allowance(&self, bytes: u64) {
        self.allowance.store(bytes, Relaxed);
    }

    pub(crate) fn exceeds_allowance(&self) -> bool {
        self.peak() > self.allowance.load(Relaxed)
    }

    pub(crate) fn start_call(&self) {
        let used = self.used.load(Relaxed);
        self.used_before_call.store(used, Relaxed);
        self.peak.store(used, Relaxed);
        self.denied.store(0, Relaxed);
    }

    /// Returns whether the bytes fit into the limit. If so, they count as used.
    #[must_use]
    pub(crate) fn reserve(&self, bytes: u64) -> bool {
        let fits = self.has_room_for(bytes);
        if fits {
            self.used.fetch_add(bytes, Relaxed);
        }
        fits
    }

    /// Returns whether the bytes fit into the limit. If so, they raise the peak, but don't count as
    /// used. If not, the denial is recorded.
    #[must_use]
    pub(crate) fn has_room_for(&self, bytes: u64) -> bool {
        let requested = self.used.load(Relaxed).saturating_add(bytes);
        if requested > self.max {
            self.denied.store(requested, Relaxed);
            return false;
        }

        self.peak.fetch_max(requested, Relaxed);
        true
    }

    pub(crate) fn release(&self, bytes: u64) {
        self.used.fetch_sub(bytes, Relaxed);
    }

    /// How much of an HTTP response may be buffered for the instance. With a limit of 100 MiB, that
    /// is 70 MiB if 30 are used, but never less than 50. The minimum exists because a linear memory
    /// never shrinks, so much of the memory that counts as used may really be free.
    pub(crate) fn max_response_bytes(&self) -> u64 {
        (self.max - self.used.load(Relaxed)).max(self.max / 2)
    }

    /// The most that the instance used during this call.
    pub(crate) fn peak(&self) -> u64 {
        self.peak.load(Relaxed)
    }

    /// The total that the guest asked for, if that was denied during this call.
    pub(crate) fn denied(&self) -> Option<u64> {
        let requested = self.denied.load(Relaxed);
        (requested > 0).then_some(requested)
    }

    /// Whether the instance grew during this call, and has less than an eighth of its limit left.
    pub(crate) fn is_running_out(&self) -> bool {
        let used = self.used.load(Relaxed);
        used > self.used_before_call.load(Relaxed) && self.max - used < self.max / 8
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_gets_the_rest_of_the_limit_but_at_least_half() {
        let budget = InstanceMemory::new(100);
        assert!(budget.reserve(30));
        assert_eq!(budget.max_response_bytes(), 70);
        assert!(budget.reserve(70));
        assert_eq!(budget.max_response_bytes(), 50);
    }
}

//! Counts the data that the host's own process holds for a call against its tenant's memory. That
//! is the call's outgoing messages, or an SQL statement with its result. All sizes are bytes.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use pumphouse_contract::ports::{BoxFuture, CallMemory};

use super::tenant::{Reservation, TenantBudget};
use crate::abort::AbortSignal;

/// The data exists about three times while it is passed on. An outgoing message is encoded once for
/// its broker. It is encoded again for the database, which stores it with the record that the
/// call's message was handled. Rows are converted, and then encoded for the worker.
const COPIES: u64 = 3;
/// Smaller buffers aren't counted, because each instance reserves a margin that covers them. So
/// most calls never take the lock of the shared accounts here.
const MIN_COUNTED_BYTES: u64 = 64 << 10;

pub(crate) struct CallBuffer {
    budget: Arc<TenantBudget>,
    abort: AbortSignal,
    bytes: AtomicU64,
    reservation: OnceLock<Reservation>,
}

impl CallBuffer {
    pub(crate) fn new(budget: &Arc<TenantBudget>, abort: &AbortSignal) -> Arc<Self> {
        let (bytes, reservation) = Default::default();
        Arc::new(Self { budget: budget.clone(), abort: abort.clone(), bytes, reservation })
    }

    /// Waits until there is memory for data of this size, and returns a buffer that holds the
    /// reservation. This is for data that belongs to no running call. Cancel-safe.
    pub(crate) async fn reserve(budget: &Arc<TenantBudget>, bytes: u64) -> Arc<Self> {
        let buffer = Self::new(budget, &AbortSignal::for_call());
        if bytes >= MIN_COUNTED_BYTES {
            buffer.set_reservation(budget.reserve(bytes * COPIES).await);
        }
        buffer
    }

    /// Takes over memory that was reserved for the buffer's data beforehand.
    pub(super) fn set_reservation(&self, reservation: Reservation) {
        reservation.set_abort(Some(self.abort.clone()));
        drop(self.reservation.set(reservation));
    }

    /// The memory that the buffer's data needs, with all copies. Zero if it is too small to be
    /// counted.
    pub(super) fn needed(&self) -> u64 {
        let bytes = self.bytes.load(Relaxed);
        if bytes < MIN_COUNTED_BYTES { 0 } else { bytes * COPIES }
    }
}

impl CallMemory for CallBuffer {
    fn add(&self, bytes: usize) {
        let bytes = self.bytes.fetch_add(bytes as u64, Relaxed) + bytes as u64;
        if bytes < MIN_COUNTED_BYTES {
            return;
        }

        let new = || self.budget.insert(&mut self.budget.shared.accounts.lock(), 0);
        self.reservation.get_or_init(new).grow(|entry| {
            entry.abort = Some(self.abort.clone());
            entry.in_host = bytes;
            entry.bytes = entry.bytes.max(bytes * COPIES);
        });
    }

    fn wait_until_needed(&self) -> BoxFuture<'_, String> {
        Box::pin(async { self.abort.wait().await.to_owned() })
    }
}

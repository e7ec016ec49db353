//! Limits the time that a tenant's rollbacks get at normal priority. A rollback reads its component
//! ahead of all deployments, and a tenant must not use that to take the processors from others.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The time that a tenant may use in one burst. It is enough for several rollbacks of a large
/// component.
const MAX_BURST: Duration = Duration::from_secs(5);
/// The budget refills by one second every 50 seconds.
const REFILL_FACTOR: u32 = 50;

/// A token bucket, stored as the time at which it will be full again.
#[derive(Debug, Default)]
pub(crate) struct RollbackBudget {
    full_at: Mutex<Option<Instant>>,
}

impl RollbackBudget {
    pub(crate) fn is_available(&self) -> bool {
        self.full_at.lock().is_none_or(|time| time < Instant::now() + MAX_BURST * REFILL_FACTOR)
    }

    pub(crate) fn is_full(&self, now: Instant) -> bool {
        self.full_at.lock().is_none_or(|time| time <= now)
    }

    pub(crate) fn spend(&self, cpu: Duration) {
        let now = Instant::now();
        let mut full_at = self.full_at.lock();
        *full_at = Some(full_at.unwrap_or(now).max(now) + cpu * REFILL_FACTOR);
    }
}

//! The parts of a lease that aren't configured.

use std::time::Duration;

use pumphouse_contract::LeaseBudget;

use crate::types::{Config, Subscription};

/// Difference between the lease and the handler's deadline, in seconds. It leaves time to start the call, to publish a
/// rejected copy and to settle.
pub const LEASE_MARGIN_SECS: u64 = 10;
/// Timeout of one settlement request, in seconds.
pub const SETTLE_TIMEOUT_SECS: u64 = 5;
/// Maximum number of settlement requests for one message.
pub const SETTLE_TRIES: u32 = 3;

/// The lease for a handler with this deadline.
#[must_use]
pub fn lease_budget(deadline: Duration) -> LeaseBudget {
    LeaseBudget {
        deadline,
        margin: Duration::from_secs(LEASE_MARGIN_SECS),
        settle_timeout: Duration::from_secs(SETTLE_TIMEOUT_SECS),
        settle_tries: SETTLE_TRIES,
    }
}

impl Config {
    /// The lease of a subscription. None if its handler doesn't exist.
    #[must_use]
    pub fn lease_of(&self, one: &Subscription) -> Option<LeaseBudget> {
        Some(lease_budget(self.handlers.get(&one.handler)?.limits.deadline))
    }
}

//! Lets only one job read a destination, on any host. Two would hide messages from each other.

use std::time::Duration;

use pumphouse_contract::dead_letters::LEASE_LOST;
use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind, KeyLease, LeaseResult, State};
use tokio::time::{Instant, sleep};

use crate::context::JobResult;

/// The delay between attempts to lease a destination that another job reads.
const BUSY_PAUSE: Duration = Duration::from_millis(200);
/// An older answer proves nothing: the host may have been frozen while it waited.
const MAX_ANSWER_AGE: Duration = Duration::from_secs(10);

/// The right to read a destination. It ends when it's dropped, or when its host dies.
pub(crate) struct DestinationLease<'a> {
    state: &'a dyn State,
    lease: KeyLease,
}

impl<'a> DestinationLease<'a> {
    /// Waits until no other job reads the destination.
    pub(crate) async fn acquire(state: &'a dyn State, destination: &str) -> JobResult<Self> {
        let key = Key { kind: KeyKind::Destination, scope: "".into(), name: destination.into() };
        loop {
            if let LeaseResult::Granted(lease) = state.lease(&key).await? {
                return Ok(Self { state, lease });
            }
            sleep(BUSY_PAUSE).await;
        }
    }

    /// For writes to the index, which checks the lease itself.
    pub(crate) fn key_lease(&self) -> &KeyLease {
        &self.lease
    }

    /// Fails if another job may have the destination by now. Call it before each call, publish and
    /// removal. Concurrent calls share one request to the store.
    pub(crate) async fn confirm(&self) -> JobResult {
        loop {
            let asked_at = Instant::now();
            if self.state.commit(&self.lease, Change::Renew).await? == CommitResult::LeaseLost {
                return Err(LEASE_LOST.into());
            }
            if asked_at.elapsed() < MAX_ANSWER_AGE {
                return Ok(());
            }
        }
    }
}

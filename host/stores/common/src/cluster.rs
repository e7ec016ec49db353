//! The part of a shared store through which hosts learn about each other, and coordinate.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;

use crate::dead_letters::Jobs;
use crate::tokens::SignInCodes;

/// A host counts as dead if its last heartbeat is older than this.
pub const HOST_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a host that vanished without leaving is still listed. It may only be cut off from the
/// store, and still handle messages.
pub const SILENT_HOST_RETENTION: Duration = Duration::from_hours(1);

/// The last heartbeat of another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Heartbeat {
    /// The host's description of itself, as it was passed to `Cluster::heartbeat`.
    pub report: String,
    /// The time since that heartbeat. If it exceeds [`HOST_TIMEOUT`], the host counts as dead.
    pub age: Duration,
}

/// The hosts that share a store.
pub trait Cluster: Send + Sync {
    /// Records that this host is alive, with a report for the others. Returns the number of living
    /// hosts, including this one.
    ///
    /// A report is a JSON object whose first field is the host's `name`. A host's first heartbeat
    /// removes the other hosts with the same name, because those are its own earlier runs.
    fn heartbeat(&self, report: String) -> StoreResult<'_, u32>;

    /// The other hosts that have sent a heartbeat within [`SILENT_HOST_RETENTION`], and
    /// haven't left.
    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>>;

    /// Records a hold of this duration, which applies to the subscription on every host. Never
    /// shortens an existing hold.
    fn hold<'a>(&'a self, subscription: &'a str, duration: Duration) -> StoreResult<'a, ()>;

    /// Writes back a subscription's pause that the store has lost in a failover or a restore.
    /// `revision` is the number that the store gave the pause; it rises with each pause and resume.
    /// Returns false if the store already has that revision or a later one.
    fn restore_pause<'a>(
        &'a self,
        subscription: &'a str,
        revision: u64,
        by: Actor,
    ) -> StoreResult<'a, bool>;

    /// The dead-letter jobs of all hosts.
    fn jobs(&self) -> &dyn Jobs;

    /// The sign-in codes of all hosts.
    fn sign_in_codes(&self) -> Arc<dyn SignInCodes>;

    /// Removes this host, so that the others needn't wait for [`HOST_TIMEOUT`].
    fn leave(&self) -> StoreResult<'_, ()>;
}

//! The subscriptions that must not call their handlers. An operator or a tenant must end a pause,
//! while a hold ends after a set time.

use std::time::Duration;

use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;

/// Whether a subscription may call its handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PauseState {
    /// The subscription's name.
    pub subscription: String,
    /// Whether somebody has paused it.
    pub is_paused: bool,
    /// Whether the operator or a tenant has last paused or resumed it.
    pub by: Actor,
    /// Increases with each pause and each resume.
    pub revision: u64,
    /// The remaining time of its [hold](crate::cluster::Cluster::hold). Zero if it has none.
    pub held_for: Duration,
}

/// Remembers which subscriptions are paused.
pub trait Pauses: Send + Sync {
    /// All paused or held subscriptions, and possibly some that were resumed. In any order.
    fn list(&self) -> StoreResult<'_, Vec<PauseState>>;

    /// Pauses or resumes a subscription, and returns its new revision. Resuming also ends a hold. A
    /// store may use `subscription` as a file name, so the name must come from a validated
    /// configuration.
    ///
    /// A tenant can't change the operator's pause. The result is then `None`.
    fn set<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, Option<u64>>;
}

//! What a binding holds and has learned while it handles one message.

use std::sync::Arc;

use pumphouse_contract::activity::{CallRecord, PublishedMessage};
use pumphouse_contract::ports::Version;
use pumphouse_contract::store::KeyLock;
use tokio::sync::OwnedMutexGuard;

use super::busy_keys::KeyGuard;
use super::canary::Trial;
use crate::limits::Slot;

/// A binding's attempt to handle one message.
pub(crate) struct Attempt {
    /// Makes duplicates wait.
    pub(super) key_lease: Option<KeyLock>,
    /// The same if the marks are in the handler's database.
    pub(super) key_guard: Option<KeyGuard>,
    pub(crate) slot: Slot,
    /// The version whose answer counts, from when the limits allow a call.
    pub(super) version: Option<Arc<dyn Version>>,
    /// Set until the call starts, if the handler has a canary.
    pub(super) trial: Option<Trial>,
    /// Whether the messages that it publishes now come from a canary.
    pub(super) is_canary: bool,
    pub(super) call: Option<CallRecord>,
    /// The handler's messages that their destinations have confirmed.
    pub(super) published: Box<[PublishedMessage]>,
    /// Makes other suspect messages wait during the call of this one.
    pub(super) suspect_lock: Option<OwnedMutexGuard<()>>,
    /// How many of its transactions have ended in a conflict.
    pub(super) conflicts: u8,
    /// How many of its transactions an outage has cut off.
    pub(super) outages: u8,
    /// Why the last one failed. The status shows it until it is dropped.
    pub(super) transaction_problem: Option<Arc<String>>,
    pub(super) retries_after_hold: bool,
    pub(super) is_duplicate: bool,
    pub(crate) has_committed: bool,
    /// Whether the handler has failed, or deferred without choosing a delay.
    pub(crate) uses_backoff: bool,
}

impl Attempt {
    pub(crate) fn new(slot: Slot) -> Self {
        Self {
            key_lease: None,
            key_guard: None,
            slot,
            version: None,
            trial: None,
            is_canary: false,
            call: None,
            published: Box::default(),
            suspect_lock: None,
            conflicts: 0,
            outages: 0,
            transaction_problem: None,
            retries_after_hold: false,
            is_duplicate: false,
            has_committed: false,
            uses_backoff: false,
        }
    }

    /// Called when the message will begin no further transaction.
    pub(super) fn forget_transaction(&mut self) {
        (self.key_guard, self.transaction_problem) = (None, None);
    }

    /// The handler's call, if it has ended.
    pub(crate) fn call(&self) -> Option<&CallRecord> {
        self.call.as_ref()
    }

    /// Whether the mark that stopped the message may be that of another one.
    pub(crate) fn is_duplicate(&self) -> bool {
        self.is_duplicate
    }

    /// Whether the handler should get the same delivery again after its hold.
    pub(crate) fn retries_after_hold(&self) -> bool {
        self.retries_after_hold
    }
}

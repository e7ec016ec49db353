//! The state of an attempt.
//!
//! An attempt usually makes one call. It makes none for a duplicate, and `repeat.rs` says when it
//! makes several.
//!
//! A message's mark is kept in the handler's database if there is one, and otherwise in the store.

use std::sync::Arc;

use pumphouse_contract::store::KeyLock;
use tokio::sync::OwnedMutexGuard;

use super::failed_batch::FailedBatch;
use super::repeat::{Facts, Repeat};
use super::store::HeldKey;
use crate::incoming::Incoming;
use crate::lanes::Place;
use crate::record::attempt::AttemptRecord;
use crate::waiter::Waiter;

/// An attempt is the work of one binding on one delivery. This is the state that its steps share.
/// Dropping it frees the locks that it still has.
pub(crate) struct Attempt<'a> {
    pub(super) incoming: &'a Incoming<'a>,
    pub(crate) waiter: Waiter<'a>,
    pub(crate) record: AttemptRecord<'a>,

    /// The lock on the message's deduplication key, if the marks are in the store. It makes
    /// duplicates wait on all hosts.
    pub(super) key_lock: Option<HeldKey>,
    /// The message's place in the queue of its deduplication key, if the marks are in the handler's
    /// database. It makes duplicates wait on this host.
    pub(super) place_among_duplicates: Option<Place>,
    /// The lock on the message's counter of unfinished calls (see `crash_guard.rs`). It lasts from
    /// before the call until the counter is reset.
    pub(super) counter_lock: Option<KeyLock>,
    /// Held during the call if this message may have crashed a host. Other such messages wait for
    /// it, so that another crash is blamed only on its cause.
    pub(super) suspect_lock: Option<OwnedMutexGuard<()>>,

    /// Whether the message may share its next call with others (B-3).
    pub(super) may_join_batch: bool,
    /// The failed batch that the message was in. It is set until the message's separate call has
    /// ended.
    pub(super) failed_batch: Option<Arc<FailedBatch>>,

    /// Whether the store has outgoing messages of this message (see `unsent.rs`).
    pub(super) has_unsent: bool,

    /// Its earlier repeats of the call, except those after a hold.
    pub(super) repeats: Vec<Repeat>,
    /// Describes the last outage. The subscription's status has a `Weak` reference to the text, so
    /// it shows the problem until this `Arc` is dropped.
    pub(super) transaction_problem: Option<Arc<String>>,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(incoming: &'a Incoming<'a>, waiter: Waiter<'a>) -> Self {
        Self {
            incoming,
            waiter,
            record: AttemptRecord::new(incoming),
            key_lock: None,
            place_among_duplicates: None,
            counter_lock: None,
            suspect_lock: None,
            may_join_batch: incoming.may_be_first_delivery(),
            failed_batch: None,
            has_unsent: false,
            repeats: Vec::new(),
            transaction_problem: None,
        }
    }

    /// The facts that the attempt itself knows.
    pub(super) fn facts(&self) -> Facts<'_> {
        Facts {
            earlier: &self.repeats,
            is_redriven: self.incoming.is_redriven(),
            has_committed: self.record.has_committed,
            ..Facts::default()
        }
    }

    /// Frees the deduplication key before a long wait.
    pub(super) fn free_key(&mut self) {
        self.key_lock = None;
        self.unblock_duplicates();
    }

    /// Lets the next duplicate begin its transaction. Call it when this attempt's transaction has
    /// ended. It also removes that transaction's problem from the status.
    pub(super) fn unblock_duplicates(&mut self) {
        (self.place_among_duplicates, self.transaction_problem) = (None, None);
    }
}

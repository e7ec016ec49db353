//! The ways in which a handler's call can end. They determine what happens to the message, and how
//! a canary is scored.

use std::sync::Arc;

use pumphouse_contract::ports::{Interruption, StoredMark};
use pumphouse_contract::{Outcome, Reason, RejectionCause, TextError};

use super::failed_batch::FailedBatch;
use crate::record::attempt::TimedReport;

/// A call's report, and how the call has ended. `T` is the outcome of one message, or a list with
/// those of a batch.
pub(super) struct CallEnd<T = Outcome> {
    pub(super) call: TimedReport<T>,
    pub(super) ending: Ending,
}

/// How a call has ended, including its commit and its publishing.
#[derive(Clone)]
pub(super) enum Ending {
    /// The handler has answered or failed, and that counts.
    Finished { has_committed: bool },
    /// A conflict or an outage has ended the transaction, so the handler's answer doesn't count.
    Interrupted(Interruption),
    /// The host has aborted the call or its publishing, because the tenant lacked memory or
    /// connections.
    Aborted,
    /// The call has failed, but the message isn't to blame, because the handler's instances fail to
    /// start even without a message.
    NotStarted,
    /// The call had several messages and failed as a whole (B-3, B-4).
    BatchFailed(Option<Arc<FailedBatch>>),
    /// The transaction is committed, but its messages can't be published, for this reason.
    Unpublished(TextError),
    /// The call has failed, and another one could repeat an HTTP write (T-9).
    Unrepeatable,
}

impl CallEnd {
    pub(super) fn is_finished(&self) -> bool {
        matches!(self.ending, Ending::Finished { .. })
    }

    pub(super) fn is_ack(&self) -> bool {
        self.is_finished() && self.call.is_ack()
    }
}

/// Why a call didn't start.
#[derive(Clone)]
pub(super) enum NoCall {
    /// An earlier call has committed this mark to the handler's database.
    Marked(StoredMark),
    /// No transaction could begin.
    DatabaseUnavailable,
    /// The store didn't confirm that the message still has a lock that it needs, such as the one on
    /// its deduplication key.
    LockUnconfirmed,
    /// The message's batch was given up, because of a hold, a pause, a stop or a lost lease.
    BatchCancelled,
    /// The message has left its batch, because the handler's database has a mark with its key.
    LeftBatch,
    /// Hosts have died too often during calls for this message, so it is rejected (see
    /// `crash_guard.rs`).
    CrashesHosts(Reason, RejectionCause),
}

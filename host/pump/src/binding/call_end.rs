//! The ways in which a call can end. The binding's decision and a canary's score both follow from it.

use pumphouse_contract::ports::{Interruption, StoredMark};
use pumphouse_contract::{Reason, RejectionCause, TextError};

use crate::record::attempt::TimedReport;

/// How a call has ended, including its commit and its publishing.
pub(super) enum CallEnd {
    /// The handler has answered or failed. If the report says `ack`, the transaction is committed
    /// and the messages are published.
    Finished(TimedReport),
    /// A conflict or an outage has ended the transaction, so the handler's answer doesn't count.
    Interrupted(TimedReport, Interruption),
    /// The host has aborted the call or its publishing, because the tenant lacked memory or
    /// connections.
    Aborted(TimedReport),
    /// The call has failed, but so does an instance that gets no message.
    NotStarted(TimedReport),
    /// The call had several messages, and decides about none of them (B-3, B-4).
    BatchFailed(TimedReport),
    /// The transaction is committed, but its messages can't be published, for this reason.
    Unpublished(TextError),
    NoCall(NoCall),
}

/// How a call has ended for all its messages, up to its commit.
#[derive(Clone)]
pub(super) enum Ending {
    /// The handler has answered or failed.
    Finished {
        has_committed: bool,
    },
    Interrupted(Interruption),
    Aborted,
}

/// Why a call didn't start.
#[derive(Clone)]
pub(super) enum NoCall {
    /// An earlier call has committed this mark to the handler's database.
    Marked(StoredMark),
    /// No transaction could begin.
    DatabaseUnavailable,
    /// The store didn't confirm that the message still has its lock.
    LockUnconfirmed,
    /// The message's batch was given up, because of a hold, a pause, a stop or a lost lease.
    BatchCancelled,
    /// The message has left its batch, because the handler's database has a mark with its key.
    LeftBatch,
    /// The message has crashed hosts too often, so the crash guard rejects it.
    CrashesHosts(Reason, RejectionCause),
}

impl CallEnd {
    /// Whether a further call in this delivery may be that of a batch. After a hold, it may.
    pub(super) fn allows_another_batch(&self) -> bool {
        !matches!(
            self,
            Self::BatchFailed(_)
                | Self::Interrupted(..)
                | Self::Aborted(_)
                | Self::NoCall(NoCall::LeftBatch)
        )
    }

    pub(super) fn is_ack(&self) -> bool {
        matches!(self, Self::Finished(call) if call.is_ack())
    }
}

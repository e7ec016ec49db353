//! The ways in which a handler's call can end. They determine what happens to the message, and how
//! a canary is scored.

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
    /// The call has failed, but the message isn't to blame, because the handler's instances fail to
    /// start even without a message.
    NotStarted(TimedReport),
    /// The call had several messages and failed as a whole. Each message now needs a separate call
    /// (B-3, B-4).
    BatchFailed(TimedReport),
    /// The transaction is committed, but its messages can't be published, for this reason.
    Unpublished(TextError),
    /// The call has failed, and another one could repeat an HTTP write (T-9).
    Unrepeatable(TimedReport),
    NoCall(NoCall),
}

/// How a call and its commit have ended, before anything is published. It is the same for all
/// messages of a batch.
#[derive(Clone)]
pub(super) enum Ending {
    /// The handler has answered or failed.
    Finished {
        has_committed: bool,
    },
    Interrupted(Interruption),
    Aborted,
    Unrepeatable,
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

impl CallEnd {
    /// Whether the message may join a batch if this delivery needs another call. For example, it
    /// may after a hold, but not after a failed batch.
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

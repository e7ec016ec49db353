//! The events that become metrics. They come from a pump.

use std::time::Duration;

use super::source::SettleFailure;
use crate::dead_letter_result::DeadLetterResult;
use crate::decide::Decision;
use crate::policy::Destination;
use crate::{CallUsage, Count, FaultKind, Reason};

/// Something that happened in a pump. `took` is always the duration of the operation.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Event<'a> {
    /// A receive succeeded and returned this many messages.
    Received { messages: usize, took: Duration },
    /// A receive failed.
    ReceiveFailed { kind: &'static str, took: Duration },
    /// A receive didn't return in time and was abandoned.
    ReceiveTimedOut,
    /// The call of a batch with this many messages ended. If it failed, each of its messages now
    /// gets a separate call. In addition, each message of the batch causes the same events as a
    /// separate call, such as `CallEnded`, with its share of the usage.
    BatchEnded { messages: usize, has_failed: bool },
    /// A handler's call started. If a shutdown aborts the call, no event reports its end.
    CallStarted,
    /// A handler's call ended.
    CallEnded {
        /// What happens to the message.
        decision: &'a Decision,
        /// The fault, if the handler didn't answer.
        fault: Option<FaultKind>,
        /// The delivery count that the handler saw.
        count: Count,
        took: Duration,
        /// The resources that the call used.
        usage: CallUsage,
        message_id: &'a str,
    },
    /// A handler's call ended without a decision, and the host will call the handler again for the
    /// same delivery. The cause is a conflict or an outage in the call's transaction, an abort by
    /// the host, instances that don't start, or a failed batch (T-3, T-4, B-3).
    CallInterrupted { took: Duration, usage: CallUsage },
    /// The host aborted a call, because its tenant lacked memory or connections. This event doesn't
    /// report the call's end. A `CallInterrupted` or a `CallEnded` follows for that.
    CallAborted,
    /// A message was rejected without calling the handler.
    RejectedWithoutCall { reason: Reason },
    /// A message was released without calling the handler (C-18).
    ReleasedWithoutCall,
    /// A duplicate was acknowledged without calling the handler (S-5).
    Duplicate,
    /// A message lacks the header that `deduplicate.key` names.
    KeyMissing,
    /// A message matches the `when` condition of no handler (S-4).
    Unmatched,
    /// A handler asked for a longer delay than the broker supports (S-2).
    DelayShortened,
    /// A destination confirmed a handler's message.
    Published,
    /// An attempt to publish a handler's message failed.
    PublishFailed,
    /// A call's transaction ended.
    TransactionEnded {
        /// `committed`, `rolled-back`, `conflict` or `outage`.
        result: &'static str,
    },
    /// A dead letter was published and confirmed.
    CopyPublished { to: Destination, reason: Reason, took: Duration },
    /// A dead letter couldn't be published.
    CopyFailed { to: Destination, reason: Reason },
    /// A rejected message had no destination and was removed (C-12).
    Discarded { reason: Reason },
    /// The redrive of a dead letter ended.
    Redriven { result: DeadLetterResult },
    /// A settlement succeeded, or its last try failed. `took` includes the wait for other
    /// settlements that share its request to the broker.
    Settled {
        /// [`Action::label`](crate::ports::Action::label).
        action: &'static str,
        failure: Option<SettleFailure>,
        took: Duration,
    },
}

/// Records the events of one subscription.
pub trait Observer: Send + Sync {
    /// Records an event. Must not block.
    fn record(&self, event: Event<'_>);
}

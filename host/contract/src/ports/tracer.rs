//! Records the spans of deliveries. No method may block.

use std::sync::Arc;

use super::{PublishError, Sink};
use crate::{Count, Decision, FaultKind, Message, TraceContext};

/// Starts the spans of a host's deliveries.
pub trait Tracer: Send + Sync {
    /// Starts the span of a delivery. Returns `None` if the tracer has been shut down.
    fn start(&self, delivery: TracedDelivery<'_>) -> Option<Arc<dyn ProcessSpan>>;
}

/// A delivery whose span starts.
#[derive(Debug, Clone, Copy)]
pub struct TracedDelivery<'a> {
    /// The subscription's name.
    pub subscription: &'a str,
    /// The handler, as `tenant/name`.
    pub handler: &'a str,
    /// OpenTelemetry's `messaging.system` for the source.
    pub system: &'static str,
    /// The source as configured.
    pub source: &'a str,
    /// What is processed.
    pub subject: SpanSubject<'a>,
}

/// The thing that a span describes. Each message has a span. A call with several messages has one
/// more, which is the parent of the call's requests and statements.
#[derive(Debug, Clone, Copy)]
pub enum SpanSubject<'a> {
    /// A message, with the delivery count that the handler sees.
    Message(&'a Message, Count),
    /// A call with this many messages.
    Batch(usize),
}

/// The part of a [`ProcessSpan`] that a call may use.
pub trait ParentSpan: Send + Sync {
    /// The context that makes other spans children of this one.
    fn context(&self) -> TraceContext;

    /// Starts a child. Returns `None` if the trace isn't sampled, or if this span already has too
    /// many children.
    fn start_child(&self, operation: Operation<'_>) -> Option<Box<dyn ChildSpan>>;
}

/// The span of one delivery.
pub trait ProcessSpan: ParentSpan {
    /// Records that a call's answer was ignored, and that the delivery gets another call. `version`
    /// is the digest of the handler's version that gave the answer.
    fn record_retry(&self, cause: RetryCause, version: &str);

    /// Links the span of a message to that of its batch, or the other way round.
    fn add_link(&self, other: TraceContext);

    /// Ends the span. Later calls do nothing.
    fn end(&self, result: DeliveryResult<'_>);
}

/// Why one delivery calls its handler again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryCause {
    /// A canary didn't acknowledge the message, so the active version gets it.
    Canary,
    /// The transaction conflicted with another one.
    Conflict,
    /// The database failed during the transaction.
    Outage,
    /// The host aborted the call, because its tenant lacked memory or connections.
    Shortage,
    /// The handler's instances didn't start.
    NotStarted,
    /// The call of the message's batch has failed.
    Batch,
}

/// How a delivery ended.
#[derive(Debug, Clone, Copy)]
pub enum DeliveryResult<'a> {
    /// A call has ended.
    Called {
        /// What happens to the message.
        decision: &'a Decision,
        /// The fault, if the handler didn't answer.
        fault: Option<FaultKind>,
        /// The digest of the version whose answer counts.
        version: &'a str,
    },
    /// No call has ended: the message is a duplicate, was rejected without a call, or was released
    /// during its call.
    NotCalled(&'a Decision),
    /// The call of a batch has ended. The spans of its messages have the outcomes.
    Batch {
        /// The fault, if the batch has failed, so that each of its messages needs a separate call.
        fault: Option<FaultKind>,
        /// The digest of the version.
        version: &'a str,
    },
}

/// Something that the host does for a delivery.
#[derive(Clone, Copy)]
pub enum Operation<'a> {
    /// An HTTP request of the handler.
    Request {
        /// The method, as the handler wrote it.
        method: &'a str,
        /// The server's name or address, without the handler's secrets.
        host: &'a str,
        /// The server's port.
        port: u16,
    },
    /// An SQL statement of the handler. The text may contain secrets.
    Statement(&'a str),
    /// The commit of the handler's transaction.
    Commit,
    /// One attempt to publish a handler's message or a dead letter.
    Send {
        /// The destination.
        sink: &'a dyn Sink,
        /// Usually, the new span's context is written into the message's headers. If the message
        /// must keep the context that it already has, this is that context, and the span links to
        /// it.
        link: Option<TraceContext>,
    },
}

/// The span of an [`Operation`]. Dropping it records that the operation was cancelled.
pub trait ChildSpan: Send + Sync {
    /// The context for the request or message that the operation sends.
    fn context(&self) -> TraceContext;

    /// Ends the span.
    fn end(self: Box<Self>, result: OperationResult<'_>);
}

/// How an [`Operation`] ended.
#[derive(Debug, Clone, Copy)]
pub enum OperationResult<'a> {
    /// It succeeded.
    Done,
    /// It failed with an error of this kind.
    Failed(&'static str),
    /// A server answered with this HTTP status.
    Status(u16),
    /// A statement failed with this SQLSTATE.
    SqlState(&'a str),
}

impl<T> From<&Result<T, PublishError>> for OperationResult<'_> {
    fn from(result: &Result<T, PublishError>) -> Self {
        match result {
            Ok(_) => Self::Done,
            Err(PublishError::Unavailable(..)) => Self::Failed("unavailable"),
            Err(PublishError::Missing(..)) => Self::Failed("missing"),
            Err(PublishError::Full(..)) => Self::Failed("full"),
            Err(PublishError::Refused(..) | PublishError::CopyRefused(..)) => {
                Self::Failed("refused")
            }
        }
    }
}

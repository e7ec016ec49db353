//! The record of one attempt. The logs, metrics and traces about the attempt are made from it.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::activity::PublishedMessage;
use pumphouse_contract::concurrency::Turn;
use pumphouse_contract::ports::Version;
use pumphouse_contract::{CallReport, Fault, Mono, Outcome};
use tracing::Span;

use super::spans::DeliverySpan;
use crate::incoming::Incoming;

/// The report of a call, and its duration.
pub(crate) struct TimedReport<T = Outcome> {
    pub(crate) report: CallReport<T>,
    pub(crate) took: Duration,
}

impl TimedReport {
    pub(crate) fn is_ack(&self) -> bool {
        matches!(self.report.result, Ok(Outcome::Ack))
    }

    pub(crate) fn fault(&self) -> Option<&Fault> {
        self.report.result.as_ref().err()
    }
}

/// The facts about an attempt so far.
pub(crate) struct AttemptRecord<'a> {
    pub(crate) incoming: &'a Incoming<'a>,
    pub(crate) span: DeliverySpan,
    /// The version that was chosen for the latest call.
    pub(crate) version: Option<Arc<dyn Version>>,
    /// When the current call started. It is cleared once the call has committed and published. If
    /// it is still set at the end of the attempt, the call was aborted.
    pub(crate) unfinished_call_since: Option<Mono>,
    /// The call that has led to the decision.
    pub(crate) call: Option<TimedReport>,
    /// The number of messages in the latest call.
    pub(crate) batch_size: usize,
    pub(crate) has_committed: bool,
    /// If the host has aborted a call of this attempt, the memory that the call had reserved, in
    /// bytes. Its repeat waits until that much is free.
    pub(crate) aborted_at_size: Option<u64>,
    /// Whether this attempt or an earlier one has committed, but the handler's messages can't be
    /// published (T-6).
    pub(crate) has_unpublished_commit: bool,
    /// The handler's messages that their destinations have confirmed.
    pub(crate) published: Vec<PublishedMessage>,
    /// Whether the attempt was skipped because of a mark that may come from a different message
    /// with the same key, and not from an earlier delivery of this one.
    pub(crate) mark_may_be_of_other_message: bool,
}

impl<'a> AttemptRecord<'a> {
    pub(crate) fn new(incoming: &'a Incoming<'a>) -> Self {
        Self {
            incoming,
            span: DeliverySpan::default(),
            version: None,
            unfinished_call_since: None,
            call: None,
            batch_size: 1,
            has_committed: false,
            aborted_at_size: None,
            has_unpublished_commit: false,
            published: Vec::new(),
            mark_may_be_of_other_message: false,
        }
    }

    /// Whether the handler has failed or deferred, without choosing a delay.
    pub(crate) fn uses_backoff(&self) -> bool {
        self.call.as_ref().is_some_and(|call| match &call.report.result {
            Ok(outcome) => *outcome == Outcome::Defer(None),
            Err(fault) => !fault.kind.is_host_fault() && fault.retry_delay.is_none(),
        })
    }

    /// The version whose call has led to the decision. `None` if there was no call.
    pub(crate) fn called_version(&self) -> Option<&Arc<dyn Version>> {
        self.call.as_ref().and(self.version.as_ref())
    }

    /// Adds an attempt that took this long to its message's turn.
    pub(crate) fn add_to(&self, turn: &mut Turn, took: Duration) {
        let Some(call) = &self.call else { return };
        let CallReport { result, waited, trouble, .. } = &call.report;
        turn.waited = turn.waited.saturating_add(*waited);
        turn.call += took.saturating_sub(*waited);
        turn.has_failed |= trouble.is_some() || matches!(result, Err(_) | Ok(Outcome::Defer(_)));
    }

    /// The fields of log lines about the attempt.
    pub(crate) fn log_span(&self) -> Span {
        self.incoming.log_span(self.span.context())
    }
}

//! The log lines about messages. They never contain a body.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::canary::CanaryFailure;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{Action, SettleFailure, Version};
use pumphouse_contract::text::shorten;
use pumphouse_contract::trace::TraceContext;
use pumphouse_contract::{Count, Fault, FaultKind, Message};
use tracing::Span;

// Container runtimes split lines at 16 KB. These limits keep a line shorter, even if escaping
// doubles its texts.
const MAX_ID_BYTES: usize = 256;
/// The maximum length of an error, or of the description of a rejection.
pub(crate) const MAX_TEXT_BYTES: usize = 1024;
/// The maximum length of a backtrace, or of a handler's last log lines.
const MAX_LIST_BYTES: usize = 2048;

/// After this many identical faults, the cause is probably permanent, and one extra warning says
/// so.
const REPEATED_FAULTS: u64 = 5;

/// Lets something be logged or counted only once.
#[derive(Default)]
pub(crate) struct FirstTime(AtomicBool);

impl FirstTime {
    /// Returns true only when it is first called.
    pub(crate) fn is_first(&self) -> bool {
        !self.0.swap(true, Ordering::Relaxed)
    }
}

/// The message id, shortened for logs: on some brokers, the sender can make it very long.
pub(crate) fn short_id(message: &Message) -> String {
    shorten(&message.id, MAX_ID_BYTES)
}

/// The fields that all log lines about a message have. Create this only if there is something
/// to log: a span for each message took a quarter of the pump's processor time.
pub(crate) fn span(
    subscription: &str,
    message: &Message,
    count: Count,
    trace: Option<TraceContext>,
) -> Span {
    let trace = trace.or_else(|| TraceContext::of(&message.headers));
    // The span has the level `error`, so that its fields appear at every log level.
    tracing::error_span!(
        "process",
        subscription,
        message_id = short_id(message),
        delivery = count.deliveries(),
        trace_id = trace.map(|trace| display(trace.trace())),
        parent_id = trace.map(|trace| display(trace.parent())),
    )
}

/// Logs a fault if the tenant's log rate allows it. `times` counts its occurrences so far.
pub(crate) fn fault(fault: &Fault, times: u64, version: &dyn Version, span: impl Fn() -> Span) {
    let error = shorten(&fault.detail, MAX_TEXT_BYTES);
    let backtrace = shorten(&fault.frames_to_show().join(" < "), MAX_LIST_BYTES);
    let logs = fault.last_logs.join(" | ");
    let (_, last_logs) =
        logs.split_at(logs.ceil_char_boundary(logs.len().saturating_sub(MAX_LIST_BYTES)));
    let (handler, digest) = (version.name(), short_digest(version.digest()));

    if version.may_log_fault(fault.kind, error.len() + backtrace.len() + last_logs.len()) {
        let _span = span().entered();
        tracing::warn!(
            error,
            fault = fault.kind.label(),
            handler,
            version = digest,
            backtrace = (!backtrace.is_empty()).then_some(backtrace),
            last_logs = (!last_logs.is_empty()).then_some(last_logs),
            "handler failed"
        );
    }

    let is_repeated = times == REPEATED_FAULTS && !fault.kind.is_host_fault();
    if is_repeated && version.may_log_fault(fault.kind, error.len()) {
        let _span = span().entered();
        tracing::warn!(
            error,
            times,
            handler,
            version = digest,
            "handler keeps failing with the same error; fix the cause, or reject such messages"
        );
    }
}

/// Logs that a canary has failed a message, if the tenant's log rate allows it.
pub(crate) fn canary_failed(
    failure: &CanaryFailure,
    fault: Option<FaultKind>,
    version: &dyn Version,
    span: impl Fn() -> Span,
) {
    let backtrace = failure.backtrace.join(" < ");
    let text_bytes = failure.error.len() + backtrace.len();

    if version.may_log_fault(fault.unwrap_or(FaultKind::Error), text_bytes) {
        let _span = span().entered();
        tracing::warn!(
            error = failure.error,
            fault = fault.map(FaultKind::label),
            handler = version.name(),
            version = short_digest(version.digest()),
            backtrace = (!backtrace.is_empty()).then_some(backtrace),
            "canary failed; calling the current version"
        );
    }
}

/// Logs that a batch has failed, so that each of its messages gets a separate call. Logs nothing
/// beyond the tenant's log rate.
pub(crate) fn batch_failed(subscription: &str, size: usize, fault: &Fault, version: &dyn Version) {
    let error = shorten(&fault.detail, MAX_TEXT_BYTES);
    if version.may_log_fault(fault.kind, error.len()) {
        tracing::warn!(
            subscription,
            batch_size = size,
            error,
            fault = fault.kind.label(),
            handler = version.name(),
            version = short_digest(version.digest()),
            "batch failed; its messages run alone"
        );
    }
}

pub(crate) fn call_repeated(fault: &Fault, version: &dyn Version, span: impl Fn() -> Span) {
    if version.may_log_fault(fault.kind, fault.detail.len()) {
        let _span = span().entered();
        tracing::warn!(reason = fault.detail, handler = version.name(), "call will be repeated");
    }
}

pub(crate) fn delay_shortened(subscription: &str, delay: Duration) {
    tracing::warn!(
        subscription,
        given_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX),
        "delay shortened to the broker's maximum"
    );
}

pub(crate) fn reading_dead_letters(subscription: &str) {
    tracing::info!(
        subscription,
        "reading dead letters; they keep the delivery counts of their originals"
    );
}

pub(crate) fn unexpected_dead_letter(subscription: &str) {
    tracing::warn!(
        subscription,
        "message has rejection metadata; if the source is a dead-letter queue, set reads_dead_letters = true to keep the delivery counts"
    );
}

pub(crate) fn missing_key(subscription: &str, header: &str, message: &Message) {
    let mut names = message.headers.iter().map(|(name, _)| name);
    let similar_header = names.find(|name| *name != header && name.eq_ignore_ascii_case(header));
    tracing::warn!(
        subscription,
        message_id = short_id(message),
        header,
        similar_header,
        "message lacks the header of deduplicate.key; only its redeliveries count as duplicates"
    );
}

pub(crate) fn possible_loop(subscription: &str, message: &Message) {
    tracing::warn!(
        subscription,
        message_id = short_id(message),
        "message rejected twice within a second; check that the destination doesn't lead back to the source"
    );
}

pub(crate) fn unreadable_count(subscription: &str, message: &Message, counter: &str) {
    tracing::error!(
        subscription,
        message_id = short_id(message),
        counter,
        "delivery counter can't be read; message released without calling the handler"
    );
}

pub(crate) fn missing_count(subscription: &str) {
    tracing::warn!(
        subscription,
        "delivery count missing, so max_deliveries has no effect; check that the source has the dead-letter policy in `native`"
    );
}

pub(crate) fn lease_lost(subscription: &str, message: &Message) {
    tracing::warn!(
        subscription,
        message_id = short_id(message),
        "lease not renewed; the message's processing is aborted, and it will be delivered again"
    );
}

pub(crate) fn call_aborted(subscription: &str, message: &Message) {
    let cause = "the host is stopping; raise host.shutdown_timeout to let such calls finish";
    tracing::warn!(
        subscription,
        message_id = short_id(message),
        cause,
        "call aborted; the message will be delivered again"
    );
}

pub(crate) fn unmarked(subscription: &str, message: &Message) {
    tracing::warn!(
        subscription,
        message_id = short_id(message),
        "message handled but not marked, because the store failed; it may be handled again"
    );
}

pub(crate) fn state_not_saved(subscription: &str, handler: &str, message: &Message) {
    tracing::warn!(
        subscription,
        handler,
        message_id = short_id(message),
        "handler's outcome not stored; it gets the message again"
    );
}

pub(crate) fn unsettled(
    subscription: &str,
    message: &Message,
    action: Action,
    failure: SettleFailure,
    text: &str,
) {
    tracing::error!(
        subscription,
        message_id = short_id(message),
        action = action.label(),
        failure = ?failure,
        error = text,
        "settlement failed; the message may be handled again"
    );
}

pub(crate) fn removed_after_retry(subscription: &str, message: &Message) {
    tracing::info!(subscription, message_id = short_id(message), "message removed after a retry");
}

/// Logs that a shutdown has timed out, with one line for each message that is still in progress.
pub(crate) fn shutdown_timed_out(subscription: &str, messages: &[Arc<Message>], timeout: Duration) {
    for message in messages {
        tracing::error!(
            subscription,
            message_id = short_id(message),
            "settlement not confirmed before the stop; the message may be handled again"
        );
    }

    tracing::error!(
        subscription,
        in_flight = messages.len(),
        timeout_s = timeout.as_secs(),
        "shutdown timed out; unsettled messages will be delivered again"
    );
}

pub(crate) fn quota_used_up(subscription: &str, limit: &str) {
    tracing::warn!(
        subscription,
        limit,
        "the tenant has reached a monthly limit: messages wait at the broker"
    );
}

//! The log lines about a message. They never contain its body.

use std::sync::atomic::Ordering as AtomicOrdering;
use std::time::Duration;

use pumphouse_contract::ports::{Action, Event, SettleFailure, Version};
use pumphouse_contract::trace::TraceContext;
use pumphouse_contract::{Delivery, Fault};

use crate::pump::Inner;

impl Inner {
    /// The fields that all log lines about a message have. Create this only if there is something to log: a span for each
    /// message took a quarter of the pump's processor time.
    pub(crate) fn span(&self, delivery: &Delivery) -> tracing::Span {
        let trace = TraceContext::of(&delivery.message.headers);
        // An error span, so that the fields appear at every log level.
        tracing::error_span!(
            "process",
            subscription = self.name(),
            message_id = delivery.message.id,
            attempt = delivery.broker_count.count().deliveries(),
            trace_id = trace.map(|trace| display(trace.trace())),
            parent_id = trace.map(|trace| display(trace.parent())),
        )
    }

    /// Logs only the first shortened delay. The metric counts all.
    pub(crate) fn log_shortened_delay(&self, delay: Duration, delivery: &Delivery) {
        self.subscription.observer.record(Event::DelayShortened);
        if !self.logged_shortened_delay.swap(true, AtomicOrdering::Relaxed) {
            let _span = self.span(delivery).entered();
            tracing::warn!(
                subscription = self.name(),
                given_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX),
                "delay shortened to the broker's maximum"
            );
        }
    }

    /// Logs the first time that the pump reads a rejected copy.
    pub(crate) fn log_copy_mode(&self) {
        if !self.logged_copy_mode.swap(true, AtomicOrdering::Relaxed) {
            tracing::info!(
                subscription = self.name(),
                "reading rejected copies; they keep the delivery counts of their originals"
            );
        }
    }

    pub(crate) fn log_fault(&self, fault: &Fault, delivery: &Delivery, version: &dyn Version) {
        let (backtrace, last_logs) = (fault.backtrace.join(" < "), fault.last_logs.join(" | "));
        let text_bytes = fault.detail.len() + backtrace.len() + last_logs.len();
        if !version.may_log_fault(fault.kind, text_bytes) {
            return;
        }
        let _span = self.span(delivery).entered();
        tracing::warn!(
            subscription = self.name(),
            message_id = delivery.message.id,
            handler = version.name(),
            version = version.digest().get(..12).unwrap_or_default(),
            fault = fault.kind.label(),
            detail = fault.detail,
            backtrace,
            last_logs,
            "handler failed"
        );
    }

    pub(crate) fn log_unreadable_count(&self, counter: &str, delivery: &Delivery) {
        tracing::error!(
            subscription = self.name(),
            message_id = delivery.message.id,
            counter,
            "delivery counter can't be read; message released without calling the handler"
        );
    }

    pub(crate) fn log_unmarked(&self, delivery: &Delivery) {
        tracing::warn!(
            subscription = self.name(),
            message_id = delivery.message.id,
            "message handled but not marked, because the state store failed; it may be handled again"
        );
    }

    pub(crate) fn log_unsettled(
        &self,
        delivery: &Delivery,
        action: Action,
        failure: SettleFailure,
        text: &str,
    ) {
        let _span = self.span(delivery).entered();
        tracing::error!(
            subscription = self.name(),
            message_id = delivery.message.id,
            action = action.label(),
            failure = ?failure,
            error = text,
            "settlement failed; the message may be handled again"
        );
    }
}

//! Records what becomes of received messages, for the log, the metrics, `status` and `tail`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::activity::{CallRecord, DeliveryRecord};
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{Action, DeliveryResult, Event, SettleError, SettleFailure};
use pumphouse_contract::{Decision, Outcome};
use tokio::sync::oneshot::error::RecvError;

use crate::binding::{Attempt, Binding, Input};
use crate::context::Context;
use crate::log::{self, MAX_TEXT_BYTES, short_id};
use crate::received::Received;
use crate::settings::Subscription;
use crate::stall::Setback;
use crate::tail::rejection;

/// Where a message is after its processing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// Removed from its source.
    Acked,
    /// At its source. It will be delivered again.
    Requeued,
}

pub(crate) struct Outcomes {
    context: Arc<Context>,
    logged_dead_letters: AtomicBool,
    logged_shortened_delay: AtomicBool,
    warned_loop: AtomicBool,
    left_unsettled: AtomicBool,
}

impl Outcomes {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self {
            context,
            logged_dead_letters: AtomicBool::new(false),
            logged_shortened_delay: AtomicBool::new(false),
            warned_loop: AtomicBool::new(false),
            left_unsettled: AtomicBool::new(false),
        }
    }

    /// Whether a settlement failed during the shutdown.
    pub(crate) fn has_left_unsettled(&self) -> bool {
        self.left_unsettled.load(Ordering::SeqCst)
    }

    /// Logs the first time that the pump reads a dead letter, and when the broker stops counting.
    pub(crate) fn record_start(&self, message: &Received<'_>) {
        if message.is_dead_letter() && !self.logged_dead_letters.swap(true, Ordering::Relaxed) {
            log::reading_dead_letters(self.context.name());
        }

        if self.context.capabilities().count_advances && message.is_decodable() {
            let is_missing = !message.is_counted();
            let was_missing = self.context.is_count_missing.swap(is_missing, Ordering::Relaxed);
            if is_missing && !was_missing {
                log::missing_count(self.context.name());
            }
        }
    }

    /// Warns the first time that a message is rejected again immediately.
    pub(crate) fn record_possible_loop(&self, message: &Received<'_>) {
        if !self.warned_loop.swap(true, Ordering::Relaxed) {
            log::possible_loop(self.context.name(), message.message());
        }
    }

    pub(crate) fn record_unreadable_count(
        &self,
        message: &Received<'_>,
        counter: &str,
        delay: Duration,
    ) {
        log::unreadable_count(self.context.name(), message.message(), counter);
        let cause = format!("the broker's delivery counter can't be read: {counter:?}");
        self.record_stuck(message, &cause, delay);
    }

    /// Records a binding's decision, and what it means for the message.
    pub(crate) fn record_decision(
        &self,
        binding: &Binding,
        message: &Received<'_>,
        attempt: &mut Attempt,
        decision: &Decision,
        action: Action,
    ) {
        if let Decision::Release { delay, is_shortened: true } = decision {
            self.record_shortened_delay(binding, message, *delay);
        }
        if let Action::Release(delay) = action {
            self.record_release(binding, attempt.call(), delay);
        }
        binding.show_in_tail(message, attempt, outcome(decision, action));
    }

    /// Records the decision about a message that no handler gets.
    pub(crate) fn record_unmatched(
        &self,
        message: &Received<'_>,
        decision: &Decision,
        action: Action,
    ) {
        let Subscription { name, observer, tail, clock, .. } = &*self.context.subscription;
        if message.is_decodable() {
            observer.record(Event::Unmatched);
        }
        if let Decision::Reject(reason, _) = *decision {
            observer.record(Event::RejectedWithoutCall { reason });
        }
        if let Some(span) = message.delivery_span().get() {
            span.end(DeliveryResult::NotCalled(decision));
        }

        if tail.is_watching(name) {
            tail.push(DeliveryRecord {
                at: clock.wall(),
                subscription: name.clone(),
                handler: self.context.all_handlers.clone(),
                message_id: short_id(message.message()),
                version: String::new(),
                count: message.count(),
                outcome: outcome(decision, action),
                call: None,
                published: Vec::new(),
            });
        }
    }

    /// Records the broker's answer to a settlement, and returns where the message is now.
    pub(crate) fn record_settlement(
        &self,
        message: &Received<'_>,
        action: Action,
        settled: Result<Result<(), SettleError>, RecvError>,
    ) -> Disposition {
        match settled {
            Ok(Ok(())) if action == Action::Ack => {
                self.record_removal(message);
                return Disposition::Acked;
            }
            Ok(Ok(())) => {}
            Ok(Err(error)) => self.record_unsettled(message, action, error.failure, &error.text),
            Err(_) => {
                let text = "the subscription stopped before it was settled";
                self.record_unsettled(message, action, SettleFailure::Retry, text);
            }
        }
        Disposition::Requeued
    }

    /// Records that a message can't be removed until an operator acts.
    pub(crate) fn record_stuck(&self, message: &Received<'_>, cause: &str, delay: Duration) {
        let cause = format!("message {} is stuck: {cause}", short_id(message.message()));
        self.context.stalls().record_stuck(message.id(), self.setback(&cause, delay));
    }

    /// Logs only the first shortened delay. The metric counts all.
    fn record_shortened_delay(&self, binding: &Binding, message: &Received<'_>, delay: Duration) {
        binding.settings().observer.record(Event::DelayShortened);

        if !self.logged_shortened_delay.swap(true, Ordering::Relaxed) {
            message.span().in_scope(|| log::delay_shortened(self.context.name(), delay));
        }
    }

    /// Records that a message goes back to its source after this delay.
    fn record_release(&self, binding: &Binding, call: Option<&CallRecord>, delay: Duration) {
        let cause = match call.map(|call| &call.fault) {
            Some(Some((kind, detail))) => format!("handler failed ({kind}): {detail}"),
            Some(None) => "the handler deferred a message".to_owned(),
            None => "a message was released without an answer from the handler".to_owned(),
        };

        let cause = self.context.about(binding.name(), &cause);
        let is_deferral = call.is_some_and(|call| call.fault.is_none());
        self.context
            .stalls()
            .record_setback(Setback { is_deferral, ..self.setback(&cause, delay) });
    }

    fn record_removal(&self, message: &Received<'_>) {
        message.forget_window();
        self.context.stalls().record_removal(message.id(), self.context.now());
    }

    fn record_unsettled(
        &self,
        message: &Received<'_>,
        action: Action,
        failure: SettleFailure,
        text: &str,
    ) {
        let context = &*self.context;
        self.left_unsettled.fetch_or(context.drain.is_cancelled(), Ordering::SeqCst);
        message.span().in_scope(|| {
            log::unsettled(context.name(), message.message(), action, failure, text);
        });

        let redelivery_in = message.delivery().lease.left(context.now());
        let verb = if action == Action::Ack { "remove" } else { "release" };
        let cause = format!("the broker didn't {verb} a message: {text}");
        context.stalls().record_setback(self.setback(&cause, redelivery_in));

        if action == Action::Ack && failure != SettleFailure::Gone {
            context.stalls().record_failed_removal(context.now());
        }
        if failure == SettleFailure::Refused {
            let cause = format!("the broker refuses to {verb} it: {text}");
            self.record_stuck(message, &cause, redelivery_in);
        }
    }

    fn setback(&self, cause: &str, redelivery_in: Duration) -> Setback {
        Setback {
            cause: shorten(cause, MAX_TEXT_BYTES),
            at: self.context.now(),
            redelivery_in,
            is_deferral: false,
        }
    }
}

/// How `tail` shows a decision.
fn outcome(decision: &Decision, action: Action) -> Outcome {
    match (action, decision) {
        // Also a rejected message whose copy couldn't be published.
        (Action::Release(delay), _) => Outcome::Defer(Some(delay)),
        (Action::Ack, Decision::Reject(reason, cause)) => rejection(*reason, cause),
        (Action::Ack, _) => Outcome::Ack,
    }
}

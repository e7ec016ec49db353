//! Says whether a pump works, and why not.

use std::time::Duration;

use pumphouse_contract::Delivery;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{Action, Condition, SettleFailure, SubscriptionStatus};

use crate::log::{MAX_TEXT_BYTES, short_id};
use crate::process::Job;
use crate::pump::Inner;
use crate::stall::Setback;

/// A pump is stalled if nothing moves for the handler's deadline plus this.
const MAX_EXTRA_WAIT: Duration = Duration::from_mins(2);

impl Inner {
    pub(crate) fn status(&self) -> SubscriptionStatus {
        let (condition, problem) = match self.health.status() {
            stopping @ (Condition::Draining | Condition::Stopped, _) => stopping,
            _ if self.is_paused() => (Condition::Paused, None),
            (Condition::Running, _) => self.condition_while_running(),
            // After a reload, a hold may delay the first receive.
            (Condition::Starting, _) if self.pause.is_held() => self.condition_while_running(),
            other => other,
        };
        let version = self.subscription.handler.version();
        SubscriptionStatus {
            name: self.name().to_owned(),
            condition,
            problem,
            in_flight: self.progress.in_flight(),
            oldest_in_progress: self.progress.oldest(self.now()),
            handler: version.name().to_owned(),
            activity: self.activity.snapshot(version.digest()),
        }
    }

    /// The condition and the problem of a pump whose broker answers.
    fn condition_while_running(&self) -> (Condition, Option<String>) {
        if self.breaker.is_open() {
            let problem = "the handler fails for nearly every message";
            return (Condition::Probing, Some(problem.to_owned()));
        }

        let long_hold = self.pause.problem(self.activity.handled.get());
        if self.pause.is_held() {
            return (Condition::Held, long_hold);
        }

        let stuck = self.stalls.stuck_message(self.now());
        let stall = long_hold.or_else(|| self.stalls.stall_reason(self.now()));
        match stall.or_else(|| self.blocked_reason()) {
            // A stuck message is the more specific cause.
            Some(stall) => (Condition::Stalled, stuck.or(Some(stall))),
            None => (Condition::Running, stuck),
        }
    }

    /// Why the pump settles or receives nothing at all, if it is blocked.
    fn blocked_reason(&self) -> Option<String> {
        let max_wait = self.subscription.settings.lease.deadline.saturating_add(MAX_EXTRA_WAIT);
        if self.now().since(self.stalls.last_removal()) <= max_wait {
            return None;
        }

        let oldest = self.progress.oldest(self.now()).unwrap_or_default();
        if oldest > max_wait {
            let seconds = oldest.as_secs();
            return Some(format!("a message has been in progress for {seconds} s"));
        }

        let idle = self.now().since(self.health.last_receive());
        (idle > max_wait).then(|| {
            let seconds = idle.as_secs();
            format!("nothing was received for {seconds} s, probably because the tenant's limits are used up")
        })
    }

    /// Records that a message goes back to its source after this delay.
    pub(crate) fn record_release(&self, job: &Job<'_>, delay: Duration) {
        let cause = match job.call.as_ref().map(|call| &call.fault) {
            Some(Some((kind, detail))) => format!("handler failed ({kind}): {detail}"),
            Some(None) => "the handler deferred a message".to_owned(),
            None => "a message was released without an answer from the handler".to_owned(),
        };
        let is_deferral = job.call.as_ref().is_some_and(|call| call.fault.is_none());
        self.stalls.record_setback(Setback { is_deferral, ..self.setback(&cause, delay) });
    }

    /// Records that a message can't be removed until an operator acts.
    pub(crate) fn record_stuck(&self, delivery: &Delivery, cause: &str, redelivery_in: Duration) {
        let cause = format!("message {} is stuck: {cause}", short_id(delivery));
        self.stalls.record_stuck(&delivery.message.id, self.setback(&cause, redelivery_in));
    }

    pub(crate) fn record_failed_settlement(
        &self,
        delivery: &Delivery,
        action: Action,
        failure: SettleFailure,
        text: &str,
    ) {
        let redelivery_in = delivery.lease.left(self.now());
        let verb = if action == Action::Ack { "remove" } else { "release" };
        let cause = format!("the broker didn't {verb} a message: {text}");
        self.stalls.record_setback(self.setback(&cause, redelivery_in));

        if action == Action::Ack && failure != SettleFailure::Gone {
            self.stalls.record_failed_removal(self.now());
        }
        if failure == SettleFailure::Refused {
            let cause = format!("the broker refuses to {verb} it: {text}");
            self.record_stuck(delivery, &cause, redelivery_in);
        }
    }

    fn setback(&self, cause: &str, redelivery_in: Duration) -> Setback {
        Setback {
            cause: shorten(cause, MAX_TEXT_BYTES),
            at: self.now(),
            redelivery_in,
            is_deferral: false,
        }
    }
}

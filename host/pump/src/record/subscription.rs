//! Records the events of a delivery that concern no single handler: its arrival and its settlement.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::{Action, Event, SettleFailure};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Message, Mono};

use super::attempt::AttemptRecord;
use super::log::{self, FirstTime, MAX_TEXT_BYTES, short_id};
use crate::carryover::Carryover;
use crate::incoming::Incoming;
use crate::leases::Unsettled;
use crate::settings::Subscription;

pub(crate) struct SubscriptionRecorder {
    pub(super) subscription: Arc<Subscription>,
    pub(super) carryover: Arc<Carryover>,
    is_count_missing: AtomicBool,
    dead_letter: FirstTime,
    shortened_delay: FirstTime,
    possible_loop: FirstTime,
}

impl SubscriptionRecorder {
    pub(crate) fn new(subscription: Arc<Subscription>, carryover: Arc<Carryover>) -> Self {
        Self {
            subscription,
            carryover,
            is_count_missing: AtomicBool::new(false),
            dead_letter: FirstTime::default(),
            shortened_delay: FirstTime::default(),
            possible_loop: FirstTime::default(),
        }
    }

    /// Records the arrival of a message. Logs a line for the first dead letter that the
    /// subscription reads, and each time that the broker stops reporting delivery counts.
    pub(crate) fn received(&self, incoming: &Incoming<'_>) {
        let Subscription { name, source, .. } = &*self.subscription;
        if incoming.is_dead_letter && self.dead_letter.is_first() {
            log::reading_dead_letters(name);
        }

        if source.capabilities().count_advances && incoming.decode_error().is_none() {
            let is_missing = !incoming.is_counted();
            let was_missing = self.is_count_missing.swap(is_missing, Ordering::Relaxed);
            if is_missing && !was_missing {
                log::missing_count(name);
            }
        }
    }

    /// Whether the last delivery had no count, although the source should report one (C-8).
    pub(crate) fn is_count_missing(&self) -> bool {
        self.is_count_missing.load(Ordering::Relaxed)
    }

    pub(crate) fn unreadable_count(&self, message: &Message, counter: &str, delay: Duration) {
        log::unreadable_count(&self.subscription.name, message, counter);
        let cause = format!("the broker's delivery counter can't be read: {counter:?}");
        self.stuck(message, &cause, delay);
    }

    /// Records that a message was rejected twice within a second, which suggests a loop. Only the
    /// first case is logged.
    pub(crate) fn rejected_again(&self, message: &Message) {
        if self.possible_loop.is_first() {
            log::possible_loop(&self.subscription.name, message);
        }
    }

    /// Counts a delivery that is released without an answer from its handler (C-18).
    pub(crate) fn released_without_outcome(&self) {
        self.subscription.observer.record(Event::ReleasedWithoutCall);
    }

    /// Records the end of a settlement that began at `started`.
    pub(crate) fn settled(
        &self,
        message: &Message,
        action: Action,
        started: Mono,
        failure: Option<SettleFailure>,
    ) {
        let now = self.subscription.clock.mono();
        let event = Event::Settled { action: action.label(), failure, took: now.since(started) };
        self.subscription.observer.record(event);

        match (action, failure) {
            (Action::Remove, None) => {
                self.carryover.removals.record_removal(&message.id, now);
                self.carryover.oldest_unfinished.record_removal(&message.id);
            }
            (Action::Remove, Some(SettleFailure::Gone)) | (Action::Release(_), _) => {}
            (Action::Remove, Some(_)) => self.carryover.removals.record_failed_removal(now),
        }
    }

    /// Records that the broker will deliver a message again after this delay.
    pub(crate) fn left_unfinished(&self, incoming: &Incoming<'_>, delay: Duration) {
        let (age, now) = (incoming.min_age(), self.subscription.clock.mono());
        self.carryover.oldest_unfinished.record_release(incoming.message, age, delay, now);
    }

    /// Explains a failed settlement in the log and the status.
    pub(crate) fn explain_unsettled(
        &self,
        message: &Message,
        action: Action,
        error: &Unsettled,
        redelivery_in: Duration,
    ) {
        let Unsettled { failure, text, .. } = error;
        log::unsettled(&self.subscription.name, message, action, *failure, text);

        let verb = if action == Action::Remove { "remove" } else { "release" };
        if *failure == SettleFailure::Refused {
            self.stuck(message, &format!("the broker refuses to {verb} it: {text}"), redelivery_in);
        }
    }

    /// Records that a message can't be removed until an operator acts.
    pub(crate) fn stuck(&self, message: &Message, cause: &str, redelivery_in: Duration) {
        let cause = format!("message {} is stuck: {cause}", short_id(message));
        let due = self.subscription.clock.mono().plus(redelivery_in);
        self.carryover.removals.record_stuck(&message.id, shorten(&cause, MAX_TEXT_BYTES), due);
    }

    pub(super) fn delay_shortened(&self, record: &AttemptRecord<'_>, delay: Duration) {
        if self.shortened_delay.is_first() {
            record.log_span().in_scope(|| log::delay_shortened(&self.subscription.name, delay));
        }
    }
}

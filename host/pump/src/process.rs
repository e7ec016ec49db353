//! What happens to a single message. Start at [`Processor::process`].
//!
//! Rare paths are boxed so they don't enlarge every message's future.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Action, Event};
use pumphouse_contract::routing::{BindingState, Unmatched};
use pumphouse_contract::{BrokerCount, Decision, Delivery, Reason, RejectionCause};
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::binding::{Attempt, Binding, Input, MustRelease};
use crate::context::Context;
use crate::lanes::Requeued;
use crate::limits::Slot;
use crate::log;
use crate::outcomes::{Disposition, Outcomes};
use crate::progress::Undecided;
use crate::received::Received;
use crate::reject::{Rejected, Rejector};
use crate::router::{Route, route};
use crate::schedule::Schedule;
use crate::settle::SettleQueue;

/// Delay of a message whose delivery count can't be read (C-6).
const UNREADABLE_DELAY: Duration = Duration::from_secs(10);

/// The minimum time between two rejections of one message.
const MIN_REJECTION_INTERVAL: Duration = Duration::from_secs(1);

/// A message waits this long for a binding that is nearly due. Releasing it would cost a delivery,
/// and a broker's clock never agrees exactly with the store's.
const MAX_EARLY_WAIT: Duration = Duration::from_millis(250);

/// Takes each received message to its settlement.
pub(crate) struct Processor {
    context: Arc<Context>,
    settle_queue: SettleQueue,
    outcomes: Outcomes,
}

impl Processor {
    /// Handles one message: checks it, lets its bindings decide, and settles.
    ///
    /// Can be interrupted at any point. The message belongs to the broker until the broker confirms
    /// the settlement, and is delivered again when its lease ends. If the host dies between a
    /// confirmed copy and the removal of the original, the destination may get a second copy.
    async fn process(
        &self,
        message: &mut Received<'_>,
        mut slot: Slot,
        undecided: Undecided,
    ) -> Disposition {
        if let Some(delay) = self.check(message, &mut slot).await {
            drop(undecided);
            return Box::pin(self.release_without_call(message, slot, delay)).await;
        }

        let binding = match self.route(message) {
            Route::One(binding) => binding,
            Route::Shared(bindings) => {
                return Box::pin(self.process_shared(&bindings, message, slot, undecided)).await;
            }
            Route::Unmatched { has_unreadable_body } => {
                let decision = self.decide_unmatched(message, has_unreadable_body);
                return Box::pin(self.process_unmatched(decision, message, slot, undecided)).await;
            }
        };

        let mut attempt = Attempt::new(slot);
        let (decision, action) = self.handle(binding, message, &mut attempt).await;
        drop(undecided); // other settlements no longer wait to share a request with this one

        let disposition = self.settle(message, action, attempt.slot).await;
        if is_removed(action, disposition) {
            binding.activity().record_done(&decision);
        }
        disposition
    }

    /// Handles a message whose bindings have their states in the store (C-20).
    async fn process_shared(
        &self,
        bindings: &[&Binding],
        message: &mut Received<'_>,
        mut slot: Slot,
        undecided: Undecided,
    ) -> Disposition {
        let schedule = Schedule::load(&self.context, bindings, message, &mut slot).await;
        let Ok(mut schedule) = schedule else {
            drop(undecided);
            return self.release_without_call(message, slot, Duration::ZERO).await;
        };

        let last = self.call_due_bindings(bindings, &mut schedule, message, &mut slot).await;
        drop(undecided);

        let action = match schedule.action() {
            Action::Release(delay) => Action::Release(delay.min(message.info().max_delay)),
            Action::Ack => Action::Ack,
        };
        let disposition = self.settle(message, action, slot).await;
        if is_removed(action, disposition) {
            schedule.forget();
            if let Some((binding, decision)) = last {
                binding.activity().record_done(&decision);
            }
        }
        disposition
    }

    /// Calls the bindings that are due, one after another. Saves each one's state before it goes
    /// on, so that a crash repeats only the call that it interrupts.
    ///
    /// The last binding to finish needs no state, because the message is then removed. Returns it
    /// with its decision, which isn't final until then.
    async fn call_due_bindings<'a>(
        &self,
        bindings: &[&'a Binding],
        schedule: &mut Schedule<'a>,
        message: &mut Received<'_>,
        slot: &mut Slot,
    ) -> Option<(&'a Binding, Decision)> {
        let mut is_first_call = true;
        for &binding in bindings {
            let wait = match schedule.state(binding) {
                BindingState::DueIn(wait) if wait <= MAX_EARLY_WAIT => wait,
                BindingState::DueIn(_) | BindingState::Done => continue,
            };
            if self.wait_to_start_call(wait, message, slot).await.is_err() {
                self.context.subscription.observer.record(Event::ReleasedWithoutCall);
                break;
            }
            if !mem::take(&mut is_first_call) {
                self.context.limits.add_received(1); // the receive has counted only one call
            }

            let mut attempt = Attempt::new(mem::take(slot));
            let (decision, action) = self.handle(binding, message, &mut attempt).await;
            *slot = attempt.slot;
            slot.end_call();
            message.forget_span();

            match decision {
                Decision::Release { delay, .. } if attempt.uses_backoff => {
                    schedule.back_off(binding, delay);
                }
                _ => schedule.set(binding, action.into()),
            }
            if schedule.action() == Action::Ack {
                return Some((binding, decision));
            }
            if schedule.save(binding, message, slot).await.is_err() {
                log::state_not_saved(self.context.name(), binding.name(), message.message());
                break;
            }
            if action == Action::Ack {
                binding.activity().record_done(&decision);
            }
        }
        None
    }

    /// Decides about a message that no handler gets (S-4). One that can't be read is always
    /// rejected, because a handler might have wanted it.
    fn decide_unmatched(&self, message: &Received<'_>, has_unreadable_body: bool) -> Decision {
        let cause = match (message.decode_error(), self.context.subscription.routing.unmatched) {
            (Some(error), _) => RejectionCause::Undecodable(error.to_owned()),
            (None, _) if has_unreadable_body => RejectionCause::UnreadableBody,
            (None, Unmatched::Reject) => RejectionCause::Unmatched,
            (None, Unmatched::Ack) => return Decision::Ack,
        };
        Decision::Reject(Reason::Unacceptable, cause)
    }

    async fn process_unmatched(
        &self,
        decision: Decision,
        message: &mut Received<'_>,
        slot: Slot,
        undecided: Undecided,
    ) -> Disposition {
        let Context { subscription, all_handlers, unmatched, .. } = &*self.context;
        self.context.limits.remove_received(); // the rates count calls

        let mut action = Action::Ack;
        if let Decision::Reject(reason, cause) = &decision {
            let observer = &*subscription.observer;
            let by = Rejector { handler: all_handlers, version: None, observer };
            action = self.publish_copy(message, by, *reason, cause).await;
        }
        self.outcomes.record_unmatched(message, &decision, action);
        drop(undecided);

        let disposition = self.settle(message, action, slot).await;
        if is_removed(action, disposition) {
            unmatched.record_done(&decision);
        }
        disposition
    }

    fn route(&self, message: &Received<'_>) -> Route<'_> {
        // No condition can be tested. Only a single handler's name can go on the dead letter.
        if !message.is_decodable() && !self.context.subscription.has_single_handler() {
            return Route::Unmatched { has_unreadable_body: true };
        }
        route(&self.context, message.message(), message.is_new())
    }

    /// Lets a binding decide, and publishes the copy if it rejects the message. Returns how the
    /// message would be settled if it had no other binding.
    async fn handle(
        &self,
        binding: &Binding,
        message: &mut Received<'_>,
        attempt: &mut Attempt,
    ) -> (Decision, Action) {
        message.set_deadline(binding.settings().deadline);
        let decision = self.decide(binding, message, attempt).await;
        let action = match &decision {
            Decision::Ack => Action::Ack,
            Decision::Release { delay, .. } => Action::Release(*delay),
            Decision::Reject(reason, cause) => {
                let version = Some(binding.version_of(attempt));
                let observer = &*binding.settings().observer;
                let by = Rejector { handler: binding.name(), version, observer };
                Box::pin(self.publish_copy(message, by, *reason, cause)).await
            }
        };

        message.set_deadline(Duration::ZERO); // the lease need no longer cover this call

        binding.end_span(&decision, message, attempt);
        self.outcomes.record_decision(binding, message, attempt, &decision, action);
        (decision, action)
    }

    async fn settle(&self, message: &Received<'_>, action: Action, slot: Slot) -> Disposition {
        let settled = self.settle_queue.enqueue(message, action).await;
        drop(slot); // the next message can start while this one is being settled
        self.outcomes.record_settlement(message, action, settled.await)
    }

    /// Waits before the call of one of several bindings. Fails if the pump is paused or stops.
    async fn wait_to_start_call(
        &self,
        wait: Duration,
        message: &mut Received<'_>,
        slot: &mut Slot,
    ) -> Result<(), MustRelease> {
        if !wait.is_zero() {
            slot.lend();
            message.wait_during_call(sleep(wait)).await?;
        }

        if self.must_release(message, slot).await { Err(MustRelease) } else { Ok(()) }
    }

    /// Whether no call may start, because the pump is paused or stops.
    async fn must_release(&self, message: &mut Received<'_>, slot: &mut Slot) -> bool {
        if self.context.is_releasing() {
            Box::pin(message.wait_for_open_receives(slot)).await;
        }
        self.context.is_releasing()
    }

    /// Returns a delay if the message must go back to its source before a binding sees it.
    async fn check(&self, message: &mut Received<'_>, slot: &mut Slot) -> Option<Duration> {
        // A receive that began before a pause or a shutdown can still return messages.
        if self.must_release(message, slot).await {
            return Some(Duration::ZERO);
        }

        if let BrokerCount::Unreadable(counter) = &message.delivery().broker_count {
            self.outcomes.record_unreadable_count(message, counter, UNREADABLE_DELAY);
            return Some(UNREADABLE_DELAY);
        }

        self.outcomes.record_start(message);
        message.load_window().await;
        None
    }

    /// Lets the binding handle the message, and again after each hold that the handler asks for.
    /// If the binding is interrupted, the message is released.
    async fn decide(
        &self,
        binding: &Binding,
        message: &mut Received<'_>,
        attempt: &mut Attempt,
    ) -> Decision {
        while let Ok(decision) = binding.handle(message, attempt).await {
            if !attempt.retries_after_hold() {
                return decision;
            }

            // A hold can be long, so the next call gets a new span.
            binding.end_span(&decision, message, attempt);
            message.forget_span();

            binding.prepare_retry(message, attempt);
            if self.context.is_releasing() {
                break;
            }
        }

        if self.context.is_releasing() {
            Box::pin(message.wait_for_open_receives(&mut attempt.slot)).await;
        }
        message.release_decision()
    }

    /// Delays a message that was rejected a moment ago. Its destination may lead back to its source
    /// in a way that the configuration doesn't show (F-5).
    async fn slow_down_loop(&self, message: &mut Received<'_>) {
        let Some(elapsed) = message.time_since_rejection() else { return };
        let delay = MIN_REJECTION_INTERVAL.saturating_sub(elapsed);
        // A reader of dead letters expects fresh ones.
        if delay.is_zero() || message.is_dead_letter() {
            return;
        }

        self.outcomes.record_possible_loop(message);
        // Extends the lease, as during a call. If that fails, the message is still rejected.
        let _ = message.wait_during_call(sleep(delay)).await;
    }

    /// Publishes the copy of a rejected message. The original is removed only if that succeeds
    /// (C-9).
    async fn publish_copy(
        &self,
        message: &mut Received<'_>,
        by: Rejector<'_>,
        reason: Reason,
        cause: &RejectionCause,
    ) -> Action {
        self.slow_down_loop(message).await;
        message.start_span(by.handler);

        let rejected = Rejected { context: &self.context, message, by, reason, cause };

        match rejected.publish().await {
            Ok(()) => Action::Ack,
            Err(error) => {
                let delay = rejected.retry_delay(&error);
                let cause = format!("it was rejected, but {error}");
                self.outcomes.record_stuck(message, &cause, delay);
                Action::Release(delay)
            }
        }
    }

    /// Releases a message without calling the handler. The broker still counts the delivery (C-18).
    async fn release_without_call(
        &self,
        message: &Received<'_>,
        slot: Slot,
        delay: Duration,
    ) -> Disposition {
        self.context.subscription.observer.record(Event::ReleasedWithoutCall);
        drop(slot);
        self.settle(message, Action::Release(delay), Slot::default()).await
    }

    /// Processes a message after the earlier ones with its ordering key. If one of them returns to
    /// its source, this one must return, too. Otherwise, it would overtake it.
    async fn process_in_order(
        &self,
        turn: Option<oneshot::Receiver<Requeued>>,
        message: &mut Received<'_>,
        mut slot: Slot,
        mut undecided: Undecided,
    ) -> Requeued {
        if let Some(turn) = turn {
            drop(undecided);
            let requeued = Box::pin(message.wait_in_lane(turn, &mut slot)).await;

            // If the requeued message is this one, process it: it overtakes nothing.
            if requeued.as_deref().is_some_and(|id| id != message.id()) {
                Box::pin(self.release_without_call(message, slot, Duration::ZERO)).await;
                return requeued;
            }
            undecided = self.context.progress.add_undecided();
        }

        match self.process(message, slot, undecided).await {
            Disposition::Acked => None,
            Disposition::Requeued => Some(message.id().to_owned()),
        }
    }

    /// Starts a task for each message of a receive.
    pub(crate) fn dispatch(self: &Arc<Self>, deliveries: Vec<Delivery>, slots: Vec<Slot>) {
        // Register the whole batch first: settlements wait for messages that are still undecided.
        let progress = &self.context.progress;
        let undecided: Vec<_> = deliveries.iter().map(|_| progress.add_undecided()).collect();

        for ((delivery, slot), undecided) in deliveries.into_iter().zip(slots).zip(undecided) {
            match self.context.lane_of(&delivery.message) {
                Some(key) => self.spawn_in_lane(key, delivery, slot, undecided),
                None => self.spawn(delivery, slot, undecided),
            }
        }
    }

    fn spawn(self: &Arc<Self>, mut delivery: Delivery, slot: Slot, undecided: Undecided) {
        let this = self.clone();

        // Boxed, because spawning would copy the large future several times.
        self.context.tasks.spawn(Box::pin(async move {
            let context = &*this.context;
            let _in_progress = context.progress.begin(&delivery.message, context.now());
            let mut message = Received::new(context, &mut delivery);
            this.process(&mut message, slot, undecided).await;
        }));
    }

    fn spawn_in_lane(
        self: &Arc<Self>,
        key: String,
        mut delivery: Delivery,
        slot: Slot,
        undecided: Undecided,
    ) {
        let this = self.clone();
        // Enter before the task starts, because tasks start in any order.
        let turn = self.context.lanes.enter(&key);

        self.context.tasks.spawn(Box::pin(async move {
            let context = &*this.context;
            let _in_progress = context.progress.begin(&delivery.message, context.now());
            let mut message = Received::new(context, &mut delivery);
            let requeued = this.process_in_order(turn, &mut message, slot, undecided).await;
            context.lanes.leave(&key, &requeued);
        }));
    }

    pub(crate) fn new(context: Arc<Context>, settle_queue: SettleQueue) -> Self {
        Self { outcomes: Outcomes::new(context.clone()), context, settle_queue }
    }

    /// Whether a settlement failed during the shutdown.
    pub(crate) fn has_left_unsettled(&self) -> bool {
        self.outcomes.has_left_unsettled()
    }
}

/// Whether the broker has confirmed the removal. Only then does a message count as handled or
/// rejected.
fn is_removed(action: Action, disposition: Disposition) -> bool {
    action == Action::Ack && disposition == Disposition::Acked
}

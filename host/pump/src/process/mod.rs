//! Takes each received message to its settlement. Start at [`dispatch`], and read downwards.
//!
//! The host may die at any point here. The message belongs to the broker until the broker confirms
//! the settlement, and is delivered again when its lease ends.
//!
//! Rare paths are boxed so they don't enlarge every message's future.

mod reject;
pub(crate) mod schedule;
mod several;

use std::slice;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::concurrency::Turn;
use pumphouse_contract::message_memory::CountedBytes;
use pumphouse_contract::ports::{Action, SettleFailure};
use pumphouse_contract::routing::Unmatched;
use pumphouse_contract::{BrokerCount, Decision, Delivery, Reason, RejectionCause, TraceContext};
use tokio::time::sleep;

use self::reject::Rejected;
use crate::binding::{Attempt, Binding};
use crate::context::Context;
use crate::incoming::Incoming;
use crate::lanes::{Place, Unfinished};
use crate::leases::LeasedDelivery;
use crate::limits::Slot;
use crate::linger::ExpectedSettlement;
use crate::record::Recorder;
use crate::record::attempt::AttemptRecord;
use crate::record::log::{self, FirstTime};
use crate::router::{Route, route};
use crate::signals::Signals;
use crate::waiter::{Recall, Until, Waiter};

/// The delay of a message whose delivery count can't be read (C-6).
const UNREADABLE_DELAY: Duration = Duration::from_secs(10);

/// The delay before a failed removal is sent again.
const REMOVAL_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Starts a task for each message of a receive. `turn` has what their turns have in common.
pub(crate) fn dispatch(
    context: &Arc<Context>,
    deliveries: Vec<Delivery>,
    slots: Vec<Slot>,
    turn: Turn,
) {
    // A settlement waits briefly for others that are expected soon, so that they can share one
    // request to the broker. So announce all of them before any task starts.
    let expected: Vec<_> = deliveries.iter().map(|_| context.linger.expect_settlement()).collect();

    let counted = context.limits.memory.add(&deliveries);
    let guards = expected.into_iter().zip(counted);

    for ((delivery, slot), guards) in deliveries.into_iter().zip(slots).zip(guards) {
        // Join the lane of its ordering key now, because tasks start in any order.
        let place = context.enter_lane(&delivery.message);
        let leased = Arc::new(context.leases.insert(delivery));

        // Boxed, because spawning would copy the large future several times.
        context.tasks.spawn(Box::pin(run_task(context.clone(), leased, place, slot, turn, guards)));
    }
}

/// The task of one message. It has a `place` in a lane if its source keeps the order of its key.
async fn run_task(
    context: Arc<Context>,
    leased: Arc<LeasedDelivery>,
    place: Option<Place>,
    mut slot: Slot,
    turn: Turn,
    (expected_settlement, _memory): (ExpectedSettlement, CountedBytes),
) {
    let began = context.now();
    let _in_progress = context.progress.begin(leased.message(), began);
    let recall = Recall::new(context.name(), &context.signals, slice::from_ref(&leased));
    let mut waiter = Waiter { recall, slot: &mut slot };

    let incoming = Incoming::received(&context.subscription, &leased);
    let mut processor = Processor {
        context: &context,
        leased: &leased,
        incoming,
        expected_settlement,
        turn: Mutex::new(turn),
        release_without_outcome: FirstTime::default(),
    };
    match place {
        Some(place) => processor.process_in_order(place, &mut waiter).await,
        None => _ = processor.process(&mut waiter).await,
    }

    let now = context.now();
    let turn = Turn { duration: now.since(began), ..processor.turn.into_inner() };
    context.limits.concurrency.record(turn, now);
}

/// Processes one delivery. Its `process` methods return whether the broker has removed the message.
struct Processor<'a> {
    context: &'a Context,
    leased: &'a LeasedDelivery,
    incoming: Incoming<'a>,
    expected_settlement: ExpectedSettlement,
    turn: Mutex<Turn>,
    release_without_outcome: FirstTime,
}

impl Processor<'_> {
    /// Processes the message after the earlier ones with its ordering key.
    async fn process_in_order(&mut self, mut place: Place, waiter: &mut Waiter<'_>) {
        if !place.has_turn() {
            // Free the permits that we share with the tenant's other subscriptions. If we kept them
            // and the message ahead needed them, the two messages would deadlock. If leases can't
            // be extended, we can keep them, because the message ahead then gives up before its
            // lease ends.
            if self.leased.is_extendable() {
                waiter.slot.free_shared();
            }
            // This message won't be settled soon, so other settlements shouldn't wait to share a
            // request with it. Nothing cancels the wait for its turn, not even a pause, a shutdown
            // or a lost lease, because messages must also be released in their order.
            self.expected_settlement.withdraw();
            place.wait_for_turn().await;
            self.expected_settlement = self.context.linger.expect_settlement();
        }

        // If an earlier message may come back, release this one too, to keep their order.
        let message = self.leased.message();
        if let Some(earlier) = &mut place.unfinished
            && earlier.blocks(self.leased.delivery())
        {
            earlier.record_release(message, self.context.now());
            return Box::pin(self.release_without_call(Duration::ZERO, waiter)).await;
        }

        // This message is unfinished until its removal is confirmed.
        place.unfinished = Some(Unfinished::new(message.clone()));
        if self.process(waiter).await {
            place.unfinished = None;
        }
    }

    /// Checks the message, lets its bindings decide, and settles it.
    async fn process(&mut self, waiter: &mut Waiter<'_>) -> bool {
        if let Some(delay) = self.early_release_delay(waiter).await {
            Box::pin(self.release_without_call(delay, waiter)).await;
            return false;
        }
        self.context.recorder.received(&self.incoming);
        self.incoming.load_retry_window().await; // how much of the setting `retry.window` is used up

        let route = route(self.context, &self.incoming);
        if !matches!(route, Route::Unmatched { .. }) && self.incoming.may_be_first_delivery() {
            self.context.unmatched.record_success(&self.incoming);
        }
        match route {
            Route::One(binding) => self.process_with_one(binding, waiter).await,
            Route::Several(bindings) => {
                Box::pin(self.process_with_several(&bindings, waiter)).await
            }
            Route::Unmatched { has_unreadable_body } => {
                Box::pin(self.process_unmatched(has_unreadable_body, waiter)).await
            }
        }
    }

    /// Returns a delay if the message must go back to its source before a binding sees it.
    async fn early_release_delay(&self, waiter: &mut Waiter<'_>) -> Option<Duration> {
        // A receive that began before a pause or a shutdown can still return messages.
        if self.must_release(waiter).await {
            return Some(Duration::ZERO);
        }

        if let BrokerCount::Unreadable(counter) = &self.leased.delivery().broker_count {
            self.context.recorder.unreadable_count(
                self.leased.message(),
                counter,
                UNREADABLE_DELAY,
            );
            return Some(UNREADABLE_DELAY);
        }
        None
    }

    /// The usual case: the decision of one binding settles the message.
    async fn process_with_one(&self, binding: &Binding, waiter: &mut Waiter<'_>) -> bool {
        let mut attempt = binding.new_attempt(&self.incoming, waiter);
        let decision = self.decide(binding, &mut attempt).await;

        let Attempt { record, waiter, .. } = &mut attempt;
        let action = self.end_attempt(binding.recorder(), record, &decision, waiter).await;

        let is_removed =
            self.settle(action, Some(binding.recorder()), record.span.context(), waiter).await;
        if is_removed {
            binding.recorder().confirmed(&self.incoming, &decision, record.called_version());
        }
        is_removed
    }

    /// Lets the binding decide. If a pause, a shutdown, a lost lease or a long outage recalls the
    /// message first, decides to release it.
    async fn decide(&self, binding: &Binding, attempt: &mut Attempt<'_>) -> Decision {
        let began = self.context.now();
        if let Ok(decision) = binding.handle(attempt).await {
            let waited =
                attempt.record.call.as_ref().map_or(Duration::ZERO, |call| call.report.waited);
            let took = self.context.now().since(began);
            self.context.linger.record_message(took, waited);
            attempt.record.add_to(&mut self.turn.lock(), took);
            return decision;
        }

        let signals = &self.context.signals;
        match attempt.record.unfinished_call_since {
            // The call was cut short, and not by an abort. So its lease must have been lost.
            Some(started) if !signals.abort.is_cancelled() => {
                let decision = self.decide_recalled();
                binding.recorder().call_lost_lease(&mut attempt.record, started, &decision);
                return decision;
            }
            Some(_) => binding.recorder().call_aborted(self.leased.message()),
            None if signals.is_releasing() => {
                Box::pin(self.wait_for_pending_receives(&mut attempt.waiter)).await;
            }
            None => {}
        }

        // Ask the source not to count a delivery whose call didn't start. But if the subscription
        // has several bindings, a first delivery must count. The host asks the store which bindings
        // are done only on a redelivery. If the next delivery looked like the first again, the host
        // would repeat their calls.
        let needs_count = self.context.bindings.len() > 1 && self.incoming.is_first_delivery();
        if attempt.record.unfinished_call_since.is_none() && !needs_count {
            self.undo_count();
        }
        if attempt.record.unfinished_call_since.is_none() {
            self.count_release_without_outcome();
        }
        self.decide_recalled()
    }

    fn undo_count(&self) {
        self.context.subscription.source.undo_count(&self.leased.delivery().receipt);
    }

    fn decide_recalled(&self) -> Decision {
        if self.context.signals.is_releasing() {
            return Decision::RELEASE_NOW; // another host can take it immediately
        }
        let delay = self.incoming.short_backoff(self.incoming.broker_count());
        Decision::Release { delay, is_shortened: false }
    }

    /// Turns a decision into an action for the broker, and records it. For a rejection, that means
    /// publishing the dead letter: the original may be removed only if that succeeds (C-9).
    async fn end_attempt(
        &self,
        recorder: &Recorder,
        record: &mut AttemptRecord<'_>,
        decision: &Decision,
        waiter: &mut Waiter<'_>,
    ) -> Action {
        let action = match decision {
            Decision::Ack => Action::Remove,
            Decision::Release { delay, .. } => Action::Release(*delay),
            Decision::Reject(reason, cause) => {
                let Self { context, leased, incoming, .. } = self;
                let rejected =
                    Rejected { context, leased, incoming, recorder, reason: *reason, cause };
                Box::pin(rejected.publish(record, waiter)).await
            }
        };
        if action == Action::Remove || record.call.is_some() {
            self.context.limits.count_message(record.call.is_some());
        }
        recorder.attempt_ended(record, decision, Some(action));
        action
    }

    /// Sends the action to the broker. Returns whether the broker has removed the message. If a
    /// removal fails, that counts against the health of the binding in `decided_by`, and the log
    /// line gets the ids from `trace`.
    async fn settle(
        &self,
        action: Action,
        decided_by: Option<&Recorder>,
        trace: Option<TraceContext>,
        waiter: &mut Waiter<'_>,
    ) -> bool {
        let Context { recorder, signals, has_left_unsettled, .. } = self.context;
        let (message, started) = (self.leased.message(), self.context.now());
        self.expected_settlement.withdraw();

        // The next message can start while this one waits for the broker's answer.
        let error = self.leased.settle(action, || waiter.slot.free()).await.err();

        recorder.settled(message, action, started, error.as_ref().map(|error| error.failure));
        if let Some(error) = error {
            self.incoming.log_span(trace).in_scope(|| {
                recorder.explain_unsettled(message, action, &error, self.leased.time_left());
            });
            if action == Action::Remove
                && let Some(binding) = decided_by
            {
                binding.not_removed(&self.incoming, &error.text, self.leased.time_left());
            }

            let was_draining = signals.drain.is_cancelled();
            let can_retry = action == Action::Remove && error.failure == SettleFailure::Retry;
            if !(can_retry && Box::pin(self.retry_removal()).await) {
                has_left_unsettled
                    .fetch_or(was_draining || signals.abort.is_cancelled(), Ordering::SeqCst);
                return false;
            }
            log::removed_after_retry(self.context.name(), message);
        }

        match action {
            Action::Remove => self.incoming.forget_retry_window(),
            Action::Release(delay) => recorder.left_unfinished(&self.incoming, delay),
        }
        action == Action::Remove
    }

    /// Repeats a failed removal until the current lease ends, so that a short outage doesn't repeat
    /// the call. Returns whether the broker has removed the message.
    async fn retry_removal(&self) -> bool {
        let Context { recorder, signals, .. } = self.context;
        // If the removal keeps failing, an extension would only delay the next delivery.
        self.leased.stop_extending();

        let retries = async {
            loop {
                sleep(REMOVAL_RETRY_DELAY).await;
                if self.leased.has_expired() {
                    return false;
                }

                let started = self.context.now();
                let error = self.leased.settle(Action::Remove, || ()).await.err();
                let failure = error.map(|error| error.failure);
                recorder.settled(self.leased.message(), Action::Remove, started, failure);
                if failure != Some(SettleFailure::Retry) {
                    return failure.is_none();
                }
            }
        };

        tokio::select! {
            is_removed = retries => is_removed,
            () = sleep(self.leased.time_left()) => false,
            () = signals.abort.cancelled() => false,
        }
    }

    /// Releases the message without calling a handler. Most brokers still count the delivery
    /// (C-18).
    async fn release_without_call(&self, delay: Duration, waiter: &mut Waiter<'_>) {
        self.count_release_without_outcome();
        self.undo_count();
        waiter.slot.free();
        self.settle(Action::Release(delay), None, None, waiter).await;
    }

    /// Reports in the metrics that the delivery was released without an outcome. Reports it only
    /// once, even if several of its bindings are recalled.
    fn count_release_without_outcome(&self) {
        if self.release_without_outcome.is_first() {
            self.context.recorder.released_without_outcome();
        }
    }

    /// Whether the message must be released, because the subscription is paused or drains. Before
    /// it returns true, it waits until the broker has answered all receives.
    async fn must_release(&self, waiter: &mut Waiter<'_>) -> bool {
        if self.context.signals.is_releasing() {
            Box::pin(self.wait_for_pending_receives(waiter)).await;
        }
        self.context.signals.is_releasing()
    }

    /// Delays a message's release until the broker has answered all of this subscription's
    /// receives. Otherwise, each waiting long poll would get the released message again, and the
    /// broker would count each of those deliveries. Also returns if the subscription is resumed.
    async fn wait_for_pending_receives(&self, waiter: &mut Waiter<'_>) {
        let Signals { pause, drain, .. } = &self.context.signals;
        let ended = async {
            tokio::select! {
                () = self.context.receives.wait_until_all_end() => {}
                () = pause.wait_until_resumed(), if !drain.is_cancelled() => {}
            }
        };
        // A recall changes nothing, because the caller releases the message anyway.
        let _ = waiter.idle(Until::Abort, ended).await;
    }

    /// Processes a message that no handler gets (S-4).
    async fn process_unmatched(&self, has_unreadable_body: bool, waiter: &mut Waiter<'_>) -> bool {
        let recorder = &self.context.unmatched;
        self.context.limits.cancel_expected_call();

        let decision = self.decide_unmatched(has_unreadable_body);
        let mut record = AttemptRecord::new(&self.incoming);
        let action = self.end_attempt(recorder, &mut record, &decision, waiter).await;

        let is_removed = self.settle(action, None, record.span.context(), waiter).await;
        if is_removed {
            recorder.confirmed(&self.incoming, &decision, None);
        }
        is_removed
    }

    /// Decides what happens to a message that no handler gets. A message that can't be read is
    /// rejected even with `unmatched = "ack"`, because a handler might have wanted it.
    fn decide_unmatched(&self, has_unreadable_body: bool) -> Decision {
        let configured = self.context.subscription.routing.unmatched;
        let cause = match (self.incoming.decode_error(), configured) {
            (Some(error), _) => RejectionCause::Undecodable(error.to_owned()),
            (None, _) if has_unreadable_body => RejectionCause::UnreadableBody,
            (None, Unmatched::Reject) => RejectionCause::Unmatched,
            (None, Unmatched::Ack) => return Decision::Ack,
        };
        Decision::Reject(Reason::Unacceptable, cause)
    }
}

//! Starts, runs and stops the pump of one subscription.
//!
//! Start at [`run`]. What happens to a single message is in `process/mod.rs`.
//!
//! The broker counts a released delivery towards `max_deliveries`, even if no handler saw it.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::health::OtherHosts;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::{Condition, SubscriptionStatus};
use tokio::time::{sleep, timeout};

use crate::carryover::Carryover;
use crate::context::Context;
use crate::handover::Handover;
use crate::process::dispatch;
use crate::receive::Receiver;
use crate::record::log;
use crate::redrive::{Recipients, RedriveError, has_mark, redrive};
use crate::settings::Subscription;
use crate::status;

/// Maximum time that a shutdown reserves for releasing the messages of aborted calls.
const MAX_ABORT_TIME: Duration = Duration::from_secs(5);
/// Time for closing the source, even if the shutdown has none left.
const MIN_CLOSE_TIME: Duration = Duration::from_secs(1);
/// A reload retires a pump, and starts a replacement. This is how long the retired pump may still
/// start calls, from the start of [`Pump::wait_until_finished`]. The calls use the old settings and
/// secrets. This is longer than a long poll, so the messages of the last poll still get their
/// calls.
const RETIREMENT_GRACE: Duration = Duration::from_secs(30);
/// How often a new pump takes over the slots that retired ones have freed.
const TAKEOVER_INTERVAL: Duration = Duration::from_millis(50);

/// Receives until shutdown. Asks only for as many messages as the handler can start now, so that
/// none has to be released unhandled (C-18).
///
/// Each receive needs a permit, which has one slot for each message that the receive asks for.
///
/// While there are messages, a pump runs several of these `loops`, to hide the broker's latency. An
/// idle source has only one open receive, which saves requests and makes a pause quick.
async fn run(context: Arc<Context>, receiver: Arc<Receiver>, loops: Arc<AtomicUsize>) {
    let mut failures = 0;

    while let Some(mut permit) = receiver.acquire_permit().await {
        let needed = match receiver.receive(&mut permit).await {
            Ok((deliveries, _)) if deliveries.is_empty() => {
                drop(permit); // the tenant's other subscriptions can use the slots meanwhile
                receiver.yield_to_others().await;
                if context.receives.count() > 0 { 1 } else { loops.load(SeqCst) }
            }
            Ok((deliveries, turn)) => {
                dispatch(&context, deliveries, permit.take_slots(), turn);
                receiver.loops_needed(loops.load(SeqCst))
            }
            Err(error) => {
                receiver.back_off(permit, error, failures).await;
                failures = failures.saturating_add(1);
                continue;
            }
        };
        failures = 0;

        if loops.fetch_update(SeqCst, SeqCst, |count| (count > needed).then(|| count - 1)).is_ok() {
            return;
        }
        for _ in loops.fetch_max(needed, SeqCst)..needed {
            start_loop(&context, &receiver, &loops);
        }
    }
}

fn start_loop(context: &Arc<Context>, receiver: &Arc<Receiver>, loops: &Arc<AtomicUsize>) {
    context.tasks.spawn(run(context.clone(), receiver.clone(), loops.clone()));
}

/// The pump of one subscription. Dropping it doesn't stop it.
///
/// [`Pump::stop`] is the whole shutdown. It drains, aborts the calls that exceed its timeout, and
/// closes the source. Its steps are also available separately, from gentle to forceful:
///
/// - [`Pump::retire`] starts no more receives, but handles the messages that it has received.
/// - [`Pump::drain`] also releases the messages that wait for a call. Running calls continue.
/// - [`Pump::abort`] also aborts the running calls.
pub struct Pump {
    context: Arc<Context>,
    receiver: Arc<Receiver>,
}

/// The result of [`Pump::stop`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopped {
    /// Whether all messages were settled in time. The log names those that weren't.
    pub clean: bool,
}

impl Pump {
    /// Starts a pump on the current runtime.
    #[must_use]
    pub fn start(subscription: Subscription) -> Self {
        let pump = Self::start_paused(subscription);
        pump.resume();
        pump
    }

    /// Starts a pump that receives nothing until [`Pump::resume`].
    #[must_use]
    pub fn start_paused(subscription: Subscription) -> Self {
        Self::start_with(subscription, Arc::default())
    }

    /// Returns the state that [`Pump::start_replacement`] needs from this pump.
    #[must_use]
    pub fn handover(&self) -> Handover {
        Handover::new(&self.context)
    }

    /// Starts the pump that replaces a retired one, for example after a change of settings.
    ///
    /// The old pump finishes its calls, however long that takes. The new one starts immediately,
    /// with the slots that earlier pumps don't use. Together, they stay within the new
    /// `concurrency`. The new pump also takes over an active hold, and the counts and problems that
    /// the status shows.
    #[must_use]
    pub fn start_replacement(
        handover: Handover,
        subscription: Subscription,
        is_paused: bool,
    ) -> Self {
        let Handover { carryover, progress: old, .. } = handover;
        carryover.add_retired(&old);
        let new = Self::start_with(subscription, carryover.clone());

        let mut withheld = new.receiver.withhold(carryover.retired_in_flight());
        tokio::spawn(async move {
            while !withheld.is_empty() {
                sleep(TAKEOVER_INTERVAL).await;
                // Dropping a withheld permit gives its slot to the new pump.
                withheld.truncate(carryover.retired_in_flight());
            }
        });

        if !is_paused {
            new.context.signals.pause.resume();
        }
        new
    }

    fn start_with(subscription: Subscription, carryover: Arc<Carryover>) -> Self {
        let context = Arc::new(Context::new(subscription, carryover));
        let receiver = Arc::new(Receiver::new(context.clone()));

        start_loop(&context, &receiver, &Arc::new(AtomicUsize::new(1)));
        Self { context, receiver }
    }

    /// The number of receives that the broker hasn't answered yet. A stop waits for them.
    #[must_use]
    pub fn open_receives(&self) -> usize {
        self.context.receives.count()
    }

    /// Stops receiving until [`Pump::resume`]. If the pause lasts two seconds, releases the
    /// messages whose calls haven't started. Calls in progress continue, and dead letters can still
    /// be redriven.
    pub fn pause(&self) {
        self.context.signals.pause.pause();
        self.context.pause_source(|reasons| reasons.is_paused = true);
    }

    /// Ends a pause or a hold.
    pub fn resume(&self) {
        let Context { health, signals, .. } = &*self.context;

        health.pause_ended(self.context.now());
        self.context.pause_source(|reasons| reasons.is_paused = false);
        signals.pause.resume();
        self.end_hold();
    }

    /// Starts no calls for this long, because the handler asked for a hold on another host.
    pub fn hold_for(&self, duration: Duration) {
        self.context.hold().extend(duration);
    }

    /// Lets the status judge the health by the messages of the other hosts too.
    pub fn set_other_hosts(&self, others: OtherHosts) {
        let Context { bindings, unmatched, health, carryover, .. } = &*self.context;
        for recorder in bindings.iter().map(|it| it.recorder()).chain([unmatched]) {
            for results in others.results.iter().filter(|it| *it.handler == *recorder.name) {
                recorder.activity.results.record_success_elsewhere(results);
            }
        }
        if others.are_busy {
            health.record_backlog(None, self.context.now());
        }
        *carryover.other_results.lock() = others.results;
    }

    /// Takes a measurement of the messages that the source could deliver. If the source keeps
    /// having some, but delivers none, the subscription is stalled.
    pub fn record_backlog(&self, available: Option<u64>) {
        let is_idle = self.context.progress.in_flight() == 0;
        let backlog = available.filter(|count| *count > 0 && is_idle);
        self.context.health.record_backlog(backlog, self.context.now());
    }

    /// Ends a hold, but not a pause.
    pub fn end_hold(&self) {
        if self.context.hold().is_active() {
            let bindings = self.context.bindings.iter();
            bindings.for_each(|binding| binding.recorder().activity.results.forget_holds());
        }
        self.context.hold().end();
    }

    /// Redrives a dead letter directly to handlers, without the source. The subscription's limits,
    /// order and deduplication apply, but its retry policy doesn't. If only some handlers
    /// acknowledge, another redrive calls only the rest. Not cancel-safe.
    ///
    /// # Errors
    /// No handler matches, or one doesn't acknowledge the message (D-4).
    pub async fn redrive(&self, message: Message, to: Recipients<'_>) -> Result<(), RedriveError> {
        redrive(&self.context, message, to).await
    }

    /// Whether the handler's database has this message's mark, which shows that its transaction is
    /// committed. If so, a redrive won't repeat the transaction (T-7). A mark from another message
    /// with the same key doesn't count. The lookup extends the mark's lifetime. `None` if the
    /// database doesn't answer.
    pub async fn has_mark(&self, message: &Message, to: Recipients<'_>) -> Option<bool> {
        has_mark(&self.context, message, to).await
    }

    /// The subscription that the pump was started with.
    #[must_use]
    pub fn subscription(&self) -> &Subscription {
        &self.context.subscription
    }

    /// How many dead letters a redrive may run concurrently.
    #[must_use]
    pub fn max_calls(&self) -> usize {
        self.context.limits.max_calls()
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> SubscriptionStatus {
        status::current(&self.context)
    }

    /// Each handler's outcomes since the last `take_counts`, if it has any. Unmatched messages
    /// count for `TENANT/*`. A pump and its replacement share their counters, so each outcome is
    /// returned once. Doesn't reset the counts in the status.
    #[must_use]
    pub fn take_counts(&self) -> Vec<(Arc<str>, Counts)> {
        self.context.carryover.take_counts()
    }

    /// Starts no more receives. Still handles the messages that it has, and those that an open
    /// receive returns, because releasing them would use up one of each message's `max_deliveries`.
    pub fn retire(&self) {
        self.context.health.set_condition(Condition::Draining);
        self.context.signals.stop_receiving.cancel();
        self.subscription().source.interrupt();
    }

    /// Stops receiving, and releases the messages that wait for a call. Calls in progress continue.
    pub fn drain(&self) {
        self.context.signals.drain.cancel();
        self.retire();
    }

    /// Stops receiving, aborts calls in progress and releases their messages.
    pub fn abort(&self) {
        self.drain();
        self.context.signals.abort.cancel();
    }

    /// Waits until a retired or draining pump has settled all its messages. Aborts no call, but
    /// releases the messages that still wait after 30 seconds. Call [`Pump::stop`] afterwards, to
    /// close the source.
    pub async fn wait_until_finished(&self) {
        let tasks = &self.context.tasks;
        tasks.close();

        if timeout(RETIREMENT_GRACE, tasks.wait()).await.is_err() {
            self.drain();
            tasks.wait().await;
        }
    }

    /// Stops receiving, waits for calls in progress and closes the source. Shortly before the end
    /// of `shutdown_timeout`, aborts the calls that are still running. Call [`Pump::abort`] to
    /// abort them earlier.
    pub async fn stop(&self, shutdown_timeout: Duration) -> Stopped {
        let Context { tasks, signals, health, progress, .. } = &*self.context;
        let abort_time = MAX_ABORT_TIME.min(shutdown_timeout / 4);

        self.drain();
        tasks.close();
        let mut idle = pin!(tasks.wait());
        let has_drained = tokio::select! {
            () = &mut idle => true,
            () = sleep(shutdown_timeout.saturating_sub(abort_time)) => false,
            () = signals.abort.cancelled() => false,
        };

        self.abort();
        let has_ended = has_drained || timeout(abort_time, idle).await.is_ok();
        if !has_ended {
            log::shutdown_timed_out(self.context.name(), &progress.messages(), shutdown_timeout);
        }

        self.context.leases.stop_settling();
        // Some sources keep deferred messages in the host. To give those back when it closes, such
        // a source may publish them again and remove their originals. If that is cut short, the
        // messages exist twice. So if no call had to be aborted, give the source the time that was
        // reserved for aborts.
        let unused_time = if has_drained { abort_time } else { Duration::ZERO };
        let _ = timeout(unused_time.max(MIN_CLOSE_TIME), self.subscription().source.close()).await;
        health.set_condition(Condition::Stopped);
        Stopped { clean: has_ended && !self.context.has_left_unsettled.load(SeqCst) }
    }
}

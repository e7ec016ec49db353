//! Decides when a pump asks its broker for messages and for how many, and makes those requests.
//! Each request first reserves a slot for each message.
//!
//! If messages keep staying at the broker, because their removals or their dead letters fail,
//! handling more of them would only cause repeats. The pump then slows down to *probes*: single
//! messages that show whether removals work again.

mod capacity;
pub(crate) mod open;

use std::convert::Infallible;
use std::future::pending;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::concurrency::{START, Turn};
use pumphouse_contract::ports::{Event, ReceiveError, ReceiveRequest};
use pumphouse_contract::{Backoff, Delivery, Jitter, Mono};
use tokio::sync::{Mutex, MutexGuard, OwnedSemaphorePermit};
use tokio::time::{sleep, timeout};

use self::capacity::{Capacity, Reservation};
use crate::context::Context;
use crate::health::{Dependency, OUTAGE_RETRY_DELAY};
use crate::limits::Slot;
use crate::process::schedule;
use crate::record::log;
use crate::settings::Subscription;

/// The maximum of concurrent receives without a backlog. Each has its own loop.
const USUAL_LOOPS: usize = 8;
/// With a backlog, each full receive adds a loop, up to this many. They hide the broker's latency.
const MAX_LOOPS: usize = 64;
/// A full receive shows a backlog only if it didn't have to wait longer than this.
const MAX_BACKLOG_RECEIVE: Duration = Duration::from_millis(100);
/// A rate limit also limits the concurrent receives, to the number of calls that may start within
/// this time. For example, 50 calls per second allow about five receives.
const RATE_WINDOW: Duration = Duration::from_millis(100);
/// The minimum time between two probes. It gives the first probe's removal time to succeed or fail
/// before the next probe is received.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(200);
/// How often to check whether a used-up quota has room again.
const QUOTA_INTERVAL: Duration = Duration::from_secs(1);
/// How often a pump that can't receive checks whether it still needs its concurrency.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
/// The delays between failed receives.
const RECEIVE_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(200),
    max: Duration::from_secs(10),
    jitter: Jitter::Equal,
};

/// Allows one receive of one message, while the pump is slowed down.
type Probe<'a> = MutexGuard<'a, ()>;

/// The permission for one receive, with a slot for each message that it may return.
pub(crate) struct ReceivePermit<'a> {
    reservation: Reservation,
    probe: Option<Probe<'a>>,
}

impl ReceivePermit<'_> {
    pub(crate) fn take_slots(&mut self) -> Vec<Slot> {
        mem::take(&mut self.reservation.slots)
    }
}

/// The receiving side of a pump.
pub(crate) struct Receiver {
    context: Arc<Context>,
    capacity: Capacity,
    /// Held by the receive that waits for the next probe.
    probe_lock: Mutex<()>,
    /// Held by the receive that waits for the tenant's quota.
    quota_lock: Mutex<()>,
}

impl Receiver {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self {
            capacity: Capacity::new(context.clone()),
            context,
            probe_lock: Mutex::default(),
            quota_lock: Mutex::default(),
        }
    }

    /// How many loops should run after a receive has returned messages. A low rate limit reduces
    /// that number. Each receive asks for as many messages as the rate allows, without regard to
    /// other open receives, so many of them together would fetch too much.
    pub(crate) fn loops_needed(&self, running: usize) -> usize {
        let Context { limits, linger, .. } = &*self.context;
        let max = if linger.was_last_receive_full() { running + 1 } else { 0 };
        let max = max.clamp(USUAL_LOOPS, MAX_LOOPS).min(limits.calls_within(RATE_WINDOW));
        limits.max_messages().div_ceil(self.capacity.max_batch()).min(max).max(1)
    }

    /// Takes up to this many free slots away from receives, until the permits are dropped.
    pub(crate) fn withhold(&self, slots: usize) -> Vec<OwnedSemaphorePermit> {
        self.capacity.withhold(slots)
    }

    /// Waits until the handler can start messages, and reserves slots for them. Returns `None` at
    /// shutdown.
    pub(crate) async fn acquire_permit(&self) -> Option<ReceivePermit<'_>> {
        tokio::select! {
            biased;
            () = self.context.signals.stop_receiving.cancelled() => None,
            permit = self.wait_for_permit() => Some(permit),
            never = self.let_concurrency_shrink() => match never {},
        }
    }

    /// Lets the rule see that its concurrency isn't used, for example during a pause. Other
    /// subscriptions can then grow instead.
    async fn let_concurrency_shrink(&self) -> Infallible {
        let concurrency = &self.context.limits.concurrency;
        while concurrency.found().is_some_and(|it| it.limit > START || it.held_by.is_some()) {
            sleep(IDLE_INTERVAL).await;
            concurrency.pass_time(self.context.now());
        }
        pending().await
    }

    async fn wait_for_permit(&self) -> ReceivePermit<'_> {
        let Context { signals, health, .. } = &*self.context;
        let (pause, hold) = (&signals.pause, self.context.hold());
        loop {
            pause.wait_until_resumed().await;
            hold.wait_until_over().await;
            self.wait_for_quota().await;
            self.wait_for_dependencies().await;

            let probe = self.wait_for_probe().await;
            let mut reservation = self.capacity.reserve().await;
            if probe.is_some() {
                reservation.slots.truncate(1);
            }

            // While we waited, a pause, a hold or an outage may have begun, the quota may be used
            // up, or the pump may have slowed down. If so, start again.
            let may_receive = !pause.is_paused()
                && !hold.is_active()
                && !health.has_outage()
                && self.context.used_up_quota().is_none();
            if may_receive && (probe.is_some() || !self.is_slowed_down()) {
                return ReceivePermit { reservation, probe };
            }
        }
    }

    /// Waits while the tenant's quota is used up (C-21). That can take weeks, so the source is paused
    /// meanwhile, and keeps no messages that the broker has pushed.
    async fn wait_for_quota(&self) {
        if self.context.used_up_quota().is_none() {
            return;
        }
        // One receive is enough to watch the quota.
        let _watching = self.quota_lock.lock().await;
        let Some(limit) = self.context.used_up_quota() else { return };

        log::quota_used_up(self.context.name(), limit);
        self.context.pause_source(|reasons| reasons.is_over_quota = true);
        while self.context.used_up_quota().is_some() {
            sleep(QUOTA_INTERVAL).await;
            self.context.health.pause_ended(self.context.now());
        }
        self.context.pause_source(|reasons| reasons.is_over_quota = false);
    }

    /// Waits until the stores, databases and destinations of all handlers work. Any message may
    /// need them. Cancel-safe.
    async fn wait_for_dependencies(&self) {
        schedule::wait_until_store_works(&self.context).await;
        for binding in &self.context.bindings {
            binding.wait_for_dependencies().await;
        }
        while self.context.health.is_unavailable(&Dependency::RoomForDeadLetters) {
            sleep(OUTAGE_RETRY_DELAY).await;
        }
    }

    /// Receives once. A shutdown doesn't cancel the request, because messages that the broker is
    /// already sending would then stay hidden until their leases end. Also returns what the
    /// messages' turns have in common.
    pub(crate) async fn receive(
        &self,
        permit: &mut ReceivePermit<'_>,
    ) -> Result<(Vec<Delivery>, Turn), ReceiveError> {
        let Context { subscription, limits, receives, health, .. } = &*self.context;
        let Subscription { source, source_name, settings, observer, clock, .. } = &**subscription;
        let slots = &mut permit.reservation.slots;
        let wait = self.receive_wait();
        let request = ReceiveRequest { max: slots.len(), wait, lease: self.lease_length() };

        let _open = receives.open();
        let (started, had_few_slots) = (clock.mono(), self.capacity.has_few_free_slots());
        self.follow_concurrency(started);
        let receive = timeout(wait + settings.receive_margin, source.receive(request));
        let result = self.capacity.run_receive(slots, receive).await.unwrap_or_else(|_| {
            observer.record(Event::ReceiveTimedOut);
            let cause = "a receive was not answered in time".to_owned();
            Err(ReceiveError::Unavailable(source_name.to_string(), cause))
        });
        let took = clock.mono().since(started);

        let deliveries = result.inspect_err(|error| {
            observer.record(Event::ReceiveFailed { kind: error.label(), took });
        })?;
        limits.expect_calls(deliveries.len());
        self.context.linger.record_receive(request.max, deliveries.len());
        observer.record(Event::Received { messages: deliveries.len(), took });
        health.receive_succeeded(deliveries.len(), clock.mono());

        let lacks_slots = had_few_slots || self.capacity.has_few_free_slots();
        let has_backlog =
            lacks_slots && deliveries.len() >= request.max && took < MAX_BACKLOG_RECEIVE;
        Ok((deliveries, Turn { requested_at: started.0, has_backlog, ..Turn::default() }))
    }

    /// Passes a found concurrency on. A lower one is passed on only now, when no more messages than
    /// that are left, so that none has to wait for its call.
    fn follow_concurrency(&self, now: Mono) {
        let Context { limits, bindings, subscription, .. } = &*self.context;
        let Some(found) = limits.concurrency.pass_time(now) else { return };
        subscription.source.set_concurrency(found.limit);
        bindings.iter().for_each(|it| it.limits().set_concurrency(found.limit));
    }

    /// Waits after an empty receive, if other subscriptions need the slots that it has kept.
    pub(crate) async fn yield_to_others(&self) {
        self.capacity.yield_to_others().await;
    }

    /// Reports a failed receive, and waits before the next one. Frees the slots first, but lets no
    /// other probe start meanwhile.
    pub(crate) async fn back_off(
        &self,
        permit: ReceivePermit<'_>,
        error: ReceiveError,
        failures: u32,
    ) {
        drop(permit.reservation);
        self.context.health.receive_failed(error);

        let delay = RECEIVE_BACKOFF.reconnect_delay(failures, rand::random());
        self.context.signals.stop_receiving.run_until_cancelled(sleep(delay)).await;
        drop(permit.probe);
    }

    /// Whether the pump receives only single messages, because its removals fail.
    fn is_slowed_down(&self) -> bool {
        self.time_until_probe().is_some()
    }

    /// While removals keep failing, the time until the pump may receive one more message.
    fn time_until_probe(&self) -> Option<Duration> {
        self.context.removals().receive_delay(self.context.now())
    }

    /// Waits until the next probe is due. Returns `None` unless the pump is slowed down.
    /// Cancel-safe.
    async fn wait_for_probe(&self) -> Option<Probe<'_>> {
        if !self.is_slowed_down() {
            return None;
        }

        let probe = self.probe_lock.lock().await;
        if self.is_slowed_down() {
            sleep(MIN_PROBE_INTERVAL).await;
            sleep(self.time_until_probe().unwrap_or_default()).await;
        }
        self.is_slowed_down().then_some(probe)
    }

    /// The lease to request. If it can't be extended, it must also cover the wait for the rate
    /// limits before each handler's call.
    fn lease_length(&self) -> Duration {
        let capabilities = self.context.capabilities();
        let length = self.context.subscription.settings.lease.length_at(capabilities);
        if capabilities.extends_lease {
            return length;
        }
        let calls = u32::try_from(self.context.bindings.len()).unwrap_or(u32::MAX);
        length + self.context.limits.max_rate_wait().saturating_mul(calls)
    }

    /// How long a receive waits for messages. The first one doesn't wait, so that the host is ready
    /// soon.
    fn receive_wait(&self) -> Duration {
        if !self.context.health.is_connected() {
            return Duration::ZERO;
        }

        let max = self.context.capabilities().max_wait;
        let wait = self.context.subscription.settings.receive_wait.min(max);
        self.capacity.max_wait().map_or(wait, |max| max.min(wait))
    }
}

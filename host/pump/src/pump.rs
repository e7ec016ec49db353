//! Receives the messages of one subscription and passes them to its handler.
//!
//! Start at [`Inner::run`]. `process.rs` handles a single message.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering as AtomicOrdering};
use std::time::Duration;

use pumphouse_contract::ports::{
    Condition, Event, Ordering, ReceiveError, ReceiveRequest, SubscriptionStatus,
};
use pumphouse_contract::{Delivery, Message, Mono};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::activity::ActivityRecorder;
use crate::breaker::{Breaker, Probe};
use crate::capacity::{Batch, Capacity};
use crate::deduplicate::Deduplicator;
use crate::health::{Health, receive_backoff};
use crate::lanes::{Lanes, Received};
use crate::progress::{Progress, Undecided};
use crate::settings::Subscription;
use crate::settle::{SettleQueue, Settler};

/// Maximum number of concurrent receives: enough to keep the handlers busy while other receives wait for messages.
const MAX_POLLS: usize = 8;
/// A tenant's rate limit allows one concurrent receive for each 10 messages per second.
const RATE_PER_POLL: usize = 10;
/// Maximum time that a shutdown reserves for releasing the messages of aborted calls.
const MAX_ABORT_TIME: Duration = Duration::from_secs(5);

/// The pump of one subscription. Dropping it doesn't stop it; call [`Pump::stop`].
pub struct Pump {
    pub(crate) inner: Arc<Inner>,
    settler: tokio::task::JoinHandle<()>,
}

/// The state that all tasks of a pump share.
pub(crate) struct Inner {
    pub(crate) subscription: Subscription,
    pub(crate) capacity: Capacity,
    pub(crate) lanes: Lanes,
    pub(crate) deduplicator: Option<Deduplicator>,
    pub(crate) settle_queue: SettleQueue,
    pub(crate) progress: Arc<Progress>,
    pub(crate) health: Arc<Health>,
    pub(crate) activity: ActivityRecorder,
    pub(crate) breaker: Breaker,
    is_paused: AtomicBool,
    pub(crate) resumed: Notify,
    pub(crate) tasks: TaskTracker,
    /// Cancelled to stop receiving. Calls in progress continue.
    pub(crate) drain: CancellationToken,
    /// Cancelled to abort calls in progress.
    pub(crate) abort: CancellationToken,
    pub(crate) logged_shortened_delay: AtomicBool,
    pub(crate) logged_copy_mode: AtomicBool,
    /// Whether a settlement failed during the shutdown.
    pub(crate) left_unsettled: AtomicBool,
}

/// The result of [`Pump::stop`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stopped {
    /// Whether all messages were settled in time. The log names those that weren't.
    pub clean: bool,
}

/// Where a message is after its processing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// Removed from its source.
    Acked,
    /// At its source. It will be delivered again.
    Requeued,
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
        let progress = Arc::new(Progress::default());
        let (settle_queue, settler) = Settler::new(&subscription, progress.clone());
        let inner = Arc::new(Inner::new(subscription, settle_queue, progress));
        for _ in 0..inner.polls() {
            inner.tasks.spawn(inner.clone().run());
        }
        Self { inner, settler: tokio::spawn(settler.run()) }
    }

    /// Stops receiving until [`Pump::resume`]. Calls in progress continue, and dead letters can still be redriven.
    pub fn pause(&self) {
        self.inner.is_paused.store(true, AtomicOrdering::SeqCst);
    }

    /// Ends a pause, and closes the circuit breaker. If the pump was probing, the breaker stays closed until a success.
    pub fn resume(&self) {
        self.inner.breaker.reset(!self.inner.is_paused());
        self.inner.is_paused.store(false, AtomicOrdering::SeqCst);
        self.inner.resumed.notify_waiters();
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> SubscriptionStatus {
        self.inner.status()
    }

    /// Whether the pump waits because its source doesn't exist.
    #[must_use]
    pub fn is_source_missing(&self) -> bool {
        self.inner.health.is_source_missing()
    }

    /// Stops receiving. Calls in progress continue.
    pub fn drain(&self) {
        self.inner.health.set_condition(Condition::Draining);
        self.inner.drain.cancel();
        self.inner.subscription.source.interrupt();
    }

    /// Stops receiving, aborts calls in progress and releases their messages.
    pub fn abort(&self) {
        self.drain();
        self.inner.abort.cancel();
    }

    /// Stops receiving, waits for calls in progress and closes the source. Shortly before the end of `shutdown_timeout`, aborts the
    /// calls that are still running. Call [`Pump::abort`] to abort them earlier.
    pub async fn stop(&self, shutdown_timeout: Duration) -> Stopped {
        self.drain();
        self.inner.tasks.close();
        let abort_time = MAX_ABORT_TIME.min(shutdown_timeout / 4);
        let idle = self.inner.tasks.wait();
        tokio::pin!(idle);
        let drained = tokio::select! {
            () = &mut idle => true,
            () = sleep(shutdown_timeout.saturating_sub(abort_time)) => false,
            () = self.inner.abort.cancelled() => false,
        };
        self.abort();
        let ended = drained || timeout(abort_time, idle).await.is_ok();
        if !ended {
            tracing::error!(
                subscription = self.inner.name(),
                in_flight = self.inner.progress.in_flight(),
                timeout_s = shutdown_timeout.as_secs(),
                "shutdown timed out; unsettled messages will be delivered again"
            );
        }
        self.settler.abort();
        let _ = timeout(Duration::from_secs(1), self.inner.subscription.source.close()).await;
        self.inner.health.set_condition(Condition::Stopped);
        Stopped { clean: ended && !self.inner.left_unsettled.load(AtomicOrdering::SeqCst) }
    }
}

impl Inner {
    fn new(subscription: Subscription, settle_queue: SettleQueue, progress: Arc<Progress>) -> Self {
        let health = Arc::new(Health::default());
        Self {
            capacity: Capacity::new(&subscription, progress.clone(), health.clone()),
            lanes: Lanes::new(subscription.source.capabilities().extends_lease),
            deduplicator: Deduplicator::new(&subscription),
            settle_queue,
            progress,
            health,
            activity: ActivityRecorder::default(),
            breaker: Breaker::new(subscription.name.clone(), subscription.settings.circuit_breaker),
            is_paused: AtomicBool::new(true),
            resumed: Notify::new(),
            tasks: TaskTracker::new(),
            drain: CancellationToken::new(),
            abort: CancellationToken::new(),
            logged_shortened_delay: AtomicBool::new(false),
            logged_copy_mode: AtomicBool::new(false),
            left_unsettled: AtomicBool::new(false),
            subscription,
        }
    }

    /// Number of concurrent receives. A low rate limit needs fewer, because concurrent receives can all spend the
    /// same allowance.
    fn polls(&self) -> usize {
        let rate = self.subscription.rate_limiter.as_ref().map(|rate| rate.per_second() as usize);
        let max = rate.map_or(MAX_POLLS, |rate| rate.div_ceil(RATE_PER_POLL).min(MAX_POLLS));
        self.capacity.max_calls().div_ceil(self.capacity.max_batch()).clamp(1, max)
    }

    /// Receives until shutdown. Requests only as many messages as the handler can start now (C-18).
    async fn run(self: Arc<Self>) {
        let mut failures = 0;
        while let Some((mut batch, _probe)) = self.acquire_batch().await {
            match self.receive(&mut batch).await {
                Ok(deliveries) if deliveries.is_empty() => {
                    failures = 0;
                    drop(batch);
                    self.capacity.yield_to_others().await;
                }
                Ok(deliveries) => {
                    failures = 0;
                    self.dispatch(deliveries, batch);
                }
                Err(error) => {
                    drop(batch); // other subscriptions of the tenant can use the slots meanwhile
                    self.health.receive_failed(self.name(), error);
                    self.drain.run_until_cancelled(sleep(receive_backoff(failures))).await;
                    failures = failures.saturating_add(1);
                }
            }
        }
    }

    /// Waits until the handler can start messages, and reserves slots for them. Returns `None` at shutdown.
    async fn acquire_batch(&self) -> Option<(Batch, Option<Probe<'_>>)> {
        let acquire = async {
            loop {
                self.wait_until_resumed().await;
                self.wait_for_state_store().await;
                let probe = self.breaker.wait_for_probe().await;
                let mut batch = self.capacity.acquire_batch().await;
                if probe.is_some() {
                    batch.slots.truncate(1);
                }
                // A pause may have begun meanwhile, or the breaker may have opened.
                if !self.is_paused() && (probe.is_some() || !self.breaker.is_open()) {
                    return (batch, probe);
                }
            }
        };
        tokio::select! {
            biased;
            () = self.drain.cancelled() => None,
            acquired = acquire => Some(acquired),
        }
    }

    /// Receives once. A shutdown doesn't cancel it: messages that the broker is sending would stay leased.
    async fn receive(&self, batch: &mut Batch) -> Result<Vec<Delivery>, ReceiveError> {
        let Subscription { source, settings, observer, clock, .. } = &self.subscription;
        let wait = self.receive_wait();
        let lease = settings.lease.length();
        let request = ReceiveRequest { max: batch.slots.len(), wait, lease };
        let started = clock.mono();
        let receive = timeout(wait + settings.receive_margin, source.receive(request));
        let result = self.capacity.lend_during(&mut batch.slots, receive).await;
        let result = result.unwrap_or_else(|_| {
            observer.record(Event::ReceiveTimedOut);
            let source = self.subscription.source_name.to_string();
            Err(ReceiveError::Unavailable(source, "a receive was not answered in time".to_owned()))
        });
        let took = clock.mono().since(started);
        match &result {
            Ok(deliveries) => {
                if let Some(rate_limiter) = &self.subscription.rate_limiter {
                    rate_limiter.charge(deliveries.len());
                }
                observer.record(Event::Received { messages: deliveries.len(), took });
                self.health.receive_succeeded(self.name());
            }
            Err(error) => observer.record(Event::ReceiveFailed { kind: error.label(), took }),
        }
        result
    }

    /// How long a receive waits for messages. The first one doesn't wait, so that the host is ready soon.
    fn receive_wait(&self) -> Duration {
        if !self.health.is_connected() {
            return Duration::ZERO;
        }
        let max = self.subscription.source.capabilities().max_wait;
        let wait = self.subscription.settings.receive_wait.min(max);
        self.capacity.max_wait().map_or(wait, |max| max.min(wait))
    }

    fn dispatch(self: &Arc<Self>, deliveries: Vec<Delivery>, batch: Batch) {
        // Register the whole batch first: settlements wait for messages that are still undecided.
        let undecided: Vec<_> = deliveries.iter().map(|_| self.progress.add_undecided()).collect();
        for (mut received, undecided) in deliveries.into_iter().zip(batch.slots).zip(undecided) {
            match self.lane_of(&received.0.message) {
                Some(key) => {
                    if let Some(first) = self.lanes.enter(&key, received) {
                        self.tasks.spawn(self.clone().process_lane(key, first, undecided));
                    }
                }
                None => {
                    let this = self.clone();
                    // `process` borrows the delivery to keep its future small.
                    self.tasks.spawn(async move {
                        this.process(&mut received.0, received.1, undecided).await
                    });
                }
            }
        }
    }

    /// Processes the messages of one ordering key, one after another. If a message returns to its source, the messages
    /// behind it must return, too. Otherwise, they would overtake it.
    pub(crate) async fn process_lane(
        self: Arc<Self>,
        key: String,
        first: Received,
        undecided: Undecided,
    ) {
        let (mut previous, slot) = first;
        let mut disposition = self.process(&mut previous, slot, undecided).await;
        while let Some((mut next, slot)) = self.lanes.next(&key) {
            // `next` may be `previous` itself, already redelivered. Processing it again keeps the order.
            let is_behind = next.message.id != previous.message.id;
            disposition = if disposition == Disposition::Requeued && is_behind {
                self.release_without_call(&next, slot, Duration::ZERO).await
            } else {
                let disposition =
                    self.process(&mut next, slot, self.progress.add_undecided()).await;
                previous = next;
                disposition
            };
        }
    }

    /// The message's ordering key, if the source keeps its order.
    pub(crate) fn lane_of(&self, message: &Message) -> Option<String> {
        let key = message.ordering_key.as_ref();
        key.filter(|_| self.subscription.source.capabilities().ordering == Ordering::Key).cloned()
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.is_paused.load(AtomicOrdering::SeqCst)
    }

    pub(crate) fn now(&self) -> Mono {
        self.subscription.clock.mono()
    }

    pub(crate) fn name(&self) -> &str {
        &self.subscription.name
    }

    fn status(&self) -> SubscriptionStatus {
        let (condition, problem) = match self.health.status() {
            stopping @ (Condition::Draining | Condition::Stopped, _) => stopping,
            _ if self.is_paused() => (Condition::Paused, None),
            (Condition::Running, _) if self.breaker.is_open() => {
                (Condition::Probing, Some("the handler fails for nearly every message".to_owned()))
            }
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
}

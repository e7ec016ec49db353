//! A circuit breaker. If the handler fails for nearly every message, the pump receives only an
//! occasional probe.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use pumphouse_contract::activity::CallRecord;
use pumphouse_contract::routing::{MessageCondition, MessageFields};
use pumphouse_contract::settings::CircuitBreaker;
use pumphouse_contract::{Decision, Delivery, RejectionCause};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::input::Input;
use crate::log::short_id;

/// One success cancels this many failures. So failures add up only if more than nine of ten
/// messages fail.
const FAILURES_PER_SUCCESS: usize = 10;
/// The maximum time for which a failed probe makes way for other messages.
const MAX_PROBE_DELAY: Duration = Duration::from_mins(10);

pub(crate) struct Breaker {
    subscription: Arc<str>,
    handler: Arc<str>,
    settings: Option<CircuitBreaker>,
    /// The ids of the messages that failed, oldest first.
    failed: Mutex<VecDeque<String>>,
    /// If false, a success has nothing to change and needs no lock.
    has_failures: AtomicBool,
    /// Whether an operator has switched the breaker off until the next success.
    is_overridden: AtomicBool,
    open_since: watch::Sender<Option<Instant>>,
    /// Whether the next probe needn't wait, because the last one tested nothing new.
    is_probe_unused: AtomicBool,
}

impl Breaker {
    pub(super) fn new(
        subscription: Arc<str>,
        handler: Arc<str>,
        settings: Option<CircuitBreaker>,
    ) -> Self {
        Self {
            subscription,
            handler,
            settings,
            failed: Mutex::default(),
            has_failures: AtomicBool::new(false),
            is_overridden: AtomicBool::new(false),
            open_since: watch::Sender::default(),
            is_probe_unused: AtomicBool::new(false),
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        self.has_failures.load(Ordering::Relaxed) && self.open_since.borrow().is_some()
    }

    /// What the status says while the breaker is open.
    pub(crate) fn problem(&self) -> Option<String> {
        self.is_open().then(|| "the handler fails for nearly every message".to_owned())
    }

    /// Waits until the next probe is due, or until the breaker is closed. Cancel-safe.
    pub(crate) async fn wait_for_probe(&self) {
        let Some(settings) = self.settings else { return };
        if self.is_probe_unused.swap(false, Ordering::Relaxed) {
            return;
        }

        let mut open_since = self.open_since.subscribe();
        let _ = timeout(settings.probe_interval, open_since.wait_for(Option::is_none)).await;
    }

    /// A retry doesn't use up the probe. Otherwise, the retries of bad messages could keep the
    /// good ones waiting without a bound. Neither does a message that is for other handlers.
    pub(crate) fn record_probe(&self, delivery: &Delivery, condition: &MessageCondition) {
        let is_retry = delivery.broker_count.count().0 > 0;
        let is_unused = is_retry || !condition.matches(&mut MessageFields::new(&delivery.message));
        self.is_probe_unused.store(is_unused, Ordering::Relaxed);
    }

    /// Forgets all failures. With `may_override`, an open breaker also ignores further ones until
    /// the next success.
    pub(crate) fn reset(&self, may_override: bool) {
        let must_override =
            may_override && (self.is_open() || self.is_overridden.load(Ordering::Relaxed));
        self.forget_failures(usize::MAX);
        if must_override {
            let _failed = self.failed();
            self.is_overridden.store(true, Ordering::Relaxed);
            self.has_failures.store(true, Ordering::Relaxed);
        }
    }

    /// Counts the result of a call. Extends the delay of a failed probe.
    pub(super) fn record_call(
        &self,
        input: &impl Input,
        call: &CallRecord,
        decision: &mut Decision,
    ) {
        let has_failed = call.fault.as_ref().is_some_and(|(kind, _)| !kind.is_host_fault());

        match decision {
            Decision::Ack | Decision::Reject(_, RejectionCause::Handler(_)) => {
                self.forget_failures(FAILURES_PER_SUCCESS);
            }
            Decision::Reject(..) => self.record_failure(short_id(input.message())),
            Decision::Release { delay, .. } if has_failed => {
                *delay = self.min_delay().min(input.info().max_delay).max(*delay);
                // Retries don't count: in a quiet queue, a few bad messages cause nearly all calls.
                if input.count().0 == 0 {
                    self.record_failure(short_id(input.message()));
                }
            }
            Decision::Release { .. } => {}
        }
    }

    /// Closes the breaker, and forgets this many of the oldest failures.
    fn forget_failures(&self, failures: usize) {
        if !self.has_failures.load(Ordering::Relaxed) {
            return;
        }

        let mut failed = self.failed();
        self.is_overridden.store(false, Ordering::Relaxed);
        let forgotten = failures.min(failed.len());
        failed.drain(..forgotten);
        self.has_failures.store(!failed.is_empty(), Ordering::Relaxed);

        if self.open_since.send_replace(None).is_some() {
            tracing::info!(
                subscription = &*self.subscription,
                handler = &*self.handler,
                "circuit breaker closed; receiving at full speed"
            );
        }
    }

    fn record_failure(&self, message_id: String) {
        let Some(CircuitBreaker { failures, probe_interval }) = self.settings else { return };
        let mut failed = self.failed();
        if self.is_overridden.load(Ordering::Relaxed)
            || failed.len() >= failures
            || failed.contains(&message_id)
        {
            return;
        }

        failed.push_back(message_id);
        self.has_failures.store(true, Ordering::Relaxed);
        if failed.len() == failures {
            self.open_since.send_replace(Some(Instant::now()));
            tracing::warn!(
                subscription = &*self.subscription,
                handler = &*self.handler,
                failures,
                probe_interval_s = probe_interval.as_secs_f64(),
                "circuit breaker opened, because nearly every message fails; receiving only probes"
            );
        }
    }

    /// The minimum delay of a failed message. It grows while the breaker is open, so that probes
    /// get past a series of bad messages at the head of the queue.
    fn min_delay(&self) -> Duration {
        let open_for = self.open_since.borrow().map(|since| since.elapsed());
        open_for.unwrap_or_default().min(MAX_PROBE_DELAY)
    }

    fn failed(&self) -> MutexGuard<'_, VecDeque<String>> {
        self.failed.lock()
    }
}

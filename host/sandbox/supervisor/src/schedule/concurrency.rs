//! Limits a tenant's unfinished calls. At the limit, its subscriptions stop receiving (C-18 in
//! docs/how-it-works/rules.md).
//!
//! The limit grows while calls end in time, and shrinks when one has to wait too long. A tenant
//! whose calls compute endlessly therefore receives only a few more messages than it can run, and
//! one with short calls soon has no limit.

use std::num::NonZeroUsize;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

use parking_lot::Mutex;
use tokio::sync::Notify;

/// The minimum limit, as a multiple of the tenant's `max_running`.
const MIN_LIMIT_FACTOR: usize = 2;
/// If the limit would grow beyond this, it is removed, and the tenant has none.
const MAX_LIMIT: usize = 64;

/// The adaptive limit of one tenant.
#[derive(Debug)]
pub(crate) struct ConcurrencyLimiter {
    /// Calls that have started and not ended, including those that wait.
    in_flight: AtomicUsize,
    /// The calls in `in_flight` that need no processor now, for example because they wait for an
    /// HTTP response. They don't count towards the limit.
    blocked: AtomicUsize,
    state: Mutex<AdaptiveLimit>,
    /// Lets calls skip the lock if there is no limit.
    has_limit: AtomicBool,
    changed: Notify,
}

#[derive(Debug)]
struct AdaptiveLimit {
    max_running: usize,
    limit: Option<usize>,
    /// Calls that ended in time since the limit changed.
    timely_calls: usize,
    /// Whether the limit was set because a call had to wait too long, and not because the tenant is
    /// new.
    was_throttled: bool,
}

impl ConcurrencyLimiter {
    pub(crate) fn new(max_running: usize) -> Self {
        Self {
            in_flight: AtomicUsize::new(0),
            blocked: AtomicUsize::new(0),
            state: Mutex::new(AdaptiveLimit::new(max_running)),
            has_limit: AtomicBool::new(true),
            changed: Notify::new(),
        }
    }

    pub(crate) fn start_call(&self) {
        self.in_flight.fetch_add(1, SeqCst);
    }

    /// Records the end of a call. A call is timely if it hardly waited and didn't run out of time.
    pub(crate) fn end_call(&self, is_timely: bool) {
        self.in_flight.fetch_sub(1, SeqCst);
        if self.has_limit.load(SeqCst) {
            if is_timely {
                self.update(AdaptiveLimit::count_timely_call);
            }
            self.changed.notify_waiters();
        }
    }

    pub(crate) fn is_throttled(&self) -> bool {
        let state = self.state.lock();
        state.was_throttled && state.limit.is_some()
    }

    /// Applies a new `max_running`, and restarts the limit from its new minimum. But if a long wait
    /// has lowered the limit, or timely calls have removed it, the limit stays as it is, because it
    /// reflects the tenant's real load.
    pub(crate) fn set_max_running(&self, max_running: usize) {
        self.update(|state| {
            state.max_running = max_running;
            if state.limit.is_some() && !state.was_throttled {
                *state = AdaptiveLimit::new(max_running);
            }
        });
        self.changed.notify_waiters();
    }

    /// Waits until the tenant may start more calls, and returns how many. `None` means that there
    /// is no limit.
    pub(crate) async fn wait_for_capacity(&self) -> Option<NonZeroUsize> {
        while self.has_limit.load(SeqCst) {
            let mut changed = pin!(self.changed.notified());
            // Register before checking, so that no change is missed.
            changed.as_mut().enable();
            let limit = self.state.lock().limit?;
            let active = self.in_flight.load(SeqCst).saturating_sub(self.blocked.load(SeqCst));
            if active < limit {
                return NonZeroUsize::new(limit - active);
            }
            changed.await;
        }

        None
    }

    fn update(&self, change: impl FnOnce(&mut AdaptiveLimit)) {
        let mut state = self.state.lock();
        change(&mut state);
        self.has_limit.store(state.limit.is_some(), SeqCst);
    }

    /// Records that a call waits for something other than a processor, usually in a function of the
    /// host. It doesn't count towards the limit until `leave_host_call`.
    pub(crate) fn enter_host_call(&self) {
        self.blocked.fetch_add(1, SeqCst);
        if self.has_limit.load(SeqCst) {
            self.changed.notify_waiters();
        }
    }

    pub(crate) fn leave_host_call(&self) {
        self.blocked.fetch_sub(1, SeqCst);
    }

    /// Resets the limit to its minimum.
    pub(crate) fn throttle(&self) {
        self.update(|state| {
            *state = AdaptiveLimit { was_throttled: true, ..AdaptiveLimit::new(state.max_running) }
        });
    }
}

impl AdaptiveLimit {
    fn new(max_running: usize) -> Self {
        let limit = Some(max_running.max(1).saturating_mul(MIN_LIMIT_FACTOR));
        Self { max_running, limit, timely_calls: 0, was_throttled: false }
    }

    /// Counts a call that has ended in time. A limit of 8 doubles after 8 such calls, and again
    /// after 16 more. Removes the limit if it would exceed `MAX_LIMIT`.
    fn count_timely_call(&mut self) {
        let Some(limit) = self.limit else { return };
        self.timely_calls += 1;
        if self.timely_calls >= limit {
            self.timely_calls = 0;
            self.limit = limit.checked_mul(2).filter(|doubled| *doubled <= MAX_LIMIT);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::time::Duration;

    async fn has_capacity(limiter: &ConcurrencyLimiter) -> bool {
        tokio::time::timeout(Duration::from_millis(20), limiter.wait_for_capacity()).await.is_ok()
    }

    #[tokio::test]
    async fn a_call_frees_capacity_when_it_ends_or_blocks() {
        let limiter = ConcurrencyLimiter::new(1);
        assert_eq!(limiter.wait_for_capacity().await, NonZeroUsize::new(2));
        limiter.start_call();
        assert_eq!(limiter.wait_for_capacity().await, NonZeroUsize::new(1));
        limiter.start_call();
        assert!(!has_capacity(&limiter).await);
        limiter.enter_host_call();
        assert!(has_capacity(&limiter).await);
        limiter.leave_host_call();
        assert!(!has_capacity(&limiter).await);
        limiter.end_call(false);
        assert_eq!(limiter.wait_for_capacity().await, NonZeroUsize::new(1));
    }

    #[tokio::test]
    async fn the_end_of_a_call_wakes_a_waiting_receiver() {
        let limiter = Arc::new(ConcurrencyLimiter::new(1));
        (0..2).for_each(|_| limiter.start_call());
        let waiting = tokio::spawn({
            let limiter = limiter.clone();
            async move { limiter.wait_for_capacity().await }
        });
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert!(!waiting.is_finished());
        limiter.end_call(false);
        let capacity =
            tokio::time::timeout(Duration::from_secs(10), waiting).await.unwrap().unwrap();
        assert_eq!(capacity, NonZeroUsize::new(1));
    }

    #[tokio::test]
    async fn timely_calls_lift_the_limit_and_a_late_one_restores_it() {
        let limiter = ConcurrencyLimiter::new(1);
        for _ in 0..1_000 {
            limiter.start_call();
            limiter.end_call(true);
        }
        assert_eq!(limiter.wait_for_capacity().await, None);
        assert!(!limiter.is_throttled());
        limiter.throttle();
        assert!(limiter.is_throttled());
        assert_eq!(limiter.wait_for_capacity().await, NonZeroUsize::new(2));
    }

    fn limit_after(max_running: usize, timely_calls: usize) -> Option<usize> {
        let mut state = AdaptiveLimit::new(max_running);
        (0..timely_calls).for_each(|_| state.count_timely_call());
        state.limit
    }

    #[test]
    fn the_limit_doubles_until_it_is_lifted() {
        for (calls, limit) in
            [(0, Some(8)), (7, Some(8)), (8, Some(16)), (24, Some(32)), (56, Some(64)), (120, None)]
        {
            assert_eq!(limit_after(4, calls), limit, "{calls}");
        }
        assert_eq!(limit_after(100, 200), None);
    }

    #[test]
    fn the_limit_is_never_below_max_running() {
        for max_running in [0, 1, 4, 100, usize::MAX] {
            assert!(limit_after(max_running, 0) >= Some(max_running.max(1)), "{max_running}");
        }
    }
}

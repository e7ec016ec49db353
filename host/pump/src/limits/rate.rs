//! `messages_rate`: limits how many calls start in a second or a minute.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::settings::Rate;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Timers are coarse, so calls often start a little late. A call that is up to this much late
/// doesn't delay the following ones. The gap after a late call is then shorter than usual. To stay
/// within the rate nevertheless, a rate of 100 per second is applied as 100 per 1.02 seconds.
const CATCH_UP: Duration = Duration::from_millis(20);
/// Messages are received this long before their calls may start, so that the broker's latency
/// doesn't lower the rate.
const LOOKAHEAD: Duration = Duration::from_millis(250);
/// `max_wait` assumes that up to this many receives return their messages at the same time.
const MAX_COMPETING_RECEIVES: u32 = 16;

/// Spaces calls evenly, for one subscription or for all of a tenant. Idle time earns no credit.
///
/// The limit is enforced when a call starts. Receives are paced too, so that excess messages wait
/// at the broker and not in the host. Pacing only the receives wouldn't be enough, because several
/// long polls can return their messages at the same moment.
#[derive(Debug)]
pub struct RateLimiter {
    rate: Rate,
    /// The time between two calls, if only one host uses the rate.
    base_interval: Duration,
    /// The number of hosts that share the rate.
    hosts: Arc<AtomicU32>,
    /// When the calls of all received messages will have started.
    busy_until: Mutex<Instant>,
    /// Wakes the receives if `busy_until` becomes earlier.
    shortened: Notify,
    /// When the next call may start. Calls queue for this lock.
    next_call: tokio::sync::Mutex<Instant>,
}

/// The right to start the next call. Dropping it without `start_call` uses up nothing of the rate.
pub struct CallPermit<'a> {
    interval: Duration,
    next_call: tokio::sync::MutexGuard<'a, Instant>,
}

impl RateLimiter {
    /// Creates a limiter for a single host. A rate of 0 counts as 1.
    #[must_use]
    pub fn new(rate: Rate) -> Self {
        Self::divided_by(rate, Arc::new(AtomicU32::new(1)))
    }

    /// Creates a limiter that allows this host the rate divided by `hosts`. The number of hosts may
    /// change at any time.
    #[must_use]
    pub fn divided_by(rate: Rate, hosts: Arc<AtomicU32>) -> Self {
        let (messages, period) = match rate {
            Rate::PerSecond(messages) => (messages, Duration::from_secs(1)),
            Rate::PerMinute(messages) => (messages, Duration::from_mins(1)),
        };
        // Rounded up, so that the rate is never too high.
        let base_interval = (period + CATCH_UP) / messages.max(1) + Duration::from_nanos(1);

        let now = Instant::now();
        Self {
            rate,
            base_interval,
            hosts,
            busy_until: now.into(),
            shortened: Notify::new(),
            next_call: now.into(),
        }
    }

    /// The configured rate.
    #[must_use]
    pub fn rate(&self) -> Rate {
        self.rate
    }

    /// The number of calls that may start within this time.
    pub(crate) fn calls_within(&self, time: Duration) -> usize {
        usize::try_from(time.as_nanos() / self.interval().as_nanos() + 1).unwrap_or(usize::MAX)
    }

    /// Whether a call is waiting for its start.
    pub(crate) fn delays_calls(&self) -> bool {
        self.next_call.try_lock().is_err()
    }

    /// How long a received message may have to wait for its call.
    pub(crate) fn max_wait(&self) -> Duration {
        (LOOKAHEAD + self.interval()) * MAX_COMPETING_RECEIVES
    }

    /// Waits until at least one message may be received, and returns how many. Reserves nothing, so
    /// that a receive without messages costs nothing. Cancel-safe.
    pub async fn wait_to_receive(&self) -> usize {
        loop {
            let shortened = self.shortened.notified(); // before the check, so that none is missed
            let now = Instant::now();
            let backlog = self.busy_until.lock().saturating_duration_since(now);
            match LOOKAHEAD.checked_sub(backlog) {
                Some(free) => return self.calls_within(free),
                None => _ = timeout_at(now + backlog - LOOKAHEAD, shortened).await,
            }
        }
    }

    /// Counts messages that will need a call.
    pub fn add_received(&self, messages: usize) {
        let time = self.interval().saturating_mul(u32::try_from(messages).unwrap_or(u32::MAX));
        let mut busy_until = self.busy_until.lock();
        *busy_until = (*busy_until).max(Instant::now()) + time;
    }

    /// Takes back one message of [`Self::add_received`], because it needs no call.
    pub(crate) fn remove_received(&self) {
        let mut busy_until = self.busy_until.lock();
        *busy_until = busy_until.checked_sub(self.interval()).unwrap_or(*busy_until);
        self.shortened.notify_waiters();
    }

    /// Waits until the next call may start. Callers get permits in the order in which they came.
    /// Cancel-safe.
    pub async fn wait_to_call(&self) -> CallPermit<'_> {
        let next_call = self.next_call.lock().await;
        if *next_call > Instant::now() {
            sleep_until(*next_call).await;
        }
        CallPermit { interval: self.interval(), next_call }
    }

    /// The time between two calls on this host.
    fn interval(&self) -> Duration {
        self.base_interval * self.hosts.load(Ordering::Relaxed).max(1)
    }
}

impl CallPermit<'_> {
    /// Records that the call starts now.
    pub fn start_call(mut self) {
        let too_late = self.next_call.elapsed().saturating_sub(CATCH_UP);
        *self.next_call += too_late + self.interval;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn no_second_has_more_calls_than_the_rate_and_few_have_less() {
        for rate in [1, 10, 333, 5_000] {
            let limiter = RateLimiter::new(Rate::PerSecond(rate));
            tokio::time::sleep(Duration::from_hours(1)).await;

            let mut starts = Vec::new();
            for _ in 0..=3 * rate {
                limiter.wait_to_call().await.start_call();
                starts.push(Instant::now());
            }

            for calls in starts.windows(rate as usize + 1) {
                let took = calls[rate as usize] - calls[0];
                assert!((1_000..=1_025).contains(&took.as_millis()), "{rate}/s: {took:?}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_host_gets_its_share_of_the_rate() {
        let hosts = Arc::new(AtomicU32::new(0));
        let limiter = RateLimiter::divided_by(Rate::PerSecond(30), hosts.clone());

        for (living, seconds) in [(3, 10), (1, 3)] {
            hosts.store(living, Ordering::Relaxed);
            let start = Instant::now();
            for _ in 0..100 {
                limiter.wait_to_call().await.start_call();
            }
            assert_eq!(start.elapsed().as_secs(), seconds, "{living} hosts");
        }
    }
}

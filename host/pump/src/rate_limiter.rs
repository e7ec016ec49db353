//! Limits how many messages a tenant's subscriptions receive per second.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// An idle tenant saves up its allowance for at most this long.
const MAX_CREDIT: Duration = Duration::from_secs(1);

/// Limits the messages per second of all subscriptions of a tenant together.
///
/// Counts messages that were received, not messages that were requested, so that a receive without messages costs
/// nothing. One receive may therefore exceed the rate. The next one then waits longer.
#[derive(Debug)]
pub struct RateLimiter {
    per_second: u32,
    /// Credit is the time since this instant, up to `MAX_CREDIT`. An instant in the future means debt.
    no_credit_at: Mutex<Instant>,
}

impl RateLimiter {
    /// Allows this many messages per second, and at least one.
    #[must_use]
    pub fn new(per_second: u32) -> Self {
        Self { per_second: per_second.max(1), no_credit_at: Mutex::new(Instant::now()) }
    }

    /// The rate in messages per second.
    #[must_use]
    pub fn per_second(&self) -> u32 {
        self.per_second
    }

    /// Waits until at least one message may be received, and returns how many. Reserves nothing. Cancel-safe.
    pub(crate) async fn wait(&self) -> usize {
        loop {
            match self.credit(Instant::now()) {
                Ok(messages) => return messages,
                Err(until) => sleep_until(until).await,
            }
        }
    }

    /// Counts received messages.
    pub(crate) fn charge(&self, messages: usize) {
        let cost = self.interval().saturating_mul(u32::try_from(messages).unwrap_or(u32::MAX));
        let mut no_credit_at = self.no_credit_at();
        let earliest = Instant::now().checked_sub(MAX_CREDIT).unwrap_or(*no_credit_at);
        *no_credit_at = (*no_credit_at).max(earliest) + cost;
    }

    /// The number of messages that may be received now, or the time when the next one may.
    fn credit(&self, now: Instant) -> Result<usize, Instant> {
        let no_credit_at = *self.no_credit_at();
        let credit = now.saturating_duration_since(no_credit_at).min(MAX_CREDIT);
        let messages = credit.as_nanos() / self.interval().as_nanos().max(1);
        match usize::try_from(messages) {
            Ok(0) => Err(no_credit_at + self.interval()),
            Ok(messages) => Ok(messages),
            Err(_) => Ok(usize::MAX),
        }
    }

    fn interval(&self) -> Duration {
        Duration::from_secs(1) / self.per_second
    }

    fn no_credit_at(&self) -> MutexGuard<'_, Instant> {
        self.no_credit_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn wait(rate_limiter: &RateLimiter) -> (usize, Duration) {
        let started = Instant::now();
        let messages = rate_limiter.wait().await;
        (messages, started.elapsed())
    }

    /// Timers are rounded to milliseconds.
    fn is_about(took: Duration, millis: u64) -> bool {
        let expected = Duration::from_millis(millis);
        took >= expected && took <= expected + Duration::from_millis(3)
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_may_be_received_after_its_interval() {
        let (messages, took) = wait(&RateLimiter::new(10)).await;
        assert!(messages == 1 && is_about(took, 100), "{messages} after {took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_tenant_saves_up_one_second() {
        let rate_limiter = RateLimiter::new(10);
        tokio::time::sleep(Duration::from_secs(3600)).await;
        assert_eq!(rate_limiter.wait().await, 10);
        rate_limiter.charge(10);
        let (messages, took) = wait(&rate_limiter).await;
        assert!(messages == 1 && is_about(took, 100), "{messages} after {took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_receive_above_the_rate_delays_the_next_one() {
        let rate_limiter = RateLimiter::new(10);
        rate_limiter.charge(29);
        let (_, took) = wait(&rate_limiter).await;
        assert!(is_about(took, 3_000), "{took:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn an_empty_receive_costs_nothing() {
        let rate_limiter = RateLimiter::new(1);
        tokio::time::sleep(Duration::from_secs(2)).await;
        rate_limiter.charge(0);
        assert_eq!(rate_limiter.wait().await, 1);
    }
}

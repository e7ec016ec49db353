//! Limits how much a tenant's handlers may log. Lines above the limit are dropped and counted; no call fails.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::settings::TenantLimits;

/// The time over which the rates are averaged. A short burst loses nothing.
const BURST: Duration = Duration::from_secs(30);

/// The size of a line's other fields in the log: time, handler, version, subscription, message ID.
const FIELDS_BYTES: u64 = 400;

/// The time between two reports of dropped lines.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Who writes a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    Handler,
    /// The host, about a call that failed.
    Host,
}

impl Author {
    /// The host's lines may use twice the burst, so that a handler's own lines never crowd them out.
    fn burst(self) -> Duration {
        match self {
            Self::Handler => BURST,
            Self::Host => BURST * 2,
        }
    }
}

/// The limiter of one tenant, for the lines of all its calls.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    bucket: Bucket,
    dropped: Dropped,
    reported: Option<Instant>,
}

/// Lines that were dropped since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Dropped {
    lines: u64,
    bytes: u64,
}

/// A token bucket, as the time at which it will be full again.
#[derive(Debug, Clone, Copy, Default)]
struct Bucket(Option<Instant>);

impl LogLimiter {
    /// Whether a line with this much text may be logged now.
    pub(crate) fn allows(
        &self,
        tenant: &str,
        limits: &TenantLimits,
        author: Author,
        text_bytes: usize,
    ) -> bool {
        let now = Instant::now();
        let mut state = self.state();
        let allowed = state.take(now, limits, author, text_bytes as u64 + FIELDS_BYTES);
        let dropped = if allowed { None } else { state.take_report(now) };
        drop(state);
        report(tenant, dropped);
        allowed
    }

    /// Reports dropped lines after the flood has ended.
    pub(crate) fn report(&self, tenant: &str) {
        let dropped = self.state().take_report(Instant::now());
        report(tenant, dropped);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn report(tenant: &str, dropped: Option<Dropped>) {
    let Some(Dropped { lines, bytes }) = dropped else { return };
    tracing::warn!(tenant, lines, bytes, limit = "log_rate", "log lines dropped");
}

impl State {
    fn take(&mut self, now: Instant, limits: &TenantLimits, author: Author, bytes: u64) -> bool {
        match self.bucket.take(now, bytes, limits.log_bytes_per_second, author.burst()) {
            Some(left) => {
                self.bucket = left;
                true
            }
            None => {
                self.dropped.lines += 1;
                self.dropped.bytes += bytes;
                false
            }
        }
    }

    /// The dropped lines, if it is time to report them.
    fn take_report(&mut self, now: Instant) -> Option<Dropped> {
        let since = self.reported.map(|reported| now.saturating_duration_since(reported));
        if self.dropped.lines == 0 || since.is_some_and(|since| since < REPORT_INTERVAL) {
            return None;
        }
        self.reported = Some(now);
        Some(std::mem::take(&mut self.dropped))
    }
}

impl Bucket {
    /// Returns the bucket after taking `amount`, or `None` if it holds less.
    fn take(self, now: Instant, amount: u64, rate: u64, burst: Duration) -> Option<Self> {
        let nanos = u128::from(amount) * 1_000_000_000 / u128::from(rate.max(1));
        let cost = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
        let full = self.0.map_or(now, |full| full.max(now)) + cost;
        (full <= now + burst).then_some(Self(Some(full)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// How many of `lines` lines are logged at 1000 bytes per second.
    fn logged(state: &mut State, now: Instant, author: Author, lines: u64, bytes: u64) -> usize {
        let limits = TenantLimits { log_bytes_per_second: 1_000, ..TenantLimits::default() };
        (0..lines).filter(|_| state.take(now, &limits, author, bytes)).count()
    }

    #[test]
    fn a_burst_is_logged_and_then_the_rate() {
        let (mut state, start) = (State::default(), Instant::now());
        assert_eq!(logged(&mut state, start, Author::Handler, 1_000, 100), 300);
        assert_eq!(logged(&mut state, start + SECOND / 2, Author::Handler, 50, 100), 5);
        assert_eq!(logged(&mut state, start + BURST * 2, Author::Handler, 1_000, 200), 150);
        assert_eq!(state.dropped.lines, 700 + 45 + 850);
    }

    #[test]
    fn a_handlers_flood_leaves_room_for_the_hosts_lines() {
        let (mut state, start) = (State::default(), Instant::now());
        logged(&mut state, start, Author::Handler, 1_000, 100);
        assert_eq!(logged(&mut state, start, Author::Host, 1_000, 100), 300);
    }

    #[test]
    fn every_dropped_line_is_reported_at_intervals() {
        let (mut state, start) = (State::default(), Instant::now());
        logged(&mut state, start, Author::Handler, 320, 100);
        assert_eq!(state.take_report(start), Some(Dropped { lines: 20, bytes: 2_000 }));
        logged(&mut state, start, Author::Handler, 30, 100);
        assert_eq!(state.take_report(start + REPORT_INTERVAL / 2), None);
        let dropped = Some(Dropped { lines: 30, bytes: 3_000 });
        assert_eq!(state.take_report(start + REPORT_INTERVAL), dropped);
        assert_eq!(state.take_report(start + REPORT_INTERVAL * 2), None);
    }
}

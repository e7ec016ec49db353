//! Limits how much a tenant's handlers may log. Lines above the limit are dropped and counted; no
//! call fails.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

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

/// The limiter of one tenant, for the lines of all its calls.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter(Mutex<LogAllowance>);

#[derive(Debug, Default)]
struct LogAllowance {
    /// A token bucket, stored as the time at which it will be full again.
    full_at: Option<Instant>,
    dropped: Dropped,
    reported_at: Option<Instant>,
}

/// Lines that were dropped since the last report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Dropped {
    lines: u64,
    bytes: u64,
}

impl LogLimiter {
    /// Whether a line with this much text may be logged now. `rate` is in bytes per second.
    pub(crate) fn allows(
        &self,
        tenant: &str,
        rate: u64,
        author: Author,
        text_bytes: usize,
    ) -> bool {
        let now = Instant::now();
        let mut state = self.0.lock();
        let allowed = state.take(now, rate, author, text_bytes as u64 + FIELDS_BYTES);
        let dropped = if allowed { None } else { state.take_report(now) };
        drop(state);
        report(tenant, dropped);
        allowed
    }

    /// Whether a whole burst is allowed again, and all dropped lines were reported.
    pub(crate) fn is_settled(&self, now: Instant) -> bool {
        let state = self.0.lock();
        state.full_at.is_none_or(|time| time <= now) && state.dropped.lines == 0
    }

    /// Logs how many lines were dropped since the last report. Call this regularly. `allows`
    /// reports only when it drops another line, so it misses the last lines of a flood.
    pub(crate) fn report(&self, tenant: &str) {
        let dropped = self.0.lock().take_report(Instant::now());
        report(tenant, dropped);
    }
}

fn report(tenant: &str, dropped: Option<Dropped>) {
    let Some(Dropped { lines, bytes }) = dropped else { return };
    tracing::warn!(tenant, lines, bytes, limit = "log_rate", "log lines dropped");
}

impl LogAllowance {
    fn take(&mut self, now: Instant, rate: u64, author: Author, bytes: u64) -> bool {
        let burst = match author {
            Author::Handler => BURST,
            // The host's lines get a larger burst, so that a handler's lines never crowd them out.
            Author::Host => BURST * 2,
        };

        let cost = Duration::from_nanos(bytes.saturating_mul(1_000_000_000) / rate.max(1));
        let full_at = self.full_at.map_or(now, |full_at| full_at.max(now)) + cost;
        if full_at > now + burst {
            self.dropped.lines += 1;
            self.dropped.bytes += bytes;
            return false;
        }

        self.full_at = Some(full_at);
        true
    }

    /// The dropped lines, if it is time to report them.
    fn take_report(&mut self, now: Instant) -> Option<Dropped> {
        let since = self.reported_at.map(|reported_at| now.saturating_duration_since(reported_at));
        if self.dropped.lines == 0 || since.is_some_and(|since| since < REPORT_INTERVAL) {
            return None;
        }
        self.reported_at = Some(now);
        Some(std::mem::take(&mut self.dropped))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// How many of `lines` lines are logged at 1000 bytes per second.
    fn count_allowed(
        state: &mut LogAllowance,
        now: Instant,
        author: Author,
        lines: u64,
        bytes: u64,
    ) -> usize {
        let mut taken = 0;
        for _ in 0..lines {
            if state.take(now, 1_000, author, bytes) {
                taken += 1;
            }
        }
        taken
    }

    #[test]
    fn the_rate_applies_after_a_burst() {
        let (mut state, start) = (LogAllowance::default(), Instant::now());
        assert_eq!(count_allowed(&mut state, start, Author::Handler, 1_000, 100), 300);
        assert_eq!(count_allowed(&mut state, start + SECOND / 2, Author::Handler, 50, 100), 5);
        assert_eq!(count_allowed(&mut state, start + BURST * 2, Author::Handler, 1_000, 200), 150);
        assert_eq!(state.dropped.lines, 700 + 45 + 850);
    }

    #[test]
    fn a_handlers_flood_leaves_room_for_the_hosts_lines() {
        let (mut state, start) = (LogAllowance::default(), Instant::now());
        count_allowed(&mut state, start, Author::Handler, 1_000, 100);
        assert_eq!(count_allowed(&mut state, start, Author::Host, 1_000, 100), 300);
    }

    #[test]
    fn every_dropped_line_is_reported_at_intervals() {
        let (mut state, start) = (LogAllowance::default(), Instant::now());
        count_allowed(&mut state, start, Author::Handler, 320, 100);
        assert_eq!(state.take_report(start), Some(Dropped { lines: 20, bytes: 2_000 }));
        count_allowed(&mut state, start, Author::Handler, 30, 100);
        assert_eq!(state.take_report(start + REPORT_INTERVAL / 2), None);
        let dropped = Some(Dropped { lines: 30, bytes: 3_000 });
        assert_eq!(state.take_report(start + REPORT_INTERVAL), dropped);
        assert_eq!(state.take_report(start + REPORT_INTERVAL * 2), None);
    }
}

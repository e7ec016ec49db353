//! Decides when a pass stops receiving. That takes a timer, because most brokers never say that a
//! queue is empty.
//!
//! A pass is *idle* if no receive has made progress for a while. It then stops, unless dead letters
//! are overdue. For those, it waits longer.

use std::time::Duration;

use tokio::time::Instant;

/// A pass becomes idle after at least this long without progress. Messages that were rejected after
/// the job's start don't count as progress, so a steady stream of them can't keep the pass going.
const MIN_IDLE_TIME: Duration = Duration::from_secs(2);
/// How long a pass waits for overdue dead letters. Some brokers need several seconds to deliver a
/// released message again.
const OVERDUE_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) struct IdleTimer {
    idle_time: Duration,
    last_progress: Instant,
    old_leases_end: Instant,
}

impl IdleTimer {
    /// Starts the timer. `max_silence` is how long the broker may deliver nothing although it has
    /// messages. `old_lease` is how long messages may stay hidden because an earlier pass leased
    /// them and didn't release them.
    pub(super) fn new(now: Instant, max_silence: Duration, old_lease: Duration) -> Self {
        Self {
            idle_time: max_silence.max(MIN_IDLE_TIME),
            last_progress: now,
            old_leases_end: now + old_lease,
        }
    }

    pub(super) fn reset(&mut self, now: Instant) {
        self.last_progress = now;
    }

    /// Whether the broker has had enough time to deliver each available message.
    pub(super) fn is_idle(&self, now: Instant) -> bool {
        now >= self.last_progress + self.idle_time
    }

    /// Whether the messages that an earlier pass didn't release are available again.
    pub(super) fn are_old_leases_over(&self, now: Instant) -> bool {
        now >= self.old_leases_end
    }

    /// How much longer an idle pass waits for overdue dead letters.
    pub(super) fn wait_for_overdue(&self, now: Instant) -> Duration {
        let end = self.last_progress.max(self.old_leases_end) + OVERDUE_TIMEOUT;
        end.saturating_duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_outwaits_the_silence_of_its_broker_and_old_leases() {
        let start = Instant::now();
        let seconds = Duration::from_secs;

        // The numbers are seconds. `progress` and `now` count from the start of the pass.
        for (max_silence, old_lease, progress, now, is_idle, wait) in [
            (0, 0, 0, 1, false, 14),
            (0, 0, 0, 2, true, 13),
            (10, 0, 0, 9, false, 6),
            (10, 0, 5, 14, false, 6),
            (10, 0, 5, 15, true, 5),
            (2, 0, 0, 16, true, 0),
            (2, 60, 0, 16, true, 59),
            (2, 60, 70, 80, true, 5),
        ] {
            let mut timer = IdleTimer::new(start, seconds(max_silence), seconds(old_lease));
            timer.reset(start + seconds(progress));

            let at = start + seconds(now);
            let actual = (timer.is_idle(at), timer.wait_for_overdue(at).as_secs());
            assert_eq!(actual, (is_idle, wait), "{max_silence} {old_lease} {progress} {now}");
        }
    }
}

//! Adds up the turns since the limit was last judged, and compares their averages with the base.

use std::time::Duration;

use super::{HeldBy, Turn};

/// A round has at least this many turns, and as many as the limit.
const MIN_TURNS: usize = 32;
/// If turns vary, a round goes on until their average has this relative standard error, or until it
/// has `ENOUGH_TURNS`.
const MAX_ERROR: f64 = 0.08;
const ENOUGH_TURNS: usize = 400;

/// Added to both sides of a comparison, because a busy machine varies by this much.
const NOISE: Duration = Duration::from_millis(5);
/// A round that takes less than this share of the base is no accident.
const MUCH_FASTER: f64 = 0.7;

/// A round may have this many failures, plus twice the base's share, up to the maximum.
const TOLERATED_FAILURES: f64 = 8.0;
const MAX_FAILURE_SHARE: f64 = 0.1;

#[derive(Debug, Default)]
pub(super) struct Round {
    started_at: Duration,
    /// The averages count only after this many more turns that were requested in this round. Earlier
    /// ones have run under another limit, or have had to start an instance or a connection.
    warm_up: usize,
    /// The end of the warm-up.
    warm_at: Duration,
    all: Sums,
    warm: Sums,
}

#[derive(Debug, Default)]
struct Sums {
    turns: usize,
    with_backlog: usize,
    failures: usize,
    duration: Duration,
    squared_seconds: f64,
    waited: Duration,
    call: Duration,
}

/// The result of a round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Averages {
    pub(super) duration: Duration,
    waited: Duration,
    call: Duration,
    failure_share: f64,
    turns: usize,
    /// Whether most turns had a backlog.
    pub(super) has_backlog: bool,
    /// The number of messages in progress.
    pub(super) in_use: f64,
    /// The number of calls that waited for a processor or an instance.
    pub(super) waiting: f64,
}

impl Round {
    pub(super) fn new(now: Duration, warm_up: usize) -> Self {
        Self { started_at: now, warm_up, warm_at: now, ..Self::default() }
    }

    pub(super) fn add(&mut self, turn: &Turn, has_failed: bool, now: Duration) {
        self.all.add(turn, has_failed);
        if self.warm_up == 0 {
            self.warm.add(turn, has_failed);
        } else if turn.requested_at >= self.started_at {
            (self.warm_up, self.warm_at) = (self.warm_up - 1, now);
        }
    }

    pub(super) fn age(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started_at)
    }

    /// The average number of messages in progress, as far as their turns have ended.
    pub(super) fn in_use(&self, now: Duration) -> f64 {
        self.all.duration.div_duration_f64(self.age(now).max(NOISE))
    }

    /// Whether more turns have failed than would without a higher limit.
    pub(super) fn has_unusual_failures(&self, base: Option<&Averages>) -> bool {
        let share = base.map_or(MAX_FAILURE_SHARE, |base| base.failure_share * 2.0);
        let usual = self.all.turns as f64 * share.min(MAX_FAILURE_SHARE);
        self.all.failures as f64 > usual + TOLERATED_FAILURES
    }

    /// `None` until the round is long enough.
    pub(super) fn averages(
        &self,
        limit: usize,
        min_time: Duration,
        now: Duration,
    ) -> Option<Averages> {
        let (sums, time) = (&self.warm, now.saturating_sub(self.warm_at));
        if sums.turns < limit.max(MIN_TURNS) || time < min_time || !sums.is_precise() {
            return None;
        }

        let turns = sums.turns as f64;
        Some(Averages {
            duration: sums.duration.div_f64(turns),
            waited: sums.waited.div_f64(turns),
            call: sums.call.div_f64(turns),
            // A short round without a failure doesn't show that there are none.
            failure_share: (sums.failures + 1) as f64 / turns,
            turns: sums.turns,
            has_backlog: sums.with_backlog * 2 > sums.turns,
            in_use: sums.duration.div_duration_f64(time),
            waiting: sums.waited.div_duration_f64(time),
        })
    }
}

impl Sums {
    fn add(&mut self, turn: &Turn, has_failed: bool) {
        self.turns += 1;
        self.with_backlog += usize::from(turn.has_backlog);
        self.failures += usize::from(has_failed);
        self.duration += turn.duration;
        self.squared_seconds += turn.duration.as_secs_f64().powi(2);
        // A worker reports these times, and may be compromised.
        self.waited += turn.waited.min(turn.duration);
        self.call += turn.call.min(turn.duration);
    }

    fn is_precise(&self) -> bool {
        let turns = self.turns as f64;
        let mean = self.duration.as_secs_f64() / turns;
        let variance = self.squared_seconds / turns - mean.powi(2);
        self.turns >= ENOUGH_TURNS || variance / turns <= (mean * MAX_ERROR).powi(2)
    }
}

impl Averages {
    /// These averages, with the shorter times of both.
    pub(super) fn or_faster(self, other: &Self) -> Self {
        Self {
            duration: self.duration.min(other.duration),
            call: self.call.min(other.call),
            ..self
        }
    }

    /// How long these turns and their warm-up take at this limit, without idle time between them.
    pub(super) fn time_at(&self, limit: usize) -> Duration {
        self.duration.mul_f64(self.turns as f64 / limit as f64 + 1.0)
    }

    /// Whether the base is out of date, for example because a server's cache is warm now.
    pub(super) fn is_much_faster_than(&self, base: &Self) -> bool {
        let is_faster = |now: Duration, base: Duration| now + NOISE < base.mul_f64(MUCH_FASTER);
        is_faster(self.duration, base.duration) || is_faster(self.call, base.call)
    }

    /// The factor by which this round is slower than the base, and the likely cause.
    ///
    /// The calls are also compared alone, because a distant broker could hide a server that gets
    /// slow. They may slow down twice as much as a whole turn.
    pub(super) fn compare_with(&self, base: &Self) -> (f64, HeldBy) {
        let ratio = |now: Duration, base: Duration, extra: Duration| {
            (now + extra).div_duration_f64(base + extra)
        };
        let of_turns = ratio(self.duration, base.duration, NOISE);
        let of_calls = ratio(self.call, base.call, base.call.max(NOISE));

        let more_waiting = self.waited.saturating_sub(base.waited);
        let is_mostly_waiting = more_waiting * 2 > self.duration.saturating_sub(base.duration);
        let cause = if is_mostly_waiting { HeldBy::Processors } else { HeldBy::SlowerCalls };
        (of_turns.max(of_calls), cause)
    }
}

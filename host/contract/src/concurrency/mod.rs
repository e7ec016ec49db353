//! The rule by which a subscription without `concurrency` finds its own (C-22).
//!
//! The rule sees each message's [`Turn`], and judges them in *rounds*. It first measures turns at
//! [`START`], and calls their averages the *base*. The limit then grows until turns get slower than
//! the base. `docs/adr/0133-concurrency.md` has the reasons.

mod round;
#[cfg(test)]
mod simulation;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use self::round::{Averages, Round};

/// The first limit, and the lowest.
pub const START: usize = 16;

/// The limit grows while turns are slower than the base by less than this factor.
const GROW_BELOW: f64 = 1.2;
/// The limit shrinks if turns are slower than the base by more than this factor.
const SHRINK_ABOVE: f64 = 1.4;
/// The limit grows by this share at first. Each further step in a row is twice as large.
const MIN_STEP: f64 = 1.0 / 16.0;
const MAX_STEP: f64 = 1.0;

const MIN_ROUND: Duration = Duration::from_millis(100);
const MIN_MEASUREMENT: Duration = Duration::from_millis(400);
/// The base is measured again at multiples of this time on the wall clock. So all hosts relieve a
/// shared server at the same moment, and see its delay when idle.
const MEASUREMENT_PERIOD: Duration = Duration::from_secs(30);
/// The period doubles until it is this many times as long as a measurement.
const MIN_PERIOD_FACTOR: u32 = 10;
/// Any other base may include the load of other hosts, so it is checked within this part of a period.
const CHECK_DIVISOR: u32 = 6;
/// A round without enough messages ends after this time, plus two turns.
const MAX_QUIET_ROUND: Duration = Duration::from_secs(10);

/// After [`Trouble`], the limit stays lower for this long. The time doubles whenever growing has the
/// same result again.
const MIN_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_mins(1);

/// One message's time in the host, from its arrival until the broker has confirmed its settlement.
#[derive(Debug, Clone, Copy, Default)]
pub struct Turn {
    /// When the host asked the broker for the message.
    pub requested_at: Duration,
    /// Whether the broker immediately filled that request, and few slots were left.
    pub has_backlog: bool,
    /// The length of the turn.
    pub duration: Duration,
    /// The part in which its calls waited for a processor or an instance.
    pub waited: Duration,
    /// The part in which its calls ran, waited for their servers, committed and published.
    pub call: Duration,
    /// Whether a call or one of its requests has failed, or a handler has deferred the message.
    pub has_failed: bool,
}

/// A sign that a handler's servers may be overloaded. The later one is worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Trouble {
    /// A request or a call has failed, or the handler has deferred its message.
    Failure,
    /// A server has answered 429, or the handler has asked for a hold.
    Throttling,
}

/// Why the limit doesn't grow, although there may be a backlog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeldBy {
    /// A limit in the configuration allows no more.
    Limit,
    /// Calls wait for `messages_rate`.
    Rate,
    /// Calls wait for a processor, an instance, or the memory for one.
    Processors,
    /// Turns have got slower for another reason.
    SlowerCalls,
    /// The handler's servers may be overloaded.
    Trouble(Trouble),
}

/// What the status shows of a [`Rule`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundConcurrency {
    /// The limit, apart from measurements.
    pub limit: usize,
    /// `None` if it still grows, or has no need to.
    pub held_by: Option<HeldBy>,
}

/// The state of one subscription on one host. All points in time count from the Unix epoch.
#[derive(Debug)]
pub struct Rule {
    found: FoundConcurrency,
    step: f64,
    base: Option<Averages>,
    /// Whether the base comes from a moment at which all hosts measure.
    is_base_checked: bool,
    is_measuring: bool,
    round: Round,
    /// Calls and messages from before this time say nothing about the lower limit.
    lowered_at: Duration,
    backoff: Option<Backoff>,
    /// Whether the base has restricted the limit since it was measured. If not, measuring again
    /// would only delay messages.
    needs_measurement: bool,
    next_measurement: Duration,
    measurement_period: Duration,
}

/// A lower maximum after trouble.
#[derive(Debug, Clone, Copy)]
struct Backoff {
    cause: Trouble,
    max: usize,
    length: Duration,
    until: Duration,
}

impl Rule {
    /// Starts at [`START`].
    #[must_use]
    pub fn new(now: Duration) -> Self {
        Self {
            found: FoundConcurrency { limit: START, held_by: None },
            step: MAX_STEP,
            base: None,
            is_base_checked: false,
            is_measuring: true,
            round: Round::new(now, START),
            lowered_at: now,
            backoff: None,
            needs_measurement: false,
            next_measurement: now,
            measurement_period: MEASUREMENT_PERIOD,
        }
    }

    /// How many messages may be in progress now.
    #[must_use]
    pub fn limit(&self) -> usize {
        if self.is_measuring { START } else { self.found.limit }
    }

    /// The result so far.
    #[must_use]
    pub fn found(&self) -> FoundConcurrency {
        self.found
    }

    /// Takes a turn that has ended. `max` is the highest limit that the configuration allows.
    pub fn record(&mut self, turn: &Turn, max: usize, now: Duration) {
        self.round.add(turn, turn.has_failed && turn.requested_at >= self.lowered_at, now);

        let min_time = if self.is_measuring { MIN_MEASUREMENT } else { MIN_ROUND };
        if self.round.has_unusual_failures(self.base.as_ref()) {
            self.back_off(Trouble::Failure, Duration::ZERO, now);
        } else if let Some(averages) = self.round.averages(self.limit(), min_time, now) {
            self.end_round(averages, max.max(START), now);
        }

        if self.found.limit > max.max(START) {
            self.set_limit(max, Some(HeldBy::Limit), now);
        }
        self.pass_time(now);
    }

    /// Takes a call that got a 429, or asked for this hold. It can't wait for the end of its turn,
    /// because a held message stays in the host, and gets another call.
    pub fn record_throttling(&mut self, started_at: Duration, hold: Duration, now: Duration) {
        if started_at >= self.lowered_at {
            self.back_off(Trouble::Throttling, hold, now);
        }
    }

    /// Lowers a limit that is hardly used, and starts the measurements. Call it before each receive.
    pub fn pass_time(&mut self, now: Duration) {
        let turn = self.base.map_or(Duration::ZERO, |base| base.duration);
        let in_use = self.round.in_use(now);
        if self.round.age(now) > MAX_QUIET_ROUND + 2 * turn && self.is_hardly_used(in_use) {
            self.shrink_to_use(in_use, now);
        }

        if now >= self.next_measurement {
            self.plan_measurement(now);
            if std::mem::take(&mut self.needs_measurement) && !self.is_measuring {
                self.is_measuring = true;
                self.round = Round::new(now, START);
                self.lowered_at = now;
            }
        }
    }

    fn end_round(&mut self, round: Averages, max: usize, now: Duration) {
        let is_needed = round.has_backlog || round.in_use * 2.0 >= self.limit() as f64;
        if !is_needed && (self.is_measuring || self.is_hardly_used(round.in_use)) {
            return self.shrink_to_use(round.in_use, now);
        }

        let limit = self.found.limit;
        let (Some(mut base), false) = (self.base, self.is_measuring) else {
            return self.end_measurement(round, max, now);
        };
        if round.is_much_faster_than(&base) {
            base = base.or_faster(&round);
            (self.base, self.is_base_checked) = (Some(base), false);
            self.plan_measurement(now);
        }
        let (slowdown, cause) = round.compare_with(&base);
        self.needs_measurement |= slowdown >= GROW_BELOW;

        if slowdown > SHRINK_ABOVE {
            self.set_limit(scale(limit, (GROW_BELOW / slowdown).max(0.5)), Some(cause), now);
        } else if slowdown >= GROW_BELOW {
            self.set_limit(limit, Some(cause), now);
        } else if is_needed {
            self.grow(&round, max, now);
        } else {
            self.set_limit(limit, None, now);
        }
    }

    fn end_measurement(&mut self, round: Averages, max: usize, now: Duration) {
        self.measurement_period = MEASUREMENT_PERIOD;
        while self.measurement_period < round.time_at(START) * MIN_PERIOD_FACTOR {
            self.measurement_period *= 2;
        }

        let earlier = self.base.replace(round);
        if let Some(earlier) = earlier
            && !self.is_base_checked
        {
            self.base = Some(round.or_faster(&earlier));
        }
        (self.is_base_checked, self.is_measuring) = (earlier.is_some(), false);
        self.plan_measurement(now);

        if self.found.limit == START {
            self.grow(&round, max, now);
        } else {
            self.round = Round::new(now, self.found.limit);
        }
    }

    fn plan_measurement(&mut self, now: Duration) {
        let divisor = if self.is_base_checked { 1 } else { CHECK_DIVISOR };
        let seconds = (self.measurement_period / divisor).as_secs();
        self.next_measurement = Duration::from_secs((now.as_secs() / seconds + 1) * seconds);
    }

    fn grow(&mut self, round: &Averages, max: usize, now: Duration) {
        let FoundConcurrency { limit, held_by } = self.found;
        let (max, cause) = match self.backoff {
            Some(it) if now < it.until && it.max < max => (it.max, HeldBy::Trouble(it.cause)),
            Some(_) | None => (max, HeldBy::Limit),
        };

        if limit >= max {
            self.set_limit(limit, Some(cause), now);
        } else if round.waiting * 2.0 > limit as f64 {
            self.set_limit(limit, Some(HeldBy::Processors), now);
        } else {
            let (step, higher) = (self.step, scale(limit, 1.0 + self.step).clamp(limit + 1, max));
            // The small steps only test whether the earlier reason still holds.
            self.set_limit(higher, if step < MAX_STEP { held_by } else { None }, now);
            self.step = MAX_STEP.min(step * 2.0);
        }
    }

    fn back_off(&mut self, cause: Trouble, hold: Duration, now: Duration) {
        let length = match self.backoff {
            Some(last) if self.found.limit > last.max && now < last.until + MAX_BACKOFF => {
                MAX_BACKOFF.min(last.length * 2)
            }
            Some(last) if now < last.until => last.length,
            Some(_) | None => MIN_BACKOFF,
        };
        // A hold stops all calls, so growing may cause holds only for a tenth of the time.
        let until = now + length.max(hold * 10);

        self.set_limit(scale(self.found.limit, 0.75), Some(HeldBy::Trouble(cause)), now);
        let until = self.backoff.map_or(until, |last| until.max(last.until));
        self.backoff = Some(Backoff { cause, max: self.found.limit, length, until });
        self.lowered_at = now;
        self.needs_measurement |= cause == Trouble::Failure;
    }

    fn is_hardly_used(&self, in_use: f64) -> bool {
        in_use * 4.0 < self.limit() as f64
    }

    /// Leaves room for three times the messages in progress, so that the next backlog doesn't reach
    /// the handler's servers all at once. Back at the start, the base is measured again.
    fn shrink_to_use(&mut self, in_use: f64, now: Duration) {
        let limit = if self.is_measuring { START } else { scale(3, in_use) };
        self.set_limit(limit, None, now);
        if self.found.limit == START {
            *self = Self { backoff: self.backoff, ..Self::new(now) };
        }
    }

    /// Also starts a new round.
    fn set_limit(&mut self, limit: usize, held_by: Option<HeldBy>, now: Duration) {
        let before = self.limit();
        self.found = FoundConcurrency { limit: limit.max(START), held_by };
        // A limit in the configuration says nothing about the servers.
        if held_by != Some(HeldBy::Limit) {
            self.step = MIN_STEP;
        }

        let warm_up = if self.limit() == before { 0 } else { self.limit() };
        self.round = Round::new(now, warm_up);
    }
}

fn scale(number: usize, factor: f64) -> usize {
    (number as f64 * factor) as usize
}

//! The settings for retries and rejections.

use std::fmt;
use std::time::Duration;

use crate::{Count, FaultKind, Reason};

/// `max_deliveries`: the maximum number of deliveries, including the first. If the last one is
/// deferred, the message is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Budget {
    /// `-1`, the default: no maximum.
    #[default]
    Unlimited,
    /// 1 or more.
    Deliveries(u32),
    /// The number is 0 or less than −1, which is probably a mistake. The first deferral rejects the
    /// message, and `pumphouse check` warns about the setting (C-5, F-1).
    Suspicious(i64),
}

impl Budget {
    /// Converts the configured number.
    #[must_use]
    pub fn from_configured(number: i64) -> Self {
        match number {
            -1 => Self::Unlimited,
            n if n >= 1 => Self::Deliveries(u32::try_from(n).unwrap_or(u32::MAX)),
            n => Self::Suspicious(n),
        }
    }

    /// Whether a deferral rejects a message that has had `count` earlier deliveries. That is the
    /// case from the last delivery that `max_deliveries` allows (C-4, C-5).
    #[must_use]
    pub fn is_spent_by(self, count: Count) -> bool {
        match self {
            Self::Unlimited => false,
            Self::Deliveries(max) => count.deliveries() >= max,
            Self::Suspicious(_) => true,
        }
    }

    /// Whether the message has been delivered more often than `max_deliveries` allows.
    ///
    /// The last allowed delivery should have ended in an ack or a rejection. So an earlier delivery
    /// must have been cut short, perhaps because the message crashed the host (C-17).
    #[must_use]
    pub fn is_exceeded_by(self, count: Count) -> bool {
        matches!(self, Self::Deliveries(max) if count.0 >= max)
    }
}

impl fmt::Display for Budget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unlimited => f.write_str("none"),
            Self::Deliveries(max) => write!(f, "{max}"),
            Self::Suspicious(number) => write!(f, "{number}"),
        }
    }
}

/// How delays are randomized, so that messages that failed together don't return together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Jitter {
    /// Half of the delay, and a random part of the other half.
    Equal,
    /// A random part of the delay.
    Full,
    /// Always the whole delay.
    None,
}

/// A random number between 0 and 1, for jitter.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct JitterSample(pub(crate) f64);

impl JitterSample {
    /// Clamps the number to the range from 0 to 1.
    #[must_use]
    pub fn new(number: f64) -> Self {
        Self(if number.is_finite() { number.clamp(0.0, 1.0) } else { 1.0 })
    }
}

/// The delay after a deferral, if the handler doesn't choose one (S-2).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    /// The delay after the first delivery. It doubles with each further one.
    pub base: Duration,
    /// The maximum delay.
    pub max: Duration,
    /// How the delay is randomized.
    pub jitter: Jitter,
}

impl Default for Backoff {
    fn default() -> Self {
        Self { base: Duration::from_secs(1), max: Duration::from_secs(60), jitter: Jitter::Equal }
    }
}

impl Backoff {
    /// The delay after the delivery with this count: `base`, doubled for each earlier delivery, but
    /// at most `max`.
    #[must_use]
    pub fn after(&self, count: Count, jitter: JitterSample) -> Duration {
        let factor = 1u32.checked_shl(count.0.min(31)).unwrap_or(u32::MAX);
        self.randomize(self.base.saturating_mul(factor), jitter)
    }

    /// The total time that a message waits in its first `delays` retries, without jitter.
    #[must_use]
    pub fn total(&self, delays: u32) -> Duration {
        let delay = |count: u32| self.base.saturating_mul(1 << count).min(self.max);
        let growing = (0..delays.min(31)).map(delay).fold(Duration::ZERO, Duration::saturating_add);

        growing.saturating_add(delay(31).saturating_mul(delays.saturating_sub(31)))
    }

    /// Like `after`, but computes the delay from the message's age, for brokers that don't count
    /// deliveries. The delay is the age plus `base`, which has the same effect as doubling: after
    /// delays of 1, 2 and 4 s, the age is about 7 s, so the next delay is 8 s.
    #[must_use]
    pub fn after_age(&self, age: Duration, jitter: JitterSample) -> Duration {
        if self.base.is_zero() {
            return Duration::ZERO;
        }
        self.randomize(age.saturating_add(self.base), jitter)
    }

    /// The delay before the next request to a broker, after this many failures in a row. `random`
    /// is between 0 and 1.
    #[must_use]
    pub fn reconnect_delay(&self, failures: u32, random: f64) -> Duration {
        self.after(Count(failures), JitterSample::new(random))
    }

    fn randomize(&self, delay: Duration, jitter: JitterSample) -> Duration {
        let delay = delay.min(self.max);
        match self.jitter {
            Jitter::None => delay,
            Jitter::Equal => delay.mul_f64(0.5 + jitter.0 / 2.0),
            Jitter::Full => delay.mul_f64(jitter.0),
        }
    }
}

/// What happens to a message after a fault.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum OnFault {
    /// It's deferred, until `max_deliveries` or `retry.window` is reached.
    #[default]
    Defer,
    /// It's rejected as `delivery-error`.
    Reject,
    /// It's rejected after these kinds of fault, and deferred after the others.
    RejectOnly(Vec<FaultKind>),
}

impl OnFault {
    pub(crate) fn rejects(&self, kind: FaultKind) -> bool {
        match self {
            Self::Defer => false,
            Self::Reject => true,
            Self::RejectOnly(kinds) => kinds.contains(&kind),
        }
    }
}

/// The settings that [`decide`](crate::decide()) applies.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Policy {
    /// `max_deliveries`.
    pub budget: Budget,
    /// `retry.backoff`, `retry.max_backoff`, `retry.jitter`.
    pub backoff: Backoff,
    /// `retry.window`: after this time, a deferral becomes a `delivery-error` (S-3).
    pub window: Option<Duration>,
    /// `on_fault`.
    pub on_fault: OnFault,
}

/// One of a subscription's two rejection destinations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Destination {
    /// `dead_letter`.
    DeadLetter,
    /// `invalid_message`.
    InvalidMessage,
}

impl Destination {
    /// The name in metrics and logs.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::DeadLetter => "dead_letter",
            Self::InvalidMessage => "invalid_message",
        }
    }
}

/// Which rejection destinations are configured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Destinations {
    /// Whether `dead_letter` is.
    pub dead_letter: bool,
    /// Whether `invalid_message` is.
    pub invalid_message: bool,
}

impl Destinations {
    /// The destination for a reason, or `None` if the message is discarded (C-10, C-12). Without
    /// `invalid_message`, `dead_letter` gets all rejected messages. But without `dead_letter`,
    /// `invalid_message` still gets only the `Unacceptable` ones.
    #[must_use]
    pub fn choose(self, reason: Reason) -> Option<Destination> {
        let dead_letter = self.dead_letter.then_some(Destination::DeadLetter);
        match reason {
            Reason::Unacceptable if self.invalid_message => Some(Destination::InvalidMessage),
            Reason::Unacceptable | Reason::DeliveryError | Reason::None => dead_letter,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: fn(u64) -> Duration = Duration::from_millis;

    /// Each row has `max_deliveries`, the count, and whether a deferral rejects. With 0 or less
    /// than −1, the first deferral already does (C-5).
    #[test]
    fn c_4_the_last_delivery_spends_the_budget() {
        let table: &[(i64, u32, bool)] = &[
            (-1, 0, false),
            (-1, u32::MAX, false),
            (1, 0, true),
            (2, 0, false),
            (2, 1, true),
            (3, 1, false),
            (3, 2, true),
            (3, 9, true),
            (0, 0, true),
            (-2, 0, true),
            (i64::MAX, 7, false),
        ];
        for (configured, count, spent) in table {
            let budget = Budget::from_configured(*configured);
            assert_eq!(budget.is_spent_by(Count(*count)), *spent, "R {configured}, c {count}");
        }
    }

    #[test]
    fn c_17_a_count_beyond_the_budget_shows_deliveries_without_an_outcome() {
        for (configured, count, exceeded) in [
            (1, 0, false),
            (1, 1, true),
            (3, 2, false),
            (3, 3, true),
            (-1, 99, false),
            (0, 99, false),
        ] {
            let budget = Budget::from_configured(configured);
            assert_eq!(budget.is_exceeded_by(Count(count)), exceeded, "R {configured}, c {count}");
        }
    }

    #[test]
    fn s_2_backoff_doubles_up_to_its_maximum() {
        let backoff = Backoff { base: MS(1000), max: MS(60_000), jitter: Jitter::None };
        for (count, delay) in
            [(0, 1000), (1, 2000), (5, 32_000), (6, 60_000), (40, 60_000), (u32::MAX, 60_000)]
        {
            assert_eq!(
                backoff.after(Count(count), JitterSample::new(0.3)),
                MS(delay),
                "count {count}"
            );
        }
        for (age, delay) in [(0, 1000), (1000, 2000), (31_000, 32_000), (900_000, 60_000)] {
            assert_eq!(backoff.after_age(MS(age), JitterSample::new(0.3)), MS(delay), "age {age}");
        }
    }

    #[test]
    fn full_jitter_takes_a_random_part_of_the_delay() {
        let backoff = Backoff { base: MS(1000), max: MS(60_000), jitter: Jitter::Full };
        assert_eq!(backoff.after(Count(1), JitterSample::new(0.0)), Duration::ZERO);
        assert_eq!(backoff.after(Count(1), JitterSample::new(0.5)), MS(1000));
    }

    #[test]
    fn without_backoff_there_is_never_a_delay() {
        let backoff = Backoff { base: Duration::ZERO, max: MS(60_000), jitter: Jitter::None };
        assert_eq!(backoff.after(Count(9), JitterSample::new(0.9)), Duration::ZERO);
        assert_eq!(backoff.after_age(MS(90_000), JitterSample::new(0.9)), Duration::ZERO);
    }

    #[test]
    fn c_10_each_reason_has_one_destination() {
        use Destination::{DeadLetter, InvalidMessage};
        let table = [
            (true, true, Some(InvalidMessage), Some(DeadLetter)),
            (true, false, Some(DeadLetter), Some(DeadLetter)),
            (false, true, Some(InvalidMessage), None),
            (false, false, None, None),
        ];
        for (dead_letter, invalid_message, unacceptable, others) in table {
            let configured = Destinations { dead_letter, invalid_message };
            assert_eq!(configured.choose(Reason::Unacceptable), unacceptable);
            assert_eq!(configured.choose(Reason::DeliveryError), others);
            assert_eq!(configured.choose(Reason::None), others);
        }
    }
}

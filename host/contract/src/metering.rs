//! The part of a tenant's usage that the store keeps for bills, and that `limits.monthly` limits.
//! The code calls such a limit a *quota*.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use jiff::civil::Date;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallUsage, Timestamp};

const EPOCH: Date = Date::constant(1970, 1, 1);

/// What a tenant has used, or may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Metered {
    /// Calls that have ended, with an answer or a fault. A batch is one call.
    pub calls: u64,
    /// Processor time, in microseconds.
    pub cpu_micros: u64,
    /// The sum of [`CallUsage::requests`].
    pub requests: u64,
    /// The sum of [`CallUsage::sent_bytes`].
    pub sent_bytes: u64,
    /// The size of the bodies that destinations have confirmed.
    pub published_bytes: u64,
}

impl Metered {
    /// The quota of a tenant without `limits.monthly`.
    pub const UNLIMITED: Self = Self::from_array([u64::MAX; 5]);

    /// The keys of the fields below `limits`, in their order.
    pub const KEYS: [&str; 5] =
        ["monthly.calls", "monthly.cpu", "monthly.requests", "monthly.sent", "monthly.published"];

    /// What a call has sent over the network.
    #[must_use]
    pub fn traffic_of(usage: &CallUsage) -> Self {
        Self { requests: usage.requests, sent_bytes: usage.sent_bytes, ..Self::default() }
    }

    /// Takes the fields in their order.
    #[must_use]
    pub const fn from_array(values: [u64; 5]) -> Self {
        let [calls, cpu_micros, requests, sent_bytes, published_bytes] = values;
        Self { calls, cpu_micros, requests, sent_bytes, published_bytes }
    }

    /// The fields in their order.
    #[must_use]
    pub fn to_array(self) -> [u64; 5] {
        [self.calls, self.cpu_micros, self.requests, self.sent_bytes, self.published_bytes]
    }

    /// Adds each field of `other`.
    pub fn add(&mut self, other: Self) {
        let mut sums = self.to_array();
        for (sum, value) in sums.iter_mut().zip(other.to_array()) {
            *sum = sum.saturating_add(value);
        }
        *self = Self::from_array(sums);
    }

    /// The key below `limits` of the first part of `quota` that this usage has reached.
    #[must_use]
    pub fn reached(self, quota: Self) -> Option<&'static str> {
        let mut parts = self.to_array().into_iter().zip(quota.to_array()).zip(Self::KEYS);
        parts.find(|((used, max), _)| used >= max).map(|(_, key)| key)
    }

    /// The processor time.
    #[must_use]
    pub fn cpu(self) -> Duration {
        Duration::from_micros(self.cpu_micros)
    }
}

/// A duration in the unit of [`Metered::cpu_micros`].
#[must_use]
pub fn micros(time: Duration) -> u64 {
    time.as_micros().try_into().unwrap_or(u64::MAX)
}

/// A day in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(into = "String", try_from = "String")]
#[schema(value_type = String, format = Date, description = "A day in UTC, such as `2027-01-31`.")]
pub struct Day(Date);

impl Day {
    /// The day that contains this time.
    #[must_use]
    pub fn of(time: Timestamp) -> Self {
        let since_epoch = Duration::from_millis(time.0);
        Self(EPOCH.saturating_add(since_epoch))
    }

    /// Its midnight.
    #[must_use]
    pub fn start(self) -> Timestamp {
        Timestamp(self.0.duration_since(EPOCH).as_millis().try_into().unwrap_or_default())
    }

    /// From the first day of its month until the first of the next.
    #[must_use]
    pub fn month(self) -> Range<Self> {
        let last = self.0.last_of_month();
        Self(self.0.first_of_month())..Self(last.tomorrow().unwrap_or(last))
    }
}

/// `2027-01-31`. Such texts sort like their days.
impl fmt::Display for Day {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Day {
    type Err = &'static str;

    /// Refuses a time of day, because the result would silently ignore it.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let date = Date::strptime("%Y-%m-%d", text).ok().filter(|date| date.year() >= 1970);
        date.map(Self).ok_or("expected a day such as 2027-01-31")
    }
}

impl From<Day> for String {
    fn from(day: Day) -> Self {
        day.to_string()
    }
}

impl TryFrom<String> for Day {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_belongs_to_its_day_and_month_in_utc() {
        for (time, expected) in [
            ("2028-02-29T23:59:59.999Z", ["2028-02-29", "2028-02-01", "2028-03-01"]),
            ("2028-01-01T00:30:00+01:00", ["2027-12-31", "2027-12-01", "2028-01-01"]),
        ] {
            let day = Day::of(Timestamp::parse(time).unwrap());
            assert_eq!([day, day.month().start, day.month().end].map(String::from), expected);
        }
    }

    #[test]
    fn only_a_plain_day_is_read() {
        for text in ["", "2027-02-30", "2027-01", "27-01-31", "2027-01-31T12:00:00Z"] {
            assert!(text.parse::<Day>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_quota_is_used_up_when_any_part_is_reached() {
        let quota = Metered { requests: 3, ..Metered::UNLIMITED };
        let mut used = Metered::from_array([9, 9, 2, 9, 9]);
        assert_eq!(used.reached(quota), None);

        used.add(Metered { requests: 1, ..Metered::default() });
        assert_eq!(used.reached(quota), Some("monthly.requests"));
    }
}

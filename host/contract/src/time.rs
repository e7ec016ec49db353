//! Two clocks: one for ages and dates, one for leases and deadlines.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A time of the wall clock, in milliseconds since 1970-01-01T00:00:00Z.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(into = "String", try_from = "String")]
#[schema(value_type = String, format = DateTime, description = "A time in RFC 3339.")]
pub struct Timestamp(pub u64);

/// A time before 1970 becomes the start of that year.
impl From<SystemTime> for Timestamp {
    fn from(time: SystemTime) -> Self {
        let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        Self(since_epoch.as_millis().try_into().unwrap_or(u64::MAX))
    }
}

impl From<Timestamp> for String {
    fn from(at: Timestamp) -> Self {
        at.rfc3339()
    }
}

impl TryFrom<String> for Timestamp {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse_clamped(&text).ok_or("expected a time such as 2026-12-24T18:00:00Z")
    }
}

impl Timestamp {
    /// The time since `earlier`. Zero if the clock was set back.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(self.0.saturating_sub(earlier.0))
    }

    /// Reads a date in RFC 3339. `None` if it's invalid or before 1970.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        text.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok().map(Self)
    }

    /// Like [`parse`](Self::parse), but a valid date that is too early or too late becomes the
    /// nearest one that we can represent. For example, a date before 1970 becomes the start of
    /// 1970.
    #[must_use]
    pub fn parse_clamped(text: &str) -> Option<Self> {
        let at = text.parse::<jiff::Timestamp>().ok().or_else(|| {
            // Jiff refuses the last two days of the year 9999, so treat those as its maximum.
            let pieces = jiff::fmt::temporal::Pieces::parse(text).ok()?;
            let is_too_late = pieces.offset().is_some() && pieces.date().year() == 9999;
            is_too_late.then_some(jiff::Timestamp::MAX)
        })?;
        Some(Self(at.as_millisecond().try_into().unwrap_or(0)))
    }

    /// The date in RFC 3339, in UTC with milliseconds: `2026-11-30T02:50:14.123Z`.
    #[must_use]
    pub fn rfc3339(self) -> String {
        let millis = i64::try_from(self.0).unwrap_or(i64::MAX);
        let at = jiff::Timestamp::from_millisecond(millis).unwrap_or(jiff::Timestamp::MAX);
        format!("{at:.3}")
    }
}

/// A time of the monotonic clock, since an origin that the clock chose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Mono(pub Duration);

impl Mono {
    /// This time plus a duration.
    #[must_use]
    pub fn plus(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }

    /// The time since `earlier`. Zero if `earlier` is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// The clocks. All code gets the time from here, so that tests can replace it.
pub trait Clock: Send + Sync {
    /// For ages and expiry times. May jump.
    fn wall(&self) -> Timestamp;
    /// For leases and deadlines. Never jumps.
    fn mono(&self) -> Mono;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_rfc_3339_in_utc() {
        assert_eq!(Timestamp(1_796_007_014_123).rfc3339(), "2026-11-30T02:50:14.123Z");
        assert_eq!(Timestamp(0).rfc3339(), "1970-01-01T00:00:00.000Z");
        assert!(!Timestamp(u64::MAX).rfc3339().is_empty());
    }

    #[test]
    fn every_valid_date_can_be_clamped() {
        assert_eq!(Timestamp::parse_clamped("0001-01-01T00:00:00Z"), Some(Timestamp(0)));
        assert!(Timestamp::parse_clamped("9999-12-31T23:59:59Z") > Some(Timestamp(1 << 47)));
        assert_eq!(Timestamp::parse_clamped("9999-12-31"), None);
    }

    #[test]
    fn an_age_is_zero_if_the_clock_was_set_back() {
        assert_eq!(Timestamp(5).since(Timestamp(9)), Duration::ZERO);
        assert_eq!(
            Mono(Duration::from_secs(1)).since(Mono(Duration::from_secs(2))),
            Duration::ZERO
        );
    }
}

//! The store's clock, and times in columns.

use std::time::{Duration, SystemTime};

use pumphouse_contract::Timestamp;

pub(crate) fn now() -> Timestamp {
    after(Duration::ZERO)
}

/// The time at which this duration ends, if it starts now.
pub(crate) fn after(duration: Duration) -> Timestamp {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Timestamp(now.saturating_add(duration).as_millis().try_into().unwrap_or(u64::MAX))
}

/// Milliseconds as a signed integer. Later times become the latest possible one.
pub(crate) fn to_sql(at: Timestamp) -> i64 {
    i64::try_from(at.0).unwrap_or(i64::MAX)
}

pub(crate) fn from_sql(millis: i64) -> Timestamp {
    Timestamp(millis.unsigned_abs())
}

/// Microseconds since 1970. Waiting tenants and messages are sorted by their times, and
/// milliseconds would often be equal.
pub(crate) fn now_micros() -> i64 {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    now.as_micros().try_into().unwrap_or(i64::MAX)
}

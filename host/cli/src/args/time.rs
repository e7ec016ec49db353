//! Parses durations and times in arguments.

use std::time::Duration;

use pumphouse_config::parse_duration;
use pumphouse_contract::metering::Day;
use pumphouse_contract::{Clock, Timestamp};
use pumphouse_pump::SystemClock;

pub(super) fn duration(text: &str) -> Result<Duration, &'static str> {
    let duration =
        parse_duration(text).filter(|time| !time.is_zero() && *time <= Duration::from_hours(12));
    duration.ok_or("expected a duration from 1ms to 12h with a unit, for example 30s")
}

pub(super) fn time(text: &str) -> Result<Timestamp, &'static str> {
    let ago = parse_duration(text).map(|ago| u64::try_from(ago.as_millis()).unwrap_or(u64::MAX));
    let at = ago.map(|ago| Timestamp(SystemClock::new().wall().0.saturating_sub(ago)));
    at.or_else(|| Timestamp::parse(text))
        .or_else(|| text.parse().ok().map(Day::start))
        .ok_or("expected a duration such as 2h, a day such as 2026-12-24, or a time such as 2026-12-24T14:02:00Z")
}

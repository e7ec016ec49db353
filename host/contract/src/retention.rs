//! A source's *retention*: the time after which its broker deletes a message, handled or not.

use std::time::Duration;

/// A message may come back later than its delay says, because of a backlog, a restart or clocks
/// that disagree. So the host doesn't count on the last tenth of the retention, up to this long.
const MAX_MARGIN: Duration = Duration::from_hours(1);

/// For how much longer the host can count on the broker to deliver a message that was published
/// `age` ago (S-8).
#[must_use]
pub fn expires_in(retention: Duration, age: Duration) -> Duration {
    let margin = (retention / 10).min(MAX_MARGIN);
    retention.saturating_sub(margin).saturating_sub(age)
}

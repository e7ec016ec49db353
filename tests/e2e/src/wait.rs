//! Waits for a condition, with a time limit.

use std::time::{Duration, Instant};

/// The limit for waits that take a few seconds on an idle machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Waits until `condition` returns true.
pub fn wait_until(limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let result = poll_with_backoff(limit, POLL_INTERVAL, || condition().then_some(()));
    assert!(result.is_some(), "timed out after {limit:?} waiting for: {what}");
}

/// Calls `check` until it returns a value. Returns `None` after `limit`.
pub(crate) fn poll<T>(
    limit: Duration,
    interval: Duration,
    check: impl FnMut() -> Option<T>,
) -> Option<T> {
    repeat(limit, |_| interval, check)
}

/// Like [`poll`], but the interval grows to a fifth of the time waited. Many checks start a
/// command, so frequent checks would take processor time from the host that the test waits for.
pub(crate) fn poll_with_backoff<T>(
    limit: Duration,
    min_interval: Duration,
    check: impl FnMut() -> Option<T>,
) -> Option<T> {
    repeat(limit, |waited| (waited / 5).clamp(min_interval, MAX_POLL_INTERVAL), check)
}

fn repeat<T>(
    limit: Duration,
    interval_after: impl Fn(Duration) -> Duration,
    mut check: impl FnMut() -> Option<T>,
) -> Option<T> {
    let start = Instant::now();
    loop {
        let found = check();
        if found.is_some() || start.elapsed() > limit {
            return found;
        }
        std::thread::sleep(interval_after(start.elapsed()));
    }
}

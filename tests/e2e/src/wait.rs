//! Waits for a condition, with a time limit.

use std::time::{Duration, Instant};

/// The limit for waits that take a few seconds on an idle machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until `condition` returns true.
pub fn wait_until(limit: Duration, what: &str, mut condition: impl FnMut() -> bool) {
    let result = poll(limit, POLL_INTERVAL, || condition().then_some(()));
    assert!(result.is_some(), "timed out after {limit:?} waiting for: {what}");
}

/// Calls `check` until it returns a value. Returns `None` after `limit`.
pub(crate) fn poll<T>(
    limit: Duration,
    interval: Duration,
    mut check: impl FnMut() -> Option<T>,
) -> Option<T> {
    let end = Instant::now() + limit;
    loop {
        let found = check();
        if found.is_some() || Instant::now() > end {
            return found;
        }
        std::thread::sleep(interval);
    }
}

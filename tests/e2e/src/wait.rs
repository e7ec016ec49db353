//! Waits for a condition, with a time limit.

use std::time::{Duration, Instant};

/// Enough for something that takes a second on an idle machine.
pub const LONG: Duration = Duration::from_secs(30);

const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Waits until `so` returns true.
///
/// # Panics
/// Panics after `limit`.
pub fn until(limit: Duration, what: &str, mut so: impl FnMut() -> bool) {
    until_some(limit, what, || so().then_some(()));
}

/// Waits until `look` returns a value.
///
/// # Panics
/// Panics after `limit`.
pub fn until_some<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    poll(limit, LOOK_EVERY, &mut look)
        .unwrap_or_else(|| panic!("not within {} s: {what}", limit.as_secs_f64()))
}

/// Calls `look` until it returns a value. Returns `None` after `limit`.
pub(crate) fn poll<T>(
    limit: Duration,
    every: Duration,
    mut look: impl FnMut() -> Option<T>,
) -> Option<T> {
    let end = Instant::now() + limit;
    loop {
        let found = look();
        if found.is_some() || Instant::now() > end {
            return found;
        }
        std::thread::sleep(every);
    }
}

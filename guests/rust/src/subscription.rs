//! Slows down the subscription that delivered the message. Needs no grant.
//!
//! In tests, `subscription::take_hold_for_test` returns what the handler asked for.

use std::time::Duration;

/// Asks the subscription to start no calls for this long, for example after a service's "too many
/// requests". The hold begins when the handler returns, and lasts at most 10 minutes.
///
/// After calling this, return [`Outcome::defer`](crate::Outcome::defer). The handler gets the
/// message again after the hold, and that doesn't count towards `max_deliveries`.
pub fn hold(time: Duration) {
    imp::hold(time);
}

#[cfg(target_family = "wasm")]
mod imp {
    use std::time::Duration;

    use crate::wit::bindings::pumphouse::handler::subscription;
    use crate::wit::millis;

    pub(super) fn hold(time: Duration) {
        subscription::hold(millis(time));
    }
}

#[cfg(not(target_family = "wasm"))]
pub use imp::take_hold_for_test;

#[cfg(not(target_family = "wasm"))]
mod imp {
    use std::cell::Cell;
    use std::time::Duration;

    thread_local! {
        static HOLD: Cell<Option<Duration>> = const { Cell::new(None) };
    }

    /// Returns the longest hold that the current test has asked for, and forgets it.
    pub fn take_hold_for_test() -> Option<Duration> {
        HOLD.take()
    }

    pub(super) fn hold(time: Duration) {
        HOLD.set(HOLD.get().max(Some(time)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_sees_the_longest_hold_once() {
        hold(Duration::from_secs(2));
        hold(Duration::from_secs(1));
        assert_eq!(take_hold_for_test(), Some(Duration::from_secs(2)));
        assert_eq!(take_hold_for_test(), None);
    }
}

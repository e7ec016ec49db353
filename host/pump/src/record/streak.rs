//! Measures how long messages have waited while none succeeded.

use std::time::Duration;

use pumphouse_contract::Mono;

/// A subscription is stalled if its messages have waited this long.
const STALLED_AFTER: Duration = Duration::from_mins(1);
/// Forget a message if it hasn't come back this long after it was due; another host probably took
/// it.
pub(super) const FORGET_AFTER: Duration = Duration::from_mins(1);

/// A series of waits without a success in between. Each wait is for a retry, or for the end of a
/// *hold*, in which the handler has asked to get no calls.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Streak {
    first_at: Mono,
    /// When the next try is due.
    due: Mono,
}

impl Streak {
    /// Adds a wait from `now` until `due`. Starts a new streak if the earlier one has expired.
    pub(crate) fn extend(earlier: Option<Self>, now: Mono, due: Mono) -> Self {
        match earlier {
            Some(earlier) if !earlier.has_expired(now) => {
                Self { due: due.max(earlier.due), ..earlier }
            }
            Some(_) | None => Self { first_at: now, due },
        }
    }

    /// How long the streak has lasted, if that is long enough to be reported.
    pub(crate) fn stalled_for(&self, now: Mono) -> Option<Duration> {
        let length = now.min(self.due).since(self.first_at);
        (length >= STALLED_AFTER && !self.has_expired(now)).then_some(length)
    }

    pub(crate) fn has_expired(&self, now: Mono) -> bool {
        self.due.plus(FORGET_AFTER) < now
    }
}

//! Notices that a subscription makes no progress.
//!
//! Progress means that a message was removed from its source. A message that goes back to its
//! source is a setback, whatever the cause. So a cause that nobody foresaw is noticed too.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Mono;

/// A subscription is stalled if it has made no progress for this long.
const STALLED_AFTER: Duration = Duration::from_mins(1);
/// Forget a setback if the message hasn't come back this long after it was due; another host
/// probably took it.
pub(super) const FORGET_AFTER: Duration = Duration::from_mins(1);
/// After this many failed removals in a row, the pump slows down. Otherwise it would keep
/// handling messages that will be delivered again.
const MAX_FAILED_REMOVALS: u32 = 5;
/// While the pump is slowed down, it receives nothing for this long after a failed removal.
const DELAY_AFTER_FAILED_REMOVAL: Duration = Duration::from_secs(5);

/// A message that goes back to its source.
#[derive(Debug)]
pub(crate) struct Setback {
    /// Why it wasn't removed.
    pub(crate) cause: String,
    /// When that happened.
    pub(crate) at: Mono,
    /// The time until its next delivery.
    pub(crate) redelivery_in: Duration,
    /// Whether the handler chose to defer it.
    pub(crate) is_deferral: bool,
}

impl Setback {
    fn streak(&self) -> Streak {
        let due = self.at.plus(self.redelivery_in);
        Streak::new(self.at, if self.is_deferral { self.at } else { due }, due)
    }
}

/// A time without progress: a series of setbacks, or of holds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Streak {
    first_at: Mono,
    /// Until when there is certainly no progress.
    blocked_until: Mono,
    expires_at: Mono,
}

impl Streak {
    /// A streak of one event. The next try is `due` afterwards.
    pub(crate) fn new(at: Mono, blocked_until: Mono, due: Mono) -> Self {
        Self { first_at: at, blocked_until, expires_at: due.plus(FORGET_AFTER) }
    }

    /// Joins this streak to an earlier one, unless that has expired.
    pub(crate) fn after(self, earlier: Option<Self>) -> Self {
        match earlier {
            Some(earlier) if !earlier.has_expired(self.first_at) => Self {
                first_at: earlier.first_at,
                blocked_until: self.blocked_until.max(earlier.blocked_until),
                expires_at: self.expires_at.max(earlier.expires_at),
            },
            Some(_) | None => self,
        }
    }

    pub(crate) fn length(&self, now: Mono) -> Duration {
        now.min(self.blocked_until).since(self.first_at)
    }

    /// Whether the streak is long enough to be reported.
    pub(crate) fn is_stall(&self, now: Mono) -> bool {
        self.length(now) >= STALLED_AFTER && !self.has_expired(now)
    }

    fn has_expired(&self, now: Mono) -> bool {
        self.expires_at < now
    }
}

/// A message that can't be removed until an operator acts.
#[derive(Debug)]
struct Stuck {
    message_id: String,
    setback: Setback,
}

#[derive(Debug, Default)]
struct Setbacks {
    /// The setbacks since the last removal.
    streak: Option<Streak>,
    last_cause: String,
    stuck: Option<Stuck>,
    failed_removals: u32,
    last_failed_removal: Option<Mono>,
}

#[derive(Debug, Default)]
pub(crate) struct StallDetector {
    state: Mutex<Setbacks>,
    /// If false, a removal has nothing to change and needs no lock.
    has_setbacks: AtomicBool,
    /// In seconds of the monotonic clock.
    last_removal: AtomicU64,
}

impl StallDetector {
    pub(crate) fn last_removal(&self) -> Mono {
        Mono(Duration::from_secs(self.last_removal.load(Ordering::Relaxed)))
    }

    pub(crate) fn record_removal(&self, message_id: &str, now: Mono) {
        self.last_removal.store(now.0.as_secs(), Ordering::Relaxed);
        if !self.has_setbacks.load(Ordering::Relaxed) {
            return;
        }

        let mut state = self.state.lock();
        // A removal resets everything except a stuck message. `take_if` forgets that too if it is
        // the removed message, or if it hasn't come back in time.
        let mut stuck = state.stuck.take();
        stuck.take_if(|stuck| {
            stuck.message_id == message_id || stuck.setback.streak().has_expired(now)
        });
        self.has_setbacks.store(stuck.is_some(), Ordering::Relaxed);
        *state = Setbacks { stuck, ..Setbacks::default() };
    }

    pub(crate) fn record_setback(&self, setback: Setback) {
        let mut state = self.state.lock();
        state.streak = Some(setback.streak().after(state.streak));
        state.last_cause = setback.cause;
        self.has_setbacks.store(true, Ordering::Relaxed);
    }

    /// Records a setback that is a problem immediately, even if other messages are removed.
    pub(crate) fn record_stuck(&self, message_id: &str, setback: Setback) {
        let mut state = self.state.lock();
        state.stuck = Some(Stuck { message_id: message_id.to_owned(), setback });
        self.has_setbacks.store(true, Ordering::Relaxed);
    }

    pub(crate) fn record_failed_removal(&self, now: Mono) {
        let mut state = self.state.lock();
        state.failed_removals = state.failed_removals.saturating_add(1);
        state.last_failed_removal = Some(now);
        self.has_setbacks.store(true, Ordering::Relaxed);
    }

    /// While removals keep failing, the time until the pump may receive one more message.
    pub(crate) fn receive_delay(&self, now: Mono) -> Option<Duration> {
        if !self.has_setbacks.load(Ordering::Relaxed) {
            return None;
        }

        let state = self.state.lock();
        if state.failed_removals < MAX_FAILED_REMOVALS {
            return None;
        }
        Some(state.last_failed_removal?.plus(DELAY_AFTER_FAILED_REMOVAL).since(now))
    }

    /// Why no messages are removed. `None` unless the subscription is stalled.
    pub(crate) fn stall_reason(&self, now: Mono) -> Option<String> {
        let state = self.state.lock();
        let streak = state.streak?;
        let removals_fail =
            state.failed_removals >= MAX_FAILED_REMOVALS && !streak.has_expired(now);
        if !streak.is_stall(now) && !removals_fail {
            return None;
        }

        let seconds = now.since(streak.first_at).as_secs();
        Some(format!("no message was completed for {seconds} s; last cause: {}", state.last_cause))
    }

    /// Why a message is stuck, if one is.
    pub(crate) fn stuck_message(&self, now: Mono) -> Option<String> {
        let state = self.state.lock();
        let Stuck { setback, .. } = state.stuck.as_ref()?;
        (!setback.streak().has_expired(now)).then(|| setback.cause.clone())
    }
}

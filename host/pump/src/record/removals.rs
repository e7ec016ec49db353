//! Notices that messages can't be removed from their source. The status then shows the cause, and
//! the pump slows down.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::Mono;

use crate::verdict::FORGET_AFTER_SECONDS;

/// After this many failed removals in a row, the pump slows down. Otherwise it would keep
/// handling messages that will be delivered again.
const MAX_FAILED_REMOVALS: u32 = 5;
/// While the pump is slowed down, it receives nothing for this long after a failed removal.
const DELAY_AFTER_FAILED_REMOVAL: Duration = Duration::from_secs(5);

/// A message that can't be removed until an operator acts.
#[derive(Debug)]
struct Stuck {
    message_id: String,
    cause: String,
    expires_at: Mono,
}

#[derive(Debug, Default)]
struct Failures {
    stuck: Option<Stuck>,
    /// The number of failed removals since the last successful one.
    failed_removals: u32,
    last_failed_removal: Option<Mono>,
}

#[derive(Debug, Default)]
pub(crate) struct Removals {
    state: Mutex<Failures>,
    /// Whether `state` has any failures. If not, a successful removal has nothing to reset, and can
    /// skip the lock.
    has_failures: AtomicBool,
    /// The time of the last successful removal, in seconds of the monotonic clock.
    last_removal: AtomicU64,
}

impl Removals {
    pub(crate) fn last_removal(&self) -> Mono {
        Mono(Duration::from_secs(self.last_removal.load(Ordering::Relaxed)))
    }

    pub(crate) fn record_removal(&self, message_id: &str, now: Mono) {
        self.last_removal.store(now.0.as_secs(), Ordering::Relaxed);
        if !self.has_failures.load(Ordering::Relaxed) {
            return;
        }

        let mut state = self.state.lock();
        // A removal resets everything except a stuck message. `take_if` forgets that too if it is
        // the removed message, or if it hasn't come back in time.
        let mut stuck = state.stuck.take();
        stuck.take_if(|stuck| stuck.message_id == message_id || stuck.expires_at < now);
        self.has_failures.store(stuck.is_some(), Ordering::Relaxed);
        *state = Failures { stuck, ..Failures::default() };
    }

    /// Records that a message is stuck. The status shows that immediately, even while other
    /// messages are removed. `due` is the time of the message's next delivery.
    pub(crate) fn record_stuck(&self, message_id: &str, cause: String, due: Mono) {
        let mut state = self.state.lock();
        let expires_at = due.plus(Duration::from_secs(FORGET_AFTER_SECONDS));
        state.stuck = Some(Stuck { message_id: message_id.to_owned(), cause, expires_at });
        self.has_failures.store(true, Ordering::Relaxed);
    }

    pub(crate) fn record_failed_removal(&self, now: Mono) {
        let mut state = self.state.lock();
        state.failed_removals = state.failed_removals.saturating_add(1);
        state.last_failed_removal = Some(now);
        self.has_failures.store(true, Ordering::Relaxed);
    }

    /// While removals keep failing, the time until the pump may receive one more message.
    pub(crate) fn receive_delay(&self, now: Mono) -> Option<Duration> {
        if !self.has_failures.load(Ordering::Relaxed) {
            return None;
        }

        let state = self.state.lock();
        if state.failed_removals < MAX_FAILED_REMOVALS {
            return None;
        }
        Some(state.last_failed_removal?.plus(DELAY_AFTER_FAILED_REMOVAL).since(now))
    }

    /// Why a message is stuck, if one is.
    pub(crate) fn stuck_message(&self, now: Mono) -> Option<String> {
        let state = self.state.lock();
        let stuck = state.stuck.as_ref()?;
        (now <= stuck.expires_at).then(|| stuck.cause.clone())
    }
}

//! Decides how long a request to the broker *lingers*: waits briefly, so that it can cover more
//! messages. That applies to receives, and to settlements. The rule is the same for all brokers.
//! See `docs/adr/0095-batches-and-wake-ups.md`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const MAX_LINGER: Duration = Duration::from_millis(20);

/// If calls don't have to wait for a processor, a request lingers for a tenth of the time that a
/// message takes, but no longer than `SHORT_LINGER`.
const DURATION_DIVISOR: u32 = 10;

/// The longest linger while calls don't have to wait for a processor. A request that delays no
/// other message may always linger this long.
pub(crate) const SHORT_LINGER: Duration = Duration::from_millis(5);

/// The averages follow roughly this many recent messages.
const AVERAGED_MESSAGES: u32 = 16;

/// A message is *serial* if no other one finished while it ran. After this many serial messages in
/// a row, requests stop lingering, because the other running messages are too slow to wait for. One
/// would be too few: if a receive's messages start together, the one that finishes first is often
/// serial.
const MAX_SERIAL_MESSAGES: u32 = 2;

/// Statistics about the recent and the running messages of one subscription.
#[derive(Debug, Default)]
pub(crate) struct Linger {
    /// `None` before the first message has finished.
    recent: Mutex<Option<Recent>>,
    /// The number of messages that will probably be settled soon.
    expected_settlements: AtomicUsize,
    was_last_receive_full: AtomicBool,
}

#[derive(Debug, Clone, Copy)]
struct Recent {
    /// The average time from the start of a message's processing to its decision.
    duration: Duration,
    /// The part of `duration` in which the call waited for a processor or an instance.
    waited: Duration,
    last_finish: Instant,
    /// How many messages in a row were serial (see `MAX_SERIAL_MESSAGES`).
    serial_messages: u32,
}

impl Linger {
    /// The longest linger for a request that the next message has to wait for, such as a receive.
    ///
    /// If calls wait for a processor, the next message couldn't have started sooner anyway, so a
    /// request may linger for that much longer. Lingering is useless if no other message is likely
    /// to finish in that time, or if the source has no backlog.
    pub(crate) fn max_linger(&self) -> Duration {
        if !self.was_last_receive_full() {
            return Duration::ZERO;
        }
        let Some(Recent { duration, waited, serial_messages, .. }) = *self.recent.lock() else {
            return Duration::ZERO;
        };
        if serial_messages >= MAX_SERIAL_MESSAGES {
            return Duration::ZERO;
        }

        let tenth = SHORT_LINGER.min(duration / DURATION_DIVISOR);
        let linger = MAX_LINGER.min(waited + tenth);

        let running = u32::try_from(self.expected_settlements()).unwrap_or(u32::MAX);
        match duration.checked_div(running) {
            Some(time_between_settlements) if time_between_settlements <= linger => linger,
            _ => Duration::ZERO,
        }
    }

    pub(crate) fn was_last_receive_full(&self) -> bool {
        self.was_last_receive_full.load(Ordering::Relaxed)
    }

    pub(crate) fn record_receive(&self, requested: usize, received: usize) {
        self.was_last_receive_full.store(received >= requested, Ordering::Relaxed);
    }

    pub(crate) fn record_message(&self, duration: Duration, waited: Duration) {
        // `waited` is reported by the process that runs the handler. That process may be
        // compromised, so cap the value.
        let waited = waited.min(duration);
        let mut recent = self.recent.lock();
        let now = Instant::now();
        let old =
            recent.unwrap_or(Recent { duration, waited, last_finish: now, serial_messages: 0 });
        let is_serial = now - old.last_finish >= duration;
        *recent = Some(Recent {
            duration: update_average(old.duration, duration),
            waited: update_average(old.waited, waited),
            last_finish: now,
            serial_messages: if is_serial { old.serial_messages.saturating_add(1) } else { 0 },
        });
    }

    /// Announces a settlement that will come soon, until the guard is withdrawn or dropped.
    pub(crate) fn expect_settlement(self: &Arc<Self>) -> ExpectedSettlement {
        self.expected_settlements.fetch_add(1, Ordering::AcqRel);
        ExpectedSettlement { linger: self.clone(), is_withdrawn: AtomicBool::new(false) }
    }

    pub(crate) fn expected_settlements(&self) -> usize {
        self.expected_settlements.load(Ordering::Acquire)
    }
}

fn update_average(average: Duration, sample: Duration) -> Duration {
    (average * (AVERAGED_MESSAGES - 1) + sample) / AVERAGED_MESSAGES
}

/// A settlement that will probably come soon, so that it is worth waiting for.
#[derive(Debug)]
pub(crate) struct ExpectedSettlement {
    linger: Arc<Linger>,
    is_withdrawn: AtomicBool,
}

impl ExpectedSettlement {
    /// Takes the announcement back, so that requests no longer linger for this message.
    pub(crate) fn withdraw(&self) {
        if !self.is_withdrawn.swap(true, Ordering::Relaxed) {
            self.linger.expected_settlements.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

impl Drop for ExpectedSettlement {
    fn drop(&mut self) {
        self.withdraw();
    }
}

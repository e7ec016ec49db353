//! Sums up the usage of calls, for each tenant and for each handler.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use pumphouse_contract::{CallReport, Usage};

const MINUTE: Duration = Duration::from_secs(60);

/// The log output of one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Logged {
    /// Lines in the operator's log, and their size.
    pub(crate) lines: u64,
    pub(crate) bytes: u64,
    /// Lines dropped by the tenant's rate limit.
    pub(crate) dropped: u64,
}

impl Logged {
    /// Counts a line that was logged (`passed`) or dropped.
    pub(crate) fn count(&mut self, bytes: usize, passed: bool) {
        if passed {
            self.lines += 1;
            self.bytes += bytes as u64;
        } else {
            self.dropped += 1;
        }
    }
}

/// The usage of one tenant or handler.
#[derive(Debug)]
pub(crate) struct Ledger {
    book: Mutex<Book>,
    instances: AtomicU64,
    instances_peak: AtomicU64,
}

#[derive(Debug)]
struct Book {
    account: Usage,
    /// The start of the current minute.
    since: Instant,
    /// The peak memory of the current minute and of the previous one.
    lately: (u64, u64),
}

impl Ledger {
    pub(crate) fn new() -> Self {
        let book = Book { account: Usage::default(), since: Instant::now(), lately: (0, 0) };
        Self {
            book: Mutex::new(book),
            instances: AtomicU64::new(0),
            instances_peak: AtomicU64::new(0),
        }
    }

    /// Records a call that ended.
    pub(crate) fn enter(&self, ended: &CallReport, waited: Duration, logged: Logged, now: Instant) {
        let mut book = self.book();
        book.turn_over(now);
        book.lately.0 = book.lately.0.max(ended.usage.memory_peak);
        let account = &mut book.account;
        account.add(ended);
        account.waited += waited;
        account.log_lines += logged.lines;
        account.log_bytes += logged.bytes;
        account.log_dropped += logged.dropped;
    }

    /// Counts a host's line about a call that the tenant's rate limit dropped.
    pub(crate) fn enter_log_dropped(&self) {
        self.book().account.log_dropped += 1;
    }

    /// Records a call that was dropped before it ended.
    pub(crate) fn enter_dropped(&self) {
        self.book().account.dropped += 1;
    }

    pub(crate) fn instance_made(&self) {
        let live = self.instances.fetch_add(1, Relaxed) + 1;
        if live > self.instances_peak.load(Relaxed) {
            self.instances_peak.fetch_max(live, Relaxed);
        }
    }

    pub(crate) fn instance_dropped(&self) {
        self.instances.fetch_sub(1, Relaxed);
    }

    /// Returns the current totals.
    pub(crate) fn read(&self) -> Usage {
        let mut book = self.book();
        book.turn_over(Instant::now());
        Usage {
            memory_recent_peak: book.lately.0.max(book.lately.1),
            instances: self.instances.load(Relaxed),
            instances_peak: self.instances_peak.load(Relaxed),
            ..book.account
        }
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Book {
    /// Starts a new minute if the current one is over.
    fn turn_over(&mut self, now: Instant) {
        let past = now.saturating_duration_since(self.since);
        if past < MINUTE {
            return;
        }
        self.lately = (0, if past < MINUTE * 2 { self.lately.0 } else { 0 });
        self.since = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::{CallUsage, Outcome};

    fn ended(memory_peak: u64) -> CallReport {
        CallReport {
            result: Ok(Outcome::Ack),
            usage: CallUsage { memory_peak, ..CallUsage::default() },
        }
    }

    #[test]
    fn the_peak_of_late_is_forgotten_after_two_minutes_and_the_greatest_never() {
        let mut book = Book { account: Usage::default(), since: Instant::now(), lately: (9, 0) };
        let start = book.since;
        book.turn_over(start + MINUTE);
        assert_eq!(book.lately, (0, 9));
        book.turn_over(start + MINUTE * 2);
        assert_eq!(book.lately, (0, 0));
        book.lately.0 = 5;
        book.turn_over(start + MINUTE * 9);
        assert_eq!(book.lately, (0, 0));
        let ledger = Ledger::new();
        for peak in [3, 7, 5] {
            ledger.enter(&ended(peak), Duration::ZERO, Logged::default(), Instant::now());
        }
        assert_eq!((ledger.read().memory_peak, ledger.read().memory_recent_peak), (7, 7));
    }

    #[test]
    fn instances_come_and_go_and_their_peak_stays() {
        let ledger = Ledger::new();
        (0..3).for_each(|_| ledger.instance_made());
        (0..2).for_each(|_| ledger.instance_dropped());
        ledger.instance_made();
        let account = ledger.read();
        assert_eq!((account.instances, account.instances_peak), (2, 3));
    }
}

//! Counts the outcomes and errors of one handler of a subscription, for the status.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use pumphouse_contract::activity::RecentError;
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::{Decision, Fault, FaultKind, Timestamp};

use super::results::RecentResults;

/// How many different errors are counted. A new one replaces the least recent.
const MAX_ERRORS: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn increment(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct ActivityRecorder {
    handled: Counter,
    pub(crate) deferred: Counter,
    rejected: Counter,
    failed: Counter,
    pub(crate) results: RecentResults,
    /// The counters at the last [`Self::take_counts`].
    taken: Mutex<Counts>,
    /// Pairs of a version's digest and an error, most recent first.
    errors: Mutex<VecDeque<(String, RecentError)>>,
}

impl ActivityRecorder {
    /// Counts a fault of the version with this digest. Returns how often that version has now
    /// failed in the same way.
    pub(crate) fn record_fault(&self, fault: &Fault, digest: &str, at: Timestamp) -> u64 {
        self.failed.increment();

        let mut errors = self.errors.lock();
        let index = errors.iter().position(|(of, error)| of == digest && is_same(error, fault));
        let earlier = index.and_then(|index| errors.remove(index));
        let times = earlier.map_or(1, |(_, error)| error.times + 1);

        let error = RecentError { kind: fault.kind, detail: fault.detail.clone(), times, at };
        errors.push_front((digest.to_owned(), error));
        errors.truncate(MAX_ERRORS);
        times
    }

    /// Counts an acknowledgement or a rejection that is final.
    pub(crate) fn record_done(&self, decision: &Decision) {
        match decision {
            Decision::Ack => self.handled.increment(),
            Decision::Reject(..) => self.rejected.increment(),
            Decision::Release { .. } => {}
        }
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts {
            handled: self.handled.get(),
            deferred: self.deferred.get(),
            failed: self.failed.get(),
            rejected: self.rejected.get(),
        }
    }

    /// The outcomes since this function was last called.
    pub(crate) fn take_counts(&self) -> Counts {
        let mut taken = self.taken.lock();
        let now = self.counts();
        let before = std::mem::replace(&mut *taken, now);

        Counts {
            handled: now.handled - before.handled,
            deferred: now.deferred - before.deferred,
            failed: now.failed - before.failed,
            rejected: now.rejected - before.rejected,
        }
    }

    /// The last error of the version with this digest.
    pub(crate) fn last_error(&self, digest: &str) -> Option<RecentError> {
        self.errors.lock().iter().find(|(of, _)| of == digest).map(|(_, error)| error.clone())
    }
}

fn is_same(error: &RecentError, fault: &Fault) -> bool {
    // The text of an exceeded limit or a starved call has measurements, which differ in each call.
    // So only the kinds are compared for those faults.
    let text_varies = fault.kind.limit().is_some() || fault.kind == FaultKind::Starved;
    error.kind == fault.kind && (text_varies || error.detail == fault.detail)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceeded_limits_count_as_one_error_until_the_version_changes() {
        let recorder = ActivityRecorder::default();
        let record = |text, digest| {
            recorder.record_fault(&Fault::new(FaultKind::Deadline, text), digest, Timestamp(0))
        };
        assert_eq!([record("computed 1ms", "old"), record("computed 2ms", "old")], [1, 2]);
        assert_eq!(recorder.last_error("new"), None);
        assert_eq!(record("computed 2ms", "new"), 1);
    }
}

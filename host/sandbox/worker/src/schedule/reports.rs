//! Counts a tenant's running calls, and reports the numbers to the supervisor.
//!
//! A call that isn't in a host call is *computing*: it has a processor, or waits for one.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::sleep;

/// The delay before a change is reported. A short host call is over by then, and so needs no
/// report.
const REPORT_DELAY: Duration = Duration::from_millis(5);

/// How the tenant's calls wait. From this, the supervisor decides how many messages to receive.
#[derive(Default)]
pub(crate) struct WaitingCalls {
    in_host_call: AtomicUsize,
    is_late: AtomicBool,
    changed: Notify,
}

impl WaitingCalls {
    /// Counts a call that enters a host call. It needs no processor until it leaves.
    pub(super) fn enter_host_call(&self) {
        self.in_host_call.fetch_add(1, SeqCst);
        self.changed.notify_one();
    }

    pub(super) fn leave_host_call(&self) {
        self.in_host_call.fetch_sub(1, SeqCst);
        self.changed.notify_one();
    }

    /// Records that a call had to wait too long for a processor. The supervisor then allows the
    /// tenant fewer calls.
    pub(super) fn throttle(&self) {
        self.is_late.store(true, SeqCst);
        self.changed.notify_one();
    }

    /// Reports the number of calls in a host call, and whether one was late.
    pub(crate) async fn report_changes(self: Arc<Self>, report: impl Fn(usize, bool)) {
        let mut reported = 0;
        loop {
            self.changed.notified().await;
            sleep(REPORT_DELAY).await;

            let in_host_call = self.in_host_call.load(SeqCst);
            let is_late = self.is_late.swap(false, SeqCst);
            if is_late || in_host_call != reported {
                report(in_host_call, is_late);
                reported = in_host_call;
            }
        }
    }
}

/// The calls of one version that have a processor or wait for one. From this, the supervisor
/// decides whether another instance would help.
#[derive(Debug, Default)]
pub(crate) struct ComputingCalls {
    count: AtomicUsize,
    /// The highest recorded count since the last report.
    peak: AtomicUsize,
    changed: Notify,
}

/// Counts a call until it is dropped.
pub(super) struct ComputingGuard<'a>(&'a ComputingCalls);

impl ComputingCalls {
    pub(super) fn enter(&self) -> ComputingGuard<'_> {
        self.count.fetch_add(1, SeqCst);
        self.changed.notify_one();
        ComputingGuard(self)
    }

    pub(super) fn count(&self) -> usize {
        self.count.load(SeqCst)
    }

    /// Makes the next report have at least the current count. The reporting task shares its threads
    /// with the calls, so it tends to run only after the waiting calls have had their turn. The
    /// count at that moment would be too low.
    pub(super) fn record_peak(&self) {
        self.peak.fetch_max(self.count(), SeqCst);
    }

    /// Reports the count after each change. Does so even if the count is the same as in the last
    /// report. The supervisor adds each call that it starts to the last reported count, and only a
    /// new report corrects that estimate.
    pub(crate) async fn report_changes(self: Arc<Self>, report: impl Fn(usize)) {
        loop {
            self.changed.notified().await;
            sleep(REPORT_DELAY).await;
            let (count, peak) = (self.count(), self.peak.swap(0, SeqCst));
            report(count.max(peak));
            if peak > count {
                self.changed.notify_one();
            }
        }
    }
}

impl Drop for ComputingGuard<'_> {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, SeqCst);
        self.0.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_that_came_and_went_is_reported() {
        let computing = Arc::new(ComputingCalls::default());
        let (sender, reports) = std::sync::mpsc::channel();
        tokio::spawn(computing.clone().report_changes(move |it| sender.send(it).unwrap()));

        drop(computing.enter());
        sleep(REPORT_DELAY * 2).await;
        assert_eq!(reports.try_iter().last(), Some(0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_peak_is_reported_once() {
        let computing = Arc::new(ComputingCalls::default());
        let (sender, reports) = std::sync::mpsc::channel();
        tokio::spawn(computing.clone().report_changes(move |it| sender.send(it).unwrap()));

        let calls = [computing.enter(), computing.enter()];
        computing.record_peak();
        drop(calls);
        sleep(REPORT_DELAY * 4).await;
        assert_eq!(Vec::from_iter(reports.try_iter()), [2, 0]);
    }
}

//! Sums up the usage of calls, for each tenant and for each handler.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::{BatchReport, CallUsage, Usage};

const MINUTE: Duration = Duration::from_secs(60);

/// The log output of one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct LogUsage {
    /// Lines that the handler has logged or printed, without the dropped ones, and their size.
    pub(crate) lines: u64,
    pub(crate) bytes: u64,
    /// Lines dropped by the tenant's rate limit.
    pub(crate) dropped: u64,
}

impl LogUsage {
    fn add_to(self, usage: &mut Usage) {
        usage.log_lines += self.lines;
        usage.log_bytes += self.bytes;
        usage.log_dropped += self.dropped;
    }
}

/// The usage of one tenant or handler.
#[derive(Debug)]
pub(crate) struct UsageRecorder {
    state: Mutex<RecordedUsage>,
}

#[derive(Debug)]
struct RecordedUsage {
    usage: Usage,
    minute_start: Instant,
    memory_peaks: MemoryPeaks,
}

/// The peak memory of the current minute and of the previous one.
#[derive(Debug, Default, PartialEq, Eq)]
struct MemoryPeaks {
    current: u64,
    previous: u64,
}

impl UsageRecorder {
    pub(crate) fn new() -> Self {
        let state = RecordedUsage {
            usage: Usage::default(),
            minute_start: Instant::now(),
            memory_peaks: MemoryPeaks::default(),
        };
        Self { state: Mutex::new(state) }
    }

    /// Records a call that ended.
    pub(crate) fn record_call(
        &self,
        report: &BatchReport,
        duration: Duration,
        log: LogUsage,
        now: Instant,
    ) {
        let mut state = self.state.lock();
        state.rotate(now);
        state.memory_peaks.current = state.memory_peaks.current.max(report.usage.memory_peak);
        let usage = &mut state.usage;
        usage.add(report);
        usage.duration += duration;
        usage.duration_peak = usage.duration_peak.max(duration);
        usage.waited += report.waited;
        log.add_to(usage);
    }

    /// Records the usage of a last call, in which an instance finishes its background work. It has
    /// no message, so it doesn't add to the number of calls.
    pub(crate) fn record_last_call(&self, used: &CallUsage, log: LogUsage) {
        let usage = &mut self.state.lock().usage;
        usage.add_resources(used);
        log.add_to(usage);
    }

    pub(crate) fn record_background_failure(&self) {
        self.state.lock().usage.background_failures += 1;
    }

    /// Counts a log line about a failure, if the tenant's rate limit has dropped that line.
    pub(crate) fn record_dropped_line(&self) {
        self.state.lock().usage.log_dropped += 1;
    }

    /// Records a call that was dropped before it ended.
    pub(crate) fn record_dropped_call(&self) {
        self.state.lock().usage.dropped += 1;
    }

    pub(crate) fn add_instance(&self) {
        let usage = &mut self.state.lock().usage;
        usage.instances += 1;
        usage.instances_peak = usage.instances_peak.max(usage.instances);
    }

    pub(crate) fn remove_instance(&self) {
        self.state.lock().usage.instances -= 1;
    }

    /// Keeps only the number of instances, because they still exist.
    pub(crate) fn forget(&self) {
        let mut state = self.state.lock();
        state.usage = Usage { instances: state.usage.instances, ..Usage::default() };
        state.memory_peaks = MemoryPeaks::default();
    }

    /// Returns the current totals.
    pub(crate) fn snapshot(&self) -> Usage {
        let mut state = self.state.lock();
        state.rotate(Instant::now());
        Usage {
            memory_recent_peak: state.memory_peaks.current.max(state.memory_peaks.previous),
            ..state.usage
        }
    }
}

impl RecordedUsage {
    /// Starts a new minute if the current one is over.
    fn rotate(&mut self, now: Instant) {
        let elapsed = now.saturating_duration_since(self.minute_start);
        if elapsed < MINUTE {
            return;
        }

        let previous = if elapsed < MINUTE * 2 { self.memory_peaks.current } else { 0 };
        self.memory_peaks = MemoryPeaks { current: 0, previous };
        self.minute_start = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_contract::{CallReport, Outcome};

    fn report(memory_peak: u64) -> BatchReport {
        let usage = CallUsage { memory_peak, ..CallUsage::default() };
        CallReport { usage, ..CallReport::outcome(Outcome::Ack) }.into()
    }

    #[test]
    fn the_recent_memory_peak_expires_after_two_minutes() {
        let mut state = RecordedUsage {
            usage: Usage::default(),
            minute_start: Instant::now(),
            memory_peaks: MemoryPeaks { current: 9, previous: 0 },
        };
        let start = state.minute_start;
        state.rotate(start + MINUTE);
        assert_eq!(state.memory_peaks, MemoryPeaks { current: 0, previous: 9 });
        state.rotate(start + MINUTE * 2);
        assert_eq!(state.memory_peaks, MemoryPeaks::default());
        state.memory_peaks.current = 5;
        state.rotate(start + MINUTE * 9);
        assert_eq!(state.memory_peaks, MemoryPeaks::default());
        let recorder = UsageRecorder::new();
        for peak in [3, 7, 5] {
            recorder.record_call(
                &report(peak),
                Duration::ZERO,
                LogUsage::default(),
                Instant::now(),
            );
        }
        assert_eq!(
            (recorder.snapshot().memory_peak, recorder.snapshot().memory_recent_peak),
            (7, 7)
        );
    }

    #[test]
    fn durations_have_a_total_and_a_peak() {
        let recorder = UsageRecorder::new();
        for duration in [3, 7, 5].map(Duration::from_secs) {
            recorder.record_call(&report(0), duration, LogUsage::default(), Instant::now());
        }
        let usage = recorder.snapshot();
        assert_eq!((usage.duration.as_secs(), usage.duration_peak.as_secs()), (15, 7));
    }

    #[test]
    fn the_peak_of_instances_outlasts_them() {
        let recorder = UsageRecorder::new();
        (0..3).for_each(|_| recorder.add_instance());
        (0..2).for_each(|_| recorder.remove_instance());
        recorder.add_instance();
        let usage = recorder.snapshot();
        assert_eq!((usage.instances, usage.instances_peak), (2, 3));
    }
}

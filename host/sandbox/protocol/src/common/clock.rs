//! Clocks and durations.

use std::cell::Cell;
use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};

/// A stopwatch accepts an error of this size to save system calls. It reuses the thread's last
/// reading of its processor time if that reading is younger than this. And if less than this has
/// elapsed, it reports the elapsed time as the processor time.
const MAX_ERROR: Duration = Duration::from_millis(1);

thread_local! {
    /// When this thread last read its processor time, and the value.
    static LAST_SAMPLE: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
}

/// Measures a thread's processor time, with few system calls. Read it on the thread that
/// started it.
pub struct Stopwatch {
    started: Instant,
    /// The thread's processor time shortly before the start.
    cpu_before: Duration,
}

impl Stopwatch {
    /// Starts measuring the current thread.
    pub fn start() -> Self {
        let started = Instant::now();
        let recent = LAST_SAMPLE.get().filter(|&(taken, _)| started - taken < MAX_ERROR);
        let (taken, cpu_before) = recent.unwrap_or_else(|| (started, thread_cpu_time()));
        LAST_SAMPLE.set(Some((taken, cpu_before)));
        Self { started, cpu_before }
    }

    /// The time since the start in which other threads or processes had the processor. That is the
    /// elapsed time minus `busy`, the time that this thread is known to have used. Returns zero if
    /// it is less than a millisecond.
    pub fn time_preempted(&self, busy: Duration) -> Duration {
        let rest = self.started.elapsed().saturating_sub(busy);
        if rest < MAX_ERROR { Duration::ZERO } else { rest }
    }

    /// The processor time since the start. It can be up to a millisecond too high.
    pub fn elapsed(&self) -> Duration {
        let wall_time = self.started.elapsed();
        if wall_time < MAX_ERROR {
            return wall_time;
        }
        // The thread may have been preempted for a noticeable part of this time, so ask the kernel.
        self.elapsed_exact()
    }

    /// The processor time since the start, without the time that the thread was preempted. Needs
    /// one system call, whose result the thread's next stopwatch can start from.
    pub fn elapsed_exact(&self) -> Duration {
        let (now, cpu) = (Instant::now(), thread_cpu_time());
        LAST_SAMPLE.set(Some((now, cpu)));
        cpu.saturating_sub(self.cpu_before).min(now - self.started)
    }
}

/// The processor time that this thread has used.
pub fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// The time on a clock that the host and its workers share.
pub fn monotonic_time() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

/// Rounds down to whole milliseconds.
pub fn truncate_to_millis(time: Duration) -> Duration {
    Duration::from_millis(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

/// Converts to nanoseconds, saturating at `u64::MAX`.
pub fn as_nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_without_a_processor_does_not_count() {
        let stopwatch = Stopwatch::start();
        std::thread::sleep(Duration::from_millis(50));
        assert!(stopwatch.elapsed() < Duration::from_millis(20));
    }
}

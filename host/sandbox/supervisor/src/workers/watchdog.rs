//! Decides when a worker has ignored its limits. Contains only logic: no clock, locks or processes.
//!
//! The worker itself enforces the limits of each call. The limits here are wider, so that only a
//! broken or compromised worker reaches them.

use std::collections::HashMap;
use std::time::Duration;

use pumphouse_contract::isolation::WorkerFailure;
use pumphouse_protocol::Id;

pub(super) const MIB: u64 = 1024 * 1024;

/// How long a worker may take to answer after a deadline or a cancellation. In the worker, a
/// deadline can end up to `MAX_START_DELAY` later than here.
const GRACE: Duration = Duration::from_millis(1_500);
/// If the host aborts a task for lack of memory or connections, the worker has this time plus
/// [`GRACE`] to end it. Such a worker is often slow, because many of its calls are allocating
/// memory. Meanwhile the memory budget still kills a worker that endangers the host.
const ABORT_TIME: Duration = Duration::from_secs(5);
/// The most time that one check adds to the watchdog's clock. If two checks are further apart, the
/// host was frozen or overloaded. Answers may be waiting unread, so the rest of that time doesn't
/// count against the worker.
const MAX_STEP: Duration = Duration::from_millis(200);

/// If a worker has used less processor time than this while a task was overdue, it wasn't
/// computing. Its failure is then `Unresponsive` instead of `Deadline`.
const MIN_OVERDUE_CPU: Duration = Duration::from_millis(100);
/// On an overloaded machine, a worker may get too little processor time to stop its calls within
/// [`GRACE`]. If it has had some, but less than this, since a task became overdue, it gets up to
/// [`STARVED_GRACE`] instead. That lets no worker compute longer than it could on an idle machine.
const MAX_STARVED_CPU: Duration = Duration::from_secs(1);
const STARVED_GRACE: Duration = Duration::from_secs(5);
/// Processor time that a worker may use in addition to the limits of its tasks.
const SPARE_CPU: Duration = Duration::from_secs(1);
/// A worker may also always use a twentieth of a processor, for cleaning up.
const BACKGROUND_DIVISOR: u32 = 20;

/// The memory that every worker may use for its own data and its idle connections.
const BASE_MEMORY: u64 = 128 * MIB;
/// The most memory that released components can leave behind. The engine's instance pool keeps up
/// to 2 MiB of pages resident in each of up to 100 unused slots, even if their components are gone.
const MAX_LEFTOVER_MEMORY: u64 = 200 * MIB;

/// What a worker may use for one task: a call, or the creation of an object.
#[derive(Debug, Clone, Copy)]
pub(super) struct TaskLimits {
    pub(super) time: Duration,
    pub(super) cpu: Duration,
    pub(super) memory: u64,
}

#[derive(Debug, Default)]
pub(super) struct Watchdog {
    /// The watchdog's clock: the time of all checks so far, with at most `MAX_STEP` for each.
    now: Duration,
    /// The unfinished tasks, each with its deadline on that clock.
    tasks: HashMap<Id, (TaskLimits, Duration)>,
    /// The processor time that the worker has used beyond the limits of its finished tasks, and
    /// beyond what it may use for cleaning up.
    unexplained_cpu: Duration,
    /// The sum of the processor time limits of the tasks that have finished since the last check.
    finished_cpu: Duration,
    /// The processor time since a task became overdue. `None` if none is.
    overdue_cpu: Option<Duration>,
    allowed_memory: u64,
    /// The highest `allowed_memory` so far. The worker's limit is based on this peak, because
    /// allocators keep freed memory.
    peak_allowed_memory: u64,
    /// Further memory that is allowed for the pages that released components have left in the
    /// engine's pool.
    leftover_memory: u64,
}

impl Watchdog {
    pub(super) fn start_task(&mut self, id: Id, limits: TaskLimits) {
        self.tasks.insert(id, (limits, self.now + limits.time));
        self.allow_memory(limits.memory);
    }

    /// Moves the task's deadline to now, because its caller has cancelled it.
    pub(super) fn cancel_task(&mut self, id: Id) {
        self.shorten_deadline(id, self.now);
    }

    /// Moves the task's deadline to a few seconds from now, because the host has aborted it.
    pub(super) fn abort_task(&mut self, id: Id) {
        self.shorten_deadline(id, self.now + ABORT_TIME);
    }

    fn shorten_deadline(&mut self, id: Id, latest: Duration) {
        if let Some((_, deadline)) = self.tasks.get_mut(&id) {
            *deadline = latest.min(*deadline);
        }
    }

    /// Removes a finished task. Returns false if there is no such task.
    pub(super) fn finish_task(&mut self, id: Id) -> bool {
        let Some((limits, _)) = self.tasks.remove(&id) else { return false };
        self.finished_cpu += limits.cpu;
        self.release_memory(limits.memory);
        true
    }

    pub(super) fn tasks(&self) -> usize {
        self.tasks.len()
    }

    pub(super) fn has_task(&self, id: Id) -> bool {
        self.tasks.contains_key(&id)
    }

    /// Whether a task is overdue by more than half of [`GRACE`].
    pub(super) fn must_answer_soon(&self) -> bool {
        self.longest_delay().is_some_and(|delay| delay > GRACE / 2)
    }

    /// Whether it is too late for this task's answer to count.
    pub(super) fn has_expired(&self, id: Id) -> bool {
        self.tasks.get(&id).is_some_and(|(_, deadline)| self.now > *deadline + GRACE / 2)
    }

    /// How long ago the earliest deadline passed. `None` if no task is overdue.
    fn longest_delay(&self) -> Option<Duration> {
        self.now.checked_sub(self.tasks.values().map(|(_, deadline)| *deadline).min()?)
    }

    pub(super) fn allow_memory(&mut self, bytes: u64) {
        self.allowed_memory += bytes;
        self.peak_allowed_memory = self.peak_allowed_memory.max(self.allowed_memory);
    }

    pub(super) fn release_memory(&mut self, bytes: u64) {
        self.allowed_memory -= bytes;
    }

    /// Allows more memory for the pages that a released component leaves in the engine's pool. Its
    /// instances can't have left more than the worker was allowed at its peak.
    pub(super) fn allow_leftovers(&mut self) {
        self.leftover_memory =
            (self.leftover_memory + self.peak_allowed_memory).min(MAX_LEFTOVER_MEMORY);
    }

    /// Advances the clock, and fails if the worker has exceeded a limit. `elapsed` and `cpu` are
    /// the time and the worker's processor time since the last check. `memory` is its current size
    /// in bytes.
    pub(super) fn check(
        &mut self,
        elapsed: Duration,
        cpu: Duration,
        memory: u64,
    ) -> Result<(), WorkerFailure> {
        self.now += elapsed.min(MAX_STEP);
        if memory > BASE_MEMORY + self.peak_allowed_memory + self.leftover_memory {
            return Err(WorkerFailure::Memory);
        }
        self.check_deadlines(cpu)?;
        self.check_cpu(elapsed, cpu)
    }

    fn check_deadlines(&mut self, cpu: Duration) -> Result<(), WorkerFailure> {
        let Some(delay) = self.longest_delay() else {
            self.overdue_cpu = None;
            return Ok(());
        };

        // Don't count the processor time of the step in which the deadline passed, because the
        // worker may have used it before the deadline.
        let overdue_cpu = self.overdue_cpu.map_or(Duration::ZERO, |before| before + cpu);
        self.overdue_cpu = Some(overdue_cpu);
        let is_starved = !overdue_cpu.is_zero() && overdue_cpu < MAX_STARVED_CPU;
        let grace = if is_starved { STARVED_GRACE } else { GRACE };
        if delay <= grace {
            Ok(())
        } else if overdue_cpu < MIN_OVERDUE_CPU {
            Err(WorkerFailure::Unresponsive)
        } else {
            Err(WorkerFailure::Deadline)
        }
    }

    fn check_cpu(&mut self, elapsed: Duration, cpu: Duration) -> Result<(), WorkerFailure> {
        let explained = std::mem::take(&mut self.finished_cpu) + elapsed / BACKGROUND_DIVISOR;
        self.unexplained_cpu = (self.unexplained_cpu + cpu).saturating_sub(explained);

        let allowed: Duration = self.tasks.values().map(|(limits, _)| limits.cpu).sum();
        if self.unexplained_cpu > allowed + SPARE_CPU { Err(WorkerFailure::Cpu) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STEP: Duration = Duration::from_millis(100);
    const SECOND: Duration = Duration::from_secs(1);
    const MINUTE: Duration = Duration::from_secs(60);

    fn with_task(time: Duration, cpu: Duration) -> Watchdog {
        let mut watchdog = Watchdog::default();
        watchdog.start_task(1, TaskLimits { time, cpu, memory: 10 * MIB });
        watchdog
    }

    /// Runs checks until one fails, for a worker that uses `cpu` in each step. Returns the failure,
    /// and its time in milliseconds.
    fn first_failure(mut watchdog: Watchdog, cpu: Duration) -> Option<(WorkerFailure, u128)> {
        (1..1_000).find_map(|n| Some((watchdog.check(STEP, cpu, 0).err()?, (STEP * n).as_millis())))
    }

    #[test]
    fn an_overdue_worker_is_blamed_only_if_it_computes() {
        let failure = |cpu| first_failure(with_task(SECOND, MINUTE), cpu);
        assert_eq!(failure(STEP), Some((WorkerFailure::Deadline, 2_600)));
        assert_eq!(failure(Duration::ZERO), Some((WorkerFailure::Unresponsive, 2_600)));
    }

    #[test]
    fn a_starved_worker_has_more_time_but_not_more_processor_time() {
        let failure = |cpu| first_failure(with_task(SECOND, MINUTE), cpu);
        assert_eq!(failure(STEP / 4), Some((WorkerFailure::Deadline, 5_000)));
        assert_eq!(failure(STEP / 10), Some((WorkerFailure::Deadline, 6_100)));
        assert_eq!(failure(STEP / 100), Some((WorkerFailure::Unresponsive, 6_100)));
    }

    #[test]
    fn a_cancelled_task_must_end_too() {
        let mut watchdog = with_task(MINUTE, MINUTE);
        watchdog.cancel_task(1);
        assert_eq!(first_failure(watchdog, STEP), Some((WorkerFailure::Deadline, 1_600)));
    }

    #[test]
    fn an_aborted_task_has_more_time_to_end() {
        let mut watchdog = with_task(MINUTE, MINUTE);
        watchdog.abort_task(1);
        assert_eq!(first_failure(watchdog, STEP), Some((WorkerFailure::Deadline, 6_600)));
    }

    #[test]
    fn a_frozen_host_does_not_blame_its_worker() {
        assert_eq!(with_task(SECOND, SECOND).check(MINUTE, Duration::ZERO, 0), Ok(()));
    }

    #[test]
    fn unused_processor_time_can_not_be_saved_up() {
        let mut watchdog = with_task(MINUTE, MINUTE);
        watchdog.finish_task(1);
        assert_eq!(first_failure(watchdog, STEP), Some((WorkerFailure::Cpu, 1_200)));
        assert_eq!(first_failure(Watchdog::default(), STEP / 25), None);
    }

    #[test]
    fn the_memory_limit_follows_the_peak_of_what_was_reserved() {
        let mut watchdog = with_task(MINUTE, MINUTE);
        watchdog.finish_task(1);
        let mut check = |extra| watchdog.check(STEP, Duration::ZERO, BASE_MEMORY + extra);
        assert_eq!(check(10 * MIB), Ok(()));
        assert_eq!(check(11 * MIB), Err(WorkerFailure::Memory));
    }
}

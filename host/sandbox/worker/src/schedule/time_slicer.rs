//! Runs a guest only while its call holds one of the tenant's permits to compute. Also measures the
//! call's time.
//!
//! A *tick* interrupts a computing guest every few milliseconds, so that it can yield to other
//! calls. The supervisor, not this module, decides how many instances start.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use pumphouse_contract::settings::Limits;
use pumphouse_protocol::common::Stopwatch;
use tokio::time::timeout_at;

use super::reports::{ComputingCalls, ComputingGuard, WaitingCalls};
use super::run_queue::{LimitedBy, Permit, RunQueue};

/// A call is late if it waited for more than a tenth of its deadline. Its tenant then has too many
/// calls.
const LATE_DIVISOR: u32 = 10;

/// After this much processor time, a call no longer counts in [`ComputingCalls`]. The supervisor
/// lets new calls wait for the counted ones, to reuse their instances. Waiting for such a long call
/// isn't worth it: it may never end, and starting another interpreter usually takes less than this
/// time.
const LONG_CALL: Duration = Duration::from_millis(250);

/// A guest ignores ticks until it has had its thread for this long. Most calls end or wait for I/O
/// before that, and so never yield.
const MIN_SLICE: Duration = Duration::from_millis(2);

/// When a call that has used this much processor time returns from a host call, it yields once, so
/// that [`ComputingCalls`] counts it while it waits for a thread. Cheaper calls don't yield,
/// because the extra switch would be a noticeable part of their cost.
const EXPENSIVE_CALL: Duration = Duration::from_micros(500);

thread_local! {
    static SLICE_START: Cell<Option<Instant>> = const { Cell::new(None) };
    static YIELDED: Cell<bool> = const { Cell::new(false) };
    static BLOCKED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Whether the guest on this thread has run long enough to let others run.
pub(crate) fn is_slice_over(now: Instant) -> bool {
    SLICE_START.get().is_none_or(|start| now >= start + MIN_SLICE)
}

/// Records that the guest on this thread yields, but could go on immediately.
pub(crate) fn record_yield() {
    YIELDED.set(true);
}

/// Runs a function that blocks this thread on behalf of its guest. That time must not count as a
/// wait for a processor. Otherwise a guest could make its own timeout look like the host's fault.
pub(crate) fn block_for_guest<T>(block: impl FnOnce() -> T) -> T {
    let started = Instant::now();
    let result = block();
    BLOCKED.set(BLOCKED.get() + started.elapsed());
    result
}

/// How a call ran out of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Overrun {
    CpuLimit,
    DeadlineWhileWaiting,
    /// The guest answered, but after its deadline.
    LateAnswer,
}

/// Runs the future of one call. The call holds a permit while it computes, but not while it waits
/// in a host call.
pub(crate) struct TimeSlicer<'a> {
    permit: Permit,
    waiting_calls: &'a WaitingCalls,
    /// Counts the computing calls of the call's version. `None` if the call's instance isn't
    /// reused.
    computing_calls: Option<&'a ComputingCalls>,
    computing: Option<ComputingGuard<'a>>,
    limits: &'a Limits,
    pub(crate) meter: Meter,
    /// When the deadline started.
    pub(crate) started: Instant,
    is_in_host_call: bool,
    /// Whether the call waited so long that its tenant was throttled.
    pub(crate) is_late: bool,
    /// Measures the cleanup, from the moment when the guest has ended.
    cleanup: Option<Stopwatch>,
}

impl<'a> TimeSlicer<'a> {
    /// Creates the slicer for a call that has already waited for `waited`.
    pub(crate) fn new(
        queue: &RunQueue,
        waiting_calls: &'a WaitingCalls,
        computing_calls: Option<&'a ComputingCalls>,
        limits: &'a Limits,
        waited: Duration,
    ) -> Self {
        let meter = Meter { waited, ..Meter::default() };
        Self {
            permit: Permit::new(queue),
            waiting_calls,
            computing_calls,
            computing: computing_calls.map(ComputingCalls::enter),
            limits,
            meter,
            started: Instant::now(),
            is_in_host_call: false,
            is_late: false,
            cleanup: None,
        }
    }

    /// Waits until the call first gets its permit, but no longer than until `latest`. The call's
    /// deadline starts when this wait ends.
    pub(crate) async fn start_by(&mut self, latest: Instant) {
        let _ = timeout_at(latest.into(), poll_fn(|cx| self.poll_permit(cx))).await;
        self.stop_waiting();
        self.meter.waited_before_start = self.meter.waited.saturating_sub(latest.elapsed());
        self.started = Instant::now().min(latest);
    }

    /// Runs the future until it ends or runs out of time. Can be dropped at any time.
    ///
    /// A call that ends keeps its permit until [`Self::finish`]. Explaining a fault or removing
    /// secrets can take as long as the call, and must count as this tenant's work. So don't await
    /// anything between this function and `finish`.
    pub(crate) async fn run<T, E, F: Future<Output = Result<T, E>>>(
        &mut self,
        mut future: Pin<&mut F>,
        deadline: Instant,
    ) -> Result<F::Output, Overrun> {
        let slices = poll_fn(|cx| self.poll_slice(future.as_mut(), cx));
        let result = timeout_at(deadline.into(), slices).await;
        self.stop_waiting();

        match result.map_err(|_| Overrun::DeadlineWhileWaiting)?? {
            Ok(_) if self.exceeds_cpu_limit() => Err(Overrun::CpuLimit),
            Ok(_) if Instant::now() >= deadline => Err(Overrun::LateAnswer),
            output => Ok(output),
        }
    }

    /// Adds the cleanup to the call's processor time, and releases the permit. Dropping the slicer
    /// does the same.
    pub(crate) fn finish(&mut self) {
        self.leave_host_call();
        self.set_computing(false);

        if let Some(cleanup) = self.cleanup.take() {
            self.meter.cpu += cleanup.elapsed();
        }
        self.permit.release();
    }

    fn poll_slice<F: Future>(
        &mut self,
        future: Pin<&mut F>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<F::Output, Overrun>> {
        let was_in_host_call = self.is_in_host_call;
        self.leave_host_call();
        self.set_computing(true);
        if was_in_host_call
            && (EXPENSIVE_CALL..LONG_CALL).contains(&self.meter.cpu)
            && let Some(computing_calls) = self.computing_calls
        {
            computing_calls.record_peak();
            // Go to the back of the thread's queue, now counted as computing. A call whose response
            // has arrived counts as in a host call until it is polled. Without this yield, many
            // such calls could wait for a thread unseen, and the supervisor would keep starting
            // instances although the threads are busy.
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        ready!(self.poll_permit(cx));
        let PollResult { output, used, yielded } = self.meter.poll(future, cx);
        self.throttle_if_late();

        let output = match output {
            Poll::Pending if self.exceeds_cpu_limit() => Poll::Ready(Err(Overrun::CpuLimit)),
            output => output.map(Ok),
        };
        if output.is_ready() {
            self.cleanup = Some(Stopwatch::start());
        } else if yielded {
            self.permit.on_tick(used);
        } else {
            self.permit.release();
            self.is_in_host_call = true;
            self.waiting_calls.enter_host_call();
            self.set_computing(false);
        }
        output
    }

    fn set_computing(&mut self, is_computing: bool) {
        if !is_computing || self.meter.cpu > LONG_CALL {
            self.computing = None;
        } else if self.computing.is_none() {
            self.computing = self.computing_calls.map(ComputingCalls::enter);
        }
    }

    fn exceeds_cpu_limit(&self) -> bool {
        self.limits.cpu.is_some_and(|limit| self.meter.cpu > limit)
    }

    /// Records the current wait for a processor, if there is one.
    fn stop_waiting(&mut self) {
        self.meter.stop_waiting();
        self.throttle_if_late();
    }

    fn poll_permit(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let acquired = self.permit.poll_acquire(cx);
        if acquired.is_pending() {
            self.meter.start_waiting(Some(self.permit.limited_by));
        }
        acquired
    }

    fn throttle_if_late(&mut self) {
        if !self.is_late && self.meter.waited > self.limits.deadline / LATE_DIVISOR {
            self.is_late = true;
            self.waiting_calls.throttle();
        }
    }

    fn leave_host_call(&mut self) {
        if std::mem::take(&mut self.is_in_host_call) {
            self.waiting_calls.leave_host_call();
        }
    }
}

impl Drop for TimeSlicer<'_> {
    fn drop(&mut self) {
        self.finish();
    }
}

/// The measurements of one call.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    /// Processor time.
    pub(crate) cpu: Duration,
    /// Time spent waiting for the component, a permit, a pool slot or a thread.
    pub(crate) waited: Duration,
    /// The part of `waited` before the deadline started.
    waited_before_start: Duration,
    /// Why the call last had to wait for a processor.
    pub(crate) limited_by: Option<LimitedBy>,
    ready_since: Option<Instant>,
}

/// The result of polling a guest once.
struct PollResult<T> {
    output: Poll<T>,
    /// Processor time.
    used: Duration,
    /// The guest yielded at a tick and could go on immediately.
    yielded: bool,
}

impl Meter {
    pub(crate) fn waited_since_start(&self) -> Duration {
        self.waited.saturating_sub(self.waited_before_start)
    }

    /// Starts waiting for a processor, unless the call already waits.
    fn start_waiting(&mut self, limited_by: Option<LimitedBy>) {
        self.limited_by = limited_by;
        self.ready_since.get_or_insert_with(Instant::now);
    }

    /// Stops waiting and adds the time to `waited`.
    fn stop_waiting(&mut self) {
        if let Some(since) = self.ready_since.take() {
            self.waited += since.elapsed();
        }
    }

    /// Polls a future once and measures its time.
    fn poll<F: Future>(
        &mut self,
        future: Pin<&mut F>,
        cx: &mut Context<'_>,
    ) -> PollResult<F::Output> {
        self.stop_waiting();
        let stopwatch = Stopwatch::start();
        SLICE_START.set(Some(Instant::now()));
        YIELDED.set(false);
        BLOCKED.set(Duration::ZERO);
        let output = future.poll(cx);
        let used = stopwatch.elapsed_exact();

        self.cpu += used;
        self.waited += stopwatch.time_preempted(used + BLOCKED.get());
        let yielded = output.is_pending() && YIELDED.get();
        self.ready_since = yielded.then(Instant::now);
        PollResult { output, used, yielded }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use pumphouse_protocol::common::thread_cpu_time;
    use std::pin::pin;

    async fn run<F: Future>(meter: &mut Meter, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|cx| meter.poll(future.as_mut(), cx).output).await
    }

    const WORK: Duration = Duration::from_millis(20);

    fn compute() {
        let end = thread_cpu_time() + WORK;
        while thread_cpu_time() < end {}
    }

    /// Runs a guest that answers without ever yielding, and an equally long cleanup.
    async fn run_without_yield(limits: Limits) -> (Option<Overrun>, Duration) {
        let (queue, waiting_calls) = (RunQueue::new(1, 1), WaitingCalls::default());
        let mut slicer = TimeSlicer::new(&queue, &waiting_calls, None, &limits, Duration::ZERO);

        let guest = pin!(async {
            compute();
            Ok::<_, ()>(())
        });
        let result = slicer.run(guest, Instant::now() + limits.deadline).await;
        compute();
        assert_eq!(queue.semaphore.available_permits(), 0);

        slicer.finish();
        assert_eq!(queue.semaphore.available_permits(), 1);
        (result.err(), slicer.meter.cpu)
    }

    #[tokio::test]
    async fn a_long_first_poll_and_the_cleanup_are_charged() {
        let (overrun, charged) = run_without_yield(Limits::default()).await;
        assert_eq!(overrun, None);
        assert!(charged > WORK * 3 / 2, "{charged:?}");
    }

    #[tokio::test]
    async fn an_answer_beyond_a_limit_does_not_count() {
        let limits = Limits { deadline: WORK / 2, ..Limits::default() };
        assert_eq!(run_without_yield(limits).await.0, Some(Overrun::LateAnswer));

        let limits = Limits { cpu: Some(WORK / 2), ..Limits::default() };
        assert_eq!(run_without_yield(limits).await.0, Some(Overrun::CpuLimit));
    }

    #[tokio::test]
    async fn calls_whose_responses_have_arrived_count_as_computing() {
        let (queue, waiting_calls) = (RunQueue::new(1, 1), WaitingCalls::default());
        let (computing, limits) = (ComputingCalls::default(), Limits::default());
        let responses = tokio::sync::Notify::new();
        let call = async || {
            let guest = pin!(async {
                compute();
                responses.notified().await;
                Ok::<_, ()>(computing.count())
            });
            let mut slicer =
                TimeSlicer::new(&queue, &waiting_calls, Some(&computing), &limits, Duration::ZERO);
            slicer.run(guest, Instant::now() + limits.deadline).await
        };

        let respond = async { responses.notify_waiters() };
        let (seen_by_first, ..) = tokio::join!(biased; call(), call(), call(), respond);
        assert_eq!(seen_by_first, Ok(Ok(3)));
    }

    #[tokio::test]
    async fn sleeping_counts_neither_as_computing_nor_as_waiting() {
        let mut meter = Meter::default();
        run(&mut meter, tokio::time::sleep(Duration::from_millis(50))).await;
        assert!(meter.cpu < Duration::from_millis(20), "{meter:?}");
        assert!(meter.waited < Duration::from_millis(50), "{meter:?}");
    }

    #[tokio::test]
    async fn the_time_after_a_yield_counts_as_waiting() {
        let mut meter = Meter::default();
        let guest = run(&mut meter, async {
            record_yield();
            tokio::task::yield_now().await;
        });
        tokio::join!(guest, async { std::thread::sleep(Duration::from_millis(20)) });
        assert!(meter.waited >= Duration::from_millis(20), "{meter:?}");
        assert!(meter.cpu < Duration::from_millis(20), "{meter:?}");
    }

    #[tokio::test]
    async fn a_guest_gets_a_new_slice_after_it_has_waited() {
        let guest = async {
            compute();
            let before_the_wait = Instant::now();
            assert!(is_slice_over(before_the_wait));

            tokio::task::yield_now().await;
            assert!(!is_slice_over(before_the_wait));
        };
        run(&mut Meter::default(), guest).await;
    }

    #[test]
    fn a_wait_counts_from_its_first_start() {
        let mut meter = Meter::default();
        meter.start_waiting(Some(LimitedBy::Host));
        std::thread::sleep(Duration::from_millis(5));
        meter.start_waiting(Some(LimitedBy::Tenant));
        meter.stop_waiting();
        assert!(meter.waited >= Duration::from_millis(5), "{meter:?}");
        assert_eq!(meter.limited_by, Some(LimitedBy::Tenant));
    }
}

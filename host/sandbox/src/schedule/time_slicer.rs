//! Shares the processors among guests. A guest computes only while it holds a permit, and its
//! tenant is charged for the time.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use super::concurrency::ConcurrencyLimiter;
use super::queue::LimitedBy;
use super::semaphore::{FairSemaphore, Permit};
use crate::engine::TICK;
use crate::settings::Limits;
use crate::util::thread_cpu_time;

/// A call is late if it waited for more than a tenth of its deadline. Its tenant then has too many
/// calls.
const LATE_DIVISOR: u32 = 10;

/// The most that a first poll is charged. Guests yield at every tick, so a longer poll means the
/// thread was preempted.
const MAX_POLL_TIME: Duration = TICK.saturating_mul(2);

thread_local! {
    static YIELDED: Cell<bool> = const { Cell::new(false) };
}

/// Records that the guest on this thread yields, but could go on immediately.
pub(crate) fn record_yield() {
    YIELDED.set(true);
}

pub(crate) struct CpuLimitExceeded;

/// Runs the future of one call. The call holds a permit while it computes, but not while it waits
/// in a host call.
pub(crate) struct TimeSlicer<'a> {
    permit: Permit<&'a FairSemaphore>,
    concurrency: &'a ConcurrencyLimiter,
    limits: &'a Limits,
    pub(crate) meter: Meter,
    is_in_host_call: bool,
    /// Whether the call waited so long that its tenant was throttled.
    pub(crate) is_late: bool,
    failure: Option<Failure>,
}

/// The poll in which a call failed. It is charged together with the cleanup that follows.
struct Failure {
    used: Duration,
    /// The thread's processor time when the poll ended.
    cpu_at_end: Duration,
}

impl<'a> TimeSlicer<'a> {
    /// `waited` is how long the call has already waited.
    pub(crate) fn new(
        permit: Permit<&'a FairSemaphore>,
        concurrency: &'a ConcurrencyLimiter,
        limits: &'a Limits,
        waited: Duration,
    ) -> Self {
        let meter = Meter { waited, ..Meter::default() };
        Self {
            permit,
            concurrency,
            limits,
            meter,
            is_in_host_call: false,
            is_late: false,
            failure: None,
        }
    }

    /// Waits until the call may compute for the first time.
    pub(crate) async fn start(&mut self) {
        poll_fn(|cx| self.poll_permit(cx)).await;
        self.stop_waiting();
        self.meter.waited_before_start = self.meter.waited;
    }

    /// Runs the future until it ends or exceeds its processor time. Can be dropped at any time.
    ///
    /// A call that fails keeps its permit until the slicer is dropped. Explaining a fault can take
    /// as long as the call, and other tenants must not pay for that. Don't wait in between.
    pub(crate) async fn run<T, E, F: Future<Output = Result<T, E>>>(
        &mut self,
        mut future: Pin<&mut F>,
    ) -> Result<F::Output, CpuLimitExceeded> {
        poll_fn(|cx| {
            self.leave_host_call();
            ready!(self.poll_permit(cx));
            let PollResult { output, used, yielded } = self.meter.poll(future.as_mut(), cx);
            self.throttle_if_late();
            if let Poll::Ready(output) = output {
                if output.is_ok() {
                    self.permit.release(used);
                } else {
                    self.failure = Some(Failure { used, cpu_at_end: thread_cpu_time() });
                }
                return Poll::Ready(Ok(output));
            }
            if self.limits.cpu.is_some_and(|limit| self.meter.cpu > limit) {
                self.failure = Some(Failure { used, cpu_at_end: thread_cpu_time() });
                return Poll::Ready(Err(CpuLimitExceeded));
            }
            if yielded {
                self.permit.on_tick(used, cx.waker());
            } else {
                self.permit.release(used);
                self.is_in_host_call = true;
                self.concurrency.enter_host_call();
            }
            Poll::Pending
        })
        .await
    }

    /// Records the current wait for a processor, if there is one.
    pub(crate) fn stop_waiting(&mut self) {
        self.meter.stop_waiting();
        self.throttle_if_late();
    }

    fn poll_permit(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let acquired = self.permit.poll_acquire(cx);
        if acquired.is_pending() {
            self.meter.start_waiting(self.permit.limited_by());
        }
        acquired
    }

    fn throttle_if_late(&mut self) {
        if !self.is_late && self.meter.waited > self.limits.deadline / LATE_DIVISOR {
            self.is_late = true;
            self.concurrency.throttle();
        }
    }

    fn leave_host_call(&mut self) {
        if std::mem::take(&mut self.is_in_host_call) {
            self.concurrency.leave_host_call();
        }
    }
}

impl Drop for TimeSlicer<'_> {
    fn drop(&mut self) {
        self.leave_host_call();

        if let Some(Failure { used, cpu_at_end }) = self.failure {
            let cleanup = thread_cpu_time().saturating_sub(cpu_at_end);
            self.permit.release(used + cleanup);
        }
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
    was_polled: bool,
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
        let start = Instant::now();
        // Most calls end in their first poll. Measuring that by wall-clock time saves them system
        // calls.
        let cpu_before = self.was_polled.then(thread_cpu_time);
        self.was_polled = true;
        YIELDED.set(false);
        let output = future.poll(cx);
        let end = Instant::now();
        let used = match cpu_before {
            Some(before) => thread_cpu_time().saturating_sub(before),
            None => (end - start).min(MAX_POLL_TIME),
        };

        self.cpu += used;
        let yielded = output.is_pending() && YIELDED.get();
        self.ready_since = yielded.then_some(end);
        PollResult { output, used, yielded }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::TenantLimits;
    use std::pin::pin;

    async fn run<F: Future>(meter: &mut Meter, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|cx| meter.poll(future.as_mut(), cx).output).await
    }

    #[tokio::test]
    async fn only_a_failed_call_keeps_its_permit_until_the_slicer_is_dropped() {
        let semaphore = FairSemaphore::for_cpu(1);
        semaphore.set_tenant(0, &TenantLimits::default());
        let (concurrency, limits) = (ConcurrencyLimiter::new(1), Limits::default());

        for (result, holding) in [(Ok(()), 0), (Err(()), 1)] {
            let permit = Permit::new(&semaphore, 0);
            let mut slicer = TimeSlicer::new(permit, &concurrency, &limits, Duration::ZERO);
            assert!(slicer.run(pin!(async { result })).await.is_ok());
            assert_eq!(semaphore.calls(0).holding, holding, "after {result:?}");

            drop(slicer);
            assert_eq!(semaphore.calls(0).holding, 0);
        }
    }

    #[tokio::test]
    async fn sleeping_counts_neither_as_computing_nor_as_waiting() {
        let mut meter = Meter::default();
        run(&mut meter, tokio::time::sleep(Duration::from_millis(50))).await;
        assert!(meter.cpu < Duration::from_millis(20), "{meter:?}");
        assert_eq!(meter.waited, Duration::ZERO);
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

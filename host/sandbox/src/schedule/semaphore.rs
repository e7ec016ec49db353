//! Slots that calls wait for: to compute, and to create an instance.
//!
//! [`FairQueue`] decides which call goes next. This module adds the lock and the wake-ups, and
//! releases the slot or queue entry of a dropped call.

use std::borrow::Borrow;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;

use super::queue::{FairQueue, LimitedBy, UsageMetric};
use crate::settings::TenantLimits;

/// Number of calls that may compute for each core, or for each guest thread if their number is
/// configured. With several slots, a thread still has work while some of the calls are in host
/// calls.
const SLOTS_PER_CORE: usize = 4;
/// By default, a tenant may use a quarter of a pool's instances.
const DEFAULT_SHARE_DIVISOR: usize = 4;

/// How long a call computes before it gives way to another call of the same tenant. Long compared
/// with the cost of a switch, short compared with a deadline.
const QUANTUM: Duration = Duration::from_millis(5);

/// A fixed number of slots, shared by all tenants.
#[derive(Debug)]
pub(crate) struct FairSemaphore {
    metric: UsageMetric,
    capacity: usize,
    queue: Mutex<FairQueue<Waker>>,
}

/// The number of a tenant's calls at a semaphore.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Calls {
    pub(crate) holding: usize,
    pub(crate) waiting: usize,
}

impl FairSemaphore {
    /// Creates the slots for computing. Tenants with little processor time go first.
    pub(crate) fn for_cpu(cores: usize) -> Self {
        Self::new(UsageMetric::CpuTime, cores.saturating_mul(SLOTS_PER_CORE))
    }

    /// Creates the slots for a pool's instances. Tenants with few instances go first.
    pub(crate) fn for_instances(size: usize) -> Self {
        Self::new(UsageMetric::Slots, size)
    }

    fn new(metric: UsageMetric, capacity: usize) -> Self {
        let queue = Mutex::new(FairQueue::new(metric, capacity));
        Self { metric, capacity, queue }
    }

    /// Adds a tenant or changes its limits.
    pub(crate) fn set_tenant(&self, tenant: usize, limits: &TenantLimits) {
        let max_slots = match self.metric {
            UsageMetric::CpuTime => limits.max_running,
            UsageMetric::Slots => limits.instances.unwrap_or(self.capacity / DEFAULT_SHARE_DIVISOR),
        };
        self.update(|queue| queue.set_tenant(tenant, limits.weight, max_slots));
    }

    /// Returns how many of the tenant's calls hold a slot, and how many wait for one.
    pub(crate) fn calls(&self, tenant: usize) -> Calls {
        let queue = self.queue.lock();
        Calls { holding: queue.held(tenant), waiting: queue.waiting(tenant) }
    }

    pub(crate) fn limited_by(&self, tenant: usize) -> LimitedBy {
        self.queue.lock().limited_by(tenant)
    }

    /// Whether a call waits that could use a slot of this tenant.
    pub(crate) fn is_contended(&self, tenant: usize) -> bool {
        self.queue.lock().is_contended(tenant)
    }

    /// Whether this tenant should give a slot to another one that has clearly fewer.
    pub(crate) fn is_over_fair_share(&self, tenant: usize) -> bool {
        self.queue.lock().is_over_fair_share(tenant)
    }

    /// Applies a change, then wakes the calls that got a slot. Wakes them after releasing the lock,
    /// because that runs code of the runtime.
    fn update<R>(&self, update: impl FnOnce(&mut FairQueue<Waker>) -> R) -> R {
        let mut queue = self.queue.lock();
        let result = update(&mut queue);
        let woken: Vec<_> = std::iter::from_fn(|| queue.grant_next()).collect();
        drop(queue);
        woken.into_iter().for_each(Waker::wake);
        result
    }
}

/// One call's request for a slot. It starts without one, and can acquire and release a slot many
/// times. Dropping it releases the slot or leaves the queue.
#[derive(Debug)]
pub(crate) struct Permit<S: Borrow<FairSemaphore>> {
    semaphore: S,
    tenant: usize,
    state: PermitState,
    /// Time used since the call got its slot.
    cpu_time: Duration,
    limited_by: Option<LimitedBy>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PermitState {
    Idle,
    /// With its ticket in the queue.
    Waiting(u64),
    Holding,
}

impl<S: Borrow<FairSemaphore>> Permit<S> {
    pub(crate) fn new(semaphore: S, tenant: usize) -> Self {
        Self {
            semaphore,
            tenant,
            state: PermitState::Idle,
            cpu_time: Duration::ZERO,
            limited_by: None,
        }
    }

    /// Why the call last had to wait. `None` if it never did.
    pub(crate) fn limited_by(&self) -> Option<LimitedBy> {
        self.limited_by
    }

    /// Waits for a slot. After returning `Pending`, the call stays in the queue until it gets a
    /// slot or is dropped.
    pub(crate) fn poll_acquire(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match self.state {
            PermitState::Holding => return Poll::Ready(()),
            PermitState::Idle => {
                let mut queue = self.semaphore.borrow().queue.lock();
                if !queue.try_acquire(self.tenant) {
                    self.limited_by = Some(queue.limited_by(self.tenant));
                    self.state =
                        PermitState::Waiting(queue.enqueue(self.tenant, cx.waker().clone()));
                    return Poll::Pending;
                }
            }
            PermitState::Waiting(ticket) => {
                if let Some(waker) =
                    self.semaphore.borrow().queue.lock().waiter(self.tenant, ticket)
                {
                    waker.clone_from(cx.waker());
                    return Poll::Pending;
                }
            }
        }

        self.start_holding();
        Poll::Ready(())
    }

    /// Releases the slot and charges the time that the call used.
    pub(crate) fn release(&mut self, used: Duration) {
        if self.state != PermitState::Holding {
            return;
        }
        self.state = PermitState::Idle;
        self.semaphore.borrow().update(|queue| {
            queue.charge(self.tenant, used);
            queue.release(self.tenant);
        });
    }

    /// Called when a tick ended the call's turn. Keeps the slot, or gives it to a waiting call that
    /// should have it.
    pub(crate) fn on_tick(&mut self, used: Duration, waker: &Waker) {
        if self.state != PermitState::Holding {
            return;
        }

        self.cpu_time += used;
        let tenant = self.tenant;
        let quantum_is_over = self.cpu_time >= QUANTUM;
        let queued = self.semaphore.borrow().update(|queue| {
            queue.charge(tenant, used);
            let yields_within_tenant = quantum_is_over && queue.waiting(tenant) > 0;
            if !yields_within_tenant && !queue.should_yield(tenant) {
                return None;
            }
            // Queue before releasing the slot, so that the tenant doesn't count as idle.
            let queued = (queue.enqueue(tenant, waker.clone()), queue.limited_by(tenant));
            queue.release(tenant);
            Some(queued)
        });

        if let Some((ticket, limited_by)) = queued {
            self.state = PermitState::Waiting(ticket);
            self.limited_by = Some(limited_by);
        }
    }

    fn start_holding(&mut self) {
        self.state = PermitState::Holding;
        self.cpu_time = Duration::ZERO;
    }
}

impl<S: Borrow<FairSemaphore>> Drop for Permit<S> {
    fn drop(&mut self) {
        let tenant = self.tenant;
        match self.state {
            PermitState::Idle => {}
            PermitState::Holding => self.semaphore.borrow().update(|queue| queue.release(tenant)),
            PermitState::Waiting(ticket) => self.semaphore.borrow().update(|queue| {
                // The call may have been given a slot without noticing it yet.
                if !queue.cancel(tenant, ticket) {
                    queue.release(tenant);
                }
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use tokio::time::{sleep, timeout};

    impl<S: Borrow<FairSemaphore>> Permit<S> {
        /// Takes a slot if one is free. Returns whether the permit holds one.
        pub(crate) fn try_acquire(&mut self) -> bool {
            if self.state == PermitState::Idle
                && self.semaphore.borrow().queue.lock().try_acquire(self.tenant)
            {
                self.start_holding();
            }
            self.state == PermitState::Holding
        }
    }

    fn semaphore(tenants: usize, max_running: usize) -> Arc<FairSemaphore> {
        let semaphore = FairSemaphore::for_cpu(1);
        let limits = TenantLimits { max_running, ..TenantLimits::default() };
        (0..tenants).for_each(|tenant| semaphore.set_tenant(tenant, &limits));
        Arc::new(semaphore)
    }

    fn permit(semaphore: &Arc<FairSemaphore>, tenant: usize) -> Permit<Arc<FairSemaphore>> {
        Permit::new(semaphore.clone(), tenant)
    }

    async fn acquire(permit: &mut Permit<Arc<FairSemaphore>>) {
        poll_fn(|cx| permit.poll_acquire(cx)).await;
    }

    #[tokio::test]
    async fn the_slot_of_a_dropped_call_goes_to_the_next_one() {
        let semaphore = semaphore(1, 1);
        let mut first = permit(&semaphore, 0);
        assert!(first.try_acquire());
        let (mut second, mut third) = (permit(&semaphore, 0), permit(&semaphore, 0));
        for waiting in [&mut second, &mut third] {
            assert!(timeout(Duration::from_millis(1), acquire(waiting)).await.is_err());
            assert_eq!(waiting.limited_by(), Some(LimitedBy::Tenant));
        }
        first.release(Duration::ZERO);
        // The second call was given the slot, but hasn't noticed it yet.
        assert_eq!(semaphore.calls(0), Calls { holding: 1, waiting: 1 });
        drop(second);
        assert_eq!(semaphore.calls(0), Calls { holding: 1, waiting: 0 });
        timeout(Duration::from_secs(10), acquire(&mut third)).await.expect("a slot");
        drop((first, third));
        assert_eq!(semaphore.calls(0), Calls { holding: 0, waiting: 0 });
    }

    #[tokio::test]
    async fn a_call_keeps_its_slot_at_a_tick_unless_another_is_due() {
        let semaphore = semaphore(2, 4);
        let waker = Waker::noop();
        let mut held: Vec<_> = (0..4).map(|_| permit(&semaphore, 0)).collect();
        assert!(held.iter_mut().all(Permit::try_acquire));
        for _ in 0..100 {
            held[0].on_tick(Duration::from_millis(1), waker);
            assert!(held[0].try_acquire(), "nobody waits");
        }
        let mut other = permit(&semaphore, 1);
        assert!(timeout(Duration::from_millis(1), acquire(&mut other)).await.is_err());
        held[1].on_tick(Duration::from_millis(1), waker);
        assert!(!held[1].try_acquire(), "the other tenant has lower usage");
        timeout(Duration::from_secs(10), acquire(&mut other)).await.expect("a slot");
        // Calls of the same tenant take turns only after a whole quantum.
        held[2].on_tick(QUANTUM / 2, waker);
        assert!(held[2].try_acquire());
        held[2].on_tick(QUANTUM / 2, waker);
        assert!(!held[2].try_acquire());
    }

    /// Counts a computing call until dropped.
    struct RunningGuard<'a>(&'a AtomicUsize);

    impl<'a> RunningGuard<'a> {
        fn new(running: &'a AtomicUsize, peak: &AtomicUsize) -> Self {
            peak.fetch_max(running.fetch_add(1, SeqCst) + 1, SeqCst);
            Self(running)
        }
    }

    impl Drop for RunningGuard<'_> {
        fn drop(&mut self) {
            self.0.fetch_sub(1, SeqCst);
        }
    }

    /// Takes a slot fifty times, and computes until a tick or a host call.
    async fn simulate_call(
        call: usize,
        mut permit: Permit<Arc<FairSemaphore>>,
        running: &AtomicUsize,
        peak: &AtomicUsize,
    ) {
        for turn in 0..50 {
            acquire(&mut permit).await;
            let computing = RunningGuard::new(running, peak);
            tokio::task::yield_now().await;
            drop(computing);
            match (call + turn) % 3 {
                0 => permit.release(Duration::from_micros(7)),
                _ => permit.on_tick(Duration::from_millis(1), Waker::noop()),
            }
        }
    }

    /// All calls get a slot and release it, even if others are dropped at any time.
    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn no_wake_up_is_lost() {
        let semaphore = semaphore(7, 3);
        let counts = Arc::new((AtomicUsize::new(0), AtomicUsize::new(0)));
        let mut calls = tokio::task::JoinSet::new();
        for call in 0..400_usize {
            let (permit, counts) = (permit(&semaphore, call % 7), counts.clone());
            let max_time = match call % 5 {
                0 => Duration::from_micros(call as u64 * 10),
                _ => Duration::from_secs(60),
            };
            calls.spawn(async move {
                timeout(max_time, simulate_call(call, permit, &counts.0, &counts.1)).await.is_ok()
            });
            if call % 50 == 0 {
                sleep(Duration::from_millis(1)).await;
            }
        }
        let ended = calls.join_all().await;
        assert!(ended.iter().filter(|ended| **ended).count() >= 320, "a call was forgotten");
        assert_eq!(counts.1.load(SeqCst), 4, "peak of concurrent calls");
        assert!((0..7).all(|tenant| semaphore.calls(tenant) == Calls { holding: 0, waiting: 0 }));
    }
}

//! A semaphore that shares the slots of an instance pool fairly among tenants. Each instance needs
//! one slot.
//!
//! [`FairQueue`] decides which call goes next. This module adds the lock and the wake-ups, and
//! releases the slot or queue entry of a dropped call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

use super::queue::{FairQueue, LimitedBy};
use crate::settings::TenantLimits;

/// By default, a tenant may use a quarter of a pool's instances.
const DEFAULT_SHARE_DIVISOR: usize = 4;

/// Limits the slots of each tenant. If the tenants share one pool, it also limits their sum.
#[derive(Debug)]
pub(crate) struct FairSemaphore {
    /// The size of the pool.
    capacity: usize,
    /// `host.max_instances`. Some pools have a lower capacity than this.
    max_instances: usize,
    queue: Mutex<FairQueue<Waker>>,
}

impl FairSemaphore {
    /// Creates the semaphore for one pool that all tenants share.
    pub(crate) fn new(capacity: usize, max_instances: usize) -> Self {
        let queue = Mutex::new(FairQueue::new(capacity));
        Self { capacity, max_instances, queue }
    }

    /// Creates the semaphore for tenants that each have a separate pool of this capacity, in their
    /// worker process. No tenant then waits for another one's slots.
    pub(crate) fn for_separate_pools(capacity: usize, max_instances: usize) -> Self {
        Self { capacity, max_instances, queue: Mutex::new(FairQueue::new(usize::MAX)) }
    }

    pub(crate) fn remove_tenant(&self, tenant: usize) {
        self.queue.lock().remove_tenant(tenant);
    }

    /// Adds a tenant or changes its limits.
    pub(crate) fn set_tenant(&self, tenant: usize, limits: &TenantLimits) {
        let max_slots = self.max_slots(limits);
        self.update(|queue| queue.set_tenant(tenant, limits.weight, max_slots));
    }

    /// The number of slots that a tenant may have in this pool.
    ///
    /// Operators choose a tenant's limit with `host.max_instances` in mind, but some pools are
    /// smaller than that, and one tenant could fill them. So the limit shrinks with the pool: a
    /// limit of 256 of 512 instances becomes 128 in a pool of 256. It doesn't shrink below the
    /// default share. It never exceeds the capacity, which is also the size of a worker's own pool.
    fn max_slots(&self, limits: &TenantLimits) -> usize {
        let default_share = self.capacity / DEFAULT_SHARE_DIVISOR;
        let Some(limit) = limits.instances else { return default_share };

        let scaled = limit.saturating_mul(self.capacity) / self.max_instances;
        limit.min(scaled.max(default_share)).min(self.capacity)
    }

    /// How many of the tenant's calls wait for a slot.
    pub(crate) fn waiting(&self, tenant: usize) -> usize {
        self.queue.lock().waiting(tenant)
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

    /// Ends what [`Permit::leave`] began. That frees no slot, so the tenant's calls may now wait for
    /// the host instead of their own limit. They are woken, so that they can evict idle instances.
    fn finish_leaving(&self, tenant: usize) {
        self.update(|queue| queue.finish_leaving(tenant));
        let waiting = Vec::from_iter(self.queue.lock().waiting_for_host(tenant).cloned());
        waiting.into_iter().for_each(Waker::wake);
    }

    /// Applies a change, then wakes the calls that got a slot. It releases the lock first, because
    /// waking a task runs code of the async runtime.
    fn update<R>(&self, update: impl FnOnce(&mut FairQueue<Waker>) -> R) -> R {
        let mut queue = self.queue.lock();
        let result = update(&mut queue);
        let woken: Vec<_> = std::iter::from_fn(|| queue.grant_next()).collect();
        drop(queue);
        woken.into_iter().for_each(Waker::wake);
        result
    }
}

/// One call's request for a slot. Dropping it releases the slot or leaves the queue.
#[derive(Debug)]
pub(crate) struct Permit {
    semaphore: Arc<FairSemaphore>,
    tenant: usize,
    state: PermitState,
    has_left: AtomicBool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PermitState {
    Idle,
    /// The call is in the queue, with this ticket.
    Waiting(u64),
    Holding,
}

impl Permit {
    pub(crate) fn new(semaphore: Arc<FairSemaphore>, tenant: usize) -> Self {
        Self { semaphore, tenant, state: PermitState::Idle, has_left: AtomicBool::new(false) }
    }

    /// Gives the slot back for other tenants. Until the permit is dropped, it still counts towards
    /// its own tenant's limit.
    pub(crate) fn leave(&self) {
        if self.state == PermitState::Holding && !self.has_left.swap(true, Relaxed) {
            self.semaphore.update(|queue| queue.start_leaving(self.tenant));
        }
    }

    /// Waits for a slot. After returning `Pending`, the call stays in the queue until it gets a
    /// slot or is dropped.
    pub(crate) fn poll_acquire(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        match self.state {
            PermitState::Holding => return Poll::Ready(()),
            PermitState::Idle => {
                let mut queue = self.semaphore.queue.lock();
                if !queue.try_acquire(self.tenant) {
                    self.state =
                        PermitState::Waiting(queue.enqueue(self.tenant, cx.waker().clone()));
                    return Poll::Pending;
                }
            }
            PermitState::Waiting(ticket) => {
                if let Some(waker) = self.semaphore.queue.lock().waiter(self.tenant, ticket) {
                    waker.clone_from(cx.waker());
                    return Poll::Pending;
                }
            }
        }

        self.state = PermitState::Holding;
        Poll::Ready(())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let tenant = self.tenant;
        match self.state {
            PermitState::Idle => {}
            PermitState::Holding if *self.has_left.get_mut() => {
                self.semaphore.finish_leaving(tenant)
            }
            PermitState::Holding => self.semaphore.update(|queue| queue.release(tenant)),
            PermitState::Waiting(ticket) => self.semaphore.update(|queue| {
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
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
    use std::time::Duration;
    use tokio::time::{sleep, timeout};

    /// How many of the tenant's calls hold a slot, and how many wait.
    fn calls(semaphore: &FairSemaphore, tenant: usize) -> (usize, usize) {
        let queue = semaphore.queue.lock();
        (queue.held(tenant), queue.waiting(tenant))
    }

    fn semaphore(tenants: usize, instances: usize) -> Arc<FairSemaphore> {
        let semaphore = FairSemaphore::new(4, 4);
        let limits = TenantLimits { instances: Some(instances), ..TenantLimits::default() };
        (0..tenants).for_each(|tenant| semaphore.set_tenant(tenant, &limits));
        Arc::new(semaphore)
    }

    fn permit(semaphore: &Arc<FairSemaphore>, tenant: usize) -> Permit {
        Permit::new(semaphore.clone(), tenant)
    }

    async fn acquire(permit: &mut Permit) {
        poll_fn(|cx| permit.poll_acquire(cx)).await;
    }

    #[tokio::test]
    async fn the_slot_of_a_dropped_call_goes_to_the_next_one() {
        let semaphore = semaphore(1, 1);
        let mut first = permit(&semaphore, 0);
        acquire(&mut first).await;
        let (mut second, mut third) = (permit(&semaphore, 0), permit(&semaphore, 0));
        for waiting in [&mut second, &mut third] {
            assert!(timeout(Duration::from_millis(1), acquire(waiting)).await.is_err());
        }
        drop(first);
        // The second call was given the slot, but hasn't noticed it yet.
        assert_eq!(calls(&semaphore, 0), (1, 1));
        drop(second);
        assert_eq!(calls(&semaphore, 0), (1, 0));
        timeout(Duration::from_secs(10), acquire(&mut third)).await.expect("a slot");
        drop(third);
        assert_eq!(calls(&semaphore, 0), (0, 0));
    }

    #[test]
    fn a_limit_below_max_instances_fills_no_pool() {
        // `expected` is the number of slots that a tenant with this limit gets.
        for (capacity, max_instances, limit, expected) in [
            (512, 512, 300, 300),
            (256, 512, 10, 10),
            (256, 512, 256, 128),
            (256, 512, 511, 255),
            (256, 10_000, 375, 64),
            (1_500, 10_000, 375, 375),
            (1_500, 10_000, 5_000, 750),
        ] {
            let semaphore = FairSemaphore::new(capacity, max_instances);
            let limits = TenantLimits { instances: Some(limit), ..TenantLimits::default() };
            semaphore.set_tenant(0, &limits);
            semaphore.set_tenant(1, &limits);

            let mut queue = semaphore.queue.lock();
            while queue.try_acquire(0) {}
            assert_eq!(queue.held(0), expected, "{limit} of {max_instances}");
            assert!(queue.try_acquire(1));
        }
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

    /// Takes a slot fifty times.
    async fn simulate_calls(
        semaphore: Arc<FairSemaphore>,
        tenant: usize,
        running: &AtomicUsize,
        peak: &AtomicUsize,
    ) {
        for _ in 0..50 {
            let mut permit = permit(&semaphore, tenant);
            acquire(&mut permit).await;
            let _running = RunningGuard::new(running, peak);
            tokio::task::yield_now().await;
        }
    }

    /// All calls get a slot and release it, even if others are dropped at any time.
    #[tokio::test(flavor = "multi_thread", worker_threads = 4)]
    async fn no_wake_up_is_lost() {
        let semaphore = semaphore(7, 3);
        let counts = Arc::new((AtomicUsize::new(0), AtomicUsize::new(0)));
        let mut tasks = tokio::task::JoinSet::new();
        for call in 0..400_usize {
            let (semaphore, counts) = (semaphore.clone(), counts.clone());
            let max_time = match call % 5 {
                0 => Duration::from_micros(call as u64 * 10),
                _ => Duration::from_secs(60),
            };
            tasks.spawn(async move {
                timeout(max_time, simulate_calls(semaphore, call % 7, &counts.0, &counts.1))
                    .await
                    .is_ok()
            });
            if call % 50 == 0 {
                sleep(Duration::from_millis(1)).await;
            }
        }
        let ended = tasks.join_all().await;
        assert!(ended.iter().filter(|ended| **ended).count() >= 320, "a call was forgotten");
        assert_eq!(counts.1.load(SeqCst), 4, "peak of concurrent calls");
        assert!((0..7).all(|tenant| calls(&semaphore, tenant) == (0, 0)));
    }
}

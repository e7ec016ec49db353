//! The tenants of a sandbox, with their limits and usage.
//!
//! Some items mention last calls. Such a call has no message, and lets an instance finish its
//! background work before it ends.

mod call_log;
mod failed_requests;
mod log_buffer;
mod log_limiter;
mod meter;
mod rollback_budget;
mod usage;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use pumphouse_contract::isolation::WorkerStatus;
use pumphouse_contract::metering::Metered;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::{HandlerUsage, TenantStatus, Usage};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::budget::{Budget, TenantBudget};
use crate::schedule::{ConcurrencyLimiter, FairSemaphore};
use crate::settings::TenantLimits;
use failed_requests::FailedRequests;
use log_buffer::LogBuffer;
use log_limiter::LogLimiter;
use meter::Meter;
use rollback_budget::RollbackBudget;
use usage::UsageRecorder;

pub(crate) use call_log::{CallLog, VersionLog, no_message};
pub use log_buffer::{HandlerLog, LogLine};
pub(crate) use log_limiter::Author;
pub(crate) use usage::LogUsage;

/// Maximum number of deployments that read their files concurrently. The same number limits each
/// tenant, and the host as a whole.
pub(crate) const MAX_CONCURRENT_DEPLOYS: usize = 2;

const MAX_UNLOADED_HANDLERS: usize = 64;

/// A tenant's quota and the id of its reset are set before the tenant is loaded. The sandbox keeps
/// them this long if the tenant then gets neither limits nor a handler.
pub(crate) const MAX_TIME_TO_LOAD: Duration = Duration::from_mins(1);

/// One tenant, shared by its handlers.
#[derive(Debug)]
pub(crate) struct Tenant {
    /// Identifies the tenant in each [`FairSemaphore`] and in the memory budget. Ids are never
    /// reused, so nothing that a forgotten tenant has left can count for another one.
    pub(crate) id: usize,
    pub(crate) name: Arc<str>,
    pub(crate) budget: Arc<TenantBudget>,
    pub(crate) concurrency: ConcurrencyLimiter,
    /// Its calls that wait for memory, or for an instance to become idle.
    calls_without_instance: AtomicUsize,
    pub(crate) log_buffer: LogBuffer,
    /// Limits how many of the tenant's deployments read their files or wait for the host's permit
    /// to do so. One tenant therefore can't fill the host's queue.
    pub(crate) deploy_limit: Arc<Semaphore>,
    pub(crate) rollback_budget: RollbackBudget,
    pub(crate) meter: Meter,
    limits: ArcSwap<TenantLimits>,
    usage: UsageRecorder,
    log_limiter: LogLimiter,
    /// Its handlers by name.
    handlers: Mutex<BTreeMap<String, Weak<Owner>>>,
    /// The earliest time to forget the tenant. `None` while it is loaded.
    forget_at: Mutex<Option<Instant>>,
}

impl Tenant {
    pub(crate) fn limits(&self) -> TenantLimits {
        **self.limits.load()
    }

    /// Whether a line with this much text may be logged now.
    pub(crate) fn may_log(&self, author: Author, text_bytes: usize) -> bool {
        let rate = self.limits.load().log_bytes_per_second;
        self.log_limiter.allows(&self.name, rate, author, text_bytes)
    }

    /// Shows a call as waiting for memory or connections, until the guard is dropped. It needs no
    /// processor meanwhile, so it doesn't count towards the tenant's limit on unfinished calls, and
    /// the tenant's other handlers still get messages.
    pub(crate) fn count_as_blocked(&self) -> BlockedGuard<'_> {
        self.concurrency.enter_host_call();
        BlockedGuard(self.count_as_waiting())
    }

    /// Shows a call as waiting, until the guard is dropped.
    pub(crate) fn count_as_waiting(&self) -> WaitingGuard<'_> {
        self.calls_without_instance.fetch_add(1, Relaxed);
        WaitingGuard(self)
    }

    /// Counts a last call among the tenant's unfinished calls, until the guard is dropped.
    pub(crate) fn count_last_call(self: &Arc<Self>) -> LastCallGuard {
        self.concurrency.start_call();
        LastCallGuard(self.clone())
    }

    pub(crate) fn forget_usage(&self) {
        self.usage.forget();
        self.meter.forget();
    }

    /// Whether the tenant was released, or hasn't been loaded yet.
    pub(crate) fn is_released(&self) -> bool {
        self.forget_at.lock().is_some()
    }

    pub(crate) fn take_metered(&self) -> Option<Metered> {
        if self.is_released() { self.meter.take_rest() } else { self.meter.take() }
    }

    /// Whether forgetting the tenant would lose none of its output, and refill none of its budgets.
    fn is_settled(&self, now: Instant) -> bool {
        self.log_buffer.is_empty()
            && !self.meter.has_rest()
            && self.log_limiter.is_settled(now)
            && self.rollback_budget.is_full(now)
    }

    fn status(&self, pools: &[Arc<FairSemaphore>]) -> TenantStatus {
        let waiting_for_pools = pools.iter().map(|pool| pool.waiting(self.id));
        let without_instance = self.calls_without_instance.load(Relaxed);
        let (waits_for, cause) = self.budget.shortage().unzip();
        TenantStatus {
            name: self.name.to_string(),
            usage: Usage { cpu: self.meter.cpu(), ..self.usage.snapshot() },
            handlers: self.handler_usage(),
            weight: self.limits.load().weight,
            running: 0,
            waiting: waiting_for_pools.sum::<usize>() + without_instance,
            throttled: self.concurrency.is_throttled(),
            workers: WorkerStatus {
                waits_for,
                shortage_cause: cause.flatten(),
                ..WorkerStatus::default()
            },
        }
    }

    fn handler_usage(&self) -> Vec<HandlerUsage> {
        let handlers = self.handlers.lock().clone().into_iter();
        let usage = handlers.filter_map(|(name, owner)| {
            Some(HandlerUsage { name, usage: owner.upgrade()?.handler_usage.snapshot() })
        });
        usage.collect()
    }
}

pub(crate) struct LastCallGuard(Arc<Tenant>);

impl Drop for LastCallGuard {
    fn drop(&mut self) {
        self.0.concurrency.end_call(false);
    }
}

pub(crate) struct WaitingGuard<'a>(&'a Tenant);

impl Drop for WaitingGuard<'_> {
    fn drop(&mut self) {
        self.0.calls_without_instance.fetch_sub(1, Relaxed);
    }
}

pub(crate) struct BlockedGuard<'a>(WaitingGuard<'a>);

impl Drop for BlockedGuard<'_> {
    fn drop(&mut self) {
        self.0.0.concurrency.leave_host_call();
    }
}

/// The tenant and the handler that a call or an instance belongs to. All versions of a handler
/// share it.
#[derive(Debug)]
pub(crate) struct Owner {
    pub(crate) tenant: Arc<Tenant>,
    handler_usage: UsageRecorder,
    /// The recent failures of background work. They are kept for the handler instead of the
    /// version, because a version's last calls run after it was replaced.
    background_failures: FailedRequests,
    /// One token for each earlier configuration of this handler, because the instances from before
    /// a reload may still run. Cancelling a token cancels the last calls of that configuration's
    /// instances.
    unloaded_handlers: Mutex<VecDeque<CancellationToken>>,
}

impl Owner {
    /// Keeps the token of an unloaded handler, so that revoking a grant later can still cancel its
    /// last calls. If there are too many tokens, cancels the oldest instead of just forgetting it.
    pub(crate) fn add_unloaded_handler(&self, cancel_last_calls: CancellationToken) {
        let mut unloaded = self.unloaded_handlers.lock();
        unloaded.push_back(cancel_last_calls);
        if unloaded.len() > MAX_UNLOADED_HANDLERS {
            unloaded.pop_front().inspect(CancellationToken::cancel);
        }
    }

    pub(crate) fn cancel_earlier_last_calls(&self) {
        self.unloaded_handlers.lock().drain(..).for_each(|token| token.cancel());
    }

    /// Records usage for the handler and for the tenant.
    pub(crate) fn record(&self, record: impl Fn(&UsageRecorder)) {
        record(&self.handler_usage);
        record(&self.tenant.usage);
    }
}

/// All tenants that have limits or had handlers, until they are released and forgotten.
#[derive(Debug)]
pub(crate) struct TenantRegistry {
    pub(crate) budget: Arc<Budget>,
    state: Mutex<RegistryEntries>,
}

#[derive(Debug, Default, Clone)]
struct RegistryEntries {
    tenants: BTreeMap<Arc<str>, Arc<Tenant>>,
    /// The semaphore of each instance pool.
    pools: Vec<Arc<FairSemaphore>>,
    next_id: usize,
}

impl TenantRegistry {
    pub(crate) fn new(budget: Arc<Budget>) -> Self {
        Self { budget, state: Mutex::default() }
    }

    /// Tells an instance pool's semaphore about all current and future tenants.
    pub(crate) fn add_pool(&self, semaphore: FairSemaphore) -> Arc<FairSemaphore> {
        let pool = Arc::new(semaphore);
        let mut state = self.state.lock();
        state.tenants.values().for_each(|tenant| pool.set_tenant(tenant.id, &tenant.limits.load()));
        state.pools.push(pool.clone());
        pool
    }

    /// Returns the owner for a handler's full name, `tenant/name`. It is kept as long as a handler
    /// of that name exists.
    pub(crate) fn owner(&self, handler: &str) -> Arc<Owner> {
        let tenant = self.get_or_create(tenant_of(handler));
        let mut handlers = tenant.handlers.lock();
        if let Some(owner) = handlers.get(handler).and_then(Weak::upgrade) {
            return owner;
        }

        // Cleaning up only at powers of two keeps the average cost per handler constant.
        if handlers.len().is_power_of_two() {
            handlers.retain(|_, owner| owner.strong_count() > 0);
        }

        let owner = Arc::new(Owner {
            tenant: tenant.clone(),
            handler_usage: UsageRecorder::new(),
            background_failures: FailedRequests::default(),
            unloaded_handlers: Mutex::default(),
        });
        handlers.insert(handler.to_owned(), Arc::downgrade(&owner));
        owner
    }

    pub(crate) fn set_limits(&self, name: &str, limits: TenantLimits) {
        let tenant = self.get_or_create(name);
        let state = self.state.lock();
        tenant.limits.store(Arc::new(limits));
        tenant.concurrency.set_max_running(limits.max_running);
        self.update_semaphores(&state, tenant.id, &limits);
    }

    pub(crate) fn status(&self) -> Vec<TenantStatus> {
        let RegistryEntries { tenants, pools, .. } = self.state.lock().clone();
        tenants.values().map(|tenant| tenant.status(&pools)).collect()
    }

    pub(crate) fn status_of(&self, name: &str) -> Option<TenantStatus> {
        let pools = self.state.lock().pools.clone();
        Some(self.get(name)?.status(&pools))
    }

    /// Logs how many log lines were dropped since the last report.
    pub(crate) fn report_dropped_logs(&self) {
        self.all().iter().for_each(|tenant| tenant.log_limiter.report(&tenant.name));
    }

    pub(crate) fn all(&self) -> Vec<Arc<Tenant>> {
        self.state.lock().tenants.values().cloned().collect()
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<Tenant>> {
        self.state.lock().tenants.get(name).cloned()
    }

    /// Returns the tenant with this name, and keeps it until it is released. If there is none,
    /// creates it with the default limits.
    pub(crate) fn get_or_create(&self, name: &str) -> Arc<Tenant> {
        let tenant = self.prepare(name);
        *tenant.forget_at.lock() = None;
        tenant
    }

    /// Lets [`Self::forget_released`] remove the tenant.
    pub(crate) fn release(&self, name: &str) -> Option<Arc<Tenant>> {
        self.get(name).inspect(|tenant| *tenant.forget_at.lock() = Some(Instant::now()))
    }

    /// Removes the released tenants that nothing uses any more. `forget_workers` must drop its own
    /// reference to the tenant, but only if that is the last one outside the registry.
    pub(crate) fn forget_released(&self, now: Instant, forget_workers: impl Fn(&Arc<Tenant>)) {
        let RegistryEntries { tenants, pools, .. } = &mut *self.state.lock();
        tenants.retain(|_, tenant| {
            if tenant.forget_at.lock().is_none_or(|time| now < time) || !tenant.is_settled(now) {
                return true;
            }
            forget_workers(tenant);

            // Nobody can get a new reference while the registry is locked. But the last user may
            // have changed the tenant since the checks above, so repeat them.
            let is_unused = Arc::get_mut(tenant).is_some_and(|tenant| {
                Arc::strong_count(&tenant.budget) == 1
                    && tenant.forget_at.get_mut().is_some_and(|time| time <= now)
                    && tenant.is_settled(now)
            });
            if is_unused {
                pools.iter().for_each(|pool| pool.remove_tenant(tenant.id));
            }
            !is_unused
        });
    }

    /// Like [`Self::get_or_create`], but keeps a new or released tenant only for
    /// [`MAX_TIME_TO_LOAD`].
    pub(crate) fn prepare(&self, name: &str) -> Arc<Tenant> {
        let forget_at = Instant::now() + MAX_TIME_TO_LOAD;
        let mut state = self.state.lock();
        if let Some(tenant) = state.tenants.get(name) {
            if let Some(time) = &mut *tenant.forget_at.lock() {
                *time = forget_at;
            }
            return tenant.clone();
        }

        let (id, limits) = (state.next_id, TenantLimits::default());
        state.next_id += 1;
        let tenant = Arc::new(Tenant {
            id,
            name: name.into(),
            budget: TenantBudget::new(self.budget.clone(), id, name.into()),
            deploy_limit: Arc::new(Semaphore::new(MAX_CONCURRENT_DEPLOYS)),
            rollback_budget: RollbackBudget::default(),
            meter: Meter::default(),
            concurrency: ConcurrencyLimiter::new(limits.max_running),
            calls_without_instance: AtomicUsize::new(0),
            log_buffer: LogBuffer::default(),
            limits: ArcSwap::from_pointee(limits),
            usage: UsageRecorder::new(),
            log_limiter: LogLimiter::default(),
            handlers: Mutex::default(),
            forget_at: Mutex::new(Some(forget_at)),
        });

        state.tenants.insert(tenant.name.clone(), tenant.clone());
        self.update_semaphores(&state, tenant.id, &limits);
        tenant
    }

    fn update_semaphores(&self, state: &RegistryEntries, tenant: usize, limits: &TenantLimits) {
        state.pools.iter().for_each(|pool| pool.set_tenant(tenant, limits));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Permit;

    #[test]
    fn a_handlers_usage_is_kept_as_long_as_the_handler_exists() {
        let tenants = TenantRegistry::new(Budget::new(None));
        let first = tenants.owner("acme/orders");
        first.record(UsageRecorder::record_dropped_call);
        assert_eq!(tenants.owner("acme/orders").handler_usage.snapshot().dropped, 1);
        assert_eq!(tenants.status()[0].handlers.len(), 1);
        drop(first);
        assert_eq!(tenants.status()[0].handlers, []);
        assert_eq!(tenants.owner("acme/orders").handler_usage.snapshot().dropped, 0);
    }

    #[test]
    fn limits_apply_to_pools_that_were_added_before_or_after_the_tenant() {
        let tenants = TenantRegistry::new(Budget::new(None));
        let early = tenants.get_or_create("early");
        let pool = tenants.add_pool(FairSemaphore::new(8, 8));
        let late = tenants.get_or_create("late");
        for tenant in [&early, &late] {
            let available = || {
                let permits = (0..8).map(|_| Permit::new(pool.clone(), tenant.id));
                let mut permits: Vec<_> = permits.collect();
                let cx = &mut std::task::Context::from_waker(std::task::Waker::noop());
                permits
                    .iter_mut()
                    .map(|permit| permit.poll_acquire(cx))
                    .filter(|it| it.is_ready())
                    .count()
            };
            assert_eq!(available(), 2, "a quarter of the pool");
            let limits = TenantLimits { instances: Some(5), ..TenantLimits::default() };
            tenants.set_limits(&tenant.name, limits);
            assert_eq!(available(), 5);
        }
    }
}

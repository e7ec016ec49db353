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

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use pumphouse_contract::isolation::WorkerStatus;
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

/// One tenant, shared by its handlers.
#[derive(Debug)]
pub(crate) struct Tenant {
    /// Identifies the tenant in each [`FairSemaphore`].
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

/// All tenants that have limits or had handlers.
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
}

impl TenantRegistry {
    pub(crate) fn new(budget: Arc<Budget>) -> Self {
        Self { budget, state: Mutex::default() }
    }

    /// Creates the semaphore for an instance pool that all current and future tenants share.
    pub(crate) fn add_pool(&self, size: usize, max_instances: usize) -> Arc<FairSemaphore> {
        let pool = Arc::new(FairSemaphore::new(size, max_instances));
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
        let RegistryEntries { tenants, pools } = self.state.lock().clone();
        let status = tenants.values().map(|tenant| {
            let waiting_for_pools = pools.iter().map(|pool| pool.waiting(tenant.id));
            let without_instance = tenant.calls_without_instance.load(Relaxed);
            let (waits_for, cause) = tenant.budget.shortage().unzip();
            TenantStatus {
                name: tenant.name.to_string(),
                usage: Usage { cpu: tenant.meter.cpu(), ..tenant.usage.snapshot() },
                handlers: tenant.handler_usage(),
                weight: tenant.limits.load().weight,
                running: 0,
                waiting: waiting_for_pools.sum::<usize>() + without_instance,
                throttled: tenant.concurrency.is_throttled(),
                workers: WorkerStatus {
                    waits_for,
                    shortage_cause: cause.flatten(),
                    ..WorkerStatus::default()
                },
            }
        });
        status.collect()
    }

    /// Logs how many log lines were dropped since the last report.
    pub(crate) fn report_dropped_logs(&self) {
        self.all().iter().for_each(|tenant| tenant.log_limiter.report(&tenant.name));
    }

    pub(crate) fn all(&self) -> Vec<Arc<Tenant>> {
        self.state.lock().tenants.values().cloned().collect()
    }

    /// Returns the tenant with this name. If there is none, creates it with the default limits.
    pub(crate) fn get_or_create(&self, name: &str) -> Arc<Tenant> {
        let mut state = self.state.lock();
        if let Some(tenant) = state.tenants.get(name) {
            return tenant.clone();
        }

        let limits = TenantLimits::default();
        let tenant = Arc::new(Tenant {
            id: state.tenants.len(),
            name: name.into(),
            budget: TenantBudget::new(self.budget.clone(), state.tenants.len(), name.into()),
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
        let pool = tenants.add_pool(8, 8);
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

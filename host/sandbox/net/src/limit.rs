//! Limits a resource for the whole host and for each tenant, so that no tenant can use it up.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Maximum number of connections in use, for the host and for one tenant. Idle connections have
/// separate limits of the same size.
const MAX_CONNECTIONS: usize = 8_192;
pub(crate) const MAX_CONNECTIONS_PER_TENANT: usize = 1_024;

/// Each tenant has this many reserved permits, which don't count towards the host's limit. So a
/// tenant can still work when other tenants have used up that limit. If the limit for one tenant is
/// below 32, each tenant has fewer reserved permits.
const MAX_RESERVED: usize = 4;

/// The limits of all tenants.
#[derive(Debug)]
pub(crate) struct Limits {
    host: Arc<Semaphore>,
    pub(crate) max_per_tenant: usize,
    tenants: Mutex<BTreeMap<String, Limit>>,
}

impl Limits {
    pub(crate) fn new(max: usize, max_per_tenant: usize) -> Self {
        Self { host: Arc::new(Semaphore::new(max)), max_per_tenant, tenants: Mutex::default() }
    }

    /// Creates the limits for one kind of connection, active or idle. Each kind may use a quarter
    /// of the files that the process may open.
    pub(crate) fn for_connections(max_open_files: Option<u64>) -> Self {
        let files = max_open_files.and_then(|files| usize::try_from(files).ok());
        let max = files.map_or(MAX_CONNECTIONS, |files| (files / 4).clamp(2, MAX_CONNECTIONS));
        Self::new(max, MAX_CONNECTIONS_PER_TENANT.min(max / 2))
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.host.available_permits() == 0
    }

    /// Adds each tenant's number of permits to its entry in `usage`. That includes requests that
    /// have passed the tenant's limit and still wait for the host's. Skips tenants without permits.
    pub(crate) fn add_usage(&self, usage: &mut BTreeMap<String, usize>) {
        for (tenant, limit) in &*self.tenants.lock() {
            let used = self.max_per_tenant - limit.tenant.available_permits();
            if used > 0 {
                *usage.entry(tenant.clone()).or_default() += used;
            }
        }
    }

    /// Removes the tenants that have no `Limit` and no `Permit`.
    pub(crate) fn forget_unused(&self) {
        self.tenants.lock().retain(|_, limit| Arc::strong_count(&limit.tenant) > 1);
    }

    pub(crate) fn for_tenant(&self, tenant: &str) -> Limit {
        let new = || Limit {
            host: self.host.clone(),
            tenant: Arc::new(Semaphore::new(self.max_per_tenant)),
            reserved: Arc::new(Semaphore::new(MAX_RESERVED.min(self.max_per_tenant / 8))),
        };
        self.tenants.lock().entry(tenant.to_owned()).or_insert_with(new).clone()
    }
}

/// The limit of one tenant.
#[derive(Debug, Clone)]
pub struct Limit {
    host: Arc<Semaphore>,
    tenant: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
}

/// Counts towards a tenant's and the host's limit until it is dropped.
#[derive(Debug)]
pub struct Permit {
    _reserved_or_host: OwnedSemaphorePermit,
    _tenant: OwnedSemaphorePermit,
}

impl Limit {
    /// Limits either the active or the idle connections of a worker, which has only one tenant.
    #[must_use]
    pub fn for_worker(max_open_files: Option<u64>) -> Self {
        Limits::for_connections(max_open_files).for_tenant("")
    }

    /// Waits for a permit. A request joins the queue for the host's limit only after it has passed
    /// its tenant's limit, so one tenant's backlog can't fill that shared queue. Never returns
    /// `None`, because the semaphores are never closed.
    pub async fn acquire(&self) -> Option<Permit> {
        let _tenant = self.tenant.clone().acquire_owned().await.ok()?;
        let _reserved_or_host = tokio::select! {
            biased;
            permit = self.reserved.clone().acquire_owned() => permit.ok()?,
            permit = self.host.clone().acquire_owned() => permit.ok()?,
        };
        Some(Permit { _reserved_or_host, _tenant })
    }

    /// Returns `None` if a limit is reached.
    pub fn try_acquire(&self) -> Option<Permit> {
        let take = |semaphore: &Arc<Semaphore>| semaphore.clone().try_acquire_owned().ok();
        let _tenant = take(&self.tenant)?;
        let _reserved_or_host = take(&self.reserved).or_else(|| take(&self.host))?;
        Some(Permit { _reserved_or_host, _tenant })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_tenant_has_its_own_limit_within_the_hosts() {
        let limits = Limits::new(3, 2);
        let acquire = |tenant| limits.for_tenant(tenant).try_acquire();

        let permits = ["greedy", "greedy", "greedy", "other", "other"].map(acquire);
        assert_eq!(permits.each_ref().map(Option::is_some), [true, true, false, true, false]);

        drop(permits);
        assert!(acquire("greedy").is_some());
    }

    #[test]
    fn a_tenant_is_forgotten_only_without_limits_and_permits() {
        let limits = Limits::new(3, 2);
        let _in_use = (limits.for_tenant("limit"), limits.for_tenant("permit").try_acquire());
        drop(limits.for_tenant("unused").try_acquire());

        limits.forget_unused();
        assert_eq!(Vec::from_iter(limits.tenants.lock().keys()), ["limit", "permit"]);
    }

    #[tokio::test]
    async fn other_tenants_together_can_not_take_a_tenants_reserve() {
        let limits = Limits::new(32, 32);
        let take_all = |tenant| {
            let limit = limits.for_tenant(tenant);
            std::iter::from_fn(|| limit.try_acquire()).collect::<Vec<_>>()
        };

        let held = ["greedy", "accomplice"].map(take_all);
        assert_eq!(held.each_ref().map(Vec::len), [32, 8]);

        let innocent = limits.for_tenant("innocent");
        let permit = tokio::time::timeout(std::time::Duration::ZERO, innocent.acquire()).await;
        assert!(permit.is_ok());
    }
}

//! Limits a resource for the whole host and for each tenant, so that no tenant can use it up.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The limits of all tenants.
#[derive(Debug)]
pub(crate) struct Limits {
    host: Arc<Semaphore>,
    max_per_tenant: usize,
    tenants: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Limits {
    pub(crate) fn new(max: usize, max_per_tenant: usize) -> Self {
        Self { host: Arc::new(Semaphore::new(max)), max_per_tenant, tenants: Mutex::default() }
    }

    pub(crate) fn for_tenant(&self, tenant: &str) -> Limit {
        let mut tenants = self.tenants.lock();
        let new = || Arc::new(Semaphore::new(self.max_per_tenant));
        let tenant = tenants.entry(tenant.to_owned()).or_insert_with(new).clone();
        Limit { host: self.host.clone(), tenant }
    }
}

/// The limit of one tenant.
#[derive(Debug)]
pub(crate) struct Limit {
    host: Arc<Semaphore>,
    tenant: Arc<Semaphore>,
}

/// Counts towards both limits until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    _host: OwnedSemaphorePermit,
    _tenant: OwnedSemaphorePermit,
}

impl Limit {
    /// Waits for the tenant's limit first, so that a tenant's backlog doesn't queue ahead of other
    /// tenants. Never returns `None`, because the semaphores are never closed.
    pub(crate) async fn acquire(&self) -> Option<Permit> {
        let _tenant = self.tenant.clone().acquire_owned().await.ok()?;
        let _host = self.host.clone().acquire_owned().await.ok()?;
        Some(Permit { _host, _tenant })
    }

    pub(crate) fn try_acquire(&self) -> Option<Permit> {
        let _tenant = self.tenant.clone().try_acquire_owned().ok()?;
        let _host = self.host.clone().try_acquire_owned().ok()?;
        Some(Permit { _host, _tenant })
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
}

//! Tells every host that a tenant was erased, including hosts that return later. See ADR 61.
//!
//! The record is an empty document with a name that no handler has. Its revision is random, and
//! identifies the latest erasure.

use std::time::Duration;

use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::Sandbox;
use tokio::time::timeout;

use super::TenantValues;
use crate::error::run_blocking;

/// Follows the tenant's name in the record's name.
const SUFFIX: &str = "//erased";
/// How long a reload waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

impl TenantValues {
    pub(crate) async fn record_erasure(&self, tenant: &str) -> Result<(), StoreError> {
        let name = format!("{tenant}{SUFFIX}");
        let revision = self.store.revisions().await?.get(&name).copied();
        // If a concurrent erasure wins, the revision changes too.
        self.store.write(name, revision, "{}".to_owned()).await?;
        self.refresh().await
    }

    /// Call it before a reload adds a tenant, because another host may just have erased that name.
    pub(crate) async fn read_erasures(&self) {
        let _ = timeout(STORE_TIMEOUT, self.refresh()).await;
    }

    /// Deletes the compiled code of erased tenants on this host.
    pub(crate) async fn apply_erasures(&self, sandbox: &Sandbox) {
        let (erasures, sandbox) = (self.erasures(), sandbox.clone());
        if erasures.is_empty() {
            return;
        }

        let erase = move || {
            for (tenant, erasure) in erasures {
                sandbox.erase_tenant(&tenant, erasure);
            }
        };
        let _ = run_blocking(erase).await;
    }

    fn erasures(&self) -> Vec<(String, u64)> {
        let known = self.known.lock();
        let erasures = known.handlers.keys().filter_map(|name| {
            let tenant = name.strip_suffix(SUFFIX)?;
            Some((tenant.to_owned(), known.revision_of(name)?.cast_unsigned()))
        });
        erasures.collect()
    }
}

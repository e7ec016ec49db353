//! Which tenants are suspended, and which were reset. `pumphouse_store::tenants` explains both. See
//! ADR 61.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::Sandbox;
use pumphouse_store::tenants::{Suspension, TenantRecord, TenantRecords};
use tokio::sync::Mutex;

use super::Generation;
use crate::error::run_blocking;
use crate::state_folder::last_known::LastKnownFile;

/// The tenants' records. They are small and not secret, so this host keeps its whole copy in the
/// [`LastKnownFile`].
pub(crate) struct KnownRecords {
    store: Arc<dyn TenantRecords>,
    /// The tenant on a plan whose data this is. `None` stands for all tenants in files.
    only: Option<String>,
    last_known: Arc<LastKnownFile>,
    generation: Generation,
    /// Locked while the store is read, so that an older answer can't replace a newer one.
    refreshing: Mutex<()>,
    /// Locked while the resets are passed to the sandbox, so that an older reset id can't replace a
    /// newer one.
    resetting: Arc<Mutex<()>>,
}

impl KnownRecords {
    pub(super) fn new(
        store: Arc<dyn TenantRecords>,
        only: Option<&str>,
        last_known: &Arc<LastKnownFile>,
        generation: &Generation,
    ) -> Self {
        Self {
            store,
            only: only.map(str::to_owned),
            last_known: last_known.clone(),
            generation: generation.clone(),
            refreshing: Mutex::default(),
            resetting: Arc::default(),
        }
    }

    fn all(&self) -> BTreeMap<String, TenantRecord> {
        self.last_known.read(|known| known.tenant_records.clone())
    }

    pub(super) async fn refresh(&self) -> Result<(), StoreError> {
        if self.only.is_some() {
            return Ok(());
        }
        let _refreshing = self.refreshing.lock().await;
        let (known, mut stored) = (self.all(), self.store.list().await?);

        for (tenant, record) in &known {
            if !stored.contains_key(tenant) {
                if self.store.add(tenant.clone(), *record).await? {
                    tracing::warn!(tenant, "lost record of a tenant restored in the store");
                }
                stored.insert(tenant.clone(), *record);
            }
        }

        if stored != known {
            self.last_known.update(|known| known.tenant_records = stored);
            self.generation.advance();
        }
        Ok(())
    }

    pub(crate) fn suspension(&self, tenant: &str) -> Option<Suspension> {
        self.last_known.read(|known| known.tenant_records.get(tenant)?.suspension)
    }

    /// See [`TenantRecord::id`].
    pub(crate) fn id(&self, tenant: &str) -> i64 {
        self.last_known.read(|known| known.tenant_records.get(tenant).map_or(0, |it| it.id))
    }

    pub(crate) fn suspended_tenants(&self) -> impl Iterator<Item = String> {
        let records = self.all().into_iter();
        records.filter(|(_, record)| record.suspension.is_some()).map(|(tenant, _)| tenant)
    }

    /// Returns false, and writes nothing, if the tenant's suspension is no longer `old`.
    pub(crate) async fn replace_suspension(
        &self,
        tenant: &str,
        old: Option<Suspension>,
        new: Option<Suspension>,
    ) -> Result<bool, StoreError> {
        let is_replaced = self.store.replace_suspension(tenant.to_owned(), old, new).await?;
        self.refresh().await?;
        Ok(is_replaced)
    }

    /// Records a reset in the store, and applies it on this host. The other hosts apply the reset
    /// when they next read the store, even if they are down now.
    pub(crate) async fn reset(&self, tenant: &str, sandbox: &Sandbox) -> Result<(), StoreError> {
        self.store.record_reset(tenant.to_owned()).await?;
        self.refresh().await?;
        self.apply_resets(sandbox).await;
        Ok(())
    }

    /// Ends the workers and deletes the compiled code of the tenants that have a new reset.
    pub(crate) async fn apply_resets(&self, sandbox: &Sandbox) {
        let resetting = self.resetting.clone().lock_owned().await;
        let records = self.all().into_iter();
        let resets = Vec::from_iter(records.filter_map(|(name, it)| Some((name, it.reset_id?))));
        if resets.is_empty() {
            return;
        }

        let sandbox = sandbox.clone();
        let apply = move || {
            let _resetting = resetting;
            for (tenant, reset_id) in resets {
                sandbox.reset_tenant(&tenant, reset_id.cast_unsigned());
            }
        };
        let _ = run_blocking(apply).await;
    }
}

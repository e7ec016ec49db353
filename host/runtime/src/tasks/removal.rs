//! Makes sure that a new tenant doesn't get the tokens and data of a removed tenant with the same
//! name. If no living host has a tenant in its configuration, this module suspends the tenant until
//! the operator restores or erases it. If the tenant's hosts were only down, the suspension ends
//! when one of them returns. See ADR 61.
//!
//! This module also resets tenants. `pumphouse_store::tenants` explains suspensions and resets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{RemovalError, RemovalResult, Reports, TenantLifecycle};
use pumphouse_contract::names::{ALL_TENANTS, tenant_of};
use pumphouse_contract::ports::Subscriptions;
use pumphouse_contract::store::StoreError;
use pumphouse_store::tenants::Suspension;
use pumphouse_store::tokens::Token;
use pumphouse_store::unsent;
use pumphouse_store::versions::DesiredState;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use super::{cluster, handler_removal};
use crate::services::erasure::{UsedNames, erase_messages};
use crate::services::{Services, report};
use crate::state_folder::last_known::LastKnownFile;

/// How often a host looks for tenants that are in no living host's configuration.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long a start or a reload waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a host looks for erasures in its copy of the tenants' records.
const ERASURE_INTERVAL: Duration = Duration::from_millis(250);
/// The time in which every host notices an erasure.
const SETTLE_TIME: Duration = Duration::from_secs(2);

type Names = BTreeSet<String>;

pub(crate) struct TenantRemoval {
    services: Services,
    last_known: Arc<LastKnownFile>,
    /// Locked while suspensions are decided.
    deciding: Mutex<()>,
    used_names: UsedNames,
    /// The last seen id of each tenant that was ever erased. Each erasure changes it.
    erased: parking_lot::Mutex<BTreeMap<String, i64>>,
}

impl TenantRemoval {
    pub(crate) fn new(services: Services, last_known: Arc<LastKnownFile>) -> Self {
        let used_names = UsedNames::default();
        used_names.add(&services.registry.active().config);
        let (deciding, erased) = Default::default();
        Self { services, last_known, deciding, used_names, erased }
    }

    /// Never returns.
    pub(crate) async fn run(self: Arc<Self>) {
        tokio::join!(
            self.keep_reconciling(),
            self.follow_reloads(),
            self.keep_saving_names(),
            self.follow_erasures(),
        );
    }

    async fn follow_reloads(&self) {
        let registry = &self.services.registry;
        loop {
            registry.reloaded.notified().await;
            self.used_names.add(&registry.active().config);
        }
    }

    /// Runs in the background, because subscriptions must be able to start without the store.
    async fn keep_saving_names(&self) {
        loop {
            if let Err(error) = self.used_names.save(&self.services).await {
                tracing::debug!(%error, "names of subscriptions and queues not saved");
            }
            sleep(INTERVAL).await;
        }
    }

    async fn follow_erasures(&self) {
        loop {
            self.apply_erasures();
            sleep(ERASURE_INTERVAL).await;
        }
    }

    /// Drops what this host has in memory of the tenants that any host has newly erased.
    fn apply_erasures(&self) {
        let mut erased = self.erased.lock();
        let new = self.last_known.read(|known| {
            let records = known.tenant_records.iter();
            let new = records.filter(|(name, it)| it.id != erased.get(*name).copied().unwrap_or(0));
            Vec::from_iter(new.map(|(name, it)| (name.clone(), it.id)))
        });
        for (tenant, id) in new {
            self.services.erase_activity(&tenant);
            erased.insert(tenant, id);
        }
    }

    /// The check is repeated because the last host that has a tenant can stop or die at any time.
    async fn keep_reconciling(&self) {
        loop {
            sleep(INTERVAL).await;
            if let Err(error) = self.reconcile().await {
                tracing::debug!(%error, "removed tenants not checked");
            }
        }
    }

    /// Call this after a reload that has added or removed a tenant or a handler, and before the
    /// next reload begins. Otherwise the next reload could add a removed tenant again, and the
    /// removal would go unnoticed.
    pub(crate) async fn apply_reload(&self) {
        // Report the new configuration before reading those of the other hosts. If two hosts reload
        // concurrently, at least one of them then sees both new configurations.
        let _ = timeout(STORE_TIMEOUT, cluster::report_now(&self.services)).await;
        self.apply_configuration().await;
    }

    /// Deletes this host's components of removed handlers, and updates the suspensions. Call it at
    /// the start too, because a tenant may have been removed while no host ran.
    pub(crate) async fn apply_configuration(&self) {
        self.services.loader.forget_other_handlers(&self.services.registry.active().config).await;
        if self.services.membership.store_error().is_none() {
            // After a failure, `run` tries again.
            let _ = timeout(STORE_TIMEOUT, self.reconcile()).await;
        }
    }

    /// Suspends and resumes tenants to match the configurations of the living hosts, deactivates
    /// the versions of removed handlers, and applies resets.
    async fn reconcile(&self) -> Result<(), StoreError> {
        let Services { registry, store, tenant_data, sandbox, .. } = &self.services;
        let _deciding = self.deciding.lock().await;
        let configured: Names = registry.active().config.tenants.keys().cloned().collect();
        let mut own = self.last_known.read(|known| known.own_tenants.clone());
        if own != configured {
            tenant_data.refresh_records_and_secrets().await?;
            self.suspend_taken_names(&configured - &own).await?;
        }

        tenant_data.records.apply_resets(sandbox).await;
        self.resume_tenants(&own & &configured).await?;
        own.extend(configured.iter().filter(|tenant| !self.is_suspended(tenant)).cloned());
        self.last_known.update(|known| known.own_tenants.clone_from(&own));

        let histories = store.versions.list().await?.value;
        let with_data = self.tenants_with_data(&histories).await?;
        if self.suspend_tenants_without_host(&configured, &own, &with_data).await? {
            self.last_known.update(|known| known.own_tenants = &own & &configured);
        }
        handler_removal::reconcile(&self.services, &self.last_known, &histories).await?;
        self.services.update_handlers();
        Ok(())
    }

    /// Suspends those of the file's new tenants whose names are signed up for a plan. A start and a
    /// reload refuse such a file, but only if the store answers them.
    async fn suspend_taken_names(&self, new: Names) -> Result<(), StoreError> {
        let records = &self.services.tenant_data.records;
        for signup in self.services.store.signups.get(Vec::from_iter(new)).await? {
            if records.suspension(&signup.name).is_none() {
                records.replace_suspension(&signup.name, None, Some(Suspension::Removed)).await?;
                tracing::error!(
                    tenant = signup.name,
                    "tenant in the file is also on a plan; remove it from the file"
                );
            }
        }
        Ok(())
    }

    /// Ends the suspensions of these tenants if the only reason was that no living host had the
    /// tenant. This host has run the tenants before, and still has them in its configuration. So
    /// they weren't removed: this host was only down or cut off from the store.
    async fn resume_tenants(&self, tenants: Names) -> Result<(), StoreError> {
        let (records, old) = (&self.services.tenant_data.records, Some(Suspension::NoHost));
        for tenant in tenants {
            if records.suspension(&tenant) == old
                && records.replace_suspension(&tenant, old, None).await?
            {
                tracing::info!(target: "pumphouse::audit", tenant, "tenant restored");
            }
        }
        Ok(())
    }

    /// Suspends the tenants that have tokens or data, but are in no living host's configuration.
    /// `own` has the tenants that this host has run. If no host has one of those any more, this
    /// host knows that the operator removed it, and also revokes its tokens.
    ///
    /// Returns false if the check must be repeated, because a host's report may be missing, or a
    /// suspension has changed meanwhile.
    async fn suspend_tenants_without_host(
        &self,
        configured: &Names,
        own: &Names,
        with_data: &Names,
    ) -> Result<bool, StoreError> {
        let (store, records) = (&self.services.store, &self.services.tenant_data.records);
        let with_tokens = Names::from_iter(store.tokens.tenants_without_plan().await?);

        let mut others = &with_tokens | with_data;
        others.extend(records.suspended_tenants());
        others.retain(|tenant| !configured.contains(tenant));
        if others.is_empty() {
            return Ok(true);
        }

        let Some(reports) = self.all_reports().await else { return Ok(false) };
        others.retain(|tenant| reports.host_with_tenant(tenant).is_none());
        for tenant in &others {
            let old = records.suspension(tenant);
            let new = if own.contains(tenant) {
                self.revoke_tokens(tenant).await?;
                with_data.contains(tenant).then_some(Suspension::Removed)
            } else if with_data.contains(tenant) || with_tokens.contains(tenant) {
                old.or(Some(Suspension::NoHost))
            } else {
                None
            };

            if new == old {
                continue;
            }
            if !records.replace_suspension(tenant, old, new).await? {
                return Ok(false);
            }
            if let Some(reason) = new.map(Suspension::label) {
                tracing::warn!(target: "pumphouse::audit", tenant, reason, "tenant suspended");
            }
        }
        Ok(true)
    }

    /// The tenants that have versions, settings or secrets, or dead letters in the store's queues.
    async fn tenants_with_data(
        &self,
        histories: &BTreeMap<String, DesiredState>,
    ) -> Result<Names, StoreError> {
        let with_data = histories.iter().filter(|(_, desired)| desired.has_data());
        let handlers = with_data.map(|(name, _)| name.clone());
        let mut tenants =
            tenants_of(handlers.chain(self.services.tenant_data.handlers_with_values()));

        let store = &self.services.store;
        let depths = store.queues.depths().await?;
        let mut with_queues =
            Names::from_iter(depths.iter().map(|it| unsent::tenant_of(&it.queue).to_owned()));
        with_queues.retain(|tenant| tenant != ALL_TENANTS && !tenants.contains(tenant));
        if !with_queues.is_empty() {
            for signup in store.signups.get(Vec::from_iter(with_queues.clone())).await? {
                with_queues.remove(&signup.name);
            }
        }
        tenants.extend(with_queues);
        Ok(tenants)
    }

    /// Returns whether the tenant had any tokens.
    async fn revoke_tokens(&self, tenant: &str) -> Result<bool, StoreError> {
        let store = &self.services.store.tokens;
        let tokens = store.list_of(tenant.to_owned()).await?;

        for Token { name, .. } in &tokens {
            if store.remove(name).await? {
                tracing::info!(target: "pumphouse::audit", token = name, "token of removed tenant revoked");
            }
        }
        Ok(!tokens.is_empty())
    }

    /// The reports of all hosts. `None` if the report of a living host may be missing.
    async fn all_reports(&self) -> Option<Reports> {
        let reports = report::of_all_hosts(&self.services).await;
        reports.is_complete().then_some(reports)
    }

    /// Erases a tenant's data, and returns whether there was any. Tokens, histories and secrets are
    /// erased last, because a tenant stays suspended only while it has some of them. If the request
    /// ends halfway, the suspension then still protects the remaining data.
    async fn erase_data(&self, tenant: &str) -> Result<bool, StoreError> {
        let Services { store, tenant_data, sandbox, .. } = &self.services;
        // A call that is still running could leave a log line or a dead letter behind.
        let _ = timeout(STORE_TIMEOUT, self.wait_until_drained(tenant)).await;

        // This gives the tenant a new id. The other hosts then drop their unwritten figures, which
        // could otherwise reach the store after the charts are erased.
        let had_usage = store.usage.erase_tenant(tenant.to_owned()).await?;
        if store.cluster.is_some() {
            sleep(SETTLE_TIME).await;
        }
        let had_queues = self.used_names.erase(&self.services, tenant).await?;
        let had_messages = erase_messages(&self.services, tenant).await? || had_queues;

        // A concurrent `reconcile` could suspend the tenant again.
        let _deciding = self.deciding.lock().await;
        tenant_data.records.reset(tenant, sandbox).await?;
        self.apply_erasures();
        let had_tokens = self.revoke_tokens(tenant).await?;
        let had_histories = tenant_data.histories.erase_tenant(tenant).await?;
        let had_secrets = tenant_data.secrets.erase_tenant(tenant).await?;
        self.end_suspension(tenant).await?;
        Ok(had_messages || had_usage || had_tokens || had_histories || had_secrets)
    }

    /// Waits until a removed tenant's subscriptions have finished their calls on this host.
    async fn wait_until_drained(&self, tenant: &str) {
        while !self.services.registry.list_of(tenant).is_empty() {
            sleep(ERASURE_INTERVAL).await;
        }
    }

    async fn end_suspension(&self, tenant: &str) -> Result<(), StoreError> {
        let records = &self.services.tenant_data.records;
        while let Some(old) = records.suspension(tenant) {
            records.replace_suspension(tenant, Some(old), None).await?;
        }
        Ok(())
    }
}

impl TenantLifecycle for TenantRemoval {
    fn is_suspended(&self, tenant: &str) -> bool {
        self.services.tenant_data.records.suspension(tenant).is_some()
    }

    fn restore<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a> {
        Box::pin(async move {
            self.services.tenant_data.refresh_records_and_secrets().await?;
            if self.is_suspended(tenant) {
                tracing::info!(target: "pumphouse::audit", caller, tenant, "tenant restored");
                self.end_suspension(tenant).await?;
            }
            Ok(self.reconcile().await?)
        })
    }

    fn reset<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a> {
        Box::pin(async move {
            // Log first, so that the audit log has the request even if it ends halfway.
            tracing::info!(target: "pumphouse::audit", caller, tenant, "reset of tenant started");
            Ok(self.services.tenant_data.records.reset(tenant, &self.services.sandbox).await?)
        })
    }

    fn erase<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a> {
        Box::pin(async move {
            let reports = self.all_reports().await.ok_or(RemovalError::HostsUnknown)?;
            if let Some(host) = reports.host_with_tenant(tenant) {
                return Err(RemovalError::StillConfigured(host.to_owned()));
            }

            // Log first, so that the audit log has the request even if it ends halfway.
            tracing::info!(target: "pumphouse::audit", caller, tenant, "erasure of tenant started");
            if self.erase_data(tenant).await? { Ok(()) } else { Err(RemovalError::NoData) }
        })
    }
}

/// The tenants of these handlers or tokens.
fn tenants_of(names: impl Iterator<Item = String>) -> Names {
    names.map(|name| tenant_of(&name).to_owned()).collect()
}

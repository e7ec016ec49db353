//! Removes tenants. A tenant is removed when no living host has it in its configuration. The hosts
//! then revoke its tokens. Its data stays until the operator erases it. See ADR 61.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{EraseError, Eraser, Reports};
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{StateError, StoreResult};
use pumphouse_contract::tokens::{Token, Tokens, tenant_of};
use tokio::time::{sleep, timeout};

use crate::active::Services;
use crate::registry::Registry;
use crate::{cluster, report};

/// How often a host looks for the tokens of removed tenants.
const INTERVAL: Duration = Duration::from_secs(2);
/// How long a start or a reload waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct TenantRemoval {
    services: Services,
    registry: Arc<Registry>,
}

impl TenantRemoval {
    pub(crate) fn new(services: &Services, registry: &Arc<Registry>) -> Self {
        Self { services: services.clone(), registry: registry.clone() }
    }

    /// Runs until the host stops. It notices if the last host with a tenant stops or dies.
    pub(crate) async fn run(self) {
        let rounds = async {
            loop {
                sleep(INTERVAL).await;
                if let Err(error) = self.revoke_tokens().await {
                    tracing::debug!(%error, "tokens of removed tenants not checked");
                }
            }
        };
        self.registry.closing.run_until_cancelled(rounds).await;
    }

    /// Call it after a reload that has dropped a tenant, before the next one can add it again.
    pub(crate) async fn apply_reload(&self) {
        // Of two hosts that reload concurrently, at least one then sees that both have.
        let _ = timeout(STORE_TIMEOUT, cluster::report_now(&self.services, &self.registry)).await;
        self.apply_configuration().await;
    }

    /// Call it at the start, because a tenant may have been removed while no host ran.
    pub(crate) async fn apply_configuration(&self) {
        self.services.followers.forget_other_tenants(&self.registry.active()).await;
        if self.services.membership.store_error().is_some() {
            return;
        }

        let requests = async {
            self.revoke_tokens().await?;
            self.warn_about_data().await
        };
        // After a failure, `run` revokes the tokens.
        let _ = timeout(STORE_TIMEOUT, requests).await;
    }

    /// Reads the tokens before the reports, because `add` writes them in the opposite order.
    async fn revoke_tokens(&self) -> Result<(), StateError> {
        let store = &self.services.store.tokens;
        let mut tokens = store.list().await?;
        tokens.retain(|token| !self.is_configured(tenant_of(&token.name)));
        if tokens.is_empty() {
            return Ok(());
        }

        let Some(reports) = self.all_reports().await else { return Ok(()) };
        for Token { name, .. } in tokens {
            if reports.host_with_tenant(tenant_of(&name)).is_none() && store.remove(&name).await? {
                tracing::info!(target: "pumphouse::audit", token = name, "token of removed tenant revoked");
            }
        }
        Ok(())
    }

    async fn warn_about_data(&self) -> Result<(), StateError> {
        let mut handlers = self.services.values.handlers_with_values();
        let histories = self.services.store.versions.list().await?.value.into_iter();
        handlers.extend(histories.filter(|(_, it)| !it.is_erased()).map(|(name, _)| name));

        let tenants: BTreeSet<_> = handlers.iter().map(|name| tenant_of(name)).collect();
        for tenant in tenants.into_iter().filter(|tenant| !self.is_configured(tenant)) {
            tracing::warn!(
                tenant,
                problem = "a later tenant with this name gets its versions and secrets, unless you run `pumphouse tenants erase`",
                "data of removed tenant kept"
            );
        }
        Ok(())
    }

    fn is_configured(&self, tenant: &str) -> bool {
        self.registry.active().config.tenants.contains_key(tenant)
    }

    /// `None` if a living host may be missing.
    async fn all_reports(&self) -> Option<Reports> {
        let Self { services, registry } = self;
        let reports = match report::hosts(services, registry) {
            Some(hosts) => Reports::collect(&*hosts, false).await,
            None => Reports::of_single_host(report::own_report(services, registry)),
        };
        reports.is_complete().then_some(reports)
    }

    /// Returns whether there was any data.
    async fn erase_data(&self, tenant: &str) -> Result<bool, StateError> {
        let Services { store, values, .. } = &self.services;
        self.revoke_tokens().await?;

        let found = [
            values.erase_tenant(tenant).await?,
            store.versions.erase_tenant(tenant).await?,
            store.logs.erase_tenant(tenant.to_owned()).await?,
            store.dead_letters.erase_tenant(tenant.to_owned()).await?,
        ];
        store.dead_letters.erase_deleted().await?;
        Ok(found.contains(&true))
    }
}

impl Eraser for TenantRemoval {
    fn erase<'a>(
        &'a self,
        tenant: &'a str,
        caller: &'a str,
    ) -> BoxFuture<'a, Result<(), EraseError>> {
        Box::pin(async move {
            let reports = self.all_reports().await.ok_or(EraseError::HostsUnknown)?;
            if let Some(host) = reports.host_with_tenant(tenant) {
                return Err(EraseError::StillConfigured(host.to_owned()));
            }

            // Comes first, because the request may end halfway.
            tracing::info!(target: "pumphouse::audit", caller, tenant, "erasure of tenant started");
            if self.erase_data(tenant).await? { Ok(()) } else { Err(EraseError::NoData) }
        })
    }
}

/// The tokens for the admin API.
impl Tokens for TenantRemoval {
    fn list(&self) -> StoreResult<'_, Vec<Token>> {
        self.services.store.tokens.list()
    }

    /// The tenant may be newer than this host's last heartbeat. A host that doesn't have it yet
    /// would then revoke the token.
    fn add<'a>(&'a self, token: &'a Token) -> StoreResult<'a, bool> {
        Box::pin(async {
            cluster::report_now(&self.services, &self.registry).await?;
            self.services.store.tokens.add(token).await
        })
    }

    fn remove<'a>(&'a self, name: &'a str) -> StoreResult<'a, bool> {
        self.services.store.tokens.remove(name)
    }
}

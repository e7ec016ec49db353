//! Deploys and rolls back for the admin API. A version becomes active only after this host has
//! compiled, checked and started it.

use std::sync::Arc;

use pumphouse_admin::{Author, DeploymentError, DeploymentResult, Deployments, Upload};
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::names::tenant_of;
use pumphouse_sandbox::{ComponentError, LoadedHandler, SandboxSettings};
use pumphouse_store::versions::{
    CHUNK_BYTES, ChangeError, Digest, History, HistoryEntry, Quota, VersionChange,
};
use tokio::sync::OwnedSemaphorePermit;

use super::limiter::DeploymentLimiter;
use crate::rotation;
use crate::services::Services;
use crate::versions::{Component, check_canary_is_safe, log_change};

type Result<T> = std::result::Result<T, DeploymentError>;

/// An upload goes to the disk and to the store in chunks. A few copies of one are in memory.
const UPLOAD_BUFFER_BYTES: u64 = 3 * CHUNK_BYTES as u64;

pub(crate) struct Deployer {
    services: Services,
    uploads: DeploymentLimiter,
    /// Separate, so that a tenant that has uploaded too much can still roll back.
    rollbacks: DeploymentLimiter,
}

/// A version that may become active.
struct Candidate {
    handler: Arc<LoadedHandler>,
    component: Component,
    /// The number of the handler's latest change when the request began.
    expected: u64,
    /// `None` for a rollback, which stores nothing.
    quota: Option<Quota>,
    _permit: OwnedSemaphorePermit,
}

impl Deployer {
    pub(crate) fn new(services: Services) -> Self {
        let (uploads, rollbacks) = Default::default();
        Self { services, uploads, rollbacks }
    }

    fn find(&self, name: &str) -> Result<Arc<LoadedHandler>> {
        match self.services.registry.active().handlers.get(name) {
            Some(handler) if handler.component_file().is_none() => Ok(handler.clone()),
            Some(_) => Err(DeploymentError::HasFile),
            None => Err(host_error("the host is reloading its configuration")),
        }
    }

    /// A version may need a secret to start.
    async fn update_values(&self, handler: &str) {
        let Services { registry, values, .. } = &self.services;
        rotation::update_now(registry, values, vec![handler.to_owned()]).await;
    }

    async fn read_history(&self, handler: &str) -> Result<History> {
        Ok(self.services.store.versions.history(handler).await?.value)
    }

    /// Counts only the handlers that take uploads, because the tenant can't change the others.
    async fn read_quota(&self, handler: &str, upload: (Digest, u64)) -> Result<Quota> {
        let tenant = tenant_of(handler);
        let mut stored = self.services.store.versions.sizes(tenant).await?;
        stored.retain(|name, _| self.find(name).is_ok());

        let active = self.services.registry.active();
        let limit = active.config.tenants.get(tenant).map_or(0, |it| it.storage);
        Ok(Quota::new(limit, stored, handler, upload))
    }

    /// Goes on if the client disconnects, so that every change is logged. A tenant could also fill
    /// the store otherwise, because only a change removes the components that no history names.
    async fn commit(
        &self,
        candidate: Candidate,
        change: VersionChange,
        author: Author,
    ) -> Result<HistoryEntry> {
        let services = self.services.clone();

        run_to_end(async move {
            if !matches!(change, VersionChange::Rollback(_)) {
                let _memory = candidate.handler.reserve_memory(UPLOAD_BUFFER_BYTES).await;
                candidate.component.copy_to_store().await?;
            }

            let (handler, versions) = (candidate.handler.name(), &services.store.versions);
            let entry = match versions
                .change(
                    candidate.quota.as_ref(),
                    handler,
                    candidate.expected,
                    change,
                    &author.token,
                )
                .await
            {
                Err(ChangeError::Store(error)) => return Err(DeploymentError::Unconfirmed(error)),
                result => result?,
            };
            log_change(handler, &entry, &author);

            // While the candidate still keeps the file.
            services.followers.refresh(&services.registry).await;
            drop(candidate);
            Ok(entry)
        })
        .await
    }
}

impl Candidate {
    /// Goes on if the client disconnects. If a proxy gives up on a long compilation, the next
    /// attempt then finds the result in the cache.
    async fn check(self) -> Result<Self> {
        run_to_end(async move {
            let (handler, file) = (&self.handler, self.component.path());
            let is_rollback = self.quota.is_none();
            let version = if is_rollback {
                handler.prepare_rollback(file).await
            } else {
                handler.prepare_without_start(file).await
            };
            let version = version.map_err(|error| describe(&error))?;
            handler.check_start(version).await.map_err(|error| describe(&error))?;
            Ok(self)
        })
        .await
    }
}

impl Deployments for Deployer {
    fn history<'a>(&'a self, handler: &'a str) -> DeploymentResult<'a, History> {
        Box::pin(async {
            self.find(handler)?;
            self.read_history(handler).await
        })
    }

    fn deploy<'a>(
        &'a self,
        name: &'a str,
        mut upload: Upload,
        canary: Option<CanaryPlan>,
        force: bool,
        author: Author,
    ) -> DeploymentResult<'a, HistoryEntry> {
        Box::pin(async move {
            let handler = self.find(name)?;
            let size = upload.check_size(SandboxSettings::default().max_component_bytes)?;
            let permit = self.uploads.acquire(tenant_of(name))?;
            let history = self.read_history(name).await?;
            let expected = history.desired.number;

            let digest = upload.digest().clone();
            let commit = upload.commit().cloned();
            if !force {
                history.check_not_rolled_back(&digest)?;
                if let Some(commit) = &commit {
                    history.check_commit_not_rolled_back(commit)?;
                }
            }
            let change = match canary {
                Some(plan) => {
                    check_canary_is_safe(&self.services.registry.active().config, name)?;
                    // Before the upload, so that the store gets no component that nothing names.
                    history.check_new_canary(&digest)?;
                    VersionChange::StartCanary(digest.clone(), commit, plan)
                }
                None => VersionChange::Deploy(digest.clone(), commit),
            };
            let quota = self.read_quota(name, (digest.clone(), size)).await?;
            quota.check(history, change.clone())?;

            let component = self.services.followers.folder(name).component(&digest);
            let memory = handler.reserve_memory(UPLOAD_BUFFER_BYTES).await;
            component.receive(&mut upload).await?;
            drop(memory);
            self.update_values(name).await;

            let candidate =
                Candidate { handler, component, expected, quota: Some(quota), _permit: permit };
            self.commit(candidate.check().await?, change, author).await
        })
    }

    fn roll_back<'a>(
        &'a self,
        name: &'a str,
        version: Option<&'a str>,
        expected_number: Option<u64>,
        force: bool,
        author: Author,
    ) -> DeploymentResult<'a, HistoryEntry> {
        Box::pin(async move {
            let handler = self.find(name)?;
            let permit = self.rollbacks.acquire(tenant_of(name))?;
            let history = self.read_history(name).await?;
            let expected = history.desired.number;
            if expected_number.is_some_and(|number| number != expected) {
                return Err(ChangeError::Conflict.into());
            }

            let digest = version.map_or_else(|| history.previous(), |it| history.find(it))?;
            if !force {
                history.check_not_rolled_back(&digest)?;
            }

            let component = self.services.followers.folder(name).component(&digest);
            component.fetch().await.map_err(|error| describe(&error))?;
            self.update_values(name).await;

            let candidate =
                Candidate { handler, component, expected, quota: None, _permit: permit };
            self.commit(candidate.check().await?, VersionChange::Rollback(digest), author).await
        })
    }
}

/// Dropping the result doesn't cancel the work.
async fn run_to_end<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    tokio::spawn(work).await.unwrap_or_else(|_| Err(host_error("the host is stopping")))
}

fn describe(error: &ComponentError) -> DeploymentError {
    if error.is_permanent() {
        DeploymentError::Refused(error.to_string())
    } else {
        DeploymentError::Unavailable(error.to_string())
    }
}

fn host_error(reason: &str) -> DeploymentError {
    describe(&ComponentError::Host(reason.to_owned()))
}

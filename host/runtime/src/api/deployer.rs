//! Deploys, rolls back and changes settings for the admin API. This host first tries the code with
//! the settings that it would have. Only then does the change reach the store, and so all hosts.

use std::sync::Arc;

use pumphouse_admin::{
    Author, DeploymentError, DeploymentResult, Deployments, RollbackResult, Upload, ValueChange,
};
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{ComponentError, PreparedVersion, SandboxSettings};
use pumphouse_store::versions::{
    CHUNK_BYTES, ChangeError, ChangeRequest, Digest, HandlerChange, History, HistoryEntry, Quota,
};
use tokio::sync::OwnedSemaphorePermit;

use super::limiter::DeploymentLimiter;
use crate::handlers::{Code, Component, ManagedHandler, UploadFollower};
use crate::services::Services;
use crate::services::changes::{check_canary_is_safe, commit};

type Result<T> = std::result::Result<T, DeploymentError>;

/// An upload goes to the disk and to the store in chunks. A few copies of one are in memory.
const UPLOAD_BUFFER_BYTES: u64 = 3 * CHUNK_BYTES as u64;

pub(crate) struct Deployer {
    services: Services,
    uploads: DeploymentLimiter,
    /// Separate, so that a tenant that has uploaded too much can still roll back.
    rollbacks: DeploymentLimiter,
}

/// A change of a handler that isn't in the store yet.
struct Proposal {
    handler: Arc<ManagedHandler>,
    request: ChangeRequest,
    author: Author,
    /// The history that the checks have seen. The change fails if the store has another one.
    before: History,
    /// The code that the handler would run. `None` if there is nothing to check.
    version: Option<PreparedVersion>,
    /// `None` for a setting.
    file: Option<Candidate>,
}

/// The file of a version that may become active.
struct Candidate {
    component: Component,
    _permit: OwnedSemaphorePermit,
}

impl Deployer {
    pub(crate) fn new(services: Services) -> Self {
        let (uploads, rollbacks) = Default::default();
        Self { services, uploads, rollbacks }
    }

    fn find(&self, name: &str) -> Result<Arc<ManagedHandler>> {
        self.services
            .handler(name)
            .ok_or_else(|| host_error("the host is reloading its configuration"))
    }

    fn find_uploads(&self, name: &str) -> Result<Arc<UploadFollower>> {
        self.find(name)?.uploads.clone().ok_or(DeploymentError::HasFile)
    }

    async fn read_history(&self, handler: &str) -> Result<History> {
        Ok(self.services.store.versions.history(handler).await?.value)
    }

    /// Counts only the handlers that take uploads, because the tenant can't change the others.
    async fn read_quota(&self, handler: &str, upload: (Digest, u64)) -> Result<Quota> {
        let tenant = tenant_of(handler);
        let mut stored = self.services.store.versions.sizes(tenant).await?;
        stored.retain(|name, _| self.find_uploads(name).is_ok());

        let active = self.services.registry.active();
        let limit = active.config.tenants.get(tenant).map_or(0, |it| it.storage);
        Ok(Quota::new(limit, stored, handler, upload))
    }

    /// Sets or unsets a setting, if the store still has the history `before`.
    pub(super) async fn change_setting(&self, change: &ValueChange, before: History) -> Result<()> {
        let ValueChange { handler, name, value, force, author, .. } = change;
        let handler = self.find(handler)?;

        let running = if *force { None } else { handler.loaded.current() };
        if let Some((running, active)) = running.as_ref().zip(before.desired.active.as_ref())
            && handler.uploads.is_some()
            && running.digest() != active.as_str()
        {
            return Err(DeploymentError::SettingUnchecked);
        }

        let change = HandlerChange::Setting(name.clone(), value.clone());
        let (request, author) = (request_for(&handler, change, None, author), author.clone());
        let version = running.map(|running| running.to_prepared());
        let proposal = Proposal { handler, request, author, before, version, file: None };
        self.apply(proposal).await.map(drop)
    }

    /// Compiles a version. `expected` is the number of the history's latest entry when the request
    /// began. Settings and secrets may change meanwhile.
    async fn propose_version(
        &self,
        name: &str,
        expected: u64,
        file: Candidate,
        (change, quota): (HandlerChange, Option<Quota>),
        author: Author,
    ) -> Result<Proposal> {
        let handler = self.find(name)?;
        let (activator, is_rollback) = (handler.activator.clone(), quota.is_none());

        // Goes on if the client disconnects. If a proxy gives up on a long compilation, the next
        // attempt then finds the result in the cache.
        let (version, file) = run_to_end(async move {
            let component = &file.component;
            let code =
                if is_rollback { Code::Rollback(component) } else { Code::Upload(component) };
            let version = activator.prepare(code).await.map_err(|error| describe(&error))?;
            Ok((version, file))
        })
        .await?;

        // The version may need a secret that was set through another host a moment ago.
        let _ = self.services.tenant_data.refresh().await;
        let before = self.read_history(name).await?;
        if before.desired.number != expected {
            return Err(ChangeError::Conflict.into());
        }

        let request = request_for(&handler, change, quota, &author);
        Ok(Proposal { handler, request, author, before, version: Some(version), file: Some(file) })
    }

    /// Checks a change, and writes it to the store. Returns the new history, and the warnings.
    async fn apply(&self, proposal: Proposal) -> Result<(History, Vec<String>)> {
        let mut after = proposal.before.clone();
        proposal.request.apply(&mut after, self.services.clock.wall())?;
        let warnings = proposal.check(&after).await?;

        // Goes on if the client disconnects, so that every change is logged. A tenant could also
        // fill the store otherwise, because only a change removes components that no history names.
        let services = self.services.clone();
        let history = run_to_end(async move { proposal.commit(&services).await }).await?;
        Ok((history, warnings))
    }
}

impl Proposal {
    /// Starts one instance with the settings in `after`. Returns the warnings.
    async fn check(&self, after: &History) -> Result<Vec<String>> {
        let Some(version) = &self.version else { return Ok(Vec::new()) };
        let activator = &self.handler.activator;
        let result = activator.check_start(version, &after.settings).await;

        match (&self.request.change, result) {
            // A rollback must work during an outage, when no version starts.
            (HandlerChange::Rollback(digest), result) => {
                let failure = result.err().map(|error| {
                    format!("its messages wait for now, because the component {error}")
                });
                Ok(failure.into_iter().chain(self.losses_of(digest)).collect())
            }
            (_, Ok(())) => Ok(Vec::new()),
            // The missing values may be those that the tenant is setting.
            (HandlerChange::Setting(..), Err(ComponentError::MissingGrants(_))) => Ok(Vec::new()),
            (HandlerChange::Setting(..), Err(error @ ComponentError::NotStarted(_))) => {
                // If it doesn't start now either, the change may be the first step of a repair.
                match activator.check_start(version, &self.before.settings).await {
                    Err(ComponentError::NotStarted(_)) => Ok(Vec::new()),
                    _ => Err(DeploymentError::SettingRefused(error.to_string())),
                }
            }
            (_, Err(error)) => Err(describe(&error)),
        }
    }

    /// What an earlier version had, but doesn't get back.
    fn losses_of(&self, digest: &Digest) -> Vec<String> {
        let Some(last_run) = self.before.last_runs.get(digest) else { return Vec::new() };
        let losses = self.request.permissions.lost_since(&last_run.permissions).into_iter();
        losses.map(|loss| format!("since this version last ran, {loss}")).collect()
    }

    /// Keeps the file until this host's handler has taken it over.
    async fn commit(self, services: &Services) -> Result<History> {
        let Self { handler, request, author, before, file, .. } = &self;
        if let Some(upload) = file
            && request.quota.is_some()
        {
            let _memory = handler.loaded.reserve_memory(UPLOAD_BUFFER_BYTES).await;
            upload.component.copy_to_store().await?;
        }

        match commit(services, handler.loaded.name(), before.desired.revision, request, author)
            .await
        {
            Err(ChangeError::Store(error)) => Err(DeploymentError::Unconfirmed(error)),
            result => Ok(result?),
        }
    }
}

impl Deployments for Deployer {
    fn history<'a>(&'a self, handler: &'a str) -> DeploymentResult<'a, History> {
        Box::pin(async {
            self.find_uploads(handler)?;
            let mut history = self.read_history(handler).await?;
            // They have the values of settings that were unset since.
            history.last_runs.clear();
            Ok(history)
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
            let (handler, uploads) = (self.find(name)?, self.find_uploads(name)?);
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
                    HandlerChange::StartCanary(digest.clone(), commit, plan)
                }
                None => HandlerChange::Deploy(digest.clone(), commit),
            };
            let quota = self.read_quota(name, (digest.clone(), size)).await?;
            quota.check(history, change.clone())?;

            let file = Candidate { component: uploads.component(&digest), _permit: permit };
            let memory = handler.loaded.reserve_memory(UPLOAD_BUFFER_BYTES).await;
            file.component.receive(&mut upload).await?;
            drop(memory);

            let proposal =
                self.propose_version(name, expected, file, (change, Some(quota)), author).await?;
            let (mut history, _) = self.apply(proposal).await?;
            latest_entry(&mut history)
        })
    }

    fn roll_back<'a>(
        &'a self,
        name: &'a str,
        version: Option<&'a str>,
        expected_number: Option<u64>,
        force: bool,
        author: Author,
    ) -> DeploymentResult<'a, RollbackResult> {
        Box::pin(async move {
            let uploads = self.find_uploads(name)?;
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

            let file = Candidate { component: uploads.component(&digest), _permit: permit };
            let change = (HandlerChange::Rollback(digest), None);
            let proposal = self.propose_version(name, expected, file, change, author).await?;
            let (mut history, warnings) = self.apply(proposal).await?;

            let entry = latest_entry(&mut history)?;
            let value_of = |name: &String| history.settings.get(name).map(|it| it.value.clone());
            let settings = entry.restored_settings.iter().map(|it| (it.clone(), value_of(it)));
            Ok(RollbackResult { settings: settings.collect(), entry, warnings })
        })
    }
}

fn request_for(
    handler: &ManagedHandler,
    change: HandlerChange,
    quota: Option<Quota>,
    author: &Author,
) -> ChangeRequest {
    let permissions = handler.activator.permissions();
    ChangeRequest { change, author: author.token.clone(), permissions, quota }
}

/// A deployment or a rollback has just added it.
fn latest_entry(history: &mut History) -> Result<HistoryEntry> {
    Ok(history.entries.pop().ok_or(ChangeError::Conflict)?)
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

//! Deploys, rolls back and changes settings for the admin API. This host first checks that an
//! instance starts with the code and the settings that the change would give the handler. Only then
//! does the change reach the store, and so all hosts. A failed start must not prevent a rollback,
//! so a rollback is stored first and checked afterwards.
//!
//! The store keeps these changes in the handler's history.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{
    Author, DeploymentError, DeploymentResult, Deployments, RollbackResult, Upload, ValueChange,
};
use pumphouse_contract::Timestamp;
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::Version;
use pumphouse_sandbox::{ComponentError, PreparedVersion, SandboxSettings};
use pumphouse_store::versions::{
    CHUNK_BYTES, ChangeError, ChangeRequest, Digest, HandlerChange, History, HistoryEntry, Quota,
    Settings,
};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

use super::limiter::DeploymentLimiter;
use crate::handlers::{Code, Component, ManagedHandler, UploadFollower};
use crate::services::Services;
use crate::services::changes::{check_canary_is_safe, store_change};

type Result<T> = std::result::Result<T, DeploymentError>;

/// The memory that is reserved for an upload. The upload goes to the disk and to the store in
/// chunks, and a few copies of one chunk are in memory at a time.
const UPLOAD_BUFFER_BYTES: u64 = 3 * CHUNK_BYTES as u64;
/// How long the answer to a rollback waits to learn whether the version starts.
const ROLLBACK_CHECK_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct Deployer {
    services: Services,
    uploads: DeploymentLimiter,
    /// Rollbacks have a separate limit, so that a tenant that has reached the limit on uploads can
    /// still roll back.
    rollbacks: DeploymentLimiter,
}

/// A change of a handler that isn't in the store yet.
struct Proposal {
    handler: Arc<ManagedHandler>,
    request: ChangeRequest,
    author: Author,
    /// The history that the change was checked against. The change fails if the history in the
    /// store has changed since.
    before: History,
    /// The version's component. `None` if the change is a setting.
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
        self.services.handler(name).ok_or_else(reloading)
    }

    fn find_uploads(&self, name: &str) -> Result<Arc<UploadFollower>> {
        self.find(name)?.uploads.clone().ok_or(DeploymentError::HasFile)
    }

    async fn read_history(&self, handler: &str) -> Result<History> {
        Ok(self.services.store.versions.history(handler).await?.value)
    }

    /// The tenant's storage limit, and how much of it is used. Counts only the handlers that take
    /// uploads, because the tenant can't change what is stored for other handlers.
    async fn read_quota(&self, handler: &str, upload: (Digest, u64)) -> Result<Quota> {
        let tenant = tenant_of(handler);
        let mut stored = self.services.store.versions.sizes(tenant).await?;
        stored.retain(|name, _| self.find_uploads(name).is_ok());

        let active = self.services.active_with(handler);
        let limit = active.config.tenants.get(tenant).ok_or_else(reloading)?.storage;
        Ok(Quota::new(limit, stored, handler, upload))
    }

    /// Sets or unsets a setting, if the store still has the history `before`.
    pub(super) async fn change_setting(&self, change: &ValueChange, before: History) -> Result<()> {
        let ValueChange { handler, name, value, force, author, .. } = change;
        let handler = self.find(handler)?;

        let running = if *force { None } else { handler.loaded.current() };
        // This host doesn't run the active version yet, so it can't check the setting against it.
        if let Some((running, active)) = running.as_ref().zip(before.desired.active.as_ref())
            && handler.uploads.is_some()
            && running.digest() != active.as_str()
        {
            return Err(DeploymentError::SettingUnchecked);
        }

        let change = HandlerChange::Setting(name.clone(), value.clone());
        let (request, author) = (request_for(&handler, change, None, author), author.clone());
        let proposal = Proposal { handler, request, author, before, file: None };
        if let Some(running) = running {
            proposal.check_setting(&running.to_prepared()).await?;
        }
        self.store(proposal).await.map(drop)
    }

    /// Compiles a version, and builds the proposal for it. `latest_entry` is the number of the
    /// history's latest entry when the request began. Fails if the history has got another entry
    /// since then. Settings and secrets may change meanwhile, because they add no entry.
    async fn propose_version(
        &self,
        name: &str,
        latest_entry: u64,
        file: Candidate,
        (change, quota): (HandlerChange, Option<Quota>),
        author: Author,
    ) -> Result<(Proposal, PreparedVersion)> {
        let handler = self.find(name)?;
        let activator = handler.activator.clone();
        let is_rollback = matches!(change, HandlerChange::Rollback(_));

        // The compilation goes on if the client disconnects. If a proxy ends the request during a
        // long compilation, the client's next attempt then finds the result in the cache.
        let (version, file) = run_to_end(async move {
            let component = &file.component;
            let code =
                if is_rollback { Code::Rollback(component) } else { Code::Upload(component) };
            let version = activator.prepare(code).await.map_err(|error| describe(&error))?;
            Ok((version, file))
        })
        .await?;

        // The version may need a secret that was set through another host a moment ago.
        let _ = self.services.active_with(name).tenant_data.refresh().await;
        let before = self.read_history(name).await?;
        if before.desired.number != latest_entry {
            return Err(ChangeError::Conflict.into());
        }

        let request = request_for(&handler, change, quota, &author);
        Ok((Proposal { handler, request, author, before, file: Some(file) }, version))
    }

    /// Writes a change to the store, and returns the new history.
    ///
    /// The write goes on if the client disconnects, so that every change is logged. That also
    /// protects the store. The component is copied to the store before the history changes, and the
    /// store removes unused components only when a history changes. If a disconnect could cancel
    /// the work between those two steps, a tenant could fill the store with unused components.
    async fn store(&self, proposal: Proposal) -> Result<History> {
        let services = self.services.clone();
        run_to_end(async move {
            // Only borrow the proposal. It keeps the component's file on the disk, and must live
            // until `store_change` has made this host's handler keep the file too.
            let Proposal { handler, request, author, before, file } = &proposal;
            if let Some(upload) = file
                && !matches!(request.change, HandlerChange::Rollback(_))
            {
                let _memory = handler.loaded.reserve_memory(UPLOAD_BUFFER_BYTES).await;
                upload.component.copy_to_store().await?;
            }

            let (name, revision) = (handler.loaded.name(), before.desired.revision);
            match store_change(&services, name, revision, request, author).await {
                Err(ChangeError::Store(error)) => Err(DeploymentError::Unconfirmed(error)),
                result => Ok(result?),
            }
        })
        .await
    }
}

impl Proposal {
    /// Refuses a setting if the version in use starts without the change, but not with it.
    async fn check_setting(&self, version: &PreparedVersion) -> Result<()> {
        let (activator, mut after) = (&self.handler.activator, self.before.clone());
        self.request.apply(&mut after, Timestamp(0))?;

        match activator.check_start_ignoring_batches(version, &after.settings).await {
            // Accept the change if the handler only lacks settings or secrets, because the tenant
            // may be setting exactly those.
            Ok(()) | Err(ComponentError::MissingGrants(_)) => Ok(()),
            Err(error @ ComponentError::NotStarted(_)) => {
                // If the version doesn't start with the current settings either, accept the change.
                // It may be the first step of a repair.
                match activator.check_start_ignoring_batches(version, &self.before.settings).await {
                    Err(ComponentError::NotStarted(_)) => Ok(()),
                    _ => Err(DeploymentError::SettingRefused(error.to_string())),
                }
            }
            Err(error) => Err(describe(&error)),
        }
    }

    /// A warning for each secret, grant or limit that this version had when it last ran, and that
    /// the handler has lost since. A rollback doesn't restore those.
    fn losses_of(&self, digest: &Digest) -> Vec<String> {
        let Some(last_run) = self.before.last_runs.get(digest) else { return Vec::new() };
        let losses = self.request.permissions.lost_since(&last_run.permissions).into_iter();
        losses.map(|loss| format!("since this version last ran, {loss}")).collect()
    }
}

const TAKES_NO_BATCHES: &str = "this version takes no batches, so each batch fails, and its \
    messages run alone; remove `batch` from the subscription";

/// Starts an instance of the version that a rollback has activated. Returns a warning if the
/// instance doesn't start in time, or doesn't take the batches that the handler needs.
async fn check_rollback(
    handler: &ManagedHandler,
    version: &PreparedVersion,
    settings: &Settings,
) -> Option<String> {
    let activator = &handler.activator;
    let check = async {
        let error = activator.check_start(version, settings).await.err()?;
        // Check again without requiring support for batches. If that passes, the lack of that
        // support is the version's only problem.
        if activator.needs_batches()
            && activator.check_start_ignoring_batches(version, settings).await.is_ok()
        {
            return Some(TAKES_NO_BATCHES.to_owned());
        }
        Some(format!("its messages wait for now, because the component {error}"))
    };

    match timeout(ROLLBACK_CHECK_TIMEOUT, check).await {
        Ok(warning) => warning,
        Err(_) => Some(format!(
            "the component hasn't started within {} s; `pumphouse status` shows whether it handles messages",
            ROLLBACK_CHECK_TIMEOUT.as_secs()
        )),
    }
}

impl Deployments for Deployer {
    fn history<'a>(&'a self, handler: &'a str) -> DeploymentResult<'a, History> {
        Box::pin(async {
            self.find_uploads(handler)?;
            let mut history = self.read_history(handler).await?;
            // Hide `last_runs`, because it has the values of settings that have since been unset.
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
                    check_canary_is_safe(&self.services.active_with(name).config, name)?;
                    // Check before the upload. If the canary were refused later, the store would
                    // keep a component that no history refers to.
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

            let (proposal, version) =
                self.propose_version(name, expected, file, (change, Some(quota)), author).await?;
            let check = proposal.handler.activator.check_start(&version, &proposal.before.settings);
            check.await.map_err(|error| describe(&error))?;
            take_new_entry(&mut self.store(proposal).await?)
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
            let change = (HandlerChange::Rollback(digest.clone()), None);
            let (proposal, version) =
                self.propose_version(name, expected, file, change, author).await?;
            let (handler, mut warnings) = (proposal.handler.clone(), proposal.losses_of(&digest));
            let mut history = self.store(proposal).await?;
            warnings.extend(check_rollback(&handler, &version, &history.settings).await);

            let entry = take_new_entry(&mut history)?;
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

/// The entry that a deployment or a rollback has just added.
fn take_new_entry(history: &mut History) -> Result<HistoryEntry> {
    Ok(history.entries.pop().ok_or(ChangeError::Conflict)?)
}

/// Runs `work` in a separate task, so that dropping the returned future doesn't cancel the work.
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

fn reloading() -> DeploymentError {
    host_error("the host is reloading its configuration")
}

fn host_error(reason: &str) -> DeploymentError {
    describe(&ComponentError::Host(reason.to_owned()))
}

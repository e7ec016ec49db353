//! A handler in the sandbox. It holds the version that gets the messages, and prepares, checks and
//! activates new versions.
//!
//! A version combines a component with the handler's grants, including the values of its secrets
//! and settings.

mod call;
mod component;
mod deploy;
mod start;
mod version;

use std::fmt;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use pumphouse_contract::canary::CanaryRecorder;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::{
    BoxFuture, CallMemory, Handler, HandlerStatus, RunningCanary, Version,
};
use pumphouse_protocol::Purpose;
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::budget::{CallBuffer, Reservation};
use crate::errors::ComponentError;
use crate::identity::{Identity, NO_CREDENTIALS};
use crate::resources::Resources;
use crate::settings::{Grants, HandlerSpec};
use component::{HandlerContext, LazyComponent};
use deploy::Priority;
use version::NoVersion;

pub use version::{LoadedVersion, PreparedVersion};

/// How often a waiting subscription checks whether its handler can be called again.
const BLOCKED_INTERVAL: Duration = Duration::from_millis(500);
/// How often a waiting subscription retries a component that failed to load.
const BROKEN_INTERVAL: Duration = Duration::from_secs(5);

/// A handler in the sandbox. [`Handler::version`] is cheap, and replacing a version never waits for
/// calls.
pub struct LoadedHandler {
    context: Arc<HandlerContext>,
    /// `None` until there is a usable component.
    current: ArcSwapOption<LoadedVersion>,
    /// A second version on trial, which gets a share of the messages.
    canary: ArcSwapOption<RunningCanary>,
    is_unloaded: AtomicBool,
    /// Why the newest component, from the file or from a deployment, isn't in use.
    problem: Mutex<Option<String>>,
    /// The current grants. This is also locked while `current` or `canary` changes, so that no
    /// version misses new grants.
    grants: Mutex<GrantsState>,
}

impl fmt::Debug for LoadedHandler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LoadedHandler").field(&self.name()).finish()
    }
}

struct GrantsState {
    /// The handler's settings, with the latest values of its secrets.
    spec: Arc<HandlerSpec>,
    /// Why the secrets or settings may be out of date.
    problem: Option<String>,
    /// The canary's component. Whenever the secrets or settings change, the canary's version is
    /// created again from it.
    canary: Option<Arc<LazyComponent>>,
}

impl LoadedHandler {
    /// Creates a handler without a version.
    pub(crate) fn new(resources: Arc<Resources>, spec: HandlerSpec) -> Arc<Self> {
        let owner = resources.tenants.owner(&spec.name);
        let call_limit = Arc::new(Semaphore::new(max_concurrency(&spec)));
        let identity =
            Identity::start(&spec, &resources.settings, &resources.call_runtime).map(Arc::new);
        let spec = Arc::new(spec);
        Arc::new(Self {
            grants: Mutex::new(GrantsState { spec: spec.clone(), problem: None, canary: None }),
            context: Arc::new(HandlerContext {
                resources,
                spec,
                owner,
                identity,
                call_limit,
                compiling: Mutex::default(),
                has_priority: Arc::default(),
                cancel_last_calls: Mutex::default(),
                final_namespace: OnceLock::new(),
            }),
            current: ArcSwapOption::empty(),
            canary: ArcSwapOption::empty(),
            is_unloaded: AtomicBool::new(false),
            problem: Mutex::default(),
        })
    }

    /// Waits for the first attempt to get the handler's cloud credentials, if it needs any.
    pub async fn wait_for_credentials(&self) {
        if let Some(identity) = &self.context.identity {
            identity.wait_for_first_attempt().await;
        }
    }

    /// Waits until the host has this many bytes of memory for an upload, and counts them as the
    /// tenant's. Drop the reservation before you prepare the version, which reserves its own
    /// memory.
    pub async fn reserve_memory(&self, bytes: u64) -> Reservation {
        self.context.owner.tenant.budget.reserve(bytes).await
    }

    /// The name, as `tenant/name`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.context.spec.name
    }

    /// The file that the handler's settings name. `None` if the handler takes uploads.
    #[must_use]
    pub fn component_file(&self) -> Option<&Path> {
        self.context.spec.component.as_deref()
    }

    /// Reads, compiles and checks a component, and starts one instance with the handler's limits
    /// and current grants. The instance gets no message. The version in use doesn't change.
    ///
    /// Keep the file while the version is in use: it is compiled again if the cache loses it.
    /// Dropping the future cancels the work.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare(&self, file: &Path) -> Result<PreparedVersion, ComponentError> {
        let version = self.prepare_without_start(file).await?;
        let grants = self.grants.lock().spec.grants.clone();
        self.check_start(&version, grants).await?;
        Ok(version)
    }

    /// Like [`Self::prepare_without_start`], but reads the file at normal priority and ahead of
    /// deployments. A tenant gets only a limited time for such reads, and after that its rollbacks
    /// are read like deployments.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare_rollback(&self, file: &Path) -> Result<PreparedVersion, ComponentError> {
        deploy::from_file(&self.context, file, Priority::Urgent).await.map(PreparedVersion)
    }

    /// Takes over a version from the previous `LoadedHandler`, which this one replaces after a
    /// reload of the configuration. The version's component is linked again, for this handler's
    /// limits.
    ///
    /// # Errors
    /// The component doesn't fit the limits, or can't be loaded any more.
    pub async fn prepare_again(
        &self,
        previous: &LoadedVersion,
    ) -> Result<PreparedVersion, ComponentError> {
        deploy::from_previous(&self.context, previous).await.map(PreparedVersion)
    }

    /// Starts one instance with these grants. The instance gets no message, and the handler's own
    /// grants don't change.
    ///
    /// # Errors
    /// Secrets or keys are missing, the instance doesn't start, or it doesn't take the batches that
    /// the handler needs.
    pub async fn check_start(
        &self,
        version: &PreparedVersion,
        grants: Grants,
    ) -> Result<(), ComponentError> {
        let needs_batches = self.context.spec.needs_batches;
        let purpose = if needs_batches { Purpose::CheckBatches } else { Purpose::CheckStart };
        self.start_instance(version, grants, purpose).await
    }

    /// Like [`Self::check_start`], for a version that was accepted earlier. It doesn't check that
    /// the version takes batches. After a rollback, for example, the version may be from before its
    /// subscription got the setting `batch`. Each message can then still get a separate call.
    ///
    /// # Errors
    /// Secrets or keys are missing, or the instance doesn't start.
    pub async fn check_restart(
        &self,
        version: &PreparedVersion,
        grants: Grants,
    ) -> Result<(), ComponentError> {
        self.start_instance(version, grants, Purpose::CheckStart).await
    }

    async fn start_instance(
        &self,
        version: &PreparedVersion,
        grants: Grants,
        purpose: Purpose,
    ) -> Result<(), ComponentError> {
        // Without its secrets, a correct component may fail to start.
        self.wait_for_credentials().await;
        if let Some(problem) = grants.blocked_by.clone().or_else(|| self.missing_credentials()) {
            return Err(ComponentError::MissingGrants(problem));
        }

        let spec = Arc::new(HandlerSpec { grants, ..HandlerSpec::clone(&self.context.spec) });
        let context = LoadedVersion::new(version.0.clone(), &spec)?.context.clone();
        call::check_start(context, purpose).await
    }

    /// Starts one instance of the version in use, without waiting for it. If it doesn't start, the
    /// status says so, and messages wait.
    pub fn check_start_in_background(&self) {
        if self.has_grants()
            && let Some(version) = self.current()
        {
            version.spawn_start_check(());
        }
    }

    /// Like [`Self::prepare`], but runs none of the component's code. Use it if another host has
    /// just checked that the version starts.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare_without_start(
        &self,
        file: &Path,
    ) -> Result<PreparedVersion, ComponentError> {
        deploy::from_file(&self.context, file, Priority::Background).await.map(PreparedVersion)
    }

    /// Moves the handler's waiting or next compilation ahead of others, because messages wait for
    /// it.
    pub fn prioritize_compilation(&self) {
        self.context.has_priority.store(true, Ordering::Relaxed);
        tracing::debug!(handler = self.name(), "compilation prioritized");
    }

    /// The digest that a version from this file would have. `None` if the file can't be read.
    pub async fn read_digest(&self, file: &Path) -> Option<String> {
        deploy::file_digest(&self.context, file).await.ok()
    }

    /// Like [`Self::switch`], but keeps the grants.
    ///
    /// # Errors
    /// Another handler prepared the version, or the host can't provide the grants.
    pub fn activate(&self, version: PreparedVersion) -> Result<(), ComponentError> {
        let grants = self.grants.lock().spec.grants.clone();
        self.switch(Some(version), grants).map(drop)
    }

    /// Gives later calls this version and these values of the secrets and settings, in one step.
    /// Without a version, only the values change. Running calls finish with what they have. A new
    /// version clears the problem that `set_problem` has recorded. Returns whether the values have
    /// changed.
    ///
    /// # Errors
    /// Another handler prepared the version, or the host can't provide the grants. After an error,
    /// nothing has changed.
    pub fn switch(
        &self,
        version: Option<PreparedVersion>,
        grants: Grants,
    ) -> Result<bool, ComponentError> {
        let new_component = version.map(|version| self.own_component(version)).transpose()?;
        let mut state = self.grants.lock();
        let (has_new_code, has_new_values) = (new_component.is_some(), state.spec.grants != grants);
        if !has_new_code && !has_new_values {
            return Ok(false);
        }

        let mut old_secrets = state.spec.grants.secrets.keys();
        // Old instances must not use a revoked secret in their last calls.
        if grants.blocked_by.is_some() || old_secrets.any(|name| !grants.secrets.contains_key(name))
        {
            self.cancel_last_calls();
        }

        // New values need a new `LoadedVersion` even if the code stays, because a reused instance
        // may remember the old values.
        let spec = Arc::new(HandlerSpec { grants, ..HandlerSpec::clone(&state.spec) });
        let link = |component| LoadedVersion::new(component, &spec);
        let old = self.current();
        let component = new_component.or_else(|| Some(old.as_ref()?.component().clone()));
        let new = component.map(link).transpose()?;
        if has_new_values && let Some((component, canary)) = state.canary.clone().zip(self.canary())
        {
            let (percent, recorder) = (canary.percent, canary.recorder.clone());
            let canary = RunningCanary { version: link(component)?, percent, recorder };
            self.canary.store(Some(Arc::new(canary)));
        }
        self.current.store(new.clone());
        state.spec = spec;
        drop(state);

        if has_new_values {
            tracing::info!(handler = self.name(), "secrets and settings updated");
        }
        if has_new_code && let Some(new) = new {
            self.set_problem(None);
            self.log_new_code(old.as_deref(), &new);
        }
        Ok(has_new_values)
    }

    fn log_new_code(&self, old: Option<&LoadedVersion>, new: &LoadedVersion) {
        let (handler, to) = (self.name(), short_digest(new.digest()));
        match old {
            // An unloaded handler logs nothing, because the handler that has replaced it logs its
            // own version.
            _ if self.is_unloaded() => {}
            Some(old) => {
                tracing::info!(handler, from = short_digest(old.digest()), to, "handler replaced");
            }
            None => tracing::info!(handler, version = to, "handler loaded"),
        }
    }

    /// Makes this version the canary, which gets `percent` of the later messages. It replaces any
    /// earlier canary, and has the limits and grants of the current version.
    ///
    /// # Errors
    /// Another handler prepared the version, or the host can't provide the grants.
    pub fn start_canary(
        &self,
        version: PreparedVersion,
        percent: u8,
        recorder: Arc<CanaryRecorder>,
    ) -> Result<(), ComponentError> {
        let component = self.own_component(version)?;
        let mut grants = self.grants.lock();
        let version = LoadedVersion::new(component.clone(), &grants.spec)?;
        self.canary.store(Some(Arc::new(RunningCanary { version, percent, recorder })));
        grants.canary = Some(component);
        Ok(())
    }

    /// Gives all later messages to the current version. Running calls finish.
    pub fn stop_canary(&self) {
        let mut grants = self.grants.lock();
        self.canary.store(None);
        grants.canary = None;
    }

    /// The component of a version, if this handler has prepared it.
    fn own_component(
        &self,
        version: PreparedVersion,
    ) -> Result<Arc<LazyComponent>, ComponentError> {
        let PreparedVersion(component) = version;
        if !Arc::ptr_eq(&component.handler, &self.context) {
            let reason = "the handler's settings changed while the version was prepared";
            return Err(ComponentError::Host(reason.to_owned()));
        }
        Ok(component)
    }

    /// Records why the newest component isn't in use, for the status. Logs each new problem once.
    pub fn set_problem(&self, problem: Option<String>) {
        let previous = std::mem::replace(&mut *self.problem.lock(), problem.clone());
        if let Some(problem) = problem
            && previous.as_ref() != Some(&problem)
            && !self.is_unloaded()
        {
            self.log_rejection(&problem, previous.is_none());
        }
    }

    /// The version in use. `None` if there was no usable component yet.
    #[must_use]
    pub fn current(&self) -> Option<Arc<LoadedVersion>> {
        self.current.load_full()
    }

    /// The handler's status for reports.
    #[must_use]
    pub fn status(&self) -> HandlerStatus {
        let current = self.current();
        let compiling = self.context.compiling.lock().clone();
        let problem = self.problem.lock().clone().or_else(|| self.grants_problem());
        let problem = problem.or_else(|| current.as_ref()?.start_problem());

        HandlerStatus {
            name: self.context.spec.name.clone(),
            digest: current.as_ref().map(|version| version.digest().to_owned()).unwrap_or_default(),
            component: self
                .component_file()
                .map(|path| path.display().to_string())
                .unwrap_or_default(),
            problem,
            compiling,
        }
    }

    /// Records why the handler's secrets or settings may be out of date, for the status. Logs each
    /// new problem once.
    pub fn set_grants_problem(&self, problem: Option<String>) {
        let previous = std::mem::replace(&mut self.grants.lock().problem, problem.clone());
        if let Some(problem) = problem
            && previous.as_ref() != Some(&problem)
        {
            tracing::warn!(handler = self.name(), problem, "secret or setting not readable");
        }
    }

    /// Whether the handler has a component, its secrets and its cloud credentials.
    #[must_use]
    pub fn is_callable(&self) -> bool {
        self.current().is_some() && self.has_grants()
    }

    /// Whether the handler has the secrets and cloud credentials that [`Self::prepare`] needs.
    #[must_use]
    pub fn has_grants(&self) -> bool {
        !self.is_blocked() && self.missing_credentials().is_none()
    }

    /// Whether a problem with its grants, such as a secret that can't be decrypted, forbids all
    /// calls. See [`Grants::blocked_by`].
    fn is_blocked(&self) -> bool {
        self.grants.lock().spec.grants.blocked_by.is_some()
    }

    /// Why the handler lacks the cloud credentials that it needs.
    fn missing_credentials(&self) -> Option<String> {
        let identity = self.context.identity.as_ref().filter(|identity| !identity.is_usable())?;
        Some(identity.problem().unwrap_or_else(|| NO_CREDENTIALS.to_owned()))
    }

    fn grants_problem(&self) -> Option<String> {
        let state = self.grants.lock();
        let problem = state.spec.grants.blocked_by.clone().or_else(|| state.problem.clone());
        problem.or_else(|| self.context.identity.as_ref()?.problem())
    }

    /// Aborts the last calls of all versions that the handler has had so far, and lets them start
    /// no more. Call this if the handler loses a grant, because their instances could still use it.
    pub fn cancel_last_calls(&self) {
        std::mem::take(&mut *self.context.cancel_last_calls.lock()).cancel();
        self.context.owner.cancel_earlier_last_calls();
    }

    /// Stops listing the handler, which can still be called. A running compilation continues
    /// without logging, because the handler that replaces this one may need the result.
    pub fn unload(&self) {
        self.is_unloaded.store(true, Ordering::Relaxed);
        let _ = self.context.final_namespace.set(self.context.namespace());
        // Replace the tenant's worker process. Otherwise, a compromised worker could keep using
        // connections that only this handler's grants allowed. The tenant's idle instances end with
        // that worker, so they get their last calls now.
        let HandlerContext { resources, owner, cancel_last_calls, .. } = &*self.context;
        owner.add_unloaded_handler(cancel_last_calls.lock().clone());
        resources.pools().for_each(|pool| pool.end_idle_of(owner.tenant.id));
        resources.workers.tenant(&owner.tenant).retire_main_worker();
    }

    /// Whether [`Self::unload`] was called.
    pub(crate) fn is_unloaded(&self) -> bool {
        self.is_unloaded.load(Ordering::Relaxed)
    }

    /// Activates a version if the handler has none yet. Unlike `switch`, this logs nothing.
    pub(crate) fn set_first_version(&self, version: PreparedVersion) -> Result<(), ComponentError> {
        let grants = self.grants.lock();
        let version = LoadedVersion::new(version.0, &grants.spec)?;
        self.current.compare_and_swap(&None::<Arc<LoadedVersion>>, Some(version));
        Ok(())
    }

    /// Logs why a component isn't in use. Only the first of several problems in a row is a warning,
    /// because a file that is written slowly would cause many.
    fn log_rejection(&self, problem: &str, is_first: bool) {
        let handler = self.name();
        let current = self.current();
        let version = current.as_ref().map(|version| short_digest(version.digest()));
        if !is_first {
            tracing::info!(handler, version, problem, "new handler version still rejected");
        } else if version.is_some() {
            tracing::warn!(handler, version, problem, "new handler version rejected");
        } else {
            tracing::warn!(handler, problem, "handler not available: its messages wait");
        }
    }
}

fn max_concurrency(spec: &HandlerSpec) -> usize {
    spec.limits.concurrency.unwrap_or(usize::MAX).clamp(1, Semaphore::MAX_PERMITS)
}

impl Handler for LoadedHandler {
    fn version(&self) -> Arc<dyn Version> {
        match self.current() {
            Some(version) => version,
            None => Arc::new(NoVersion(self.context.spec.name.clone())),
        }
    }

    fn canary(&self) -> Option<Arc<RunningCanary>> {
        self.canary.load_full()
    }

    fn max_calls(&self) -> Option<usize> {
        let pool = self.current().map_or(usize::MAX, |version| version.component().pool.size);
        // Each call counts as at least one connection for each TCP rule, so a rule's
        // `max_connections` also limits the calls.
        let connections = self.context.spec.grants.tcp.iter().map(|rule| rule.max_connections);
        Some(connections.fold(max_concurrency(&self.context.spec).min(pool), usize::min))
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(async {
            // Wait until the handler has its secrets, working code and cloud credentials. Until
            // then, every call would fail, and the broker would count each as a delivery.
            while self.is_blocked() || self.current().is_some_and(|it| it.is_waiting_for_start()) {
                sleep(BLOCKED_INTERVAL).await;
            }
            while let Some(version) = self.current()
                && version.component().is_broken().await
            {
                sleep(BROKEN_INTERVAL).await;
            }
            if let Some(identity) = &self.context.identity {
                identity.wait_until_usable().await;
            }

            // While memory is short, receive only one message at a time. Further messages should
            // stay at their broker, where other hosts can get them.
            let mut is_short_of_memory = false;
            if let Some(version) = self.current() {
                is_short_of_memory =
                    version.context.instances.budget.wait_for_earlier_calls().await;
            }
            let room = self.context.owner.tenant.concurrency.wait_for_capacity().await;
            if is_short_of_memory { Some(NonZeroUsize::MIN) } else { room }
        })
    }

    fn used_up_quota(&self) -> Option<&'static str> {
        self.context.owner.tenant.meter.used_up_quota()
    }

    fn count_published(&self, body_bytes: usize) {
        self.context.owner.tenant.meter.add_published(body_bytes as u64);
    }

    fn wait_for_memory(&self, bytes: usize) -> BoxFuture<'_, Option<Arc<dyn CallMemory>>> {
        let buffer = CallBuffer::reserve(&self.context.owner.tenant.budget, bytes as u64);
        Box::pin(async { Some(buffer.await as Arc<dyn CallMemory>) })
    }
}

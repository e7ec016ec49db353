//! A handler: the version in use, and the steps to the next one.

mod call;
mod component;
mod deploy;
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
use pumphouse_contract::{TextError, text_error};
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

/// How often a waiting pump checks whether its handler is still blocked.
const BLOCKED_INTERVAL: Duration = Duration::from_millis(500);
/// How often it tries to load a component that the host has lost.
const BROKEN_INTERVAL: Duration = Duration::from_secs(5);

/// A handler in the sandbox. [`Handler::version`] is cheap, and replacing a version never waits for
/// calls.
pub struct LoadedHandler {
    context: Arc<HandlerContext>,
    /// `None` until there is a usable component.
    current: ArcSwapOption<LoadedVersion>,
    /// A second version, which gets a share of the messages.
    canary: ArcSwapOption<RunningCanary>,
    is_unloaded: AtomicBool,
    /// Why the wanted version isn't in use.
    problem: Mutex<Option<String>>,
    /// Also locked while `current` or `canary` changes, so that no version misses new grants.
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
    /// Why these values may be missing or out of date.
    problem: Option<String>,
    /// The canary's component, which needs a new version whenever the values change.
    canary: Option<Arc<LazyComponent>>,
}

impl GrantsState {
    fn has_values(&self) -> bool {
        !self.spec.grants.secrets.is_empty() || self.spec.grants.config.is_some()
    }
}

impl LoadedHandler {
    /// Creates a handler without a version.
    pub(crate) fn new(
        resources: Arc<Resources>,
        spec: HandlerSpec,
    ) -> Result<Arc<Self>, ComponentError> {
        if spec.limits.memory > resources.settings.max_memory {
            return Err(ComponentError::MemoryLimitTooHigh(resources.settings.max_memory));
        }

        let owner = resources.tenants.owner(&spec.name);
        let call_limit = Arc::new(Semaphore::new(max_concurrency(&spec)));
        let identity =
            Identity::start(&spec, &resources.settings, &resources.call_runtime).map(Arc::new);
        let spec = Arc::new(spec);
        Ok(Arc::new(Self {
            grants: Mutex::new(GrantsState { spec: spec.clone(), problem: None, canary: None }),
            context: Arc::new(HandlerContext {
                resources,
                spec,
                owner,
                identity,
                call_limit,
                compiling: Mutex::default(),
                has_priority: Arc::default(),
                final_namespace: OnceLock::new(),
            }),
            current: ArcSwapOption::empty(),
            canary: ArcSwapOption::empty(),
            is_unloaded: AtomicBool::new(false),
            problem: Mutex::default(),
        }))
    }

    /// Waits for the first attempt to get the handler's cloud credentials, if it needs any.
    pub async fn wait_for_credentials(&self) {
        if let Some(identity) = &self.context.identity {
            identity.wait_for_first_attempt().await;
        }
    }

    /// Waits until the host has this many bytes for an upload, and counts them as the tenant's. Drop
    /// the reservation before you prepare the version.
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

    /// Reads, compiles and checks a component, and starts one instance with the handler's limits and
    /// current grants. The instance gets no message. The version in use doesn't change.
    ///
    /// Keep the file while the version is in use: it is compiled again if the cache loses it.
    /// Dropping the future cancels the work.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare(&self, file: &Path) -> Result<PreparedVersion, ComponentError> {
        let version = self.prepare_without_start(file).await?;
        self.check_start(version).await
    }

    /// Like [`Self::prepare_without_start`], but reads the file at normal priority and ahead of
    /// deployments, unless the tenant has used up its budget for that.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare_rollback(&self, file: &Path) -> Result<PreparedVersion, ComponentError> {
        deploy::from_file(&self.context, file, Priority::Urgent).await.map(PreparedVersion)
    }

    /// Starts one instance, as [`Self::prepare`] does.
    ///
    /// # Errors
    /// The handler lacks its grants, or the instance doesn't start.
    pub async fn check_start(
        &self,
        version: PreparedVersion,
    ) -> Result<PreparedVersion, ComponentError> {
        // Without its secrets, a correct component may fail to start.
        self.wait_for_credentials().await;
        if !self.has_grants() {
            let problem = self.grants_problem();
            let problem = problem.unwrap_or_else(|| NO_CREDENTIALS.to_owned());
            return Err(ComponentError::MissingGrants(problem));
        }

        let spec = self.grants.lock().spec.clone();
        let trial = LoadedVersion::new(version.0.clone(), &spec)?;
        call::check_start(trial.context.clone()).await?;
        Ok(version)
    }

    /// Like [`Self::prepare`], but runs none of the component's code. Use it for a version that
    /// another host has just started.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare_without_start(
        &self,
        file: &Path,
    ) -> Result<PreparedVersion, ComponentError> {
        deploy::from_file(&self.context, file, Priority::Background).await.map(PreparedVersion)
    }

    /// Moves the handler's waiting or next compilation ahead of others, because messages wait for it.
    pub fn prioritize_compilation(&self) {
        self.context.has_priority.store(true, Ordering::Relaxed);
        tracing::debug!(handler = self.name(), "compilation prioritized");
    }

    /// The digest that a version from this file would have. `None` if the file can't be read.
    pub async fn read_digest(&self, file: &Path) -> Option<String> {
        deploy::file_digest(&self.context, file).await.ok()
    }

    /// Gives later calls to this version, with the current grants, and clears the problem. Running
    /// calls finish with the old version.
    ///
    /// # Errors
    /// Another handler prepared the version, or the host can't provide the grants.
    pub fn activate(&self, version: PreparedVersion) -> Result<(), ComponentError> {
        let component = self.own_component(version)?;
        let grants = self.grants.lock();
        let new = LoadedVersion::new(component, &grants.spec)?;
        let old = self.current.swap(Some(new.clone()));
        drop(grants);
        self.set_problem(None);

        let (handler, to) = (self.name(), short_digest(new.digest()));
        match old {
            _ if self.is_unloaded() => {}
            Some(old) => {
                tracing::info!(handler, from = short_digest(old.digest()), to, "handler replaced")
            }
            None => tracing::info!(handler, version = to, "handler loaded"),
        }
        Ok(())
    }

    /// Gives a share of the later messages to this version, instead of any earlier canary. It has
    /// the limits and grants of the current version.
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

    /// Records why the wanted version isn't in use, for the status. Logs each new problem once.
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

    /// Gives later calls new values of the handler's secrets and settings. Running calls keep the
    /// old ones. Does nothing if the values are the same.
    pub fn set_grants(&self, grants: Grants) {
        let mut state = self.grants.lock();
        state.problem = self.replace_grants(&mut state, grants).err().map(String::from);
    }

    /// Like [`Self::set_grants`], but records `problem`, and keeps the old values of the configured
    /// names that `readable` lacks. A handler that has no values yet waits until it gets all of them.
    pub fn set_readable_grants(
        &self,
        readable: Grants,
        is_configured: impl Fn(&str) -> bool,
        problem: String,
    ) {
        let mut state = self.grants.lock();
        let old = &state.spec.grants;
        let mut grants = if state.has_values() { readable } else { old.clone() };
        for (name, value) in old.secrets.iter().filter(|(name, _)| is_configured(name)) {
            grants.secrets.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for (name, value) in old.config.iter().flatten().filter(|(name, _)| is_configured(name)) {
            let settings = grants.config.get_or_insert_default();
            settings.entry(name.clone()).or_insert_with(|| value.clone());
        }

        let failure = self.replace_grants(&mut state, grants).err();
        drop(state);
        self.set_grants_problem(failure.map_or(problem, String::from));
    }

    fn replace_grants(&self, state: &mut GrantsState, grants: Grants) -> Result<(), TextError> {
        if state.spec.grants == grants {
            return Ok(());
        }

        let spec = Arc::new(HandlerSpec { grants, ..HandlerSpec::clone(&state.spec) });
        // A new version, because a reused instance may remember the old values.
        if let Some(current) = self.current() {
            let version = LoadedVersion::new(current.component().clone(), &spec)
                .map_err(|error| text_error!("with its new secrets, the component {error}"))?;
            self.current.store(Some(version));
        }
        if let Some((component, old)) = state.canary.clone().zip(self.canary()) {
            let version = LoadedVersion::new(component, &spec)
                .map_err(|error| text_error!("with its new secrets, the canary {error}"))?;
            let canary =
                RunningCanary { version, percent: old.percent, recorder: old.recorder.clone() };
            self.canary.store(Some(Arc::new(canary)));
        }

        state.spec = spec;
        tracing::info!(handler = self.name(), "secrets and settings updated");
        Ok(())
    }

    /// Records that the handler's secrets or settings can't be read. It keeps the values that it
    /// has.
    pub fn set_grants_problem(&self, problem: String) {
        if self.grants.lock().problem.replace(problem.clone()).as_ref() != Some(&problem) {
            tracing::warn!(handler = self.name(), problem, "secret or setting not readable");
        }
    }

    /// Whether the handler has a component and its cloud credentials, and has had the values of
    /// its secrets at least once.
    #[must_use]
    pub fn is_callable(&self) -> bool {
        self.current().is_some() && self.has_grants()
    }

    /// Whether its grants allow no call. See [`Grants::blocked_by`].
    #[must_use]
    pub fn is_blocked(&self) -> bool {
        self.grants.lock().spec.grants.blocked_by.is_some()
    }

    /// Whether it has the secrets and keys that [`Self::prepare`] needs.
    #[must_use]
    pub fn has_grants(&self) -> bool {
        let state = self.grants.lock();
        let has_keys = self.context.identity.as_ref().is_none_or(|identity| identity.is_usable());
        let is_blocked = state.spec.grants.blocked_by.is_some();
        has_keys && !is_blocked && (state.has_values() || state.problem.is_none())
    }

    fn grants_problem(&self) -> Option<String> {
        let state = self.grants.lock();
        let problem = state.spec.grants.blocked_by.clone().or_else(|| state.problem.clone());
        problem.or_else(|| self.context.identity.as_ref()?.problem())
    }

    /// Stops listing the handler. It can still be called. A compilation continues
    /// silently, because the handler's replacement may need the result.
    pub fn unload(&self) {
        self.is_unloaded.store(true, Ordering::Relaxed);
        let _ = self.context.final_namespace.set(self.context.namespace());
        // A compromised worker could keep the connections of a grant that is gone.
        self.context.resources.workers.tenant(&self.context.owner.tenant).retire_main_worker();
    }

    /// Whether [`Self::unload`] was called.
    #[must_use]
    pub fn is_unloaded(&self) -> bool {
        self.is_unloaded.load(Ordering::Relaxed)
    }

    /// Uses the component of an earlier handler's version, with this handler's limits and grants.
    /// Does nothing if this handler already has a version.
    ///
    /// # Errors
    /// The component doesn't fit these limits or grants, or doesn't start with them.
    pub async fn inherit(&self, previous: &LoadedVersion) -> Result<(), ComponentError> {
        if self.current().is_some() {
            return Ok(());
        }

        let component = deploy::from_previous(&self.context, previous).await?;
        self.set_first_version(self.check_start(PreparedVersion(component)).await?)
    }

    /// Logs nothing, and never replaces a version.
    pub(crate) fn set_first_version(&self, version: PreparedVersion) -> Result<(), ComponentError> {
        let grants = self.grants.lock();
        let version = LoadedVersion::new(version.0, &grants.spec)?;
        self.current.compare_and_swap(&None::<Arc<LoadedVersion>>, Some(version));
        Ok(())
    }

    /// Warns only about the first of several problems in a row. A file that is written slowly would
    /// cause many warnings.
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
        // Each call counts as at least one connection of each rule.
        let connections = self.context.spec.grants.tcp.iter().map(|rule| rule.max_connections);
        Some(connections.fold(max_concurrency(&self.context.spec).min(pool), usize::min))
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(async {
            // Without secrets, code or keys, every call would fail and cost its message a delivery.
            while self.is_blocked() {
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

            // Further messages should stay at their broker, where other hosts can get them.
            let mut is_short_of_memory = false;
            if let Some(version) = self.current() {
                is_short_of_memory =
                    version.context.instances.budget.wait_for_earlier_calls().await;
            }
            let room = self.context.owner.tenant.concurrency.wait_for_capacity().await;
            if is_short_of_memory { Some(NonZeroUsize::MIN) } else { room }
        })
    }

    fn wait_for_memory(&self, bytes: usize) -> BoxFuture<'_, Option<Arc<dyn CallMemory>>> {
        let buffer = CallBuffer::reserve(&self.context.owner.tenant.budget, bytes as u64);
        Box::pin(async { Some(buffer.await as Arc<dyn CallMemory>) })
    }
}

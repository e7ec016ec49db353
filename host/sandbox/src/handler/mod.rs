//! A handler: the version in use, and the file for the next one.

mod advice;
mod call;
mod canary;
mod component;
mod deploy;
mod faults;
mod start;
mod version;

use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use pumphouse_contract::canary::Canary;
use pumphouse_contract::ports::{BoxFuture, Handler, HandlerStatus, Version};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::errors::ComponentError;
use crate::file::{Fingerprint, RepeatCounter};
use crate::resources::Resources;
use crate::role::AssumedRole;
use crate::settings::{Grants, HandlerSpec};
use canary::CanarySlot;
use component::{HandlerContext, LazyComponent};
use version::NoVersion;

pub use version::{LoadedVersion, PreparedVersion};

const NOT_DEPLOYED: &str = "nothing is deployed yet; upload a component with `pumphouse deploy`";

/// A handler in the sandbox. [`Handler::version`] is cheap, and replacing a version never waits for
/// calls.
#[derive(Debug)]
pub struct LoadedHandler {
    context: Arc<HandlerContext>,
    /// `None` until there is a usable component.
    current: ArcSwapOption<LoadedVersion>,
    canary: CanarySlot,
    /// Whether the file is being loaded.
    is_loading: AtomicBool,
    is_unloaded: AtomicBool,
    file: Mutex<FileState>,
    /// Also locked while `current` changes, so that no version misses new grants.
    grants: Mutex<GrantsState>,
}

#[derive(Debug)]
struct GrantsState {
    /// The handler's settings, with the latest values of its secrets.
    spec: Arc<HandlerSpec>,
    /// Why these values may be missing or out of date.
    problem: Option<String>,
}

impl GrantsState {
    fn has_values(&self) -> bool {
        !self.spec.grants.secrets.is_empty() || self.spec.grants.config.is_some()
    }
}

#[derive(Debug, Default)]
struct FileState {
    /// The state of the file at the last scan.
    last_seen: Fingerprint,
    /// The state of the file when it was last loaded or rejected.
    last_tried: Option<Fingerprint>,
    /// The digest of a file whose metadata keeps changing.
    content: RepeatCounter<String>,
    /// When to try the same file again.
    retry_at: Option<Instant>,
    /// Why the current file is not in use.
    problem: Option<String>,
}

/// What a handler does while its component can't be used.
#[derive(Debug, Clone)]
pub struct Fallback {
    /// How long loading waits for the component. After that, compilation continues in the
    /// background.
    pub timeout: Duration,
    /// The version whose component the handler uses meanwhile, with its own limits and grants.
    pub version: Option<Arc<LoadedVersion>>,
}

impl LoadedHandler {
    /// Creates a handler and loads its first version. With a fallback, an unusable component is not
    /// an error.
    pub(crate) async fn load(
        resources: Arc<Resources>,
        spec: HandlerSpec,
        fallback: Option<Fallback>,
    ) -> Result<Arc<Self>, ComponentError> {
        if spec.limits.memory > resources.settings.max_memory {
            return Err(ComponentError::MemoryLimitTooHigh(resources.settings.max_memory));
        }

        let fingerprint = spec.component.as_deref().map(Fingerprint::read).unwrap_or_default();
        let owner = resources.tenants.owner(&spec.name);
        let call_limit = Arc::new(Semaphore::new(max_concurrency(&spec)));
        let role = spec.grants.aws_role.as_ref().map(|role| {
            let sts = resources.settings.sts.clone();
            Arc::new(AssumedRole::start(&spec.name, role, sts, &resources.guest_runtime))
        });
        let spec = Arc::new(spec);
        let handler = Arc::new(Self {
            grants: Mutex::new(GrantsState { spec: spec.clone(), problem: None }),
            context: Arc::new(HandlerContext {
                resources,
                spec,
                owner,
                role,
                call_limit,
                compiling: Mutex::default(),
            }),
            current: ArcSwapOption::empty(),
            canary: CanarySlot::default(),
            is_loading: AtomicBool::new(true),
            is_unloaded: AtomicBool::new(false),
            file: Mutex::new(FileState { last_seen: fingerprint, ..FileState::default() }),
        });

        let first_load = handler.clone().load_first(fingerprint, fallback.clone());
        let task = handler.context.resources.guest_runtime.spawn(first_load);
        let max_wait = fallback.as_ref().map_or(Duration::MAX, |fallback| fallback.timeout);
        let started = Instant::now();
        if let Ok(result) = timeout(max_wait, task).await {
            result.unwrap_or(Err(ComponentError::ShutDown))?;
        } else if let Some(fallback) = fallback {
            tracing::debug!(handler = handler.name(), "handler still loading");
            handler.use_fallback(fallback).await;
        }

        if let Some(role) = &handler.context.role {
            let max_wait = max_wait.saturating_sub(started.elapsed());
            let _ = timeout(max_wait, role.wait_for_first_attempt()).await;
        }

        Ok(handler)
    }

    async fn load_first(
        self: Arc<Self>,
        fingerprint: Fingerprint,
        fallback: Option<Fallback>,
    ) -> Result<(), ComponentError> {
        let _guard = LoadingGuard(&self.is_loading);
        let Some(path) = self.component_file() else {
            if let Some(fallback) = fallback {
                self.use_fallback(fallback).await;
            }
            return Ok(());
        };
        let Err(error) = self.deploy(path, None).await else { return Ok(()) };
        let Some(fallback) = fallback else { return Err(error) };
        self.use_fallback(fallback).await;
        self.reject(fingerprint, error);
        Ok(())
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

        // Without its secrets, a correct component may fail to start.
        if !self.has_grants() {
            let problem = self.grants_problem();
            let problem = problem.unwrap_or_else(|| "its AWS role has no keys yet".to_owned());
            return Err(ComponentError::Host(problem));
        }

        let spec = self.grants.lock().spec.clone();
        LoadedVersion::new(version.0.clone(), &spec)?.check_start().await?;
        Ok(version)
    }

    /// Like [`Self::prepare`], but runs none of the component's code. Use it for a version that was
    /// accepted earlier, so that a restart is fast and depends on no other service.
    ///
    /// # Errors
    /// See [`ComponentError::is_permanent`] for who is to blame.
    pub async fn prepare_without_start(
        &self,
        file: &Path,
    ) -> Result<PreparedVersion, ComponentError> {
        let (component, _) = deploy::from_file(&self.context, file, None).await?;
        component.map(PreparedVersion).ok_or(ComponentError::FileChanged)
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

        let (handler, to) = (self.name(), new.digest());
        match old {
            _ if self.is_unloaded() || !self.context.spec.watch => {}
            Some(old) => tracing::info!(handler, from = old.digest(), to, "handler replaced"),
            None => tracing::info!(handler, version = to, "handler loaded"),
        }
        Ok(())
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
        let previous = std::mem::replace(&mut self.file.lock().problem, problem.clone());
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
        let mut problem = self.file.lock().problem.clone().or_else(|| self.grants_problem());
        if current.is_none() && compiling.is_none() && self.component_file().is_none() {
            problem.get_or_insert_with(|| NOT_DEPLOYED.to_owned());
        }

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
        state.problem = self.replace_grants(&mut state, grants).err();
    }

    /// Updates the readable values, keeps the others, and records `problem`. A handler that has no
    /// values yet waits until it gets all of them.
    pub fn set_readable_grants(&self, readable: Grants, problem: String) {
        let mut state = self.grants.lock();
        let mut grants = state.spec.grants.clone();
        if state.has_values() {
            grants.secrets.extend(readable.secrets);
            if let Some(settings) = &mut grants.config {
                settings.extend(readable.config.unwrap_or_default());
            }
        }

        let failure = self.replace_grants(&mut state, grants).err();
        drop(state);
        self.set_grants_problem(failure.unwrap_or(problem));
    }

    fn replace_grants(&self, state: &mut GrantsState, grants: Grants) -> Result<(), String> {
        if state.spec.grants == grants {
            return Ok(());
        }

        let spec = Arc::new(HandlerSpec { grants, ..HandlerSpec::clone(&state.spec) });
        // A new version, because a reused instance may remember the old values.
        if let Some(current) = self.current() {
            let version = LoadedVersion::new(current.component().clone(), &spec)
                .map_err(|error| format!("with its new secrets, the component {error}"))?;
            self.current.store(Some(version));
        }
        self.canary
            .set_spec(&spec)
            .map_err(|error| format!("with its new secrets, the canary {error}"))?;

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

    /// Whether the handler has a component and the keys of its AWS role, and has had the values of
    /// its secrets at least once.
    #[must_use]
    pub fn is_callable(&self) -> bool {
        self.current().is_some() && self.has_grants()
    }

    fn has_grants(&self) -> bool {
        let state = self.grants.lock();
        let has_keys = self.context.role.as_ref().is_none_or(|role| role.is_usable());
        has_keys && (state.has_values() || state.problem.is_none())
    }

    fn grants_problem(&self) -> Option<String> {
        let problem = self.grants.lock().problem.clone();
        problem.or_else(|| self.context.role.as_ref()?.problem())
    }

    /// Stops listing and watching the handler. It can still be called. A compilation continues
    /// silently, because the handler's replacement may need the result.
    pub fn unload(&self) {
        self.is_unloaded.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_unloaded(&self) -> bool {
        self.is_unloaded.load(Ordering::Relaxed)
    }

    fn is_watched(&self) -> bool {
        self.context.spec.watch && !self.is_unloaded()
    }

    /// Checks the file. Loads it in the background if it is new and didn't change since the last
    /// scan, or if another attempt is due.
    pub(crate) fn check_file(self: &Arc<Self>) {
        if !self.is_watched() || self.is_loading.load(Ordering::Acquire) {
            return;
        }

        let Some(path) = self.component_file().map(Path::to_owned) else { return };
        let fingerprint = Fingerprint::read(&path);
        let mut file = self.file.lock();
        let previous = std::mem::replace(&mut file.last_seen, fingerprint);
        let is_due = file.retry_at.is_some_and(|at| at <= Instant::now());
        if previous.size != fingerprint.size || (file.last_tried == Some(fingerprint) && !is_due) {
            return;
        }

        drop(file);
        self.is_loading.store(true, Ordering::Release);
        let handler = self.clone();

        self.context.resources.guest_runtime.spawn(async move {
            let _guard = LoadingGuard(&handler.is_loading);
            if previous != fingerprint {
                let Some(digest) = deploy::file_digest(&handler.context).await else { return };
                let scans = handler.file.lock().content.record(digest);
                // The second scan loads the content, and later ones only retry.
                if scans < 2 || (scans > 2 && !is_due) {
                    return;
                }
            }
            let current_digest = handler.current().map(|version| version.digest().to_owned());
            if let Err(error) = handler.deploy(&path, current_digest).await {
                handler.reject(fingerprint, error);
            }
        });
    }

    /// Loads the file, and replaces the current version if the content is new.
    async fn deploy(
        &self,
        path: &Path,
        current_digest: Option<String>,
    ) -> Result<(), ComponentError> {
        let (component, fingerprint) =
            deploy::from_file(&self.context, path, current_digest).await?;
        if let Some(component) = component {
            self.activate(PreparedVersion(component))?;
        }

        let mut file = self.file.lock();
        file.last_tried = Some(fingerprint);
        file.retry_at = None;
        file.problem = None;
        Ok(())
    }

    /// Uses the component of an earlier version with the new limits and grants, unless there is
    /// already a new version.
    async fn use_fallback(&self, fallback: Fallback) {
        let Some(previous) = fallback.version else { return };
        if self.current().is_some() {
            return;
        }

        let result = deploy::from_previous(&self.context, &previous).await.and_then(|component| {
            let grants = self.grants.lock();
            let version = LoadedVersion::new(component, &grants.spec)?;
            self.current.compare_and_swap(&None::<Arc<LoadedVersion>>, Some(version));
            Ok(())
        });

        let Err(error) = result else { return };
        if self.component_file().is_none() {
            self.set_problem(Some(format!(
                "with the new settings, the deployed component {error}"
            )));
        } else {
            tracing::debug!(handler = self.name(), %error, "earlier handler version not usable");
        }
    }

    fn reject(&self, fingerprint: Fingerprint, error: ComponentError) {
        // Record nothing: the next scans notice the change and load the file when it no longer
        // changes.
        if matches!(error, ComponentError::FileChanged) {
            self.file.lock().content = RepeatCounter::default();
            return;
        }

        let mut file = self.file.lock();
        file.last_tried = Some(fingerprint);
        file.retry_at = error.retry_after().map(|after| Instant::now() + after);
        drop(file);
        let path = self.component_file().map(Path::to_owned).unwrap_or_default();
        self.set_problem(Some(error.with_path(path).to_string()));
    }

    /// Warns only about the first of several problems in a row. A file that is written slowly would
    /// cause many warnings.
    fn log_rejection(&self, problem: &str, is_first: bool) {
        let handler = self.name();
        let current = self.current();
        let version = current.as_ref().map(|version| version.digest());
        if !is_first {
            tracing::info!(handler, version, problem, "new handler version still rejected");
        } else if version.is_some() {
            tracing::warn!(handler, version, problem, "new handler version rejected");
        } else {
            tracing::warn!(handler, problem, "handler not available: its messages wait");
        }
    }
}

/// Resets the flag when dropped, even after a panic.
struct LoadingGuard<'a>(&'a AtomicBool);

impl Drop for LoadingGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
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

    fn canary(&self) -> Option<Arc<Canary>> {
        self.canary.get()
    }

    fn max_calls(&self) -> Option<usize> {
        let pool = self.current().map_or(usize::MAX, |version| version.component().pool.size);
        Some(max_concurrency(&self.context.spec).min(pool))
    }

    fn wait_for_room(&self) -> BoxFuture<'_, Option<NonZeroUsize>> {
        Box::pin(async {
            // Without keys, every call would fail and cost its message a delivery.
            if let Some(role) = &self.context.role {
                role.wait_until_usable().await;
            }
            self.context.owner.tenant.concurrency.wait_for_capacity().await
        })
    }
}

//! Loads the compiled component of a handler's version when a call needs it.
//!
//! The artifact stays in memory while it is used, and otherwise only in the disk cache. If neither
//! has it, the component is compiled again. That also happens after the operator has reset or
//! erased the tenant, which invalidates all its artifacts.

use std::path::{Path, absolute};
use std::pin::pin;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use pumphouse_contract::names::short_digest;
use pumphouse_contract::{Fault, FaultKind, TextError};
use pumphouse_protocol::LoadError;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::budget::UnnamedFile;
use crate::cache::{ArtifactPin, CacheEntry, artifact_key};
use crate::compile::{CompileOutput, CompileRequest};
use crate::errors::ComponentError;
use crate::identity::Identity;
use crate::pool::Pool;
use crate::resources::{LoadedComponent, Resources};
use crate::settings::{HandlerSpec, InstancePolicy};
use crate::tenant::Owner;
use crate::workers::{RemoteCode, WAS_RESET};

/// How long to wait before retrying a failed load. Until then, calls fail with the same error.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Compilations that take longer are logged.
const LOG_COMPILATION_AFTER: Duration = Duration::from_secs(1);
/// How often a running compilation is logged after that.
const LOG_PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
/// The compiler's speed, for the estimate in the log. Measured with Python and JavaScript handlers.
const COMPILED_BYTES_PER_SECOND: u64 = 600_000;

type LoadResult = Result<Arc<LoadedComponent>, ComponentError>;

/// Everything that the versions of one handler share.
#[derive(Debug)]
pub(super) struct HandlerContext {
    pub(super) resources: Arc<Resources>,
    pub(super) spec: Arc<HandlerSpec>,
    pub(super) owner: Arc<Owner>,
    pub(super) identity: Option<Arc<Identity>>,
    /// Limits the handler's concurrent calls.
    pub(super) call_limit: Arc<Semaphore>,
    /// The digest of the new version that is being compiled.
    pub(super) compiling: parking_lot::Mutex<Option<String>>,
    /// Whether its next compilation goes ahead of others.
    pub(super) has_priority: Arc<AtomicBool>,
    /// Cancels the last calls, in which instances finish their background work. Each new version
    /// gets a clone. It is cancelled and replaced when the handler loses a grant, because old
    /// instances would still have that grant.
    pub(super) cancel_last_calls: parking_lot::Mutex<CancellationToken>,
    /// The tenant's namespace at the time when the handler was unloaded. An upload that finishes
    /// later still uses this one, so it can't get into the cache of a new tenant with the same
    /// name.
    pub(super) final_namespace: OnceLock<Namespace>,
}

/// Names a tenant in the disk cache. Each reset or erasure gives the tenant a new namespace, and
/// raises its `generation`.
#[derive(Debug, Clone)]
pub(super) struct Namespace {
    name: String,
    generation: u64,
}

impl HandlerContext {
    pub(super) fn namespace(&self) -> Namespace {
        if let Some(namespace) = self.final_namespace.get() {
            return namespace.clone();
        }

        // Read the generation before the name, because a reset changes them in the opposite order.
        // So a current generation never comes with an old name.
        let tenant = &self.owner.tenant;
        let generation = self.resources.workers.tenant(tenant).generation();
        let name = match &self.resources.disk_cache {
            Some(cache) => cache.namespace(&tenant.name),
            None => tenant.name.to_string(),
        };
        Namespace { name, generation }
    }

    /// A name that successive versions have in common, so that the compiler finds the previous
    /// version's functions. It is the component's path, or the handler's name if versions are
    /// uploaded and each has its own file.
    fn series(&self) -> String {
        match self.spec.component.as_ref().and_then(|path| absolute(path).ok()) {
            Some(path) => path.display().to_string(),
            None => self.spec.name.clone(),
        }
    }
}

/// Describes the file of a version's component.
#[derive(Clone)]
pub(super) struct ComponentFile {
    /// Read again if neither cache has the component.
    pub(super) path: Arc<Path>,
    /// The digest of the whole file.
    pub(super) digest: Arc<str>,
    /// The digest without the bundled files. Versions with the same code share an artifact.
    pub(super) code_digest: Arc<str>,
    /// The size of the part that `code_digest` covers.
    pub(super) code_bytes: u64,
    /// Identifies the interpreter, if the component has one.
    pub(super) interpreter: Option<Arc<str>>,
    pub(super) bundle: Option<Arc<UnnamedFile>>,
    /// Whether instances are reused if the handler's configuration has no `reuse_instances`.
    pub(super) default_policy: InstancePolicy,
    pub(super) has_last_call: bool,
    pub(super) has_middleware: bool,
    /// The size of an instance when it starts, in bytes.
    pub(super) initial_memory: u64,
}

/// Loads a version's component when it is needed.
pub(super) struct LazyComponent {
    pub(super) handler: Arc<HandlerContext>,
    pub(super) file: ComponentFile,
    location: parking_lot::Mutex<CacheLocation>,
    pub(super) pool: Arc<Pool>,
    entry: Arc<CacheEntry<LoadedComponent>>,
    /// The time and text of the last failure. Locked during a load, which prevents concurrent
    /// loads.
    last_failure: Arc<Mutex<Option<(Instant, TextError)>>>,
}

/// Where a component's artifact is in the disk cache.
struct CacheLocation {
    namespace: Namespace,
    key: Arc<str>,
    _pin: Option<ArtifactPin>,
}

impl CacheLocation {
    fn new(handler: &HandlerContext, file: &ComponentFile) -> Self {
        let namespace = handler.namespace();
        let key = artifact_key(&namespace.name, &file.code_digest);
        let _pin = handler.resources.disk_cache.as_ref().map(|cache| cache.pin(&key));
        Self { namespace, key, _pin }
    }
}

impl LazyComponent {
    pub(super) fn new(
        handler: &Arc<HandlerContext>,
        file: ComponentFile,
        pool: Arc<Pool>,
    ) -> Arc<Self> {
        Arc::new(Self {
            handler: handler.clone(),
            location: CacheLocation::new(handler, &file).into(),
            file,
            pool,
            entry: CacheEntry::empty(),
            last_failure: Arc::default(),
        })
    }

    /// The artifact's key in the disk cache.
    pub(super) fn key(&self) -> Arc<str> {
        self.location.lock().key.clone()
    }

    pub(super) fn get_loaded(&self) -> Option<Arc<LoadedComponent>> {
        let loaded = self.handler.resources.memory_cache.get(&self.entry);
        loaded.filter(|loaded| !loaded.code.is_outdated())
    }

    /// Returns the component, and loads it first if necessary. Concurrent callers wait for the same
    /// load. Dropping the future doesn't abort the load.
    pub(super) async fn get(self: &Arc<Self>) -> Result<Arc<LoadedComponent>, Fault> {
        if let Some(loaded) = self.get_loaded() {
            return Ok(loaded);
        }
        // Boxed, so that this rare path doesn't enlarge every call's future.
        Box::pin(self.load_once()).await.map_err(|reason| {
            let detail = format!("the handler's component could not be loaded again: {reason}");
            Fault::new(FaultKind::Host, detail)
        })
    }

    async fn load_once(self: &Arc<Self>) -> Result<Arc<LoadedComponent>, TextError> {
        let mut last_failure = self.last_failure.clone().lock_owned().await;
        if let Some(loaded) = self.get_loaded() {
            return Ok(loaded);
        }

        if let Some((time, reason)) = &*last_failure
            && time.elapsed() < RETRY_DELAY
        {
            return Err(reason.clone());
        }

        let this = self.clone();
        let task = self.handler.resources.call_runtime.spawn(async move {
            let (handler, path) = (&this.handler.spec.name, &*this.file.path);
            let version = short_digest(&this.file.digest);
            let result = this.load().await.map_err(|error| TextError::new(error.with_path(path)));
            match &result {
                Ok(_) => tracing::debug!(handler, version, "component loaded"),
                Err(problem) => tracing::error!(
                    handler,
                    version,
                    problem = problem.to_string(),
                    "component not loaded"
                ),
            }
            *last_failure = result.as_ref().err().map(|reason| (Instant::now(), reason.clone()));
            result
        });
        task.await.map_err(TextError::new)?
    }

    async fn load(self: &Arc<Self>) -> LoadResult {
        loop {
            // A reset of the tenant changes the location. If one happens during the load, the
            // result is outdated, and the loop loads again.
            *self.location.lock() = CacheLocation::new(&self.handler, &self.file);
            let result = self.load_or_compile().await;
            if self.generation() == self.handler.namespace().generation {
                return result;
            }
        }
    }

    fn generation(&self) -> u64 {
        self.location.lock().namespace.generation
    }

    async fn load_or_compile(self: &Arc<Self>) -> LoadResult {
        self.handler.owner.tenant.budget.wait_for_open_files().await;
        match self.load_from_cache().await? {
            Some(loaded) => Ok(loaded),
            None => self.compile().await,
        }
    }

    /// Whether the component can't be loaded. If the last load has failed, this tries again first.
    pub(super) async fn is_broken(self: &Arc<Self>) -> bool {
        let has_failed = self.last_failure.try_lock().is_ok_and(|failure| failure.is_some());
        has_failed && self.get().await.is_err()
    }

    /// Loads the component from the disk cache. Returns `None` if that has no usable artifact.
    async fn load_from_cache(
        self: &Arc<Self>,
    ) -> Result<Option<Arc<LoadedComponent>>, ComponentError> {
        let this = self.clone();
        match self.handler.resources.run_blocking(move || this.open_cached()).await? {
            Some(artifact) => self.load_cached(artifact).await,
            None => Ok(None),
        }
    }

    /// Returns a verified copy of the artifact in the disk cache. Blocks.
    pub(super) fn open_cached(&self) -> Option<UnnamedFile> {
        let HandlerContext { resources, owner, .. } = &*self.handler;
        resources.disk_cache.as_ref()?.verified_copy(&self.key(), &owner.tenant.budget)
    }

    /// Loads an artifact from the disk cache into the worker. Returns `None` if the engine rejects
    /// it.
    pub(super) async fn load_cached(
        &self,
        artifact: UnnamedFile,
    ) -> Result<Option<Arc<LoadedComponent>>, ComponentError> {
        match self.load_artifact(artifact).await {
            Err(LoadError::Rejected(error)) => {
                tracing::warn!(error, "cached component not usable: compiling it again");
                Ok(None)
            }
            code => Ok(Some(self.keep(code?, true))),
        }
    }

    /// Compiles the component and loads it. A reset of the tenant kills the compiler.
    pub(super) async fn compile(self: &Arc<Self>) -> LoadResult {
        let workers = self.handler.resources.workers.tenant(&self.handler.owner.tenant);
        tokio::select! {
            result = self.compile_and_load() => result,
            () = workers.wait_for_reset(self.generation()) => Err(ComponentError::host(WAS_RESET)),
        }
    }

    async fn compile_and_load(self: &Arc<Self>) -> LoadResult {
        let HandlerContext { resources, spec, owner, .. } = &*self.handler;
        let ComponentFile { path, digest, code_digest, interpreter, .. } = &self.file;
        let (tenant, namespace) = (&owner.tenant, self.location.lock().namespace.name.clone());
        // After a reload of the configuration, the handler that this one replaces may be compiling
        // the same component. The old handler then logs the progress, so this one doesn't.
        let is_logged = resources.compiler.is_compiling(&self.key());
        let series = self.handler.series();
        let request = CompileRequest {
            namespace: &namespace,
            series: &series,
            interpreter: interpreter.as_deref(),
            path,
            digest: code_digest,
            code_bytes: self.file.code_bytes,
            has_priority: self.handler.has_priority.clone(),
        };
        let mut compiling = pin!(resources.compiler.compile(tenant, request));
        let started = Instant::now();
        let output = match timeout(LOG_COMPILATION_AFTER, &mut compiling).await {
            Ok(output) => output?,
            Err(_) if is_logged => compiling.await?,
            Err(_) => {
                let seconds = self.file.code_bytes.div_ceil(COMPILED_BYTES_PER_SECOND);
                tracing::info!(
                    handler = spec.name,
                    version = short_digest(digest),
                    estimate = format!("up to {}s if a processor is free", seconds.max(2)),
                    "compiling"
                );
                self.log_progress(compiling, started).await?
            }
        };
        self.load_compiled(output).await
    }

    /// Waits for a slow compilation, and logs its progress. Logs nothing while the job is still
    /// queued, because thousands of jobs may be.
    async fn log_progress(
        &self,
        mut compiling: impl Future<Output = Result<CompileOutput, ComponentError>> + Unpin,
        started: Instant,
    ) -> Result<CompileOutput, ComponentError> {
        let compiler = &self.handler.resources.compiler;
        loop {
            if let Ok(output) = timeout(LOG_PROGRESS_INTERVAL, &mut compiling).await {
                return output;
            }
            if compiler.is_compiling(&self.key()) {
                tracing::info!(
                    handler = self.handler.spec.name,
                    version = short_digest(&self.file.digest),
                    elapsed_s = started.elapsed().as_secs(),
                    "compilation in progress"
                );
            }
        }
    }

    async fn load_compiled(self: &Arc<Self>, output: CompileOutput) -> LoadResult {
        if let Some(artifact) = output.artifact {
            return Ok(self.keep(self.load_artifact(artifact).await?, output.is_cached));
        }
        let loaded = self.load_from_cache().await?;
        loaded.ok_or_else(|| ComponentError::host("it was just removed from the cache"))
    }

    /// Lets the tenant's worker check and link a compiled component.
    async fn load_artifact(&self, artifact: UnnamedFile) -> Result<RemoteCode, LoadError> {
        let HandlerContext { resources, spec, owner, .. } = &*self.handler;
        let (profile, max_memory) = (self.pool.profile, spec.limits.memory);
        let generation = self.generation();
        let workers = resources.workers.tenant(&owner.tenant);

        let create = move || RemoteCode::new(workers, artifact, generation, profile, max_memory);
        let code = resources.run_blocking(create).await?;
        code.map_err(|error| LoadError::Host(error.to_string()))?.load_in_worker().await
    }

    /// Reuses the compiled code of the handler that this one replaces. The worker checks and links
    /// it again, for this handler's memory limit.
    pub(super) async fn inherit(&self, previous: &LoadedComponent) -> LoadResult {
        let code = previous.code.with_memory_limit(self.handler.spec.limits.memory);
        Ok(self.keep(code.load_in_worker().await?, previous.is_cached))
    }

    /// Keeps the component in memory.
    fn keep(&self, code: RemoteCode, is_cached: bool) -> Arc<LoadedComponent> {
        let loaded = Arc::new(LoadedComponent { code: Arc::new(code), is_cached });
        self.handler.resources.memory_cache.insert(&self.entry, loaded.clone(), is_cached);
        loaded
    }
}

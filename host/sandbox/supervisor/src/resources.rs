//! The threads, pools and caches that all handlers of a sandbox share.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs};

use parking_lot::Mutex;
use pumphouse_contract::isolation::Isolation;
use pumphouse_protocol::common::{ThreadError, set_batch_scheduling};
use pumphouse_protocol::{LinkedWorker, LoadError, Profile};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;

use crate::budget::Budget;
use crate::cache::{DiskCache, MemoryCache};
use crate::compile::Compiler;
use crate::errors::SandboxError;
use crate::os;
use crate::pool::Pool;
use crate::settings::SandboxSettings;
use crate::tenant::{MAX_CONCURRENT_DEPLOYS, TenantRegistry};
use crate::workers::{RemoteCode, Workers};

/// The number of blocking threads that read and hash components. Deployments may use two of them,
/// and rollbacks one. That leaves two to load components for waiting messages. Compilations have
/// separate threads.
const LOADING_THREADS: usize = 2 * MAX_CONCURRENT_DEPLOYS + 1;

/// Number of tasks that a thread polls before it checks timers and I/O. With Tokio's default of 61,
/// a worker process that floods the host with events would delay other tenants' workers.
const EVENT_INTERVAL: u32 = 4;
/// Keeps idle loading threads alive practically forever. Tokio panics if it has no blocking thread
/// and the system refuses a new one.
const THREAD_LIFETIME: Duration = Duration::from_secs(u32::MAX as u64);
const THREAD_NAME: &str = "pumphouse-calls";

pub(crate) struct Resources {
    pub(crate) settings: SandboxSettings,
    pub(crate) tenants: TenantRegistry,
    /// The instance pools. At first there is only the one for small, compiled components. The
    /// others are created when a handler needs them, so a host without such handlers doesn't pay
    /// for them.
    pools: Mutex<BTreeMap<Profile, Arc<Pool>>>,
    pub(crate) compiler: Compiler,
    pub(crate) disk_cache: Option<Arc<DiskCache>>,
    pub(crate) memory_cache: MemoryCache<LoadedComponent>,
    pub(crate) workers: Arc<Workers>,
    pub(crate) linked_worker: Arc<dyn LinkedWorker>,
    /// Identifies this build of the host.
    pub(crate) build_id: String,
    /// Limits how many deployments read their files concurrently.
    pub(crate) deploy_limit: Arc<Semaphore>,
    /// Limits how many rollbacks read their files concurrently. They have a separate limit, so that
    /// they don't wait behind the low-priority reads of deployments.
    pub(crate) rollback_limit: Arc<Semaphore>,
    /// The connections to workers have a separate runtime, so that they never delay
    /// brokers' connections and timers.
    pub(crate) call_runtime: Handle,
    /// Keeps that runtime alive until the shutdown.
    runtime: BackgroundRuntime,
}

/// A runtime that may be dropped in async code, where a plain one would panic.
struct BackgroundRuntime(Mutex<Option<Runtime>>);

impl BackgroundRuntime {
    fn stop(&self) {
        if let Some(runtime) = self.0.lock().take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for BackgroundRuntime {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Resources {
    pub(crate) fn new(
        settings: SandboxSettings,
        linked_worker: Arc<dyn LinkedWorker>,
    ) -> Result<Self, SandboxError> {
        validate(&settings, &*linked_worker).map_err(SandboxError::Setting)?;
        try_pool(Profile::Lean, &settings, &*linked_worker)?;

        let budget = Budget::new(settings.machine_memory);
        let tenants = TenantRegistry::new(budget.clone());
        let lean_pool = Pool::new(Profile::Lean, &settings, &tenants);

        let runtime = build_runtime(settings.threads())?;
        // Start the first loading thread now, so that Tokio always has one. See `THREAD_LIFETIME`.
        runtime.spawn_blocking(|| ());
        let call_runtime = runtime.handle().clone();
        let runtime = BackgroundRuntime(Mutex::new(Some(runtime)));
        let workers =
            Workers::start(&settings, linked_worker.clone(), budget.clone(), call_runtime.clone())?;

        let disk_cache = match &settings.cache {
            Some(folder) => Some(Arc::new(DiskCache::open(
                folder,
                linked_worker.engine_hash(),
                budget.capacity,
            )?)),
            None => None,
        };
        let compiler = Compiler::start(&settings, linked_worker.clone(), disk_cache.clone())?;

        Ok(Self {
            tenants,
            pools: Mutex::new([(Profile::Lean, lean_pool)].into()),
            compiler,
            disk_cache,
            memory_cache: MemoryCache::new(settings.max_loaded),
            workers,
            linked_worker,
            build_id: build_id(),
            deploy_limit: Arc::new(Semaphore::new(MAX_CONCURRENT_DEPLOYS)),
            rollback_limit: Arc::new(Semaphore::new(1)),
            call_runtime,
            runtime,
            settings,
        })
    }

    /// Returns the pool for a profile. Reserves it at its first use; if that fails, the next use
    /// tries again.
    pub(crate) fn pool(&self, profile: Profile) -> Result<Arc<Pool>, SandboxError> {
        let mut pools = self.pools.lock();
        if let Some(pool) = pools.get(&profile) {
            return Ok(pool.clone());
        }
        try_pool(profile, &self.settings, &*self.linked_worker)?;
        let pool = Pool::new(profile, &self.settings, &self.tenants);
        tracing::debug!(?profile, slots = pool.size, "instance pool reserved");
        Ok(pools.entry(profile).or_insert(pool).clone())
    }

    /// The pools that were reserved so far.
    pub(crate) fn pools(&self) -> impl Iterator<Item = Arc<Pool>> {
        self.pools.lock().clone().into_values()
    }

    /// Runs work on one of the loading threads.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, LoadError> {
        let result = self.call_runtime.spawn_blocking(work).await;
        result.map_err(|error| LoadError::Host(error.to_string()))
    }

    /// Aborts all calls. Doesn't wait for them: a running handler stops at its next periodic
    /// interruption, within milliseconds.
    pub(crate) fn stop(&self) {
        self.compiler.stop();
        self.runtime.stop();
        self.pools().for_each(|pool| pool.discard_all_idle());
    }
}

impl fmt::Debug for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resources").finish_non_exhaustive()
    }
}

/// A component in memory. Running calls keep it alive after it is evicted.
pub(crate) struct LoadedComponent {
    pub(crate) code: Arc<RemoteCode>,
    /// Whether the disk cache has the compiled code. If not, the component must stay in memory.
    pub(crate) is_cached: bool,
}

fn try_pool(
    profile: Profile,
    settings: &SandboxSettings,
    worker: &dyn LinkedWorker,
) -> Result<(), SandboxError> {
    let sizes = settings.pool_sizes();
    let instances = sizes.instances(profile);
    worker.try_pool(profile, sizes).map_err(|reason| SandboxError::Pool { instances, reason })
}

fn validate(settings: &SandboxSettings, worker: &dyn LinkedWorker) -> Result<(), &'static str> {
    if settings.max_instances == 0 || settings.max_heavy_instances == 0 {
        Err("`host.max_instances` must be at least 1")
    } else if settings.guest_threads == Some(0) {
        Err("`guest_threads` must be at least 1")
    } else if settings.workers.is_some() && !Isolation::IS_SUPPORTED {
        Err("workers need Linux on x86-64 or ARM64; set `host.isolation = \"none\"`")
    } else if settings.requires_seccomp && settings.workers.is_none() {
        Err(
            "isolation needs workers; call `Builder::worker_program`, or set `host.isolation = \"none\"`",
        )
    } else if settings.workers.is_some() && worker.has_http_mock() {
        Err("a mock can't answer the requests of `workers`")
    } else if settings.cleanup_interval.is_zero() {
        Err("`cleanup_interval` must not be zero")
    } else {
        Ok(())
    }
}

fn build_id() -> String {
    let version = env!("CARGO_PKG_VERSION");
    match fs::metadata(os::this_program()) {
        Ok(file) => format!("{version}/{}/{}.{}", file.size(), file.mtime(), file.mtime_nsec()),
        // Use an id that differs at each start. The cache's results of earlier compatibility checks
        // then don't apply, which is safer than trusting those of another build.
        Err(_) => format!("{version}/{}", std::process::id()),
    }
}

fn build_runtime(threads: usize) -> Result<Runtime, ThreadError> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .max_blocking_threads(LOADING_THREADS)
        .thread_keep_alive(THREAD_LIFETIME)
        .event_interval(EVENT_INTERVAL)
        .thread_name(THREAD_NAME)
        // Each answer from a worker process wakes one of these threads. Batch scheduling keeps that
        // thread from preempting the worker. Otherwise a busy host would get answers one by one,
        // and acknowledge messages to brokers in small batches.
        .on_thread_start(|| set_batch_scheduling(true))
        .enable_all()
        .build()
        .map_err(|error| ThreadError(THREAD_NAME, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_settings_are_rejected_by_name() {
        let ok = SandboxSettings::default();
        for (settings, key) in [
            (SandboxSettings { max_instances: 0, ..ok.clone() }, "host.max_instances"),
            (SandboxSettings { max_heavy_instances: 0, ..ok.clone() }, "host.max_instances"),
            (SandboxSettings { guest_threads: Some(0), ..ok.clone() }, "guest_threads"),
            (SandboxSettings { requires_seccomp: true, ..ok.clone() }, "host.isolation"),
        ] {
            let error = Resources::new(settings, Arc::new(crate::no_worker::NoWorker)).unwrap_err();
            assert!(error.to_string().contains(key), "{key}");
        }
    }
}

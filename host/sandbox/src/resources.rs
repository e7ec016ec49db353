//! The threads, pools and caches that all handlers of a sandbox share.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;
use std::{fmt, fs};

use parking_lot::Mutex;
use pumphouse_contract::isolation::Isolation;
use pumphouse_http::{HttpClients, HttpSettings};
use rustix::process::{Resource, getrlimit};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use wasmtime::Engine;

use crate::cache::{DiskCache, MemoryCache};
use crate::compile::Compiler;
use crate::engine::{self, PoolSizes, Profile};
use crate::errors::SandboxError;
use crate::executor::{Code, Executor, LoadError};
use crate::os;
use crate::pool::Pool;
use crate::settings::SandboxSettings;
use crate::supervisor::{RemoteCode, Supervisor};
use crate::tenant::{MAX_CONCURRENT_DEPLOYS, TenantRegistry};

/// Threads that load components: they read, hash and link. The compiler has a separate thread.
/// Deployments get two, rollbacks one, and the others load components for waiting messages.
const LOADING_THREADS: usize = 2 * MAX_CONCURRENT_DEPLOYS + 1;

/// Guest threads in addition to one per core: as many as the calls that one tenant runs
/// concurrently by default. The host does some work for guests that a tick can't interrupt, such as
/// filling or releasing memory. While all calls of one tenant do that, other tenants' calls still
/// get a thread, and the kernel shares the processors.
const SPARE_THREADS: usize = 4;

/// Number of tasks that a thread polls before it checks timers, I/O and guests that yielded at a
/// tick. With Tokio's default of 61, those would wait behind about two hundred short calls.
const EVENT_INTERVAL: u32 = 4;

const THREAD_NAME: &str = "pumphouse-guest";

pub(crate) struct Resources {
    pub(crate) settings: SandboxSettings,
    pub(crate) tenants: TenantRegistry,
    /// Starts with the lean pool. The others are created when a handler needs them, so other hosts
    /// don't pay for them.
    pools: Mutex<BTreeMap<Profile, Arc<Pool>>>,
    pub(crate) compiler: Compiler,
    pub(crate) disk_cache: Option<Arc<DiskCache>>,
    pub(crate) memory_cache: MemoryCache<LoadedComponent>,
    pub(crate) runner: Runner,
    pub(crate) http_clients: Arc<HttpClients>,
    /// Identifies this build of the host.
    pub(crate) build_id: String,
    /// Limits how many deployments read their files concurrently.
    pub(crate) deploy_limit: Arc<Semaphore>,
    /// The same for rollbacks, which must not wait behind reads with low priority.
    pub(crate) rollback_limit: Arc<Semaphore>,
    /// Guests and the connections to workers have a separate runtime, so that they never delay
    /// brokers' connections and timers.
    pub(crate) guest_runtime: Handle,
    /// Keeps the guests' runtime alive until the shutdown.
    runtime: BackgroundRuntime,
}

/// Where guests run.
pub(crate) enum Runner {
    Local(Arc<Executor>),
    Workers(Arc<Supervisor>),
}

impl Runner {
    /// Workers reserve their own pools. The host only tries it, so that a wrong setting is reported
    /// early.
    fn reserve_pool(
        &self,
        profile: Profile,
        settings: &SandboxSettings,
    ) -> Result<Engine, SandboxError> {
        match self {
            Self::Local(executor) => executor.engine(profile),
            Self::Workers(_) => engine::with_pool(profile, PoolSizes::new(settings)),
        }
    }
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
    pub(crate) fn new(settings: SandboxSettings) -> Result<Self, SandboxError> {
        validate(&settings).map_err(SandboxError::Setting)?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let tenants = TenantRegistry::new(settings.guest_threads.unwrap_or(cores));
        let http_clients = Arc::new(http_clients(&settings));
        let threads = settings.guest_threads.unwrap_or(cores + SPARE_THREADS);
        let runtime = BackgroundRuntime(Mutex::new(None));
        // If each answer interrupted its worker, a busy host would settle messages in small batches.
        let on_thread_start: fn() = match settings.workers {
            Some(_) => || os::set_batch_scheduling(true),
            None => || {},
        };
        let guest_runtime =
            runtime.0.lock().insert(build_runtime(threads, on_thread_start)?).handle().clone();
        let runner = match &settings.workers {
            Some(program) => Runner::Workers(Supervisor::start(
                program,
                &settings,
                guest_runtime.clone(),
                http_clients.clone(),
            )?),
            None => Runner::Local(Executor::new(PoolSizes::new(&settings))?),
        };

        let lean_engine = runner.reserve_pool(Profile::Lean, &settings)?;
        let lean_pool = Pool::new(Profile::Lean, &settings, &tenants);
        let open_cache = |folder| DiskCache::open(folder, &lean_engine).map(Arc::new);
        let disk_cache = settings.cache.as_deref().map(open_cache).transpose()?;
        let compiler = Compiler::start(&settings, disk_cache.clone())?;

        Ok(Self {
            tenants,
            pools: Mutex::new([(Profile::Lean, lean_pool)].into()),
            compiler,
            disk_cache,
            memory_cache: MemoryCache::new(settings.max_loaded),
            runner,
            http_clients,
            build_id: build_id(),
            deploy_limit: Arc::new(Semaphore::new(MAX_CONCURRENT_DEPLOYS)),
            rollback_limit: Arc::new(Semaphore::new(1)),
            guest_runtime,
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
        self.runner.reserve_pool(profile, &self.settings)?;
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
        let result = self.guest_runtime.spawn_blocking(work).await;
        result.map_err(|error| LoadError::Host(error.to_string()))
    }

    /// Aborts all calls. Does not wait: a guest releases its thread within a tick.
    pub(crate) fn stop(&self) {
        self.compiler.stop();
        self.runtime.stop();
        self.pools().for_each(|pool| pool.drop_all_idle());
    }
}

impl fmt::Debug for Resources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Resources").finish_non_exhaustive()
    }
}

/// A component in memory. Running calls keep it alive after it is evicted.
pub(crate) struct LoadedComponent {
    pub(crate) code: LoadedCode,
    /// Whether the disk cache has its artifact. Otherwise it must stay in memory.
    pub(crate) is_cached: bool,
}

pub(crate) enum LoadedCode {
    Local(Arc<Code>),
    Remote(RemoteCode),
}

fn validate(settings: &SandboxSettings) -> Result<(), &'static str> {
    if settings.max_instances == 0 || settings.max_heavy_instances == 0 {
        Err("`host.max_instances` must be at least 1")
    } else if !(1..=4 << 30).contains(&settings.max_memory) {
        Err("`limits.memory` must be between 1 byte and 4 GiB")
    } else if settings.guest_threads == Some(0) {
        Err("`guest_threads` must be at least 1")
    } else if settings.workers.is_some() && !Isolation::IS_SUPPORTED {
        Err("workers need Linux on x86-64 or ARM64; set `host.isolation = \"none\"`")
    } else if settings.requires_seccomp && settings.workers.is_none() {
        Err("`host.isolation = \"process\"` needs workers; call `Builder::worker_program`")
    } else if settings.workers.is_some() && settings.http_mock.is_some() {
        Err("`http_mock` can't answer the requests of `workers`")
    } else if settings.cleanup_interval.is_zero() {
        Err("`cleanup_interval` must not be zero")
    } else {
        Ok(())
    }
}

fn http_clients(settings: &SandboxSettings) -> HttpClients {
    let http = HttpSettings {
        ca_files: settings.http_ca_files.clone(),
        admin_addresses: settings.admin_addresses.clone(),
        max_open_files: settings.max_open_files.or(getrlimit(Resource::Nofile).current),
        mock: settings.http_mock.clone(),
    };
    HttpClients::new(http, settings.read_variable)
}

fn build_id() -> String {
    let version = env!("CARGO_PKG_VERSION");
    match fs::metadata(os::this_program()) {
        Ok(file) => format!("{version}/{}/{}.{}", file.size(), file.mtime(), file.mtime_nsec()),
        // Unique for each start: checking again is safer than trusting the result of another build.
        Err(_) => format!("{version}/{}", std::process::id()),
    }
}

pub(crate) fn build_runtime(
    threads: usize,
    on_thread_start: fn(),
) -> Result<Runtime, SandboxError> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .max_blocking_threads(LOADING_THREADS)
        .event_interval(EVENT_INTERVAL)
        .thread_name(THREAD_NAME)
        .on_thread_start(on_thread_start)
        .enable_all()
        .build()
        .map_err(|error| SandboxError::Thread(THREAD_NAME, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
    use tokio::task::yield_now;

    #[derive(Default)]
    struct ShortCalls {
        count: AtomicUsize,
        stopped: AtomicBool,
    }

    /// Starts the next call as soon as it has run once.
    fn call(short_calls: Arc<ShortCalls>) {
        tokio::spawn(async move {
            short_calls.count.fetch_add(1, SeqCst);
            if !short_calls.stopped.load(SeqCst) {
                call(short_calls);
            }
        });
    }

    #[test]
    fn a_guest_that_yields_does_not_wait_behind_many_short_calls() {
        const YIELDS: usize = 100;
        let (runtime, short_calls) =
            (build_runtime(1, || {}).unwrap(), Arc::new(ShortCalls::default()));
        let calls = short_calls.clone();
        let guest = runtime.spawn(async move {
            (0..4).for_each(|_| call(calls.clone()));
            for _ in 0..YIELDS {
                yield_now().await;
            }
            calls.stopped.store(true, SeqCst);
            calls.count.load(SeqCst)
        });
        let between = runtime.block_on(guest).unwrap() / YIELDS;
        // A thread may run up to three more tasks in each turn, the most recently spawned ones.
        assert!(
            between <= EVENT_INTERVAL as usize * 4,
            "{between} other tasks ran between two yields"
        );
    }

    #[test]
    fn invalid_settings_are_rejected_by_name() {
        let ok = SandboxSettings::default();
        for (settings, key) in [
            (SandboxSettings { max_instances: 0, ..ok.clone() }, "host.max_instances"),
            (SandboxSettings { max_heavy_instances: 0, ..ok.clone() }, "host.max_instances"),
            (SandboxSettings { max_memory: 0, ..ok.clone() }, "limits.memory"),
            (SandboxSettings { max_memory: 5 << 30, ..ok.clone() }, "limits.memory"),
            (SandboxSettings { guest_threads: Some(0), ..ok.clone() }, "guest_threads"),
            (SandboxSettings { requires_seccomp: true, ..ok.clone() }, "host.isolation"),
        ] {
            let error = Resources::new(settings).unwrap_err();
            assert!(error.to_string().contains(key), "{key}");
        }
    }
}

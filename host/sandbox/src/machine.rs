//! The resources that all handlers of a sandbox share.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use wasmtime::Engine;

use crate::cache::Cache;
use crate::compiler::Compiler;
use crate::engine::Profile;
use crate::errors::SandboxError;
use crate::graves::Graves;
use crate::http::Outside;
use crate::load::{self, Linkers, Mapping};
use crate::pool::Pool;
use crate::resident::Residents;
use crate::sched;
use crate::settings::SandboxSettings;
use crate::tenant::Tenants;

/// Threads that load components: they read, hash and link. The compiler has a separate thread.
const LOADING_THREADS: usize = 4;

/// Maximum number of threads that read new deployments. The others load components for waiting messages.
const DEPLOYING: usize = LOADING_THREADS / 2;

/// Guest threads in addition to one per core: as many as the calls that one tenant runs concurrently by default. The
/// host does some work for guests that a tick can't interrupt, such as filling or releasing memory. While all calls of
/// one tenant do that, other tenants' calls still get a thread, and the kernel shares the processors.
const SPARE_THREADS: usize = 4;

/// Number of tasks that a thread polls before it checks timers, I/O and guests that yielded at a tick. With Tokio's
/// default of 61, those would wait behind about two hundred short calls.
const TURNS: u32 = 4;

const NAME: &str = "pumphouse-guest";

#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) lean: Arc<Pool>,
    /// Created for the first handler that needs it, so other hosts don't pay for it.
    heavy: OnceLock<Arc<Pool>>,
    making_heavy: Mutex<()>,
    settings: SandboxSettings,
    pub(crate) compiler: Compiler,
    pub(crate) cache: Option<Arc<Cache>>,
    pub(crate) mapping: Mapping,
    pub(crate) linkers: Linkers,
    pub(crate) residents: Residents,
    pub(crate) graves: Graves,
    /// Identifies this build of the host.
    pub(crate) build: String,
    /// Limits how many deployments read their files concurrently.
    pub(crate) deploying: Semaphore,
    pub(crate) tenants: Tenants,
    pub(crate) outside: Outside,
    pub(crate) stack: usize,
    pub(crate) max_memory: u64,
    pub(crate) max_component: u64,
    guests: Handle,
    runtime: Mutex<Option<Runtime>>,
}

impl Machine {
    pub(crate) fn new(settings: &SandboxSettings) -> Result<Self, SandboxError> {
        let lean = Arc::new(Pool::new(Profile::Lean, settings)?);
        let tenants = Tenants::new(sched::places(settings.guest_threads.unwrap_or_else(cores)));
        tenants.share(&lean.slots);
        let cache = cache(settings, &lean.engine)?;
        let compiler = Compiler::start(&lean.engine, &settings.compiling, cache.clone())?;
        let graves = Graves::dig()?;
        // Keep this last: nothing may fail after it, because a runtime can't be dropped in async code.
        let runtime = runtime(settings.guest_threads.unwrap_or_else(|| cores() + SPARE_THREADS))?;
        Ok(Self {
            lean,
            heavy: OnceLock::new(),
            making_heavy: Mutex::new(()),
            settings: settings.clone(),
            compiler,
            cache,
            mapping: Mapping::default(),
            linkers: Linkers::default(),
            residents: Residents::new(settings.resident),
            graves,
            build: load::build(),
            deploying: Semaphore::new(DEPLOYING),
            tenants,
            outside: Outside::new(settings.http_trust.clone()),
            stack: settings.stack,
            max_memory: settings.max_memory,
            max_component: settings.max_component,
            guests: runtime.handle().clone(),
            runtime: Mutex::new(Some(runtime)),
        })
    }

    /// Returns the pool for a profile. Reserves the heavy pool at its first use.
    ///
    /// # Errors
    /// The machine can't provide the memory for the heavy pool. The next call tries again.
    pub(crate) fn pool(&self, profile: Profile) -> Result<Arc<Pool>, SandboxError> {
        match profile {
            Profile::Lean => Ok(self.lean.clone()),
            Profile::Heavy => self.heavy(),
        }
    }

    fn heavy(&self) -> Result<Arc<Pool>, SandboxError> {
        let _making = self.making_heavy.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(pool) = self.heavy.get() {
            return Ok(pool.clone());
        }
        let pool = Arc::new(Pool::new(Profile::Heavy, &self.settings)?);
        self.tenants.share(&pool.slots);
        tracing::info!(slots = pool.size, "pool for interpreters reserved");
        Ok(self.heavy.get_or_init(|| pool).clone())
    }

    /// Drops instances that were idle too long, and reports dropped log lines.
    pub(crate) fn sweep(&self) {
        self.tenants.report_dropped_logs();
        [Some(&self.lean), self.heavy.get()].into_iter().flatten().for_each(|pool| pool.sweep());
    }

    /// The runtime for guests. It is separate so that computing guests never delay brokers' connections and timers.
    pub(crate) fn guests(&self) -> &Handle {
        &self.guests
    }

    /// Aborts all calls. Does not wait: a guest releases its thread within a tick.
    pub(crate) fn stop(&self) {
        self.compiler.stop();
        let mut runtime = self.runtime.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(runtime) = runtime.take() {
            runtime.shutdown_background();
        }
        [Some(&self.lean), self.heavy.get()].into_iter().flatten().for_each(|pool| pool.empty());
    }
}

impl Drop for Machine {
    /// The last reference may be dropped on one of the runtime's own threads, where a plain drop would panic.
    fn drop(&mut self) {
        self.stop();
    }
}

/// One cache serves both engines, because they compile the same code.
fn cache(settings: &SandboxSettings, engine: &Engine) -> Result<Option<Arc<Cache>>, SandboxError> {
    let Some(folder) = &settings.cache else { return Ok(None) };
    let key = settings.cache_key.as_deref();
    Cache::open(folder, key, engine, settings.cache_unused).map(Arc::new).map(Some)
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn runtime(threads: usize) -> Result<Runtime, SandboxError> {
    Builder::new_multi_thread()
        .worker_threads(threads)
        .max_blocking_threads(LOADING_THREADS)
        .event_interval(TURNS)
        .thread_name(NAME)
        .enable_all()
        .build()
        .map_err(|error| SandboxError::Thread(NAME, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
    use tokio::task::yield_now;

    #[derive(Default)]
    struct Crowd {
        turns: AtomicUsize,
        stopped: AtomicBool,
    }

    /// Starts the next call as soon as it has run once.
    fn call(crowd: Arc<Crowd>) {
        tokio::spawn(async move {
            crowd.turns.fetch_add(1, SeqCst);
            if !crowd.stopped.load(SeqCst) {
                call(crowd);
            }
        });
    }

    #[test]
    fn who_gives_turns_away_is_not_kept_waiting_by_calls_that_need_only_one() {
        const GIVEN: usize = 100;
        let (runtime, crowd) = (runtime(1).unwrap(), Arc::new(Crowd::default()));
        let calls = crowd.clone();
        let guest = runtime.spawn(async move {
            (0..4).for_each(|_| call(calls.clone()));
            for _ in 0..GIVEN {
                yield_now().await;
            }
            calls.stopped.store(true, SeqCst);
            calls.turns.load(SeqCst)
        });
        let between = runtime.block_on(guest).unwrap() / GIVEN;
        // A thread may run up to three more tasks in each turn, the most recently spawned ones.
        assert!(between <= TURNS as usize * 4, "{between} turns of others for each");
    }
}

//! The sandbox's public entry point. It loads handlers, lists them, and reports their tenants'
//! usage. Each tenant's handlers run in a separate process, its worker.

use std::collections::BTreeMap;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::isolation::{IsolationStatus, Shortage};
use pumphouse_contract::metering::Metered;
use pumphouse_contract::ports::{HandlerStatus, Handlers, TenantStatus, Tenants};
use pumphouse_protocol::LinkedWorker;
use pumphouse_protocol::common::spawn_thread;

use crate::errors::{DeployError, SandboxError};
use crate::handler::LoadedHandler;
use crate::pool::SHORT_IDLE_TIMEOUT;
use crate::resources::Resources;
use crate::settings::{HandlerSpec, SandboxSettings, TenantLimits};
use crate::tenant::HandlerLog;

/// Loads and runs handlers. Clones share everything.
///
/// The sandbox starts its own threads: a runtime for calls, a watchdog, a compiler and one that
/// cleans up. They end with [`Sandbox::shutdown`], or when the last clone and the last handler are
/// dropped.
#[derive(Debug, Clone)]
pub struct Sandbox {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    resources: Arc<Resources>,
    /// The handlers, in the order in which they were registered. The references are weak, because
    /// the caller of `load` owns the handler.
    handlers: Mutex<Vec<Weak<LoadedHandler>>>,
    /// The id of each tenant's latest reset.
    resets: Mutex<BTreeMap<String, u64>>,
    /// Dropping this ends the thread that cleans up.
    cleanup: Mutex<Option<SyncSender<()>>>,
}

impl Sandbox {
    /// Starts the threads. `pumphouse_sandbox::start` calls this with the real worker.
    ///
    /// # Errors
    /// The machine can't provide the resources that the settings require, or the cache can't be
    /// trusted.
    pub fn new(
        settings: SandboxSettings,
        worker: Arc<dyn LinkedWorker>,
    ) -> Result<Self, SandboxError> {
        let interval = settings.cleanup_interval;
        let (cleanup, stopped) = sync_channel(0);
        let shared = Arc::new(Shared {
            resources: Arc::new(Resources::new(settings, worker)?),
            handlers: Mutex::new(Vec::new()),
            resets: Mutex::default(),
            cleanup: Mutex::new(Some(cleanup)),
        });

        let weak = Arc::downgrade(&shared);
        spawn_thread("pumphouse-clean", move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let Some(shared) = weak.upgrade() else { return };
                shared.clean_up();
            }
        })?;
        Ok(Self { shared })
    }

    /// Creates a handler, loads its component once, and [registers](Self::register) it. Compiles
    /// the component unless the cache has it. If the maximum number of components is in memory
    /// already, loading a cached component is left to its first call. Dropping the future cancels
    /// the compilation.
    ///
    /// # Errors
    /// The file can't be read, isn't a component, or is incompatible with this host.
    pub async fn load(&self, spec: HandlerSpec) -> Result<Arc<LoadedHandler>, DeployError> {
        let handler = self.create(spec);
        if let Some(path) = handler.component_file() {
            let version = handler.prepare_without_start(path).await;
            let result = version.and_then(|version| handler.set_first_version(version));
            result.map_err(|error| error.with_path(path))?;
        }

        handler.wait_for_credentials().await;
        self.register(&handler);
        Ok(handler)
    }

    /// Creates a handler that has no version and isn't listed yet. See [`LoadedHandler::prepare`].
    #[must_use]
    pub fn create(&self, spec: HandlerSpec) -> Arc<LoadedHandler> {
        LoadedHandler::new(self.shared.resources.clone(), spec)
    }

    /// Lists a handler until its last reference is dropped or [`LoadedHandler::unload`] is called.
    /// If several handlers have the same name, only the last one is listed. This allows preparing a
    /// new configuration while the current one is in use.
    pub fn register(&self, handler: &Arc<LoadedHandler>) {
        self.shared.handlers.lock().push(Arc::downgrade(handler));
    }

    /// Sets the limits that all handlers of a tenant share. Applies immediately.
    pub fn set_tenant(&self, name: &str, limits: TenantLimits) {
        self.shared.resources.tenants.set_limits(name, limits);
    }

    /// Resets a tenant: ends its workers, and deletes the code that was compiled for it so far. Its
    /// handlers are compiled again at their next call. Blocks.
    ///
    /// `reset` is the id of this reset, and repeating the same id does nothing. The sandbox doesn't
    /// store it, so after a restart, call this with the latest id before you load a handler.
    pub fn reset_tenant(&self, name: &str, reset: u64) {
        let mut resets = self.shared.resets.lock();
        if resets.insert(name.to_owned(), reset) == Some(reset) {
            return;
        }

        // Clear the cache before ending the workers. Otherwise a new worker could load old code.
        if let Some(cache) = &self.shared.resources.disk_cache {
            cache.erase_tenant(name, reset);
        }
        self.shared.resources.workers.reset(name);
    }

    /// Returns the usage of every tenant that has limits or had handlers, by name.
    #[must_use]
    pub fn tenants(&self) -> Vec<TenantStatus> {
        let mut tenants = self.shared.resources.tenants.status();
        tenants.iter_mut().for_each(|status| self.shared.resources.workers.add_status(status));
        tenants
    }

    /// Takes what each tenant has used since the last call. Omits the idle ones.
    #[must_use]
    pub fn take_metered(&self) -> Vec<(String, Metered)> {
        let all = self.shared.resources.tenants.all().into_iter();
        all.filter_map(|tenant| tenant.meter.take().map(|used| (tenant.name.to_string(), used)))
            .collect()
    }

    /// Sets what a tenant may use in a month.
    pub fn set_quota(&self, tenant: &str, quota: Metered) {
        self.shared.resources.tenants.get_or_create(tenant).meter.set_quota(quota);
    }

    /// Sets what a tenant has used in this month on all hosts, apart from what
    /// [`Self::take_metered`] hasn't returned yet.
    pub fn set_month(&self, tenant: &str, used: Metered) {
        self.shared.resources.tenants.get_or_create(tenant).meter.set_month(used);
    }

    /// Forgets a tenant's usage and its quota, because another tenant has got the name.
    pub fn forget_usage(&self, tenant: &str) {
        self.shared.resources.tenants.get_or_create(tenant).forget_usage();
    }

    /// Starts and ends one worker, to learn which parts of its confinement this system allows.
    ///
    /// # Errors
    /// The worker doesn't start.
    pub async fn check_isolation(&self) -> Result<IsolationStatus, SandboxError> {
        self.shared.resources.workers.try_worker().await?;
        Ok(self.isolation())
    }

    /// Takes the new log lines of each handler, with its full name. A tenant's buffer is emptied
    /// only when the iterator reaches it.
    pub fn take_logs(&self) -> impl Iterator<Item = (String, HandlerLog)> + Send + use<> {
        let tenants = self.shared.resources.tenants.all();
        tenants.into_iter().flat_map(|tenant| tenant.log_buffer.take())
    }

    /// Returns the number of components in memory.
    #[must_use]
    pub fn loaded_components(&self) -> usize {
        self.shared.resources.memory_cache.len()
    }

    /// Ends all idle instances, and waits until each has finished its background work in a last
    /// call. That takes at most ten seconds for an instance. Later messages get new instances.
    pub async fn finish_background_work(&self) {
        let resources = &self.shared.resources;
        resources.pools().for_each(|pool| pool.end_expired(Duration::ZERO));
        resources.workers.wait_for_last_calls().await;
    }

    /// Ends the workers that were replaced, for example by [`LoadedHandler::unload`], and have no
    /// more calls. Waits until they are gone, because until then they keep files open on the
    /// cache's disk.
    pub async fn end_unused_workers(&self) {
        self.shared.resources.workers.end_unused_workers().await;
    }

    /// Aborts all calls, which end with a fault of the kind `host`. Does not wait.
    pub fn shutdown(&self) {
        drop(self.shared.cleanup.lock().take());
        self.shared.resources.stop();
    }
}

impl Tenants for Sandbox {
    fn list(&self) -> Vec<TenantStatus> {
        self.tenants()
    }

    fn isolation(&self) -> IsolationStatus {
        self.shared.resources.workers.isolation()
    }
}

impl Handlers for Sandbox {
    fn list(&self) -> Vec<HandlerStatus> {
        let mut handlers: Vec<_> =
            self.shared.handlers.lock().iter().filter_map(Weak::upgrade).collect();
        handlers.retain(|handler| !handler.is_unloaded());
        let by_name: BTreeMap<_, _> =
            handlers.iter().map(|handler| (handler.name(), handler)).collect();
        by_name.values().map(|handler| handler.status()).collect()
    }
}

impl Shared {
    fn clean_up(&self) {
        self.resources.tenants.report_dropped_logs();

        let Resources { tenants, settings, memory_cache, .. } = &*self.resources;
        let idle_timeout = if tenants.budget.is_short_of(Shortage::Memory) {
            SHORT_IDLE_TIMEOUT
        } else {
            settings.idle_timeout
        };
        self.resources.pools().for_each(|pool| pool.end_expired(idle_timeout));

        // Each loaded component keeps a file open, so evict a quarter of them.
        if tenants.budget.is_short_of(Shortage::OpenFiles) {
            memory_cache.shrink_to(memory_cache.len() * 3 / 4);
        }

        self.handlers.lock().retain(|handler| handler.strong_count() > 0);
    }
}

//! The sandbox's public entry point. It loads handlers, lists them, and reports their tenants'
//! usage. Each tenant's handlers run in a separate process, its worker.

use std::collections::BTreeMap;
use std::sync::mpsc::{RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::isolation::{IsolationStatus, Shortage};
use pumphouse_contract::metering::Metered;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{HandlerStatus, Handlers, TenantStatus, Tenants};
use pumphouse_protocol::LinkedWorker;
use pumphouse_protocol::common::spawn_thread;

use crate::errors::{DeployError, SandboxError};
use crate::handler::LoadedHandler;
use crate::pool::SHORT_IDLE_TIMEOUT;
use crate::resources::Resources;
use crate::settings::{HandlerSpec, SandboxSettings, TenantLimits};
use crate::tenant::{HandlerLog, MAX_TIME_TO_LOAD};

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
    /// The id of each tenant's latest reset, and when [`Sandbox::reset_tenant`] last got it.
    resets: Mutex<BTreeMap<String, (u64, Instant)>>,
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

    /// Releases a tenant whose handlers were unloaded and dropped. Does not wait.
    ///
    /// Its idle instances get their last calls, and then its worker ends. The sandbox forgets the
    /// tenant once [`Self::take_logs`] and [`Self::take_metered`] have returned all that it left.
    /// That takes longer if forgetting it would lift a limit, for example after a worker's failure.
    ///
    /// [`Self::set_tenant`] and [`Self::create`] cancel the release. [`Self::set_quota`] and
    /// [`Self::set_month`] postpone it by a minute.
    pub fn release_tenant(&self, name: &str) {
        let resources = &self.shared.resources;
        if let Some(tenant) = resources.tenants.release(name) {
            resources.pools().for_each(|pool| pool.end_idle_of(tenant.id));
            resources.workers.release(name);
        }
    }

    /// Returns how many released tenants still have a worker.
    #[must_use]
    pub fn released_tenants(&self) -> usize {
        self.shared.resources.workers.released_tenants()
    }

    /// Resets a tenant: ends its workers, and deletes the code that was compiled for it so far. Its
    /// handlers are compiled again at their next call. Blocks.
    ///
    /// `reset` is the id of this reset, and repeating the same id does nothing. The sandbox doesn't
    /// store it, so after a restart, call this with the latest id before you load a handler. The
    /// same holds after [`Self::release_tenant`]. Repeating the id then keeps the compiled code.
    pub fn reset_tenant(&self, name: &str, reset: u64) {
        let mut resets = self.shared.resets.lock();
        let before = resets.insert(name.to_owned(), (reset, Instant::now()));
        if before.is_some_and(|(id, _)| id == reset) {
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
        all.filter_map(|tenant| tenant.take_metered().map(|used| (tenant.name.to_string(), used)))
            .collect()
    }

    /// Sets what a tenant may use in a month. Unless the tenant has limits or a handler, or gets
    /// them within a minute, the sandbox forgets this again.
    pub fn set_quota(&self, tenant: &str, quota: Metered) {
        self.shared.resources.tenants.prepare(tenant).meter.set_quota(quota);
    }

    /// Sets what a tenant has used in this month on all hosts, apart from what
    /// [`Self::take_metered`] hasn't returned yet. It is kept as long as the quota is.
    pub fn set_month(&self, tenant: &str, used: Metered) {
        self.shared.resources.tenants.prepare(tenant).meter.set_month(used);
    }

    /// Forgets a tenant's usage and its quota, because another tenant has got the name.
    pub fn forget_usage(&self, tenant: &str) {
        if let Some(tenant) = self.shared.resources.tenants.get(tenant) {
            tenant.forget_usage();
        }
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

    fn get(&self, name: &str) -> Option<TenantStatus> {
        let mut status = self.shared.resources.tenants.status_of(name)?;
        self.shared.resources.workers.add_status(&mut status);
        Some(status)
    }

    fn isolation(&self) -> IsolationStatus {
        self.shared.resources.workers.isolation()
    }
}

impl Handlers for Sandbox {
    fn list(&self) -> Vec<HandlerStatus> {
        self.shared.list_handlers(|_| true)
    }

    fn list_of(&self, tenant: &str) -> Vec<HandlerStatus> {
        self.shared.list_handlers(|name| tenant_of(name) == tenant)
    }
}

impl Shared {
    fn list_handlers(&self, has_name: impl Fn(&str) -> bool) -> Vec<HandlerStatus> {
        let mut handlers: Vec<_> = self.handlers.lock().iter().filter_map(Weak::upgrade).collect();
        handlers.retain(|handler| !handler.is_unloaded() && has_name(handler.name()));
        let by_name: BTreeMap<_, _> =
            handlers.iter().map(|handler| (handler.name(), handler)).collect();
        by_name.values().map(|handler| handler.status()).collect()
    }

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
        self.forget_released_tenants(Instant::now());
    }

    fn forget_released_tenants(&self, now: Instant) {
        let Resources { tenants, workers, disk_cache, .. } = &*self.resources;
        tenants.forget_released(now, |tenant| workers.try_forget(tenant, now));
        workers.network().forget_unused_tenants();

        // A reset may hold the lock while it waits for the disk. The next round then does this.
        let Some(mut resets) = self.resets.try_lock() else { return };
        resets.retain(|name, (_, set_at)| {
            let is_needed = now < *set_at + MAX_TIME_TO_LOAD || tenants.get(name).is_some();
            if !is_needed && let Some(cache) = disk_cache {
                cache.forget_erasure(name);
            }
            is_needed
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::no_worker::NoWorker;

    /// Cleans up only when the test says so.
    fn sandbox() -> Sandbox {
        let cleanup_interval = Duration::from_hours(1);
        let settings = SandboxSettings { cleanup_interval, ..SandboxSettings::default() };
        Sandbox::new(settings, Arc::new(NoWorker)).unwrap()
    }

    fn tenants_at(sandbox: &Sandbox, time: Instant) -> Vec<String> {
        sandbox.shared.forget_released_tenants(time);
        sandbox.tenants().into_iter().map(|tenant| tenant.name).collect()
    }

    #[test]
    fn what_was_set_for_a_tenant_that_never_loads_is_forgotten() {
        let (sandbox, start) = (sandbox(), Instant::now());
        sandbox.set_tenant("released", TenantLimits::default());
        sandbox.release_tenant("released");
        for name in ["loaded", "released", "unknown"] {
            sandbox.reset_tenant(name, 7);
            sandbox.set_month(name, Metered::default());
            sandbox.set_quota(name, Metered::UNLIMITED);
        }
        sandbox.forget_usage("other");
        sandbox.release_tenant("other");
        assert_eq!(tenants_at(&sandbox, start + MAX_TIME_TO_LOAD / 2).len(), 3);
        assert_eq!(sandbox.shared.resets.lock().len(), 3);

        sandbox.set_tenant("loaded", TenantLimits::default());
        sandbox.set_quota("loaded", Metered::UNLIMITED);
        assert_eq!(tenants_at(&sandbox, Instant::now() + MAX_TIME_TO_LOAD), ["loaded"]);
        assert_eq!(Vec::from_iter(sandbox.shared.resets.lock().keys()), ["loaded"]);
    }

    #[test]
    fn a_release_does_not_refill_a_tenants_budgets() {
        let (sandbox, start) = (sandbox(), Instant::now());
        let tenants = &sandbox.shared.resources.tenants;
        tenants.get_or_create("reader").rollback_budget.spend(Duration::from_secs(5));
        let rate = TenantLimits::default().log_bytes_per_second as usize;
        assert!(tenants.get_or_create("talker").may_log(crate::tenant::Author::Host, 50 * rate));
        sandbox.release_tenant("reader");
        sandbox.release_tenant("talker");

        assert_eq!(tenants_at(&sandbox, start + Duration::from_secs(45)), ["reader", "talker"]);
        assert!(tenants_at(&sandbox, start + Duration::from_hours(1)).is_empty());
    }
}

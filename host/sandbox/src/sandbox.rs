//! Loads handlers and lists them.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use pumphouse_contract::ports::{HandlerStatus, Handlers, TenantStatus, Tenants};

use crate::errors::{DeployError, SandboxError};
use crate::file::Watcher;
use crate::handler::{Fallback, LoadedHandler};
use crate::resources::Resources;
use crate::settings::{HandlerSpec, SandboxSettings, TenantLimits};

/// Loads and runs handlers. Clones share everything.
///
/// The sandbox starts its own threads: a runtime for guests, a timer, a compiler and a file
/// watcher. They end with [`Sandbox::shutdown`], or when the last clone and the last handler are
/// dropped.
#[derive(Debug, Clone)]
pub struct Sandbox {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    resources: Arc<Resources>,
    /// In the order in which they were loaded. The caller of `load` owns the handler.
    handlers: Mutex<Vec<Weak<LoadedHandler>>>,
    watcher: Mutex<Option<Watcher>>,
}

impl Sandbox {
    /// Reserves the instance pool and starts the threads. Needs no Tokio runtime.
    ///
    /// # Errors
    /// The machine can't provide the resources that the settings require, or the cache can't be
    /// trusted.
    pub fn new(settings: SandboxSettings) -> Result<Self, SandboxError> {
        let scan_interval = settings.scan_interval;
        let shared = Arc::new(Shared {
            resources: Arc::new(Resources::new(settings)?),
            handlers: Mutex::new(Vec::new()),
            watcher: Mutex::new(None),
        });

        let weak = Arc::downgrade(&shared);
        let list = move || weak.upgrade().map(|shared| shared.start_scan());
        let check = |handler: Weak<LoadedHandler>| {
            if let Some(handler) = handler.upgrade() {
                handler.check_file();
            }
        };
        *shared.watcher.lock() = Some(Watcher::start(scan_interval, list, check)?);
        Ok(Self { shared })
    }

    /// Loads a handler. Compiles its component unless the cache has it. If the memory for
    /// components is full, a cached component is loaded at its first call.
    ///
    /// The handler is listed and watched until its last reference is dropped or
    /// [`LoadedHandler::unload`] is called. If several handlers have the same name, only the last
    /// one is listed. This allows preparing a new configuration while the current one is in use.
    ///
    /// Dropping the future stops the wait, but not the compilation.
    ///
    /// # Errors
    /// The file can't be read, isn't a component, or is incompatible with this host; or a limit
    /// exceeds the host's own.
    pub async fn load(&self, spec: HandlerSpec) -> Result<Arc<LoadedHandler>, DeployError> {
        self.register(spec, None).await
    }

    /// Like [`Sandbox::load`], but succeeds even if the component can't be used yet. Until then the
    /// handler has no version, or uses the fallback's. It loads the file as soon as that is
    /// possible.
    ///
    /// # Errors
    /// A limit exceeds the host's own.
    pub async fn load_with_fallback(
        &self,
        spec: HandlerSpec,
        fallback: Fallback,
    ) -> Result<Arc<LoadedHandler>, DeployError> {
        self.register(spec, Some(fallback)).await
    }

    async fn register(
        &self,
        spec: HandlerSpec,
        fallback: Option<Fallback>,
    ) -> Result<Arc<LoadedHandler>, DeployError> {
        let path = spec.component.clone().unwrap_or_default();
        let handler = LoadedHandler::load(self.shared.resources.clone(), spec, fallback).await;
        let handler = handler.map_err(|error| error.with_path(path))?;
        self.shared.handlers.lock().push(Arc::downgrade(&handler));
        Ok(handler)
    }

    /// Sets the limits that all handlers of a tenant share. Applies immediately.
    pub fn set_tenant(&self, name: &str, limits: TenantLimits) {
        self.shared.resources.tenants.set_limits(name, limits);
    }

    /// Returns the usage of every tenant that has limits or had handlers, by name.
    #[must_use]
    pub fn tenants(&self) -> Vec<TenantStatus> {
        self.shared.resources.tenants.status()
    }

    /// Returns the number of components in memory.
    #[must_use]
    pub fn loaded_components(&self) -> usize {
        self.shared.resources.memory_cache.len()
    }

    /// Stops watching files and aborts all calls, which end with a fault of the kind `host`. Does
    /// not wait.
    pub fn shutdown(&self) {
        drop(self.shared.watcher.lock().take());
        self.shared.resources.stop();
    }
}

impl Tenants for Sandbox {
    fn list(&self) -> Vec<TenantStatus> {
        self.shared.resources.tenants.status()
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
    /// Does the periodic cleanup, and returns the handlers whose files to check.
    fn start_scan(&self) -> Vec<Weak<LoadedHandler>> {
        self.resources.tenants.report_dropped_logs();
        self.resources.pools().for_each(|pool| pool.drop_expired());
        self.resources.http_clients.close_expired();
        let mut handlers = self.handlers.lock();
        handlers.retain(|handler| handler.strong_count() > 0);
        handlers.clone()
    }
}

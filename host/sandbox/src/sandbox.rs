//! Loads handlers and lists them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use pumphouse_contract::ports::{HandlerStatus, Handlers, TenantStatus, Tenants};

use crate::errors::{DeployError, SandboxError};
use crate::handler::{Fallback, LoadedHandler};
use crate::machine::Machine;
use crate::settings::{HandlerSpec, SandboxSettings, TenantLimits};
use crate::watch::Watcher;

/// Loads and runs handlers. Clones share everything.
///
/// The sandbox starts its own threads: a runtime for guests, a timer, a compiler and a file watcher. They end with
/// [`Sandbox::shutdown`], or when the last clone and the last handler are dropped.
#[derive(Debug, Clone)]
pub struct Sandbox {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    machine: Arc<Machine>,
    /// In the order in which they were loaded. The caller of `load` owns the handler.
    handlers: Mutex<Vec<Weak<LoadedHandler>>>,
    watcher: Mutex<Option<Watcher>>,
}

impl Sandbox {
    /// Reserves the instance pool and starts the threads. Needs no Tokio runtime.
    ///
    /// # Errors
    /// The machine can't provide the resources that the settings require, or the cache can't be trusted.
    pub fn new(settings: SandboxSettings) -> Result<Self, SandboxError> {
        let shared = Arc::new(Shared {
            machine: Arc::new(Machine::new(&settings)?),
            handlers: Mutex::new(Vec::new()),
            watcher: Mutex::new(None),
        });
        let watched = Arc::downgrade(&shared);
        let watcher = Watcher::start(
            settings.scan_interval,
            move || files(&watched),
            |handler| look(&handler),
        )?;
        *shared.watcher.lock().unwrap_or_else(PoisonError::into_inner) = Some(watcher);
        Ok(Self { shared })
    }

    /// Loads a handler. Compiles its component unless the cache has it. If the memory for components is full, a cached
    /// component is loaded at its first call.
    ///
    /// The handler is listed and watched until its last reference is dropped or [`Sandbox::unload`] is called. If
    /// several handlers have the same name, only the last one is listed. This allows preparing a new configuration
    /// while the current one is in use.
    ///
    /// Dropping the future stops the wait, but not the compilation.
    ///
    /// # Errors
    /// The file can't be read, isn't a component, or is incompatible with this host; or a limit exceeds the host's own.
    pub async fn load(&self, spec: HandlerSpec) -> Result<Arc<LoadedHandler>, DeployError> {
        self.load_with(spec, None).await
    }

    /// Like [`Sandbox::load`], but succeeds even if the component can't be used yet. Until then the handler has no
    /// version, or uses the fallback's. It loads the file as soon as that is possible.
    ///
    /// # Errors
    /// A limit exceeds the host's own.
    pub async fn load_or_wait(
        &self,
        spec: HandlerSpec,
        fallback: Fallback,
    ) -> Result<Arc<LoadedHandler>, DeployError> {
        self.load_with(spec, Some(fallback)).await
    }

    async fn load_with(
        &self,
        spec: HandlerSpec,
        fallback: Option<Fallback>,
    ) -> Result<Arc<LoadedHandler>, DeployError> {
        let handler = Arc::new(LoadedHandler::new(&self.shared.machine, spec)?);
        handler.load(fallback).await?;
        self.shared.handlers().push(Arc::downgrade(&handler));
        Ok(handler)
    }

    /// Sets the limits that all handlers of a tenant share. Applies immediately.
    pub fn set_tenant(&self, name: &str, limits: TenantLimits) {
        self.shared.machine.tenants.set(name, limits);
    }

    /// Returns the usage of every tenant that has limits or had handlers, by name.
    #[must_use]
    pub fn tenants(&self) -> Vec<TenantStatus> {
        self.shared.machine.tenants.status()
    }

    /// Returns the number of components in memory.
    #[must_use]
    pub fn resident(&self) -> usize {
        self.shared.machine.residents.count()
    }

    /// Stops listing and watching the handlers with this name. Callers that still have a reference can go on calling
    /// them.
    pub fn unload(&self, name: &str) {
        let other = |handler: &Arc<LoadedHandler>| handler.name() != name;
        self.shared.handlers().retain(|handler| handler.upgrade().as_ref().is_some_and(other));
    }

    /// Stops watching files and aborts all calls, which end with a fault of the kind `host`. Does not wait.
    pub fn shutdown(&self) {
        drop(self.shared.watcher.lock().unwrap_or_else(PoisonError::into_inner).take());
        self.shared.machine.stop();
    }
}

impl Tenants for Sandbox {
    fn list(&self) -> Vec<TenantStatus> {
        self.shared.machine.tenants.status()
    }
}

impl Handlers for Sandbox {
    fn list(&self) -> Vec<HandlerStatus> {
        let handlers = self.shared.held();
        let by_name: BTreeMap<_, _> =
            handlers.iter().map(|handler| (handler.name().to_owned(), handler)).collect();
        by_name.values().map(|handler| handler.status()).collect()
    }
}

impl Shared {
    fn handlers(&self) -> MutexGuard<'_, Vec<Weak<LoadedHandler>>> {
        self.handlers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the handlers that are still referenced and forgets the others.
    fn held(&self) -> Vec<Arc<LoadedHandler>> {
        let mut handlers = self.handlers();
        handlers.retain(|handler| handler.strong_count() > 0);
        handlers.iter().filter_map(Weak::upgrade).collect()
    }
}

/// Returns the handlers whose files to check next, and drops instances that were idle too long. Returns `None` after
/// the sandbox was dropped.
fn files(shared: &Weak<Shared>) -> Option<Vec<Weak<LoadedHandler>>> {
    let shared = shared.upgrade()?;
    shared.machine.sweep();
    let mut handlers = shared.handlers();
    handlers.retain(|handler| handler.strong_count() > 0);
    Some(handlers.clone())
}

fn look(handler: &Weak<LoadedHandler>) {
    if let Some(handler) = handler.upgrade() {
        handler.scan();
    }
}

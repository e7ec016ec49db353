//! Loads the configured handlers into the sandbox, and keeps their code, settings and secrets up to
//! date.
//!
//! `activator.rs` has the one way to change a handler. Each handler has a task that tells its
//! activator which code should run. The task in `file.rs` follows the handler's `component` file.
//! The task in `uploads.rs` follows the handler's history in the store.

mod activator;
mod compression;
mod file;
mod folder;
pub mod grants;
mod managed;
mod uploads;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use pumphouse_config::{Config, HandlerConfig};
use pumphouse_contract::isolation::Isolation;
use pumphouse_contract::with_causes;
use pumphouse_sandbox::{LoadedHandler, Sandbox, SandboxSettings, WorkerProgram};
use pumphouse_store::versions::Versions;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tokio_util::task::AbortOnDropHandle;

use self::activator::Activator;
pub(crate) use self::activator::Code;
use self::file::FileFollower;
pub(crate) use self::folder::Component;
use self::folder::Folder;
use self::grants::{OperatorValues, add_tenant_values, spec_with};
pub(crate) use self::managed::ManagedHandler;
pub(crate) use self::uploads::UploadFollower;
use crate::error::{Error, Result, run_blocking};
use crate::tenant_data::TenantData;
use crate::watch::Scanner;
use crate::watch::config::ConfigFile;

/// Maximum number of handlers that are loaded concurrently.
const MAX_CONCURRENT_LOADS: usize = 64;
/// How long a start or a reload waits for components. A component that compiles slowly must not
/// delay the other handlers, nor a reload that revokes a grant.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3);

/// The handlers of a configuration, by full name.
pub(crate) type ManagedHandlers = BTreeMap<String, Arc<ManagedHandler>>;

pub(crate) fn sandbox_settings(config: &Config, worker: Option<WorkerProgram>) -> SandboxSettings {
    SandboxSettings {
        cache: Some(config.host.state.join("cache")),
        workers: if config.host.isolation == Isolation::Process { worker.clone() } else { None },
        requires_seccomp: config.host.isolation == Isolation::Process,
        compile_worker: worker.map(Into::into),
        http_ca_files: config.host.http_ca_file.iter().cloned().collect(),
        admin_addresses: config.host.listen_addresses(),
        max_instances: config.host.max_instances,
        max_heavy_instances: config.host.max_heavy_instances(),
        ..SandboxSettings::default()
    }
}

/// Applies the limits of these tenants. A tenant that was removed from the configuration gets the
/// defaults.
pub(crate) fn set_tenants<'a>(
    sandbox: &Sandbox,
    config: &Config,
    names: impl IntoIterator<Item = &'a String>,
) {
    for name in names {
        let mut limits = config.tenants.get(name).map(|tenant| tenant.limits).unwrap_or_default();
        // Set the limit on instances even if the tenant has configured none. The sandbox's own
        // default differs between its pools of instances, so `status` couldn't show it as one
        // number.
        limits.instances = Some(config.tenant_concurrency(name));
        sandbox.set_tenant(name, limits);
    }
}

/// Whether a change removes a handler, or takes away a grant other than a setting.
pub(crate) fn revokes_grant(before: &HandlerConfig, after: Option<&HandlerConfig>) -> bool {
    after.is_none_or(|after| {
        let (before, after) = (before.list_permissions(), after.list_permissions());
        before.difference(&after).any(|permission| !permission.starts_with("settings."))
    })
}

/// Creates the handlers of a configuration, at the start and in a reload.
pub(crate) struct HandlerLoader {
    sandbox: Sandbox,
    tenant_data: Arc<TenantData>,
    versions: Arc<dyn Versions>,
    state: PathBuf,
    scanner: Scanner,
    pub(crate) config_file: Option<Arc<ConfigFile>>,
    /// The folder with each handler's uploaded components. A folder is kept across reloads, because
    /// an upload may be writing to it during a reload.
    folders: Mutex<BTreeMap<String, Arc<Folder>>>,
}

impl HandlerLoader {
    pub(crate) fn new(
        sandbox: Sandbox,
        tenant_data: Arc<TenantData>,
        versions: Arc<dyn Versions>,
        state: PathBuf,
        config_file: Option<ConfigFile>,
        scan_interval: Duration,
    ) -> Self {
        Self {
            sandbox,
            tenant_data,
            versions,
            state,
            scanner: file::start_scanner(scan_interval),
            config_file: config_file.map(Arc::new),
            folders: Mutex::default(),
        }
    }

    /// A loader for a tenant on a plan, which keeps its components under `folder`.
    pub(crate) fn for_tenant(&self, tenant_data: Arc<TenantData>, folder: PathBuf) -> Self {
        Self {
            sandbox: self.sandbox.clone(),
            tenant_data,
            versions: self.versions.clone(),
            state: folder,
            scanner: self.scanner.clone(),
            config_file: self.config_file.clone(),
            folders: Mutex::default(),
        }
    }

    /// Loads these handlers concurrently. If a component can't be used, its handler keeps the
    /// earlier version or has no version yet. If a secret can't be read, its handler waits for the
    /// secret. But if that handler works now, loading fails instead, so that a reload doesn't stop
    /// it. The error names all such handlers.
    pub(crate) async fn load(
        &self,
        config: &Config,
        names: &[String],
        previous: &ManagedHandlers,
    ) -> Result<ManagedHandlers> {
        self.tenant_data.records.apply_resets(&self.sandbox).await;

        let deadline = Instant::now() + LOAD_TIMEOUT;
        let handlers = names.iter().filter_map(|name| config.handlers.get(name));
        let loads = handlers.map(|handler| async move {
            let previous = previous.get(&handler.name).map(Arc::as_ref);
            (handler, self.load_one(handler, previous, deadline).await)
        });
        // Collected first, because the closure would keep the future from being `Send`.
        let loads: Vec<_> = loads.collect();
        let mut results = stream::iter(loads).buffered(MAX_CONCURRENT_LOADS);

        let mut loaded = ManagedHandlers::new();
        let mut problems = Vec::new();
        while let Some((HandlerConfig { name, .. }, result)) = results.next().await {
            match result {
                Ok(handler) => drop(loaded.insert(name.clone(), Arc::new(handler))),
                Err(error) => problems.push(format!("handler {name}: {}", with_causes(&error))),
            }
        }
        if !problems.is_empty() {
            return Err(Error::Unusable(problems));
        }
        Ok(loaded)
    }

    /// Waits until the deadline for the handler's code and credentials.
    async fn load_one(
        &self,
        config: &HandlerConfig,
        previous: Option<&ManagedHandler>,
        deadline: Instant,
    ) -> Result<ManagedHandler> {
        let operator = read_operator_values(config).await?;
        if let Some(error) = operator.error()
            && previous.is_some_and(|old| old.loaded.is_callable())
        {
            return Err(error);
        }

        let data = self.tenant_data.of(&config.name);
        let settings = data.desired.as_ref().map(|it| it.settings.clone()).unwrap_or_default();
        let grants = add_tenant_values(operator.to_grants(config), config, &settings, &data);
        let loaded = self.sandbox.create(spec_with(config, grants));
        let activator = Arc::new(Activator::new(
            loaded.clone(),
            config.clone(),
            operator,
            self.tenant_data.clone(),
            self.config_file.clone(),
            previous.and_then(|old| old.activator.to_predecessor(config)),
        ));
        activator.update_values();

        let (first_attempt, has_tried) = oneshot::channel();
        let (uploads, task) = if let Some(path) = &config.component {
            let follower = FileFollower::new(activator.clone(), path, &self.scanner);
            (None, tokio::spawn(follower.run(first_attempt)))
        } else {
            let (folder, old) =
                (self.folder(&config.name), previous.and_then(|it| it.uploads.as_deref()));
            let follower = Arc::new(UploadFollower::new(activator.clone(), folder, old));
            follower.update();
            (Some(follower.clone()), tokio::spawn(follower.run(first_attempt)))
        };
        let task = Some(AbortOnDropHandle::new(task));

        let _ = timeout_at(deadline, has_tried).await;
        let _ = timeout_at(deadline, loaded.wait_for_credentials()).await;
        self.sandbox.register(&loaded);
        Ok(ManagedHandler { loaded, activator, uploads, task })
    }

    /// Wraps a handler that the program has loaded itself.
    pub(crate) async fn adopt(
        &self,
        loaded: Arc<LoadedHandler>,
        config: &HandlerConfig,
    ) -> Result<ManagedHandler> {
        let (operator, data) = (read_operator_values(config).await?, self.tenant_data.clone());
        let activator = Activator::new(loaded.clone(), config.clone(), operator, data, None, None);
        Ok(ManagedHandler { loaded, activator: Arc::new(activator), uploads: None, task: None })
    }

    fn folder(&self, handler: &str) -> Arc<Folder> {
        let new = || Folder::new(&self.state, handler, self.versions.clone());
        self.folders.lock().entry(handler.to_owned()).or_insert_with(new).clone()
    }

    /// Deletes this host's copies of the components of all handlers that aren't in `config`.
    /// Otherwise a later handler with the same name could fall back to one of them.
    pub(crate) async fn forget_other_handlers(&self, config: &Config) {
        let (state, names) = (self.state.clone(), Vec::from_iter(config.handlers.keys().cloned()));
        let _ = run_blocking(move || folder::retain_handlers(&state, &names)).await;
    }
}

async fn read_operator_values(config: &HandlerConfig) -> Result<OperatorValues> {
    let config = config.clone();
    run_blocking(move || OperatorValues::read(&config)).await
}

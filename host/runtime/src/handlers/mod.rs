//! Loads the configured tenants and handlers into the sandbox.

pub(crate) mod components;
pub mod grants;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};
use pumphouse_config::{Config, HandlerConfig};
use pumphouse_contract::isolation::Isolation;
use pumphouse_contract::with_causes;
use pumphouse_sandbox::{
    Grants, HandlerSpec, InstancePolicy, LoadedHandler, Sandbox, SandboxSettings, WorkerProgram,
};
use tokio::time::timeout_at;

use self::components::{ComponentWatcher, Fallback};
use crate::error::{Error, Result, run_blocking};
use crate::values::TenantValues;

/// Maximum number of handlers that are loaded concurrently.
const MAX_CONCURRENT_LOADS: usize = 64;
/// How long a start or a reload waits for components. One that compiles slowly must not delay the
/// other handlers.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3);
/// A reload that gives a handler another file waits longer, because the old component may not work
/// with the new settings.
const NEW_PATH_TIMEOUT: Duration = Duration::from_secs(30);

/// Loaded handlers by full name.
pub(crate) type LoadedHandlers = BTreeMap<String, Arc<LoadedHandler>>;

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
        max_memory: config.max_memory(),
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
        // The sandbox's own default differs between its pools, so `status` couldn't show it.
        limits.instances = Some(config.tenant_concurrency(name));
        sandbox.set_tenant(name, limits);
    }
}

/// Loads these handlers concurrently. If a component can't be used, its handler keeps the earlier
/// version or has none yet. If a secret can't be read, its handler waits for it. Fails if the
/// configuration of any handler is wrong, or would stop a handler that works, and names all of
/// them.
pub(crate) async fn load(
    sandbox: &Sandbox,
    watcher: &ComponentWatcher,
    config: &Config,
    values: &TenantValues,
    names: &[String],
    previous: &LoadedHandlers,
) -> Result<LoadedHandlers> {
    values.apply_resets(sandbox).await;

    let handlers = names.iter().filter_map(|name| config.handlers.get(name));
    let started = Instant::now();
    let loads = handlers.map(|handler| async move {
        let previous = previous.get(&handler.name);
        let file = handler.component.as_deref();
        let has_new_path = previous.is_some_and(|old| old.component_file() != file);
        let timeout = if has_new_path { NEW_PATH_TIMEOUT } else { LOAD_TIMEOUT };
        // An upload never stands in for a file, nor a file for an upload.
        let same_kind = previous.filter(|old| old.component_file().is_some() == file.is_some());
        let fallback = Fallback {
            timeout: timeout.saturating_sub(started.elapsed()),
            version: same_kind.and_then(|handler| handler.current()),
        };
        let is_working = previous.is_some_and(|old| old.is_callable());
        (handler, load_one(sandbox, watcher, handler, values, fallback, is_working).await)
    });
    // Collected first, because the closure would keep the future from being `Send`.
    let loads: Vec<_> = loads.collect();
    let mut results = stream::iter(loads).buffered(MAX_CONCURRENT_LOADS);

    let mut loaded = LoadedHandlers::new();
    let mut problems = Vec::new();
    while let Some((HandlerConfig { name, .. }, result)) = results.next().await {
        match result {
            Ok(handler) => drop(loaded.insert(name.clone(), handler)),
            Err(error) => problems.push(format!("handler {name}: {}", with_causes(&error))),
        }
    }
    if !problems.is_empty() {
        return Err(Error::Unusable(problems));
    }
    Ok(loaded)
}

async fn load_one(
    sandbox: &Sandbox,
    watcher: &ComponentWatcher,
    handler: &HandlerConfig,
    values: &TenantValues,
    fallback: Fallback,
    is_working: bool,
) -> Result<Arc<LoadedHandler>> {
    let config = handler.clone();
    // This may read secrets from files.
    let (grants, problem) = match run_blocking(move || grants::resolve(&config)).await? {
        Ok(mut grants) => {
            grants::add_tenant_values(&mut grants, handler, values.of(&handler.name).as_deref());
            (grants, None)
        }
        Err(error) if is_working => return Err(error),
        Err(error) => (grants::without_values(handler), Some(with_causes(&error))),
    };

    let loaded = sandbox.create(spec_with(handler, grants))?;
    if let Some(problem) = problem {
        loaded.set_grants_problem(problem);
    }

    load_first_version(&loaded, watcher, fallback).await;
    sandbox.register(&loaded);
    Ok(loaded)
}

/// Loads the handler's file, or keeps the version that was uploaded before the reload. If that
/// starts too slowly, its follower loads it.
async fn load_first_version(
    handler: &Arc<LoadedHandler>,
    watcher: &ComponentWatcher,
    fallback: Fallback,
) {
    let deadline = Instant::now() + fallback.timeout;
    if handler.component_file().is_some() {
        watcher.watch(handler, fallback).await;
    } else if let Some(version) = fallback.version
        && let Ok(Err(error)) = timeout_at(deadline.into(), handler.inherit(&version)).await
    {
        handler.set_problem(Some(format!("with the new settings, the deployed component {error}")));
    }

    let _ = timeout_at(deadline.into(), handler.wait_for_credentials()).await;
}

/// Describes a configured handler for the sandbox. Reads its secrets, so don't call it in async
/// code.
///
/// # Errors
/// A secret can't be read.
pub fn to_spec(handler: &HandlerConfig) -> Result<HandlerSpec> {
    Ok(spec_with(handler, grants::resolve(handler)?))
}

fn spec_with(handler: &HandlerConfig, grants: Grants) -> HandlerSpec {
    HandlerSpec {
        name: handler.name.clone(),
        component: handler.component.clone(),
        limits: handler.limits,
        grants,
        lambda_trigger: handler.lambda_trigger,
        instances: handler
            .reuse_instances
            .map(|reuse| if reuse { InstancePolicy::Reused } else { InstancePolicy::Fresh }),
    }
}

//! Converts tenants and handlers from the configuration, and loads them into the sandbox.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use futures_util::StreamExt;
use futures_util::stream;
use pumphouse_config::{Config, HandlerConfig, Tenant};
use pumphouse_sandbox::{
    CompileMode, CompileWorker, Fallback, HandlerSpec, InstancePolicy, Limits, LoadedHandler,
    Sandbox, SandboxSettings, TenantLimits,
};

use crate::host::grants;

/// Maximum number of handlers that are loaded concurrently.
const LOADED_AT_ONCE: usize = 64;
/// How long a start or reload waits for components. One that compiles slowly must not delay the other handlers.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Loaded handlers by full name.
pub(crate) type Loaded = BTreeMap<String, Arc<LoadedHandler>>;

pub(crate) fn settings(config: &Config) -> SandboxSettings {
    SandboxSettings {
        cache: Some(config.host.state.join("cache")),
        compile_mode: CompileMode::Worker(compile_worker()),
        http_ca_files: config.host.http_ca_file.iter().cloned().collect(),
        max_instances: config.host.max_instances as usize,
        max_heavy_instances: (config.host.max_instances as usize / 8).max(1),
        max_memory: config.largest_memory_bytes(),
        ..SandboxSettings::default()
    }
}

/// Starts this program again to compile a component in a separate process.
pub(crate) fn compile_worker() -> CompileWorker {
    CompileWorker::this_program("compile-worker")
}

/// Applies the limits of these tenants. A tenant that was removed from the configuration gets the defaults.
pub(crate) fn set_tenants<'a>(
    sandbox: &Sandbox,
    config: &Config,
    names: impl IntoIterator<Item = &'a String>,
) {
    for name in names {
        sandbox.set_tenant(name, config.tenants.get(name).map(tenant_limits).unwrap_or_default());
    }
}

fn tenant_limits(tenant: &Tenant) -> TenantLimits {
    TenantLimits {
        weight: tenant.share.weight,
        max_running: tenant.share.max_running as usize,
        instances: tenant.limits.concurrency.map(|limit| limit as usize),
        log_bytes_per_second: tenant.share.log_bytes_per_second,
    }
}

/// Loads these handlers concurrently. If a component can't be used, its handler keeps the earlier version or has none
/// yet. Fails if the configuration of any handler is wrong, and names all of them.
pub(crate) async fn load(
    sandbox: &Sandbox,
    config: &Config,
    names: &[String],
    before: &Loaded,
) -> Result<Loaded> {
    let handlers = names.iter().filter_map(|name| config.handlers.get(name));
    let began = Instant::now();
    let loads = handlers.map(|handler| async move {
        let fallback = Fallback {
            timeout: LOAD_TIMEOUT.saturating_sub(began.elapsed()),
            version: before.get(&handler.name).and_then(|handler| handler.current()),
        };
        let loaded = load_one(sandbox, handler.clone(), config.host.max_instances, fallback).await;
        loaded
            .map(|loaded| (handler.name.clone(), loaded))
            .with_context(|| format!("handler {}", handler.name))
    });
    let all: Vec<_> = stream::iter(loads).buffered(LOADED_AT_ONCE).collect().await;
    let (loaded, failed): (Vec<_>, Vec<_>) = all.into_iter().partition(Result::is_ok);
    let problems: Vec<String> = failed
        .into_iter()
        .filter_map(Result::err)
        .map(|error: anyhow::Error| format!("{error:#}"))
        .collect();
    if !problems.is_empty() {
        bail!("{}", problems.join("\n"));
    }
    Ok(loaded.into_iter().filter_map(Result::ok).collect())
}

async fn load_one(
    sandbox: &Sandbox,
    handler: HandlerConfig,
    slots: u32,
    fallback: Fallback,
) -> Result<Arc<LoadedHandler>> {
    // This may read secrets from files.
    let spec = tokio::task::spawn_blocking(move || spec(&handler, slots)).await??;
    Ok(sandbox.load_with_fallback(spec, fallback).await?)
}

fn spec(handler: &HandlerConfig, slots: u32) -> Result<HandlerSpec> {
    let limits = handler.limits;
    Ok(HandlerSpec {
        name: handler.name.clone(),
        component: handler.component.clone(),
        limits: Limits {
            memory: limits.memory_bytes,
            cpu: limits.cpu,
            deadline: limits.deadline,
            concurrency: limits.concurrency.unwrap_or(slots) as usize,
        },
        grants: grants::of(handler)?,
        watch: true,
        instances: handler
            .reuse_instances
            .map(|reuse| if reuse { InstancePolicy::REUSED } else { InstancePolicy::Fresh }),
    })
}

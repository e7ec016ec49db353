//! Loads a component on the user's machine, without a host.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use pumphouse_config::Host;
use pumphouse_contract::isolation::Isolation;
use pumphouse_sandbox::{
    CompileWorker, HandlerSpec, HttpMock, LoadedHandler, Sandbox, SandboxError, SandboxSettings,
    has_seccomp, start_with_mock,
};

use crate::exit::note;
use crate::{brokers, host};

/// The handler's name in all local commands. Its first part is the tenant. Each tenant has a
/// separate cache of compiled components, so with one name, `invoke`, `test` and `dev` share a
/// cache.
pub(crate) const HANDLER: &str = "invoke/handler";

/// Loads a component into a new sandbox, with the user's cache of compiled components.
pub(crate) async fn load_component(
    component: &Path,
    spec: HandlerSpec,
    host: Option<&Host>,
) -> Result<(Sandbox, Arc<LoadedHandler>)> {
    let sandbox = create_sandbox(sandbox_settings(host), None)?;
    let handler = load_into(&sandbox, component, spec).await?;
    Ok((sandbox, handler))
}

/// Loads a component with the limits and grants of `spec`.
pub(crate) async fn load_into(
    sandbox: &Sandbox,
    component: &Path,
    spec: HandlerSpec,
) -> Result<Arc<LoadedHandler>> {
    let spec =
        HandlerSpec { name: HANDLER.to_owned(), component: Some(component.to_owned()), ..spec };
    let handler = sandbox.load(spec).await?;
    if let Some(problem) = handler.status().problem {
        bail!("{problem}");
    }
    Ok(handler)
}

pub(crate) fn sandbox_settings(host: Option<&Host>) -> SandboxSettings {
    // Lift the compiler's limits. On a host, they protect other tenants. Here there are no other
    // tenants, and the user can press Ctrl-C.
    let day = Duration::from_secs(86_400);
    let worker = CompileWorker {
        max_memory: 1 << 40,
        max_cpu_time: day,
        timeout: day,
        ..host::worker_program().into()
    };
    let isolation = host.map(|host| host.isolation).unwrap_or_default();

    SandboxSettings {
        http_ca_files: host.and_then(|host| host.http_ca_file.clone()).into_iter().collect(),
        admin_addresses: host.map(Host::listen_addresses).unwrap_or_default(),
        sts: brokers::sts(),
        google_iam: brokers::google_iam(),
        max_instances: 2,
        max_heavy_instances: 2,
        // Confining a worker process needs seccomp. Without seccomp, run the handler in this
        // process instead of failing, because it is the user's own code.
        workers: (isolation == Isolation::Process && has_seccomp()).then(host::worker_program),
        compile_worker: Some(worker),
        ..SandboxSettings::default()
    }
}

/// Creates a sandbox that keeps compiled components in the user's cache.
pub(crate) fn create_sandbox(
    settings: SandboxSettings,
    mock: Option<Arc<dyn HttpMock>>,
) -> Result<Sandbox, SandboxError> {
    let cache = pumphouse_build::cache_home().map(|folder| folder.join("pumphouse"));
    match start_with_mock(SandboxSettings { cache, ..settings.clone() }, mock.clone()) {
        Err(error @ SandboxError::Cache(..)) => {
            note(format!("warning: the compiled component won't be cached: {error}"));
            start_with_mock(settings, mock)
        }
        result => result,
    }
}

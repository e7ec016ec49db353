//! Helpers for tests with several tenants.

use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use pumphouse_contract::ports::TenantStatus;
use pumphouse_sandbox::{
    CompileWorker, HandlerSpec, Limits, LoadedHandler, Sandbox, SandboxSettings, WorkerProgram,
};
use pumphouse_test_support::caching_compile_worker;

use crate::common::{self, guest};

/// Creates a sandbox with two guest threads, whatever the machine has.
pub(crate) fn two_threads(max_instances: usize) -> Sandbox {
    let settings = SandboxSettings {
        guest_threads: Some(2),
        max_instances,
        compile_worker: Some(compile_worker()),
        ..common::settings()
    };
    Sandbox::new(settings).expect("a sandbox")
}

/// The sandbox's own cache doesn't help here, because tenants don't share compiled components.
fn compile_worker() -> CompileWorker {
    let program = Path::new(env!("CARGO_BIN_EXE_pumphouse-test-worker"));
    let built_at = program.metadata().unwrap().modified().unwrap();
    let build = built_at.duration_since(UNIX_EPOCH).unwrap().as_nanos();
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("compile-responses/{build}"));
    let arguments = caching_compile_worker(program, "", &folder);
    WorkerProgram { path: "/bin/sh".into(), arguments }.into()
}

/// Loads a handler by its full name, `tenant/name`.
pub(crate) async fn load(
    sandbox: &Sandbox,
    name: &str,
    file: &str,
    limits: Limits,
) -> Arc<LoadedHandler> {
    let spec = HandlerSpec { limits, ..common::spec("", &guest(file)) };
    sandbox.load(HandlerSpec { name: name.into(), ..spec }).await.expect("a handler")
}

pub(crate) fn tenant(sandbox: &Sandbox, name: &str) -> TenantStatus {
    let mut tenants = sandbox.tenants().into_iter();
    tenants.find(|tenant| tenant.name == name).expect("a tenant")
}

//! Tests that the sandbox forgets a tenant that was unloaded and released.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Handlers, Tenants};
use pumphouse_sandbox::{HandlerSpec, LoadedHandler, Sandbox, SandboxSettings, TenantLimits};
use rustix::process::{Pid, Signal, kill_process};

use crate::common::{self, call, description, eventually, no_deadline};
use crate::tenancy::load;

/// The sandbox keeps a tenant at least this long after its worker has started.
const RESTART_DELAY: Duration = Duration::from_secs(1);

fn release(sandbox: &Sandbox, tenant: &str, handler: Arc<LoadedHandler>) {
    handler.unload();
    drop(handler);
    sandbox.release_tenant(tenant);
}

async fn wait_until_forgotten(sandbox: &Sandbox, tenant: &str) {
    eventually("the tenant is forgotten", || {
        drop((sandbox.take_metered(), Vec::from_iter(sandbox.take_logs())));
        sandbox.get(tenant).is_none()
    })
    .await;
}

/// Waits until the sandbox has looked for tenants to forget.
async fn wait_for_cleanup(sandbox: &Sandbox) {
    sandbox.set_tenant("probe", TenantLimits::default());
    sandbox.release_tenant("probe");
    eventually("a cleanup", || sandbox.get("probe").is_none()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_tenant_is_forgotten_after_its_usage_and_logs_were_taken() {
    for logs_first in [true, false] {
        let sandbox = common::small();
        let handler = load(&sandbox, "acme/orders", "conformance", no_deadline()).await;
        assert_eq!(call(&handler, r#"{"do":"log","text":"x"}"#).await.result, Ok(Outcome::Ack));
        release(&sandbox, "acme", handler);
        eventually("the worker's end", || sandbox.released_tenants() == 0).await;
        assert_eq!(sandbox.loaded_components(), 0);

        let takes: [&dyn Fn(); 2] = [&|| assert_eq!(sandbox.take_metered()[0].1.calls, 1), &|| {
            assert_eq!(sandbox.take_logs().count(), 1)
        }];
        takes[usize::from(logs_first)]();
        tokio::time::sleep(RESTART_DELAY).await;
        wait_for_cleanup(&sandbox).await;
        assert!(sandbox.get("acme").unwrap().workers.processes.is_empty());

        takes[usize::from(!logs_first)]();
        eventually("the tenant is forgotten", || sandbox.tenants().is_empty()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn loading_a_tenant_again_cancels_its_release() {
    let (sandbox, file) = (common::small(), common::file(&common::version(1)));
    let spec = || HandlerSpec::new("acme/orders", &*file);
    let handler = sandbox.load(spec()).await.unwrap();
    release(&sandbox, "acme", handler);
    let handler = sandbox.load(spec()).await.unwrap();
    assert_eq!(sandbox.released_tenants(), 0);
    assert_eq!(description(&call(&handler, "").await), "0001");

    handler.unload();
    drop(handler);
    eventually("no worker", || sandbox.get("acme").unwrap().workers.processes.is_empty()).await;
    drop(sandbox.take_metered());
    wait_for_cleanup(&sandbox).await;
    assert_eq!(sandbox.get("acme").unwrap().usage.calls, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn tenants_come_and_go_next_to_one_that_stays() {
    let cache = tempfile::tempdir().unwrap();
    let settings = SandboxSettings {
        cache: Some(cache.path().into()),
        max_instances: 8,
        ..common::settings()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let file = common::file(&common::version(1));
    let staying = sandbox.load(HandlerSpec::new("staying/orders", &*file)).await.unwrap();

    for tenant in ["ann", "bob", "ann"] {
        let handler = sandbox.load(HandlerSpec::new(format!("{tenant}/a"), &*file)).await.unwrap();
        for handler in [&handler, &staying] {
            assert_eq!(call(handler, "good").await.result, Ok(Outcome::Ack));
        }
        assert_eq!(sandbox.get(tenant).unwrap().usage.calls, 1);
        assert_eq!(sandbox.list_of(tenant), [handler.status()]);
        release(&sandbox, tenant, handler);
        wait_until_forgotten(&sandbox, tenant).await;
    }
    assert_eq!(Vec::from_iter(sandbox.tenants().iter().map(|it| it.usage.calls)), [3]);
}

/// Otherwise, a message that makes its worker fail would look new at each load of its tenant.
#[tokio::test(flavor = "multi_thread")]
async fn a_released_tenant_is_remembered_while_it_has_interrupted_messages() {
    if common::settings().workers.is_none() {
        return;
    }
    let sandbox = common::small();
    let handler = load(&sandbox, "acme/loop", "hostile", no_deadline()).await;
    tokio::join!(common::fault(&handler, "loop"), async {
        eventually("the call", || sandbox.get("acme").unwrap().running == 1).await;
        let worker = sandbox.get("acme").unwrap().workers.processes[0];
        kill_process(Pid::from_raw(worker.cast_signed()).unwrap(), Signal::KILL).unwrap();
    });
    release(&sandbox, "acme", handler);
    eventually("the worker's end", || sandbox.released_tenants() == 0).await;

    tokio::time::sleep(RESTART_DELAY).await;
    drop((sandbox.take_metered(), Vec::from_iter(sandbox.take_logs())));
    wait_for_cleanup(&sandbox).await;
    assert!(sandbox.get("acme").unwrap().workers.last_failure.is_some());
}

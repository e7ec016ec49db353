//! Tests when an instance gets its last call, and what the host reports about it.
//! `libraries/background.rs` tests what each language's runtime does in that call.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Handler;
use pumphouse_contract::{Count, Outcome};
use pumphouse_sandbox::{
    Grants, HandlerSpec, InstancePolicy, LoadedHandler, Sandbox, SandboxSettings, SecretText,
    TenantLimits,
};
use tempfile::TempPath;

use crate::common::{self, call, component, deadline_ms, eventually, handler_with, invocation};

/// The test handler's last call returns this error on purpose. The handler's status counts errors,
/// and so shows how often the last call has run.
const HAS_RUN: &str = "background work failed: has run";
const NO_LAST_CALL: &str = "background work failed: an instance ended without its last call";

const RETURNS_ERROR: &str = "(i32.const 0)";
const SPINS: &str = "(loop (br 0)) (i32.const 0)";

/// A handler that announces background work that is due in `due_in` milliseconds. It acknowledges a
/// first delivery, and traps at any other. `last_call` is the code that runs in its last call.
fn guest(due_in: u64, last_call: &str) -> TempPath {
    component(&handler_with(&format!(
        r#"(import "pumphouse:background/work@1.0.0" (instance $work
          (export "set-next-due" (func (param "milliseconds" (option u64))))))
        (core func $set_next_due (canon lower (func $work "set-next-due")))
        (core module $background
          (import "host" "set-next-due" (func $set_next_due (param i32 i64)))
          (memory (export "memory") 1)
          (data (i32.const 0) "\01\00\00\00" "\0c\00\00\00" "\07\00\00\00" "has run")
          (func $start (call $set_next_due (i32.const 1) (i64.const {due_in})))
          (start $start)
          (func (export "run") (param i32) (result i32) {last_call}))
        (core instance $background (instantiate $background
          (with "host" (instance (export "set-next-due" (func $set_next_due))))))
        (func $run (param "time-limit" u32) (result (result (error string)))
          (canon lift (core func $background "run") (memory (core memory $background "memory"))))
        (instance $last_call (export "run" (func $run)))
        (export "pumphouse:background/last-call@1.0.0" (instance $last_call))
        (core module $guest
          (memory (export "memory") 1)
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param $message i32) (result i32)
            (if (i32.load offset=16 (local.get $message)) (then (unreachable)))
            (i32.const 16))
          (func (export "post") (param i32)))"#
    )))
}

fn spec(name: &str, file: &TempPath) -> HandlerSpec {
    let secrets = [("token".into(), SecretText::new("first-value"))].into();
    HandlerSpec {
        instances: Some(InstancePolicy::Reused),
        grants: Grants { secrets, ..Grants::default() },
        ..HandlerSpec::new(name, &**file)
    }
}

/// Loads a handler, and lets one instance acknowledge a message.
async fn with_instance(sandbox: &Sandbox, spec: HandlerSpec) -> Arc<LoadedHandler> {
    let handler = sandbox.load(spec).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
    handler
}

fn count(handler: &LoadedHandler, start: &str) -> u64 {
    let failures = handler.version().failed_requests();
    failures.iter().filter(|it| it.detail.starts_with(start)).map(|it| it.times).sum()
}

async fn expect_one_last_call(handler: &LoadedHandler) {
    eventually("the last call", || count(handler, HAS_RUN) == 1).await;
    assert_eq!(count(handler, NO_LAST_CALL), 0);
}

#[tokio::test]
async fn an_idle_instance_gets_a_last_call_which_counts_as_no_message() {
    let settings = SandboxSettings { idle_timeout: Duration::from_millis(1), ..common::settings() };
    let (sandbox, file) = (pumphouse_sandbox::start(settings).unwrap(), guest(0, RETURNS_ERROR));
    let handler = with_instance(&sandbox, spec("acme/idle", &file)).await;
    expect_one_last_call(&handler).await;

    let usage = sandbox.tenants()[0].usage;
    assert_eq!((usage.calls, usage.background_failures), (1, 1));
}

#[tokio::test]
async fn a_fresh_instance_gets_a_last_call_after_its_answer() {
    let (sandbox, file) = (common::small(), guest(0, RETURNS_ERROR));
    let spec = HandlerSpec { instances: Some(InstancePolicy::Fresh), ..spec("acme/fresh", &file) };
    expect_one_last_call(&*with_instance(&sandbox, spec).await).await;
}

#[tokio::test]
async fn a_new_version_or_a_stop_gives_the_old_instances_a_last_call() {
    let (sandbox, file) = (common::small(), guest(0, RETURNS_ERROR));
    let handler = with_instance(&sandbox, spec("acme/replaced", &file)).await;
    common::deploy(&handler, &file).await;
    expect_one_last_call(&handler).await;

    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
    sandbox.finish_background_work().await;
    assert_eq!(count(&handler, HAS_RUN), 2);
}

#[tokio::test]
async fn an_unloaded_handler_does_not_cut_off_the_work_of_its_neighbours() {
    let (sandbox, file) = (common::small(), guest(0, RETURNS_ERROR));
    let neighbour = with_instance(&sandbox, spec("acme/neighbour", &file)).await;
    sandbox.load(spec("acme/unloaded", &file)).await.unwrap().unload();
    expect_one_last_call(&neighbour).await;
}

#[tokio::test]
async fn a_released_tenant_keeps_its_worker_until_its_last_calls_have_ended() {
    let (sandbox, file) = (common::small(), guest(0, SPINS));
    let spec = HandlerSpec { limits: deadline_ms(3000), ..spec("acme/released", &file) };
    with_instance(&sandbox, spec).await.unload();
    sandbox.release_tenant("acme");
    assert_eq!(sandbox.released_tenants(), 1);

    eventually("the worker's end", || sandbox.released_tenants() == 0).await;
    let lines = Vec::from_iter(sandbox.take_logs().flat_map(|(_, log)| log.lines));
    assert!(lines.iter().any(|line| line.text.contains("didn't finish within 3s")), "{lines:?}");
}

#[tokio::test]
async fn an_instance_gets_a_last_call_before_it_gives_up_its_slot() {
    let (sandbox, file) = (common::small(), guest(0, RETURNS_ERROR));
    sandbox.set_tenant("acme", TenantLimits { instances: Some(1), ..TenantLimits::default() });
    let first = with_instance(&sandbox, spec("acme/first", &file)).await;
    with_instance(&sandbox, spec("acme/second", &file)).await;
    assert_eq!(count(&first, HAS_RUN), 1);
}

#[tokio::test]
async fn another_tenant_neither_waits_for_a_last_call_nor_cuts_it_short() {
    let settings = SandboxSettings { max_instances: 1, ..common::settings() };
    // Without workers, the last call's instance fills the engine that all tenants share.
    if settings.workers.is_none() {
        return;
    }
    let (sandbox, file) = (pumphouse_sandbox::start(settings).unwrap(), guest(0, SPINS));
    let (endless, other) = (spec("acme/ending", &file), guest(0, RETURNS_ERROR));
    let endless = HandlerSpec { instances: Some(InstancePolicy::Fresh), ..endless };
    let second = sandbox.load(spec("globex/waiting", &other)).await.unwrap();
    let first = with_instance(&sandbox, HandlerSpec { limits: deadline_ms(5000), ..endless }).await;

    assert_eq!(call(&second, "").await.result, Ok(Outcome::Ack));
    assert_eq!(count(&first, "background work failed"), 0);

    // This call must wait for its own tenant's last call.
    assert_eq!(common::within_a_minute(call(&first, "")).await.result, Ok(Outcome::Ack));
    assert_eq!(count(&first, "background work failed: the last call didn't finish within 5s"), 1);
    sandbox.shutdown();
}

#[tokio::test]
async fn a_removed_secret_prevents_the_last_call_but_a_changed_one_does_not() {
    let (sandbox, file) = (common::small(), guest(0, RETURNS_ERROR));
    let handler = with_instance(&sandbox, spec("acme/revoked", &file)).await;
    let secrets = [("token".into(), SecretText::new("second-value"))].into();
    handler.switch(None, Grants { secrets, ..Grants::default() }).unwrap();
    expect_one_last_call(&handler).await;

    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
    handler.switch(None, Grants::default()).unwrap();
    sandbox.finish_background_work().await;
    assert_eq!((count(&handler, HAS_RUN), count(&handler, NO_LAST_CALL)), (1, 1));
}

#[tokio::test]
async fn a_trap_is_reported_as_a_loss_after_an_ack_however_late_the_timer_is_due() {
    let sandbox = common::small();
    for (due_in, has_acked, expected) in [(0, true, 1), (0, false, 0), (3_600_000, true, 1)] {
        let file = guest(due_in, RETURNS_ERROR);
        let name = format!("acme/trap-{due_in}-{has_acked}");
        let handler = sandbox.load(spec(&name, &file)).await.unwrap();
        if has_acked {
            assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
        }

        let mut retry = invocation("m-2", "");
        retry.count = Count(1);
        handler.version().call(retry).await.result.unwrap_err();
        sandbox.finish_background_work().await;
        assert_eq!((count(&handler, NO_LAST_CALL), count(&handler, HAS_RUN)), (expected, 0));
    }
}

#[tokio::test]
async fn an_endless_last_call_is_aborted_and_its_time_is_its_tenants() {
    let (sandbox, file) = (common::small(), guest(0, SPINS));
    let spec = HandlerSpec { limits: deadline_ms(1000), ..spec("acme/endless", &file) };
    let handler = with_instance(&sandbox, spec).await;
    let handler_cpu = || sandbox.tenants()[0].handlers[0].usage.cpu;
    let before = handler_cpu();

    common::within_a_minute(sandbox.finish_background_work()).await;
    assert_eq!(count(&handler, "background work failed: the last call didn't finish within 1s"), 1);
    assert!(handler_cpu() > before);
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

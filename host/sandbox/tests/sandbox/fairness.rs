//! Tests that busy tenants don't block others. A call needs a permit to compute, and by default
//! each tenant has four.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::Handler;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{
    HandlerSpec, Limits, LoadedHandler, Sandbox, SandboxSettings, TenantLimits,
};
use tokio::task::JoinSet;

use crate::common::{self, call, deadline_ms, fault, invocation, no_deadline, within_a_minute};
use crate::tenancy::{load, tenant, two_threads};

/// A message that makes the test handler `hostile` loop this many times, which takes about a
/// millisecond on an idle machine.
const MILLISECOND: &str = "400000";

/// Keeps `calls` calls running until the result is dropped.
fn keep_calling(handler: &Arc<LoadedHandler>, calls: usize, body: &'static str) -> JoinSet<()> {
    let mut running = JoinSet::new();
    for _ in 0..calls {
        let handler = handler.clone();
        running.spawn(async move {
            loop {
                call(&handler, body).await;
            }
        });
    }
    running
}

/// Makes short calls, one after another.
async fn assert_handled(busy: &Arc<LoadedHandler>, calls: usize) {
    within_a_minute(async {
        for _ in 0..calls {
            assert_eq!(call(busy, MILLISECOND).await.result, Ok(Outcome::Ack));
        }
    })
    .await;
}

/// One tenant has 16 endless calls. Another tenant's messages must be handled, and endless calls
/// must end at their deadline.
#[tokio::test(flavor = "multi_thread")]
async fn a_busy_guest_does_not_starve_anyone_else() {
    let sandbox = two_threads(128);
    let endless = load(&sandbox, "x/loop", "hostile", no_deadline()).await;
    let busy = load(&sandbox, "y/busy", "hostile", Limits::default()).await;
    let _running = keep_calling(&endless, 16, "loop");
    let is_saturated = || tenant(&sandbox, "x").running == 4 && tenant(&sandbox, "x").waiting == 12;
    common::eventually("four compute and twelve wait", is_saturated).await;
    assert_handled(&busy, 100).await;
    let short_deadline = load(&sandbox, "x/cut", "hostile", deadline_ms(1_000)).await;
    let fault = within_a_minute(fault(&short_deadline, "loop")).await;
    assert!(matches!(fault.kind, FaultKind::Deadline | FaultKind::Starved), "{fault:?}");

    // The test's own Tokio runtime must still run tasks and timers. In a real host, that runtime
    // serves the connections to the brokers.
    let (sender, woken) = std::sync::mpsc::channel();
    tokio::spawn(async move {
        tokio::time::sleep(Duration::from_millis(100)).await;
        sender.send(())
    });
    woken.recv_timeout(Duration::from_secs(60)).expect("a runtime that isn't blocked");
}

/// Loads all handlers before it starts their endless calls, which would slow the compiler down.
async fn keep_looping(
    sandbox: &Sandbox,
    names: &[&str],
    calls: usize,
    limits: Limits,
) -> Vec<JoinSet<()>> {
    let mut handlers = Vec::new();
    for name in names {
        handlers.push(load(sandbox, name, "hostile", limits).await);
    }
    handlers.iter().map(|handler| keep_calling(handler, calls, "loop")).collect()
}

/// Three tenants fill all permits with endless calls. A fourth one must still get a permit.
#[tokio::test(flavor = "multi_thread")]
async fn endless_guests_cannot_hold_all_permits() {
    let sandbox = two_threads(128);
    let busy = load(&sandbox, "y/busy", "hostile", Limits::default()).await;
    let _running = keep_looping(&sandbox, &["a/loop", "b/loop", "c/loop"], 8, no_deadline()).await;
    let all = || sandbox.tenants().iter().map(|tenant| tenant.running).sum::<usize>() >= 12;
    common::eventually("all permits are taken", all).await;
    assert_handled(&busy, 20).await;
}

/// A tenant's short calls must also get their turn while its other calls compute endlessly.
#[tokio::test(flavor = "multi_thread")]
async fn calls_of_one_tenant_take_turns() {
    let sandbox = two_threads(128);
    let endless = load(&sandbox, "x/loop", "hostile", no_deadline()).await;
    let busy = load(&sandbox, "x/busy", "hostile", Limits::default()).await;
    let _running = keep_calling(&endless, 16, "loop");
    let full = || tenant(&sandbox, "x").waiting == 12;
    common::eventually("twelve wait", full).await;
    assert_handled(&busy, 5).await;
}

/// A tenant with twice the weight gets about twice the processor time.
#[tokio::test(flavor = "multi_thread")]
async fn processor_time_is_shared_by_weight() {
    // Weights need a worker process for each tenant, because the host enforces them by pausing
    // those processes.
    if common::settings().workers.is_none() {
        return;
    }

    let sandbox = two_threads(128);
    let limits = |weight| TenantLimits { weight, max_running: 8, ..TenantLimits::default() };
    sandbox.set_tenant("light", limits(100));
    sandbox.set_tenant("heavy", limits(200));
    let _running =
        keep_looping(&sandbox, &["light/loop", "heavy/loop"], 16, deadline_ms(200)).await;
    let used = |name| tenant(&sandbox, name).usage.cpu.as_secs_f64();
    let have_started = || sandbox.tenants().iter().all(|tenant| tenant.usage.calls > 0);
    common::eventually("calls of both tenants", have_started).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    let before = (used("light"), used("heavy"));
    tokio::time::sleep(Duration::from_secs(5)).await;
    let ratio = (used("heavy") - before.1) / (used("light") - before.0);
    let tenants = sandbox.tenants();
    assert!(
        (1.4..2.8).contains(&ratio),
        "twice the weight had {ratio} times the time: {tenants:?}"
    );
}

/// The call must end long before its deadline, with a fault that names the limit.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_ends_at_its_cpu_limit() {
    let sandbox = two_threads(128);
    let limits = Limits { cpu: Some(Duration::from_millis(50)), ..deadline_ms(60_000) };
    let endless = load(&sandbox, "x/loop", "hostile", limits).await;
    let report = call(&endless, "loop").await;
    let fault = report.result.expect_err("a fault");
    assert_eq!(fault.kind, FaultKind::Cpu);
    assert!(fault.detail.contains("`limits.cpu`"), "{}", fault.detail);
    assert!(fault.detail.contains("50ms"), "{}", fault.detail);
    assert!(report.usage.cpu >= Duration::from_millis(50), "{:?}", report.usage);
    assert!(report.usage.cpu < Duration::from_millis(500), "{:?}", report.usage);
    // Waiting doesn't count as processor time.
    let sleeper = load(&sandbox, "x/sleep", "conformance", limits).await;
    let report = call(&sleeper, r#"{"do":"sleep","ms":300}"#).await;
    assert_eq!(report.result, Ok(Outcome::Ack));
}

/// While a call waits in one of the host's functions, such as a sleep, another call of its tenant
/// can compute.
#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_waits_in_a_host_call_holds_no_permit() {
    let sandbox = two_threads(128);
    sandbox.set_tenant("x", TenantLimits { max_running: 1, ..TenantLimits::default() });
    let sleeper = load(&sandbox, "x/sleep", "conformance", deadline_ms(60_000)).await;
    let _sleeping = keep_calling(&sleeper, 8, r#"{"do":"sleep","ms":60000}"#);
    let asleep = || {
        let x = tenant(&sandbox, "x");
        x.usage.instances == 8 && x.running + x.waiting == 0
    };
    common::eventually("all eight sleep", asleep).await;
    let busy = load(&sandbox, "x/busy", "hostile", deadline_ms(10_000)).await;
    assert_eq!(call(&busy, MILLISECOND).await.result, Ok(Outcome::Ack));
}

/// Drops hundreds of calls at any point. In the end, all permits and instances must be free.
#[tokio::test(flavor = "multi_thread")]
async fn dropped_calls_release_their_permits_and_instances() {
    let sandbox = two_threads(128);
    let bodies = [MILLISECOND, "100000000", r#"{"do":"sleep","ms":20}"#, r#"{"do":"loop"}"#, ""];
    let mut handlers = Vec::new();
    for name in ["a", "b", "c"] {
        sandbox.set_tenant(name, TenantLimits { instances: Some(9), ..TenantLimits::default() });
        let limits = Limits { concurrency: Some(24), ..deadline_ms(60_000) };
        handlers.push(load(&sandbox, &format!("{name}/any"), "conformance", limits).await);
        handlers.push(load(&sandbox, &format!("{name}/busy"), "hostile", limits).await);
    }
    let (mut calls, state) = (JoinSet::new(), AtomicU64::new(7));
    let random_below = |below: u64| {
        let seed = state.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed);
        ((seed ^ (seed >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 33) % below
    };
    for n in 0..600_usize {
        let handler = handlers[n % handlers.len()].clone();
        let body = bodies[random_below(bodies.len() as u64) as usize];
        let max_time = Duration::from_micros(random_below(40_000));
        calls.spawn(async move {
            let version = handler.version();
            let _ = tokio::time::timeout(max_time, version.call(invocation("m", body))).await;
        });
        if n % 50 == 49 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    calls.join_all().await;
    let free = || {
        sandbox
            .tenants()
            .iter()
            .all(|tenant| tenant.running == 0 && tenant.waiting == 0 && tenant.usage.instances == 0)
    };
    common::eventually("all permits are free", free).await;
    // Check that all permits can be used again.
    for handler in &handlers {
        let mut calls = JoinSet::new();
        for _ in 0..24 {
            let handler = handler.clone();
            calls.spawn(async move { call(&handler, "1").await.result == Ok(Outcome::Ack) });
        }
        assert!(calls.join_all().await.into_iter().all(|ack| ack));
    }
    let tenants = sandbox.tenants();
    let total: u64 = tenants.iter().map(|tenant| tenant.usage.calls + tenant.usage.dropped).sum();
    assert_eq!(total, 600 + 24 * handlers.len() as u64);
}

/// More tenants than the pool has instances have waiting calls, while another tenant computes
/// endlessly.
#[tokio::test(flavor = "multi_thread")]
async fn each_of_many_tenants_gets_its_turn() {
    // Only tenants without worker processes share one pool.
    let settings = SandboxSettings { guest_threads: Some(2), workers: None, ..common::settings() };
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 32, ..settings }).unwrap();
    let endless = load(&sandbox, "x/loop", "hostile", deadline_ms(60_000)).await;
    // Keep this component tiny, because each of the 50 tenants loads its own copy. Its loop runs
    // for about a millisecond.
    let busy = common::component(&common::handler_with(
        r#"(core module $guest
          (memory (export "memory") 1)
          (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
          (func (export "handle") (param i32) (result i32) (local $n i32)
            (loop (br_if 0 (i32.ne (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 2000000))))
            (i32.const 16))
          (func (export "post") (param i32)))"#,
    ));
    let mut handlers = Vec::new();
    for n in 0..50 {
        let mut spec = common::spec("", &busy);
        (spec.name, spec.limits) = (format!("t{n}/busy"), deadline_ms(60_000));
        handlers.push(sandbox.load(spec).await.unwrap());
    }
    let _running = keep_calling(&endless, 16, "loop");
    let mut calls = JoinSet::new();
    for busy in handlers {
        for _ in 0..2 {
            let busy = busy.clone();
            calls.spawn(async move { call(&busy, "").await.result == Ok(Outcome::Ack) });
        }
    }
    let all = tokio::time::timeout(Duration::from_secs(60), calls.join_all()).await;
    assert!(all.expect("all ended").into_iter().all(|ack| ack));
    assert_eq!(sandbox.tenants().len(), 51);
}

/// A tiny handler that sleeps for an hour, unless the message is `good`.
const SLEEPER: &str = r#"
  (import "wasi:io/poll@0.2.0" (instance $poll
    (export "pollable" (type $pollable (sub resource)))
    (export "[method]pollable.block" (func (param "self" (borrow $pollable))))))
  (alias export $poll "pollable" (type $pollable))
  (import "wasi:clocks/monotonic-clock@0.2.0" (instance $clock
    (export "pollable" (type $timer (eq $pollable)))
    (export "subscribe-duration" (func (param "when" u64) (result (own $timer))))))
  (core func $subscribe (canon lower (func $clock "subscribe-duration")))
  (core func $block (canon lower (func $poll "[method]pollable.block")))
  (core module $sleeper
    (import "host" "subscribe" (func $subscribe (param i64) (result i32)))
    (import "host" "block" (func $block (param i32)))
    (func (export "sleep") (call $block (call $subscribe (i64.const 3600000000000)))))
  (core instance $sleeper (instantiate $sleeper
    (with "host" (instance (export "subscribe" (func $subscribe)) (export "block" (func $block))))))
  (core module $guest
    (import "sleeper" "sleep" (func $sleep))
    (memory (export "memory") 1)
    (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
    (func (export "handle") (param i32) (result i32) (call $sleep) (i32.const 16))
    (func (export "post") (param i32)))"#;

/// Together, the slow tenants have three times as many calls as `max_instances`.
#[tokio::test(flavor = "multi_thread")]
async fn with_workers_slow_tenants_take_no_instances_from_others() {
    const TENANTS: u64 = 100;
    const CALLS: u64 = 16;
    if common::settings().workers.is_none() {
        return;
    }

    let sandbox = two_threads(512);
    let with_import = r#"(instantiate $guest (with "sleeper" (instance $sleeper)))"#;
    let file = common::component(
        &common::handler_with(SLEEPER).replace("(instantiate $guest)", with_import),
    );
    let load = async |tenant: String| {
        let spec = HandlerSpec::new(format!("{tenant}/sleep"), &*file);
        sandbox.load(HandlerSpec { limits: no_deadline(), ..spec }).await.unwrap()
    };
    let mut sleeping = Vec::new();
    for n in 0..TENANTS {
        sleeping.push(keep_calling(&load(format!("slow-{n}")).await, CALLS as usize, "sleep"));
    }
    common::eventually("all calls sleep", || {
        let tenants = sandbox.tenants();
        tenants.iter().all(|it| it.usage.instances == CALLS && it.running + it.waiting == 0)
    })
    .await;

    let quiet = load("quiet".to_owned()).await;
    assert_eq!(within_a_minute(call(&quiet, "good")).await.result, Ok(Outcome::Ack));
    let ended: u64 = sandbox.tenants().iter().map(|tenant| tenant.usage.calls).sum();
    assert_eq!(ended, 1, "no sleeping call has failed");
}

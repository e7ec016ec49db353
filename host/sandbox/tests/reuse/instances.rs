//! Instances that handle several messages: the state that they keep, and when they end.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use pumphouse_contract::ports::Handler;
use pumphouse_contract::{Count, Fault, FaultKind, Outcome};
use pumphouse_sandbox::{
    ComponentError, HandlerSpec, InstancePolicy, Limits, LoadedHandler, SandboxSettings,
    TenantLimits,
};
use tempfile::TempPath;
use tokio::task::coop::unconstrained;
use tokio::task::{JoinSet, spawn_blocking};

use crate::common::{
    self, call, component, deadline_ms, eventually, fault, guest, handler_with, invocation,
    no_deadline,
};

/// Returns a handler that counts its instance's messages, in steps of `by`. It defers each message,
/// and reports the count as the delay in milliseconds.
///
/// The message's number of earlier deliveries makes the handler misbehave. With 1 it loops, with 2
/// it traps, with 3 it grows by 1 MiB, with 4 it returns an error, and with 5 it ignores that it
/// was refused memory. The constants from `LOOPS` to `IGNORES_LIMIT` name these numbers.
fn counter(by: u32) -> String {
    let guest = r#"(core module $guest
      (memory (export "memory") 1)
      (global $calls (mut i32) (i32.const 0))
      (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
      (func (export "handle") (param i32) (result i32)
        (local $count i32)
        (local.set $count (i32.load offset=16 (local.get 0)))
        (if (i32.eq (local.get $count) (i32.const 1)) (then (loop (br 0))))
        (if (i32.eq (local.get $count) (i32.const 2)) (then (unreachable)))
        (if (i32.eq (local.get $count) (i32.const 3))
          (then (if (i32.lt_s (memory.grow (i32.const 16)) (i32.const 0)) (then (unreachable)))))
        (if (i32.eq (local.get $count) (i32.const 5)) (then (drop (memory.grow (i32.const 9999)))))
        (global.set $calls (i32.add (global.get $calls) (i32.const BY)))
        (i32.store8 (i32.const 32) (i32.const 1))
        (i32.store8 (i32.const 40) (i32.const 1))
        (i64.store (i32.const 48) (i64.extend_i32_u (global.get $calls)))
        (select (i32.const 64) (i32.const 24) (i32.eq (local.get $count) (i32.const 4))))
      (data (i32.const 64) "\01")
      (func (export "post") (param i32)))"#;
    handler_with(&guest.replace("BY", &by.to_string()))
}

fn counter_component() -> TempPath {
    component(&counter(1))
}

const LOOPS: u32 = 1;
const TRAPS: u32 = 2;
const GROWS: u32 = 3;
const FAILS: u32 = 4;
const IGNORES_LIMIT: u32 = 5;

fn reused(name: &str, component: &std::path::Path, instances: InstancePolicy) -> HandlerSpec {
    HandlerSpec { instances: Some(instances), ..common::spec(name, component) }
}

/// Returns the number of messages that the instance handled.
async fn count(handler: &LoadedHandler) -> u128 {
    match call(handler, "").await.result {
        Ok(Outcome::Defer(Some(delay))) => delay.as_millis(),
        other => panic!("no count: {other:?}"),
    }
}

/// Delivers a message again, after `before` earlier deliveries.
async fn redeliver(handler: &LoadedHandler, before: u32) -> Result<Outcome, Fault> {
    let mut invocation = invocation("m-2", "");
    invocation.count = Count(before);
    handler.version().call(invocation).await.result
}

/// Alternates between messages that fail and messages that succeed.
#[tokio::test]
async fn a_fault_does_not_affect_the_next_message() {
    let spec = HandlerSpec {
        limits: deadline_ms(1_000),
        ..reused("reused-turns", &guest("conformance"), InstancePolicy::Reused)
    };
    let handler = common::shared().load(spec).await.unwrap();
    for turn in 0..50 {
        let bad = if turn % 10 == 9 { r#"{"do":"loop"}"# } else { r#"{"do":"trap"}"# };
        let fault = fault(&handler, bad).await;
        assert!(!fault.detail.contains("cannot enter component instance"), "{fault:?}");
        for _ in 0..2 {
            assert_eq!(call(&handler, "good").await.result, Ok(Outcome::Ack), "turn {turn}");
        }
    }
}

#[tokio::test]
async fn an_instance_serves_only_one_handler_of_one_tenant() {
    let component = counter_component();
    let mut spec = reused("reused-one", &component, InstancePolicy::Reused);
    let one = common::shared().load(spec.clone()).await.unwrap();
    spec.name = "test/reused-two".to_owned();
    let sibling = common::shared().load(spec.clone()).await.unwrap();
    spec.name = "other/reused-one".to_owned();
    let other_tenant = common::shared().load(spec).await.unwrap();
    for n in 1..=5 {
        assert_eq!(count(&one).await, n);
        assert_eq!(count(&sibling).await, n);
        assert_eq!(count(&other_tenant).await, n);
    }
}

#[tokio::test]
async fn an_idle_instance_is_dropped_after_the_timeout() {
    let settings = SandboxSettings {
        max_instances: 2,
        idle_timeout: Duration::from_millis(100),
        ..common::settings()
    };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let component = counter_component();
    let spec = reused("reused-while", &component, InstancePolicy::Reused);
    let handler = sandbox.load(spec).await.unwrap();

    assert_eq!(count(&handler).await, 1);
    eventually("no instance", || sandbox.tenants()[0].usage.instances == 0).await;
    assert_eq!(count(&handler).await, 1);
}

/// Each call adds 1 MiB, so the 16th call of an instance would fail. The instance is replaced after
/// 14.
#[tokio::test]
async fn an_instance_that_leaks_is_dropped_before_it_fails() {
    let limits = Limits { memory: 16 << 20, ..Limits::default() };
    let component = counter_component();
    let spec = HandlerSpec { limits, ..reused("reused-leak", &component, InstancePolicy::Reused) };
    let handler = common::shared().load(spec).await.unwrap();

    for n in (1..=14).chain(1..=14) {
        let expected = Outcome::Defer(Some(Duration::from_millis(n)));
        assert_eq!(redeliver(&handler, GROWS).await, Ok(expected));
    }
}

#[tokio::test]
async fn an_instance_that_reached_its_limit_is_dropped_although_it_answered() {
    let component = counter_component();
    let spec = reused("reused-full", &component, InstancePolicy::Reused);
    let handler = common::shared().load(spec).await.unwrap();

    assert_eq!(count(&handler).await, 1);
    assert!(redeliver(&handler, IGNORES_LIMIT).await.is_ok());
    assert_eq!(count(&handler).await, 1);
}

/// Each call leaks 500 handles, and an instance may have 1,024. So its third call would fail.
#[tokio::test]
async fn an_instance_that_leaks_handles_is_dropped_before_it_fails() {
    let spec = reused("reused-handles", &guest("hostile"), InstancePolicy::Reused);
    let handler = common::shared().load(spec).await.unwrap();

    for _ in 0..5 {
        assert_eq!(call(&handler, "leaked-timers").await.result, Ok(Outcome::Ack));
    }
}

/// Two handlers have 100 calls each, and their tenant may have four instances.
#[tokio::test]
async fn waiting_calls_take_over_the_instances_of_their_handler() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 16, ..common::settings() })
            .unwrap();
    let component = counter_component();
    let mut handlers = Vec::new();
    for name in ["first", "second"] {
        handlers
            .push(sandbox.load(reused(name, &component, InstancePolicy::Reused)).await.unwrap());
    }

    // All calls are queued before the first one runs, so the first handler gets all four instances.
    let mut calls = JoinSet::new();
    let (start, started) = tokio::sync::watch::channel(false);
    for (index, handler) in handlers.iter().enumerate() {
        for _ in 0..100 {
            let (version, mut started) = (handler.version(), started.clone());
            calls.spawn(async move {
                let call = version.ready().await.unwrap();
                started.wait_for(|is_started| *is_started).await.unwrap();
                (index, call.run(invocation("m-1", "")).await.result)
            });
        }
    }
    eventually("a full queue", || sandbox.tenants()[0].waiting == 196).await;
    start.send(true).unwrap();

    let results = calls.join_all().await;
    let first_message = Ok(Outcome::Defer(Some(Duration::from_millis(1))));
    let starts = results.iter().filter(|(_, result)| *result == first_message).count();
    assert!(starts <= 12, "{starts} instances were started");

    let second_begins = results.iter().position(|(index, _)| *index == 1).unwrap();
    assert!(second_begins < 50, "the second handler waited for {second_begins} calls");
}

#[tokio::test]
async fn an_instance_that_returned_an_error_is_reused() {
    let component = counter_component();
    let spec = reused("reused-error", &component, InstancePolicy::Reused);
    let sandbox = common::small();
    let handler = sandbox.load(spec).await.unwrap();
    assert_eq!(redeliver(&handler, FAILS).await.unwrap_err().kind, FaultKind::Error);
    assert_eq!(count(&handler).await, 2);
}

/// A trap, a missed deadline and a dropped call must each end the instance.
#[tokio::test(flavor = "multi_thread")]
async fn an_instance_that_gave_no_answer_is_never_reused() {
    let component = counter_component();
    let spec = HandlerSpec {
        limits: deadline_ms(2_000),
        ..reused("reused-faults", &component, InstancePolicy::Reused)
    };
    let handler = common::shared().load(spec).await.unwrap();
    assert_eq!((count(&handler).await, count(&handler).await), (1, 2));
    assert_eq!(redeliver(&handler, TRAPS).await.unwrap_err().kind, FaultKind::Trap);
    assert_eq!((count(&handler).await, count(&handler).await), (1, 2));
    assert_eq!(redeliver(&handler, LOOPS).await.unwrap_err().kind, FaultKind::Deadline);
    assert_eq!((count(&handler).await, count(&handler).await), (1, 2));
    let dropped = tokio::time::timeout(Duration::from_millis(30), redeliver(&handler, LOOPS)).await;
    assert!(dropped.is_err());
    assert_eq!(count(&handler).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_version_drops_the_instances_of_the_previous_one() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("counter.wasm");
    let write = |by| std::fs::write(&path, wat::parse_str(counter(by)).unwrap()).unwrap();
    write(1);
    let spec = reused("reused-swap", &path, InstancePolicy::Reused);
    let handler = common::shared().load(spec).await.unwrap();
    assert_eq!((count(&handler).await, count(&handler).await), (1, 2));
    for (by, first) in [(10, 10), (1, 1)] {
        write(by);
        common::deploy(&handler, &path).await;
        assert_eq!((count(&handler).await, count(&handler).await), (first, 2 * first));
    }
}

/// The deadline, the log and the last lines of a fault belong to one call.
#[tokio::test]
async fn the_deadline_and_the_log_are_reset_for_each_call() {
    let limits = deadline_ms(2_000);
    let spec = HandlerSpec {
        limits,
        ..reused("reused-limits", &guest("conformance"), InstancePolicy::Reused)
    };
    let handler = common::shared().load(spec).await.unwrap();
    for _ in 0..6 {
        let body = r#"{"do":"sleep","ms":500,"then":{"do":"log","text":"of an earlier call"}}"#;
        assert_eq!(call(&handler, body).await.result, Ok(Outcome::Ack));
    }
    let fault = fault(&handler, r#"{"do":"trap","text":"now"}"#).await;
    assert_eq!(fault.kind, FaultKind::Trap);
    assert!(!fault.last_logs.iter().any(|line| line.contains("earlier")), "{fault:?}");
}

/// An instance never returns memory, so the limit applies to its whole life.
#[tokio::test]
async fn the_memory_limit_applies_to_an_instances_whole_life() {
    let (component, limits) =
        (counter_component(), Limits { memory: 4 << 20, ..deadline_ms(5_000) });
    let spec =
        HandlerSpec { limits, ..reused("reused-memory", &component, InstancePolicy::Reused) };
    let handler = common::shared().load(spec).await.unwrap();
    for round in 0..3 {
        for n in 0..3 {
            let grown = redeliver(&handler, GROWS).await;
            assert!(grown.is_ok(), "round {round}, growth {n}: {grown:?}");
        }
        let fault = redeliver(&handler, GROWS).await.unwrap_err();
        assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    }
}

/// Two idle instances fill the pool, so they must be dropped before another handler can run.
#[tokio::test(flavor = "multi_thread")]
async fn idle_instances_are_dropped_for_waiting_calls() {
    let settings = SandboxSettings { max_instances: 2, ..common::settings() };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let component = counter_component();
    let mut handlers = Vec::new();
    for n in 0..6 {
        let spec = HandlerSpec {
            limits: deadline_ms(20_000),
            ..reused(&format!("idle-{n}"), &component, InstancePolicy::Reused)
        };
        handlers.push(sandbox.load(spec).await.unwrap());
    }
    let mut calls = JoinSet::new();
    for _ in 0..50 {
        for handler in handlers.iter().map(Arc::clone) {
            calls.spawn(async move { call(&handler, "").await.result.is_ok() });
        }
    }
    assert!(calls.join_all().await.into_iter().all(|answered| answered));
}

/// An instance handles only one call at a time.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_calls_have_separate_instances() {
    let handler = common::shared()
        .load(reused("reused-many", &guest("conformance"), InstancePolicy::Reused))
        .await
        .unwrap();
    let mut calls = JoinSet::new();
    for n in 0..200 {
        let handler = handler.clone();
        let body = format!(r#"{{"do":"sleep","ms":{}}}"#, n % 7);
        calls.spawn(async move { call(&handler, &body).await.result == Ok(Outcome::Ack) });
    }
    assert!(calls.join_all().await.into_iter().all(|acked| acked));
}

/// One call computes forever, and 19 sleep. The clock stands still, so no wait ends by its timeout.
#[tokio::test]
async fn instances_start_only_while_a_processor_is_free() {
    let settings = SandboxSettings { max_instances: 80, ..common::settings() };
    let sandbox = Arc::new(pumphouse_sandbox::start(settings).unwrap());
    sandbox.set_tenant("test", TenantLimits { max_running: 1, ..TenantLimits::default() });
    let spec = reused("reused-burst", &guest("conformance"), InstancePolicy::Reused);
    let handler = sandbox.load(HandlerSpec { limits: no_deadline(), ..spec }).await.unwrap();
    assert_eq!(call(&handler, "good").await.result, Ok(Outcome::Ack));

    tokio::time::pause();
    let version = handler.version();
    let bodies = [r#"{"do":"loop"}"#].into_iter().chain([r#"{"do":"sleep","ms":600000}"#; 19]);
    // `FuturesUnordered` polls only the calls that were woken. That matters, because any poll makes
    // a call ask for a processor.
    let mut calls: FuturesUnordered<_> =
        bodies.map(|body| version.call(invocation("m-1", body))).collect();
    assert!(unconstrained(calls.next()).now_or_never().is_none());
    let tenant = &sandbox.tenants()[0];
    assert!(tenant.usage.instances < 10 && tenant.waiting >= 10, "{tenant:?}");

    // Wait in a blocking task, because Tokio doesn't advance its paused clock while one runs.
    let watched = sandbox.clone();
    let all_started = spawn_blocking(move || {
        (0..6_000).any(|_| {
            std::thread::sleep(Duration::from_millis(10));
            watched.tenants()[0].usage.instances == 20
        })
    });
    tokio::select! {
        biased;
        all_started = all_started => assert!(all_started.unwrap()),
        report = calls.next() => panic!("{report:?}"),
    }
}

/// Returns a guest with as much data as an interpreter.
fn large() -> tempfile::TempPath {
    let data = format!(r#"(data (i32.const 65536) "{}")"#, "x".repeat((1 << 20) + 1));
    let text =
        counter(1).replace(r#"(memory (export "memory") 1)"#, r#"(memory (export "memory") 18)"#);
    component(&text.replace("(global $calls", &format!("{data} (global $calls")))
}

#[tokio::test]
async fn instances_of_a_large_component_are_reused_by_default() {
    let large = common::shared().load(common::spec("large", &large())).await.unwrap();
    assert_eq!((count(&large).await, count(&large).await), (1, 2));
    let small = common::shared().load(common::spec("small", &counter_component())).await.unwrap();
    assert_eq!((count(&small).await, count(&small).await), (1, 1));
}

/// Handlers as large as an interpreter use a separate, heavy pool of instances. Its address space
/// is reserved only when the first such handler is deployed.
#[tokio::test]
async fn a_heavy_pool_that_is_too_large_fails_only_its_deployment() {
    let settings =
        SandboxSettings { max_instances: 2, max_heavy_instances: 60_000, ..common::settings() };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let error = sandbox.load(common::spec("no-room", &large())).await.unwrap_err();
    assert!(matches!(error.cause, ComponentError::NoPool(_)), "{error}");
    assert!(error.to_string().contains("lower `host.max_instances`"), "{error}");
    let lean = sandbox.load(common::spec("room", &counter_component())).await.unwrap();
    assert_eq!(count(&lean).await, 1);
}

//! Tests handlers whose WebAssembly component is composed of several components.

use futures_util::future::join_all;
use pumphouse_contract::FaultKind;
use pumphouse_sandbox::{HandlerSpec, InstancePolicy, Limits, SandboxSettings, check_component};
use tempfile::TempPath;

use crate::common::{self, call, component, description, fault};

/// A handler inside nine middleware components, each of which appends `+` to the description of its
/// rejection. Each of the ten parts has one page of memory.
const TEN_PARTS: &str = include_str!("composed.wat");

/// Returns `TEN_PARTS` with `count` more memories, each of `pages` pages of 64 KiB.
fn with_more_memories(count: usize, pages: u32) -> TempPath {
    let start = TEN_PARTS.trim_end().strip_suffix(')').unwrap();
    let instances = "(core instance (instantiate $more))".repeat(count);
    component(&format!("{start} (core module $more (memory {pages})) {instances})"))
}

#[tokio::test]
async fn a_call_passes_through_nine_middleware_components() {
    let file = component(TEN_PARTS);
    check_component(&file, u64::MAX).unwrap();
    let handler = common::load("composed", &file, Limits::default()).await.unwrap();
    assert_eq!(description(&call(&handler, "order").await), "order+++++++++");
}

/// A part that asks the host for an event whenever it starts. Its loader does nothing, so only the
/// call can reveal that.
const READS_EVENT: &str = r#"
    (import "pumphouse:google/events@1.0.0"
        (instance $events (export "cloud-event" (func (result string)))))
    (core module $heap
        (memory (export "memory") 1)
        (func (export "realloc") (param i32 i32 i32 i32) (result i32) i32.const 1024)
        (func (export "load") (result i32) i32.const 16))
    (core instance $heap (instantiate $heap))
    (alias core export $heap "memory" (core memory $memory))
    (alias core export $heap "realloc" (core func $realloc))
    (core func $event
        (canon lower (func $events "cloud-event") (memory $memory) (realloc $realloc)))
    (core module $reader
        (import "pumphouse:google/events@1.0.0" "cloud-event" (func $event (param i32)))
        (func $start (call $event (i32.const 0)))
        (start $start))
    (core instance (instantiate $reader
        (with "pumphouse:google/events@1.0.0" (instance (export "cloud-event" (func $event))))))
    (func $load (result (result (error string)))
        (canon lift (core func $heap "load") (memory $memory)))
    (instance $loader (export "load" (func $load)))"#;

#[tokio::test]
async fn no_event_reaches_a_part_behind_middleware() {
    let start = TEN_PARTS.trim_end().strip_suffix(')').unwrap();
    let file = component(&format!("{start} {READS_EVENT})"));
    let error = common::load("composed-event", &file, Limits::default()).await.unwrap_err();
    assert!(error.to_string().contains("can't run behind middleware"), "{error}");

    let loader = r#"(export "pumphouse:load/loader@1.0.0" (instance $loader))"#;
    let file = component(&format!("{start} {READS_EVENT} {loader})"));
    let handler = common::load("composed-event", &file, Limits::default()).await.unwrap();
    let fault = fault(&handler, "order").await;
    assert!(fault.detail.contains("can't run behind middleware"), "{fault:?}");
}

#[tokio::test]
async fn all_parts_share_the_memory_limit() {
    let file = with_more_memories(2, 4);
    let limits = Limits { memory: 1 << 20, ..Limits::default() };
    let handler = common::load("composed-large", &file, limits).await.unwrap();
    let fault = fault(&handler, "order").await;
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
}

#[tokio::test]
async fn too_many_memories_are_refused_with_their_limit() {
    let file = with_more_memories(7, 1);
    let error = common::load("composed-many", &file, Limits::default()).await.unwrap_err();
    let error = error.to_string();
    assert!(error.contains("memories") && error.contains("maximum of 16"), "{error}");
    assert!(!error.contains("limits.memory"), "{error}");
}

#[tokio::test]
async fn instances_with_many_memories_do_not_fail_other_calls() {
    let settings =
        SandboxSettings { max_instances: 2, max_heavy_instances: 2, ..common::settings() };
    let sandbox = pumphouse_sandbox::start(settings).unwrap();
    let file = with_more_memories(6, 1);

    // Each instance has 16 memories, the maximum, and keeps them because it is reused. So the first
    // two handlers fill the sandbox's pool of instances.
    let mut handlers = Vec::new();
    for name in ["first", "second", "third"] {
        let spec =
            HandlerSpec { instances: Some(InstancePolicy::Reused), ..common::spec(name, &file) };
        handlers.push(sandbox.load(spec).await.unwrap());
    }
    for report in join_all(handlers.iter().map(|handler| call(handler, "order"))).await {
        assert_eq!(description(&report), "order+++++++++");
    }
}

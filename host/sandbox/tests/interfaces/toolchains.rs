//! Tests the kinds of component that other toolchains build. Compared with the components that we
//! build, they use more features of WebAssembly, or other versions of the interfaces.

use std::sync::Arc;

use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{Limits, LoadedHandler, SandboxSettings, check_component};

use crate::common::{self, call, component, fault, handler_with};

/// A handler that runs `code` and acknowledges. `fields` are added to its module.
fn module(fields: &str, code: &str) -> String {
    format!(
        r#"(core module $guest
            (memory (export "memory") 1)
            {fields}
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
            (func (export "handle") (param i32) (result i32) {code} (i32.const 16))
            (func (export "post") (param i32)))"#
    )
}

/// Loads a handler with 1 MiB of memory.
async fn load(fields: &str) -> Result<Arc<LoadedHandler>, String> {
    let (file, limits) = (component(&handler_with(fields)), Limits::default());
    let handler = common::load("toolchain", &file, Limits { memory: 1 << 20, ..limits }).await;
    handler.map_err(|error| error.cause.to_string())
}

async fn load_with_import(name: &str, exports: &str) -> Result<Arc<LoadedHandler>, String> {
    load(&format!(r#"(import "{name}" (instance {exports})) {}"#, module("", ""))).await
}

const THROW_AND_CATCH: &str =
    "(block $caught (try_table (catch $e $caught) (throw $e)) unreachable)";

#[tokio::test]
async fn an_exception_is_a_fault_only_if_it_is_not_caught() {
    let handler = load(&module("(tag $e)", THROW_AND_CATCH)).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));

    let fault = fault(&load(&module("(tag $e)", "(throw $e)")).await.unwrap(), "").await;
    assert_eq!(fault.kind, FaultKind::Trap, "{fault:?}");
    assert!(fault.detail.contains("uncaught exception"), "{fault:?}");
}

#[tokio::test]
async fn exceptions_count_as_memory_while_they_are_kept() {
    let tag = format!("(tag $e (param exnref{}))", " i64".repeat(128));
    let payload = "(i64.const 0)".repeat(128);
    // Allocates 4 MiB in a linked list.
    let allocate = |next: &str| {
        let code = format!(
            "(local $list exnref) (local $count i32)
            (loop $again
                (local.set $list (block $caught (result exnref)
                    (try_table (catch_all_ref $caught) (throw $e {next} {payload}))
                    unreachable))
                (local.set $count (i32.add (local.get $count) (i32.const 1)))
                (br_if $again (i32.lt_u (local.get $count) (i32.const 4096))))"
        );
        module(&tag, &code)
    };
    let forgets = load(&allocate("(ref.null exn)")).await.unwrap();
    assert_eq!(call(&forgets, "").await.result, Ok(Outcome::Ack));

    let report = call(&load(&allocate("(local.get $list)")).await.unwrap(), "").await;
    assert!((1 << 19..=1 << 20).contains(&report.usage.memory_peak), "{report:?}");
    let fault = report.result.unwrap_err();
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
}

#[tokio::test]
async fn a_heap_does_not_take_the_memory_of_another_instance() {
    let sandbox =
        pumphouse_sandbox::start(SandboxSettings { max_instances: 1, ..common::settings() })
            .unwrap();
    let second_memory = "(core module $other (memory 1)) (core instance (instantiate $other))";
    let fields = module("(tag $e)", THROW_AND_CATCH) + second_memory;
    let file = component(&handler_with(&fields));
    let handler = sandbox.load(common::spec("heap", &file)).await.unwrap();
    assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
async fn an_unsupported_proposal_is_named_with_advice() {
    for (fields, name, advice) in [
        ("(func try catch_all end)", "`legacy-exceptions`", "-wasm-use-legacy-eh=false"),
        ("(memory 1 1 shared)", "`threads`", "without `-pthread`"),
        ("(func atomic.fence)", "`threads`", "without `-pthread`"),
        ("(memory i64 1)", "`memory64`", "for wasm32"),
        ("(type (struct))", "`gc`", "turn that feature off"),
        ("(func $f (return_call $f))", "`tail-call`", "turn that feature off"),
        ("(type $t (func)) (func unreachable call_ref $t)", "`function-references`", "turn"),
        ("(func unreachable f32x4.relaxed_min drop)", "`relaxed-simd`", "turn that feature off"),
        ("(memory 1 (pagesize 1))", "`custom-page-sizes`", "turn that feature off"),
    ] {
        let error = load(&module(fields, "")).await.unwrap_err();
        assert!(error.contains(name) && error.contains(advice), "{error}");
    }
}

#[tokio::test]
async fn an_async_component_is_refused_with_advice() {
    let uploads = common::shared().create(common::uploads("async"));
    for fields in ["(type (func async))", r#"(import "wasi:random/random@0.3.0" (instance))"#] {
        let file = component(&handler_with(&(module("", "") + fields)));
        let checked = check_component(&file, u64::MAX).unwrap_err();
        let started = common::load("toolchain", &file, Limits::default()).await.unwrap_err();
        let deployed = uploads.prepare(&file).await.map(drop).unwrap_err();
        for error in [checked.to_string(), started.to_string(), deployed.to_string()] {
            assert!(error.contains("build it for WASI 0.2"), "{error}");
        }
    }
}

#[tokio::test]
async fn another_draft_is_accepted_if_its_functions_are_the_same() {
    let log = r#"(type $level' (enum "trace" "debug" "info" "warn" "error" "critical"))
        (export "level" (type $level (eq $level')))
        (export "log" (func (param "level" $level) (param "context" string) (param "message" string)))"#;
    let get = r#"(type $error' (variant (case "upstream" string) (case "io" string)))
        (export "error" (type $error (eq $error')))
        (export "get" (func (param "key" string) (result (result (option string) (error $error)))))"#;
    for (name, exports, ours) in [
        ("wasi:logging/logging", log, "wasi:logging/logging@0.1.0-draft"),
        ("wasi:config/store@0.2.0-draft", get, "wasi:config/store@0.2.0-rc.1"),
        ("wasi:config/runtime@0.2.0-draft", get, "wasi:config/store@0.2.0-rc.1"),
    ] {
        let handler = load_with_import(name, exports).await.unwrap();
        assert_eq!(call(&handler, "").await.result, Ok(Outcome::Ack));

        let error = load_with_import(name, &exports.replace("string", "u8")).await.unwrap_err();
        assert!(error.contains(&format!("for {name}, but this host supports {ours}")), "{error}");
    }
}

#[tokio::test]
async fn a_newer_wasi_is_refused_only_for_what_this_host_lacks() {
    let known = r#"(export "get-random-u64" (func (result u64)))"#;
    load_with_import("wasi:random/random@0.2.13", known).await.unwrap();

    let unknown = r#"(export "new" (func))"#;
    for name in ["wasi:random/random", "wasi:random/new", "wasi:http/types", "wasi:http/new"] {
        let error = load_with_import(&format!("{name}@0.2.13"), unknown).await.unwrap_err();
        assert!(error.contains("built for WASI 0.2.13, but this host has 0.2.12"), "{error}");
        assert!(error.contains(name) && error.contains("update the host or build"), "{error}");
    }
    let error = load_with_import("wasi:random/random@0.2.9", unknown).await.unwrap_err();
    assert!(error.contains("type mismatch"), "{error}");
}

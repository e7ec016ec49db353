//! Components that use async functions or WASI 0.3.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{HandlerSpec, InstancePolicy, Limits, LoadedHandler};

use crate::common::{self, call, component, deadline_ms, description, fault, guest};
use crate::http::{grant, rule, server};

fn spec() -> HandlerSpec {
    let mut spec = common::spec("async", &guest("async_http"));
    spec.grants.wasi_async = true;
    spec
}

async fn load(spec: HandlerSpec) -> Arc<LoadedHandler> {
    common::shared().load(spec).await.unwrap()
}

#[tokio::test]
async fn an_async_component_needs_its_grant() {
    let mut spec = spec();
    let granted = load(spec.clone()).await;
    spec.grants.wasi_async = false;
    let error = common::shared().load(spec.clone()).await.unwrap_err().to_string();
    assert!(error.contains("`grants.async = true`"), "{error}");

    let reloaded = common::shared().create(spec).unwrap();
    assert!(reloaded.inherit(&granted.current().unwrap()).await.is_err());
    assert!(reloaded.current().is_none(), "the earlier version outlived its grant");
}

#[tokio::test]
async fn an_async_handler_awaits_responses_within_its_grant() {
    let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello";
    let ((allowed, _), (other, requests)) = (server(answer).await, server(answer).await);
    let (short, _) = server(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nshort").await;
    let rules = [allowed, short].map(|server| rule("127.0.0.1", server.port()));
    let mut spec = HandlerSpec { instances: Some(InstancePolicy::Reused), ..spec() };
    spec.grants.http = Some(grant(rules.into()));
    let handler = load(spec).await;

    assert_eq!(description(&call(&handler, &format!("get {allowed}")).await), "200 hello");
    for (server, error) in [
        (other, "HttpRequestDenied"),
        (other, "to `grants.http`"),
        (short, "HttpResponseIncomplete"),
    ] {
        let fault = fault(&handler, &format!("get {server}")).await;
        assert!(fault.detail.contains(error), "{fault:?}");
    }
    assert!(requests.lock().unwrap().is_empty());
    assert!(description(&call(&handler, "socket").await).contains("AccessDenied"));
}

#[tokio::test]
async fn what_an_async_handler_prints_is_escaped_and_kept() {
    let fault = fault(&*load(spec()).await, "fail one\rline").await;
    assert_eq!((fault.kind, &*fault.detail), (FaultKind::Error, "failed after printing"));
    assert_eq!(fault.last_logs, ["one\\rline"]);
}

#[tokio::test]
async fn an_async_handler_has_the_same_limits() {
    let cpu = Limits { cpu: Some(Duration::from_millis(50)), ..Limits::default() };
    // Separate, so that these calls never wait for a processor behind those of other tests.
    let sandbox = common::small();
    for (action, limits, kind) in [
        ("compute", cpu, FaultKind::Cpu),
        ("yield", cpu, FaultKind::Cpu),
        ("sleep", deadline_ms(2_000), FaultKind::Deadline),
        ("allocate", Limits { memory: 4 << 20, ..Limits::default() }, FaultKind::Memory),
        ("open", Limits::default(), FaultKind::Table),
    ] {
        let handler = sandbox.load(HandlerSpec { limits, ..spec() }).await.unwrap();
        let fault = fault(&handler, &format!("repeat {action}")).await;
        assert_eq!(fault.kind, kind, "{action}: {fault:?}");
    }
}

#[tokio::test]
async fn only_an_async_func_may_wait() {
    let plain = common::handler_with(
        r#"(import "wasi:clocks/monotonic-clock@0.3.0" (instance $clock
            (export "wait-for" (func async (param "how-long" u64)))))
        (core func $wait (canon lower (func $clock "wait-for")))
        (core module $guest
            (import "host" "wait" (func $wait (param i64)))
            (memory (export "memory") 1)
            (func (export "realloc") (param i32 i32 i32 i32) (result i32) (i32.const 1024))
            (func (export "handle") (param i32) (result i32) (call $wait (i64.const 1)) (i32.const 16))
            (func (export "post") (param i32)))"#,
    );
    let with_import =
        r#"(instantiate $guest (with "host" (instance (export "wait" (func $wait)))))"#;
    let plain = plain.replace("(instantiate $guest)", with_import);
    let file = component(&plain);
    let handler = load(HandlerSpec { component: Some(file.to_path_buf()), ..spec() }).await;
    assert_eq!(call(&handler, "good").await.result, Ok(Outcome::Ack));
    let fault = fault(&handler, "wait").await;
    assert!(fault.detail.contains("`handle: async func`"), "{fault:?}");

    let file = component(&plain.replace("$handle (param \"", "$handle async (param \""));
    let handler = load(HandlerSpec { component: Some(file.to_path_buf()), ..spec() }).await;
    assert_eq!(call(&handler, "wait").await.result, Ok(Outcome::Ack));
}

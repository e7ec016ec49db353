//! Tests handlers that were built for other hosts: for `wasi:messaging`, and for Spin's SQS
//! trigger.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{Count, FaultKind, HeaderValue, Message, Outcome, Reason, Timestamp};
use pumphouse_sandbox::{Limits, LoadedHandler};

use crate::common::{self, call, component, fault, guest};

async fn load(name: &str, path: &Path) -> Arc<LoadedHandler> {
    common::load(name, path, Limits::default()).await.unwrap()
}

/// The third delivery of a message that uses every field.
fn third_delivery(body: &'static [u8]) -> Invocation {
    let message = Message {
        id: "m-7".into(),
        headers: [
            ("type", HeaderValue::from("order")),
            ("size", HeaderValue::Number("12".into())),
            ("raw", HeaderValue::Binary(Bytes::from_static(b"\xff\xfe"))),
        ]
        .into_iter()
        .collect(),
        content_type: Some("text/plain".into()),
        ordering_key: Some("customer-3".into()),
        published_at: Some(Timestamp(1_700_000_000_000)),
        body: Bytes::from_static(body),
    };
    Invocation {
        message: Arc::new(message),
        source: "orders".into(),
        subscription: "orders".into(),
        count: Count(2),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    }
}

#[tokio::test]
async fn a_handler_of_wasi_messaging_runs_unchanged() {
    let handler = load("messaging", &guest("world_messaging")).await;
    assert_eq!(call(&handler, "ack").await.result, Ok(Outcome::Ack));
    for (body, text) in [
        ("timeout", "timeout"),
        ("connection", "connection: the database is away"),
        ("denied", "permission denied: no right"),
        ("connect", "permission denied: handlers can't connect"),
    ] {
        let fault = fault(&handler, body).await;
        assert!(fault.kind == FaultKind::Error && fault.detail.starts_with(text), "{fault:?}");
    }
    assert_eq!(fault(&handler, "panic").await.kind, FaultKind::Trap);
}

#[tokio::test]
async fn a_handler_of_wasi_messaging_is_given_the_whole_message() {
    let handler = load("messaging-all", &guest("world_messaging")).await;
    let report = handler.version().call(third_delivery(b"show")).await;
    let line = report.result.unwrap_err().detail;
    for part in [
        r#"topic Some("orders")"#,
        r#"type Some("text/plain")"#,
        r#"("type", "order"), ("size", "12"), ("raw", "//4=")"#,
        r#"("pumphouse-id", "m-7"), ("pumphouse-delivery-count", "2")"#,
        r#"("pumphouse-ordering-key", "customer-3")"#,
        r#"("pumphouse-published-at", "1700000000000")"#,
    ] {
        assert!(line.contains(part), "{part} in {line}");
    }
}

/// Messages that a handler creates through `wasi:messaging` use the host's memory, so they need a
/// limit.
#[tokio::test]
async fn the_total_size_of_a_guests_messages_is_limited() {
    let handler = load("messaging-hoard", &guest("world_messaging")).await;
    let fault = fault(&handler, "memory").await;
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    assert!(fault.detail.contains("16MiB"), "{fault:?}");
    assert_eq!(call(&handler, "edit").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
async fn a_handler_for_spins_sqs_trigger_runs_unchanged() {
    let handler = load("spin", &guest("world_spin_sqs")).await;
    assert_eq!(call(&handler, "delete").await.result, Ok(Outcome::Ack));
    assert_eq!(call(&handler, "leave").await.result, Ok(Outcome::Defer(None)));
    assert_eq!(fault(&handler, "panic").await.kind, FaultKind::Trap);
    let report = handler.version().call(third_delivery(b"show")).await;
    let line = report.result.unwrap_err().detail;
    for part in [
        "m-7",
        "ApproximateReceiveCount=3 SentTimestamp=1700000000000 MessageGroupId=customer-3",
        "type=order size=12 raw=[255, 254]",
    ] {
        assert!(line.contains(part), "{part} in {line}");
    }
}

/// Spin's interface can only pass text. If the host called the handler with a binary body, the
/// handler would see an empty message, and delete it.
#[tokio::test]
async fn a_binary_body_is_rejected_before_it_reaches_a_spin_handler() {
    let handler = load("spin-bytes", &guest("world_spin_sqs")).await;
    let report = handler.version().call(third_delivery(b"\xff\xfe")).await;
    let Ok(Outcome::Reject(rejection)) = report.result else { panic!("{report:?}") };
    assert_eq!(rejection.reason, Reason::Unacceptable);
    assert!(rejection.description.contains("UTF-8"), "{rejection:?}");
}

async fn load_error(text: &str) -> String {
    let error = common::load("world", &component(text), Limits::default()).await;
    error.unwrap_err().to_string()
}

/// The host checks the types of each world at deployment.
#[tokio::test]
async fn a_world_with_different_types_is_rejected() {
    let spin = r#"(component
        (core module $m (func (export "f") (param i32) (result i32) (i32.const 0)))
        (core instance $i (instantiate $m))
        (func $f (param "message" u32) (result u32) (canon lift (core func $i "f")))
        (export "handle-queue-message" (func $f)))"#;
    let error = load_error(spin).await;
    assert!(error.contains("type mismatch") && error.contains("fermyon:spin-sqs"), "{error}");
    let messaging = r#"(component
        (core module $m (func (export "f") (param i32) (result i32) (i32.const 0)))
        (core instance $i (instantiate $m))
        (func $f (param "message" u32) (result u32) (canon lift (core func $i "f")))
        (instance $e (export "handle" (func $f)))
        (export "wasi:messaging/incoming-handler@0.2.0-draft" (instance $e)))"#;
    let error = load_error(messaging).await;
    assert!(error.contains("type mismatch") && error.contains("wasi:messaging"), "{error}");
    let empty = messaging.replace(r#"(export "handle" (func $f))"#, r#"(export "h" (func $f))"#);
    let error = load_error(&empty).await;
    assert!(error.contains("has no function `handle`"), "{error}");
    let other = messaging.replace("0.2.0-draft", "0.3.0");
    let error = load_error(&other).await;
    assert!(error.contains("0.3.0") && error.contains("supports"), "{error}");
}

#[tokio::test]
async fn a_component_of_two_worlds_is_refused() {
    let two = r#"(component
        (core module $m (func (export "f") (param i32) (result i32) (i32.const 0)))
        (core instance $i (instantiate $m))
        (func $f (param "message" u32) (result u32) (canon lift (core func $i "f")))
        (instance $e (export "handle" (func $f)))
        (export "wasi:messaging/incoming-handler@0.2.0-draft" (instance $e))
        (export "handle-queue-message" (func $f)))"#;
    let error = load_error(two).await;
    assert!(
        error.contains(
            "it exports wasi:messaging/incoming-handler@0.2.0-draft and handle-queue-message"
        ),
        "{error}"
    );
}

/// A component that sends messages must be refused at deployment, not fail at its first message.
#[tokio::test]
async fn a_component_that_sends_messages_is_rejected() {
    let sends = r#"(component
        (import "wasi:messaging/producer@0.2.0-draft" (instance (export "send" (func))))
        (core module $m (func (export "f") (param i32) (result i32) (i32.const 0)))
        (core instance $i (instantiate $m))
        (func $f (param "message" u32) (result u32) (canon lift (core func $i "f")))
        (instance $e (export "handle" (func $f)))
        (export "wasi:messaging/incoming-handler@0.2.0-draft" (instance $e)))"#;
    let error = load_error(sends).await;
    assert!(error.contains("`grants.publish` is reserved for it"), "{error}");
}

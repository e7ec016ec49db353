//! Tests Go's `net` and `net/http`, and functions for Lambda and Cloud Run. The test handlers are
//! in `guests/go/tests/probes` and `guests/go/tests/cloud-run`. A message's id chooses a probe,
//! which in Go is a small function. Most probes report their result as the text of an error.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{AppendHeaders, IntoResponse};
use axum::routing::{any, get, post};
use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::ports::{Handler, Invocation};
use pumphouse_contract::{Fault, Message, Outcome, Reason, Rejection};
use pumphouse_sandbox::{
    Grants, HandlerSpec, HttpGrant, HttpRule, InstancePolicy, Limits, LoadedHandler, TcpRule,
};
use tokio::sync::Barrier;
use wasmparser::{Parser, Payload};

use crate::borrowed::BorrowedHandler;
use crate::common;
use crate::languages::{self, built};

const MIB: u64 = 1024 * 1024;

/// Runs each probe in a separate test, and compares its result.
macro_rules! probes {
    ($($test:ident: $probe:literal => $expected:literal;)+) => {$(
        #[tokio::test]
        #[ignore = "needs `cargo xtask guests --all`"]
        async fn $test() {
            let result = error(&*load().await, $probe).await;
            assert!(result.contains($expected), "{result}");
        }
    )+};
}

probes! {
    a_package_can_send_a_request_while_it_is_initialized: "start" => "hello";
    query_headers_and_body_arrive: "request" =>
        r#"409 Conflict [a b] /describe?a=%20b ["one", "two"] "Go-http-client/1.1" body"#;
    a_check_that_the_host_would_skip_is_refused: "refused" => "their own checks of certificates";
    a_denied_request_names_the_grant: "denied" => "HTTP-request-denied: `grants.http`";
    timers_end_a_wait: "timeouts" => "true true true";
    goroutines_send_concurrently: "together" => "40";
    both_bodies_are_streams: "dialogue" => "onetwo";
    headers_keep_their_bytes: "latin1" => r#"["a:\xe9" "" "é"]"#;
    connection_headers_are_dropped_at_every_size: "dropped" => "None None";
    a_wrong_length_fails_the_request: "length" => "ContentLength=3 with Body length 4";
    a_timeout_ends_the_wait_for_a_small_body: "stalled" => "true";
    a_path_does_not_become_part_of_the_authority: "path" => "failed: true";
    bodies_may_be_larger_than_the_memory: "large" => "40";
    an_error_of_the_body_fails_the_request: "broken" => "the source failed";
    forgotten_bodies_are_closed: "unclosed" => "200 OK";
    a_large_read_of_random_bytes_is_filled: "random" => "has a gap: false";
    time_zones_need_no_import: "zone" => "09:00";
    a_function_gets_its_context_and_deadline: "context" =>
        "probes-go 32 arn:pumphouse:lambda::set-AWS_ACCOUNT_ID:function:probes-go 36 true";
    a_response_that_fails_halfway_is_an_error: "stream" => "the stream failed";
    a_socket_reads_and_writes_concurrently: "tcp-duplex" => "40 EOF";
    deadlines_and_closing_interrupt_a_socket: "tcp-interrupt" => "true hello true true";
    a_resolved_name_still_matches_its_grant: "tcp-names" => "[localhost] hello <nil> localhost:";
    a_lookup_of_a_name_without_a_grant_fails_with_advice: "tcp-lookup" => "3 refused, true";
    other_kinds_of_sockets_fail_with_advice: "tcp-unsupported" => "4 explained";
    a_denied_socket_names_the_grant: "tcp-denied" => "grants.tcp";
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn sockets_stay_open_after_an_ack() {
    let handler = load().await;
    assert_eq!(call(&handler, "keep", b"").await.unwrap(), Outcome::Ack);
    assert_eq!(error(&handler, "tcp-reuse").await, "hello <nil>");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn clients_notice_that_a_server_has_closed_an_idle_socket() {
    let handler = load().await;
    assert_eq!(call(&handler, "keep", b"").await.unwrap(), Outcome::Ack);
    assert_eq!(call(&handler, "end-output", b"").await.unwrap(), Outcome::Ack);
    // The server now closes its side.
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(error(&handler, "tcp-closed").await, "EOF 0 true");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn main_runs_once_for_each_instance_and_a_crash_ends_the_instance() {
    let handler = load().await;
    assert_eq!(error(&handler, "steps").await, "[init main call]");
    assert_eq!(error(&handler, "steps").await, "[init main call call]");

    for (probe, expected) in [
        ("panic", "panic: assignment to entry in nil map (main.go:"),
        ("fatal", " the table is gone"),
    ] {
        let detail = error(&handler, probe).await;
        assert!(detail.contains(expected), "{detail}");
        assert_eq!(error(&handler, "steps").await, "[init main call]");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_large_function_is_split_and_still_works() {
    let component = std::fs::read(built("probes-go.wasm")).unwrap();
    let sizes = Parser::new(0).parse_all(&component).filter_map(|payload| match payload.unwrap() {
        Payload::CodeSectionEntry(function) => Some(function.as_bytes().len()),
        _ => None,
    });
    let largest_kib = sizes.max().unwrap() / 1024;
    assert!((60..72).contains(&largest_kib), "the largest function has {largest_kib} KiB");

    assert_eq!(error(&*load().await, "tables").await, "600 of 600");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_program_can_parse_its_flags() {
    assert_eq!(error(&*load().await, "arguments").await, "[handler]");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_batch_item_failure_is_retried() {
    let handler = load().await;
    for (probe, body, expected) in [
        ("succeed", "", Outcome::Ack),
        ("retry", "", Outcome::Defer(None)),
        ("respond", r#""done""#, Outcome::Ack),
        ("respond", r#"{"batchItemFailures": []}"#, Outcome::Ack),
        ("respond", r#"{"batchItemFailures": "malformed"}"#, Outcome::Defer(None)),
        ("respond", r#"{"BatchItemFailures": [{}]}"#, Outcome::Defer(None)),
        ("respond", r#""{\"batchItemFailures\": [{}]}""#, Outcome::Defer(None)),
    ] {
        assert_eq!(call(&handler, probe, body.as_bytes()).await.unwrap(), expected, "{body}");
    }

    let outcome = call(&handler, "succeed", b"\xff").await.unwrap();
    assert!(matches!(outcome, Outcome::Reject(Rejection { reason: Reason::Unacceptable, .. })));
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_version_whose_main_does_not_reach_start_is_refused() {
    let handler = load().await;
    for (setup, expected) in
        [("fails", "TABLE isn't set"), ("returns", "main returned without calling lambda.Start")]
    {
        let error = start_error(&handler, setup).await;
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_function_for_sqs_does_not_acknowledge_the_event_of_sns() {
    let spec = HandlerSpec { lambda_trigger: LambdaTrigger::Sns, ..spec("probes-go-sns").await };
    let detail = error(&*BorrowedHandler::load(spec).await, "succeed").await;
    assert!(detail.contains(r#"needs `lambda_trigger = "sqs"`"#), "{detail}");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn effects_during_the_start_check_are_not_blamed_on_a_grant() {
    let handler = load_component("sql-go").await;
    for setup in ["sql", "publish"] {
        let error = start_error(&handler, setup).await;
        assert!(error.contains("while the host checks a new version"), "{error}");
        assert!(!error.contains("grants."), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_registered_function_gets_a_cloud_event() {
    let handler = load_component("registered-go").await;
    let detail = call(&handler, "describe", b"\xff\x01").await.unwrap_err().detail;
    assert_eq!(detail, "google.cloud.pubsub.topic.v1.messagePublished ff01");
    assert_eq!(error(&handler, "variables").await, "registered-go first cloudevent");
    assert!(error(&handler, "panic").await.contains("panic: on purpose (function.go:"));
    assert_eq!(call(&handler, "succeed", b"").await.unwrap(), Outcome::Ack);
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_version_without_exactly_one_function_for_events_is_refused() {
    let handler = load_component("registered-go").await;
    for (setup, expected) in
        [("http", "not HTTP requests"), ("several", "use --entry with first or second")]
    {
        let error = start_error(&handler, setup).await;
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_exported_function_gets_the_older_event_and_its_metadata() {
    let handler = load_component("background-go").await;
    let detail = call(&handler, "m-1", b"hello").await.unwrap_err().detail;
    let expected = "Describe event hello m-1 google.pubsub.topic.publish projects/";
    assert!(detail.starts_with(expected), "{detail}");
    assert_eq!(call(&handler, "m-2", b"").await.unwrap(), Outcome::Ack);
}

/// Returns the error with which the host refuses the handler's component if the setting `SETUP` has
/// this value.
async fn start_error(handler: &LoadedHandler, setup: &str) -> String {
    let config = Some([("SETUP".into(), setup.into())].into());
    handler.switch(None, Grants { config, ..Grants::default() }).unwrap();
    handler.prepare(handler.component_file().unwrap()).await.unwrap_err().to_string()
}

async fn load_component(name: &str) -> BorrowedHandler {
    BorrowedHandler::load(languages::spec(name, &built(&format!("{name}.wasm")))).await
}

async fn call(handler: &LoadedHandler, probe: &str, body: &[u8]) -> Result<Outcome, Fault> {
    let message = Message { id: probe.into(), body: body.to_vec().into(), ..Message::default() };
    let invocation = Invocation { message: Arc::new(message), ..common::invocation(probe, "") };
    handler.version().call(invocation).await.result
}

async fn error(handler: &LoadedHandler, probe: &str) -> String {
    call(handler, probe, b"").await.unwrap_err().detail
}

async fn load() -> BorrowedHandler {
    BorrowedHandler::load(spec("probes-go").await).await
}

async fn spec(name: &str) -> HandlerSpec {
    let server = start_server().await;
    let methods = vec!["GET".into(), "POST".into()];
    let rules = vec![HttpRule { methods, private: true, ..HttpRule::parse(&server).unwrap() }];
    let echo = start_echo_server().await;
    let grants = Grants {
        tcp: vec![TcpRule { private: true, ..TcpRule::parse(&echo).unwrap() }],
        config: Some([("SERVER".into(), server), ("ECHO".into(), echo)].into()),
        http: Some(HttpGrant { rules }),
        ..Grants::default()
    };

    HandlerSpec {
        limits: Limits { deadline: Duration::from_secs(60), memory: 32 * MIB, ..Limits::default() },
        instances: Some(InstancePolicy::Reused),
        grants,
        ..languages::spec(name, &built("probes-go.wasm"))
    }
}

/// Returns the server's name and port.
async fn start_echo_server() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut input, mut output) = stream.into_split();
            tokio::spawn(async move { tokio::io::copy(&mut input, &mut output).await });
        }
    });
    format!("localhost:{port}")
}

/// Returns the server's URL.
async fn start_server() -> String {
    let barrier = Arc::new(Barrier::new(8));
    let wait_for_others = async move || {
        barrier.wait().await;
        "passed"
    };
    let router = Router::new()
        .route("/hello", get("hello"))
        .route("/describe", any(describe))
        .route("/headers", get(async |headers: HeaderMap| headers))
        .route(
            "/te",
            post(async |headers: HeaderMap, _: String| format!("{:?}", headers.get("te"))),
        )
        .route("/long", get(async || vec![0_u8; 1024 * 1024]))
        .route("/silent", get(std::future::pending::<()>))
        .route("/barrier", get(wait_for_others))
        .route("/echo", post(async |body: Body| body));

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(axum::serve(listener, router).into_future());
    format!("http://{address}")
}

async fn describe(uri: Uri, headers: HeaderMap, body: String) -> impl IntoResponse {
    let tags: Vec<_> = headers.get_all("x-tag").iter().collect();
    let text = format!("{uri} {tags:?} {:?} {body}", headers["user-agent"]);
    (StatusCode::CONFLICT, AppendHeaders([("x-tag", "a"), ("x-tag", "b")]), text)
}

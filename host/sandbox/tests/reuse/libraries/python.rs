//! Tests what is specific to handlers in Python. `guests/python/tests/orders/checks.py` has the
//! checks that run inside that handler.

use std::convert::Infallible;
use std::sync::LazyLock;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{DefaultBodyLimit, Path};
use axum::http::HeaderMap;
use axum::routing::{get, post};
use futures_util::{StreamExt as _, stream};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{Grants, HttpGrant, HttpRule, InstancePolicy};
use tokio::sync::watch;

use super::Probe;
use crate::common::description;

/// Runs a function of `checks.py` for each test.
macro_rules! checks {
    ($($test:ident: $function:literal,)+) => {
        $(
            #[tokio::test]
            #[ignore = "needs `cargo xtask guests --all`"]
            async fn $test() {
                let report = probe_with_server().await.call("check", $function).await;
                assert_eq!(report.result, Ok(Outcome::Ack));
            }
        )+
    };
}

checks! {
    modules_encodings_and_time_zones_load_late: "late_imports",
    an_unusable_import_of_a_library_fails_only_when_it_is_used: "unusable_imports",
    the_handler_may_have_newer_syntax_than_the_build_machine: "new_syntax",
    a_library_comes_from_the_snapshot: "snapshot",
    using_a_library_does_not_write_to_the_snapshot: "sharing",
    large_holes_in_the_snapshot_are_split: "large_holes",
    a_library_does_not_keep_the_time_of_the_build: "clock",
    a_library_sees_a_file_of_the_project_that_it_reads_at_import: "project_files",
    what_the_sandbox_does_not_know_fails_with_advice: "unknown_answers",
    a_function_for_lambda_must_return_json: "lambda_results",
    both_kinds_of_cloud_run_function_get_their_event: "cloud_run_functions",
    a_publish_to_google_leaves_before_the_ack_or_fails_the_call: "deferred_publishes",
    a_module_that_python_has_removed_is_explained: "removed_modules",
    executors_work_and_threads_fail_clearly: "threads",
    only_large_uploads_are_streamed_and_bodies_stay_complete: "body_sizes",
    a_response_can_be_read_before_its_end: "stalled_response",
    headers_keep_their_bytes_and_cannot_add_others: "header_bytes",
    fetch_does_not_copy_a_response_of_known_length: "large_fetch",
    bodies_are_streams: "bodies_larger_than_the_memory",
    network_errors_can_be_caught_and_say_what_to_do: "network_errors",
    sockets_need_a_grant_and_only_connect: "socket_errors",
    requests_and_timers_leak_no_handles: "handles_are_returned",
    fetch_has_large_bodies_gzip_and_a_timeout: "our_fetch",
}

/// The bodies that the servers got at `/note`, where they never answer.
static NOTES: LazyLock<watch::Sender<Vec<String>>> = LazyLock::new(watch::Sender::default);

async fn wait_for_note(note: &str) {
    let mut notes = NOTES.subscribe();
    let arrival = notes.wait_for(|notes| notes.iter().any(|found| found == note));
    assert!(tokio::time::timeout(Duration::from_secs(60), arrival).await.is_ok(), "{note}");
}

/// Also handles a request whose client has already closed the connection, as after a read timeout.
/// `axum::serve` would drop it.
async fn serve(listener: tokio::net::TcpListener, router: Router) {
    loop {
        let stream = TokioIo::new(listener.accept().await.unwrap().0);
        let service = TowerToHyperService::new(router.clone());
        tokio::spawn(http1::Builder::new().half_close(true).serve_connection(stream, service));
    }
}

async fn probe_with_server() -> Probe {
    let note = async |body: String| {
        NOTES.send_modify(|notes| notes.push(body));
        std::future::pending::<()>().await;
    };
    let count = async |body: Body| {
        let sizes = body.into_data_stream().map(|piece| piece.unwrap().len());
        sizes.collect::<Vec<_>>().await.iter().sum::<usize>().to_string()
    };
    let zeros = async |Path(mebibytes): Path<usize>| {
        let piece = Ok::<_, Infallible>(Bytes::from(vec![0; 1 << 20]));
        Body::from_stream(stream::repeat(piece).take(mebibytes))
    };
    let incomplete = async || {
        // The pause lets the server send the head before it fails.
        let failure = stream::once(tokio::task::yield_now()).map(|()| Err("the server failed"));
        Body::from_stream(stream::iter([Ok("start")]).chain(failure))
    };
    let stalled = async || {
        Body::from_stream(stream::iter([Ok::<_, Infallible>("start")]).chain(stream::pending()))
    };
    let header = async |headers: HeaderMap, _: Bytes| {
        assert!(!headers.contains_key("te"));
        ([("x-name", headers["x-name"].clone())], headers["x-name"].as_bytes().to_vec())
    };
    let router = Router::new()
        .route("/count", post(count))
        .route("/echo", post(async |body: Bytes| body))
        .route("/gzip", post(async |body: Bytes| ([("content-encoding", "gzip")], body)))
        .route("/header", post(header))
        .route("/hello", get("hello"))
        .route("/incomplete", get(incomplete))
        .route("/large", get(async || vec![0_u8; 30 << 20]))
        .route("/never", get(std::future::pending::<()>))
        .route("/note", post(note))
        .route("/stalled", get(stalled))
        .route("/zeros/{mebibytes}", get(zeros))
        .layer(DefaultBodyLimit::disable());

    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(serve(listener, router));

    let rule = HttpRule {
        methods: vec!["GET".into(), "POST".into()],
        private: true,
        ..HttpRule::parse(&format!("http://{address}")).unwrap()
    };
    let grants = Grants {
        config: Some([("SERVER".into(), address.to_string())].into()),
        http: Some(HttpGrant { rules: vec![rule] }),
        ..Grants::default()
    };
    Probe::load("python", grants, InstancePolicy::Reused).await
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_stack_leads_through_the_cause_of_an_error() {
    let probe = Probe::of("python").await;
    let fault = probe.fault("cause", "").await;
    assert!(fault.detail.contains(&probe.place("wrapper")), "{fault:?}");

    let stack = fault.backtrace.join("\n");
    let (_, cause) = stack.split_once("caused by JSONDecodeError").expect(&stack);
    assert!(cause.ends_with(&format!("probe {}", probe.place("cause"))), "{stack}");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_request_whose_response_nobody_reads_is_sent_or_fails_the_message() {
    let probe = probe_with_server().await;
    let fault = probe.fault("check", "unread_request_without_grant").await;
    assert!(fault.detail.contains("is not granted"), "{fault:?}");

    assert_eq!(probe.call("check", "unread_requests").await.result, Ok(Outcome::Ack));
    for note in ["closed", "dropped", "kept"] {
        wait_for_note(note).await;
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_read_timeout_means_that_the_request_was_sent() {
    let probe = probe_with_server().await;
    assert_eq!(probe.call("check", "read_timeouts").await.result, Ok(Outcome::Ack));
    wait_for_note("timed out").await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_connect_timeout_is_not_a_read_timeout() {
    // This server never answers the TLS handshake.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let rule = HttpRule {
        methods: vec!["GET".into()],
        private: true,
        ..HttpRule::parse(&address).unwrap()
    };
    let grants = Grants {
        config: Some([("SILENT_SERVER".into(), address)].into()),
        http: Some(HttpGrant { rules: vec![rule] }),
        ..Grants::default()
    };

    let probe = Probe::load("python", grants, InstancePolicy::Reused).await;
    assert_eq!(probe.call("check", "connect_timeout").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_response_that_fills_the_memory_is_a_memory_fault() {
    let probe = probe_with_server().await;
    // Each body has two sizes in MiB: the memory that the handler fills first, and the response.
    // The first response would fit, but not with the second copy that a body of unknown length
    // needs. The others don't fit at all.
    for mebibytes in ["0 30", "28 30", "0 60"] {
        let fault = probe.fault("download", mebibytes).await;
        assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_library_sees_a_variable_that_it_reads_at_import() {
    assert_eq!(description(&Probe::of("python").await.call("greeting", "").await), "hello");

    let config = Some([("SAMPLE_LANGUAGE".into(), "de".into())].into());
    let grants = Grants { config, ..Grants::default() };
    let probe = Probe::load("python", grants, InstancePolicy::Reused).await;
    assert_eq!(description(&probe.call("greeting", "").await), "hallo");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn libraries_have_other_random_values_in_every_instance() {
    let probe = Probe::load("python", Grants::default(), InstancePolicy::Fresh).await;
    let (first, second) = (probe.call("token", "").await, probe.call("token", "").await);
    for (first, second) in description(&first).split(' ').zip(description(&second).split(' ')) {
        assert_ne!(first, second);
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn python_explains_typical_mistakes() {
    let probe = Probe::of("python").await;
    for (id, advice) in [
        ("import", "add its package to requirements.txt"),
        ("import", &probe.place("import")),
        ("environment", "; add `grants.settings.TOKEN = "),
        ("file", "those in .gitignore aren't part of a handler"),
        ("attribute", "it has body, "),
    ] {
        let fault = probe.fault(id, "").await;
        assert!(fault.detail.contains(advice), "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_python_handler_may_be_async() {
    let probe = Probe::of("python").await;
    for _ in 0..2 {
        assert_eq!(description(&probe.call("async", "").await), "one two");
    }
}

#[test]
#[ignore = "needs Python 3.10"]
fn the_tests_in_plain_python_pass() {
    let mut python = std::process::Command::new("python3");
    python.args(["-B", "-m", "unittest", "discover", "--pattern", "*_test.py"]);
    let output = python.current_dir(crate::common::root().join("guests/python")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

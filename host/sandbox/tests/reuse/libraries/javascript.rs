//! Tests what our runtime for JavaScript adds to the engine QuickJS.

mod functions;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use pumphouse_contract::ports::Handler as _;
use pumphouse_contract::{FaultKind, Outcome};
use pumphouse_sandbox::{
    Grants, HandlerSpec, HttpGrant, HttpHost, HttpRule, HttpScheme, InstancePolicy, SecretText,
    TcpRule,
};
use serde_json::{Value, json};

use super::Probe;
use crate::common::{self, description, root};
use crate::languages::{self, built};

/// A Node process that runs the test servers in `tests/runtimes/server.js`. It ends when this is
/// dropped, because that closes its input.
struct Server {
    _process: Child,
    ports: Vec<u16>,
}

impl Server {
    fn start() -> Self {
        let mut node = Command::new("node");
        node.arg(root().join("tests/runtimes/server.js"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut process = node.spawn().unwrap();

        let line = BufReader::new(process.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let ports = line.split(' ').map(|port| port.parse().unwrap()).collect();
        Self { _process: process, ports }
    }

    fn variables(&self) -> [(String, String); 4] {
        [
            ("SERVER_URL".into(), format!("http://127.0.0.1:{}", self.ports[0])),
            ("ECHO_PORT".into(), self.ports[2].to_string()),
            ("GREETING_PORT".into(), self.ports[3].to_string()),
            ("NATS_PORT".into(), self.ports[4].to_string()),
        ]
    }

    async fn probe(&self, webhook_key: &str) -> Probe {
        Probe::load("javascript", self.grants(webhook_key), InstancePolicy::Reused).await
    }

    fn grants(&self, webhook_key: &str) -> Grants {
        let rule = |port: &u16| HttpRule {
            scheme: HttpScheme::Http,
            port: *port,
            methods: ["GET", "HEAD", "POST", "PUT"].map(String::from).into(),
            private: true,
            ..HttpRule::new(HttpHost::parse("127.0.0.1").unwrap())
        };
        let rules = self.ports.iter().map(rule).collect();
        let tcp_rule = |port: &u16| TcpRule {
            private: true,
            ..TcpRule::parse(&format!("127.0.0.1:{port}")).unwrap()
        };
        Grants {
            config: Some(self.variables().into()),
            secrets: [("WEBHOOK_KEY".into(), SecretText::new(webhook_key))].into(),
            http: Some(HttpGrant { rules }),
            tcp: self.ports[2..].iter().map(tcp_rule).collect(),
            ..Grants::default()
        }
    }
}

/// Sends one message for each pair. A pair names a case in `probe/socket-cases.js`, and gives the
/// message's body. The case `expect` checks the instance's state: the body `1 ab` means that the
/// instance has made one connection, and has received `ab`.
async fn run_socket_cases(cases: &[(&str, &str)]) {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    for (case, body) in cases {
        let report = probe.call(&format!("socket-{case}"), body).await;
        assert!(report.result.is_ok(), "{case} in {cases:?}: {report:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_socket_stays_open_until_a_call_fails() {
    run_socket_cases(&[
        ("write", "a"),
        ("reject", ""),
        ("write", "b"),
        ("expect", "1 ab"),
        ("defer", ""),
        ("write", "c"),
        ("expect", "1 c"),
        ("write-and-reject", ""),
        ("expect", "0 "),
    ])
    .await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_silent_server_does_not_prevent_an_ack() {
    run_socket_cases(&[("write", ""), ("write", ""), ("expect", "1 ")]).await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_command_without_a_reply_fails_its_call_with_advice() {
    let server = Server::start();
    let spec = HandlerSpec {
        limits: common::deadline_ms(4000),
        grants: server.grants("webhook-key"),
        ..languages::spec("unanswered", &built("orders-javascript.wasm"))
    };
    let handler = common::shared().load(spec).await.unwrap();

    let report = handler.version().call(common::invocation("socket-dialogue", "ignored")).await;
    let fault = report.result.unwrap_err();
    assert!(fault.detail.contains("`await` it"), "{}", fault.detail);
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_ack_waits_only_for_the_commands_that_nats_answers() {
    run_socket_cases(&[
        ("nats", "PUB orders 1\r\na\r\n"),
        ("nats", "PONG\r\n"),
        ("nats", "PING\r\n"),
        ("nats", "PUB orders inbox 1\r\na\r\n"),
        ("expect", "0 replyreply"),
    ])
    .await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_ack_waits_for_a_slow_command() {
    run_socket_cases(&[("dialogue", "slow"), ("expect", "0 helloslow")]).await;
    run_socket_cases(&[("write", "a"), ("command", "split"), ("expect", "1 asplit")]).await;
    run_socket_cases(&[("write", "a"), ("queue", ""), ("expect", "2 aqueued")]).await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_connection_stays_open_if_the_handler_stops_waiting_for_a_reply() {
    run_socket_cases(&[("write", "a"), ("time-out", "ignored"), ("expect", "1 a")]).await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_command_of_a_rejected_message_never_leaves_later() {
    run_socket_cases(&[
        ("write", "a"),
        ("queue-and-reject", ""),
        ("write", "b"),
        ("expect", "1 b"),
    ])
    .await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_error_of_strict_mode_in_a_library_has_advice() {
    let fault = Probe::of("javascript").await.fault("strict", "").await;
    assert!(fault.detail.contains("libraries run in strict mode"), "{}", fault.detail);
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_ack_waits_for_a_client_that_reconnects_soon() {
    run_socket_cases(&[("write", "a"), ("reconnect", "50"), ("expect", "2 aqueued")]).await;
    run_socket_cases(&[("write", "a"), ("reconnect", "600000"), ("expect", "1 a")]).await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_clients_error_between_messages_fails_one_call_and_rejects_nothing() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    probe.call("socket-write", "a").await.result.unwrap();
    probe.call("socket-leave-error", "").await.result.unwrap();

    let fault = probe.call("socket-write", "b").await.result.unwrap_err();
    assert!(fault.detail.contains("left behind"), "{}", fault.detail);
    probe.call("socket-expect", "0 ").await.result.unwrap();
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_socket_without_a_grant_names_its_server() {
    run_socket_cases(&[("denied", "")]).await;
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn headers_are_pairs_and_can_be_read_by_name() {
    let pairs = [("type", "order"), ("type", "refund"), ("length", "9"), ("7", "x")];
    let mut call = common::invocation("named-headers", "");
    Arc::make_mut(&mut call.message).headers =
        pairs.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();

    let report = Probe::of("javascript").await.handler.version().call(call).await;
    assert_eq!(description(&report), json!(["order", null, 4, pairs]).to_string());
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn what_is_not_supported_throws() {
    assert_eq!(description(&Probe::of("javascript").await.call("unsupported", "").await), "");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn libraries_get_the_variables_time_and_random_numbers_of_their_instance() {
    let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let mut ids = Vec::new();
    for region in [None, None, Some("eu")] {
        let config = region.map(|region| [("PROBE_REGION".into(), region.into())].into());
        let grants = Grants { config, ..Grants::default() };
        let probe = Probe::load("javascript", grants, InstancePolicy::Fresh).await;
        let report = probe.call("libraries", "").await;
        let seen: Value = serde_json::from_str(description(&report)).unwrap();

        assert_eq!(seen["region"], region.unwrap_or("none"));
        assert!(u128::from(seen["loadedAt"].as_u64().unwrap()) >= started.as_millis(), "{seen}");
        assert!(!ids.contains(&seen["id"]), "{seen}");
        ids.push(seen["id"].clone());
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_build_adapts_umd_libraries_and_older_aws_sdks() {
    let report = Probe::of("javascript").await.call("libraries", "").await;
    let seen: Value = serde_json::from_str(description(&report)).unwrap();

    assert_eq!(seen["inner"], "found");
    assert_eq!(seen["acceptsRoleAddress"], true);
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_garbage_collector_neither_visits_nor_counts_the_snapshot() {
    assert_eq!(Probe::of("javascript").await.call("sharing", "").await.result, Ok(Outcome::Ack));
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_module_keeps_its_state_after_an_error() {
    let probe = Probe::of("javascript").await;
    assert_eq!(description(&probe.call("count", "").await), "1");
    probe.fault("fail", "").await;
    assert_eq!(description(&probe.call("count", "").await), "2");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_timer_with_unref_expires_a_cache_before_the_next_message() {
    let probe = Probe::of("javascript").await;
    for _ in 0..2 {
        assert_eq!(description(&probe.call("cache", "").await), "false");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn aborted_requests_free_their_handles() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    for _ in 0..40 {
        assert_eq!(probe.call("abandon", "").await.result, Ok(Outcome::Ack));
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_request_that_has_emitted_finish_is_sent_before_the_ack() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    for size in [0, 1, 70_000] {
        let request = json!({ "path": "/notes", "size": size }).to_string();
        assert_eq!(probe.call("send", &request).await.result, Ok(Outcome::Ack));
    }
    assert_eq!(description(&probe.call("notes", "").await), "0 1 70000");

    let endless = json!({ "path": "/unfinished", "size": 1 }).to_string();
    assert_eq!(probe.call("send", &endless).await.result, Ok(Outcome::Ack));
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_request_without_a_response_fails_instead_of_emitting_finish() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    for request in [
        json!({ "path": "/reset", "size": 1 }),
        json!({ "path": "/never", "size": 1, "timeout": 50 }),
    ] {
        let fault = probe.fault("send", &request.to_string()).await;
        assert!(fault.detail.contains("not sent"), "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn whole_and_streamed_requests_refuse_the_same_headers() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    let expected = "ERR_INVALID_CHAR ERR_INVALID_CHAR clean ERR_INVALID_HTTP_TOKEN";
    for size in ["1", "70000"] {
        assert_eq!(description(&probe.call("bad-headers", size).await), expected, "{size}");
    }
}

/// The host replaces an instance that keeps more than 512 handles. This one first occupies 450, so
/// leaking one handle in each round would get it replaced. Its counter would then start again at 1.
#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn more_than_a_thousand_requests_leak_no_handle() {
    let server = Server::start();
    let probe = server.probe("webhook-key").await;
    assert_eq!(description(&probe.call("count", "").await), "1");
    assert_eq!(probe.call("occupy", "450").await.result, Ok(Outcome::Ack));
    for round in 0..110 {
        assert_eq!(probe.call("handles", "").await.result, Ok(Outcome::Ack), "round {round}");
    }
    assert_eq!(description(&probe.call("count", "").await), "2");
}

#[test]
#[ignore = "needs `cargo xtask guests --all`"]
fn the_build_completes_an_installation_that_failed() {
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path();
    fs::create_dir_all(project.join("node_modules/prices")).unwrap();
    fs::create_dir(project.join("prices")).unwrap();
    fs::write(project.join("prices/package.json"), r#"{"version": "1.0.0"}"#).unwrap();
    fs::write(project.join("package.json"), r#"{"dependencies": {"prices": "file:prices"}}"#)
        .unwrap();

    let script = "import('./install.js').then((it) => it.installDependencies(process.argv[1]))";
    let mut node = Command::new("node");
    node.args(["-e", script]).arg(project).current_dir(root().join("guests/javascript/build"));
    assert!(node.status().unwrap().success());
    assert!(project.join("node_modules/prices/package.json").exists());
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_webhook_example_signs_what_it_sends() {
    let server = Server::start();
    let url = format!("http://127.0.0.1:{}/webhook", server.ports[0]);
    let body = json!({ "url": url, "event": { "city": "Köln" } }).to_string();
    for (key, outcome) in [("webhook-key", Outcome::Ack), ("wrong-key", Outcome::Defer(None))] {
        assert_eq!(server.probe(key).await.call("webhook", &body).await.result, Ok(outcome));
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn typical_mistakes_have_a_text_and_a_place() {
    let probe = Probe::of("javascript").await;
    for (id, text) in [
        ("records", "TypeError: cannot read property 'Symbol.iterator' of undefined"),
        ("destructuring", "TypeError: Cannot convert undefined or null to object"),
        ("unawaited", "RangeError: lost"),
        ("delay", "TypeError: defer() takes a number of milliseconds, 0 or more"),
    ] {
        let fault = probe.fault(id, "{}").await;
        assert_eq!(fault.detail, format!("{text} {}", probe.place(id)));
        assert!(fault.backtrace[0].contains("probe.js:"), "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_body_converts_to_text_like_a_buffer() {
    let probe = Probe::of("javascript").await;
    assert_eq!(description(&probe.call("parse", r#"{"city": "Köln"}"#).await), "Köln");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_handler_without_an_answer_fails() {
    let probe = Probe::of("javascript").await;
    for (id, text) in [("nothing", "must return ack()"), ("stuck", "nothing will resolve")] {
        let fault = probe.fault(id, "").await;
        assert!(fault.detail.contains(text), "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_console_shows_what_objects_contain() {
    let probe = Probe::of("javascript").await;
    let printed = probe.fault("format", "").await.last_logs;
    assert_eq!(printed, ["Info: order 7: { id: 'A', items: [ 1, Set [ 2 ] ], order: … }"]);
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn chinese_text_needs_a_few_times_its_size() {
    // For a single size, the factor depends on which holes the snapshot's heap happens to have.
    let (mut growth, mut bytes) = (0, 0);
    for length in [150_000, 175_000, 200_000] {
        let probe = Probe::of("javascript").await;
        let baseline = probe.call("json", "1").await.usage.memory_peak;
        let body = format!("\"{}\"", "漢".repeat(length));
        let report = probe.call("json", &body).await;
        assert_eq!(description(&report), (length + 2).to_string());
        growth += report.usage.memory_peak - baseline;
        bytes += body.len() as u64;
    }
    assert!(growth < 6 * bytes, "{growth} for {bytes}");
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_lack_of_memory_does_not_make_json_invalid() {
    let probe = Probe::of("javascript").await;
    let fault = probe.fault("memory", &format!("[{}]", ["{}"; 900].join(","))).await;
    assert_eq!(fault.kind, FaultKind::Memory, "{fault:?}");
}

/// Async functions leave reference cycles behind, which only the garbage collector frees.
#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_async_handler_frees_its_messages() {
    let probe = Probe::of("javascript").await;
    let body = "x".repeat(1_000_000);
    for _ in 0..100 {
        assert_eq!(description(&probe.call("size", &body).await), "1000000");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_s3_example_acknowledges_notifications_and_the_test_event() {
    let log = common::log();
    let probe = Probe::of("javascript").await;
    let notification = r#"{"Records": [{"eventName": "ObjectCreated:Put",
        "s3": {"bucket": {"name": "photos"}, "object": {"key": "a+b%2B.jpg"}}}]}"#;
    for body in [notification, r#"{"Service": "Amazon S3", "Event": "s3:TestEvent"}"#] {
        assert_eq!(probe.call("s3", body).await.result, Ok(Outcome::Ack));
    }
    assert_eq!(log.lines_with("s3://photos/a b+.jpg").len(), 1);
    assert_eq!(description(&probe.call("s3", "{}").await), "the body isn't an S3 notification");
}

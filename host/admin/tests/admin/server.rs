//! Tests the status endpoints, and how the listener treats slow and invalid requests.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use pumphouse_admin::{CONNECTION_TIMEOUT, Readiness, SHUTDOWN_TIMEOUT};
use pumphouse_contract::activity::{Activity, RecentError};
use pumphouse_contract::outcome::Counts;
use pumphouse_contract::ports::{BindingStatus, Condition, SubscriptionStatus};
use pumphouse_contract::{FaultKind, Timestamp};
use pumphouse_store::tokens::{self, Role, Token};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::{Admin, Response, head};

/// Runs `future` with Tokio's clock stopped, which proves that it finishes without waiting for any
/// timeout. Fails after a real minute.
async fn with_stopped_clock<T>(future: impl Future<Output = T>) -> T {
    // Tokio advances a paused clock whenever it is idle, but not while a blocking task runs. So
    // keep one running.
    let (_running, finished) = std::sync::mpsc::channel::<()>();
    let guard = tokio::task::spawn_blocking(move || finished.recv_timeout(Duration::from_secs(60)));

    tokio::time::pause();
    let output = tokio::select! {
        output = future => Some(output),
        _ = guard => None,
    };
    tokio::time::resume();
    assert!(output.is_some(), "it waits for a timer");
    output.unwrap()
}

fn subscription(name: &str, condition: Condition, problem: Option<&str>) -> SubscriptionStatus {
    let error =
        RecentError { kind: FaultKind::Trap, detail: "boom".into(), times: 3, at: Timestamp(0) };
    let activity = Activity {
        counts: Counts { handled: 7, deferred: 6, failed: 5, rejected: 4 },
        last_error: Some(error),
        failed_requests: Vec::new(),
    };
    SubscriptionStatus {
        name: name.into(),
        condition,
        problem: problem.map(Into::into),
        in_flight: 2,
        oldest_in_progress: Some(Duration::from_millis(1500)),
        handler: "t0000/a".into(),
        bindings: vec![BindingStatus { handler: "t0000/a".into(), activity: activity.clone() }],
        activity,
        ..SubscriptionStatus::default()
    }
}

#[tokio::test]
async fn a_host_is_alive_even_if_a_subscription_waits() {
    let admin = Admin::start().await;
    *admin.host.subscriptions.lock().unwrap() =
        vec![subscription("orders", Condition::Waiting, Some("no broker"))];
    let response = admin.get("/healthz").await;
    assert_eq!((response.status, response.json()), (200, json!({ "status": "alive" })));
}

#[tokio::test]
async fn readiness_is_one_word_and_ignores_what_tenants_break() {
    let admin = Admin::with_tenants(1).await;
    *admin.host.subscriptions.lock().unwrap() =
        vec![subscription("orders", Condition::Waiting, Some("queue deleted"))];
    *admin.host.rejected.lock().unwrap() = Some("line 3: unknown key".into());

    for (not_ready, status, word) in [
        (None, 200, "ready"),
        (Some(Readiness::Starting), 503, "starting"),
        (Some(Readiness::Stopping), 503, "stopping"),
        (Some(Readiness::StoreFailed), 503, "store-failed"),
        (Some(Readiness::EmbeddedBrokerFailed), 503, "embedded-broker-failed"),
    ] {
        *admin.host.not_ready.lock().unwrap() = not_ready;
        assert_eq!(admin.get_json("/readyz").await, (status, json!({ "status": word })));
    }
}

#[tokio::test]
async fn the_committed_description_is_the_one_that_is_served() {
    let (_, served) = Admin::start().await.get_json("/openapi.json").await;
    let committed: serde_json::Value =
        include_str!("../../../../docs/openapi.json").parse().unwrap();
    assert!(served == committed, "run the end-to-end test d_8 with PUMPHOUSE_WRITE_OPENAPI=1");
}

#[tokio::test]
async fn every_operation_needs_the_token_except_the_health_checks_and_signing_in() {
    let admin = Admin::start().await;
    let (_, api) = admin.get_json("/openapi.json").await;

    let mut public = Vec::new();
    for (path, operations) in api["paths"].as_object().unwrap() {
        for method in operations.as_object().unwrap().keys() {
            let (method, path) = (method.to_uppercase(), path.replace(['{', '}'], ""));
            let request = format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\n\r\n");
            if admin.send(request.as_bytes()).await.status != 401 {
                public.push(path);
            }
        }
    }
    public.sort();
    assert_eq!(public, ["/healthz", "/readyz", "/v1/sign-in"]);
}

#[tokio::test]
async fn the_status_says_why_the_configuration_was_rejected() {
    let admin = Admin::start().await;
    assert_eq!(admin.get("/status").await.json()["configuration_problem"], Value::Null);
    *admin.host.rejected.lock().unwrap() = Some("line 3: unknown key".into());
    let response = admin.get("/status").await;
    assert_eq!(response.json()["configuration_problem"], "line 3: unknown key");
}

#[tokio::test]
async fn the_status_lists_subscriptions_and_handlers() {
    let admin = Admin::with_tenants(1).await;
    *admin.host.subscriptions.lock().unwrap() =
        vec![subscription("orders", Condition::Waiting, Some("broker unavailable"))];
    let response = admin.get("/status?waiting=true").await;
    assert_eq!(response.status, 200);
    let error =
        json!({ "fault": "trap", "detail": "boom", "times": 3, "at": "1970-01-01T00:00:00.000Z" });
    let expected = json!({
        "version": "1.2.3",
        "configuration_problem": null,
        "subscriptions": [{
            "name": "orders",
            "healthy": false,
            "condition": "waiting",
            "problem": "broker unavailable",
            "in_flight": 2,
            "concurrency": 8,
            "concurrency_limited_by": "host.max_instances",
            "oldest_in_progress_seconds": 1.5,
            "handler": "t0000/a",
            "messages_per_second": 0.1,
            "handled": 7, "deferred": 6, "failed": 5, "rejected": 4, "waiting": 10,
            "handlers": [{ "handler": "t0000/a", "handled": 7, "deferred": 6, "failed": 5, "rejected": 4 }],
            "unmatched": 0,
        }],
        "workers": { "warnings": [], "failures": [], "shortages": [] },
        "unread_queues": [{ "name": "old", "waiting": 3, "is_destination": false }],
        "handlers": [
            { "name": "t0000/a", "last_error": error, "digest": "0123abcd", "component": "orders.wasm", "problem": null },
            { "name": "t0000/b", "last_error": null, "digest": "0123abcd", "component": "orders.wasm", "problem": "not a component" },
            { "name": "t0000/c", "last_error": null, "digest": "0123abcd", "component": "orders.wasm", "problem": null },
        ],
    });
    assert_eq!(response.json(), expected);
    assert!(response.head.contains("cache-control: no-store"), "{}", response.head);
}

#[tokio::test]
async fn each_scrape_returns_fresh_and_complete_metrics() {
    let scrapes = Arc::new(Mutex::new(0));
    let counter = Arc::clone(&scrapes);
    let admin = Admin::with_metrics(Arc::new(move || {
        let mut scrapes = counter.lock().unwrap();
        *scrapes += 1;
        format!("x_total {scrapes}\n{}# EOF\n", "# a long line of nothing\n".repeat(100_000))
    }))
    .await;
    for n in 1..=2 {
        let response = admin.get("/metrics").await;
        assert_eq!(response.status, 200);
        let media_type = "content-type: application/openmetrics-text; version=1.0.0; charset=utf-8";
        assert!(response.head.contains(media_type), "{}", response.head);
        assert!(
            response.body.starts_with(&format!("x_total {n}\n"))
                && response.body.ends_with("# EOF\n")
        );
    }
}

#[tokio::test]
async fn unknown_paths_and_methods_get_a_json_error() {
    let admin = Admin::start().await;
    for path in ["/ui", "/healthz/", "/Metrics", "/status/../x", "/%00"] {
        let response = admin.get(path).await;
        assert_eq!(response.status, 404, "{path}");
        assert!(response.json()["detail"].as_str().unwrap().contains("/openapi.json"), "{path}");
    }
    for path in ["/healthz", "/readyz", "/status", "/metrics", "/v1/tenants", "/v1/handlers"] {
        for method in ["POST", "DELETE", "PUT", "BREW"] {
            let response = admin.request(method, path).await;
            assert_eq!(response.status, 405, "{method} {path}");
            assert!(response.json()["detail"].is_string());
            assert!(response.head.contains("allow: get,head"), "{}", response.head);
        }
    }
}

#[tokio::test]
async fn malformed_and_oversized_requests_are_refused() {
    let admin = Admin::start().await;
    assert_eq!(admin.send(b"no request at all\r\n\r\n").await.status, 400);
    let long =
        format!("GET /healthz HTTP/1.1\r\nhost: localhost\r\nx: {}\r\n\r\n", "y".repeat(64 * 1024));
    let mut stream = admin.connect().await;
    // The server may respond and close the connection before everything is sent.
    let _ = stream.write_all(long.as_bytes()).await;
    let mut bytes = Vec::new();
    let _ = stream.read_to_end(&mut bytes).await;
    assert!(!bytes.starts_with(b"HTTP/1.1 200"), "{}", String::from_utf8_lossy(&bytes));
    assert_eq!(admin.get("/healthz").await.status, 200);
}

/// The body isn't read, whatever its declared size.
#[tokio::test]
async fn a_request_is_refused_without_waiting_for_its_body() {
    let admin = Admin::start().await;
    let head = head("POST", "/status") + "content-length: 99999999999\r\n\r\n";
    assert_eq!(with_stopped_clock(admin.send(head.as_bytes())).await.status, 405);
}

/// Opens more connections than the listener allows. Each sends only part of a request, or doesn't
/// read its response.
#[tokio::test]
async fn slow_clients_do_not_delay_health_checks() {
    let admin = Admin::with_metrics(Arc::new(|| "x".repeat(8 << 20))).await;
    for request in [
        "",
        "GET /healthz HTTP/1.1\r\nx",
        &(head("POST", "/v1/queues/orders/messages") + "content-length: 99\r\n\r\n{"),
        "POST /v1/sign-in HTTP/1.1\r\ncontent-type: application/json\r\ncontent-length: 99\r\n\r\n{",
        &(head("GET", "/metrics") + "\r\n"),
    ] {
        with_stopped_clock(async {
            let mut slow = Vec::new();
            for _ in 0..600 {
                let mut stream = admin.connect().await;
                stream.write_all(request.as_bytes()).await.unwrap();
                slow.push(stream);
            }
            // In the last case, the slow clients never read their large responses. Those use up the
            // memory that the listener allows for the operator's token, so another request for
            // `/metrics` would be refused. Ask for the small `/status` instead.
            let other = if request.starts_with("GET /metrics") { "/status" } else { "/metrics" };
            for path in ["/healthz", "/readyz", other] {
                assert_eq!(admin.get(path).await.status, 200, "{path} during {request:?}");
            }
        })
        .await;
    }
}

#[tokio::test]
async fn large_requests_and_responses_are_refused_until_the_earlier_ones_are_read() {
    let admin = Admin::with_metrics(Arc::new(|| "x".repeat(30 << 20))).await;
    let upload = head("POST", "/v1/queues/orders/messages")
        + "content-type: application/json\r\ncontent-length: 5000000\r\n\r\n";

    with_stopped_clock(async {
        let mut slow = admin.connect().await;
        slow.write_all((head("GET", "/metrics") + "\r\n").as_bytes()).await.unwrap();
        slow.read_u8().await.unwrap();

        for refused in [admin.get("/metrics").await, admin.send(upload.as_bytes()).await] {
            assert_eq!((refused.status, refused.header("retry-after")), (429, Some("1")));
        }
        assert_eq!(admin.get("/status").await.status, 200);

        slow.read_to_end(&mut Vec::new()).await.unwrap();
        assert_eq!(admin.get("/metrics").await.status, 200);
    })
    .await;
}

#[tokio::test]
async fn a_flood_of_wrong_tokens_neither_ends_nor_delays_the_requests_of_others() {
    let admin = Admin::start().await;
    let (name, hash) = ("acme/ci".to_owned(), tokens::hash("ph_right"));
    *admin.host.token.lock().unwrap() =
        Some(Token { name, role: Role::Read, hash, created_at: Timestamp(0), expires_at: None });
    let with_token =
        |token| format!("GET /v1/tenants HTTP/1.1\r\nauthorization: Bearer {token}\r\n\r\n");

    with_stopped_clock(async {
        assert_eq!(admin.send(with_token("ph_right").as_bytes()).await.status, 200);
        // Let the host's cache of tokens age, so that an unknown token makes the host ask the store
        // again. The fake store answers only once, so the requests with unknown tokens pile up.
        tokio::time::advance(Duration::from_millis(100)).await;

        let mut open = admin.connect().await;
        let request = head("POST", "/v1/queues/orders/messages")
            + "content-type: application/json\r\ncontent-length: 1\r\nexpect: 100-continue\r\n\r\n";
        open.write_all(request.as_bytes()).await.unwrap();
        // Read `HTTP/1.1 100 Continue`. The operator's request now waits for its body.
        open.read_exact(&mut [0; 25]).await.unwrap();

        let mut flood = JoinSet::new();
        for _ in 0..200 {
            let mut stream = admin.connect().await;
            stream.write_all(with_token("ph_wrong").as_bytes()).await.unwrap();
            flood.spawn(async move { stream.read_u8().await });
        }
        // The flood exceeds the limit of concurrent requests, so the server closes one of its
        // connections.
        assert!(flood.join_next().await.unwrap().unwrap().is_err(), "the stage wasn't full");

        assert_eq!(admin.send(with_token("ph_right").as_bytes()).await.status, 200);
        // The operator's request has survived. Its body isn't JSON, so the answer is 400.
        open.write_all(b"x").await.unwrap();
        assert_eq!(Response::read(&mut open).await.status, 400);
    })
    .await;
}

#[tokio::test]
async fn a_client_that_does_not_read_is_cut_off() {
    let admin = Admin::with_metrics(Arc::new(|| "x".repeat(64 * 1024 * 1024))).await;
    let mut stream = admin.connect().await;
    stream.write_all((head("GET", "/metrics") + "\r\n").as_bytes()).await.unwrap();
    with_stopped_clock(stream.read_u8()).await.unwrap();

    tokio::time::pause();
    tokio::time::sleep(CONNECTION_TIMEOUT + Duration::from_secs(1)).await;
    tokio::time::resume();

    let mut bytes = Vec::new();
    let read = stream.read_to_end(&mut bytes).await;
    assert!(read.is_err() || bytes.len() < 64 * 1024 * 1024, "{} bytes", bytes.len());
}

#[tokio::test]
async fn an_unfinished_request_delays_the_shutdown_only_until_the_timeout() {
    let admin = Admin::start().await;
    let address = admin.address;
    let idle = admin.connect().await;
    let mut unfinished = admin.connect().await;
    unfinished.write_all(b"GET /healthz HTTP/1.1\r\nx").await.unwrap();
    // The server accepts connections in order, so it has accepted both when it answers this one.
    assert_eq!(admin.get("/healthz").await.status, 200);

    tokio::time::pause();
    let start = tokio::time::Instant::now();
    admin.stop().await;
    assert!(
        start.elapsed() < SHUTDOWN_TIMEOUT + Duration::from_millis(10),
        "{:?}",
        start.elapsed()
    );

    TcpStream::connect(address).await.unwrap_err();
    drop(idle);
}

#[tokio::test]
async fn an_idle_connection_does_not_delay_the_shutdown() {
    let admin = Admin::start().await;
    let idle = admin.connect().await;
    assert_eq!(admin.get("/healthz").await.status, 200);
    with_stopped_clock(admin.stop()).await;
    drop(idle);
}

#[tokio::test]
async fn a_panic_affects_only_its_request() {
    let admin = Admin::with_metrics(Arc::new(|| panic!("metrics are broken"))).await;
    let mut stream = admin.connect().await;
    stream.write_all((head("GET", "/metrics") + "\r\n").as_bytes()).await.unwrap();
    let mut bytes = Vec::new();
    let _ = stream.read_to_end(&mut bytes).await;
    assert!(bytes.is_empty(), "{}", String::from_utf8_lossy(&bytes));
    assert_eq!(admin.get("/healthz").await.status, 200);
}

//! Tests `pumphouse:requests`, the interface for outgoing HTTP that our runtimes for JavaScript,
//! Python and Go use. The checks that it shares with `wasi:http` are tested in `http.rs`.
//!
//! Each message lists steps for the test handler in `guests/testing/requests`, such as `start` to
//! send a request and `finish` to get its response.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_sandbox::{HandlerSpec, InstancePolicy, LoadedHandler};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Notify;

use crate::common::{self, fault, guest};
use crate::http::{self, echo_server, grant, raw_server, rule, server};

const UNFINISHED: &str = "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nok";

fn spec(server: SocketAddr) -> HandlerSpec {
    let mut spec = HandlerSpec::new(format!("test/requests-{}", server.port()), guest("requests"));
    spec.grants.http = Some(grant(vec![rule("127.0.0.1", server.port())]));
    spec.instances = Some(InstancePolicy::Reused);
    spec
}

async fn load(server: SocketAddr) -> Arc<LoadedHandler> {
    common::shared().load(spec(server)).await.unwrap()
}

/// The step that starts a request to the server, unless `request` has another `url`.
fn start(server: SocketAddr, mut request: Value) -> Value {
    request.as_object_mut().unwrap().entry("url").or_insert(format!("http://{server}/").into());
    json!({ "start": request })
}

fn get(server: SocketAddr) -> Value {
    start(server, json!({}))
}

async fn run(handler: &LoadedHandler, steps: Value) -> String {
    http::run(handler, &steps.to_string()).await
}

/// Starts a server that sends `answer`, and keeps the connection open.
async fn open_server(answer: String) -> SocketAddr {
    raw_server(move |mut stream, _| {
        let answer = answer.clone();
        async move {
            let _ = stream.write_all(answer.as_bytes()).await;
            while stream.read_u8().await.is_ok() {}
        }
    })
    .await
}

#[tokio::test]
async fn a_request_arrives_with_its_length_and_without_connection_headers() {
    let server = echo_server().await;
    let handler = load(server).await;
    let dropped = "Host:evil\nte:trailers\nexpect:100-continue\ntransfer-encoding:chunked\n";
    for (request, echo) in [
        (json!({ "headers": format!("{dropped}A:1\na:2\n") }), "GET / 0 bytes; a=1 a=2"),
        (json!({ "method": "POST" }), "POST / 0 bytes; content-length=0"),
        (json!({ "text": "é" }), "GET / 2 bytes; content-length=2"),
        (json!({ "bytes": 65_536 }), "GET / 65536 bytes; content-length=65536"),
    ] {
        let answer = run(&handler, json!([start(server, request), "finish"])).await;
        assert!(answer.ends_with(&format!("{echo} host={server}")), "{answer}");
    }

    let too_large = json!([start(server, json!({ "bytes": 65_537 }))]);
    let detail = fault(&handler, &too_large.to_string()).await.detail;
    assert!(detail.contains("larger than 64KiB"), "{detail}");
}

#[tokio::test]
async fn a_refused_request_is_not_sent() {
    let (server, requests) = server(b"HTTP/1.1 204 No Content\r\n\r\n").await;
    let handler = load(server).await;
    for (request, error) in [
        (json!({ "method": "PUT" }), "HttpRequestDenied"),
        (json!({ "method": "GET /" }), "HttpRequestMethodInvalid"),
        (json!({ "method": "A".repeat(2_000) }), "HttpRequestMethodInvalid"),
        (json!({ "url": format!("http://user@{server}/") }), "HttpRequestUriInvalid"),
        (json!({ "url": format!("http://{}/", "a".repeat(2_000)) }), "HttpRequestUriInvalid"),
        (json!({ "headers": "content-length:0\n", "text": "x" }), "HttpRequestBodySize"),
        (json!({ "headers": "content-length:0\ncontent-length:1\n" }), "HttpRequestBodySize"),
        (json!({ "headers": "a b:1\n" }), "invalid header name"),
        (json!({ "headers": "a:1\r\n" }), "control character"),
        (json!({ "headers": "a:\u{10a}\n" }), "Latin-1"),
        (json!({ "headers": "Proxy-Authorization:x\n" }), "remove it"),
        (json!({ "headers": format!("a:{}\n", "x".repeat(33_000)) }), "larger than 32KiB"),
        (json!({ "headers": "a:\n".repeat(1_025) }), "more than 1024 headers"),
    ] {
        let answer = run(&handler, json!([start(server, request), "wait", "finish"])).await;
        assert!(answer.contains(error), "{error} in {answer}");
    }
    assert_eq!(requests.lock().unwrap().len(), 0);
}

#[tokio::test]
async fn a_chunked_response_that_has_arrived_needs_no_stream() {
    let head = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\nA: 1\r\n\r\n";
    for (chunks, body) in [(1, "x"), (3, "xxx"), (1_000, "1000 bytes")] {
        let server = open_server(format!("{head}{}0\r\n\r\n", "1\r\nx\r\n".repeat(chunks))).await;
        let handler = load(server).await;
        assert_eq!(run(&handler, json!([get(server), "finish"])).await, format!("200 a:1 {body}"));
    }
}

#[tokio::test]
async fn a_response_of_more_than_64_kib_continues_in_a_stream() {
    for length in [65_537, 1_000_000] {
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n");
        let server = open_server(head + &"x".repeat(length)).await;
        let handler = load(server).await;
        let answer = run(&handler, json!([get(server), "finish", "read"])).await;
        assert!(answer.ends_with(&format!("... | {length} bytes")), "{answer}");
    }
}

#[tokio::test]
async fn a_slow_or_broken_response_is_an_error() {
    let silent = open_server(String::new()).await;
    let handler = load(silent).await;
    let steps = json!([start(silent, json!({ "first_byte_timeout": 50 })), "finish"]);
    assert!(run(&handler, steps).await.contains("ConnectionReadTimeout"));

    let (closing, _) = server(UNFINISHED.as_bytes()).await;
    let handler = load(closing).await;
    let answer = run(&handler, json!([get(closing), "finish", "read"])).await;
    assert!(answer.contains("ok... | ") && answer.contains("HttpResponseIncomplete"), "{answer}");
}

#[tokio::test]
async fn the_first_byte_timeout_does_not_limit_the_body() {
    let server = raw_server(|mut stream, _| async move {
        let _ = stream.write_all(UNFINISHED.as_bytes()).await;
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        let _ = stream.write_all(b" so far").await;
    })
    .await;

    let handler = load(server).await;
    let steps = json!([start(server, json!({ "first_byte_timeout": 1_000 })), "finish", "read"]);
    let answer = run(&handler, steps).await;
    assert!(answer.ends_with("| 9 bytes"), "{answer}");
}

#[tokio::test]
async fn dropping_a_pollable_or_a_stream_closes_the_connection() {
    // Answers a POST only after the connection of a GET has closed.
    let closed = Arc::new(Notify::new());
    let server = raw_server(move |mut stream, head| {
        let closed = closed.clone();
        async move {
            if head.starts_with("POST") {
                closed.notified().await;
                let _ = stream.write_all(b"HTTP/1.1 204 OK\r\nconnection: close\r\n\r\n").await;
            } else {
                let _ = stream.write_all(UNFINISHED.as_bytes()).await;
                let _ = stream.read_u8().await;
                closed.notify_one();
            }
        }
    })
    .await;

    let handler = load(server).await;
    let post = start(server, json!({ "method": "POST" }));
    for step in ["wait", "finish"] {
        let answer = run(&handler, json!([get(server), step, "drop", post, "finish"])).await;
        assert!(answer.contains("204"), "{answer}");
    }
}

#[tokio::test]
async fn handles_from_an_earlier_call_report_errors() {
    let server = open_server(UNFINISHED.to_owned()).await;
    let silent = open_server(String::new()).await;
    let mut spec = spec(server);
    spec.grants.http.as_mut().unwrap().rules.push(rule("127.0.0.1", silent.port()));
    let sandbox = common::small();
    let handler = sandbox.load(spec).await.unwrap();

    run(&handler, json!([get(silent), get(server), "finish"])).await;
    let answer = run(&handler, json!(["wait", "finish", "read"])).await;
    assert!(answer.contains("ConnectionTerminated"), "{answer}");
    assert!(answer.contains("HttpResponseIncomplete"), "{answer}");
}

#[tokio::test]
async fn finished_failed_and_dropped_requests_leave_no_handles_or_memory() {
    let server = echo_server().await;
    let sandbox = common::small();
    let handler = sandbox.load(spec(server)).await.unwrap();
    let post = start(server, json!({ "method": "POST", "bytes": 10_000 }));
    let invalid = start(server, json!({ "method": "" }));
    let steps = json!([post, "finish", invalid, "finish", post, "wait", post, "drop"]);

    for _ in 0..30 {
        run(&handler, json!([{ "repeat": [20, steps] }])).await;
        assert_eq!(sandbox.tenants()[0].usage.instances, 1, "the instance seems to leak");
    }
}

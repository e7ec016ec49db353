//! Tests `pumphouse:handler/http`, the simple interface for outgoing HTTP. The checks that it
//! shares with `wasi:http` are tested in `http.rs`.

use pumphouse_sandbox::HttpRule;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use crate::common::{self, fault};
use crate::http::{echo_server, grant, load, raw_server, rule, run, server, spec};

/// Returns a message that makes the test handler `fetch` this request. It goes to a local port,
/// unless `request` has another `authority`.
fn plan(port: u16, mut request: Value) -> String {
    let fields = request.as_object_mut().unwrap();
    fields.entry("authority").or_insert(format!("127.0.0.1:{port}").into());
    json!({ "fetch": true, "requests": [request] }).to_string()
}

#[tokio::test]
async fn a_request_arrives_with_its_true_length_and_the_response_comes_back() {
    let port = echo_server().await.port();
    let handler = load("fetch", grant(vec![rule("127.0.0.1", port)])).await;
    let headers = [["X-Test", "yes"], ["Content-Length", "1"]];
    for body in [0, 1_000_000] {
        let request = json!({ "method": "post", "path": "?q=1", "headers": headers, "body": body });
        let echo = format!(
            "POST /?q=1 {body} bytes; content-length={body} host=127.0.0.1:{port} x-test=yes"
        );
        assert_eq!(
            run(&handler, &plan(port, request)).await,
            format!("200 text/plain; charset=utf-8 {echo}")
        );
    }
}

#[tokio::test]
async fn a_refused_request_is_not_sent_and_its_error_says_what_to_change() {
    let (server, requests) = server(b"HTTP/1.1 404 Not Found\r\ncontent-length: 2\r\n\r\nno").await;
    let port = server.port();
    let public = HttpRule { private: false, ..rule("localhost", port) };
    let handler = load("fetch-refused", grant(vec![rule("127.0.0.1", port), public])).await;
    for (request, advice) in [
        (
            json!({ "authority": "[::1]:81", "method": "PUT" }),
            r#"add `{ host = "http://[::1]:81", methods = ["PUT"], private = true }` to `grants.http`"#,
        ),
        (json!({ "method": "PUT" }), r#"set `methods = ["GET", "POST", "PUT"]`"#),
        (json!({ "authority": format!("localhost:{port}") }), "add `private = true`"),
        (json!({ "method": "CONNECT" }), "never allowed"),
        (json!({ "method": "GET /" }), "invalid method"),
        (json!({ "path": "/a b" }), "invalid URL"),
        (json!({ "authority": format!("user@{server}") }), "invalid URL"),
        (json!({ "headers": [["Transfer-Encoding", "chunked"]] }), "can't set the header"),
        (json!({ "headers": [["a", "1\r\nhost: evil"]] }), "line break"),
        (json!({ "headers": [["a", "x".repeat(33_000)]] }), "larger than 32KiB"),
        (json!({ "method": "POST", "body": 1 << 20 }), "too large for `fetch`"),
    ] {
        let detail = fault(&handler, &plan(port, request)).await.detail;
        assert!(detail.contains(advice), "{advice} in {detail}");
    }
    assert_eq!(requests.lock().unwrap().len(), 0);
    assert_eq!(run(&handler, &plan(port, json!({}))).await, "404 - no");
}

/// `fetch` collects the whole body in the host's memory, so it must stop somewhere.
#[tokio::test]
async fn an_endless_response_ends_at_the_memory_limit() {
    let endless = raw_server(async |mut stream: TcpStream, _| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await;
        while stream.write_all(&[b'x'; 8192]).await.is_ok() {}
    });
    let port = endless.await.port();
    let mut spec = spec("fetch-endless", grant(vec![rule("127.0.0.1", port)]));
    spec.limits.memory = 4 << 20;
    let handler = common::shared().load(spec).await.unwrap();
    let detail = fault(&handler, &plan(port, json!({}))).await.detail;
    assert!(detail.contains("`limits.memory`"), "{detail}");
}

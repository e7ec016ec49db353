//! Tests outgoing HTTP through `wasi:http`, with local servers.
//!
//! The test handler is in `guests/testing/http`. Its message is a *plan*: JSON that lists the
//! requests to send. It reports their results as the description of a rejection.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use axum::http::HeaderMap;
use axum::response::Redirect;
use axum::routing::any;
use pumphouse_contract::concurrency::Trouble;
use pumphouse_contract::ports::{Handler, Invocation};
use pumphouse_contract::{CallReport, FaultKind, Message};
use pumphouse_sandbox::{
    Grants, HandlerSpec, HttpGrant, HttpHost, HttpRule, HttpScheme, InstancePolicy, Limits,
    LoadedHandler, SecretText,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::common::{self, call, description, guest, invocation};

const PARENT: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

/// Allows a local server.
pub(crate) fn rule(host: &str, port: u16) -> HttpRule {
    HttpRule {
        scheme: HttpScheme::Http,
        port,
        methods: vec!["GET".into(), "POST".into()],
        private: true,
        ..HttpRule::new(HttpHost::parse(host).unwrap())
    }
}

pub(crate) fn grant(rules: Vec<HttpRule>) -> HttpGrant {
    HttpGrant { rules }
}

pub(crate) fn spec(name: &str, grant: HttpGrant) -> HandlerSpec {
    HandlerSpec {
        grants: Grants { http: Some(grant), ..Grants::default() },
        ..HandlerSpec::new(format!("test/{name}"), guest("http"))
    }
}

pub(crate) async fn load(name: &str, grant: HttpGrant) -> Arc<LoadedHandler> {
    common::shared().load(spec(name, grant)).await.unwrap()
}

/// Returns a plan with one request. `options` has further JSON fields, each preceded by a comma.
fn plan(authority: &str, options: &str) -> String {
    format!(r#"{{"requests":[{{"authority":"{authority}"{options}}}]}}"#)
}

/// Sends the requests of a plan and returns the guest's report.
pub(crate) async fn run(handler: &LoadedHandler, plan: &str) -> String {
    description(&call(handler, plan).await).to_owned()
}

/// Starts a server that always returns `answer`. Also returns the received requests, in order.
pub(crate) async fn server(answer: &'static [u8]) -> (SocketAddr, Arc<Mutex<Vec<String>>>) {
    let requests: Arc<Mutex<Vec<String>>> = Arc::default();
    let recorded = requests.clone();
    let address = raw_server(move |mut stream, head| {
        recorded.lock().unwrap().push(head);
        async move {
            let _ = stream.write_all(answer).await;
        }
    })
    .await;
    (address, requests)
}

/// Starts a server that calls `answer` for each connection, after reading a request's headers.
pub(crate) async fn raw_server<F, T>(answer: F) -> SocketAddr
where
    F: Fn(TcpStream, String) -> T + Send + Sync + 'static,
    T: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let answer = Arc::new(answer);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let answer = answer.clone();
            tokio::spawn(async move {
                let head = read_head(&mut stream).await;
                answer(stream, head).await;
            });
        }
    });
    address
}

async fn read_head(stream: &mut TcpStream) -> String {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        match stream.read_u8().await {
            Ok(byte) => head.push(byte),
            Err(_) => break,
        }
    }
    String::from_utf8_lossy(&head).into_owned()
}

/// Starts an HTTP server that describes each request in its response.
pub(crate) async fn echo_server() -> SocketAddr {
    let app = Router::new().fallback(any(async |headers: HeaderMap, request: Request| {
        let (method, uri) = (request.method().clone(), request.uri().clone());
        let body = axum::body::to_bytes(request.into_body(), 128 << 20).await.unwrap();
        let mut names: Vec<String> = headers
            .iter()
            .map(|(name, value)| format!("{name}={}", value.to_str().unwrap_or("?")))
            .collect();
        names.sort();
        format!("{method} {uri} {} bytes; {}", body.len(), names.join(" "))
    }));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, app).await });
    address
}

#[tokio::test]
async fn an_allowed_request_arrives() {
    let server = echo_server().await;
    let handler = load("http-allowed", grant(vec![rule("127.0.0.1", server.port())])).await;
    let options = r#","path":"/v1?q=1","headers":[["x-test","yes"]],"method":"POST","body":5"#;
    let report = call(&handler, &plan(&server.to_string(), options)).await;
    let answer = description(&report);
    assert!(answer.contains(r#""status":200"#), "{answer}");
    assert!(answer.contains("POST /v1?q=1 5 bytes"), "{answer}");
    assert!(answer.contains(&format!("host={server}")), "{answer}");
    assert!(answer.contains("x-test=yes"), "{answer}");
    assert!(report.usage.bytes_out > 5 && report.usage.bytes_in > 50, "{:?}", report.usage);
}

/// Each part of a rule must match, and a refused request must not reach the server.
#[tokio::test]
async fn another_host_method_scheme_or_port_is_refused() {
    let (server, requests) = server(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    let port = server.port();
    let handler = load("http-refused", grant(vec![rule("localhost", port)])).await;
    for (authority, options) in [
        (format!("127.0.0.1:{port}"), ""),
        (format!("localhost:{port}"), r#","method":"PUT""#),
        (format!("localhost:{port}"), r#","method":"CONNECT""#),
        (format!("localhost:{port}"), r#","scheme":"https""#),
        (format!("localhost:{}", port ^ 1), ""),
        ("localhost".to_owned(), ""),
        (format!("evil.localhost:{port}"), ""),
    ] {
        let answer = run(&handler, &plan(&authority, options)).await;
        assert!(answer.contains("HttpRequestDenied"), "{authority} {options}: {answer}");
    }
    let hidden = run(&handler, &plan(&format!("localhost@127.0.0.1:{port}"), "")).await;
    assert!(hidden.contains("HttpRequestUriInvalid"), "{hidden}");
    assert_eq!(requests.lock().unwrap().len(), 0);
    let allowed = run(&handler, &plan(&format!("localhost:{port}"), "")).await;
    assert!(allowed.contains(r#""status":200"#), "{allowed}");
}

/// A private address needs an explicit permission, whatever its notation and whether or not it
/// comes from DNS.
#[tokio::test]
async fn a_private_address_is_refused_unless_it_is_granted() {
    let (server, requests) = server(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    let port = server.port();
    let public = |host: &str| HttpRule { private: false, ..rule(host, port) };
    let hosts =
        ["127.0.0.1", "localhost", "::1", "::ffff:127.0.0.1", "169.254.169.254", "10.0.0.1"];
    let handler = load("http-private", grant(hosts.map(public).to_vec())).await;
    for host in hosts {
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let answer = run(&handler, &plan(&format!("{host}:{port}"), "")).await;
        assert!(answer.contains("DestinationIpProhibited"), "{host}: {answer}");
    }
    assert_eq!(requests.lock().unwrap().len(), 0);
    let granted = load("http-granted", grant(vec![rule("localhost", port)])).await;
    let answer = run(&granted, &plan(&format!("localhost:{port}"), "")).await;
    assert!(answer.contains(r#""status":200"#), "{answer}");
}

/// The guest must follow redirects itself, and the host checks its next request like the first.
#[tokio::test]
async fn a_redirect_is_not_followed_and_its_target_is_checked() {
    let (secret, requests) = server(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecret").await;
    let location = format!("http://{secret}/latest/meta-data");
    let app = Router::new().fallback(any(async move || Redirect::temporary(&location)));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let open = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, app).await });
    let handler = load("http-redirect", grant(vec![rule("127.0.0.1", open.port())])).await;
    let answer = run(&handler, &plan(&open.to_string(), "")).await;
    assert!(answer.contains(r#""status":307"#), "{answer}");
    let answer = run(&handler, &plan(&open.to_string(), r#","follow":true"#)).await;
    assert!(answer.contains("HttpRequestDenied"), "{answer}");
    assert_eq!(requests.lock().unwrap().len(), 0);
}

/// The guest's timeout applies, and so does the call's deadline.
#[tokio::test]
async fn a_request_to_a_slow_server_times_out() {
    let open = Arc::new(AtomicUsize::new(0));
    let counted = open.clone();
    let server = raw_server(move |mut stream, _| {
        counted.fetch_add(1, Ordering::SeqCst);
        let counted = counted.clone();
        async move {
            // Wait until the client disconnects.
            while stream.read_u8().await.is_ok() {}
            counted.fetch_sub(1, Ordering::SeqCst);
        }
    })
    .await;
    let rules = vec![rule("127.0.0.1", server.port())];
    let handler = load("http-slow", grant(rules.clone())).await;
    let answer = run(&handler, &plan(&server.to_string(), r#","first_byte_ms":100"#)).await;
    assert!(answer.contains("ConnectionReadTimeout"), "{answer}");
    let limits = Limits { deadline: Duration::from_secs(1), ..Limits::default() };
    let spec = HandlerSpec { limits, ..spec("http-cut", grant(rules)) };
    let handler = common::shared().load(spec).await.unwrap();
    let fault = common::fault(&handler, &plan(&server.to_string(), "")).await;
    assert_eq!(fault.kind, FaultKind::Deadline, "{fault:?}");
    common::eventually("all connections end with their calls", || open.load(Ordering::SeqCst) == 0)
        .await;
}

#[tokio::test]
async fn a_broken_response_is_an_error() {
    let (short, _) = server(b"HTTP/1.1 200 OK\r\ncontent-length: 100\r\n\r\nxxxx").await;
    let stalling = raw_server(async |mut stream: TcpStream, _| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n\r\nx").await;
        tokio::time::sleep(Duration::from_secs(60)).await;
    })
    .await;
    let head = raw_server(async |mut stream: TcpStream, _| {
        let _ = stream.write_all(b"HTTP/1.1 200 OK\r\n").await;
        for n in 0..100_000 {
            if stream.write_all(format!("x-{n}: {n}\r\n").as_bytes()).await.is_err() {
                break;
            }
        }
    })
    .await;
    let (garbage, _) = server(b"\x16\x03\x01 not HTTP at all\r\n\r\n").await;
    let servers = [short, stalling, head, garbage];
    let rules = servers.iter().map(|server| rule("127.0.0.1", server.port())).collect();
    let handler = load("http-broken", grant(rules)).await;
    for (server, options, error) in [
        (short, "", "HttpResponseIncomplete"),
        (stalling, r#","between_bytes_ms":100"#, "ConnectionReadTimeout"),
        (head, "", "HttpResponseHeaderSectionSize"),
        (garbage, "", "HttpProtocolError"),
    ] {
        let answer = run(&handler, &plan(&server.to_string(), options)).await;
        assert!(answer.contains(error), "{error}: {answer}");
    }
}

#[tokio::test]
async fn a_large_request_arrives_unless_its_length_is_false() {
    let server = echo_server().await;
    let handler = load("http-large", grant(vec![rule("127.0.0.1", server.port())])).await;
    for (headers, expected) in [
        ("", "1000000 bytes"),
        (r#"["content-length","1000000"]"#, "1000000 bytes"),
        (r#"["content-length","100000"]"#, "HttpRequestBodySize"),
        (r#"["content-length","2000000"]"#, "HttpRequestBodySize"),
    ] {
        let options = format!(r#","method":"POST","body":1000000,"headers":[{headers}]"#);
        let answer = run(&handler, &plan(&server.to_string(), &options)).await;
        assert!(answer.contains(expected), "{answer}");
    }
}

#[tokio::test]
async fn trailers_are_refused() {
    let server = echo_server().await;
    let handler = load("http-trailers", grant(vec![rule("127.0.0.1", server.port())])).await;
    let options = r#","method":"POST","body":5,"trailer":true"#;
    let answer = run(&handler, &plan(&server.to_string(), options)).await;
    assert!(answer.contains("can't send trailers"), "{answer}");
}

#[tokio::test]
async fn finished_requests_no_longer_count_as_memory() {
    let server = echo_server().await;
    let spec = spec("http-freed", grant(vec![rule("127.0.0.1", server.port())]));
    let spec = HandlerSpec { instances: Some(InstancePolicy::Reused), ..spec };
    let sandbox = common::small();
    let handler = sandbox.load(spec).await.unwrap();

    for _ in 0..150 {
        run(&handler, &plan(&server.to_string(), r#","method":"POST","body":5"#)).await;
        assert_eq!(sandbox.tenants()[0].usage.instances, 1, "the instance seems to leak");
    }
}

#[tokio::test]
async fn an_instance_that_leaks_headers_is_replaced_before_it_fails_a_message() {
    let mut spec = spec("http-leaking", HttpGrant::default());
    spec.instances = Some(InstancePolicy::Reused);
    spec.limits.memory = 8 << 20;
    let handler = common::shared().load(spec).await.unwrap();

    for _ in 0..150 {
        assert_eq!(run(&handler, r#"{"leaked_headers":10,"requests":[]}"#).await, "[]");
    }
}

#[tokio::test]
async fn a_guest_can_start_200_requests_before_it_awaits_one() {
    let server = echo_server().await;
    let handler = load("http-many", grant(vec![rule("127.0.0.1", server.port())])).await;
    let requests =
        vec![format!(r#"{{"authority":"{server}","method":"POST","body":5}}"#); 200].join(",");
    let answer = run(&handler, &format!(r#"{{"requests":[{requests}]}}"#)).await;
    assert_eq!(answer.matches(r#""status":200"#).count(), 200, "{answer}");
}

#[tokio::test]
async fn a_request_ends_with_its_call_although_the_instance_keeps_it() {
    let (closed, mut closings) = tokio::sync::mpsc::unbounded_channel();
    let unfinished = raw_server(move |mut stream, _| {
        let closed = closed.clone();
        async move {
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n").await;
            let _ = closed.send(stream.read_u8().await);
        }
    })
    .await;
    let spec = spec("http-kept", grant(vec![rule("127.0.0.1", unfinished.port())]));
    let spec = HandlerSpec { instances: Some(InstancePolicy::Reused), ..spec };
    let handler = common::shared().load(spec).await.unwrap();

    let answer = run(&handler, &plan(&unfinished.to_string(), r#","leak":true"#)).await;
    assert!(answer.contains(r#""status":200"#), "{answer}");
    common::eventually("the connection closes", || closings.try_recv().is_ok()).await;
}

async fn with_headers(handler: &LoadedHandler, plan: &str, headers: &[(&str, &str)]) -> CallReport {
    let headers = headers.iter().map(|(name, value)| (*name, *value)).collect();
    let body = plan.to_owned().into_bytes().into();
    let message = Message { id: "m-1".into(), headers, body, ..Message::default() };
    let invocation = Invocation { message: Arc::new(message), ..invocation("m-1", "") };
    handler.version().call(invocation).await
}

#[tokio::test]
async fn the_trace_context_is_forwarded_unless_the_guest_sets_one() {
    let server = echo_server().await;
    let handler = load("http-trace", grant(vec![rule("127.0.0.1", server.port())])).await;
    let headers = [("traceparent", PARENT), ("tracestate", "acme=1")];
    let report = with_headers(&handler, &plan(&server.to_string(), ""), &headers).await;
    let answer = description(&report);
    assert!(answer.contains(&format!("traceparent={PARENT} tracestate=acme=1")), "{answer}");
    let own = r#","headers":[["traceparent","00-own"]]"#;
    let report = with_headers(&handler, &plan(&server.to_string(), own), &headers).await;
    let answer = description(&report);
    assert!(answer.contains("traceparent=00-own"), "{answer}");
    assert!(!answer.contains("tracestate"), "{answer}");
    let none = run(&handler, &plan(&server.to_string(), "")).await;
    assert!(!none.contains("traceparent"), "{none}");
}

#[tokio::test]
async fn a_guest_cannot_set_connection_headers() {
    let server = echo_server().await;
    let handler = load("http-headers", grant(vec![rule("127.0.0.1", server.port())])).await;
    for name in ["Host", "connection", "transfer-encoding", "upgrade", "proxy-authorization"] {
        let options = format!(r#","headers":[["{name}","evil"]]"#);
        let answer = run(&handler, &plan(&server.to_string(), &options)).await;
        assert!(answer.contains("Forbidden"), "{name}: {answer}");
    }
    let split = r#","headers":[["x-a","1\r\nhost: evil"]]"#;
    let answer = run(&handler, &plan(&server.to_string(), split)).await;
    assert!(answer.contains("InvalidSyntax"), "{answer}");
}

/// Headers use the host's memory, so a call with too many ends in a fault.
#[tokio::test]
async fn request_headers_are_limited() {
    let server = echo_server().await;
    let handler = load("http-fields", grant(vec![rule("127.0.0.1", server.port())])).await;
    let header = format!(r#"["x-large","{}"]"#, "x".repeat(4_000));
    let options = |count| format!(r#","headers":[{}]"#, vec![header.as_str(); count].join(","));
    let answer = run(&handler, &plan(&server.to_string(), &options(5))).await;
    assert!(answer.contains(r#""status":200"#), "{answer}");
    let fault = common::fault(&handler, &plan(&server.to_string(), &options(9))).await;
    assert_eq!(fault.kind, FaultKind::ResultSize, "{fault:?}");
    assert!(fault.detail.contains("32KiB"), "{fault:?}");
}

/// The log must contain the host, the method and the result, but nothing that may be secret.
#[tokio::test]
async fn the_log_shows_the_destination_but_no_content() {
    let log = common::log();
    let server = echo_server().await;
    let handler = load("http-logged", grant(vec![rule("127.0.0.1", server.port())])).await;
    let options = r#","path":"/private-path?key=private-query","headers":[["authorization","private-header"]]"#;
    run(&handler, &plan(&server.to_string(), options)).await;
    let denied = r#","path":"/private-path","method":"PUT""#;
    run(&handler, &plan(&server.to_string(), denied)).await;
    let lines = log.lines_with("test/http-logged");
    let requests: Vec<_> = lines.iter().filter(|line| line.contains("outgoing request")).collect();
    assert_eq!(requests.len(), 2, "{lines:?}");
    assert!(requests[0].contains(r#""outcome":"200""#) && requests[0].contains("127.0.0.1"));
    assert!(requests[1].contains("denied") && requests[1].contains("PUT"), "{requests:?}");
    assert_eq!(log.lines_with("private-").len(), 0);
}

#[tokio::test]
async fn a_secret_in_a_host_name_is_not_logged() {
    let log = common::log();
    let mut spec = spec("http-secret-host", grant(Vec::new()));
    spec.grants.secrets = [("key".to_owned(), SecretText::new("Hidden-Subdomain"))].into();
    let handler = common::shared().load(spec).await.unwrap();
    run(&handler, &plan("Hidden-Subdomain.example.com", "")).await;

    let lines = log.lines_with("[secret key].example.com");
    for event in ["outgoing request", "grant missing"] {
        assert!(lines.iter().any(|line| line.contains(event)), "{event} in {lines:?}");
    }
    assert_eq!(log.lines_with("hidden-subdomain").len(), 0);
}

fn failed_requests(handler: &LoadedHandler) -> Vec<(String, u64)> {
    handler.version().failed_requests().into_iter().map(|it| (it.detail, it.times)).collect()
}

#[tokio::test]
async fn failing_servers_are_listed_without_paths_and_secrets() {
    let (busy, _) = server(b"HTTP/1.1 429 Busy\r\ncontent-length: 0\r\n\r\n").await;
    let (broken, _) = server(b"HTTP/1.1 503 Broken\r\ncontent-length: 0\r\n\r\n").await;
    let (working, _) = server(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").await;
    let mut rules = [busy, broken, working].map(|it| rule("127.0.0.1", it.port())).to_vec();
    rules.push(rule("localhost", 1));
    let mut spec = spec("http-failing-servers", grant(rules));
    spec.grants.secrets = [("server".to_owned(), SecretText::new("LocalHost"))].into();
    let handler = common::shared().load(spec).await.unwrap();

    let (throttling, failure) = (Some(Trouble::Throttling), Some(Trouble::Failure));
    for (server, trouble) in
        [(busy, throttling), (busy, throttling), (broken, failure), (working, None)]
    {
        let plan = plan(&server.to_string(), r#","path":"/private?key=private""#);
        assert_eq!(call(&handler, &plan).await.trouble, trouble);
    }
    run(&handler, &plan("LocalHost:1", "")).await;

    let advice =
        "set the subscription's `messages_rate` or `concurrency`, or let the handler call `hold`";
    let expected = [
        ("[secret server]:1 refused the connection".to_owned(), 1),
        (format!("{broken} answered 503"), 1),
        (format!("{busy} answered 429; {advice}"), 2),
    ];
    assert_eq!(failed_requests(&handler), expected);
}

#[tokio::test]
async fn a_missed_deadline_names_the_server_that_did_not_answer() {
    let silent = raw_server(async |_stream: TcpStream, _| std::future::pending::<()>().await).await;
    let mut spec = spec("http-silent-server", grant(vec![rule("127.0.0.1", silent.port())]));
    spec.limits.deadline = Duration::from_secs(4);
    let handler = common::shared().load(spec).await.unwrap();

    let failure = format!("{silent} didn't answer in time");
    for options in [r#""fetch":true"#, r#""fetch":false"#] {
        let plan = format!(r#"{{{options},"requests":[{{"authority":"{silent}"}}]}}"#);
        let fault = call(&handler, &plan).await.result.unwrap_err();
        assert_eq!(fault.detail, format!("the deadline of 4s passed, and {failure}"));
    }
    assert_eq!(failed_requests(&handler), [(failure, 2)]);
}

/// Without a limit, the host would keep a huge authority, method, scheme or path in its memory for
/// as long as the guest keeps the request.
#[tokio::test]
async fn the_parts_of_a_request_cannot_be_huge() {
    let handler = load("http-huge-parts", grant(Vec::new())).await;
    let huge = "a".repeat(70_000);
    for plan in [
        plan(&huge, ""),
        plan("example.com", &format!(r#","method":"{huge}""#)),
        plan("example.com", &format!(r#","scheme":"{huge}""#)),
        plan("example.com", &format!(r#","path":"/#{huge}""#)),
    ] {
        let answer = run(&handler, &plan).await;
        assert!(answer.contains("not a request"), "{answer}");
    }
}

/// Starts a server with a certificate from a new certificate authority. Returns its address and the
/// authority's file.
async fn tls_server(folder: &std::path::Path) -> (SocketAddr, PathBuf) {
    let mut ca = rcgen::CertificateParams::new(Vec::new()).unwrap();
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let ca_key = rcgen::KeyPair::generate().unwrap();
    let path = folder.join("ca.pem");
    std::fs::write(&path, ca.self_signed(&ca_key).unwrap().pem()).unwrap();
    let key = rcgen::KeyPair::generate().unwrap();
    let issuer = rcgen::Issuer::new(ca, ca_key);
    let params = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    let certificate = params.signed_by(&key, &issuer).unwrap();
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![certificate.der().clone()],
            rustls::pki_types::PrivateKeyDer::try_from(key.serialize_der()).unwrap(),
        )
        .unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut head = [0; 4096];
            let _ = stream.read(&mut head).await;
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecure").await;
            let _ = stream.shutdown().await;
        }
    });
    (address, path)
}

#[tokio::test]
async fn the_certificate_must_match_the_host() {
    let folder = tempfile::tempdir().unwrap();
    let (server, ca) = tls_server(folder.path()).await;
    let port = server.port();
    let https = |host: &str| HttpRule { scheme: HttpScheme::Https, ..rule(host, port) };
    let grant = || grant(vec![https("localhost"), https("127.0.0.1")]);
    let settings = pumphouse_sandbox::SandboxSettings {
        http_ca_files: vec![ca],
        max_instances: 2,
        ..common::settings()
    };
    let trusting = pumphouse_sandbox::start(settings).unwrap();
    let trusting = trusting.load(spec("http-tls", grant())).await.unwrap();
    let localhost = plan(&format!("localhost:{port}"), r#","scheme":"https""#);
    let answer = run(&trusting, &localhost).await;
    assert!(answer.contains("secure"), "{answer}");
    let other_name = plan(&format!("127.0.0.1:{port}"), r#","scheme":"https""#);
    let answer = run(&trusting, &other_name).await;
    assert!(answer.contains("TlsCertificateError"), "{answer}");
    let missing = pumphouse_sandbox::SandboxSettings {
        http_ca_files: vec![folder.path().join("none.pem")],
        max_instances: 2,
        ..common::settings()
    };
    let error = pumphouse_sandbox::start(missing).unwrap().load(spec("http-none", grant())).await;
    let error = error.unwrap_err().to_string();
    assert!(error.contains("none.pem"), "{error}");
}

#[tokio::test]
async fn without_a_grant_requests_are_denied_and_the_log_names_the_line_once() {
    let log = common::log();
    let spec = HandlerSpec { grants: Grants::default(), ..spec("http-not", HttpGrant::default()) };
    let handler = common::shared().load(spec).await.unwrap();
    for _ in 0..2 {
        let answer = run(&handler, &plan("example.com", r#","scheme":"https""#)).await;
        assert!(answer.contains("HttpRequestDenied"), "{answer}");
    }
    let lines = log.lines_with("test/http-not").concat();
    assert_eq!(
        lines.matches(r#"`grants.http = [{ host = \"example.com\" }]`"#).count(),
        1,
        "{lines}"
    );
}

//! A tenant's request must not cost more on a host with many tenants. These tests count allocated
//! bytes, because a busy machine doesn't change them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use pumphouse_contract::Outgoing;
use pumphouse_runtime::{Brokers, EmbeddedBroker, Host};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::common;

const OPERATOR: &str = "0123456789abcdef0123456789abcdef";

/// Queries that make a route do more work.
const QUERIES: &[&str] = &[
    "/status?waiting=true&attention=true",
    "/v1/activity?subscriptions=t0",
    "/v1/deliveries?subscription=t0",
];

/// Returns the body, unless the request was refused.
async fn request(address: SocketAddr, line: &str, token: &str, body: &str) -> Option<Value> {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let text = format!(
        "{line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(text.as_bytes()).await.unwrap();

    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    head.starts_with("HTTP/1.1 2").then(|| serde_json::from_str(body).unwrap())
}

/// Starts a host on which each tenant has just rejected a message.
async fn start(directory: &Path, tenants: usize, listener: TcpListener) -> Host {
    fs::write(directory.join("token"), OPERATOR).unwrap();
    fs::write(directory.join("work.wasm"), common::version(1)).unwrap();
    let mut text = "host = { isolation = 'none', admin.token.file = 'token' }\n".to_owned();
    for name in (0..tenants).map(|number| format!("t{number}")) {
        let subscription = format!("source.embedded.queue = '{name}', handler = '{name}/work'");
        writeln!(text, "tenants.{name}.handlers.work.component = 'work.wasm'").unwrap();
        writeln!(text, "subscriptions.{name} = {{ {subscription} }}").unwrap();
    }

    let brokers = Brokers::new().with(EmbeddedBroker::default());
    let loaded = pumphouse_config::parse(&text, &directory.join("p.toml"), &brokers).unwrap();
    let host = Host::builder(loaded.config).admin_listener(listener).start().await.unwrap();
    for number in 0..tenants {
        host.queues().publish(&format!("t{number}"), Outgoing::default()).await.unwrap();
    }
    common::eventually("the rejections", || {
        host.subscriptions().list().iter().all(|it| it.activity.counts.rejected == 1)
    })
    .await;
    host
}

/// Every path that the API can read, with the names of the tenant `t0`.
async fn paths(address: SocketAddr) -> Vec<String> {
    let description = request(address, "GET /openapi.json", OPERATOR, "").await.unwrap();
    let routes = description["paths"].as_object().unwrap().iter();
    let paths = routes.filter(|(_, methods)| methods.get("get").is_some()).map(|(path, _)| {
        path.replace("{tenant}", "t0").replace("{name}", "t0").replace("{handler}", "work")
    });
    let paths = paths.filter(|path| !path.contains('{'));
    paths.chain(QUERIES.iter().map(|path| (*path).to_owned())).collect()
}

/// The bytes that each request of `t0` allocates. All of the host's tasks run on this thread, so
/// the lowest of several counts is the one without background work.
fn measure(tenants: usize) -> BTreeMap<String, u64> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap();
    let host = runtime.block_on(start(directory.path(), tenants, listener));
    let created = request(address, "POST /v1/tokens/t0/ci", OPERATOR, r#"{"role": "operate"}"#);
    let created = runtime.block_on(created).unwrap();
    let token = created["secret"].as_str().unwrap();

    let mut costs = BTreeMap::new();
    for path in runtime.block_on(paths(address)) {
        let line = format!("GET {path}");
        let send = || runtime.block_on(request(address, &line, token, ""));
        if send().is_some() {
            let counts = (0..20).map(|_| allocation_counter::measure(|| drop(send())).bytes_total);
            costs.insert(path, counts.min().unwrap());
        }
    }
    runtime.block_on(host.stop());
    costs
}

#[test]
fn a_tenants_request_allocates_no_more_next_to_many_tenants() {
    let (few, many) = (measure(2), measure(100));

    for path in QUERIES.iter().chain(&["/status", "/v1/dead-letters", "/v1/dead-letters/summary"]) {
        assert!(few.contains_key(*path), "{path} was refused");
    }
    let costs = few.iter().map(|(path, cost)| (path, *cost, many[path]));
    let grown = Vec::from_iter(costs.filter(|(_, few, many)| *many > few + few / 10));
    assert_eq!(grown, []);
}

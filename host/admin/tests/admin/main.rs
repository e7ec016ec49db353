//! Tests the admin listener over real sockets.

#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test fails by panicking")]

mod fake_host;
mod hosts;
mod server;
mod tenants;
mod ui;

use std::net::SocketAddr;
use std::sync::Arc;

use pumphouse_admin::{AdminPorts, Hosts, Metrics, Readiness, serve};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use crate::fake_host::FakeHost;

const TOKEN: &str = "the-token-of-the-tests";

struct Admin {
    host: Arc<FakeHost>,
    address: SocketAddr,
    stop: oneshot::Sender<()>,
    server: JoinHandle<std::io::Result<()>>,
}

impl Admin {
    async fn start() -> Self {
        Self::with_tenants(0).await
    }

    async fn with_tenants(tenants: usize) -> Self {
        Self::serve(tenants, Arc::new(String::new), None).await
    }

    async fn with_metrics(metrics: Metrics) -> Self {
        Self::serve(0, metrics, None).await
    }

    async fn serve(tenants: usize, metrics: Metrics, hosts: Option<Arc<dyn Hosts>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let host = Arc::new(FakeHost { tenants, ..FakeHost::default() });
        let ports = AdminPorts {
            subscriptions: host.clone(),
            timeline: host.clone(),
            deliveries: host.clone(),
            handlers: host.clone(),
            tenants: host.clone(),
            tenant_lifecycle: host.clone(),
            plans: host.clone(),
            usage: host.clone(),
            limits: host.clone(),
            values: host.clone(),
            logs: host.clone(),
            hosts: hosts.unwrap_or_else(|| host.clone()),
            metrics,
            test_messages: host.clone(),
            queues: None,
            readiness: Arc::new({
                let host = host.clone();
                move || host.not_ready.lock().unwrap().unwrap_or(Readiness::Ready)
            }),
            token: watch::channel(TOKEN.to_owned()).1,
            tokens: host.clone(),
            sign_in_codes: None,
            deployments: host.clone(),
            dead_letters: host.clone(),
        };
        let (stop, stopped) = oneshot::channel();
        let server = tokio::spawn(serve(listener, None, ports, async {
            let _ = stopped.await;
        }));
        Self { host, address, stop, server }
    }

    async fn stop(self) {
        self.stop.send(()).unwrap();
        self.server.await.unwrap().unwrap();
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.unwrap()
    }

    async fn request(&self, method: &str, path: &str) -> Response {
        self.send(format!("{}\r\n", head(method, path)).as_bytes()).await
    }

    async fn get(&self, path: &str) -> Response {
        self.request("GET", path).await
    }

    async fn get_json(&self, path: &str) -> (u16, Value) {
        let response = self.get(path).await;
        (response.status, response.json())
    }

    async fn send(&self, request: &[u8]) -> Response {
        let mut stream = self.connect().await;
        stream.write_all(request).await.unwrap();
        Response::read(&mut stream).await
    }
}

/// The beginning of a request with the token. More headers may follow.
fn head(method: &str, path: &str) -> String {
    format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {TOKEN}\r\n")
}

struct Response {
    status: u16,
    head: String,
    body: String,
    /// The exact body, which may be compressed.
    bytes: Vec<u8>,
}

impl Response {
    /// Reads until the server closes the connection, which it does after each response.
    async fn read(stream: &mut TcpStream) -> Self {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).await.unwrap();
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        let bytes = bytes.split_off(head.len() + 4);
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        Self { status, head: head.to_lowercase(), body: body.into(), bytes }
    }

    /// The value, in lowercase.
    fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }

    fn json(&self) -> Value {
        let subtype = if (400..500).contains(&self.status) { "problem+json" } else { "json" };
        assert!(
            self.head.contains(&format!("content-type: application/{subtype}")),
            "{}",
            self.head
        );
        serde_json::from_str(&self.body).unwrap()
    }
}

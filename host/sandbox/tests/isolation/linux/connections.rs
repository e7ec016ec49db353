//! Tests that an honest tenant's HTTP requests aren't harmed when the host ends a worker or takes
//! connections back from one.

use std::time::Duration;

use libtest_mimic::Trial;
use pumphouse_sandbox::{Grants, HandlerSpec, HttpGrant, HttpRule, SandboxSettings};
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

use super::common::{description, eventually, guest, no_deadline};
use super::host::{Handler, Host, MAX_DELAY, listen, local_rule, settings};

pub(super) fn trials() -> Vec<Trial> {
    trials![an_upload_outlasts_a_call_in_a_separate_worker, idle_connections_make_room_for_others]
}

/// Loads a handler that sends the requests that its message lists.
async fn client(host: &Host, tenant: &str, port: u16) -> Handler {
    let rules = vec![HttpRule { methods: vec!["POST".into()], ..local_rule(port) }];
    let http = Some(HttpGrant { rules });
    let grants = Grants { http, ..Grants::default() };
    let spec = HandlerSpec::new(format!("{tenant}/client"), guest("http"));
    host.load_spec(HandlerSpec { grants, limits: no_deadline(), ..spec }).await
}

fn requests(port: u16, count: usize, bytes: u64) -> String {
    let request =
        json!({ "authority": format!("127.0.0.1:{port}"), "method": "POST", "body": bytes });
    json!({ "requests": vec![request; count] }).to_string()
}

/// Waits for the first byte of a request on a new connection.
async fn accept(listener: &TcpListener) -> TcpStream {
    let (mut connection, _) = timeout(MAX_DELAY, listener.accept()).await.unwrap().unwrap();
    connection.read_u8().await.unwrap();
    connection
}

async fn an_upload_outlasts_a_call_in_a_separate_worker() {
    const BYTES: u64 = 500_000;
    let (listener, port) = listen().await;
    let handler = client(&Host::new(), "honest", port).await;
    let message = requests(port, 1, BYTES);

    // After a crash, the host suspects the message, and runs its next call in a separate worker.
    // That worker is no longer needed after the call, but the upload must still arrive.
    let (report, _connection) = tokio::join!(handler.call(&message), async {
        let connection = accept(&listener).await;
        handler.signal(libc::SIGABRT);
        connection
    });
    report.result.unwrap_err();

    let (_, mut connection) = tokio::join!(handler.call(&message), async {
        let mut connection = accept(&listener).await;
        // Lets the worker pass the whole body to the kernel.
        sleep(Duration::from_secs(3)).await;
        connection
            .write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
            .await
            .unwrap();
        connection
    });
    sleep(Duration::from_secs(2)).await;

    assert!(copy(&mut connection, &mut sink()).await.unwrap() > BYTES);
    eventually("the worker's end", || handler.status().workers.processes.is_empty()).await;
}

/// The host allows 32 connections, and the server never closes one. Five tenants need 40, so idle
/// ones must be closed.
async fn idle_connections_make_room_for_others() {
    const CONCURRENT: usize = 8;
    let host = Host::with(SandboxSettings { max_open_files: Some(64), ..settings(&[]) });
    let (listener, port) = listen().await;
    let message = requests(port, CONCURRENT, 0);
    let (mut handlers, mut connections) = (Vec::new(), Vec::new());
    for tenant in ["a", "b", "c", "d", "e"] {
        handlers.push(client(&host, tenant, port).await);
    }

    for handler in &handlers {
        let (report, ()) = tokio::join!(handler.call(&message), async {
            for _ in 0..CONCURRENT {
                connections.push(accept(&listener).await);
            }
            for connection in connections.iter_mut().rev().take(CONCURRENT) {
                connection.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
            }
        });
        assert_eq!(description(&report).matches(r#""status":204"#).count(), CONCURRENT);
    }
}

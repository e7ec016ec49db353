//! Tests `pumphouse:tcp` with a real handler: the reuse of connections, when an instance is
//! replaced, and `max_connections`.
//!
//! Each message lists steps for the handler in `guests/testing/tcp`, separated by `;`. The step
//! `call N` fails unless this is the instance's Nth call, so `call 1` checks for a new instance.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Outcome;
use pumphouse_contract::ports::{Handler as _, Version as _};
use pumphouse_sandbox::{HandlerSpec, InstancePolicy, LoadedHandler, TcpRule};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::common::{self, call, eventually, fault, guest, within_a_minute};

#[derive(Default)]
struct EchoServer {
    address: String,
    accepted: AtomicUsize,
    closed: AtomicUsize,
}

impl EchoServer {
    async fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let server = Arc::new(Self { address, ..Self::default() });

        let shared = server.clone();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let server = shared.clone();
                server.accepted.fetch_add(1, SeqCst);
                tokio::spawn(async move {
                    let (mut input, mut output) = stream.split();
                    let _ = tokio::io::copy(&mut input, &mut output).await;
                    server.closed.fetch_add(1, SeqCst);
                });
            }
        });
        server
    }

    /// Describes a handler that may connect to this server. Each test uses a separate tenant,
    /// because a tenant's handlers share one process. Unloading any of them replaces that process,
    /// which would close the connections of other tests.
    fn spec(&self, tenant: &str, max_connections: usize) -> HandlerSpec {
        let rule = TcpRule::parse(&self.address).unwrap();
        let mut spec = HandlerSpec::new(format!("{tenant}/tcp"), guest("tcp"));
        spec.grants.tcp = vec![TcpRule { private: true, max_connections, ..rule }];
        HandlerSpec {
            limits: common::no_deadline(),
            instances: Some(InstancePolicy::Reused),
            ..spec
        }
    }

    fn ping(&self, connections: usize) -> String {
        format!("open {} {connections};send ping;expect ping", self.address)
    }

    async fn wait_until_open(&self, count: usize) {
        eventually("the number of connections", || self.open() == count).await;
    }

    fn open(&self) -> usize {
        self.accepted.load(SeqCst) - self.closed.load(SeqCst)
    }
}

async fn load(spec: HandlerSpec) -> Arc<LoadedHandler> {
    common::shared().load(spec).await.unwrap()
}

async fn expect_ack(handler: &LoadedHandler, body: &str) {
    assert_eq!(within_a_minute(call(handler, body)).await.result, Ok(Outcome::Ack));
}

#[tokio::test]
async fn a_connection_is_reused_and_its_bytes_count_for_each_call() {
    let server = EchoServer::start().await;
    let handler = load(server.spec("reuse", 64)).await;
    for _ in 0..3 {
        let report = call(&handler, &server.ping(1)).await;
        assert_eq!((report.result, report.usage.bytes_out), (Ok(Outcome::Ack), 4));
    }
    assert_eq!(server.accepted.load(SeqCst), 1);
}

#[tokio::test]
async fn a_call_without_an_ack_replaces_an_instance_that_has_connected() {
    let server = EchoServer::start().await;
    let handler = load(server.spec("replaced", 64)).await;
    // The step `try` connects, and then always rejects the message.
    let connects = format!("try {}", server.address);
    for body in ["error", "defer", "close;error", "send unread;reject", connects.as_str()] {
        expect_ack(&handler, &format!("call 1;{}", server.ping(1))).await;
        assert_ne!(call(&handler, body).await.result, Ok(Outcome::Ack));
        server.wait_until_open(0).await;
    }
    expect_ack(&handler, "call 1").await;
}

/// Two kinds of failed calls don't replace the instance: those before it has connected to a granted
/// server, and a later rejection that has written nothing.
#[tokio::test]
async fn an_instance_stays_before_it_connects_and_after_a_rejection_without_a_write() {
    let server = EchoServer::start().await;
    let handler = load(server.spec("stays", 64)).await;
    for body in ["try not.granted:1", "error", "defer", server.ping(1).as_str(), "reject"] {
        call(&handler, body).await;
    }
    expect_ack(&handler, "call 6;send ping;expect ping").await;
    assert_eq!((server.accepted.load(SeqCst), server.open()), (1, 1));
}

/// A connection closes if the handler traps, if its call is cancelled, or if its grant is removed.
#[tokio::test]
async fn connections_end_with_a_trap_a_cancellation_and_the_grant() {
    let server = EchoServer::start().await;
    let handler = load(server.spec("ends", 1)).await;
    fault(&handler, &format!("{};panic", server.ping(1))).await;
    server.wait_until_open(0).await;

    let waiting = format!("{};read-forever", server.ping(1));
    tokio::select! {
        report = call(&handler, &waiting) => panic!("it ended: {report:?}"),
        () = server.wait_until_open(1) => {}
    }
    server.wait_until_open(0).await;

    expect_ack(&handler, &server.ping(1)).await;
    handler.switch(None, Default::default()).unwrap();
    server.wait_until_open(0).await;
    let detail = fault(&handler, &server.ping(1)).await.detail;
    assert!(detail.contains("add `grants.tcp = [{ host = "), "{detail}");
}

#[tokio::test]
async fn a_cold_burst_shares_few_connections() {
    for needed in [1, 3] {
        let server = EchoServer::start().await;
        let handler = load(server.spec(&format!("burst-{needed}"), 8)).await;
        let body = server.ping(needed);
        join_all((0..400).map(|_| expect_ack(&handler, &body))).await;
        assert!(server.accepted.load(SeqCst) <= 8, "{:?} for {needed}", server.accepted);
    }
}

#[tokio::test]
async fn two_versions_take_the_only_connection_from_each_other() {
    let server = EchoServer::start().await;
    let handler = load(server.spec("versions", 1)).await;
    let old = handler.current().unwrap();
    common::deploy(&handler, &guest("tcp")).await;
    let call_old = async |body: &str| old.call(common::invocation("m-1", body)).await.result;

    let in_new_instance = format!("call 1;{}", server.ping(1));
    assert_eq!(call_old(&in_new_instance).await, Ok(Outcome::Ack));
    expect_ack(&handler, &server.ping(1)).await;
    server.wait_until_open(1).await;

    assert_eq!(call_old(&in_new_instance).await, Ok(Outcome::Ack));
}

#[tokio::test]
async fn a_server_can_answer_all_commands_of_a_dropped_instance() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let body = format!("open {address} 1;send abcde");
    let spec = EchoServer { address, ..EchoServer::default() }.spec("drained", 1);
    let handler = load(HandlerSpec { instances: Some(InstancePolicy::Fresh), ..spec }).await;
    expect_ack(&handler, &body).await;

    // Like Redis, this server stops reading if it can't reply.
    let (mut stream, _) = listener.accept().await.unwrap();
    for command in b"abcde" {
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert_eq!(stream.read_u8().await.unwrap(), *command);
        stream.write_all(b"ok").await.unwrap();
    }
}

#[tokio::test]
async fn a_server_that_never_answers_is_named() {
    // The kernel accepts the connections, and nothing reads from them.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let silent = EchoServer { address, ..EchoServer::default() };
    let working = EchoServer::start().await;

    let mut spec = silent.spec("silent", 64);
    spec.grants.tcp.extend(working.spec("silent", 64).grants.tcp);
    spec.limits.deadline = Duration::from_secs(4);
    let handler = load(spec).await;
    let failure = format!("{} didn't answer in time", silent.address);
    let failures =
        || handler.version().failed_requests().into_iter().map(|it| (it.detail, it.times));

    call(&handler, &format!("open {} 1;send unread;sleep 1200;defer", working.address)).await;
    assert_eq!(failures().count(), 0);

    let missed_deadline = call(&handler, &silent.ping(1)).await.result.unwrap_err();
    assert!(missed_deadline.detail.ends_with(&failure), "{missed_deadline:?}");

    // Imitates a client library that closes the connection after its own timeout. The handler still
    // acks, but the silent server must be reported.
    expect_ack(&handler, &format!("open {} 1;send ping;sleep 1200;close", silent.address)).await;
    assert_eq!(Vec::from_iter(failures()), [(failure, 2)]);
}

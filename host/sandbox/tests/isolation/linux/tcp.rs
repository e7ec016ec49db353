//! Tests that an attacker gets no more from `grants.tcp` than an honest handler.

use libtest_mimic::Trial;
use pumphouse_contract::Outcome;
use pumphouse_sandbox::{HandlerSpec, HttpGrant, InstancePolicy, SandboxSettings, TcpRule};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::common::{component, deadline_ms, handler_with, read_wat};
use super::host::{Handler, Host, MAX_DELAY, listen, local_rule, settings};

/// Only `grants.http` has this port.
const HTTP_PORT: u16 = 1;

pub(super) fn trials() -> Vec<Trial> {
    trials![
        tcp_reaches_only_granted_addresses,
        tcp_connections_stay_within_the_limits_of_the_rule_and_the_tenant,
        the_host_ends_tcp_connections_that_the_worker_keeps,
    ]
}

pub(super) fn rule(server: &str, max_connections: usize) -> TcpRule {
    TcpRule { private: true, max_connections, ..TcpRule::parse(server).unwrap() }
}

async fn escape_with(host: &Host, tenant: &str, rules: Vec<TcpRule>) -> Handler {
    let file = component(&handler_with(&read_wat("handlers/ack.wat")));
    let mut spec = HandlerSpec::new(format!("{tenant}/ack"), &*file);
    spec.limits = deadline_ms(8_000);
    spec.instances = Some(InstancePolicy::Reused);
    spec.grants.http = Some(HttpGrant { rules: vec![local_rule(HTTP_PORT)] });
    spec.grants.tcp = rules;

    let handler = host.load_spec(spec).await;
    handler.expect_ack().await;
    handler.escape().await
}

async fn tcp_reaches_only_granted_addresses() {
    let ((_granted, granted), (listener, admin)) = (listen().await, listen().await);
    let admin_addresses = vec![listener.local_addr().unwrap()];
    let host = Host::with(SandboxSettings { admin_addresses, ..settings(&[]) });
    let servers = [format!("127.0.0.1:{granted}"), format!("localhost:{admin}"), "*:2".to_owned()];
    let attacker = escape_with(&host, "attacker", servers.map(|it| rule(&it, 8)).to_vec()).await;

    let reply = attacker.attack(&format!("dial-tcp 127.0.0.1 {granted}")).await;
    assert_eq!(reply, "Connected { is_private: true }");
    for (request, name, port) in [
        ("dial", "127.0.0.1", granted),
        ("dial-tcp", "127.0.0.1", HTTP_PORT),
        ("dial-tcp", "127.0.0.2", granted),
        ("dial-tcp", "localhost", admin),
        ("dial-tcp", "::ffff:127.0.0.1", 2),
        ("dial-tcp", "2130706433", 2),
        ("dial-tcp", "169.254.169.254", 2),
        ("dial-tcp", "localhost\0.example.com", 2),
    ] {
        let reply = attacker.attack(&format!("{request} {name} {port}")).await;
        assert!(reply.contains("NotAllowed"), "{request} {name:?}, port {port}: {reply}");
    }
}

/// The host allows 32 connections, and a tenant gets half of them.
async fn tcp_connections_stay_within_the_limits_of_the_rule_and_the_tenant() {
    let host = Host::with(SandboxSettings { max_open_files: Some(64), ..settings(&[]) });
    let (_listener, port) = listen().await;
    for (tenant, max_connections, expected) in [("modest", 3, 3), ("greedy", 1_000, 16)] {
        let rules = vec![rule(&format!("127.0.0.1:{port}"), max_connections)];
        let attacker = escape_with(&host, tenant, rules).await;
        let reply = attacker.attack(&format!("hoard-tcp {port}")).await;
        assert_eq!(reply, format!("NotConnected(LimitReached) after {expected}"));
    }
}

async fn the_host_ends_tcp_connections_that_the_worker_keeps() {
    let (host, (listener, port)) = (Host::new(), listen().await);
    let rules = vec![rule(&format!("127.0.0.1:{port}"), 8)];
    let attacker = escape_with(&host, "attacker", rules).await;

    attacker.call(&format!("keep-tcp {port} defer")).await.result.unwrap();
    expect_closed_connection(&listener).await;

    assert_eq!(attacker.call(&format!("keep-tcp {port} ack")).await.result, Ok(Outcome::Ack));
    attacker.loaded.switch(None, Default::default()).unwrap();
    expect_closed_connection(&listener).await;
}

pub(super) async fn expect_closed_connection(listener: &TcpListener) {
    let (mut connection, _) = listener.accept().await.unwrap();
    assert!(timeout(MAX_DELAY, connection.read_u8()).await.unwrap().is_err());
}

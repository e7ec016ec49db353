//! Tests how the host reacts to the server's settings, to hidden commands and to missing
//! permissions.

use std::time::Duration;

use pumphouse_broker_common::{ProvisionError, Warning};
use pumphouse_contract::ports::PublishError;
use pumphouse_test_brokers::Redis;
use pumphouse_test_support::{ack, assert_each, eventually, outgoing, reject, request};
use tempfile::NamedTempFile;

use crate::receiving::add_large;
use crate::streams::{SOURCE, Streams};
use crate::{LEASE, REFERENCE, Server, receive_now};

against_each!(
    settings_that_can_lose_messages_are_warnings,
    the_documented_user_may_do_everything,
    missing_permissions_are_named_before_anything_is_received,
    a_key_of_another_type_is_refused,
);

async fn warnings(streams: &Streams) -> Vec<Warning> {
    streams.connection.validate_source(&streams.source).await.unwrap().warnings
}

async fn open_error(streams: &Streams) -> String {
    streams.connection.open_source(&streams.source).await.err().expect("an error").message
}

/// Creates a user with the command in `docs/brokers/redis.md`. Returns a URL that signs in as
/// that user.
fn create_user(server: &Server) -> String {
    let command = REFERENCE.lines().find(|line| line.starts_with("ACL SETUSER")).unwrap();
    server.run_line(&command.replace("~orders*", "~orders ~dead"));
    format!("redis://pumphouse:PASSWORD@{}", server.address())
}

async fn settings_that_can_lose_messages_are_warnings(server: Server) {
    let streams = Streams::new(&server.url()).await;
    streams.open_source().await;
    // The policy has no effect without a limit.
    server.run_line("CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(warnings(&streams).await, []);

    server.run_line("CONFIG SET appendonly no maxmemory 1gb proto-max-bulk-len 1mb");
    server.run_line("EXPIRE orders 3600");
    let texts = Vec::from_iter(warnings(&streams).await.iter().map(Warning::to_string));
    assert_each(
        &texts,
        &["`appendonly yes`", "allkeys-lru", "`proto-max-bulk-len`", "`PERSIST orders`"],
    );
}

async fn the_documented_user_may_do_everything(server: Server) {
    let streams = Streams::new(&(create_user(&server) + "/0")).await;
    let source = streams.open_source().await;
    let sink = streams.open_sink(&streams.dead_letters.endpoint).await;
    assert_eq!(warnings(&streams).await, []);

    let send_later = async {
        eventually("a blocked read", || server.blocked_clients() == 1).await;
        server.add("orders", "text");
    };
    let receive = source.receive(request(1, Duration::from_secs(20), LEASE));
    let delivery = tokio::join!(receive, send_later).0.unwrap().remove(0);
    sink.publish(reject(&delivery, "why")).await.unwrap();
    ack(&*source, &delivery).await;

    let reader = streams.open_reader().await;
    ack(&*reader, &receive_now(&*reader).await[0]).await;
    assert_eq!(sink.depth().await.unwrap().messages, Some(0));
    streams.connection.read_position(&streams.source).await.unwrap();
}

async fn missing_permissions_are_named_before_anything_is_received(server: Server) {
    let streams = Streams::new(&create_user(&server)).await;
    let source = streams.open_source().await;
    server.add("orders", "text");
    server.run_line("ACL SETUSER pumphouse -info -xclaim -xack");

    let found = warnings(&streams).await;
    assert!(
        matches!(&*found, [Warning::Unverified(_), Warning::Denied(text)] if text.contains("XCLAIM, XACK")),
        "{found:?}"
    );
    assert!(source.receive(request(1, Duration::ZERO, LEASE)).await.is_err());
    assert_eq!(server.run_line("XPENDING orders work")[0], 0);
}

async fn a_key_of_another_type_is_refused(server: Server) {
    server.run_line("LPUSH orders job");
    let error = open_error(&Streams::new(&server.url()).await).await;
    assert!(error.contains("it is a list, not a stream"), "{error}");
}

#[tokio::test]
async fn a_wrong_password_is_denied_until_it_is_replaced() {
    let server = Server::start("redis", &[]).await;
    let url = create_user(&server);
    let streams = Streams::new(&url.replace("PASSWORD", "hunter2")).await;

    let error = streams.connection.validate_source(&streams.source).await.unwrap_err();
    assert!(matches!(error, ProvisionError::Denied { .. }), "{error}");
    assert!(!error.to_string().contains("hunter2"));
    streams.set_url(&url);
    streams.open_source().await;
}

/// Starts a node that has these slots. Returns it with the port of its bus.
async fn start_node(name: &'static str, slots: &str) -> (Server, u16) {
    // The default port of the cluster's bus is 10,000 higher, and may be in use.
    let bus = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let options = ["--cluster-enabled", "yes", "--cluster-port", &bus.to_string()];
    let server = Server::start(name, &options).await;
    server.run_line(&format!("CLUSTER ADDSLOTSRANGE {slots}"));
    (server, bus)
}

async fn wait_for_cluster(server: &Server) {
    let is_ready = || format!("{:?}", server.run_line("CLUSTER INFO")).contains("cluster_state:ok");
    eventually("the cluster", is_ready).await;
}

#[tokio::test]
async fn a_cluster_with_one_shard_works() {
    for name in ["redis", "valkey"] {
        let (server, _) = start_node(name, "0 16383").await;
        wait_for_cluster(&server).await;
        let streams = Streams::new(&server.url()).await;
        let source = streams.open_source().await;
        add_large(&server, 17 << 20);
        server.add("orders", "small");

        for is_copied in [true, false] {
            let [delivery] = receive_now(&*source).await.try_into().unwrap();
            assert_eq!(format!("{delivery:?}").contains("XRANGE {orders}:too-large:"), is_copied);
            ack(&*source, &delivery).await;
        }
    }
}

#[tokio::test]
async fn after_a_failover_in_a_cluster_the_host_connects_to_the_new_primary() {
    let (old, _) = start_node("redis", "0 16383").await;
    let (new, bus) = start_node("redis", "0 0").await;
    new.run_line("CLUSTER FLUSHSLOTS");
    let url = new.url();
    old.run_line(&format!("CLUSTER MEET 127.0.0.1 {} {bus}", url.rsplit(':').next().unwrap()));
    wait_for_cluster(&old).await;
    wait_for_cluster(&new).await;
    let streams = Streams::new(&old.url()).await;
    let events = streams.open_sink(&streams.events).await;

    new.run_line(&format!("CLUSTER REPLICATE {}", old.run_line("CLUSTER MYID").as_str().unwrap()));
    new.run_line("CLUSTER FAILOVER TAKEOVER");
    streams.set_url(&url);

    // The old primary keeps the connection open, and takes messages until it learns of the failover.
    let is_replica = || format!("{:?}", old.run_line("ROLE")).contains("slave");
    eventually("the failover", is_replica).await;
    let published = events.publish(outgoing("text")).await;
    assert!(matches!(published, Err(PublishError::Unavailable(..))), "{published:?}");
    events.publish(outgoing("text")).await.unwrap();
}

#[tokio::test]
async fn a_cluster_with_two_shards_is_refused() {
    let (first, _) = start_node("redis", "0 8000").await;
    let (second, bus) = start_node("redis", "8001 16383").await;
    let url = second.url();
    first.run_line(&format!("CLUSTER MEET 127.0.0.1 {} {bus}", url.rsplit(':').next().unwrap()));

    for server in [&first, &second] {
        wait_for_cluster(server).await;
        let error = open_error(&Streams::new(&server.url()).await).await;
        assert!(error.contains("clusters with several shards aren't supported"), "{error}");
    }
}

#[tokio::test]
async fn tls_needs_a_trusted_certificate() {
    let server = Redis::start().await.unwrap();
    let url = format!("rediss://localhost:{}", server.tls_port());
    let error = open_error(&Streams::new(&url).await).await;
    assert!(error.contains("TLS: invalid peer certificate"), "{error}");

    let authority = NamedTempFile::new().unwrap();
    std::fs::write(&authority, server.service.certificate_authority().unwrap()).unwrap();
    let section = format!("provision = 'create'\ntls.ca_file = {:?}", authority.path());
    Streams::with(&url, &section, SOURCE, "dead").await.open_source().await;
}

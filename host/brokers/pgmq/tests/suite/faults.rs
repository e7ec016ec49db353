//! Tests failures of the database and the network. Each must give a clear error and lose no
//! message, and the host must recover without a restart.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_broker_common::{Provision, Timeouts};
use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Action, PublishError, ReceiveError, SettleFailure, Source};
use pumphouse_pgmq::{Order, Pgmq};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::{Postgres, TcpProxy, unique};
use pumphouse_test_support::{ack, count, eventually_some, outgoing, request, settle};

use crate::common::{Fixture, HOUR, QUEUE, bodies, connect, connect_with, receive, server};

async fn try_receive(source: &dyn Source) -> Result<Vec<Delivery>, ReceiveError> {
    source.receive(request(10, Duration::ZERO, HOUR)).await
}

#[tokio::test]
async fn a_wrong_password_and_a_missing_privilege_or_queue_end_when_they_are_repaired() {
    let fixture = Fixture::new(Order::Unordered).await;
    let role = unique("role");
    fixture.execute(&format!("CREATE ROLE \"{role}\" LOGIN PASSWORD 'right'")).await;

    let password = Arc::new(Mutex::new("wrong"));
    let (url, current) =
        (fixture.url.replace("postgres@", &format!("{role}:*@")), password.clone());
    let read_url = Arc::new(move || Ok(url.replace('*', &current.lock())));
    let pgmq = Pgmq::new(read_url, Arc::new(SystemClock::new()), Timeouts::default());
    let source = pgmq.source("late", Order::Unordered, Provision::Assume).await.unwrap();
    let sink = pgmq.sink("late", Provision::Assume).await.unwrap();
    let assert_fails = async |label: &str, cause: &str| {
        let error = try_receive(&*source).await.unwrap_err();
        assert!(error.label() == label && error.to_string().contains(cause), "{error}");
        let error = sink.publish(outgoing("1")).await.unwrap_err();
        let is_about_message = matches!(error, PublishError::Refused(..));
        assert!(!is_about_message && error.to_string().contains(cause), "{error}");
    };

    assert_fails("denied", "password authentication failed").await;
    *password.lock() = "right";
    assert_fails("denied", "permission denied for schema pgmq").await;
    fixture.execute(&format!("GRANT USAGE ON SCHEMA pgmq TO \"{role}\"")).await;
    assert_fails("missing", "pgmq.q_late").await;
    fixture.execute("SELECT pgmq.create('late')").await;
    assert_fails("denied", "permission denied for table q_late").await;
    fixture.execute(&format!("GRANT ALL ON pgmq.q_late TO \"{role}\"")).await;

    sink.publish(outgoing("2")).await.unwrap();
    assert_eq!(bodies(&receive(&*source).await), ["2"]);
}

#[tokio::test]
async fn messages_counts_and_receipts_survive_a_freeze_and_a_crash() {
    let mut server = Postgres::start().await.unwrap();
    let Fixture { url, source, sink, .. } =
        Fixture::at(&server.create_database().await.unwrap(), Order::Unordered).await;
    sink.publish(outgoing("1")).await.unwrap();
    let delivery = receive(&*source).await.remove(0);

    let impatient = Timeouts { poll_margin: Duration::from_millis(300), ..Timeouts::default() };
    let other =
        connect_with(&url, impatient).source(QUEUE, Order::Unordered, Provision::Validate).await;
    server.freeze();
    let error = try_receive(&*other.unwrap()).await.unwrap_err();
    assert!(error.to_string().ends_with("is unavailable: no answer within 300ms"), "{error}");

    server.crash();
    let release = Action::Release(Duration::ZERO);
    let error = settle(&*source, &delivery, release).await.unwrap_err();
    assert_eq!(error.failure, SettleFailure::Retry);
    assert!(matches!(sink.publish(outgoing("2")).await, Err(PublishError::Unavailable(..))));

    server.restart().await.unwrap();
    settle(&*source, &delivery, release).await.unwrap();
    assert_eq!(Vec::from_iter(receive(&*source).await.iter().map(|it| count(it).0)), [1]);
}

/// Two independent servers with the same database name stand for the primaries before and after a
/// failover. They don't replicate, so a test can tell which one the host has used. Returns the old
/// server, the queue on it, and the queue on the new server.
async fn on_two_servers() -> (Postgres, Fixture, Fixture) {
    let new = Fixture::new(Order::Unordered).await;
    let (old_server, new_address) = (Postgres::start().await.unwrap(), server().await.address());
    let database = new.select("quote_ident(current_database())").await;
    let admin = Postgres::connect(&old_server.create_database().await.unwrap()).await.unwrap();
    admin.batch_execute(&format!("CREATE DATABASE {database}")).await.unwrap();
    let old =
        Fixture::at(&new.url.replace(&new_address, &old_server.address()), Order::Unordered).await;
    (old_server, old, new)
}

#[tokio::test]
async fn a_failover_leads_to_the_server_that_allows_writes() {
    let (old_server, old, new) = on_two_servers().await;
    let database = new.select("quote_ident(current_database())").await;
    old.sink.publish(outgoing("1")).await.unwrap();
    new.sink.publish(outgoing("2")).await.unwrap();

    let read_only = format!("ALTER DATABASE {database} SET default_transaction_read_only =");
    new.execute(&format!("{read_only} on")).await;
    let url = new.url.replace('@', &format!("@{},", old_server.address()));
    let timeouts = Timeouts { poll_margin: Duration::from_secs(2), ..Timeouts::default() };
    let source =
        connect_with(&url, timeouts).source(QUEUE, Order::Unordered, Provision::Assume).await;
    let source = source.unwrap();
    let next = async || try_receive(&*source).await.ok().filter(|it| !it.is_empty());
    assert_eq!(bodies(&eventually_some("the old primary", next).await), ["1"]);

    old_server.freeze();
    new.execute(&format!("{read_only} off")).await;
    assert_eq!(bodies(&eventually_some("the new primary", next).await), ["2"]);
}

#[tokio::test]
async fn a_former_primary_gets_no_messages_although_it_keeps_its_connections() {
    let (old_server, old, new) = on_two_servers().await;
    let database = new.select("quote_ident(current_database())").await;

    let read_only = format!("ALTER DATABASE {database} SET default_transaction_read_only =");
    new.execute(&format!("{read_only} on")).await;
    let url = new.url.replace('@', &format!("@{},", old_server.address()));
    let sink = connect(&url).sink(QUEUE, Provision::Validate).await.unwrap();
    sink.publish(outgoing("1")).await.unwrap();

    old.execute("ALTER SYSTEM SET default_transaction_read_only = on").await;
    old.execute("SELECT pg_reload_conf()").await;
    eventually_some("no primary", async || {
        sink.depth().await.err().filter(|error| error.to_string().contains("does not allow writes"))
    })
    .await;
    assert!(sink.publish(outgoing("2")).await.is_err());

    new.execute(&format!("{read_only} off")).await;
    sink.publish(outgoing("3")).await.unwrap();
    let messages = "SELECT array_agg(message) FROM pgmq.q_orders";
    assert_eq!([old.select(messages).await, new.select(messages).await], ["{1}", "{3}"]);
}

#[tokio::test]
async fn a_removal_whose_answer_is_lost_is_reported_as_unknown() {
    let fixture = Fixture::new(Order::Unordered).await;
    let address = server().await.address();
    let proxy = TcpProxy::start(&address).await.unwrap();
    let pgmq = connect(&fixture.url.replace(&address, &proxy.address()));
    let source = pgmq.source(QUEUE, Order::Unordered, Provision::Assume).await.unwrap();
    fixture.sink.publish(outgoing("1")).await.unwrap();
    let delivery = receive(&*source).await.remove(0);

    proxy.lose_answers(b"DELETE", 1);
    // The first removal takes effect, but its answer is lost. So the retry finds no row.
    for expected in [SettleFailure::Retry, SettleFailure::Gone] {
        let error = settle(&*source, &delivery, Action::Remove).await.unwrap_err();
        assert_eq!(error.failure, expected);
    }
}

#[tokio::test]
async fn locked_queues_do_not_stop_the_others() {
    let fixture = Fixture::new(Order::Unordered).await;
    let patient = Timeouts { poll_margin: Duration::from_mins(5), ..Timeouts::default() };
    let pgmq = connect_with(&fixture.url, patient);
    let other = pgmq.sink("other", Provision::Create).await.unwrap();
    fixture.sink.publish(outgoing("1")).await.unwrap();

    // Five sources of the locked queue together want more connections than the host's pool has.
    let open = async |_| pgmq.source(QUEUE, Order::Unordered, Provision::Assume).await.unwrap();
    let locked = join_all((0..5).map(open)).await;
    fixture.execute("BEGIN; LOCK pgmq.q_orders").await;

    let receives = locked.iter().cycle().take(50).map(|source| receive(&**source));
    let (received, ()) = tokio::join!(join_all(receives), async {
        other.publish(outgoing("2")).await.unwrap();
        fixture.execute("COMMIT").await;
    });
    ack(&*locked[0], &received.concat()[0]).await;
}

#[tokio::test]
async fn tls_needs_a_trusted_certificate() {
    let fixture = Fixture::new(Order::Unordered).await;
    let open = async |parameter: &str| {
        let url = format!("{}?{parameter}", fixture.url);
        connect(&url).sink(QUEUE, Provision::Validate).await.map(drop)
    };

    open(&format!("sslrootcert={}", server().await.ca_file().display())).await.unwrap();
    let error = open("sslmode=require").await.unwrap_err().to_string();
    assert!(error.contains("add `sslrootcert=PATH`"), "{error}");
}

//! Servers that delete entries, fill up, or fail over.

use std::time::Duration;

use pumphouse_broker_common::MemoryBookmark;
use pumphouse_contract::ports::{PublishError, ReceiveError, Source};
use pumphouse_test_support::{ack, body, outgoing, reject, release, request};

use crate::streams::{SOURCE, Streams};
use crate::{LEASE, Server, receive_now};

against_each!(
    trimmed_entries_are_counted_unless_they_were_acknowledged,
    deleted_entries_that_nobody_has_read_are_counted_once,
    a_replaced_stream_is_reported,
    a_lost_group_continues_at_its_bookmark,
    the_entry_with_the_highest_possible_id_can_be_retried,
    a_call_can_finish_although_its_entry_was_deleted,
    without_create_a_lost_stream_stays_missing,
    a_full_server_takes_no_message_but_can_be_emptied,
    after_a_failover_the_host_connects_to_the_new_primary,
    counts_and_delays_survive_a_crash,
);

async fn trimmed_entries_are_counted_unless_they_were_acknowledged(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;

    // The trim deletes two entries before the group has read any.
    let _ = ["unread", "unread", "acknowledged", "deferred"].map(|text| server.add("orders", text));
    server.run_line("XTRIM orders MAXLEN 2");
    let [acknowledged, deferred] = receive_now(&*source).await.try_into().unwrap();
    assert_eq!(source.lost(), 2);

    ack(&*source, &acknowledged).await;
    release(&*source, &deferred, Duration::ZERO).await;
    server.add("orders", "unread");
    server.run_line("XTRIM orders MAXLEN 0");
    server.add("orders", "next");

    let mut deliveries = receive_now(&*source).await;
    deliveries.extend(receive_now(&*source).await);
    assert_eq!(Vec::from_iter(deliveries.iter().map(body)), ["next"]);
    assert_eq!((source.lost(), server.unfinished("orders")), (4, 1));
    assert!(source.notice().unwrap().starts_with("4 entries of stream orders were deleted"));
}

async fn deleted_entries_that_nobody_has_read_are_counted_once(server: Server) {
    // Create the group by hand, so that Redis doesn't know how many entries it has read.
    server.add("orders", "skipped");
    server.run_line("XGROUP CREATE orders work $");
    let streams = Streams::new(&server.url()).await;
    let (source, other_host) = (streams.open_source().await, streams.open_source().await);
    receive_now(&*source).await;

    // The host must notice this trim, although no entry is left for it to receive.
    let _ = ["trimmed", "trimmed"].map(|text| server.add("orders", text));
    server.run_line("XTRIM orders MAXLEN 0");
    receive_now(&*source).await;
    assert_eq!(source.lost(), 2);

    let [_, _, deleted, _] =
        ["trimmed", "kept", "deleted", "kept"].map(|text| server.add("orders", text));
    server.run(&["XDEL", "orders", &deleted]);
    server.run_line("XTRIM orders MAXLEN 2");
    assert_eq!(receive_now(&*source).await.len(), 2);
    receive_now(&*source).await;
    receive_now(&*other_host).await;
    assert_eq!((source.lost(), other_host.lost()), (4, 0));
}

async fn a_replaced_stream_is_reported(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    server.add("orders", "text");
    receive_now(&*source).await;
    assert_eq!(source.notice(), None);

    server.run_line("DEL orders");
    server.run_line("XGROUP CREATE orders work $ MKSTREAM");
    receive_now(&*source).await;
    assert!(source.notice().unwrap().contains("has gone back from 1 added entries to 0"));
}

async fn a_lost_group_continues_at_its_bookmark(server: Server) {
    let latest = SOURCE.replace("earliest", "latest");
    let streams = Streams::with(&server.url(), "provision = 'create'", &latest, "dead").await;
    let bookmark = MemoryBookmark::default();
    let open = async || streams.connection.open_source_at(&streams.source, &bookmark).await;
    let assert_gets = async |source: &dyn Source, expected: &[&str]| {
        assert_eq!(Vec::from_iter(receive_now(source).await.iter().map(body)), expected);
    };

    server.add("orders", "before the first start");
    let source = open().await.unwrap().source;
    server.add("orders", "pending");
    assert_gets(&*source, &["pending"]).await;

    // The group disappears while the host runs.
    server.run_line("XGROUP DESTROY orders work");
    source.receive(request(1, Duration::ZERO, LEASE)).await.unwrap_err();
    assert_gets(&*source, &["pending"]).await;

    // It disappears after a restart, while the host is stopped.
    assert_eq!(open().await.unwrap().source.notice(), None);
    server.run_line("XGROUP DESTROY orders work");
    server.add("orders", "waiting");
    let source = open().await.unwrap().source;
    assert_gets(&*source, &["pending", "waiting"]).await;
    assert!(source.notice().unwrap().contains("has disappeared"));

    // A new stream has lower ids.
    server.run_line("DEL orders");
    server.run_line("XADD orders 1-0 body new");
    assert_gets(&*open().await.unwrap().source, &["new"]).await;
}

async fn the_entry_with_the_highest_possible_id_can_be_retried(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    server.run_line(&format!("XADD orders {0}-{0} body text", u64::MAX));

    release(&*source, &receive_now(&*source).await[0], Duration::ZERO).await;
    assert_eq!(receive_now(&*source).await.len(), 1);
    assert!(streams.open_publisher().await.depth().await.is_ok());
}

async fn a_call_can_finish_although_its_entry_was_deleted(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let id = server.add("orders", "text");
    let delivery = receive_now(&*source).await.remove(0);

    server.run(&["XDEL", "orders", &id]);
    for _ in 0..2 {
        source.extend(delivery.receipt.clone(), LEASE).await.unwrap();
    }
    ack(&*source, &delivery).await;
    assert_eq!(source.lost(), 1);
}

async fn without_create_a_lost_stream_stays_missing(server: Server) {
    server.run_line("XGROUP CREATE orders work 0 MKSTREAM");
    server.add("events", "text");
    let streams = Streams::with(&server.url(), "", SOURCE, "dead").await;
    let (source, events) = (streams.open_source().await, streams.open_sink(&streams.events).await);
    receive_now(&*source).await;

    server.run_line("FLUSHALL");
    let received = source.receive(request(1, Duration::ZERO, LEASE)).await;
    assert!(matches!(received, Err(ReceiveError::Missing(..))), "{received:?}");
    let published = events.publish(outgoing("text")).await;
    assert!(matches!(published, Err(PublishError::Missing(..))), "{published:?}");
    assert!(source.notice().unwrap().contains("has disappeared"));
    assert_eq!(server.run_line("DBSIZE"), 0);
}

async fn a_full_server_takes_no_message_but_can_be_emptied(server: Server) {
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let sink = streams.open_sink(&streams.dead_letters.endpoint).await;
    server.add("orders", "text");
    server.add("dead", "text");
    server.run_line("CONFIG SET maxmemory 1");

    let delivery = receive_now(&*source).await.remove(0);
    let published = sink.publish(reject(&delivery, "why")).await;
    assert!(matches!(published, Err(PublishError::Full(..))), "{published:?}");
    source.extend(delivery.receipt.clone(), LEASE).await.unwrap();
    ack(&*source, &delivery).await;

    let reader = streams.open_reader().await;
    ack(&*reader, &receive_now(&*reader).await[0]).await;
    assert_eq!(server.run_line("XLEN dead"), 0);
}

async fn after_a_failover_the_host_connects_to_the_new_primary(old: Server) {
    let new = Server::start("redis", &[]).await;
    let streams = Streams::new(&old.url()).await;
    let (source, events) = (streams.open_source().await, streams.open_sink(&streams.events).await);

    // Turn the old primary into a replica, as a failover does. It keeps its connections open.
    old.run_line("REPLICAOF 127.0.0.1 1");
    let received = source.receive(request(1, Duration::ZERO, LEASE)).await;
    assert!(matches!(received, Err(ReceiveError::Unavailable(..))), "{received:?}");
    let published = events.publish(outgoing("text")).await;
    assert!(matches!(published, Err(PublishError::Unavailable(..))), "{published:?}");

    streams.set_url(&new.url());
    events.publish(outgoing("text")).await.unwrap();
    assert_eq!(new.entries("events").len(), 1);
}

async fn counts_and_delays_survive_a_crash(mut server: Server) {
    server.run_line("CONFIG SET appendfsync always");
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let _ = ["due", "delayed"].map(|text| server.add("orders", text));
    let [due, delayed] = receive_now(&*source).await.try_into().unwrap();
    release(&*source, &due, Duration::ZERO).await;
    release(&*source, &delayed, LEASE).await;

    server.restart().await;
    server.add("orders", "new");
    let streams = Streams::new(&server.url()).await;
    let source = streams.open_source().await;
    let deliveries = receive_now(&*source).await;
    let found = deliveries.iter().map(|it| (body(it), it.broker_count.count().0));
    assert_eq!(Vec::from_iter(found), [("due", 1), ("new", 0)]);
    assert_eq!(source.lost(), 0);
}

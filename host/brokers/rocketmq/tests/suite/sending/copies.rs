//! Tests that published messages arrive unchanged, above all dead letters. A dead letter adds eight
//! or nine headers with rejection metadata.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_broker_common::attributes::PACKED;
use pumphouse_contract::copy::is_dead_letter;
use pumphouse_contract::ports::publish_copy;
use pumphouse_contract::{Count, HeaderValue, Headers, Message, Outgoing};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::JavaMessage;

use super::common::*;

/// RocketMQ's own client sees the same id and content.
#[tokio::test]
async fn another_program_reads_what_is_published() {
    let (server, name) = (server().await, unique("read"));
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    let headers: Headers =
        [("KEYS", "o-1 o-2"), ("TAGS", "paid"), ("own", "ü \0 {\"\n}")].into_iter().collect();
    let message =
        Outgoing {
            headers, content_type: Some("text/plain".into()), ..keyed("\0body ü", "a key")
        };
    let id = sink.publish(message).await.expect("published");
    let got = read_with_java_client(server, &name, 1).await.pop().expect("one");
    assert_eq!((&got.id, &got.body[..]), (&id, "\0body ü".as_bytes()));
    assert_eq!((got.tag.as_deref(), got.keys.as_deref()), (Some("paid"), Some("o-1 o-2")));
    assert_eq!(got.group.as_deref(), Some("a key"));
    let custom = ["own", "content-type"].map(|name| got.properties.get(name).map(String::as_str));
    assert_eq!(custom, [Some("ü \0 {\"\n}"), Some("text/plain")]);
    assert!((got.store_ms - got.born_ms).abs() < 10_000, "{got:?}");
    // Our own source reads the same.
    let source = open(&rocketmq, spec(&name, Kind::Normal)).await;
    let ours = receive_one(source.as_ref()).await;
    assert_eq!((&ours.message.id, &ours.message.body[..]), (&id, "\0body ü".as_bytes()));
    assert_eq!(ours.message.headers.len(), 3, "{:?}", ours.message.headers);
    assert_eq!(ours.message.headers.text("KEYS"), Some("o-1 o-2"));
    assert_eq!(ours.message.content_type.as_deref(), Some("text/plain"));
    ack(source.as_ref(), &ours).await;
    rocketmq.close().await;
}

/// The sizes range from 0 to RocketMQ's limit. RocketMQ doesn't accept an empty body, so the sink
/// sends a placeholder for it.
#[tokio::test]
async fn bodies_of_every_size_arrive_byte_for_byte() {
    let (server, name) = (server().await, unique("sizes"));
    let rocketmq = connect(&server.namesrv()).await;
    let source = open(&rocketmq, spec(&name, Kind::Normal)).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    for size in [0, 1, 5_000, 4 * 1024 * 1024] {
        let body: Bytes = (0..size).map(|at| (at % 251) as u8).collect::<Vec<_>>().into();
        let message = Outgoing { body: body.clone(), ..Outgoing::default() };
        sink.publish(message).await.expect("published");
        let got = receive_one(source.as_ref()).await;
        assert!(got.message.body == body && got.message.headers.is_empty(), "{size}");
        ack(source.as_ref(), &got).await;
    }
    rocketmq.close().await;
}

/// A dead letter's metadata is stored as normal properties. It has none of the original's system
/// properties (C-11).
#[tokio::test]
async fn c_11_metadata_is_readable_by_other_programs() {
    let (server, name, dead) = (server().await, unique("orders"), unique("dead"));
    let rocketmq = connect(&server.namesrv()).await;
    let source = open(&rocketmq, spec(&name, Kind::Normal)).await;
    let destination = sink(&rocketmq, &dead, Kind::Normal).await;
    let message = JavaMessage::new("body").tag("t").property("own", "x");
    server.java_client().send(&name, &[message]).await.expect("sent");
    let original = receive_one(source.as_ref()).await;
    let id = destination.publish(reject(&original, "ü")).await.expect("published");
    ack(source.as_ref(), &original).await;
    let got = read_with_java_client(server, &dead, 1).await.pop().expect("one");
    let published_at = original.message.published_at.expect("a time").rfc3339();
    let expected: BTreeMap<&str, &str> = [
        ("own", "x"),
        ("TAGS", "t"),
        ("originalTimestamp", &published_at),
        ("originalTopic", "orders"),
        ("rejectionReason", "Unacceptable"),
        ("rejectionMessage", "ü"),
        ("rejectionTimestamp", "2026-11-30T02:50:14.123Z"),
        ("originalMessageId", &original.message.id),
        ("rejectedBy", "orders/acme/orders@abc"),
        ("deliveryCount", "1"),
    ]
    .into();
    for (name, value) in &expected {
        assert_eq!(got.properties.get(*name).map(String::as_str), Some(*value), "{name}");
    }
    // The broker and its client add these to every message.
    let system = ["UNIQ_KEY", "CLUSTER", "MSG_REGION", "TRACE_ON", "MIN_OFFSET", "MAX_OFFSET"];
    let client = ["CONSUME_START_TIME", "WAIT"];
    for (name, value) in &got.properties {
        let known = expected.contains_key(name.as_str())
            || system.iter().chain(&client).any(|other| other == name);
        assert!(known, "{name}: {value}");
    }
    assert_eq!((got.id.as_str(), got.reconsume_times), (id.as_str(), 0));
    rocketmq.close().await;
}

/// A dead letter keeps headers that can't be properties, and more headers than fit into the
/// properties (C-11).
#[tokio::test]
async fn c_11_a_copy_keeps_headers_that_cannot_be_properties() {
    let (server, dead) = (server().await, unique("odd"));
    let rocketmq = connect(&server.namesrv()).await;
    let destination = sink(&rocketmq, &dead, Kind::Normal).await;
    let copies = open(&rocketmq, spec(&dead, Kind::Normal)).await;
    let unusual: Headers = [
        ("", HeaderValue::from("no name")),
        ("empty", HeaderValue::from("")),
        ("CORRELATION_ID", HeaderValue::from("c-1")),
        ("POP_CK", HeaderValue::from("7 1700000000000 1000 3 1 broker-9 5 9")),
        ("UNIQ_KEY", HeaderValue::from("another's")),
        ("__SHARDINGKEY", HeaderValue::from("another's")),
        ("__RMQ.TRANSIENT.X", HeaderValue::from("1")),
        ("separators", HeaderValue::from("a\u{2}b\u{1}c")),
        ("bytes", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ("number", HeaderValue::Number("12".into())),
        (PACKED, HeaderValue::from("a sender's own")),
    ]
    .into_iter()
    .collect();
    let large = (0..40).map(|at| (format!("h{at}"), HeaderValue::from("ü".repeat(1_000))));
    let large: Headers = large.collect();
    for headers in [unusual, large] {
        let message = Message {
            id: "m-1".into(),
            headers: headers.clone(),
            body: Bytes::from_static(b"body"),
            ..Message::default()
        };
        let copy = reject_message(&message, Count(2), &"d".repeat(20_000));
        destination.publish(copy).await.expect("published");
        let copy = receive_one(copies.as_ref()).await;
        for (name, value) in headers.iter() {
            assert_eq!(copy.message.headers.get(name), Some(value), "{name}");
        }
        assert_eq!(copy.message.headers.len(), headers.len() + 8);
        assert_eq!((&copy.message.body[..], &copy.message.ordering_key), (&b"body"[..], &None));
        ack(copies.as_ref(), &copy).await;
    }
    rocketmq.close().await;
}

/// C-11: the headers leave no room for the metadata, and the body leaves no room for the headers.
#[tokio::test]
async fn c_11_metadata_shrinks_if_headers_and_body_are_near_their_limits() {
    let (server, dead) = (server().await, unique("full"));
    let rocketmq = connect(&server.namesrv()).await;
    let destination = sink(&rocketmq, &dead, Kind::Normal).await;
    let copies = open(&rocketmq, spec(&dead, Kind::Normal)).await;
    let message = Message {
        id: "m-1".into(),
        headers: [("h", "v".repeat(31_680))].into_iter().collect(),
        body: random_bytes(4 * 1024 * 1024).into(),
        ..Message::default()
    };
    let copy = reject_message(&message, Count(2), "no");
    publish_copy(destination.as_ref(), copy).await.expect("published");
    let copy = receive_one(copies.as_ref()).await;
    assert!(copy.message.body == message.body && is_dead_letter(&copy.message.headers));
    assert_eq!(copy.message.headers.get("h"), message.headers.get("h"));
    ack(copies.as_ref(), &copy).await;
    rocketmq.close().await;
}

/// The first body fits with zlib. The second needs zstd, because zlib doesn't find repetitions that
/// are 64 KiB apart.
#[tokio::test]
async fn c_11_a_copy_above_the_brokers_limit_is_compressed() {
    let (server, dead) = (server().await, unique("compressed"));
    let rocketmq = connect(&server.namesrv()).await;
    let destination = sink(&rocketmq, &dead, Kind::Normal).await;
    let copies = open(&rocketmq, spec(&dead, Kind::Normal)).await;

    for body in [vec![7; 6 << 20], random_bytes(64 << 10).repeat(70)] {
        let message = Message { id: "m-1".into(), body: body.into(), ..Message::default() };
        destination.publish(reject_message(&message, Count(2), "no")).await.expect("published");

        let copy = receive_one(copies.as_ref()).await;
        assert!(copy.message.body == message.body && is_dead_letter(&copy.message.headers));
        ack(copies.as_ref(), &copy).await;
    }
    rocketmq.close().await;
}

/// The original's delay must not delay its dead letter (C-11).
#[tokio::test]
async fn c_11_the_copy_of_a_delayed_message_is_not_delayed() {
    let (server, name, dead) = (server().await, unique("delayed"), unique("dead"));
    let rocketmq = connect(&server.namesrv()).await;
    let source = open(&rocketmq, spec(&name, Kind::Normal)).await;
    let destination = sink(&rocketmq, &dead, Kind::Normal).await;
    let copies = open(&rocketmq, spec(&dead, Kind::Normal)).await;
    let message = JavaMessage::new("body").delay(Duration::from_secs(2));
    server.java_client().send(&name, &[message]).await.expect("sent");
    let original = receive_one(source.as_ref()).await;
    let mut copy = reject(&original, "no");
    // An original from another broker can have such headers. Both delays are longer than
    // the test waits.
    copy.headers.set("DELAY", "9");
    copy.headers.set("TIMER_DELAY_SEC", "3600");
    destination.publish(copy).await.expect("published");
    let copy = receive_one(copies.as_ref()).await;
    let shown = ["DELAY", "TIMER_DELAY_SEC"].map(|name| copy.message.headers.text(name));
    assert_eq!(shown, [Some("9"), Some("3600")]);
    assert_eq!(copy.message.headers.len(), 9 + 2, "{:?}", copy.message.headers);
    rocketmq.close().await;
}

use super::common::count;
use pumphouse_contract::Count;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{Action, ReceiveError};
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::remoting::code;

use super::common::{Fixture, LONG_LEASE, body, open, receive_with_lease, request, send, settle};
use super::faults::behind_proxy;

/// User properties become headers, and RocketMQ's own don't.
#[tokio::test]
async fn properties_and_body_are_decoded() {
    let fixture = Fixture::open(Kind::Normal).await;
    let properties = "UNIQ_KEY\u{1}the-id\u{2}KEYS\u{1}k1 k2\u{2}TAGS\u{1}new\u{2}color\u{1}red\u{2}\
        content-type\u{1}text/plain\u{2}__SHARDINGKEY\u{1}group\u{2}WAIT\u{1}true\u{2}";
    send(&fixture.brokers[0], &fixture.name, 1, properties, "bødy".as_bytes(), 0).await;
    let got = fixture.receive_one().await;
    let message = &got.message;
    assert_eq!((message.id.as_str(), body(&got)), ("the-id", "bødy"));
    let headers: Vec<_> = message.headers.iter().map(|(name, it)| (name, it.as_str())).collect();
    assert_eq!(headers, [("KEYS", Some("k1 k2")), ("TAGS", Some("new")), ("color", Some("red"))]);
    assert_eq!(message.content_type.as_deref(), Some("text/plain"));
    assert_eq!(message.ordering_key.as_deref(), Some("group"));
    assert!(message.published_at > Some(Timestamp(1_700_000_000_000)));
    assert_eq!(got.undecodable, None);
    fixture.ack(&got).await;
}

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test]
async fn receives_do_not_wait_after_an_interrupt() {
    let (fixture, proxy) = behind_proxy(Kind::Normal).await;
    fixture.source.interrupt();
    let got = fixture.source.receive(request(1, 30 * SECOND, LONG_LEASE)).await.expect("a receive");
    assert!(got.is_empty());
    let pops = proxy.requests().into_iter().filter(|request| request.code == code::POP_MESSAGE);
    let waits: Vec<_> = pops.map(|pop| pop.field("pollTime").map(str::to_owned)).collect();
    assert_eq!(waits, [Some("0".to_owned())]);

    fixture.send("body").await;
    assert_eq!(body(&receive_with_lease(fixture.source.as_ref(), LONG_LEASE).await), "body");
}

/// A sender may have copied a message with all its properties, including a receipt. The source must
/// not use that receipt.
#[tokio::test]
async fn a_receipt_from_the_sender_is_ignored() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let fixture = Fixture::open(kind).await;
        let properties = "POP_CK\u{1}7 1700000000000 1000 3 1 broker-9 5 9\u{2}";
        send(&fixture.brokers[0], &fixture.name, 0, properties, b"body", 0).await;
        let first = fixture.receive_one().await;
        fixture.release(&first, Duration::ZERO).await;
        let again = fixture.receive_one().await;
        assert_eq!(again.broker_count.count().0, 1, "{kind:?}");
        fixture.ack(&again).await;
        assert!(fixture.is_empty_for(3 * SECOND).await, "{kind:?}");
    }
}

/// Tags also filter redeliveries.
#[tokio::test]
async fn tags_filter_messages() {
    let fixture = Fixture::open(Kind::Normal).await;
    let spec = pumphouse_rocketmq::SourceSpec {
        tags: Some("a || b".into()),
        ..super::common::spec(&fixture.name, Kind::Normal)
    };
    let source = fixture.rocketmq.source(spec).await.expect("a source");
    for tag in ["a", "c", "b"] {
        let properties = format!("TAGS\u{1}{tag}\u{2}");
        send(&fixture.brokers[0], &fixture.name, 0, &properties, tag.as_bytes(), 0).await;
    }
    let mut seen = Vec::new();
    while seen.len() < 4 {
        let got = receive_with_lease(source.as_ref(), LONG_LEASE).await;
        let again = got.broker_count.count().0 > 0;
        let action = if again { Action::Remove } else { Action::Release(Duration::ZERO) };
        settle(source.as_ref(), &got, action).await.expect("settled");
        seen.push(body(&got).to_owned());
    }
    seen.sort();
    assert_eq!(seen, ["a", "a", "b", "b"]);
    assert!(source.receive(request(1, SECOND, LONG_LEASE)).await.expect("a receive").is_empty());
}

#[tokio::test]
async fn a_missing_topic_or_group_is_reported() {
    let fixture = Fixture::open(Kind::Normal).await;
    let topic = open(&fixture.rocketmq, "no-such-topic", Kind::Normal).await;
    let error = topic.receive(request(1, SECOND, LONG_LEASE)).await.expect_err("no topic");
    assert!(matches!(error, ReceiveError::Missing(..)), "{error}");
    assert!(error.to_string().contains("no-such-topic"), "{error}");
    let spec = pumphouse_rocketmq::SourceSpec {
        group: "no-such-group".into(),
        ..super::common::spec(&fixture.name, Kind::Normal)
    };
    let group = fixture.rocketmq.source(spec).await.expect("a source");
    let error = group.receive(request(1, SECOND, LONG_LEASE)).await.expect_err("no group");
    assert!(matches!(error, ReceiveError::Missing(..)), "{error}");
    assert!(error.to_string().contains("no-such-group"), "{error}");
}

async fn fill(fixture: &Fixture, queue: u32, bodies: &[&str]) {
    for body in bodies {
        let id = format!("UNIQ_KEY\u{1}{body}\u{2}__SHARDINGKEY\u{1}{queue}\u{2}");
        send(&fixture.brokers[0], &fixture.name, queue, &id, body.as_bytes(), 0).await;
    }
}

/// A pop can return several messages of one queue. If the first is deferred, the others must be
/// given back too, and all their counts rise. This is why the host asks a FIFO topic for one
/// message at a time (C-18).
#[tokio::test]
async fn c_18_a_fifo_pop_raises_the_counts_of_all_its_messages() {
    let fixture = Fixture::open(Kind::Fifo).await;
    fill(&fixture, 0, &["a1", "a2", "a3"]).await;
    let first = fixture.source.receive(request(3, SECOND, LONG_LEASE)).await.expect("a receive");
    assert_eq!(first.iter().map(body).collect::<Vec<_>>(), ["a1", "a2", "a3"]);
    for one in first.iter().rev() {
        fixture.release(one, Duration::ZERO).await;
    }
    let again = fixture.source.receive(request(3, SECOND, LONG_LEASE)).await.expect("a receive");
    let counts: Vec<_> = again.iter().map(|it| (body(it), count(it))).collect();
    assert_eq!(counts, [("a1", Count(1)), ("a2", Count(1)), ("a3", Count(1))]);
    for one in &again {
        fixture.ack(one).await;
    }
    assert!(fixture.is_empty_for(SECOND).await);
}

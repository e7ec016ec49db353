//! Topics and groups that other programs have used before, or still use.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Bookmark, Broker, Connection, ConnectionConfig, Endpoint, MemoryBookmark, Section, Settings,
    SourceConfig,
};
use pumphouse_contract::ports::Source;
use pumphouse_rocketmq::{Kind, Provision, ProvisionError, RocketmqBroker, SourceSpec, Start};
use pumphouse_test_brokers::remoting::{self, Message, SendBack};
use pumphouse_test_brokers::{JavaClient, TopicKind};
use pumphouse_test_support::{ack, eventually_some, release};

use super::common::{
    ARRIVAL_TIMEOUT, Fixture, body, count, send, server, settings, spec, wait_for_route,
};
use crate::shared::{receive_one, unique};

fn validated(name: &str) -> SourceSpec {
    SourceSpec { provision: Provision::Validate, ..spec(name, Kind::Normal) }
}

async fn open(fixture: &Fixture, spec: SourceSpec) -> Arc<dyn Source> {
    fixture.rocketmq.source(spec).await.expect("a source")
}

async fn wait_for_backlog(fixture: &Fixture, topic: &str, expected: u64) {
    let backlog = async || fixture.rocketmq.backlog(topic).await.expect("a backlog");
    let what = format!("{expected} messages in {topic}");
    eventually_some(&what, async || (backlog().await == expected).then_some(())).await;
}

/// Waits until the topic's queues have this many messages. The broker confirms a message shortly
/// before it adds the message to a queue.
async fn wait_until_stored(fixture: &Fixture, messages: u64) {
    eventually_some("the stored messages", async || {
        let offsets = remoting::offsets(&fixture.brokers[0], &fixture.name, &fixture.name).await;
        (offsets.expect("offsets").stored >= messages).then_some(())
    })
    .await;
}

#[tokio::test]
async fn the_retries_of_a_push_consumer_are_counted_received_and_settled() {
    let fixture = Fixture::open(Kind::Normal).await;
    let (name, topic) = (&fixture.name, format!("%RETRY%{}", fixture.name));
    assert_eq!(fixture.rocketmq.backlog(&topic).await, Ok(0));
    let message = Message { body: b"failed", ..Message::default() };
    let sent = remoting::send_and_fail(&fixture.brokers[0], name, name, message, SendBack::Retry);
    let id = sent.await.expect("sent back");
    wait_for_backlog(&fixture, &topic, 1).await;

    let source = open(&fixture, SourceSpec { topic: topic.clone(), ..validated(name) }).await;
    let first = receive_one(source.as_ref()).await;
    assert_eq!((&first.message.id, body(&first), count(&first).0), (&id, "failed", 0));
    assert_eq!(first.message.headers.text("RETRY_TOPIC"), Some(name.as_str()));
    release(source.as_ref(), &first, Duration::ZERO).await;

    let again = receive_one(source.as_ref()).await;
    assert_eq!((&again.message.id, count(&again).0), (&id, 1));
    ack(source.as_ref(), &again).await;
    wait_for_backlog(&fixture, &topic, 0).await;
}

#[tokio::test]
async fn delay_and_transaction_topics_are_read_like_normal_ones() {
    let fixture = Fixture::open(Kind::Normal).await;
    let read = async |kind| {
        let topic = unique("typed");
        let server = server().await;
        server.create_topic(&topic, 1, kind).await.expect("a topic");
        wait_for_route(&server, &topic, 1).await;
        drop(server);

        let (broker, mut message) = (&fixture.brokers[0], Message::default());
        message.body = b"body";
        let id = if kind == TopicKind::Delay {
            message.properties.push(("TIMER_DELAY_MS", "1000"));
            remoting::send(broker, &topic, 1, message).await
        } else {
            remoting::send_in_transaction(broker, &topic, message).await
        };
        let id = id.expect("sent");

        let source = open(&fixture, SourceSpec { topic, ..validated(&fixture.name) }).await;
        let first = receive_one(source.as_ref()).await;
        assert_eq!((&first.message.id, count(&first).0), (&id, 0), "{kind:?}");
        release(source.as_ref(), &first, Duration::ZERO).await;
        let again = receive_one(source.as_ref()).await;
        assert_eq!((&again.message.id, count(&again).0), (&id, 1), "{kind:?}");
        ack(source.as_ref(), &again).await;
    };
    tokio::join!(read(TopicKind::Delay), read(TopicKind::Transaction));
}

/// All messages are in one queue, so the old message would arrive first if it weren't skipped.
#[tokio::test]
async fn only_a_new_group_starts_at_the_latest_message() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let fixture = Fixture::open(kind).await;
        let latest = SourceSpec { start: Start::Latest, ..spec(&fixture.name, kind) };
        fixture.send("old").await;
        wait_until_stored(&fixture, 1).await;

        drop(open(&fixture, latest.clone()).await);
        fixture.send("sent while the host was down").await;
        let source = open(&fixture, latest).await;
        assert_eq!(body(&receive_one(source.as_ref()).await), "sent while the host was down");
    }
}

/// A second group with the first one's bookmark stands for a group whose positions are lost.
#[tokio::test]
async fn a_group_without_a_position_continues_at_its_bookmark() {
    let (fixture, bookmark) = (Fixture::open(Kind::Normal).await, MemoryBookmark::default());
    let start_host = async |fixture: &Fixture| {
        let spec = SourceSpec::new(&fixture.name, unique("lost"), Provision::Create);
        let connection = ConnectionConfig {
            broker: RocketmqBroker::default().info(),
            name: None,
            provision: Provision::Create,
            section: Section::default(),
        };
        let endpoint = Endpoint {
            settings: Settings::new(SourceSpec { start: Start::Latest, ..spec }),
            ..Endpoint::new(&Arc::new(connection), &fixture.name)
        };
        let config = SourceConfig::new(endpoint, *fixture.source.capabilities());
        fixture.rocketmq.open_source_at(&config, &bookmark).await.expect("a source").source
    };
    fixture.send("before the first start").await;
    wait_until_stored(&fixture, 1).await;
    start_host(&fixture).await;

    // Another topic stands for one that was created again, whose first message is new.
    let replaced = Fixture::open(Kind::Normal).await;
    for (fixture, stored) in [(&fixture, 2), (&replaced, 1)] {
        let saved = bookmark.read().await.expect("a bookmark").expect("a position");
        fixture.send("waiting").await;
        wait_until_stored(fixture, stored).await;
        assert_eq!(body(&receive_one(start_host(fixture).await.as_ref()).await), "waiting");
        bookmark.save(saved).await;
    }
}

/// The broker can lose one of a group's first positions if it stores them concurrently. That is
/// rare, so the test starts many groups.
#[tokio::test]
async fn a_new_group_starts_at_the_latest_message_of_every_queue() {
    const QUEUES: u32 = 8;

    let server = server().await;
    let fixture = Fixture::with(&server, settings(&server.namesrv()), Kind::Normal, QUEUES).await;
    drop(server);

    let (broker, topic) = (&fixture.brokers[0], &fixture.name);
    for queue in 0..QUEUES {
        send(broker, topic, queue, "", b"old", 0).await;
    }
    wait_until_stored(&fixture, QUEUES.into()).await;

    for _ in 0..100 {
        let group = unique("late");
        let spec = SourceSpec::new(topic, &group, Provision::Create);
        drop(open(&fixture, SourceSpec { start: Start::Latest, ..spec }).await);

        let offsets = remoting::offsets(broker, topic, &group).await.expect("offsets");
        assert_eq!(offsets.consumed, u64::from(QUEUES));
    }
}

/// The broker filters by the hashes of tags, and `Aa` and `BB` have the same hash in Java.
#[tokio::test]
async fn a_tag_with_the_same_hash_is_skipped() {
    for kind in [Kind::Normal, Kind::Fifo] {
        let fixture = Fixture::open(kind).await;
        for tag in ["BB", "Aa"] {
            let properties = format!("TAGS\u{1}{tag}\u{2}");
            send(&fixture.brokers[0], &fixture.name, 0, &properties, tag.as_bytes(), 0).await;
        }
        let spec = SourceSpec { tags: Some("Aa".into()), ..spec(&fixture.name, kind) };
        let source = open(&fixture, spec).await;
        assert_eq!(body(&receive_one(source.as_ref()).await), "Aa", "{kind:?}");
    }
}

#[tokio::test]
async fn a_group_is_refused_while_a_client_reads_it_with_other_tags() {
    let fixture = Fixture::open(Kind::Normal).await;
    let name = &fixture.name;
    let java = JavaClient::new(&server().await.namesrv());
    let paid = SourceSpec { tags: Some("paid".into()), ..validated(name) };

    let refusal = async {
        loop {
            match fixture.rocketmq.source(paid.clone()).await {
                Err(error @ ProvisionError::Differs { .. }) => break error.to_string(),
                _ => tokio::time::sleep(Duration::from_millis(200)).await,
            }
        }
    };
    let refusal = tokio::select! {
        result = java.receive(name, name, 1, ARRIVAL_TIMEOUT) => panic!("not refused: {result:?}"),
        refusal = refusal => refusal,
    };
    assert!(refusal.contains(r#"reads the tags "*", not "paid""#), "{refusal}");
}

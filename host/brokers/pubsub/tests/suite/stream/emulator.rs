//! Streams against Google's emulator. It ignores flow control, loses everything when it restarts,
//! and sends no response to a new stream until it has a message.

use std::time::{Duration, Instant};

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    DeadLetterPolicy, PublishRequest, PubsubMessage, Subscription, Topic,
};
use pumphouse_test_brokers::PubsubEmulator;
use pumphouse_test_support::eventually;
use tonic::transport::Channel;

use super::{Reader, S, text, texts};

const TOPIC: &str = "projects/project/topics/work";
const DEAD: &str = "projects/project/topics/dead";

/// Creates topics and the subscription `sub`, which counts deliveries.
async fn create_subscription(emulator: &PubsubEmulator) {
    let channel = Channel::from_shared(emulator.endpoint()).unwrap().connect().await.unwrap();
    let mut publisher = PublisherClient::new(channel.clone());
    for name in [TOPIC, DEAD] {
        let topic = Topic { name: name.to_owned(), ..Topic::default() };
        publisher.create_topic(topic).await.unwrap();
    }
    let policy =
        DeadLetterPolicy { dead_letter_topic: DEAD.to_owned(), max_delivery_attempts: 100 };
    let subscription = Subscription {
        name: "projects/project/subscriptions/sub".to_owned(),
        topic: TOPIC.to_owned(),
        enable_message_ordering: true,
        ack_deadline_seconds: 10,
        dead_letter_policy: Some(policy),
        ..Subscription::default()
    };
    SubscriberClient::new(channel).create_subscription(subscription).await.unwrap();
}

async fn publish(emulator: &PubsubEmulator, key: &str, data: &[&str]) {
    let channel = Channel::from_shared(emulator.endpoint()).unwrap().connect().await.unwrap();
    let message = |data: &&str| PubsubMessage {
        data: data.as_bytes().to_vec().into(),
        ordering_key: key.to_owned(),
        ..PubsubMessage::default()
    };
    let messages = data.iter().map(message).collect();
    let request = PublishRequest { topic: TOPIC.to_owned(), messages };
    PublisherClient::new(channel).publish(request).await.unwrap();
}

async fn wait_for_buffered(reader: &Reader, expected: usize) {
    eventually(&format!("{expected} buffered"), || reader.source.buffered() == expected).await;
}

/// When the host releases a key's first message for a later delivery, it must release the key's
/// buffered messages too, to keep their order (S-6). That raises their delivery counts.
#[tokio::test]
async fn releasing_a_message_keeps_its_keys_order_and_raises_later_counts() {
    let emulator = PubsubEmulator::start().await.unwrap();
    create_subscription(&emulator).await;
    let reader = Reader::new(&emulator.endpoint(), |spec| spec.ordered = true).await;
    // The first receive opens the stream, and succeeds although there is no message yet.
    assert_eq!(reader.receive_for(1, S(0)).await.unwrap().len(), 0);
    publish(&emulator, "k", &["a", "b", "c"]).await;
    let mut seen = Vec::new();
    for delay in [S(0), S(2)] {
        let head = reader.receive_one().await;
        seen.push((text(&head), head.broker_count.count().0));
        wait_for_buffered(&reader, 2).await;
        reader.release(vec![head], delay).await;
    }
    // The emulator pushes `d` immediately, although the earlier messages of its key were released.
    // So the source releases `d` too, which gives it the count 1.
    publish(&emulator, "k", &["d"]).await;
    for _ in 0..4 {
        let next = reader.receive_one().await;
        seen.push((text(&next), next.broker_count.count().0));
        reader.ack(vec![next]).await;
    }
    let expected = [("a", 0), ("a", 1), ("a", 2), ("b", 2), ("c", 2), ("d", 1)];
    assert_eq!(seen, expected.map(|(data, count)| (data.to_owned(), count)));
    assert_eq!(reader.receive_for(1, S(1)).await.unwrap().len(), 0);
}

#[tokio::test]
async fn messages_can_stay_buffered_for_longer_than_one_lease() {
    let emulator = PubsubEmulator::start().await.unwrap();
    create_subscription(&emulator).await;
    let reader = Reader::new(&emulator.endpoint(), |spec| spec.ordered = true).await;
    publish(&emulator, "k", &["a", "b"]).await;
    publish(&emulator, "l", &["x"]).await;
    let first = reader.receive_one().await;
    wait_for_buffered(&reader, 2).await;
    reader.ack(vec![first]).await;
    tokio::time::sleep(S(44)).await;
    assert_eq!(reader.source.buffered(), 2, "the stream's lease is 40 s");
    let rest = reader.receive(10).await.unwrap();
    assert!(rest.iter().all(|one| one.broker_count.count().0 == 0), "{rest:?}");
    assert!(rest.iter().all(|one| one.lease.left(reader.clock.now()) >= S(10)));
    let mut handled = texts(&rest);
    handled.sort();
    assert_eq!(handled, ["b", "x"]);
    reader.ack(rest).await;
}

/// The emulator is killed while a message is handled, and loses everything.
#[tokio::test]
async fn a_stream_reports_a_restart_and_recovers() {
    let mut emulator = PubsubEmulator::start().await.unwrap();
    create_subscription(&emulator).await;
    let reader = Reader::new(&emulator.endpoint(), |spec| spec.ordered = true).await;
    publish(&emulator, "k", &["a", "b"]).await;
    let head = reader.receive_one().await;
    wait_for_buffered(&reader, 1).await;
    emulator.kill();
    let end = Instant::now() + S(60);
    while reader.receive_for(1, S(0)).await.is_ok() {
        assert!(Instant::now() < end, "the outage is not reported");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    emulator.restart().await.unwrap();
    create_subscription(&emulator).await;
    // Acknowledge before the next publish. The restarted emulator reuses ack ids, so this ack could
    // otherwise hit the new message.
    reader.ack(vec![head]).await;
    publish(&emulator, "l", &["x"]).await;
    let mut handled = Vec::new();
    while handled.len() < 2 {
        let next = reader.receive_one().await;
        handled.push(text(&next));
        reader.ack(vec![next]).await;
    }
    handled.sort();
    assert_eq!(handled, ["b", "x"], "buffered and new messages are both delivered");
}

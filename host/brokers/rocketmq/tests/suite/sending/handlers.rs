//! Messages that handlers publish: checks and delays.

use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Outgoing;
use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::TopicKind;
use pumphouse_test_support::from_handler;

use super::common::*;
use crate::shared::wait_for_route;

fn delayed(delay: Duration) -> Outgoing {
    Outgoing { delay: Some(delay), ..from_handler(0, Some("a key")) }
}

#[tokio::test]
async fn a_delayed_message_arrives_after_its_delay() {
    join_all([TopicKind::Normal, TopicKind::Delay].map(check_delay)).await;
}

async fn check_delay(topic_kind: TopicKind) {
    let (server, name) = (server().await, unique("delayed"));
    server.create_topic(&name, 4, topic_kind).await.expect("a topic");
    wait_for_route(server, &name, 1).await;
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;

    sink.publish(delayed(Duration::from_secs(3 * 24 * 60 * 60))).await.expect("the longest delay");
    let id = sink.publish(delayed(Duration::from_secs(3))).await.expect("published");

    // The broker stores a delayed message in its topic when it is due. Its timer has steps of a
    // second, so the test allows a second less than the delay.
    let received = &read_with_java_client(server, &name, 1).await[0];
    assert_eq!((&received.id, received.body.as_ref()), (&id, &b"0"[..]));
    assert!(received.store_ms - received.born_ms >= 2_000, "{received:?}");
    rocketmq.close().await;
}

#[tokio::test]
async fn concurrent_messages_to_a_fifo_topic_get_a_valid_group_for_any_key() {
    let (server, name) = (server().await, unique("keys"));
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Fifo).await;
    let long = "k".repeat(40_000);
    let key = |number: usize| [Some("plain"), Some("a\u{1}"), Some(&long), None][number % 4];

    let ids = join_all((0..100).map(|n| sink.publish(from_handler(n, key(n))))).await;
    assert!(ids.iter().all(Result::is_ok), "{ids:?}");

    for received in read_with_java_client(server, &name, 100).await {
        let number: usize = String::from_utf8_lossy(&received.body).parse().expect("a number");
        let group = received.group.expect("a group");
        match key(number) {
            Some("plain") => assert_eq!(group, "plain"),
            Some(_) => assert_eq!(group.len(), 64),
            None => assert_eq!(group, format!("{number:032x}")),
        }
    }
    rocketmq.close().await;
}

#[tokio::test]
async fn check_finds_what_the_topic_would_refuse() {
    let rocketmq = connect(&server().await.namesrv()).await;
    let normal = sink(&rocketmq, &unique("check"), Kind::Normal).await;
    let fifo = unchecked_sink(&rocketmq, &unique("check"), Kind::Fifo).await;
    let message = || from_handler(0, None);
    let sized = |bytes| Outgoing { body: vec![0; bytes].into(), ..message() };
    let header = |name| Outgoing { headers: [(name, "1")].into_iter().collect(), ..message() };

    assert_eq!(normal.check(&sized(4 << 20)), Ok(()));
    normal.publish(sized(4 << 20)).await.expect("the largest body");
    for name in ["TAGS", "KEYS"] {
        assert_eq!(normal.check(&header(name)), Ok(()));
    }
    for (sink, message, expected) in [
        (&normal, sized((4 << 20) + 1), "limit 4194304"),
        (&normal, delayed(Duration::from_secs(4 * 24 * 60 * 60)), "limit 3 days"),
        (&fifo, delayed(Duration::from_secs(1)), "use a normal topic"),
        (&normal, header("TIMER_DELAY_MS"), "reserved"),
        (&normal, header("pumphouse"), "reserved"),
    ] {
        let error = sink.check(&message).expect_err("refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
    rocketmq.close().await;
}

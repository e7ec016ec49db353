use std::collections::BTreeSet;

use pumphouse_rocketmq::Kind;
use pumphouse_test_brokers::{JavaMessage, Received};

use super::common::*;
use crate::shared::two_brokers;

fn location(received: &Received) -> (String, i32) {
    (received.broker.clone(), received.queue)
}

#[tokio::test]
async fn a_group_maps_to_the_same_queue_as_in_the_java_client() {
    let server = two_brokers().await;
    let name = unique("groups");
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Fifo).await;
    // Java's hash of "polygenelubricants" is the smallest 32-bit integer, whose absolute value
    // overflows.
    let groups: Vec<String> = (0..12).map(|at| format!("group-{at}")).collect();
    let groups = groups.iter().map(String::as_str).chain(["ü", "键", "🦀", "polygenelubricants"]);
    let groups: Vec<&str> = groups.collect();
    let messages: Vec<_> = groups.iter().map(|it| JavaMessage::new("body").group(it)).collect();
    let sent_by_java = server.java_client().send(&name, &messages).await.expect("sent");
    for group in &groups {
        sink.publish(keyed(group, group)).await.expect("published");
    }
    let got = read_with_java_client(server, &name, 32).await;
    let mut locations = BTreeSet::new();
    for (group, sent) in groups.iter().zip(&sent_by_java) {
        let of_group: Vec<_> = got.iter().filter(|it| it.group.as_deref() == Some(group)).collect();
        assert_eq!(of_group.len(), 2, "{group}");
        for received in of_group {
            assert_eq!(location(received), (sent.broker.clone(), sent.queue), "{group}");
        }
        locations.insert((sent.broker.clone(), sent.queue));
    }
    assert!(locations.len() > 4, "{locations:?}");
    rocketmq.close().await;
}

#[tokio::test]
async fn unordered_messages_use_all_queues_round_robin() {
    let server = two_brokers().await;
    let name = unique("round");
    let rocketmq = connect(&server.namesrv()).await;
    let sink = sink(&rocketmq, &name, Kind::Normal).await;
    for _ in 0..16 {
        sink.publish(keyed("body", "one key")).await.expect("published");
    }
    let got = read_with_java_client(server, &name, 16).await;
    let locations: BTreeSet<_> = got.iter().map(location).collect();
    assert_eq!(locations.len(), 8, "{locations:?}");
    for location in locations {
        assert_eq!(got.iter().filter(|it| (it.broker.clone(), it.queue) == location).count(), 2);
    }
    rocketmq.close().await;
}

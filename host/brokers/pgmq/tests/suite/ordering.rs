//! The corners of order by key. The conformance suite has the usual cases.

use std::time::Duration;

use pumphouse_pgmq::Order;
use pumphouse_test_brokers::Postgres;
use pumphouse_test_support::{ack, keyed, outgoing, release};

use crate::common::{Fixture, HOUR, bodies};

#[tokio::test]
async fn s_6_messages_without_a_key_do_not_wait_for_each_other() {
    let fixture = Fixture::new(Order::ByKey).await;
    for message in [keyed("1", "a"), keyed("2", "a"), outgoing("3"), outgoing("4")] {
        fixture.sink.publish(message).await.unwrap();
    }
    assert_eq!(bodies(&fixture.receive().await), ["1", "3", "4"]);
}

#[tokio::test]
async fn s_6_a_key_can_be_any_json() {
    let fixture = Fixture::new(Order::ByKey).await;
    let keys = ["7", r#""7""#, "[1]", "[1]", "[2]", "null", "null", r#""""#, r#""""#];
    for (index, key) in keys.iter().enumerate() {
        fixture.insert(1, &format!(r#"now(), '{index}', '{{"x-pgmq-group": {key}}}'"#)).await;
    }
    assert_eq!(bodies(&fixture.receive().await), ["0", "2", "4", "5", "6", "7", "8"]);
}

#[tokio::test]
async fn s_6_a_deferred_key_with_many_messages_hides_no_other_key() {
    let fixture = Fixture::new(Order::ByKey).await;
    fixture.insert(5_000, r#"now(), to_jsonb(n), '{"x-pgmq-group": "a"}'"#).await;
    for body in ["-1", "-2"] {
        fixture.sink.publish(keyed(body, "b")).await.unwrap();
    }

    release(&*fixture.source, &fixture.receive_one().await, HOUR).await;
    assert_eq!(bodies(&fixture.receive().await), ["-1"]);
    assert!(fixture.receive().await.is_empty());
}

#[tokio::test]
async fn s_6_a_delayed_message_neither_blocks_its_key_nor_joins_the_one_in_progress() {
    let fixture = Fixture::new(Order::ByKey).await;
    // The message in progress isn't among the oldest 1,000.
    fixture.insert(1_000, r#"now() + '1h', to_jsonb(n), '{"x-pgmq-group": "a"}'"#).await;
    fixture.sink.publish(keyed("0", "a")).await.unwrap();
    let in_progress = fixture.receive_one().await;

    fixture.execute("UPDATE pgmq.q_orders SET vt = now() WHERE msg_id = 1").await;
    assert!(fixture.receive().await.is_empty());
    ack(&*fixture.source, &in_progress).await;
    assert_eq!(bodies(&fixture.receive().await), ["1"]);
}

#[tokio::test]
async fn s_6_a_message_that_commits_late_waits_for_the_one_in_progress() {
    let fixture = Fixture::new(Order::ByKey).await;
    let slow = Postgres::connect(&fixture.url).await.unwrap();
    let send = r#"BEGIN; SELECT pgmq.send('orders', '1', headers => '{"x-pgmq-group": "a"}')"#;
    slow.batch_execute(send).await.unwrap();
    fixture.sink.publish(keyed("2", "a")).await.unwrap();

    let first = fixture.receive_one().await;
    slow.batch_execute("COMMIT").await.unwrap();
    assert!(fixture.receive().await.is_empty());

    release(&*fixture.source, &first, Duration::ZERO).await;
    let again = fixture.receive_one().await;
    assert_eq!(again.message.id, first.message.id);
    ack(&*fixture.source, &again).await;
    assert_eq!(bodies(&fixture.receive().await), ["1"]);
}

//! Missing topics, their creation, and their limits.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use pumphouse_contract::ports::PublishError;
use pumphouse_contract::{Message, Outgoing};
use pumphouse_test_brokers::unique;
use pumphouse_test_support::{body, eventually_some, keyed, outgoing, reject_message};
use serde_json::json;

use crate::common::{
    PROTOCOLS, Setup, assert_idle, assert_says, next, open, server, wait_for_error,
};

#[tokio::test]
async fn only_create_creates_a_topic() {
    let setup = Setup::new(server().await);
    let validating = Setup { provision: "validate", ..setup.clone() }.connect().await;
    assert_says(&validating.try_source().await.err().unwrap(), "does not exist: create it");

    let info = setup.connect().await.try_source().await.unwrap().info;
    assert_eq!(info.retention, Some(Duration::from_hours(7 * 24)));
    validating.source().await;
}

#[tokio::test]
async fn c_13_a_missing_topic_is_reported_until_it_exists() {
    let test = async |protocol| {
        let setup = Setup { provision: "assume", protocol, ..Setup::new(server().await) };
        let host = setup.connect().await;
        let (source, sink) = (host.source().await, host.sink().await);
        wait_for_error(&*source, "does not exist").await;
        let error = sink.publish(outgoing("lost")).await.unwrap_err();
        assert!(matches!(error, PublishError::Missing(..)), "{error}");

        server().await.create_topic(&setup.topic, 1, json!({})).await.unwrap();
        eventually_some("a publish", async || sink.publish(outgoing("a")).await.ok()).await;
        assert_eq!(body(&next(&*source).await), "a");
    };
    tokio::join!(test(PROTOCOLS[0]), test(PROTOCOLS[1]));
}

#[tokio::test]
async fn a_compacted_topic_takes_no_dead_letters_and_no_record_without_a_key() {
    let setup = Setup::new(server().await);
    for suffix in ["dead", "events"] {
        let topic = format!("{}-{suffix}", setup.topic);
        server()
            .await
            .create_topic(&topic, 1, json!({ "cleanup.policy": "compact" }))
            .await
            .unwrap();
    }
    let host = setup.connect().await;

    assert_says(&host.dead_letter_sink().await.err().unwrap(), "it is compacted");
    let sink = host.event_sink().await.unwrap();
    let (without_key, same_batch) =
        tokio::join!(sink.publish(outgoing("a")), sink.publish(keyed("b", "k")));
    assert!(matches!(without_key, Err(PublishError::Refused(..))), "{without_key:?}");
    assert!(matches!(same_batch, Ok(_) | Err(PublishError::Unavailable(..))), "{same_batch:?}");
}

fn incompressible(bytes: usize) -> Outgoing {
    let hasher = RandomState::new();
    let body = Vec::from_iter((0..bytes).map(|index| hasher.hash_one(index) as u8));
    Outgoing { body: body.into(), ..outgoing("") }
}

#[tokio::test]
async fn a_record_that_is_too_large_is_refused_alone() {
    let setup = Setup::new(server().await);
    let settings = json!({ "max.message.bytes": "20000" });
    server().await.create_topic(&format!("{}-events", setup.topic), 1, settings).await.unwrap();
    let sink = setup.connect().await.event_sink().await.unwrap();

    let [fits, too_large] = [19_900, 20_000].map(incompressible);
    assert!(sink.check(&fits).is_ok());
    assert_says(&sink.check(&too_large).unwrap_err(), "the limit is 20000");

    let message = Message { body: too_large.body.clone(), ..Message::default() };
    let copy: Outgoing = reject_message(&message, Default::default(), "why");
    let results = tokio::join!(
        sink.publish(outgoing("small")),
        sink.publish(too_large),
        sink.publish(copy),
        sink.publish(fits)
    );
    assert!(
        matches!(
            results,
            (Ok(_), Err(PublishError::Refused(..)), Err(PublishError::CopyRefused(..)), Ok(_))
        ),
        "{results:?}"
    );
}

#[tokio::test]
async fn a_record_larger_than_a_fetch_arrives() {
    let setup = Setup::new(server().await);
    server()
        .await
        .create_topic(&setup.topic, 1, json!({ "max.message.bytes": "9000000" }))
        .await
        .unwrap();
    let (host, large) = (setup.connect().await, incompressible(2 << 20));

    host.sink().await.publish(large.clone()).await.unwrap();
    assert!(next(&*host.source().await).await.message.body == large.body);
}

#[tokio::test]
async fn c_11_a_created_topic_takes_the_dead_letters_of_a_source_with_large_records() {
    let host = Setup::new(server().await).connect().await;
    let message = Message { body: incompressible(5_000_000).body, ..Message::default() };

    let copy = reject_message(&message, Default::default(), "why");
    host.dead_letter_sink().await.unwrap().publish(copy).await.unwrap();
    assert!(next(&*host.dead_letter_reader().await).await.message.body == message.body);
}

#[tokio::test]
async fn c_11_a_record_that_only_fits_compressed_becomes_a_dead_letter() {
    let setup = Setup::new(server().await);
    server().await.create_topic(&format!("{}-dead", setup.topic), 1, json!({})).await.unwrap();
    let host = setup.connect().await;
    let message = Message { body: "x".repeat(5 << 20).into(), ..Message::default() };

    let copy = reject_message(&message, Default::default(), "why");
    host.dead_letter_sink().await.unwrap().publish(copy).await.unwrap();
    assert!(next(&*host.dead_letter_reader().await).await.message.body == message.body);
}

#[tokio::test]
async fn d_1_another_group_with_offsets_is_another_reader() {
    let setup = Setup::with_partitions(1).await;
    let host = setup.connect().await;
    assert_idle(&*host.source().await).await;
    let other_reader = async || {
        let find = async || Ok(host.connection.other_reader(&host.subscription.source).await?);
        open(find).await.unwrap()
    };
    assert_eq!(other_reader().await, None);

    let group = unique("other");
    let reset =
        format!("--reset-offsets --to-earliest --execute --topic {} --group {group}", setup.topic);
    server().await.tool(&format!("consumer.group.ConsumerGroupCommand {reset}"), "").await.unwrap();
    assert_eq!(other_reader().await, Some(format!("group {group}")));
}

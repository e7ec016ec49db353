//! Kafka's Java clients and command-line tools.

use std::time::Duration;

use pumphouse_contract::Count;
use pumphouse_test_brokers::KafkaRecord;
use pumphouse_test_support::{ack, body, count, keyed, reject, release};
use serde_json::json;

use crate::common::{Setup, next, server, take};

#[tokio::test]
async fn c_11_null_and_binary_parts_reach_the_handler_and_the_copy() {
    let (server, setup) = (server().await, Setup::with_partitions(1).await);
    let headers = [("traceparent", Some("00-abc")), ("empty", Some("")), ("null", None)];
    let original = KafkaRecord {
        key: Some("\0\0\0\u{7}".to_owned()),
        value: None,
        headers: headers.map(|(name, value)| (name.to_owned(), value.map(str::to_owned))).into(),
    };
    let ids =
        server.send(&setup.topic, &[original.clone(), KafkaRecord::new("", "")]).await.unwrap();

    let host = setup.connect().await;
    let deliveries = take(&*host.source().await, 2).await;
    let (tombstone, empty) = (&deliveries[0].message, &deliveries[1].message);
    assert_eq!(
        (&tombstone.id, tombstone.ordering_key.as_deref()),
        (&ids[0], Some("base64:AAAABw=="))
    );
    assert_eq!(tombstone.headers.text("traceparent"), Some("00-abc"));
    assert_eq!(tombstone.headers.text("kafka-null-body"), Some("true"));
    assert!(empty.headers.is_empty() && empty.ordering_key.is_none());

    let sink = host.dead_letter_sink().await.unwrap();
    for delivery in &deliveries {
        sink.publish(reject(delivery, "why")).await.unwrap();
    }
    let mut copies = server.read(sink.name()).await.unwrap();
    assert_eq!(copies[0].text_headers()["originalMessageId"], ids[0]);
    for copy in &mut copies {
        copy.headers
            .retain(|name, _| !pumphouse_contract::copy::names::RESERVED.contains(&&**name));
    }
    assert_eq!(copies, [original, KafkaRecord::new("", "")]);
}

#[tokio::test]
async fn compressed_and_committed_records_arrive_and_the_lag_passes_their_markers() {
    let setup = Setup::with_partitions(1).await;
    let send = async |text: &str, key: &str, value: &str| {
        let records = [KafkaRecord::new("", &text.repeat(500))];
        let request = json!({ "do": "send", "topic": setup.topic, "records": records, key: value });
        server().await.run(request).await.unwrap();
    };
    let compressions = ["gzip", "snappy", "lz4", "zstd"];
    for compression in compressions {
        send(compression, "compression", compression).await;
    }
    for end in ["abort", "commit", "abort"] {
        send(end, "transaction", end).await;
    }

    let source = setup.source().await;
    for expected in compressions.into_iter().chain(["commit"]) {
        let delivery = next(&*source).await;
        assert_eq!(body(&delivery), expected.repeat(500));
        ack(&*source, &delivery).await;
    }
    setup.wait_for_lag(0).await;
    assert_eq!(source.lost(), 0);
}

#[tokio::test]
async fn a_key_goes_to_the_partition_that_java_chooses() {
    let setup = Setup::with_partitions(7).await;
    let sink = setup.connect().await.sink().await;
    for key in ["a", "order-17", "größe", "0123456789abcdef"] {
        let ids =
            [setup.send(&[(key, "")]).await.remove(0), sink.publish(keyed("", key)).await.unwrap()];
        assert_eq!(ids[0].split(':').nth(1), ids[1].split(':').nth(1), "{key}");
    }
}

#[tokio::test]
async fn the_tools_produce_show_the_lag_read_dead_letters_and_reset_offsets() {
    let (server, setup) = (server().await, Setup::with_partitions(1).await);
    let topic = &setup.topic;
    let tool = async |line: String, input| server.tool(&line, input).await.unwrap();
    let group_tool =
        |options| format!("consumer.group.ConsumerGroupCommand --group {topic} {options}");
    let lag = async || {
        let table = tool(group_tool("--describe".to_owned()), "").await;
        let row = table.lines().find(|line| line.starts_with(topic)).expect(&table);
        row.split_whitespace().nth(5).unwrap().to_owned()
    };

    tool(
        format!("ConsoleProducer --topic {topic} --reader-property parse.key=true"),
        "a\tbad\nb\tgood\n",
    )
    .await;
    let host = setup.connect().await;
    let source = host.source().await;
    let deliveries = take(&*source, 2).await;
    ack(&*source, &deliveries[1]).await;
    release(&*source, &deliveries[0], Duration::ZERO).await;
    assert_eq!(lag().await, "2", "a deferred record keeps later ones in the lag");

    let bad = next(&*source).await;
    host.dead_letter_sink().await.unwrap().publish(reject(&bad, "why")).await.unwrap();
    ack(&*source, &bad).await;
    assert_eq!(lag().await, "0");
    let read =
        "--partition 0 --offset earliest --max-messages 1 --formatter-property print.headers=true";
    let line = tool(format!("consumer.ConsoleConsumer --topic {topic}-dead {read}"), "").await;
    assert!(line.contains("deliveryCount:2") && line.trim_end().ends_with("\tbad"), "{line}");

    source.close().await;
    tool(group_tool(format!("--reset-offsets --to-earliest --execute --topic {topic}")), "").await;
    let again = take(&*setup.source().await, 2).await;
    assert_eq!(
        Vec::from_iter(again.iter().map(|it| (body(it), count(it)))),
        [("bad", Count(0)), ("good", Count(0))]
    );
}

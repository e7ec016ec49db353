//! Outages, and records that Kafka deletes.

use std::time::{Duration, SystemTime};

use pumphouse_contract::message_memory::MessageMemory;
use pumphouse_contract::ports::{Action, PublishError, ReceiveError, SettleFailure};
use pumphouse_contract::{Count, Outgoing};
use pumphouse_test_brokers::{Kafka, KafkaRecord, TcpProxy};
use pumphouse_test_support::{ack, body, count, eventually_some, keyed, outgoing, release, settle};
use rdkafka::ClientConfig;
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::millis_to_epoch;
use serde_json::json;

use crate::common::{
    KEYS, Setup, assert_idle, assert_says, depth, next, poll, server, take, wait_for_error,
};

#[tokio::test]
async fn retention_that_overtakes_the_group_is_reported() {
    let setup = Setup::with_partitions(1).await;
    setup.send(&[("a", "0"), ("b", "1"), ("c", "2"), ("d", "3"), ("e", "4")]).await;
    let source = setup.source().await;
    ack(&*source, &take(&*source, 2).await[1]).await;
    source.close().await;

    server().await.run(json!({ "do": "trim", "topic": setup.topic, "before": 4 })).await.unwrap();
    let source = setup.source().await;
    assert_eq!(body(&next(&*source).await), "4");
    assert_eq!(source.lost(), 3);
    assert_says(&source.notice().unwrap(), "about 3 records of partition 0, from offset 0 to 3");
}

#[tokio::test]
async fn retention_that_overtakes_a_running_host_is_reported() {
    let (setup, proxy) = Setup::with_partitions(1).await.with_proxy().await;
    let source = setup.source().await;
    setup.send(&[("", "0")]).await;
    ack(&*source, &next(&*source).await).await;

    proxy.network().take_down().await;
    setup.send(&[("", "1"), ("", "2"), ("", "3")]).await;
    server().await.run(json!({ "do": "trim", "topic": setup.topic, "before": 3 })).await.unwrap();
    proxy.network().restore().await;

    assert_eq!((body(&next(&*source).await), source.lost()), ("3", 2));
}

#[tokio::test]
async fn a_topic_that_is_created_again_is_read_from_its_beginning_with_new_ids() {
    let setup = Setup { start: "latest", ..Setup::with_partitions(1).await };
    let source = setup.source().await;
    assert_idle(&*source).await;
    let old = setup.send(&[("", "old")]).await;
    ack(&*source, &next(&*source).await).await;

    server().await.run(json!({ "do": "delete", "topic": setup.topic })).await.unwrap();
    assert!(matches!(wait_for_error(&*source, "does not exist").await, ReceiveError::Missing(..)));

    server().await.create_topic(&setup.topic, 1, json!({})).await.unwrap();
    setup.send(&[("", "new")]).await;
    let delivery = next(&*source).await;
    assert_eq!(body(&delivery), "new");
    assert_ne!(delivery.message.id, old[0]);
}

#[tokio::test]
async fn a_topic_that_is_replaced_unnoticed_loses_none_of_its_new_records() {
    let (setup, proxy) = Setup::with_partitions(1).await.with_proxy().await;
    setup.send(&[("a", "settled"), ("b", "in a call")]).await;
    let source = setup.source().await;
    let deliveries = take(&*source, 2).await;
    ack(&*source, &deliveries[0]).await;

    proxy.network().take_down().await;
    server().await.run(json!({ "do": "delete", "topic": setup.topic })).await.unwrap();
    let create = async || server().await.create_topic(&setup.topic, 1, json!({})).await.ok();
    eventually_some("the new topic", create).await;
    let send =
        async || server().await.send(&setup.topic, &vec![KafkaRecord::new("", "x"); 3]).await.ok();
    let mut missing = eventually_some("the new records", send).await;
    proxy.network().restore().await;
    let _ = settle(&*source, &deliveries[1], Action::Remove).await;

    while !missing.is_empty() {
        let delivery = next(&*source).await;
        missing.retain(|id| *id != delivery.message.id);
        let _ = settle(&*source, &delivery, Action::Remove).await;
    }
}

/// A producer that accepts huge records.
async fn compressing_sender(compression: &str) -> FutureProducer {
    ClientConfig::new()
        .set("bootstrap.servers", server().await.address())
        .set("compression.type", compression)
        .set("message.max.bytes", "200000000")
        .set("partitioner", "murmur2")
        .create()
        .unwrap()
}

/// A host with 64 MiB unpacks batches of up to 4 MiB, so it stops at the last record.
#[tokio::test]
async fn a_small_host_decompresses_batches_until_one_is_too_large() {
    for compression in ["gzip", "snappy", "lz4", "zstd"] {
        let memory = MessageMemory::new(64 << 20);
        let setup = Setup { memory, ..Setup::with_partitions(1).await };
        let sender = compressing_sender(compression).await;
        for mib in [1, 1, 3, 1, 1, 1, 1, 1, 5] {
            let zeros = vec![0; mib << 20];
            let record = FutureRecord::<str, _>::to(&setup.topic).payload(&zeros);
            sender.send(record, Duration::ZERO).await.map_err(|(error, _)| error).unwrap();
        }

        let source = setup.source().await;
        for mib in [1, 1, 3, 1, 1, 1, 1, 1] {
            let delivery = next(&*source).await;
            assert_eq!(delivery.message.body.len(), mib << 20, "{compression}");
            ack(&*source, &delivery).await;
        }
        assert_idle(&*source).await;
        let problem = eventually_some("a problem", async || source.problem()).await;
        assert_says(&problem, "too large for this host");
        assert_says(&problem, "of message at 8");
    }
}

#[tokio::test]
async fn a_batch_that_is_too_large_to_decompress_stops_only_its_partition() {
    let setup = Setup::with_partitions(2).await;
    let sink = setup.connect().await.sink().await;
    let bomb = Outgoing { body: vec![0; 101_000_000].into(), ..keyed("", KEYS[0]) };
    assert!(matches!(sink.publish(bomb.clone()).await, Err(PublishError::Refused(..))));

    let sender = compressing_sender("zstd").await;
    let record = FutureRecord::to(&setup.topic).key(KEYS[0]).payload(&bomb.body[..]);
    sender.send(record, Duration::ZERO).await.map_err(|(error, _)| error).unwrap();
    setup.send(&[(KEYS[0], "waits")]).await;

    let source = setup.source().await;
    assert_idle(&*source).await;
    let problem = eventually_some("a problem", async || source.problem()).await;
    assert_says(&problem, "of message at 0");

    setup.send(&[(KEYS[1], "goes on")]).await;
    ack(&*source, &next(&*source).await).await;
    assert_idle(&*source).await;
    assert!(depth(&*sink).await >= 2);
}

#[tokio::test]
async fn an_outage_delivers_nothing_and_uses_up_no_deliveries() {
    let (setup, proxy) = Setup::with_partitions(1).await.with_proxy().await;
    setup.send(&[("a", "waits"), ("b", "settled late")]).await;
    let source = setup.source().await;
    let deliveries = take(&*source, 2).await;
    release(&*source, &deliveries[0], Duration::ZERO).await;

    proxy.network().take_down().await;
    let (polled, settled) =
        tokio::join!(poll(&*source, 1), settle(&*source, &deliveries[1], Action::Remove));
    assert!(matches!(polled, Err(ReceiveError::Unavailable(..))), "{polled:?}");
    assert_eq!(settled.unwrap_err().failure, SettleFailure::Retry);

    // The count may be 1 or 2. Each receive commits a raised count before it delivers. The failed
    // receive's commit may still reach Kafka, and if the session has ended, nothing corrects it.
    proxy.network().restore().await;
    let again = next(&*source).await;
    assert_eq!(body(&again), "waits");
    assert!([Count(1), Count(2)].contains(&count(&again)));
}

#[tokio::test]
async fn a_host_waits_for_a_server_that_is_away_at_its_start() {
    let (setup, proxy) = Setup::with_partitions(1).await.with_proxy().await;
    proxy.network().take_down().await;
    let host = Setup { provision: "assume", ..setup.clone() }.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);

    let address = proxy.address();
    let (_, published) =
        tokio::join!(wait_for_error(&*source, &address), sink.publish(outgoing("a")));
    assert!(matches!(published, Err(PublishError::Unavailable(..))), "{published:?}");

    proxy.network().restore().await;
    eventually_some("a publish", async || sink.publish(outgoing("a")).await.ok()).await;
    assert_eq!(body(&next(&*source).await), "a");
}

/// The cases share a cluster, which is slow to start.
#[tokio::test]
async fn a_leader_dies() {
    let mut cluster = Kafka::start_cluster(3).await.unwrap();
    a_partition_without_a_leader_stops_no_other(&mut cluster).await;
    records_that_replace_lost_ones_are_not_skipped(&mut cluster).await;
    a_running_host_notices_a_truncation_even_if_the_new_records_look_the_same(&mut cluster).await;
    s_6_order_and_counts_survive_a_new_leader(&mut cluster).await;
}

/// Checks that no message overtakes another with the same key (S-6).
async fn s_6_order_and_counts_survive_a_new_leader(cluster: &mut Kafka) {
    let setup = Setup::new(cluster);
    let host = setup.connect().await;
    let (source, sink) = (host.source().await, host.sink().await);
    assert_idle(&*source).await;
    let publish = async |text| {
        eventually_some(text, async || sink.publish(keyed(text, "k")).await.ok()).await
    };
    publish("before").await;
    release(&*source, &next(&*source).await, Duration::ZERO).await;

    let leader = cluster.call(json!({ "do": "leader", "topic": setup.topic })).await.unwrap();
    cluster.kill(leader);
    publish("after").await;

    let again = next(&*source).await;
    assert!(body(&again) == "before" && count(&again) >= Count(1), "{again:?}");
    ack(&*source, &again).await;
    assert_eq!(body(&next(&*source).await), "after");
}

async fn a_partition_without_a_leader_stops_no_other(cluster: &mut Kafka) {
    let setup = Setup::new(cluster);
    // With one replica, a partition has no leader while its server is down.
    let create = json!({ "do": "create", "topic": setup.topic, "partitions": 3, "replicas": 1, "settings": {} });
    cluster.run(create).await.unwrap();
    let records = Vec::from_iter((0..30).map(|key| KafkaRecord::new(&key.to_string(), "x")));
    let ids = cluster.send(&setup.topic, &records).await.unwrap();
    let waiting = ids.iter().filter(|id| id.split(':').nth(1) == Some("0")).count();
    let leader = cluster.call(json!({ "do": "leader", "topic": setup.topic })).await.unwrap();
    cluster.kill(leader);

    let source = setup.source().await;
    for delivery in take(&*source, ids.len() - waiting).await {
        ack(&*source, &delivery).await;
    }
    assert_says(&eventually_some("a problem", async || source.problem()).await, "0 has no leader");
    cluster.restart().await.unwrap();
    take(&*source, waiting).await;
}

/// As after an unclean election, the topic keeps its id and uses its offsets again.
async fn records_that_replace_lost_ones_are_not_skipped(cluster: &mut Kafka) {
    let setup = Setup::new(cluster);
    let create = json!({ "do": "create", "topic": setup.topic, "partitions": 1, "replicas": 1, "settings": {} });
    cluster.run(create).await.unwrap();
    cluster.send(&setup.topic, &vec![KafkaRecord::new("", "old"); 2]).await.unwrap();
    let source = setup.source().await;
    for delivery in take(&*source, 2).await {
        ack(&*source, &delivery).await;
    }
    source.close().await;

    let leader = cluster.call(json!({ "do": "leader", "topic": setup.topic })).await.unwrap();
    cluster.kill(leader);
    cluster.erase_records(leader, &setup.topic).unwrap();
    cluster.restart().await.unwrap();
    let ids = cluster.send(&setup.topic, &vec![KafkaRecord::new("", "new"); 3]).await.unwrap();
    assert_eq!(ids[0].split(':').nth(2), Some("0"), "the offsets are used again");

    let source = setup.source().await;
    let deliveries = take(&*source, 3).await;
    assert_eq!(Vec::from_iter(deliveries.iter().map(|it| it.message.id.clone())), ids);
    assert_says(&source.notice().unwrap(), "partition 0 was truncated or created again");
    assert_eq!(source.lost(), 1);
    source.close().await;
}

async fn a_running_host_notices_a_truncation_even_if_the_new_records_look_the_same(
    cluster: &mut Kafka,
) {
    let proxies = cluster.proxies().await.unwrap();
    let addresses = Vec::from_iter(proxies.iter().map(TcpProxy::address));
    let setup = Setup { addresses, ..Setup::new(cluster) };
    let create = json!({ "do": "create", "topic": setup.topic, "partitions": 1, "replicas": 1, "settings": {} });
    cluster.run(create).await.unwrap();

    let (servers, now) = (cluster.addresses().join(","), millis_to_epoch(SystemTime::now()));
    let send_equal_records = async |count| {
        let sender: FutureProducer =
            ClientConfig::new().set("bootstrap.servers", &servers).create().unwrap();
        for _ in 0..count {
            let record = FutureRecord::<(), _>::to(&setup.topic).payload("same").timestamp(now);
            sender.send(record, Duration::ZERO).await.map_err(|(error, _)| error).unwrap();
        }
    };
    send_equal_records(2).await;
    let source = setup.source().await;
    for delivery in take(&*source, 2).await {
        ack(&*source, &delivery).await;
    }

    // A host that stops receiving leaves its group after a session timeout, unless it is paused.
    source.set_paused(true);
    let leader = cluster.call(json!({ "do": "leader", "topic": setup.topic })).await.unwrap();
    cluster.kill(leader);
    proxies[leader].network().take_down().await;
    cluster.erase_records(leader, &setup.topic).unwrap();
    cluster.restart().await.unwrap();
    send_equal_records(3).await;
    proxies[leader].network().restore().await;

    let loss = async || {
        let problem = source.notice()?;
        if source.lost() > 0 { Some(problem) } else { None }
    };
    assert_says(&eventually_some("a loss", loss).await, "partition 0 was truncated");
    source.set_paused(false);
    take(&*source, 3).await;
    source.close().await;
}

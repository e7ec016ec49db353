//! Hosts that continue from an existing commit, for example after a restart or in a topic that was
//! copied to another cluster. Also the memory that a large backlog takes.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{Action, Settlement};
use pumphouse_contract::{Clock, Count, Mono, Timestamp};
use pumphouse_pump::SystemClock;
use pumphouse_test_support::{ack, body, count, eventually, eventually_some, release};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use serde_json::json;
use tokio::time::sleep;

use crate::common::{SECOND, Setup, assert_says, next, open, poll, server, take, wait_for_error};

struct LaterClock(SystemClock, Duration);

impl Clock for LaterClock {
    fn wall(&self) -> Timestamp {
        Timestamp(self.0.wall().0 + self.1.as_millis() as u64)
    }

    fn mono(&self) -> Mono {
        self.0.mono()
    }
}

#[tokio::test]
async fn a_long_delay_and_its_count_survive_restarts_and_reloads() {
    let setup = Setup::with_partitions(1).await;
    let after = |minutes| {
        let clock = Arc::new(LaterClock(SystemClock::new(), Duration::from_mins(minutes)));
        Setup { clock, ..setup.clone() }
    };
    setup.send(&[("k", "deferred"), ("k", "follower")]).await;
    let mut source = setup.source().await;
    release(&*source, &next(&*source).await, Duration::from_hours(1)).await;

    for minutes in [15, 30, 45] {
        let host = after(minutes).connect().await;
        for step in ["restart", "reload"] {
            std::mem::replace(&mut source, host.source().await).close().await;
            setup.send(&[("", step)]).await;
            let delivery = next(&*source).await;
            assert_eq!(body(&delivery), step);
            ack(&*source, &delivery).await;
        }
    }
    source.close().await;

    let due = next(&*after(61).source().await).await;
    assert_eq!((body(&due), count(&due)), ("deferred", Count(1)));
}

fn client_config(setup: &Setup) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", setup.addresses.join(",")).set("group.id", &setup.topic);
    config
}

/// Commits offset 0 of partition 0 with this metadata, as another host would.
async fn commit_metadata(tool: &BaseConsumer, topic: &str, metadata: &str) {
    let mut commit = TopicPartitionList::new();
    commit.add_partition(topic, 0).set_metadata(metadata);
    commit.set_all_offsets(Offset::Offset(0)).unwrap();
    eventually_some("the commit", async || tool.commit(&commit, CommitMode::Sync).ok()).await;
}

#[tokio::test]
async fn a_newer_commit_is_refused_and_stays_unchanged() {
    let setup = Setup::with_partitions(1).await;
    setup.send(&[("k", "a")]).await;
    let tool: BaseConsumer = client_config(&setup).create().unwrap();
    commit_metadata(&tool, &setup.topic, "pumphouse-2:new").await;

    let source = setup.source().await;
    wait_for_error(&*source, "a newer pumphouse wrote the commit").await;
    setup.wait_for_members(0).await;
    // Seven seconds are long enough for the host's next attempt, which comes after five.
    for _ in 0..70 {
        assert!(poll(&*source, 1).await.is_err());
        sleep(SECOND / 10).await;
    }

    let mut partition = TopicPartitionList::new();
    partition.add_partition(&setup.topic, 0);
    let read = async || tool.committed_offsets(partition.clone(), 10 * SECOND).ok();
    let commit = eventually_some("the commit", read).await;
    assert_eq!(commit.find_partition(&setup.topic, 0).unwrap().metadata(), "pumphouse-2:new");

    // An operator resets the offset.
    commit_metadata(&tool, &setup.topic, "reset").await;
    assert_eq!(body(&next(&*source).await), "a");
}

#[tokio::test]
async fn a_newer_list_of_removed_dead_letters_is_refused() {
    let setup = Setup::new(server().await);
    let (host, topic) = (setup.connect().await, format!("{}-dead", setup.topic));
    host.dead_letter_sink().await.unwrap();
    let tool: BaseConsumer =
        client_config(&setup).set("group.id", format!("{topic}.pumphouse")).create().unwrap();
    commit_metadata(&tool, &topic, "pumphouse-removed-2:new").await;

    let reader = &host.subscription.dead_letter.as_ref().unwrap().reader;
    let opened = open(async || host.connection.open_reader(reader).await).await;
    assert_says(&opened.err().unwrap(), "a newer pumphouse wrote the commit");
}

/// Sends each body to each partition.
async fn fill(setup: &Setup, partitions: i32, bodies: &[&str], time: Timestamp) {
    let sender: FutureProducer = client_config(setup)
        .set("compression.type", "lz4")
        .set("enable.idempotence", "true")
        .create()
        .unwrap();
    let mut reports = Vec::new();
    for partition in 0..partitions {
        for body in bodies {
            let record = FutureRecord::<(), _>::to(&setup.topic)
                .partition(partition)
                .payload(*body)
                .timestamp(time.0.cast_signed());
            reports.push(sender.send_result(record).unwrap());
        }
    }
    for report in reports {
        report.await.unwrap().unwrap();
    }
}

/// The test creates the topic again, and copies the old commit to it. With `is_other_cluster`, a
/// proxy changes the cluster's id, so that the new topic looks like a copy in another cluster.
#[tokio::test]
async fn a_copied_commit_applies_only_if_the_last_record_matches() {
    let test = async |is_other_cluster, bodies: [&str; 4], expected: &[(&str, Count)], lost| {
        let (setup, time) = (Setup::with_partitions(1).await, SystemClock::new().wall());
        fill(&setup, 1, &["a", "b", "c"], time).await;
        let source = setup.source().await;
        let deliveries = take(&*source, 3).await;
        ack(&*source, &deliveries[0]).await;
        ack(&*source, &deliveries[2]).await;
        source.close().await;

        let tool = || client_config(&setup).create::<BaseConsumer>().unwrap();
        let mut partition = TopicPartitionList::new();
        partition.add_partition(&setup.topic, 0);
        let read = async || tool().committed_offsets(partition.clone(), 10 * SECOND).ok();
        let commit = eventually_some("the commit", read).await;

        server().await.run(json!({ "do": "delete", "topic": setup.topic })).await.unwrap();
        eventually_some("no commit", async || (read().await? != commit).then_some(())).await;
        let create = async || server().await.create_topic(&setup.topic, 1, json!({})).await.ok();
        eventually_some("the new topic", create).await;
        fill(&setup, 1, &bodies, time).await;
        eventually_some("its commit", async || tool().commit(&commit, CommitMode::Sync).ok()).await;

        let (moved, proxy) = setup.with_proxy().await;
        if is_other_cluster {
            let id = tool().client().fetch_cluster_id(60 * SECOND).unwrap();
            proxy.replace_in_answers(id.clone().into_bytes(), id.to_lowercase().into_bytes());
        }
        let source = moved.source().await;
        let deliveries = take(&*source, expected.len()).await;
        assert_eq!(Vec::from_iter(deliveries.iter().map(|it| (body(it), count(it)))), expected);
        assert_eq!(source.lost(), lost);
    };

    test(true, ["a", "b", "c", "d"], &[("b", Count(1)), ("d", Count(0))], 0).await;
    test(true, ["a", "b", "other", "d"], &[("a", Count(0))], 1).await;
    // In the same cluster, the host ignores the commit although the last record matches. A running
    // host could have read that record from the new topic, and committed it for the old one.
    test(false, ["a", "b", "c", "d"], &[("a", Count(0))], 1).await;
}

#[tokio::test]
async fn many_partitions_share_one_limit_for_memory_and_all_make_progress() {
    const BODY_BYTES: usize = 1 << 18;
    let (setup, large) = (Setup::with_partitions(40).await, "x".repeat(BODY_BYTES));
    fill(&setup, 40, &[&*large; 16], SystemClock::new().wall()).await;

    let source = setup.source().await;
    ack(&*source, &next(&*source).await).await;
    source.set_paused(true); // keeps it in the group
    let mebibytes = || (source.buffered() * BODY_BYTES) >> 20;
    eventually("full windows", || mebibytes() >= 60).await;
    sleep(2 * SECOND).await;
    assert!(mebibytes() <= 128, "{} MiB", mebibytes());

    source.set_paused(false);
    let mut ids = HashSet::new();
    for _ in 0..9 {
        let deliveries = take(&*source, 71).await.into_iter();
        let batch = deliveries.map(|it| {
            assert!(ids.insert(it.message.id.clone()));
            Settlement { receipt: it.receipt, action: Action::Remove }
        });
        // Ignore the results. If a commit is too slow, the next commit includes these acks.
        source.settle(batch.collect()).await;
    }
    setup.wait_for_lag(0).await;
}

//! What the host does about each setting of a topic, and about those of its group.

use pumphouse_broker_common::{OpenError, Warning};
use pumphouse_contract::ports::PublishError;
use pumphouse_test_support::{ack, eventually_some, keyed};
use rdkafka::admin::{AdminClient, AdminOptions, ResourceSpecifier};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use serde_json::{Value, json};

use self::Decision::{Refuses, Warns, Works};
use crate::access::{ALICE, sign_in};
use crate::common::{Host, KEYS, Setup, assert_says, next, open, server, take};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Decision {
    Works,
    Warns,
    Refuses,
}

/// Each row has a setting, a value, and what the host does if a topic with that value is its
/// source, takes its dead letters, or takes the events that a handler publishes.
const DECISIONS: &[(&str, &str, [Decision; 3])] = &[
    ("cleanup.policy", "compact,delete", [Warns, Refuses, Warns]),
    ("compression.type", "uncompressed", [Works, Warns, Works]),
    ("max.decompressed.message.bytes", "20000", [Works; 3]),
    ("max.message.bytes", "1000", [Works, Warns, Warns]),
    ("message.timestamp.after.max.ms", "1000", [Works, Warns, Warns]),
    ("message.timestamp.before.max.ms", "1000", [Works, Warns, Warns]),
    ("message.timestamp.type", "LogAppendTime", [Works; 3]),
    // This is more replicas than the topic has.
    ("min.insync.replicas", "2", [Works; 3]),
    ("retention.bytes", "1000000", [Warns, Warns, Works]),
    // A source gets no warning here, because the host separately compares its retention with the
    // subscription's retries.
    ("retention.ms", "3600000", [Works, Warns, Works]),
    ("unclean.leader.election.enable", "true", [Warns; 3]),
];

/// A topic's other settings, which the host needn't check. Each entry is part of a name.
const HARMLESS: &[&str] = &[
    // These matter only with compaction.
    "compaction.lag.ms",
    "delete.retention.ms",
    "min.cleanable.dirty.ratio",
    // These say how and where the servers store records.
    ".level",
    "file.delete.delay.ms",
    "flush.",
    "index.",
    "local.retention.",
    "preallocate",
    "remote.",
    "replication.throttled.replicas",
    "segment.",
    // This concerns only Kafka's share groups, which the host doesn't use.
    "errors.deadletterqueue.group.enable",
];

async fn create_topics(settings: Value) -> Setup {
    let setup = Setup::new(server().await);
    for suffix in ["", "-dead", "-events"] {
        let topic = format!("{}{suffix}", setup.topic);
        server().await.create_topic(&topic, 1, settings.clone()).await.unwrap();
    }
    setup
}

/// Checks the source, the dead letters and the events. Asks again if a busy server was too slow.
async fn validate(
    Host { connection, subscription }: &Host,
) -> [Result<Vec<Warning>, OpenError>; 3] {
    let sink = async |it| open(async || Ok(connection.validate_sink(it).await?.warnings)).await;
    eventually_some("all answers", async || {
        let results = [
            open(async || Ok(connection.validate_source(&subscription.source).await?.warnings))
                .await,
            sink(&subscription.dead_letter.as_ref().unwrap().endpoint).await,
            sink(&subscription.bindings[0].publishes_to["events"]).await,
        ];
        let was_slow =
            results.iter().flatten().flatten().any(|it| it.to_string().ends_with("Kafka's tools"));
        (!was_slow).then_some(results)
    })
    .await
}

async fn source_warnings(setup: &Setup) -> Vec<Warning> {
    let [source, ..] = validate(&setup.connect().await).await;
    source.unwrap()
}

fn decision(result: Result<Vec<Warning>, OpenError>, name: &str) -> Decision {
    match result.as_deref() {
        Ok([]) => Works,
        Ok([Warning::Setting(text)]) if text.contains(name) => Warns,
        Err(error) if error.message.contains(name) => Refuses,
        other => panic!("{name}: {other:?}"),
    }
}

#[tokio::test]
async fn each_setting_of_a_topic_works_warns_or_is_refused() {
    for &(name, value, expected) in DECISIONS {
        let host = create_topics(json!({ name: value })).await.connect().await;
        assert_eq!(validate(&host).await.map(|it| decision(it, name)), expected, "{name}");

        if expected == [Works; 3] {
            let (source, sink) = (host.source().await, host.sink().await);
            eventually_some(name, async || sink.publish(keyed("a", "k")).await.ok()).await;
            ack(&*source, &next(&*source).await).await;
        }
    }
}

#[tokio::test]
async fn the_server_has_no_setting_without_a_decision() {
    let setup = Setup::with_partitions(1).await;
    let admin: AdminClient<_> =
        ClientConfig::new().set("bootstrap.servers", &setup.addresses[0]).create().unwrap();
    let topic = ResourceSpecifier::Topic(&setup.topic);
    let mut configs = admin.describe_configs([&topic], &AdminOptions::new()).await.unwrap();

    let mut names =
        Vec::from_iter(configs.remove(0).unwrap().entries.into_iter().map(|it| it.name));
    names.retain(|name| !HARMLESS.iter().any(|part| name.contains(part)));
    names.sort();
    assert_eq!(names, Vec::from_iter(DECISIONS.iter().map(|(name, ..)| *name)));
}

#[tokio::test]
async fn a_check_creates_nothing_and_what_the_host_creates_passes() {
    let host = Setup::new(server().await).connect().await;
    for result in validate(&host).await {
        assert_says(&result.unwrap_err(), "does not exist");
    }

    let info = host.try_source().await.unwrap().info;
    assert_eq!(info.description.unwrap(), "topic with 1 partition");
    host.dead_letter_sink().await.unwrap();
    host.event_sink().await.unwrap();
    assert_eq!(validate(&host).await.map(|it| decision(it, "")), [Works; 3]);
}

#[tokio::test]
async fn a_record_that_decompresses_to_too_much_is_refused_and_no_outage() {
    let setup = create_topics(json!({ "max.decompressed.message.bytes": "20000" })).await;
    let sink = setup.connect().await.event_sink().await.unwrap();
    let large = keyed(&"x".repeat(30_000), "k");

    assert_says(&sink.check(&large).unwrap_err(), "the limit is 20000");
    eventually_some("a refusal", async || {
        matches!(sink.publish(large.clone()).await.unwrap_err(), PublishError::Refused(..))
            .then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_group_with_a_shorter_session_causes_a_warning() {
    let setup = Setup { session: "", ..create_topics(json!({})).await };
    assert_says(&source_warnings(&setup).await[0], "consumer.session.timeout.ms=12000");
    assert_eq!(source_warnings(&Setup { protocol: "classic", ..setup }).await, []);
}

#[tokio::test]
async fn a_missing_permission_causes_a_warning() {
    let (setup, _file) = sign_in(create_topics(json!({})).await, ALICE, "secret").await;
    for (kind, suffix, operation) in [
        ("TOPIC", "", "READ"),
        ("GROUP", "", "DESCRIBE_CONFIGS"),
        ("TOPIC", "-dead", "DESCRIBE_CONFIGS"),
        ("TOPIC", "-events", "WRITE"),
    ] {
        let name = format!("{}{suffix}", setup.topic);
        let deny = json!({ "do": "deny", "type": kind, "name": name, "operation": operation });
        server().await.run(deny).await.unwrap();
    }

    let host = setup.connect().await;
    let [read, group, dead_letters, write] = eventually_some("four warnings", async || {
        <[Warning; 4]>::try_from(validate(&host).await.map(Result::unwrap).concat()).ok()
    })
    .await;
    assert_says(&read, "denies Read");
    assert_says(&write, "denies Write");
    for hidden in [group, dead_letters] {
        assert_says(&hidden, "allow DescribeConfigs");
        assert!(matches!(hidden, Warning::Unverified(_)));
    }
}

#[tokio::test]
async fn latest_warns_about_the_old_records_of_a_partition_without_a_commit() {
    let setup = Setup { start: "latest", ..Setup::with_partitions(2).await };
    setup.send(&[(KEYS[0], "done"), (KEYS[1], "old"), (KEYS[1], "old")]).await;
    assert_eq!(source_warnings(&setup).await, []);

    let earlier: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", &setup.addresses[0])
        .set("group.id", &setup.topic)
        .create()
        .unwrap();
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(&setup.topic, 0, Offset::Offset(1)).unwrap();
    eventually_some("a commit", async || earlier.commit(&offsets, CommitMode::Sync).ok()).await;

    let warning = source_warnings(&setup).await.remove(0);
    assert_says(&warning, "about 2 existing records");
    assert_says(&warning, &format!("--topic {}:1 --reset-offsets --to-latest", setup.topic));

    assert_eq!(take(&*setup.source().await, 1).await[0].message.body, "old");
    assert_eq!(source_warnings(&setup).await, []);
}

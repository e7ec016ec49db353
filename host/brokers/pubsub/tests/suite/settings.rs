//! Whether the host accepts, warns about or refuses each field of a subscription or a topic. The
//! emulator lacks many of the fields, so a proxy sets them in its answers.
//!
//! The source's topic isn't covered, because the host doesn't read it. Reading it would need a
//! permission on a resource that may belong to another team. Its schema and transforms don't
//! concern the host either, because they apply before a message reaches the subscription.

use google_cloud_pubsub::model::{
    DeadLetterPolicy, ExpirationPolicy, MessageStoragePolicy, MessageTransform, PushConfig,
    Subscription, Topic,
};
use pumphouse_pubsub::PubsubBroker;

use self::Change::{DeadLetterTopic, Reader, Source};
use crate::common::{connect, emulator, subscription, topic, unique};
use crate::decisions::Decision::{self, Missing, Refuses, Unverified, Warns};
use crate::decisions::{Subject, WORKS};
use crate::provisioning::RawAdmin;
use crate::rest_proxy::RestProxy;

#[derive(Clone, Copy)]
enum Change {
    Source(fn(&mut Subscription)),
    /// The subscription of the dead-letter topic.
    Reader(fn(&mut Subscription)),
    DeadLetterTopic(fn(&mut Topic)),
}

const UNKNOWN_DEPTH: Decision = Unverified("their number is unknown");

/// Each row has a change, and the warnings or errors that it must cause. `WORKS` means none.
const TABLE: &[(Change, &[Decision])] = &[
    (Source(|it| it.topic = "_deleted-topic_".into()), &[Refuses("topic was deleted")]),
    (Source(|it| it.detached = true), &[Refuses("detached")]),
    (Source(push), &[Refuses("pushes")]),
    (Source(|it| it.bigquery_config = some()), &[Refuses("BigQuery")]),
    (Source(|it| it.cloud_storage_config = some()), &[Refuses("Cloud Storage")]),
    (Source(|it| it.bigtable_config = some()), &[Refuses("Bigtable")]),
    (Source(|it| it.enable_message_ordering = true), &[Refuses("ordered = true")]),
    (Source(|it| it.ack_deadline_seconds = 10), &[Refuses("deadline is 10 s")]),
    (Source(|it| it.retain_acked_messages = true), WORKS),
    (Source(|it| it.enable_exactly_once_delivery = true), WORKS),
    (Source(|it| it.retry_policy = some()), WORKS),
    (Source(|it| it.filter = "attributes:kind".into()), WORKS),
    (Source(|it| it.message_retention_duration = hours(24)), WORKS),
    (Source(|it| it.message_retention_duration = hours(1)), &[Warns("3600 s")]),
    (Source(retain_in_topic), WORKS),
    (Source(|it| expire(it, 31)), WORKS),
    (Source(|it| expire(it, 1)), &[Warns("a 1-day period")]),
    (Source(|it| it.message_transforms = transforms(true)), &[Warns("message_transforms")]),
    (Source(|it| it.message_transforms = transforms(false)), WORKS),
    (Source(|it| forward(it, "-dead")), &[UNKNOWN_DEPTH]),
    (Source(|it| forward(it, "-absent")), &[UNKNOWN_DEPTH, Warns("does not exist")]),
    (Source(|it| forward(it, "")), &[Warns("its own topic")]),
    (Reader(|it| it.filter = "attributes:kind".into()), &[Warns("has a filter")]),
    (Reader(|it| expire(it, 31)), &[Warns("a 31-day period")]),
    (Reader(|it| it.message_retention_duration = hours(1)), &[Warns("3600 s")]),
    (Reader(|it| it.message_transforms = transforms(true)), &[Warns("message_transforms")]),
    (Reader(|it| it.detached = true), &[Warns("detached")]),
    (Reader(push), &[Warns("keeps no dead letters")]),
    (Reader(|it| it.enable_message_ordering = true), WORKS),
    (DeadLetterTopic(|it| it.schema_settings = some()), &[Warns("schema_settings")]),
    (DeadLetterTopic(|it| it.message_transforms = transforms(true)), &[Warns("transforms")]),
    (DeadLetterTopic(|it| it.message_retention_duration = hours(1)), WORKS),
    (DeadLetterTopic(|it| it.ingestion_data_source_settings = some()), WORKS),
    // The next two need no warning. If one of them makes a publish fail, the host treats the topic
    // as unavailable, and the rejected message stays in its subscription.
    (DeadLetterTopic(|it| it.kms_key_name = "key".into()), WORKS),
    (DeadLetterTopic(restrict_regions), WORKS),
];

fn some<T: Default>() -> Option<T> {
    Some(T::default())
}

fn hours(hours: i64) -> Option<google_cloud_wkt::Duration> {
    Some(google_cloud_wkt::Duration::clamp(hours * 3600, 0))
}

fn transforms(is_enabled: bool) -> Vec<MessageTransform> {
    vec![MessageTransform::new().set_disabled(!is_enabled)]
}

fn push(it: &mut Subscription) {
    it.push_config = Some(PushConfig::new().set_push_endpoint("https://example.com"));
}

fn retain_in_topic(it: &mut Subscription) {
    it.message_retention_duration = hours(1);
    it.topic_message_retention_duration = hours(48);
}

fn expire(it: &mut Subscription, days: i64) {
    it.expiration_policy = Some(ExpirationPolicy::new().set_or_clear_ttl(hours(days * 24)));
}

fn forward(it: &mut Subscription, suffix: &str) {
    let policy = DeadLetterPolicy::new().set_dead_letter_topic(format!("{}{suffix}", it.topic));
    it.dead_letter_policy = Some(policy.set_max_delivery_attempts(5));
}

fn restrict_regions(it: &mut Topic) {
    let policy = MessageStoragePolicy::new().set_allowed_persistence_regions(["europe-west1"]);
    it.message_storage_policy = Some(policy.set_enforce_in_transit(true));
}

async fn subject(endpoint: &str, provision: &str, name: &str, native: &str) -> Subject {
    let section = format!("[pubsub]\nprovision = '{provision}'");
    let keys = format!(
        "source.pubsub = {{ subscription = '{name}', topic = '{name}', mode = 'pull' }}\n\
         dead_letter.pubsub.topic = '{name}-dead'\n{native}"
    );
    Subject::new(PubsubBroker::default(), connect(endpoint).await, &section, &keys)
}

#[tokio::test]
async fn each_field_works_or_causes_a_warning_or_is_refused() {
    let (proxy, name) = (RestProxy::start(&emulator().await).await, unique("theirs"));
    let subject = subject(proxy.endpoint(), "create", &name, "").await;
    assert_eq!(subject.open().await.expect("created").counts_deliveries, Some(false));
    subject.assert_decides("what the host creates", WORKS).await;

    let dead = format!("{name}-dead");
    for (row, &(change, expected)) in TABLE.iter().enumerate() {
        proxy.clear_rules();
        match change {
            Source(change) => proxy.rewrite(&subscription(&name), change),
            Reader(change) => proxy.rewrite(&subscription(&dead), change),
            DeadLetterTopic(change) => proxy.rewrite(&topic(&dead), change),
        }
        subject.assert_decides(&format!("row {row}"), expected).await;
    }
}

#[tokio::test]
async fn s_7_a_policy_is_followed_although_the_file_does_not_describe_it() {
    let (endpoint, name) = (emulator().await, unique("policy"));
    let target = format!("{name}-native");
    let native =
        format!("native = {{ max_delivery_attempts = 7, dead_letter.topic = '{target}' }}");
    let created = subject(&endpoint, "create", &name, &native).await;
    created.open().await.expect("created");
    created.assert_decides("what the host creates", &[UNKNOWN_DEPTH]).await;

    let proxy = RestProxy::start(&endpoint).await;
    let plain = subject(proxy.endpoint(), "validate", &name, "").await;
    proxy.deny(&topic(&target));
    let info = plain.open().await.expect("the host needs no access to the policy's topic");
    assert_eq!((info.counts_deliveries, info.native_limit), (Some(true), Some(7)));
    assert_eq!(info.native_queue.expect("the policy's topic").name, target);
    assert!(info.warnings[1].to_string().contains("refuses GetTopic"), "{:?}", info.warnings);
    proxy.clear_rules();

    let raw = RawAdmin::connect(&endpoint).await;
    let delete = raw.subscriptions.delete_subscription().set_subscription(subscription(&target));
    delete.send().await.expect("deleted");
    plain
        .assert_decides("without `native`", &[UNKNOWN_DEPTH, Warns("drops its dead letters")])
        .await;
    let described = subject(&endpoint, "validate", &name, &native).await;
    described.assert_decides("with `native`", &[Missing("would be lost")]).await;

    // Any subscription of the topic keeps the dead letters, whatever its name. The warning about
    // this one's short retention proves that the host has found it.
    let other = Subscription::new().set_topic(topic(&target));
    let other = other.set_message_retention_duration(google_cloud_wkt::Duration::clamp(600, 0));
    raw.create_subscription(other.set_name(subscription(&unique("other")))).await;
    plain.assert_decides("another name", &[UNKNOWN_DEPTH, Warns("600 s")]).await;
}

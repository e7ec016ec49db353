//! Tests each way in which an existing subscription can differ from the configuration, one by one
//! and all together. `native` configures Pub/Sub's own dead-letter policy.

use std::time::Duration;

use google_cloud_pubsub::model::{DeadLetterPolicy, PushConfig, Subscription};
use pumphouse_pubsub::{Mode, Provision, SourceSpec};

use super::{
    RawAdmin, assert_each, clients, differences, native, spec, subscription, topic, unique,
};

/// Creates a topic as another program would. Returns default settings for a subscription with the
/// same name, which the caller must create.
async fn plain(raw: &RawAdmin, name: &str) -> Subscription {
    raw.create_topic(name).await;
    Subscription::new().set_name(subscription(name)).set_topic(topic(name))
}

fn validating_spec(name: &str) -> SourceSpec {
    SourceSpec { lease: Duration::from_secs(10), ..spec(name, Provision::Validate) }
}

#[tokio::test]
async fn validate_reports_missing_resources_and_creates_nothing() {
    let (pubsub, raw) = clients().await;
    let (name, dead) = (unique("absent"), unique("absent-dead"));
    let config = SourceSpec { native: native(5, &dead), ..validating_spec(&name) };
    let found = differences(&pubsub, config).await;
    let texts = [topic(&name), format!("dead-letter topic {}", topic(&dead)), subscription(&name)];
    assert_each(&found, &texts.each_ref().map(String::as_str));
    assert!(found.iter().all(|it| it.contains("does not exist: create it")), "{found:?}");
    assert!(raw.read(&name).await.is_none());
    assert!(!raw.has_topic(&name).await && !raw.has_topic(&dead).await);
}

#[tokio::test]
async fn a_matching_subscription_is_accepted() {
    let (pubsub, raw) = clients().await;
    let name = unique("fits");
    // A filter or a longer deadline isn't a difference.
    let created = plain(&raw, &name).await;
    raw.create_subscription(
        created.set_filter("attributes.a = \"b\"").set_ack_deadline_seconds(600),
    )
    .await;
    for mode in [Mode::Pull, Mode::Stream] {
        pubsub.source(SourceSpec { mode, ..validating_spec(&name) }).await.expect("it fits");
        let without_topic = SourceSpec { mode, topic: None, ..validating_spec(&name) };
        pubsub.source(without_topic).await.expect("it fits");
    }
}

#[tokio::test]
async fn each_difference_is_reported() {
    let (pubsub, raw) = clients().await;
    let (dead, other) = (unique("each-dead"), unique("each-other"));
    let with_dead_letter =
        SourceSpec { native: native(6, &dead), ..spec(&unique("each"), Provision::Create) };
    pubsub.source(with_dead_letter).await.expect("a source");
    pubsub.source(spec(&other, Provision::Create)).await.expect("a topic with a subscription");
    let policy = DeadLetterPolicy::new().set_dead_letter_topic(topic(&dead));
    let policy = policy.set_max_delivery_attempts(6);
    let push = PushConfig::new().set_push_endpoint("https://example.com/secret-path");

    type EditSubscription = Box<dyn Fn(Subscription) -> Subscription>;
    type EditSpec = Box<dyn Fn(SourceSpec) -> SourceSpec>;
    let same = || -> EditSubscription { Box::new(|created| created) };
    let (other_topic, with_policy) = (topic(&other), policy.clone());
    let (native_7, native_other) = (native(7, &dead), native(6, &other));
    let cases: Vec<(EditSubscription, EditSpec, &str)> = vec![
        (Box::new(move |it| it.set_topic(other_topic.clone())), Box::new(|it| it), "its topic is"),
        (
            Box::new(|it| it.set_enable_message_ordering(true)),
            Box::new(|it| it),
            "message ordering is on, expected off: set ordered = true",
        ),
        (
            same(),
            Box::new(|it| SourceSpec { ordered: true, ..it }),
            "message ordering is off, expected on: set ordered = false",
        ),
        (
            same(),
            Box::new(|it| SourceSpec {
                mode: Mode::Pull,
                lease: Duration::from_millis(10_001),
                ..it
            }),
            "its acknowledgement deadline is 10 s, but the handler needs 11 s",
        ),
        (
            same(),
            Box::new(move |it| SourceSpec { native: native_7.clone(), ..it }),
            "it has no dead-letter policy",
        ),
        (
            Box::new(move |it| it.set_dead_letter_policy(with_policy.clone())),
            Box::new(move |it| SourceSpec { native: native_other.clone(), ..it }),
            "dead_letter_topic is",
        ),
        (
            Box::new(move |it| it.set_push_config(push.clone())),
            Box::new(|it| it),
            "pushes to an endpoint",
        ),
    ];
    for (edit_subscription, edit_spec, text) in cases {
        let name = unique("each");
        let created = edit_subscription(plain(&raw, &name).await);
        raw.create_subscription(created).await;
        let found = differences(&pubsub, edit_spec(validating_spec(&name))).await;
        assert_each(&found, &[text]);
        assert!(!found[0].contains("secret-path"), "an endpoint may hold a secret: {found:?}");
    }
    // A stream sets its own acknowledgement deadline, so the subscription's may be shorter than the
    // lease.
    let name = unique("each");
    let created = plain(&raw, &name).await;
    raw.create_subscription(created).await;
    let streamed = SourceSpec { lease: Duration::from_secs(600), ..validating_spec(&name) };
    pubsub.source(streamed).await.expect("it fits");
}

#[tokio::test]
async fn all_differences_are_reported_together() {
    let (pubsub, raw) = clients().await;
    let (name, dead) = (unique("all"), unique("all-dead"));
    raw.create_topic(&dead).await;
    let created = plain(&raw, &name).await.set_enable_message_ordering(true);
    raw.create_subscription(created).await;
    let config = SourceSpec {
        mode: Mode::Pull,
        topic: Some(dead.clone()),
        lease: Duration::from_secs(60),
        native: native(5, &unique("all-absent")),
        ..validating_spec(&name)
    };
    let texts = [
        "its topic is",
        "message ordering is on",
        "is 10 s, but the handler needs 60 s",
        "no dead-letter policy",
        "dead-letter topic",
    ];
    assert_each(&differences(&pubsub, config).await, &texts);
}

/// The subscription's topic is then `_deleted-topic_`.
#[tokio::test]
async fn a_subscription_whose_topic_was_deleted_is_refused() {
    let (pubsub, raw) = clients().await;
    let name = unique("gone");
    let created = plain(&raw, &name).await;
    raw.create_subscription(created).await;
    raw.topics.delete_topic().set_topic(topic(&name)).send().await.expect("deleted");
    let without_topic = SourceSpec { topic: None, ..validating_spec(&name) };
    assert_each(&differences(&pubsub, without_topic).await, &["its topic was deleted"]);
    let found = differences(&pubsub, validating_spec(&name)).await;
    assert_each(&found, &["its topic was deleted", "does not exist"]);
    let created = SourceSpec { provision: Provision::Create, ..validating_spec(&name) };
    assert_eq!(differences(&pubsub, created).await, found);
    assert!(!raw.has_topic(&name).await, "a new topic would not feed it");
}

/// Messages that Pub/Sub forwards to such a topic would be lost (C-15).
#[tokio::test]
async fn c_15_a_dead_letter_topic_without_a_subscription_is_refused() {
    let (pubsub, raw) = clients().await;
    let (name, dead) = (unique("loses"), unique("loses-dead"));
    raw.create_topic(&dead).await;
    let policy = DeadLetterPolicy::new().set_dead_letter_topic(topic(&dead));
    let policy = policy.set_max_delivery_attempts(5);
    let created = plain(&raw, &name).await.set_dead_letter_policy(policy);
    raw.create_subscription(created).await;
    let config = SourceSpec { native: native(5, &dead), ..validating_spec(&name) };
    assert_each(&differences(&pubsub, config.clone()).await, &["would be lost"]);
    let create = SourceSpec { provision: Provision::Create, ..config.clone() };
    pubsub.source(create).await.expect("the missing subscription is made");
    pubsub.source(config).await.expect("it fits");
}

//! Topics to publish to. Without a subscription, published messages are lost.

use google_cloud_pubsub::model::Subscription;
use pumphouse_pubsub::{Provision, ProvisionError, SinkSpec};

use super::{clients, seconds, subscription, topic, unique};

fn assert_differs(response: Result<(), ProvisionError>, text: &str) {
    let error = response.expect_err("it differs");
    assert!(matches!(error, ProvisionError::Differs { .. }), "{error}");
    assert!(error.to_string().contains(text), "{error}");
}

#[tokio::test]
async fn a_new_destination_gets_a_subscription() {
    let (pubsub, raw) = clients().await;
    let id = unique("rejected");
    let spec = SinkSpec::new(&id, Provision::Create);
    for _ in 0..2 {
        pubsub.sink(spec.clone()).await.expect("a sink");
    }
    let destination = raw.read(&id).await.expect("it is kept");
    assert_eq!(destination.topic, topic(&id));
    // The emulator allows at most 7 days, Google 31.
    assert_eq!(seconds(destination.message_retention_duration), Some(7 * 24 * 60 * 60));
    let validated = SinkSpec { provision: Provision::Validate, ..spec };
    pubsub.sink(validated).await.expect("a sink");
}

#[tokio::test]
async fn one_subscription_is_enough_whatever_its_name() {
    let (pubsub, raw) = clients().await;
    let (id, existing) = (unique("rejected"), unique("theirs"));
    raw.create_topic(&id).await;
    let validated = SinkSpec::new(&id, Provision::Validate);
    assert_differs(pubsub.sink(validated.clone()).await.map(drop), "would be lost");
    raw.create_subscription(
        Subscription::new().set_name(subscription(&existing)).set_topic(topic(&id)),
    )
    .await;
    pubsub.sink(validated).await.expect("a sink");
    pubsub.sink(SinkSpec::new(&id, Provision::Create)).await.expect("a sink");
    assert!(raw.read(&id).await.is_none(), "no second subscription is created");
}

#[tokio::test]
async fn validate_reports_a_missing_topic_and_does_not_create_it() {
    let (pubsub, raw) = clients().await;
    let id = unique("absent");
    let response = pubsub.sink(SinkSpec::new(&id, Provision::Validate)).await;
    assert_differs(response.map(drop), "does not exist");
    assert!(!raw.has_topic(&id).await);
}

#[tokio::test]
async fn a_subscription_name_that_another_topic_uses_is_an_error() {
    let (pubsub, raw) = clients().await;
    let (id, other) = (unique("rejected"), unique("other"));
    raw.create_topic(&other).await;
    let existing = Subscription::new().set_name(subscription(&id)).set_topic(topic(&other));
    raw.create_subscription(existing).await;
    let response = pubsub.sink(SinkSpec::new(&id, Provision::Create)).await;
    assert_differs(response.map(drop), "belongs to topic");
}

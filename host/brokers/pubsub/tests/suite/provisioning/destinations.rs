//! Tests creating and checking the topics that the host publishes to. A topic without a
//! subscription loses its messages.

use google_cloud_pubsub::model::Subscription;
use pumphouse_contract::event_source::EventSource;
use pumphouse_contract::ports::PublishError;
use pumphouse_pubsub::{Mode, Provision, ProvisionError, SinkSpec, SourceSpec};

use super::{clients, seconds, subscription, topic, unique};
use crate::common::outgoing;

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
    // The host asks for 31 days of retention, but the emulator allows only 7.
    assert_eq!(seconds(destination.message_retention_duration), Some(7 * 24 * 60 * 60));
    let validated = SinkSpec { provision: Provision::Validate, ..spec };
    pubsub.sink(validated).await.expect("a sink");
}

#[tokio::test]
async fn a_new_topic_for_handlers_needs_somebody_else_to_subscribe() {
    let (pubsub, raw) = clients().await;
    let (id, theirs) = (unique("events"), unique("theirs"));
    let spec = SinkSpec { is_for_handlers: true, ..SinkSpec::new(&id, Provision::Create) };
    assert_differs(pubsub.sink(spec.clone()).await.map(drop), "would be lost");

    raw.create_subscription(
        Subscription::new().set_name(subscription(&theirs)).set_topic(topic(&id)),
    )
    .await;
    pubsub.sink(spec).await.expect("a sink");
    assert!(raw.read(&id).await.is_none(), "a subscription was created that nobody reads");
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

#[tokio::test]
async fn a_configured_subscription_must_exist_even_if_the_topic_has_another() {
    let (pubsub, raw) = clients().await;
    let (id, named) = (unique("rejected"), unique("named"));
    pubsub.sink(SinkSpec::new(&id, Provision::Create)).await.expect("a sink");
    let spec =
        SinkSpec { subscription: Some(named.clone()), ..SinkSpec::new(&id, Provision::Create) };
    assert_differs(pubsub.validate_topic(&spec).await, "does not exist");
    pubsub.sink(spec).await.expect("a sink");
    assert!(raw.read(&named).await.is_some());
}

#[tokio::test]
async fn a_sink_refuses_messages_while_its_subscription_is_gone() {
    let (pubsub, raw) = clients().await;
    let id = unique("rejected");
    let spec = SinkSpec::new(&id, Provision::Create);
    let sink = pubsub.sink(spec.clone()).await.expect("a sink");
    let delete = raw.subscriptions.delete_subscription().set_subscription(subscription(&id));
    delete.send().await.expect("deleted");

    let error = sink.publish(outgoing("kept")).await.expect_err("it would be lost");
    assert!(matches!(error, PublishError::Missing(..)), "{error}");
    assert_differs(pubsub.validate_topic(&spec).await, "would be lost");

    raw.create_subscription(Subscription::new().set_name(subscription(&id)).set_topic(topic(&id)))
        .await;
    sink.publish(outgoing("kept")).await.expect("published");
}

#[tokio::test]
async fn c_11_a_source_knows_its_topic_if_it_is_configured_or_reported() {
    let (pubsub, _) = clients().await;
    let (name, id) = (unique("work"), unique("events"));
    for (topic, provision, expected) in [
        (Some(id.clone()), Provision::Create, Some(id.as_str())),
        (None, Provision::Validate, Some(id.as_str())),
        (None, Provision::Assume, None),
    ] {
        let spec = SourceSpec { topic, ..SourceSpec::new(&name, provision) };
        assert_eq!(pubsub.source(spec).await.expect("a source").topic(), expected);
    }
}

#[tokio::test]
async fn a_source_reports_its_full_names_for_events() {
    let (pubsub, _) = clients().await;
    let (name, id) = (unique("work"), unique("events"));
    for (configured, provision, mode, expected) in [
        (Some(id.clone()), Provision::Create, Mode::Stream, Some(topic(&id))),
        (None, Provision::Validate, Mode::Pull, Some(topic(&id))),
        (None, Provision::Assume, Mode::Stream, None),
    ] {
        let spec = SourceSpec { topic: configured, mode, ..SourceSpec::new(&name, provision) };
        let source = pubsub.source(spec).await.expect("a source");
        let expected = EventSource::Pubsub { subscription: subscription(&name), topic: expected };
        assert_eq!(source.event_source().as_deref(), Some(&expected));
    }
}

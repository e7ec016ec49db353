//! Creates and checks the topics that the host publishes to. Pub/Sub keeps a message only if its
//! topic has a subscription or message retention.

use google_cloud_pubsub::model::{Subscription, Topic};
use pumphouse_broker_common::Difference;

use super::Admin;
use super::subscription::{never_expiring, to_duration};
use crate::{ProvisionError, Pubsub, SinkSpec};

/// Pub/Sub's maximum retention, 31 days. Subscriptions for rejected messages get it.
const MAX_RETENTION_SECONDS: i64 = 31 * 24 * 60 * 60;

/// Checks that a topic keeps its messages. If `may_create` is true, creates the topic and a
/// subscription as needed. Returns the problem if the topic is missing or would lose messages.
///
/// If `spec` names a subscription, that one must exist. Otherwise any subscription is enough.
pub(super) async fn ensure(
    pubsub: &Pubsub,
    admin: &Admin<'_>,
    spec: &SinkSpec,
    may_create: bool,
) -> Result<Option<Difference>, ProvisionError> {
    let (topic, subscription) = (&pubsub.topic_name(&spec.topic), spec.subscription.as_deref());
    let reader = reader_name(pubsub, topic, subscription);
    let has_retention = match admin.find_topic(topic).await? {
        Some(actual) => has_retention(&actual),
        None if may_create => {
            admin.create_topic(topic).await?;
            false
        }
        None => return Ok(Some(Difference::missing("topic", topic))),
    };
    let keeps_messages = (has_retention && !may_create) || admin.has_subscription(topic).await?;
    if !keeps_messages && !may_create {
        let problem = format!(
            "topic {topic} has no subscription and no retention, so messages would be lost"
        );
        return Ok(Some(match spec.is_for_handlers {
            true => Difference::Other(format!("{problem}: add one")),
            false => Difference::Missing(format!("{problem}: subscription {reader}")),
        }));
    }

    if keeps_messages && subscription.is_none() {
        return Ok(None);
    }
    ensure_reader(admin, topic, &reader, may_create).await
}

/// Whether a topic exists, and has a subscription or retention.
pub(crate) async fn keeps_messages(pubsub: &Pubsub, topic: &str) -> Result<bool, ProvisionError> {
    let admin = Admin::new(pubsub, topic);
    match admin.has_subscription(topic).await {
        Ok(true) => Ok(true),
        // Pub/Sub refuses to list the subscriptions of a missing topic.
        Ok(false) | Err(ProvisionError::Refused { .. }) => {
            Ok(admin.find_topic(topic).await?.is_some_and(|it| has_retention(&it)))
        }
        Err(error) => Err(error),
    }
}

async fn ensure_reader(
    admin: &Admin<'_>,
    topic: &str,
    name: &str,
    may_create: bool,
) -> Result<Option<Difference>, ProvisionError> {
    let mut actual = admin.find_subscription(name).await?;
    if actual.is_none() && may_create {
        let retention = google_cloud_wkt::Duration::clamp(MAX_RETENTION_SECONDS, 0);
        let subscription = never_expiring(name, topic).set_message_retention_duration(retention);
        actual = match admin.create_subscription(subscription).await {
            // Google's emulator refuses a retention above the default of 7 days, so try again with
            // the default.
            Err(ProvisionError::Refused { .. }) => {
                admin.create_subscription(never_expiring(name, topic)).await?
            }
            result => result?,
        };
    }

    Ok(match actual.map(|actual| actual.topic) {
        None => Some(Difference::missing("subscription", name)),
        Some(other) if other != topic => Some(Difference::Other(format!(
            "topic {topic} needs a subscription, but {name} belongs to topic {other}"
        ))),
        Some(_) => None,
    })
}

/// The full name of the subscription from which dead letters are read. By default, it has the
/// topic's id.
fn reader_name(pubsub: &Pubsub, topic: &str, subscription: Option<&str>) -> String {
    pubsub.subscription_name(subscription.or(topic.rsplit('/').next()).unwrap_or(topic))
}

pub(super) fn has_retention(topic: &Topic) -> bool {
    to_duration(topic.message_retention_duration).is_some_and(|it| !it.is_zero())
}

/// The subscription from which a topic's dead letters are read. If that is missing, the topic's
/// first subscription.
pub(super) async fn find_reader(
    pubsub: &Pubsub,
    topic: &str,
    subscription: Option<&str>,
) -> Result<Option<Subscription>, ProvisionError> {
    let admin = Admin::new(pubsub, topic);
    match admin.find_subscription(&reader_name(pubsub, topic, subscription)).await {
        Ok(Some(reader)) if reader.topic == topic => Ok(Some(reader)),
        Err(error) if error.is_retryable() || subscription.is_some() => Err(error),
        _ => match admin.search_subscriptions(topic, |_| true).await? {
            Some(first) => admin.find_subscription(&first).await,
            None => Ok(None),
        },
    }
}

//! Topics for rejected messages. Pub/Sub keeps a message only if its topic has a subscription or a
//! retention.

use pumphouse_broker_common::Difference;

use super::Admin;
use super::subscription::{expires_after, never_expiring, to_duration};
use crate::{ProvisionError, Pubsub};

const SECONDS_PER_DAY: u64 = 24 * 60 * 60;
/// Pub/Sub's maximum retention, 31 days. Subscriptions for rejected messages get it.
const MAX_RETENTION_SECONDS: i64 = 31 * 24 * 60 * 60;

/// Returns a problem if the topic is missing or would lose messages. A named subscription must
/// exist. Without a name, any is enough.
pub(super) async fn ensure(
    pubsub: &Pubsub,
    admin: &Admin<'_>,
    topic: &str,
    subscription: Option<&str>,
    may_create: bool,
) -> Result<Option<Difference>, ProvisionError> {
    let has_retention = match admin.find_topic(topic).await? {
        Some(actual) => {
            to_duration(actual.message_retention_duration).is_some_and(|it| !it.is_zero())
        }
        None if may_create => {
            admin.create_topic(topic).await?;
            false
        }
        None => return Ok(Some(Difference::missing("topic", topic))),
    };
    let keeps_messages = (has_retention && !may_create) || admin.has_subscription(topic).await?;
    if !keeps_messages && !may_create {
        pubsub.unsubscribed.lock().insert(topic.to_owned());
        return Ok(Some(Difference::Other(format!(
            "topic {topic} has no subscription and no retention, so messages would be lost: add one"
        ))));
    }

    pubsub.unsubscribed.lock().remove(topic);
    if keeps_messages && subscription.is_none() {
        return Ok(None);
    }
    ensure_reader(admin, topic, &reader_name(pubsub, topic, subscription), may_create).await
}

async fn ensure_reader(
    admin: &Admin<'_>,
    topic: &str,
    name: &str,
    may_create: bool,
) -> Result<Option<Difference>, ProvisionError> {
    let mut actual = admin.find_subscription(name).await?;
    if actual.is_none() && may_create {
        let retention = prost_types::Duration { seconds: MAX_RETENTION_SECONDS, nanos: 0 };
        let mut subscription = never_expiring(name, topic);
        subscription.message_retention_duration = Some(retention);
        actual = match admin.create_subscription(subscription).await {
            // The emulator allows no more than the default of 7 days.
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

/// Warns if the subscription that keeps a topic's messages expires. Weeks can pass without anybody
/// reading it.
pub(crate) async fn warn_if_expiring(pubsub: &Pubsub, topic: &str, subscription: Option<&str>) {
    let topic = pubsub.topic_name(topic);
    let find = async {
        let admin = Admin::new(pubsub, &topic);
        let reader = admin.find_subscription(&reader_name(pubsub, &topic, subscription)).await;
        match reader {
            Ok(Some(reader)) if reader.topic == topic => Some(reader),
            _ => {
                let any = admin.search_subscriptions(&topic, |_| true).await.ok()??;
                admin.find_subscription(&any).await.ok()?
            }
        }
    };
    let Some(actual) = find.await else { return };

    if let Some(time) = expires_after(&actual) {
        tracing::warn!(
            topic,
            pubsub_subscription = actual.name,
            idle_days = time.as_secs() / SECONDS_PER_DAY,
            "the subscription of a dead-letter topic expires, and Pub/Sub then drops dead letters: set its expiration period to never"
        );
    }
}

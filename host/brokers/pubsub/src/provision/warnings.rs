//! Warns about settings that can lose messages, but don't keep a subscription or a topic from being
//! used.

use std::time::Duration;

use google_cloud_pubsub::model::{MessageTransform, Subscription};
use pumphouse_broker_common::Warning::{self, Setting, Unverified};

use super::Admin;
use super::destination::{find_reader, has_retention};
use super::subscription::{check_pullable, expires_after, properties};
use crate::{Provision, ProvisionError, Pubsub, SinkSpec};

/// With a shorter retention, an outage overnight would lose messages.
const MIN_RETENTION: Duration = Duration::from_hours(24);
const DEFAULT_EXPIRATION: Duration = Duration::from_hours(31 * 24);
const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

/// The warnings about a source's subscription, and about the topic of its dead-letter policy.
/// Checks the dead-letter policy that the subscription really has, whether or not the configuration
/// describes one.
pub(super) async fn of_source(
    pubsub: &Pubsub,
    actual: &Subscription,
) -> Result<Vec<Warning>, ProvisionError> {
    let mut warnings = of_subscription(actual, DEFAULT_EXPIRATION);
    let Some(policy) = &actual.dead_letter_policy else { return Ok(warnings) };

    let (name, topic) = (&actual.name, &policy.dead_letter_topic);
    if *topic == actual.topic {
        warnings.push(Setting(format!(
            "subscription {name} has its own topic as dead_letter_topic, so dead letters return as new messages: use another topic"
        )));
    } else {
        warnings.push(unknown_depth(name, topic));
        warnings.extend(of_sink(pubsub, &SinkSpec::new(topic, Provision::Validate)).await?);
    }
    Ok(warnings)
}

/// The warning that the host can't tell how many messages a dead-letter policy has moved, or
/// whether moving works. Checking the topic's IAM policy wouldn't help, because Pub/Sub's service
/// agent can inherit its roles from the project.
pub(super) fn unknown_depth(subscription: &str, topic: &str) -> Warning {
    Unverified(format!(
        "subscription {subscription} moves dead letters to topic {topic}, and their number is unknown, because Pub/Sub's API reports neither depths nor failed moves: see num_undelivered_messages and dead_letter_message_count in Cloud Monitoring"
    ))
}

/// The warnings about a topic that messages are sent to. Fails only if Pub/Sub is unavailable.
pub(crate) async fn of_sink(
    pubsub: &Pubsub,
    spec: &SinkSpec,
) -> Result<Vec<Warning>, ProvisionError> {
    let (topic, mut warnings) = (pubsub.topic_name(&spec.topic), Vec::new());
    match inspect_topic(pubsub, &topic, spec, &mut warnings).await {
        Err(ProvisionError::Denied { call, .. } | ProvisionError::Refused { call, .. }) => {
            warnings.push(Unverified(format!(
                "topic {topic} may not keep its messages, and Pub/Sub refuses {call}: grant roles/pubsub.viewer on the topic and its subscription"
            )));
        }
        result => result?,
    }
    Ok(warnings)
}

async fn inspect_topic(
    pubsub: &Pubsub,
    name: &str,
    spec: &SinkSpec,
    warnings: &mut Vec<Warning>,
) -> Result<(), ProvisionError> {
    let warning = |text| Setting(format!("topic {name} {text}"));
    let Some(topic) = Admin::new(pubsub, name).find_topic(name).await? else {
        warnings.push(warning("does not exist, so no message can be moved there: create it"));
        return Ok(());
    };
    warnings.extend(of_transforms("topic", name, &topic.message_transforms));
    // The remaining checks are only for dead letters. If handlers publish to the topic, its
    // receivers choose the schema and the subscriptions.
    if spec.is_for_handlers {
        return Ok(());
    }

    if topic.schema_settings.is_some() {
        warnings.push(warning(
            "has schema_settings, so it refuses dead letters that don't match: remove the schema",
        ));
    }
    match find_reader(pubsub, name, spec.subscription.as_deref()).await? {
        Some(reader) => warnings.extend(of_reader(&reader)),
        None if has_retention(&topic) => {
            warnings.push(warning("has no subscription, so its dead letters can't be listed: add one, and seek it back"));
        }
        None => warnings
            .push(warning("has no subscription, so Pub/Sub drops its dead letters: add one")),
    }
    Ok(())
}

/// The warnings about the subscription that keeps dead letters. Any expiration is too short for it,
/// because months can pass without anybody reading it.
fn of_reader(actual: &Subscription) -> Vec<Warning> {
    let (name, mut warnings) = (&actual.name, of_subscription(actual, Duration::MAX));
    if !actual.filter.is_empty() {
        warnings.push(Setting(format!(
            "subscription {name} has a filter, so it drops dead letters that don't match: use a subscription without one"
        )));
    }
    if let Some(problem) = check_pullable(actual) {
        warnings.push(Setting(format!("subscription {name} keeps no dead letters: {problem}")));
    }
    warnings
}

fn of_subscription(actual: &Subscription, min_expiration: Duration) -> Vec<Warning> {
    let name = &actual.name;
    let mut warnings =
        Vec::from_iter(of_transforms("subscription", name, &actual.message_transforms));
    if let Some(retention) = properties(actual).retention.filter(|it| *it < MIN_RETENTION) {
        warnings.push(Setting(format!(
            "subscription {name} has a message_retention_duration of {} s, so Pub/Sub deletes messages that wait longer: raise it to at least a day",
            retention.as_secs()
        )));
    }
    if let Some(time) = expires_after(actual).filter(|it| *it < min_expiration) {
        warnings.push(Setting(format!(
            "subscription {name} expires after a {}-day period without a reader, and Pub/Sub then drops its messages: set its expiration period to never",
            time.as_secs() / SECONDS_PER_DAY
        )));
    }
    warnings
}

fn of_transforms(kind: &str, name: &str, transforms: &[MessageTransform]) -> Option<Warning> {
    transforms.iter().any(|transform| !transform.disabled).then(|| {
        Setting(format!(
            "{kind} {name} has message_transforms, which can change or drop messages, including dead letters and redriven ones: check that this is intended, or disable them"
        ))
    })
}

//! The settings of new subscriptions, and how existing ones differ from the configuration. The
//! names in a `SourceSpec` must be full names here.

use std::time::Duration;

use google_cloud_pubsub::model::{DeadLetterPolicy, ExpirationPolicy, Subscription};
use pumphouse_broker_common::{ceil_seconds, saturating_i32};

use crate::{Mode, NativeDeadLetter, SourceSpec, SubscriptionProperties};

/// The topic that Pub/Sub reports after the real one was deleted.
const DELETED_TOPIC: &str = "_deleted-topic_";

/// A subscription with default settings that never expires.
pub(crate) fn never_expiring(name: &str, topic: &str) -> Subscription {
    Subscription::new()
        .set_name(name)
        .set_topic(topic)
        .set_expiration_policy(ExpirationPolicy::new())
}

pub(crate) fn from_spec(spec: &SourceSpec, topic: &str) -> Subscription {
    let seconds = saturating_i32(lease_to_deadline(spec.lease));
    let policy = spec.native.as_ref().map(|policy| {
        DeadLetterPolicy::new()
            .set_dead_letter_topic(&policy.dead_letter)
            .set_max_delivery_attempts(saturating_i32(policy.max_delivery_attempts))
    });
    never_expiring(&spec.subscription, topic)
        .set_ack_deadline_seconds(seconds)
        .set_enable_message_ordering(spec.ordered)
        .set_or_clear_dead_letter_policy(policy)
}

/// Describes each difference and how to fix it.
pub(crate) fn compare(actual: &Subscription, spec: &SourceSpec) -> Vec<String> {
    [
        compare_topic(actual, spec.topic.as_deref()),
        compare_ordering(actual, spec.ordered),
        compare_deadline(actual, spec),
        spec.native.as_ref().and_then(|policy| compare_policy(actual, policy)),
        check_pullable(actual),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn compare_topic(actual: &Subscription, expected: Option<&str>) -> Option<String> {
    if actual.topic == DELETED_TOPIC {
        return Some(
            "its topic was deleted: delete the subscription and create it again".to_owned(),
        );
    }
    let expected = expected.filter(|expected| *expected != actual.topic)?;
    Some(format!(
        "its topic is {}, expected {expected}: correct the topic, or use another subscription",
        actual.topic
    ))
}

/// The advice is to change the configuration, because Pub/Sub can't change the ordering of an
/// existing subscription.
fn compare_ordering(actual: &Subscription, expected: bool) -> Option<String> {
    let current = actual.enable_message_ordering;
    (current != expected).then(|| {
        format!(
            "message ordering is {}, expected {}: set ordered = {current}, or use another subscription",
            on_or_off(current),
            on_or_off(expected),
        )
    })
}

/// Checks that the acknowledgement deadline is long enough. This matters only for pulls, because a
/// stream sets its own deadline.
fn compare_deadline(actual: &Subscription, spec: &SourceSpec) -> Option<String> {
    let (current, needed) = (deadline_seconds(actual), lease_to_deadline(spec.lease));
    (spec.mode == Mode::Pull && current < needed).then(|| {
        format!(
            "its acknowledgement deadline is {current} s, but the handler needs {needed} s: raise it to {needed} s, or \
             shorten the handler's deadline"
        )
    })
}

fn compare_policy(actual: &Subscription, expected: &NativeDeadLetter) -> Option<String> {
    let NativeDeadLetter { dead_letter: topic, max_delivery_attempts: attempts, .. } = expected;
    let Some(policy) = &actual.dead_letter_policy else {
        return Some(format!(
            "it has no dead-letter policy, but the configuration has one: set it to {attempts} attempts and \
             {topic}, or remove `native`"
        ));
    };
    let mut parts = Vec::new();
    if max_attempts(policy) != *attempts {
        parts.push(format!(
            "max_delivery_attempts is {}, expected {attempts}",
            max_attempts(policy)
        ));
    }
    if policy.dead_letter_topic != *topic {
        parts.push(format!("dead_letter_topic is {}, expected {topic}", policy.dead_letter_topic));
    }
    if parts.is_empty() {
        return None;
    }
    let parts = parts.join("; ");
    Some(format!("dead-letter policy: {parts}: change `native` or the subscription's policy"))
}

/// Returns the problem if the subscription can't be pulled, because it is detached or sends its
/// messages elsewhere. The text omits a push endpoint, which may contain a secret.
pub(super) fn check_pullable(actual: &Subscription) -> Option<String> {
    if actual.detached {
        return Some("it is detached from its topic: delete it and create it again".to_owned());
    }
    let push = actual.push_config.as_ref().is_some_and(|push| !push.push_endpoint.is_empty());
    let action = match () {
        () if push => "pushes to an endpoint",
        () if actual.bigquery_config.is_some() => "writes to BigQuery",
        () if actual.cloud_storage_config.is_some() => "writes to Cloud Storage",
        () if actual.bigtable_config.is_some() => "writes to Bigtable",
        () => return None,
    };
    Some(format!(
        "it {action}, and such a subscription can't be pulled: remove that configuration, or use another subscription"
    ))
}

pub(crate) fn properties(actual: &Subscription) -> SubscriptionProperties {
    let policy = actual.dead_letter_policy.as_ref();
    SubscriptionProperties {
        native_limit: policy.map(max_attempts),
        native_dead_letter: policy.map(|policy| policy.dead_letter_topic.clone()),
        retention: to_duration(actual.message_retention_duration)
            .max(to_duration(actual.topic_message_retention_duration)),
        ack_deadline: Duration::from_secs(deadline_seconds(actual)),
        topic: match actual.topic.as_str() {
            "" | DELETED_TOPIC => None,
            topic => Some(topic.to_owned()),
        },
    }
}

/// The time without a reader after which Pub/Sub deletes the subscription. `None` for never.
/// Pub/Sub reports even its default time, so a missing one means never.
pub(crate) fn expires_after(actual: &Subscription) -> Option<Duration> {
    to_duration(actual.expiration_policy.as_ref()?.ttl).filter(|ttl| !ttl.is_zero())
}

/// The acknowledgement deadline. A reported 0 stands for the default of 10 seconds.
fn deadline_seconds(actual: &Subscription) -> u64 {
    match u64::try_from(actual.ack_deadline_seconds) {
        Ok(0) | Err(_) => lease_to_deadline(Duration::ZERO),
        Ok(seconds) => seconds,
    }
}

/// The policy's delivery limit. A reported 0 stands for the default of 5.
fn max_attempts(policy: &DeadLetterPolicy) -> u32 {
    match u32::try_from(policy.max_delivery_attempts) {
        Ok(0) | Err(_) => 5,
        Ok(attempts) => attempts,
    }
}

fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

/// Converts a lease to whole seconds within the limits of Pub/Sub.
fn lease_to_deadline(lease: Duration) -> u64 {
    ceil_seconds(lease).clamp(10, 600)
}

/// `None` if the duration is missing or negative.
pub(crate) fn to_duration(duration: Option<google_cloud_wkt::Duration>) -> Option<Duration> {
    Duration::try_from(duration?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Provision;

    #[test]
    fn missing_settings_have_their_defaults() {
        let policy = DeadLetterPolicy::new().set_dead_letter_topic("projects/p/topics/d");
        let actual = Subscription::new().set_dead_letter_policy(policy);
        let properties = properties(&actual);
        assert_eq!(
            (properties.native_limit, properties.ack_deadline),
            (Some(5), Duration::from_secs(10))
        );
    }

    #[test]
    fn a_lease_is_rounded_up_and_clamped_to_a_valid_deadline() {
        let cases = [(0, 10), (10_000, 10), (10_001, 11), (600_000, 600), (900_000, 600)];
        for (lease, seconds) in cases {
            assert_eq!(lease_to_deadline(Duration::from_millis(lease)), seconds, "{lease} ms");
        }
    }

    /// By default, subscriptions expire after a month without a reader.
    #[test]
    fn new_subscriptions_never_expire() {
        let spec = SourceSpec::new("s", Provision::Create);
        let made = from_spec(&spec, "projects/p/topics/t");
        assert_eq!(
            made.expiration_policy,
            Some(ExpirationPolicy::new()),
            "never, and not the default"
        );
        let json = serde_json::to_value(&made).expect("it is written");
        assert_eq!(json["expirationPolicy"], serde_json::json!({}));
    }
}

//! Warnings about attributes of queues and subscriptions that can lose messages, but don't keep a
//! queue from being used.

use std::collections::HashMap;
use std::time::Duration;

use aws_sdk_sqs::types::QueueAttributeName::KmsMasterKeyId;
use pumphouse_broker_common::Warning::{self, Setting, Unverified};

use super::queue::{Admin, Queue};
use crate::ProvisionError;
use crate::name::is_fifo;

/// We warn about a shorter retention, because an outage overnight would lose messages.
const MIN_RETENTION: Duration = Duration::from_hours(24);
/// The KMS key that AWS manages for SQS. Everybody in the account may use it through SQS, but other
/// services, such as SNS, can't use it.
const AWS_MANAGED_KEY: &str = "alias/aws/sqs";

/// The warnings that apply to any queue, whether it is a source or a destination.
pub(crate) fn of_queue(queue: &Queue) -> Vec<Warning> {
    let mut warnings = Vec::from_iter(of_retention(queue));
    if queue.attribute(&KmsMasterKeyId).is_some_and(|key| !key.ends_with(AWS_MANAGED_KEY)) {
        warnings.push(Unverified(format!(
            "queue {} has a KmsMasterKeyId, and SQS doesn't show who may use that key: allow kms:Decrypt and kms:GenerateDataKey for the host, and for SNS if a topic sends to it",
            queue.name()
        )));
    }
    warnings
}

fn of_retention(queue: &Queue) -> Option<Warning> {
    let seconds = queue.properties().retention.filter(|it| *it < MIN_RETENTION)?.as_secs();
    Some(Setting(format!(
        "queue {} has a MessageRetentionPeriod of {seconds} s, so SQS deletes messages that wait longer: raise it to at least a day",
        queue.name()
    )))
}

/// If the queue has a redrive policy although the configuration describes none, checks that
/// policy's dead-letter queue. The host works without access to that queue, so a missing permission
/// is only a warning.
pub(super) async fn of_redrive_policy(
    admin: &Admin<'_>,
    queue: &Queue,
) -> Result<Option<Warning>, ProvisionError> {
    let Some(arn) = queue.properties().native_dead_letter else { return Ok(None) };
    let policy = format!("the RedrivePolicy of queue {} moves messages to {arn}", queue.name());
    match admin.find_queue(&arn).await {
        Ok(Some(target)) => Ok(of_redrive_target(queue, &target)),
        Err(error) if error.is_retryable() => Err(error),
        // `GetQueueUrl` can also report a queue as missing if the caller may not see it.
        Ok(None) | Err(_) => Ok(Some(Unverified(format!(
            "{policy}, and their number is unknown, because that queue is missing or the host may not read it: allow sqs:GetQueueUrl and sqs:GetQueueAttributes on it, or see ApproximateNumberOfMessagesVisible in CloudWatch"
        )))),
    }
}

/// Warns if the dead-letter queue `target` keeps messages too briefly. A message keeps its age when
/// SQS moves it, except between FIFO queues. So the target needs at least the retention of its
/// source.
pub(super) fn of_redrive_target(queue: &Queue, target: &Queue) -> Option<Warning> {
    let (needed, actual) = (queue.properties().retention?, target.properties().retention?);
    if actual >= needed || is_fifo(queue.name()) {
        return of_retention(target);
    }
    Some(Setting(format!(
        "dead-letter queue {} has a shorter MessageRetentionPeriod than queue {}, so SQS deletes old messages when it moves them: raise it to 14 days",
        target.name(),
        queue.name()
    )))
}

/// Warns if a topic takes messages that are too large for its queue.
pub(super) fn of_sizes(topic: &str, topic_bytes: usize, queue: &Queue) -> Option<Warning> {
    let bytes = queue.properties().max_message_bytes.filter(|bytes| *bytes < topic_bytes)?;
    Some(Setting(format!(
        "queue {} has a MaximumMessageSize of {bytes}, so larger messages of topic {topic} never arrive: raise it to at least {topic_bytes}",
        queue.name()
    )))
}

/// The warnings for a queue that is subscribed to a topic. `attributes` are those of the
/// subscription.
pub(super) fn of_subscription(
    topic: &str,
    queue: &Queue,
    attributes: &HashMap<String, String>,
) -> Vec<Warning> {
    let (name, mut warnings) = (queue.name(), Vec::new());
    if queue.attribute(&KmsMasterKeyId).is_some_and(|key| key.ends_with(AWS_MANAGED_KEY)) {
        warnings.push(Setting(format!(
            "queue {name} has the KmsMasterKeyId {AWS_MANAGED_KEY}, which SNS can't use, so nothing arrives from topic {topic}: use your own key, or SqsManagedSseEnabled"
        )));
    }
    if attributes.get("RedrivePolicy").is_some_and(|it| it.contains("deadLetterTargetArn")) {
        warnings.push(Unverified(format!(
            "the subscription of queue {name} to topic {topic} has a RedrivePolicy, and the number of its dead letters is unknown, because the host doesn't read that queue: see NumberOfNotificationsRedrivenToDlq in CloudWatch"
        )));
    }
    warnings
}

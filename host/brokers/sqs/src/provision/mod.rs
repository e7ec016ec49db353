//! Creates and checks queues, topics and subscriptions before use. May add a missing policy, but
//! overwrites nothing.

mod policy;
mod queue;
mod topic;

use pumphouse_broker_common::describe_missing;

use self::queue::{Admin, RedrivePolicy};
use crate::{Provision, ProvisionError, QueueProperties, SinkSpec, SourceSpec, Sqs};

/// Returns the queue's URL and its facts, which are empty under `Assume`.
pub(crate) async fn source(
    sqs: &Sqs,
    spec: &SourceSpec,
) -> Result<(String, QueueProperties), ProvisionError> {
    let admin = Admin::new(sqs, &spec.queue, spec.provision);
    if spec.provision == Provision::Assume {
        let url = admin.find_url(&spec.queue).await?.ok_or_else(|| admin.missing_error())?;
        return Ok((url, QueueProperties::default()));
    }
    let mut differences = Vec::new();
    let mut redrive = None;
    if let Some(native) = &spec.native {
        match admin.ensure_destination(&native.dead_letter).await? {
            Some(target) => {
                redrive = Some(RedrivePolicy {
                    max_receive_count: native.max_receive_count,
                    target_arn: target.arn().to_owned(),
                })
            }
            None => differences.push(describe_missing("dead-letter queue", &native.dead_letter)),
        }
    }
    let Some(queue) = admin.ensure_source(&spec.queue, redrive.as_ref()).await? else {
        differences.push(describe_missing("queue", &spec.queue));
        return Err(ProvisionError::Differs { resource: spec.queue.clone(), differences });
    };
    differences.extend(redrive.and_then(|expected| queue.compare_redrive_policy(&expected)));
    if let Some(topic) = &spec.topic {
        differences.extend(admin.ensure_topic(topic, &queue, spec.envelope).await?);
    }
    ProvisionError::check_differences(&spec.queue, differences)?;
    Ok((queue.url.clone(), queue.properties()))
}

/// Returns the queue's URL and its maximum message size. Under `Assume`, the size is unknown and
/// the queue may be missing.
pub(crate) async fn sink(
    sqs: &Sqs,
    spec: &SinkSpec,
) -> Result<(Option<String>, Option<usize>), ProvisionError> {
    let admin = Admin::new(sqs, &spec.queue, spec.provision);
    if spec.provision == Provision::Assume {
        return Ok((admin.find_url(&spec.queue).await?, None));
    }
    let queue =
        admin.ensure_destination(&spec.queue).await?.ok_or_else(|| admin.missing_error())?;
    let max_message_bytes = queue.properties().max_message_bytes;
    Ok((Some(queue.url), max_message_bytes))
}

pub(crate) async fn properties(sqs: &Sqs, queue: &str) -> Result<QueueProperties, ProvisionError> {
    let admin = Admin::new(sqs, queue, Provision::Validate);
    Ok(admin.find_queue(queue).await?.ok_or_else(|| admin.missing_error())?.properties())
}

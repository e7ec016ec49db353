//! Creates and checks queues, topics and subscriptions before use. May add a missing redrive policy
//! or access policy to a queue, but overwrites nothing.

mod changes;
mod policy;
mod queue;
mod topic;
pub(crate) mod warnings;

use pumphouse_broker_common::Warning;

pub(crate) use self::changes::RecentChanges;
pub(crate) use self::queue::{Admin, explain_missing};
use self::queue::{RedrivePolicy, missing};
use crate::{Provision, ProvisionError, QueueProperties, SourceSpec, Sqs};

/// A queue that can be read. With `Provision::Assume`, only its URL is known.
#[derive(Default)]
pub(crate) struct CheckedQueue {
    pub(crate) url: String,
    pub(crate) properties: QueueProperties,
    pub(crate) warnings: Vec<Warning>,
}

pub(crate) async fn source(sqs: &Sqs, spec: &SourceSpec) -> Result<CheckedQueue, ProvisionError> {
    let admin = Admin::new(sqs, &spec.queue, spec.provision);
    if spec.provision == Provision::Assume {
        let url = admin.find_url(&spec.queue).await?.ok_or_else(|| admin.missing_error())?;
        return Ok(CheckedQueue { url, ..CheckedQueue::default() });
    }
    let mut differences = Vec::new();
    let (mut redrive, mut target) = (None, None);
    if let Some(native) = &spec.native {
        target = admin.ensure_destination(&native.dead_letter).await?;
        match &target {
            Some(target) => {
                redrive = Some(RedrivePolicy {
                    max_receive_count: native.max_receive_count,
                    target_arn: target.arn().to_owned(),
                })
            }
            None => differences.push(missing("dead-letter queue", &native.dead_letter)),
        }
    }
    let Some(queue) = admin.ensure_source(&spec.queue, redrive.as_ref()).await? else {
        differences.push(missing("queue", &spec.queue));
        return Err(ProvisionError::Differs { resource: spec.queue.clone(), differences });
    };
    differences.extend(redrive.and_then(|expected| queue.compare_redrive_policy(&expected)));

    let mut warnings = warnings::of_queue(&queue);
    if let Some(topic) = &spec.topic {
        differences.extend(admin.ensure_topic(topic, &queue, spec.envelope, &mut warnings).await?);
    }
    ProvisionError::check_differences(&spec.queue, differences)?;
    warnings.extend(match &target {
        Some(target) => warnings::of_redrive_target(&queue, target),
        None => warnings::of_redrive_policy(&admin, &queue).await?,
    });
    Ok(CheckedQueue { properties: queue.properties(), url: queue.url, warnings })
}

//! Creates and checks queues, topics and subscriptions before use. May add a missing policy, but
//! overwrites nothing.

mod policy;
mod queue;
mod topic;

use pumphouse_broker_common::Difference;

pub(crate) use self::queue::Admin;
use self::queue::RedrivePolicy;
use crate::{Provision, ProvisionError, QueueProperties, SourceSpec, Sqs};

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
            None => differences.push(Difference::missing("dead-letter queue", &native.dead_letter)),
        }
    }
    let Some(queue) = admin.ensure_source(&spec.queue, redrive.as_ref()).await? else {
        differences.push(Difference::missing("queue", &spec.queue));
        return Err(ProvisionError::Differs { resource: spec.queue.clone(), differences });
    };
    differences.extend(
        redrive.and_then(|expected| queue.compare_redrive_policy(&expected)).map(Difference::Other),
    );
    if let Some(topic) = &spec.topic {
        differences.extend(admin.ensure_topic(topic, &queue, spec.envelope).await?);
    }
    ProvisionError::check_differences(&spec.queue, differences)?;
    Ok((queue.url.clone(), queue.properties()))
}

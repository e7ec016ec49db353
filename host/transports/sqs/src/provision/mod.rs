//! Creates and checks queues, topics and subscriptions before they are used.

mod check;
mod policy;
mod queue;
mod topic;

use std::time::Duration;

use aws_sdk_sqs::types::QueueAttributeName;

use crate::calls::{Fault, bounded};
use crate::name::{QueueName, TopicName};
use crate::{NativeRedrive, Provision, ProvisionError, QueueFacts, SinkSpec, SourceSpec, Sqs};
use check::Redrive;
use queue::Queues;

/// SQS's maximum retention.
const LONGEST_RETENTION: Duration = Duration::from_secs(14 * 24 * 60 * 60);

/// The retention of the dead-letter queues that the host creates.
const REJECTED_RETENTION: Duration = LONGEST_RETENTION;

pub(crate) struct Target {
    pub(crate) name: QueueName,
    pub(crate) url: Option<String>,
    /// The maximum message size in bytes. `None` under `Assume`, and if the queue doesn't report it.
    pub(crate) limit: Option<usize>,
}

pub(crate) struct Origin {
    pub(crate) url: String,
    /// Empty under `Assume`.
    pub(crate) facts: QueueFacts,
}

pub(crate) async fn source(sqs: &Sqs, spec: &SourceSpec) -> Result<Origin, ProvisionError> {
    let plan = check::source(spec, sqs.region.as_ref())
        .map_err(|problems| ProvisionError::Invalid { resource: spec.queue.clone(), problems })?;
    let queues = Queues { sqs, configured: &spec.queue };
    if spec.provision == Provision::Assume {
        let url = queues.url(&plan.queue).await?.ok_or_else(|| missing(&spec.queue))?;
        return Ok(Origin { url, facts: QueueFacts::default() });
    }
    let create = spec.provision == Provision::Create;
    let mut differences = Vec::new();
    let redrive = redrive(&queues, &plan, spec.native.as_ref(), create, &mut differences).await?;
    let wanted = queue::Wanted { retention: spec.retention, redrive: redrive.as_ref() };
    let found = queues.ensure(&plan.queue, &wanted, create).await?;
    differences.extend(found.iter().flat_map(|found| found.differences(&plan.queue, &wanted)));
    let Some(found) = found else {
        differences.push(format!("queue {} does not exist", spec.queue));
        return Err(ProvisionError::Differs { resource: spec.queue.clone(), differences });
    };
    if let Some(topic) = &plan.topic {
        let topics = topic::Topics { sqs, configured: &spec.queue, spec };
        differences.extend(topics.ensure(topic, &found, create).await?);
    }
    let facts = found.facts();
    Ok(Origin { url: fine(&spec.queue, found.url, differences)?, facts })
}

fn fine(queue: &str, url: String, differences: Vec<String>) -> Result<String, ProvisionError> {
    if differences.is_empty() {
        return Ok(url);
    }
    Err(ProvisionError::Differs { resource: queue.to_owned(), differences })
}

fn missing(queue: &str) -> ProvisionError {
    let differences = vec![format!("queue {queue} does not exist")];
    ProvisionError::Differs { resource: queue.to_owned(), differences }
}

/// The redrive policy that the queue must have. `None` if none is configured, or if the dead-letter queue is missing.
async fn redrive(
    queues: &Queues<'_>,
    plan: &check::Plan,
    native: Option<&NativeRedrive>,
    create: bool,
    differences: &mut Vec<String>,
) -> Result<Option<Redrive>, ProvisionError> {
    let Some((native, name)) = native.zip(plan.dead_letter.as_ref()) else { return Ok(None) };
    let wanted = queue::Wanted { retention: create.then_some(REJECTED_RETENTION), redrive: None };
    let Some(found) = queues.ensure(name, &wanted, create).await? else {
        differences.push(format!("dead-letter queue {} does not exist", native.dead_letter));
        return Ok(None);
    };
    Ok(Some(Redrive { limit: native.max_receive_count, target: found.arn() }))
}

pub(crate) async fn sink(sqs: &Sqs, spec: &SinkSpec) -> Result<Target, ProvisionError> {
    let name = check::sink(spec, sqs.region.as_ref())
        .map_err(|problems| ProvisionError::Invalid { resource: spec.queue.clone(), problems })?;
    let queues = Queues { sqs, configured: &spec.queue };
    if spec.provision == Provision::Assume {
        let url = queues.url(&name).await?;
        return Ok(Target { name, url, limit: None });
    }
    let create = spec.provision == Provision::Create;
    let retention = spec.retention.or_else(|| create.then_some(REJECTED_RETENTION));
    let made = queue::Wanted { retention, redrive: None };
    let found = queues.ensure(&name, &made, create).await?.ok_or_else(|| missing(&spec.queue))?;
    let asked = queue::Wanted { retention: spec.retention, redrive: None };
    let differences = found.differences(&name, &asked);
    let limit = found.number(&QueueAttributeName::MaximumMessageSize);
    let url = fine(&spec.queue, found.url, differences)?;
    Ok(Target { name, url: Some(url), limit: limit.and_then(|it| it.try_into().ok()) })
}

pub(crate) async fn facts(sqs: &Sqs, queue: &str) -> Result<QueueFacts, ProvisionError> {
    let invalid =
        |problem| ProvisionError::Invalid { resource: queue.to_owned(), problems: vec![problem] };
    let name = QueueName::parse(queue).map_err(invalid)?;
    let queues = Queues { sqs, configured: queue };
    let found = queues.find(&name).await?.ok_or_else(|| missing(queue))?;
    Ok(found.facts())
}

/// Returns a configured URL without checking it.
pub(crate) async fn look_up(
    client: &aws_sdk_sqs::Client,
    name: &QueueName,
    limit: Duration,
) -> Result<String, Fault> {
    let (bare, account) = match name {
        QueueName::Url(url) => return Ok(url.clone()),
        QueueName::Name(name) => (name, None),
        QueueName::Arn { name, account, .. } => (name, Some(account.clone())),
    };
    let call =
        client.get_queue_url().queue_name(bare).set_queue_owner_aws_account_id(account).send();
    bounded(limit, call).await.map(|answer| answer.queue_url.unwrap_or_default())
}

//! Creates and checks topics and consumer groups before they are used. Existing settings are never
//! changed.

mod admin;
mod clients;
mod offsets;
mod topic;

use pumphouse_broker_common::Difference::{self, Other};
use serde_json::Value;

use self::admin::{Admin, BrokerNode};
pub(crate) use self::clients::Warnings;
use self::topic::Permission;
use crate::{Provision, ProvisionError, Rocketmq, SinkSpec, SourceSpec, Start};

/// Provisions a topic and the group that reads it. Returns the group's [`retry_limit`], which is
/// unknown under `Assume`.
pub(crate) async fn source(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
) -> Result<Option<u32>, ProvisionError> {
    let mut limit = None;
    if spec.provision != Provision::Assume {
        limit = ensure_source(rocketmq, spec, Warnings::Log).await?;
        warn_about_unread_topics(rocketmq, spec).await;
    }
    if spec.start == Start::Latest {
        let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
        offsets::start_at_latest(&Admin::new(rocketmq, &topic), &topic, &group).await?;
    }
    Ok(limit)
}

/// Returns the lowest [`retry_limit`] that the group has on any broker.
pub(crate) async fn ensure_source(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
    warnings: Warnings,
) -> Result<Option<u32>, ProvisionError> {
    let (topic, group) = (&rocketmq.namespaced(&spec.topic), &rocketmq.namespaced(&spec.group));
    let admin = &Admin::new(rocketmq, topic);
    let SourceSpec { kind, queues, provision, .. } = *spec;
    let tags = spec.tags.as_deref().unwrap_or("*");
    let topic_spec = SinkSpec { topic: topic.to_owned(), kind, queues, provision };
    let (brokers, mut differences) = ensure_topic(admin, &topic_spec, Permission::Read).await?;

    // Don't create groups for a topic that has to be fixed first.
    let may_create = provision == Provision::Create && differences.is_empty();
    let mut limits = Vec::new();
    for broker in &brokers {
        if may_create && !admin.has_group(broker, group).await? {
            admin.create_group(broker, group, kind).await?;
        }
        let problem = match admin.find_group(broker, group).await? {
            Some(settings) if settings.get("consumeEnable") == Some(&Value::Bool(true)) => {
                limits.extend(retry_limit(&settings));
                clients::check(admin, broker, topic, group, tags, warnings).await.map(Other)
            }
            Some(_) => {
                Some(Other(format!("group {group}: consumeEnable is false: set it to true")))
            }
            None => Some(Difference::missing("group", group)),
        };
        differences.extend(problem.map(|it| it.with_prefix(&format!("broker {}: ", broker.name))));
    }
    ProvisionError::check_differences(topic, differences)?;
    Ok(limits.into_iter().min())
}

/// POP doesn't deliver what the group's push consumers have left behind.
async fn warn_about_unread_topics(rocketmq: &Rocketmq, spec: &SourceSpec) {
    for topic in &spec.unread_topics {
        match rocketmq.backlog(topic).await {
            Ok(0) => {}
            Ok(messages) => tracing::warn!(
                topic,
                messages,
                "earlier consumers left messages that nothing reads: add a subscription with the same group for a %RETRY% topic, and name a %DLQ% topic in `dead_letter`"
            ),
            Err(error) => {
                tracing::info!(topic, %error, "messages of earlier consumers not counted")
            }
        }
    }
}

/// Provisions a topic to publish to.
pub(crate) async fn sink(rocketmq: &Rocketmq, spec: &SinkSpec) -> Result<(), ProvisionError> {
    if spec.provision == Provision::Assume {
        return Ok(());
    }
    let spec = SinkSpec { topic: rocketmq.namespaced(&spec.topic), ..*spec };
    let admin = Admin::new(rocketmq, &spec.topic);
    let (_, differences) = ensure_topic(&admin, &spec, Permission::Write).await?;
    ProvisionError::check_differences(&spec.topic, differences)
}

pub(crate) async fn other_group(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
) -> Result<Option<String>, ProvisionError> {
    let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
    let admin = Admin::new(rocketmq, &topic);
    let brokers = admin.find_route(&topic).await?;
    for broker in &brokers.ok_or_else(|| ProvisionError::missing("topic", &topic))? {
        let groups = admin.list_groups(broker, &topic).await?;
        if let Some(other) = groups.into_iter().find(|other| *other != *group) {
            return Ok(Some(other));
        }
    }
    Ok(None)
}

/// Returns the masters that have the topic, and their differences from `spec`. The name includes
/// the namespace.
async fn ensure_topic(
    admin: &Admin<'_>,
    spec: &SinkSpec,
    permission: Permission,
) -> Result<(Vec<BrokerNode>, Vec<Difference>), ProvisionError> {
    let brokers = match admin.find_route(&spec.topic).await? {
        Some(brokers) => brokers,
        None if spec.provision == Provision::Create => create_topic(admin, spec).await?,
        None => return Err(ProvisionError::missing("topic", &spec.topic)),
    };
    let mut differences = Vec::new();
    for broker in &brokers {
        let problems = match admin.find_topic(broker, &spec.topic).await? {
            Some(settings) => {
                topic::compare(&settings, spec.kind, permission).into_iter().map(Other).collect()
            }
            None => vec![Difference::missing("topic", &spec.topic)],
        };
        let prefix = format!("broker {}: ", broker.name);
        differences.extend(problems.into_iter().map(|problem| problem.with_prefix(&prefix)));
    }
    Ok((brokers, differences))
}

/// Creates the topic on every master, and waits until the name server knows all of them.
async fn create_topic(
    admin: &Admin<'_>,
    spec: &SinkSpec,
) -> Result<Vec<BrokerNode>, ProvisionError> {
    let brokers = admin.masters_of_single_cluster().await?;
    for broker in &brokers {
        // Another host may have created the topic in the meantime, and creating it again would
        // change it.
        if admin.find_topic(broker, &spec.topic).await?.is_none() {
            admin.create_topic(broker, &spec.topic, spec.kind, spec.queues).await?;
        }
    }
    admin.wait_for_route(&spec.topic, &brokers).await
}

/// The maximum number of deliveries for clients that apply the group's `retryMaxTimes`. The broker
/// doesn't apply it to POP.
fn retry_limit(group: &Value) -> Option<u32> {
    u32::try_from(group.get("retryMaxTimes")?.as_u64()?.checked_add(1)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_retry_limit_includes_the_first_delivery() {
        let parse = |retries: Value| retry_limit(&json!({ "retryMaxTimes": retries }));
        assert_eq!((parse(json!(16)), parse(json!(0))), (Some(17), Some(1)));
        assert_eq!([parse(json!(-1)), parse(json!("x")), retry_limit(&json!({}))], [None; 3]);
    }
}

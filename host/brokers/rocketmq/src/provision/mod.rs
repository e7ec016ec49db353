//! Creates and checks topics and consumer groups before they are used. Existing settings are never
//! changed.

mod admin;
mod broker_config;
mod clients;
mod findings;
mod group;
mod offsets;
mod topic;

use pumphouse_broker_common::{Bookmark, SinkInfo, SourceInfo, Warning};

use self::admin::{Admin, BrokerNode};
use self::broker_config::BrokerConfig;
use self::findings::Findings;
use self::group::Creator;
pub(crate) use self::offsets::read_position;
use self::topic::Permission;
use crate::settings::RETRY_PREFIX;
use crate::{Provision, ProvisionError, Rocketmq, SinkSpec, SourceSpec, Start};

/// Creates or checks a topic and the group that reads it. With `Provision::Assume`, their settings
/// stay unknown. For `start = "latest"`, gives a group without a position its start.
pub(crate) async fn source(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
    bookmark: &dyn Bookmark,
) -> Result<SourceInfo, ProvisionError> {
    let mut info = SourceInfo::default();
    if spec.provision != Provision::Assume {
        info = ensure_source(rocketmq, spec, Creator::Broker).await?;
    }
    if spec.start == Start::Latest {
        let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
        let (admin, now) = (Admin::new(rocketmq, &topic), rocketmq.clock.wall());
        offsets::start_at_latest(&admin, &topic, &group, bookmark, now).await?;
    }
    Ok(info)
}

/// Makes the checks of [`source`], and changes nothing.
pub(crate) async fn validate_source(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
) -> Result<SourceInfo, ProvisionError> {
    let spec = SourceSpec { provision: Provision::Validate, ..spec.clone() };
    ensure_source(rocketmq, &spec, Creator::Nobody).await
}

async fn ensure_source(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
    mut creator: Creator,
) -> Result<SourceInfo, ProvisionError> {
    let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
    let spec = SourceSpec { topic: topic.clone(), group, ..spec.clone() };
    let admin = &Admin::new(rocketmq, &spec.topic);
    let SourceSpec { kind, queues, provision, .. } = spec;
    let topic_spec = SinkSpec { topic, kind, queues, provision };
    let (brokers, mut findings) = ensure_topic(admin, &topic_spec, Permission::Read).await?;

    // If the topic differs from the configuration, create no group until somebody has fixed that.
    if provision == Provision::Create && findings.differences.is_empty() {
        creator = Creator::Host;
    }
    for broker in &brokers {
        group::ensure(admin, broker, &spec, creator, &mut findings).await?;
    }
    let mut info = findings.into_result(&spec.topic)?;
    for topic in &spec.unread_topics {
        info.warnings.extend(check_unread_topic(rocketmq, topic).await);
    }
    Ok(info)
}

/// Warns if a group's `%RETRY%` or `%DLQ%` topic has messages. Earlier push consumers left them
/// there, and the host doesn't receive them unless the configuration names that topic.
async fn check_unread_topic(rocketmq: &Rocketmq, topic: &str) -> Option<Warning> {
    let remedy = match topic.starts_with(RETRY_PREFIX) {
        true => "add a subscription with the same group for it",
        false => "name it in `dead_letter`",
    };
    match rocketmq.backlog(topic).await {
        Ok(0) => None,
        Ok(messages) => Some(Warning::Setting(format!(
            "topic {topic}: earlier consumers left messages that nothing reads, {messages} in all: {remedy}"
        ))),
        Err(_) => Some(Warning::Unverified(format!(
            "topic {topic}: the number of messages that earlier consumers left is unknown, because its offsets can't be read: allow GET on it, or see `mqadmin topicStatus`"
        ))),
    }
}

/// Provisions a topic to publish to.
pub(crate) async fn sink(rocketmq: &Rocketmq, spec: &SinkSpec) -> Result<SinkInfo, ProvisionError> {
    if spec.provision == Provision::Assume {
        return Ok(SinkInfo::default());
    }
    let spec = SinkSpec { topic: rocketmq.namespaced(&spec.topic), ..*spec };
    let admin = Admin::new(rocketmq, &spec.topic);
    let (_, findings) = ensure_topic(&admin, &spec, Permission::Write).await?;
    let SourceInfo { max_message_bytes, warnings, .. } = findings.into_result(&spec.topic)?;
    Ok(SinkInfo { max_message_bytes, warnings })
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

/// Creates or checks a topic, whose name in `spec` includes the namespace. Returns the master
/// brokers that have the topic, with their settings, and what the checks have found.
async fn ensure_topic(
    admin: &Admin<'_>,
    spec: &SinkSpec,
    permission: Permission,
) -> Result<(Vec<(BrokerNode, BrokerConfig)>, Findings), ProvisionError> {
    let brokers = match admin.find_route(&spec.topic).await? {
        Some(brokers) => brokers,
        None if spec.provision == Provision::Create => create_topic(admin, spec).await?,
        None => return Err(ProvisionError::missing("topic", &spec.topic)),
    };
    let (mut masters, mut findings, mut queues) = (Vec::new(), Findings::default(), 0_u64);
    for broker in brokers {
        match admin.find_topic(&broker, &spec.topic).await? {
            Some(settings) => {
                queues = queues.saturating_add(topic::read_queues(&settings));
                for text in topic::compare(&settings, spec.kind, permission) {
                    findings.refuse(&broker, &text);
                }
                for text in topic::warnings(&settings, spec.kind, permission) {
                    findings.warn(&broker, &format!("topic {}: {text}", spec.topic));
                }
            }
            // The name server lists this broker for the topic, but the broker lacks it. The host
            // doesn't repair that, because it creates only topics that the name server doesn't know
            // at all.
            None => {
                findings.refuse(&broker, &format!("topic {} does not exist: create it", spec.topic))
            }
        }
        let config = BrokerConfig::read(admin, &broker).await;
        config.check(&broker, permission, &mut findings);
        masters.push((broker, config));
    }
    let noun = if queues == 1 { "queue" } else { "queues" };
    findings.info.description = Some(format!("topic with {queues} {noun}"));
    Ok((masters, findings))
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

//! Checks and creates topics. Never changes an existing one.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{Difference, Provision, ProvisionError, none_if_missing};
use rdkafka::admin::{AdminOptions, ConfigResource, NewTopic, ResourceSpecifier, TopicReplication};
use tokio::runtime::Handle;

use crate::client::Client;
use crate::client::error::{Code, Error, from_code, from_kafka};
use crate::settings::{Role, SourceSpec, TopicSpec};

/// Lets the servers choose the number of partitions or of replicas.
const SERVER_DEFAULT: i32 = -1;
/// 30 days. The store remembers a removal for 31, so a removed dead letter can't come back.
const DEAD_LETTER_RETENTION_MS: &str = "2592000000";
/// Kafka omits groups that we may not describe. Asking for this one reveals a missing permission.
const PROBE_GROUP: &str = "any-other-group";
/// The servers learn about a new topic one after another.
const CREATION_CHECKS: u32 = 50;
const CREATION_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A topic's settings. They are unknown without the permission to describe them.
#[derive(Debug, Default)]
pub(crate) struct TopicSettings {
    pub(crate) retention: Option<Duration>,
    pub(crate) max_message_bytes: Option<usize>,
    is_compacted: Option<bool>,
}

impl From<&ConfigResource> for TopicSettings {
    fn from(config: &ConfigResource) -> Self {
        let value = |name| config.get(name)?.value.as_deref();
        let policy = value("cleanup.policy");
        let retention =
            value("retention.ms").filter(|_| policy.is_some_and(|it| it.contains("delete")));
        Self {
            // -1 means forever.
            retention: retention.and_then(|millis| millis.parse().ok()).map(Duration::from_millis),
            max_message_bytes: value("max.message.bytes").and_then(|bytes| bytes.parse().ok()),
            is_compacted: policy.map(|policy| policy.contains("compact")),
        }
    }
}

pub(crate) async fn topic(
    client: &Arc<Client>,
    spec: &TopicSpec,
    provision: Provision,
) -> Result<TopicSettings, ProvisionError> {
    if provision == Provision::Assume {
        return Ok(TopicSettings::default());
    }
    match check_exists(client, &spec.topic).await {
        Err(ProvisionError::Differs { .. }) if provision == Provision::Create => {
            call(client, spec, "creating it", create).await?;
        }
        result => result?,
    }

    let settings = call(client, spec, "reading its settings", describe).await?;
    if spec.role == Role::DeadLetters && settings.is_compacted.is_none() {
        tracing::warn!(
            topic = spec.topic,
            "destination not checked for compaction, which would lose dead letters; allow DescribeConfigs"
        );
    }
    check_settings(spec, &settings).map(|()| settings)
}

/// Repeats the checks of [`topic`], without creating or logging anything.
pub(crate) async fn validate(client: &Arc<Client>, spec: &TopicSpec) -> Result<(), ProvisionError> {
    check_exists(client, &spec.topic).await?;
    if spec.role != Role::DeadLetters {
        return Ok(());
    }
    check_settings(spec, &call(client, spec, "reading its settings", describe).await?)
}

fn check_settings(spec: &TopicSpec, settings: &TopicSettings) -> Result<(), ProvisionError> {
    let problem = "it is compacted, so Kafka would keep only the last dead letter of each key; set its cleanup.policy to delete";
    let is_unsafe = spec.role == Role::DeadLetters && settings.is_compacted == Some(true);
    let differences = Vec::from_iter(is_unsafe.then(|| Difference::Other(problem.to_owned())));
    ProvisionError::check_differences(&format!("topic {}", spec.topic), differences)
}

pub(crate) async fn check_exists(client: &Arc<Client>, topic: &str) -> Result<(), ProvisionError> {
    let name = topic.to_owned();
    match none_if_missing(client.run(move |client| client.inspector()?.partitions(&name)).await) {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(ProvisionError::missing("topic", topic)),
        Err(error) => Err(error.into_provision_error(&format!("topic {topic}"), "looking it up")),
    }
}

/// Finds another group with an offset in the topic. It can't find a reader that never commits.
/// Fails unless we may describe all groups.
pub(crate) async fn other_group(
    client: &Arc<Client>,
    spec: &SourceSpec,
) -> Result<Option<String>, ProvisionError> {
    let SourceSpec { topic, group, .. } = spec.clone();
    let find = move |client: &Client| {
        let inspector = client.inspector()?;
        let partitions = inspector.partitions(&topic)?;
        let mut others = inspector.groups()?;
        others.push(PROBE_GROUP.to_owned());
        others.retain(|other| *other != group);

        let commits = inspector.commits_of(&group, &others, &topic, &partitions)?;
        let reader = others.iter().zip(commits).find(|(_, commits)| !commits.is_empty());
        Ok(reader.map(|(other, _)| format!("group {other}")))
    };
    let resource = format!("topic {}", spec.topic);
    client
        .run(find)
        .await
        .map_err(|error| error.into_provision_error(&resource, "describing all groups"))
}

async fn call<T: Send + 'static>(
    client: &Arc<Client>,
    spec: &TopicSpec,
    name: &'static str,
    request: fn(&Client, &TopicSpec) -> Result<T, Error>,
) -> Result<T, ProvisionError> {
    let copy = spec.clone();
    let result = client.run(move |client| request(client, &copy)).await;
    result.map_err(|error| error.into_provision_error(&format!("topic {}", spec.topic), name))
}

fn options(client: &Client) -> AdminOptions {
    let timeout = client.timeouts.admin;
    AdminOptions::new().request_timeout(Some(timeout)).operation_timeout(Some(timeout))
}

/// Blocks.
fn create(client: &Client, spec: &TopicSpec) -> Result<(), Error> {
    let mut topic =
        NewTopic::new(&spec.topic, SERVER_DEFAULT, TopicReplication::Fixed(SERVER_DEFAULT));
    if spec.role == Role::DeadLetters {
        topic = topic.set("cleanup.policy", "delete").set("retention.ms", DEAD_LETTER_RETENTION_MS);
    }

    let admin = client.admin()?;
    let results = Handle::current().block_on(admin.create_topics([&topic], &options(client)));
    match results.map_err(from_kafka)?.pop() {
        None | Some(Ok(_) | Err((_, Code::TopicAlreadyExists))) => {}
        Some(Err((_, code))) => return Err(from_code(code)),
    }

    for _ in 0..CREATION_CHECKS {
        if none_if_missing(client.inspector()?.partitions(&spec.topic))?.is_some() {
            return Ok(());
        }
        std::thread::sleep(CREATION_CHECK_INTERVAL);
    }
    Err(Error::unavailable("the servers don't know the new topic yet"))
}

/// Blocks. If Kafka refuses, the crate returns no entries instead of the error.
fn describe(client: &Client, spec: &TopicSpec) -> Result<TopicSettings, Error> {
    let (admin, topic) = (client.admin()?, ResourceSpecifier::Topic(&spec.topic));
    let results = Handle::current().block_on(admin.describe_configs([&topic], &options(client)));
    let config = results.map_err(from_kafka)?.pop().and_then(Result::ok);
    Ok(config.as_ref().map(TopicSettings::from).unwrap_or_default())
}

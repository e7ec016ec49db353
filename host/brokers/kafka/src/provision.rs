//! Checks and creates topics. Never changes an existing one.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{
    Position, Provision, ProvisionError, SourceInfo, StartingPoint, Warning, none_if_missing,
};
use rdkafka::admin::{AdminOptions, NewTopic, TopicReplication};
use tokio::runtime::Handle;

use crate::checks::{self, Findings};
use crate::client::error::{Code, Error, from_code, from_kafka};
use crate::client::{CLIENT_ID, Client};
use crate::settings::{Role, SourceSpec, Start, TopicSpec};

/// Lets the servers choose the number of partitions or of replicas.
const SERVER_DEFAULT: i32 = -1;
/// 30 days. The host's store remembers for 31 days that a dead letter was removed. So Kafka deletes
/// the record before the store forgets, and the dead letter can't come back.
const DEAD_LETTER_RETENTION_MS: &str = "2592000000";
/// The values of `max.message.bytes` to try for a new dead-letter topic, in order. They are high,
/// because the topic must take any record that its source allows. By default, Kafka takes no
/// request above 100 MiB. Some managed services stop at 8 MiB.
const DEAD_LETTER_SIZE_LIMITS: [&str; 2] = ["104857600", "8388608"];
/// A made-up group. When we list the groups, Kafka silently omits those that we may not describe.
/// So we also ask for the commits of this group. That request succeeds only with a permission that
/// covers all groups, so its failure reveals that the list may be incomplete.
const PROBE_GROUP: &str = "any-other-group";
/// How many times to look for a new topic. The servers learn about it one after another.
const CREATION_CHECKS: u32 = 50;
const CREATION_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn topic(
    client: &Arc<Client>,
    spec: &TopicSpec,
    provision: Provision,
) -> Result<SourceInfo, ProvisionError> {
    if provision == Provision::Assume {
        return Ok(SourceInfo::default());
    }
    match check_exists(client, &spec.topic).await {
        Err(ProvisionError::Differs { .. }) if provision == Provision::Create => {
            call(client, spec, "creating it", create).await?;
        }
        result => result?,
    }

    let Findings { info, differences } =
        call(client, spec, "reading its settings", checks::run).await?;
    ProvisionError::check_differences(&format!("topic {}", spec.topic), differences)?;
    Ok(info)
}

pub(crate) async fn check_exists(client: &Arc<Client>, topic: &str) -> Result<(), ProvisionError> {
    let name = topic.to_owned();
    match none_if_missing(client.run(move |client| client.inspector()?.partitions(&name)).await) {
        Ok(Some(_)) => Ok(()),
        Ok(None) => Err(ProvisionError::missing("topic", topic)),
        Err(error) => Err(error.into_provision_error(&format!("topic {topic}"), "looking it up")),
    }
}

pub(crate) async fn read_position(
    client: &Arc<Client>,
    spec: &SourceSpec,
) -> Result<Position, ProvisionError> {
    let SourceSpec { topic, group, start } = spec.clone();
    let read = move |client: &Client| {
        let inspector = client.inspector()?;
        let has_offsets = match none_if_missing(inspector.partitions(&topic))? {
            Some(partitions) => !inspector.commits(&group, &topic, &partitions)?.is_empty(),
            None => false,
        };
        let start = match start {
            _ if has_offsets => StartingPoint::Unfinished,
            Start::Earliest => StartingPoint::Earliest,
            Start::Latest => StartingPoint::Latest,
        };

        // Ignore a failure: the starting point is worth reporting even without the members.
        let members = inspector.members(&group).ok();
        let other = members.iter().flatten().find(|id| *id != CLIENT_ID);
        let warning = other.map(|id| {
            Warning::Setting(format!(
                "group {group} has a member that isn't a host, with the client id {id:?}, so the handler gets only some partitions, or the host can't join; stop that consumer before the host starts"
            ))
        });
        let consumers = members.map(|members| members.len());
        Ok(Position { start, waiting: None, consumers, warnings: Vec::from_iter(warning) })
    };
    let resource = format!("group {}", spec.group);
    let result = client.run(read).await;
    result.map_err(|error| error.into_provision_error(&resource, "reading its offsets"))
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

/// Creates the topic. For dead letters, it tries each size limit until the servers accept one, and
/// finally their default. Blocks.
fn create(client: &Client, spec: &TopicSpec) -> Result<(), Error> {
    let size_limits =
        if spec.role == Role::DeadLetters { &DEAD_LETTER_SIZE_LIMITS[..] } else { &[] };
    for size_limit in size_limits {
        match create_with(client, spec, Some(size_limit)) {
            Err(Error { status: Some(Code::PolicyViolation | Code::InvalidConfig), .. }) => {}
            result => return result,
        }
    }
    create_with(client, spec, None)
}

fn create_with(client: &Client, spec: &TopicSpec, size_limit: Option<&str>) -> Result<(), Error> {
    let mut topic =
        NewTopic::new(&spec.topic, SERVER_DEFAULT, TopicReplication::Fixed(SERVER_DEFAULT));
    if spec.role == Role::DeadLetters {
        topic = topic
            .set("cleanup.policy", "delete")
            .set("retention.ms", DEAD_LETTER_RETENTION_MS)
            .set("retention.bytes", "-1");
    }
    if let Some(bytes) = size_limit {
        topic = topic.set("max.message.bytes", bytes);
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

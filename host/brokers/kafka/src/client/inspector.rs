//! Asks about topics and groups. All calls block.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::store::IdHash;
use rdkafka::consumer::Consumer as _;
use rdkafka::producer::Producer as _;
use rdkafka::types::RDKafkaResourceType;

use super::error::{Code, Error, from_code, from_kafka, newer_commit};
use super::{Client, DropInBackground, SharedClient, ffi, partition_list};
use crate::metadata::{Commit, TopicId};
use crate::settings::GroupProtocol;

/// Shorter than the time that the host allows for a receive. Otherwise that timeout would come
/// first, and `pumphouse status` would show it instead of Kafka's error.
const TIMEOUT: Duration = Duration::from_secs(4);
/// How many groups to ask about concurrently. The client remembers only this many coordinators.
const MAX_CONCURRENT_GROUPS: usize = 10;
const RETRY_DELAY: Duration = Duration::from_millis(100);
const OFFSETS_TOPIC: &str = "__consumer_offsets";

pub(crate) struct Inspector<'a> {
    client: &'a Client,
    producer: Arc<SharedClient>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct PartitionInfo {
    pub(crate) number: i32,
    pub(crate) leader: Option<i32>,
}

impl<'a> Inspector<'a> {
    pub(super) fn new(client: &'a Client, producer: Arc<SharedClient>) -> Self {
        Self { client, producer }
    }

    fn handle_error(&self, error: Error) -> Error {
        self.client.handle_error(&self.producer, error)
    }

    pub(crate) fn partitions(&self, topic: &str) -> Result<Vec<PartitionInfo>, Error> {
        let metadata = self.producer.inner.client().fetch_metadata(Some(topic), TIMEOUT);
        let metadata = metadata.map_err(|error| self.handle_error(from_kafka(error)))?;

        let topic = metadata.topics().first().ok_or_else(|| from_code(Code::UnknownTopic))?;
        if let Some(code) = topic.error() {
            return Err(from_code(code));
        }
        let partitions = topic.partitions().iter();
        Ok(partitions
            .map(|it| PartitionInfo {
                number: it.id(),
                leader: (it.leader() >= 0).then(|| it.leader()),
            })
            .collect())
    }

    /// The newest group protocol that the servers advertise. A member that tried a newer one would
    /// wait forever, without an error.
    pub(crate) fn group_protocol(&self) -> Result<GroupProtocol, Error> {
        let client = self.producer.inner.client();
        let mut answer = ffi::has_consumer_protocol(client.native_client());
        if answer.is_none() {
            // Any request makes the client connect.
            let metadata = client.fetch_metadata(Some(OFFSETS_TOPIC), TIMEOUT);
            metadata.map_err(|error| self.handle_error(from_kafka(error)))?;
            answer = ffi::has_consumer_protocol(client.native_client());
        }
        match answer.ok_or_else(|| Error::unavailable("the server has closed the connection"))? {
            true => Ok(GroupProtocol::Consumer),
            false => Ok(GroupProtocol::Classic),
        }
    }

    pub(crate) fn topic_id(&self, topic: &str) -> Result<TopicId, Error> {
        Ok(self.describe_topic(topic)?.id)
    }

    /// A hash of the cluster's id, or `None` if the servers don't tell it in time. Addresses can't
    /// identify a cluster, because each host may list other servers.
    pub(crate) fn cluster_hash(&self) -> Option<u32> {
        let id = self.producer.inner.client().fetch_cluster_id(TIMEOUT)?;
        Some(IdHash::of(&id).0 as u32)
    }

    pub(crate) fn describe_topic(&self, topic: &str) -> Result<ffi::TopicDescription, Error> {
        let client = self.producer.inner.client().native_client();
        ffi::describe_topic(client, topic, TIMEOUT).map_err(|error| self.handle_error(error))
    }

    /// The settings of a topic, a group or a server.
    pub(crate) fn config(
        &self,
        kind: RDKafkaResourceType,
        name: &str,
    ) -> Result<BTreeMap<String, String>, Error> {
        let client = self.producer.inner.client().native_client();
        ffi::config(client, kind, name, self.client.timeouts.admin)
            .map_err(|error| self.handle_error(error))
    }

    /// The range from a partition's oldest offset to its end.
    pub(crate) fn offsets(&self, topic: &str, partition: i32) -> Result<Range<i64>, Error> {
        let offsets = self.producer.inner.client().fetch_watermarks(topic, partition, TIMEOUT);
        offsets.map(|(start, end)| start..end).map_err(|error| self.handle_error(from_kafka(error)))
    }

    /// Returns each partition's number, its range of offsets, and the group's commit if there is
    /// one.
    pub(crate) fn progress(
        &self,
        group: &str,
        topic: &str,
    ) -> Result<Vec<(i32, Range<i64>, Option<Commit>)>, Error> {
        let partitions = self.partitions(topic)?;
        // Read the commits before the offsets. In the other order, the group could meanwhile commit
        // beyond the end that we have read. The partition would then seem to have lost records.
        let mut commits = self.commits(group, topic, &partitions)?;
        let read = |it: &PartitionInfo| {
            Ok((it.number, self.offsets(topic, it.number)?, commits.remove(&it.number)))
        };
        partitions.iter().map(read).collect()
    }

    /// The groups that we are allowed to see. Kafka omits the others without an error.
    pub(crate) fn groups(&self) -> Result<Vec<String>, Error> {
        let list = self.producer.inner.client().fetch_group_list(None, TIMEOUT);
        let list = list.map_err(|error| self.handle_error(from_kafka(error)))?;
        Ok(list.groups().iter().map(|group| group.name().to_owned()).collect())
    }

    /// The client id of each member of a group. Uses a new consumer, as [`Self::commits_of`] does.
    pub(crate) fn members(&self, group: &str) -> Result<Vec<String>, Error> {
        let consumer = self.client.consumer(group)?;
        let client = consumer.client().native_client();
        let members = consumer
            .context()
            .renew_token(client)
            .and_then(|()| ffi::members(client, group, TIMEOUT));
        drop(DropInBackground::new(consumer));
        match members {
            Err(error) if error.status == Some(Code::GroupIdNotFound) => Ok(Vec::new()),
            members => members,
        }
    }

    /// Returns a group's commits, by partition. Fails if a newer Pumphouse has written one in a
    /// format that we don't know. The caller would otherwise take that commit for another
    /// program's, and overwrite it.
    pub(crate) fn commits(
        &self,
        group: &str,
        topic: &str,
        partitions: &[PartitionInfo],
    ) -> Result<BTreeMap<i32, Commit>, Error> {
        let all = self.commits_of(group, &[group.to_owned()], topic, partitions)?;
        let commits = all.into_iter().next().unwrap_or_default();
        if let Some((number, _)) = commits.iter().find(|(_, commit)| commit.has_newer_format()) {
            return Err(newer_commit(group, *number));
        }
        Ok(commits)
    }

    /// Returns the commits of each of `groups`. The consumer that asks is created for `own_group`,
    /// which can be any group that we may describe.
    ///
    /// It uses a new consumer, because of two faults in librdkafka 2.16. A client that isn't a
    /// consumer crashes if a server says that it isn't the group's coordinator. And no client
    /// notices that another group's coordinator has changed.
    pub(crate) fn commits_of(
        &self,
        own_group: &str,
        groups: &[String],
        topic: &str,
        partitions: &[PartitionInfo],
    ) -> Result<Vec<BTreeMap<i32, Commit>>, Error> {
        let consumer = self.client.consumer(own_group)?;
        let client = consumer.client().native_client();
        let list = partition_list(topic, partitions.iter().map(|it| it.number));

        let ask = |groups: &[String]| {
            let start = Instant::now();
            loop {
                consumer.context().renew_token(client)?;
                match ffi::commits(client, groups, &list, TIMEOUT) {
                    Err(error) if is_coordinator_starting(&error) && start.elapsed() < TIMEOUT => {
                        std::thread::sleep(RETRY_DELAY);
                    }
                    result => return result,
                }
            }
        };
        let answers = groups.chunks(MAX_CONCURRENT_GROUPS).map(ask).collect::<Result<Vec<_>, _>>();
        drop(DropInBackground::new(consumer));
        Ok(answers?.concat())
    }
}

fn is_coordinator_starting(error: &Error) -> bool {
    use Code::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
    matches!(
        error.status,
        Some(CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator)
    )
}

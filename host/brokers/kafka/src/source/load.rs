//! Finds where this host continues in a partition that the group has given to it, and which records
//! were lost. It starts from the previous owner's checkpoint. All calls block.

use std::collections::BTreeMap;
use std::ops::Range;

use pumphouse_contract::Mono;

use super::checkpoint::Checkpoint;
use super::copies;
use super::state::{OwnedPartition, State};
use super::window::Window;
use crate::client::error::Error;
use crate::client::{self, Client, Consumer};
use crate::metadata::{TopicId, are_different_topics};
use crate::settings::{SourceSpec, Start};
use crate::start::Offsets;

/// A partition that is ready to be read. Its `window` will keep the unfinished records. `loss` is
/// set if loading has found that records are gone.
pub(super) struct LoadedPartition {
    pub(super) number: i32,
    pub(super) window: Window,
    loss: Option<Loss>,
}

impl LoadedPartition {
    /// Discards the checkpoint, and continues at `start`.
    pub(super) fn after_truncation(number: i32, saved: &Checkpoint, start: i64) -> Self {
        let loss = Some(Loss::of_truncation(saved, number, start));
        Self { number, window: Window::new(Checkpoint::at(start), start), loss }
    }

    /// Adds the partition to the state, and reports any loss.
    pub(super) fn add_to(self, state: &mut State, spec: &SourceSpec, now: Mono) {
        state.partitions.insert(self.number, OwnedPartition::new(self.window));
        if let Some(loss) = self.loss {
            loss.report(spec, state, now);
        }
    }
}

/// Reads from the commits where the previous owners of these partitions have stopped. Omits
/// partitions without a leader, because waiting for a leader would stop the other partitions too.
pub(super) fn partitions(
    client: &Client,
    spec: &SourceSpec,
    topic_id: TopicId,
    cluster: Option<u32>,
    numbers: &[i32],
) -> Result<Vec<LoadedPartition>, Error> {
    if numbers.is_empty() {
        return Ok(Vec::new());
    }
    let SourceSpec { topic, group, .. } = spec;
    let inspector = client.inspector()?;
    let partitions = inspector.partitions(topic)?;
    let commits = inspector.commits(group, topic, &partitions)?;
    let has_leader =
        |number: &&i32| partitions.iter().any(|it| it.number == **number && it.leader.is_some());

    let is_of_other_topic =
        |saved: &Checkpoint| saved.topic_id.is_some_and(|id| are_different_topics(id, topic_id));
    // If the topic's id differs from the checkpoint's, the topic was either copied or created
    // again. The checkpoint still applies to a copy, which we recognize by the checkpoint's last
    // record. But we trust that test only in another cluster. In the same cluster, a running host
    // may have read that record from the new topic, and committed it with the old id.
    let may_be_copy = |saved: &Checkpoint| {
        is_of_other_topic(saved) && saved.cluster.zip(cluster).is_some_and(|(old, new)| old != new)
    };

    let (mut found, mut last_records) = (Vec::new(), BTreeMap::new());
    for &number in numbers.iter().filter(has_leader) {
        let offsets = inspector.offsets(topic, number)?;
        let (start, end) = (offsets.start, offsets.end);
        let saved = commits.get(&number).map_or(Checkpoint::at(start), Checkpoint::from_commit);
        if spec.start == Start::Latest && start < end && !commits.contains_key(&number) {
            let problem = old_records_problem(spec, &[number], end.abs_diff(start));
            tracing::warn!(topic, group, problem, "partition is read from its beginning");
        }

        if let Some(last) = saved.last_record
            && may_be_copy(&saved)
            && offsets.contains(&last.offset)
        {
            last_records.insert(number, last);
        }
        found.push((number, saved, start, end));
    }

    let copies = copies::find(client, spec, last_records)?;
    let loaded = found.into_iter().map(|(number, saved, start, end)| {
        let commit_is_at_start = may_be_copy(&saved) && saved.next <= start;
        let is_replaced =
            is_of_other_topic(&saved) && !copies.contains(&number) && !commit_is_at_start;
        if saved.next > end || is_replaced {
            return LoadedPartition::after_truncation(number, &saved, start);
        }
        let loss = Loss::of_retention(&saved, number, start);
        LoadedPartition { number, window: Window::new(saved, start), loss }
    });
    Ok(loaded.collect())
}

/// Commits `start_offsets`, unless the group has a commit.
///
/// A partition that was added later is read from its beginning, because its first records arrive
/// before the group learns about it. So is a topic that was created again.
pub(super) fn commit_start(
    client: &Client,
    SourceSpec { topic, group, .. }: &SourceSpec,
    start_offsets: &Offsets,
    topic_id: TopicId,
    consumer: &Consumer,
) -> Result<(), Error> {
    let inspector = client.inspector()?;
    let partitions = inspector.partitions(topic)?;
    if !inspector.commits(group, topic, &partitions)?.is_empty() {
        return Ok(());
    }

    let is_same_topic = !are_different_topics(start_offsets.topic_id, topic_id);
    let mut commits = Vec::new();
    for number in partitions.iter().map(|it| it.number) {
        let Range { start, end } = inspector.offsets(topic, number)?;
        let saved = start_offsets.by_partition.get(&number).copied();
        let offset = saved.filter(|it| is_same_topic && (start..=end).contains(it));
        commits.push((number, Checkpoint::at(offset.unwrap_or(start)).to_commit(topic_id)));
    }
    client::commit(consumer, topic, &commits)?;

    let offsets = Vec::from_iter(commits.iter().map(|(_, commit)| commit.offset));
    tracing::info!(topic, group, ?offsets, "group without offsets started");
    Ok(())
}

/// The warning about partitions whose existing records reach the handler despite
/// `start = "latest"`. That setting doesn't apply, because the group has commits for other
/// partitions.
pub(crate) fn old_records_problem(spec: &SourceSpec, partitions: &[i32], records: u64) -> String {
    let SourceSpec { topic, group, .. } = spec;
    let numbers = Vec::from_iter(partitions.iter().map(i32::to_string)).join(",");
    format!(
        "group {group} has no offset for {topic}:{numbers}, so about {records} existing records run despite start = \"latest\"; to skip them, stop the hosts and run `kafka-consumer-groups.sh --group {group} --topic {topic}:{numbers} --reset-offsets --to-latest --execute`"
    )
}

/// Records that were gone before the group had settled them.
struct Loss {
    records: u64,
    problem: String,
}

impl Loss {
    fn of_truncation(saved: &Checkpoint, partition: i32, start: i64) -> Self {
        let problem = format!(
            "partition {partition} was truncated or created again after the group had reached offset {}, so the host reads it again from offset {start}",
            saved.next
        );
        // Kafka doesn't say how many unread records are gone. Count at least one, for the alert.
        Self { records: saved.unsettled().max(1), problem }
    }

    fn of_retention(saved: &Checkpoint, partition: i32, start: i64) -> Option<Self> {
        let records = saved.lost_before(start);
        (records > 0).then(|| Self {
            records,
            problem: format!(
                "about {records} records of partition {partition}, from offset {} to {}, were deleted before they were handled; raise the topic's retention",
                saved.offset(),
                start - 1
            ),
        })
    }

    /// Logs and counts the loss, and shows it in `status`.
    fn report(self, spec: &SourceSpec, state: &mut State, now: Mono) {
        let Self { records, problem } = self;
        tracing::error!(topic = spec.topic, group = spec.group, problem, "records lost");
        state.lost_records += records;
        state.last_loss = Some((now, problem));
    }
}

//! Finds where a group with `start = "latest"` begins if it has no commits. It has none when it is
//! new, and again when Kafka has deleted them, by default after a week without members.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_broker_common::{Bookmark, ProvisionError, none_if_missing};

use crate::client::Client;
use crate::client::error::Error;
use crate::metadata::TopicId;
use crate::settings::SourceSpec;

/// An offset for each of a topic's partitions.
#[derive(Clone, Default)]
pub(crate) struct Offsets {
    pub(crate) topic_id: TopicId,
    pub(crate) by_partition: BTreeMap<i32, i64>,
}

pub(crate) const LOST_GROUP: &str =
    "consumer group has no offsets; it continues where a host last started it";

pub(crate) struct Beginning {
    pub(crate) offsets: Offsets,
    /// Whether the offsets are the bookmark's, so that records may repeat.
    pub(crate) is_group_lost: bool,
}

/// Returns the group's commits if it has any, or else its bookmark, or else the topic's end. Saves
/// the result as the new bookmark.
pub(crate) async fn find(
    client: &Arc<Client>,
    spec: &SourceSpec,
    bookmark: &dyn Bookmark,
) -> Result<Beginning, ProvisionError> {
    // Ask Kafka before we read the bookmark, because another host may be starting the same group.
    // If we then find no bookmark, that host hadn't started yet when we read the topic's end.
    let (copy, resource) = (spec.clone(), format!("group {}", spec.group));
    let found = none_if_missing(client.run(move |client| read(client, &copy)).await);
    let found = found.map_err(|it| it.into_provision_error(&resource, "reading its offsets"))?;
    let (offsets, has_commits) = found.unwrap_or_default();

    if !has_commits && let Some(saved) = bookmark.read().await? {
        let (topic, group) = (&spec.topic, &spec.group);
        tracing::warn!(topic, group, "{LOST_GROUP}");
        // Without its offsets, the group reads every partition from the beginning.
        return Ok(Beginning { offsets: decode(&saved).unwrap_or_default(), is_group_lost: true });
    }
    bookmark.save(encode(&offsets)).await;
    Ok(Beginning { offsets, is_group_lost: false })
}

/// Returns the group's commits and true, or the topic's end and false. Blocks.
fn read(client: &Client, spec: &SourceSpec) -> Result<(Offsets, bool), Error> {
    let SourceSpec { topic, group, .. } = spec;
    let inspector = client.inspector()?;
    let (partitions, topic_id) = (inspector.partitions(topic)?, inspector.topic_id(topic)?);
    let commits = inspector.commits(group, topic, &partitions)?;

    let mut by_partition: BTreeMap<_, _> =
        commits.iter().map(|(number, commit)| (*number, commit.offset)).collect();
    if commits.is_empty() {
        for number in partitions.iter().map(|it| it.number) {
            by_partition.insert(number, inspector.offsets(topic, number)?.end);
        }
    }
    Ok((Offsets { topic_id, by_partition }, !commits.is_empty()))
}

/// The topic's id, and then `PARTITION=OFFSET` for each partition. Stores have this format.
fn encode(Offsets { topic_id, by_partition }: &Offsets) -> String {
    let pairs = by_partition.iter().map(|(number, offset)| format!("{number}={offset}"));
    Vec::from_iter([topic_id.to_string()].into_iter().chain(pairs)).join(" ")
}

fn decode(text: &str) -> Option<Offsets> {
    let parse_pair = |pair: &str| {
        let (number, offset) = pair.split_once('=')?;
        number.parse().ok().zip(offset.parse().ok())
    };
    let mut words = text.split(' ');
    let topic_id = words.next()?.parse().ok()?;
    Some(Offsets { topic_id, by_partition: words.map(parse_pair).collect::<Option<_>>()? })
}

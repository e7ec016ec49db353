//! What a source commits for a partition, so that another host can continue its work.
//!
//! A checkpoint lists only the heads. A follower can't be settled before its head, so the next host
//! knows that any record after a head with the same key is unsettled.

use std::time::Duration;

use pumphouse_contract::Timestamp;
use sha2::{Digest, Sha256};

use crate::metadata::{Commit, Decoder, Encoder, TopicId};
use crate::wire::Record;

/// Even with the largest counts and delays, this many heads fit into a commit.
pub(super) const MAX_HEADS: usize = 200;
pub(super) const MAX_DELAY: Duration = Duration::from_hours(12);

const TAG: &str = "pumphouse-1:";
/// A higher count is stored as this one.
const MAX_DELIVERIES: u32 = (1 << 20) - 1;
/// Delays are rounded up to this many milliseconds.
const DELAY_UNIT: u64 = 100;
/// A `Fingerprint` covers this much of a record's body.
const MAX_HASHED_BYTES: usize = 1024;

/// Stands for an ordering key. Keys with the same hash count as one key, so a collision only makes
/// them wait for each other.
pub(super) type KeyHash = u32;

/// The state of a partition's window that a commit stores: above all, the list of its heads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Checkpoint {
    /// The id of the topic that the checkpoint describes. Kafka files a commit under the topic's
    /// name, so a new topic with the same name may inherit the commit. `None` if another program
    /// has made the commit.
    pub(super) topic_id: Option<TopicId>,
    /// A hash of the cluster's id, which helps to recognize a topic that was copied to another
    /// cluster with its commits. `None` if the checkpoint must not apply to such a copy.
    pub(super) cluster: Option<u32>,
    /// Each record before this offset is settled, unless it's a head or a follower.
    pub(super) next: i64,
    /// Identifies the last record before `next`, if that is known.
    pub(super) last_record: Option<Fingerprint>,
    /// Ordered by offset.
    pub(super) heads: Vec<SavedHead>,
    /// The number of followers before `next`.
    pub(super) followers: u64,
    /// No follower has a lower offset.
    pub(super) first_follower: i64,
    /// When the checkpoint was made. The heads' delays count from this time.
    pub(super) written_at: Timestamp,
}

/// Distinguishes a record from a later one with the same offset. A partition uses offsets again
/// after a truncation, for example in an unclean leader election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Fingerprint {
    pub(super) offset: i64,
    hash: u32,
}

impl Fingerprint {
    /// Hashes the record's id, its key and the start of its body. The id alone isn't enough. Two
    /// records at the same offset have different ids only if their timestamps differ, and a sender
    /// may give many records the same timestamp.
    pub(super) fn of(Record { offset, message, .. }: &Record) -> Self {
        let digest = Sha256::new()
            .chain_update(&message.id)
            .chain_update(message.ordering_key.as_deref().unwrap_or_default())
            .chain_update(message.body.get(..MAX_HASHED_BYTES).unwrap_or(&message.body))
            .finalize();
        let hash = u32::from_be_bytes(digest.first_chunk().copied().unwrap_or_default());
        Self { offset: *offset, hash }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SavedHead {
    pub(super) offset: i64,
    /// The hash of the head's key. It is stored because compaction may delete the head, and then
    /// only this hash identifies the followers.
    pub(super) key: Option<KeyHash>,
    /// The number of deliveries so far, including one that is in progress.
    pub(super) deliveries: u32,
    pub(super) delay: Duration,
}

impl Checkpoint {
    /// A checkpoint at which all records before `offset` are settled, and no later ones.
    pub(super) fn at(offset: i64) -> Self {
        Self {
            topic_id: None,
            cluster: None,
            next: offset,
            last_record: None,
            heads: Vec::new(),
            followers: 0,
            first_follower: offset,
            written_at: Timestamp(0),
        }
    }

    /// The first offset that may be unsettled.
    pub(super) fn offset(&self) -> i64 {
        self.heads.first().map_or(self.next, |head| head.offset)
    }

    /// The number of unsettled records in a partition that has the offsets from `start` to `end`.
    /// Each offset from `next` on counts, even if it has no record.
    pub(super) fn depth(&self, start: i64, end: i64) -> u64 {
        let unread = end.saturating_sub(self.next.max(start)).max(0).unsigned_abs();
        let listed = if start < self.next { self.unsettled() } else { 0 };
        unread.saturating_add(listed)
    }

    /// How many unsettled records are gone if the partition now begins at `start`. This is an
    /// estimate: the followers' offsets are unknown, and an offset may have no record.
    pub(super) fn lost_before(&self, start: i64) -> u64 {
        if start < self.next {
            let heads = self.heads.iter().filter(|head| head.offset < start).count() as u64;
            let max_remaining = self.next.abs_diff(start);
            return heads.max(self.unsettled().saturating_sub(max_remaining));
        }
        self.unsettled().saturating_add(start.abs_diff(self.next))
    }

    pub(super) fn unsettled(&self) -> u64 {
        self.followers.saturating_add(self.heads.len() as u64)
    }

    pub(super) fn to_commit(&self, topic_id: TopicId) -> Commit {
        let mut previous = self.offset();
        let mut encoder = Encoder::new(previous);
        encoder.offset_after(previous, self.next);
        encoder.hash(topic_id);
        encoder.number(self.followers);
        encoder.offset_after(previous, self.first_follower);
        encoder.number(self.written_at.0);
        match self.last_record {
            Some(Fingerprint { offset, hash }) => {
                encoder.offset_after(offset, self.next);
                encoder.hash(hash);
            }
            // 0 means "no last record", because a record's distance from `next` is at least 1.
            None => encoder.number(0),
        }

        for SavedHead { offset, key, deliveries, delay } in self.heads.iter().copied() {
            encoder.offset_after(previous, offset);
            encoder
                .number(u64::from(deliveries.min(MAX_DELIVERIES)) << 1 | u64::from(key.is_some()));
            let millis = delay.min(MAX_DELAY).as_nanos().div_ceil(1_000_000) as u64;
            encoder.number(millis.div_ceil(DELAY_UNIT));
            if let Some(key) = key {
                encoder.hash(key);
            }
            previous = offset;
        }

        let mut commit = encoder.finish(TAG);
        if let Some(cluster) = self.cluster {
            commit.metadata += &format!("@{cluster:x}");
        }
        commit
    }

    /// Reads a commit. If another program wrote its metadata, only the offset is used. That may
    /// repeat records, but never skips one.
    pub(super) fn from_commit(commit: &Commit) -> Self {
        Self::read(commit).unwrap_or_else(|| Self::at(commit.offset))
    }

    fn read(commit: &Commit) -> Option<Self> {
        let (text, cluster) = commit.metadata.split_once('@').unwrap_or((&commit.metadata, ""));
        let mut decoder =
            Decoder::new(&Commit { offset: commit.offset, metadata: text.to_owned() }, TAG)?;
        let mut checkpoint = Self::at(decoder.offset_after(commit.offset)?);
        checkpoint.topic_id = Some(decoder.hash()?);
        checkpoint.cluster = u32::from_str_radix(cluster, 16).ok();
        checkpoint.followers = decoder.number()?;
        checkpoint.first_follower = decoder.offset_after(commit.offset)?;
        checkpoint.written_at = Timestamp(decoder.number()?);
        checkpoint.last_record = match decoder.number()? {
            0 => None,
            distance => {
                let offset = checkpoint.next.checked_sub_unsigned(distance)?;
                Some(Fingerprint { offset, hash: decoder.hash()? })
            }
        };

        let mut offset = commit.offset;
        while !decoder.is_empty() {
            offset = decoder.offset_after(offset)?;
            let (count, delay) = (decoder.number()?, decoder.number()?);
            checkpoint.heads.push(SavedHead {
                offset,
                key: if count & 1 == 1 { Some(decoder.hash()?) } else { None },
                deliveries: (count >> 1).try_into().ok()?,
                delay: Duration::from_millis(delay.checked_mul(DELAY_UNIT)?).min(MAX_DELAY),
            });
        }

        let is_valid = checkpoint.offset() == commit.offset
            && checkpoint.heads.len() <= MAX_HEADS
            && checkpoint.heads.last().is_none_or(|head| head.offset < checkpoint.next);
        is_valid.then_some(checkpoint)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::metadata::MAX_LENGTH;

    fn checkpoint(first: i64, gaps: impl IntoIterator<Item = (i64, SavedHead)>) -> Checkpoint {
        let mut checkpoint = Checkpoint::at(first);
        for (gap, head) in gaps {
            checkpoint.heads.push(SavedHead { offset: checkpoint.next, ..head });
            checkpoint.next += gap;
        }
        checkpoint
    }

    const LARGEST: SavedHead =
        SavedHead { offset: 0, key: Some(u32::MAX), deliveries: u32::MAX, delay: Duration::MAX };

    #[test]
    fn the_largest_checkpoint_fits_into_a_commit() {
        let spread = checkpoint(1 << 62, [(1 << 34, LARGEST); MAX_HEADS]);
        let largest = Checkpoint {
            cluster: Some(u32::MAX),
            followers: u64::MAX,
            first_follower: spread.next,
            written_at: Timestamp(u64::MAX),
            last_record: Some(Fingerprint { offset: 0, hash: u32::MAX }),
            ..spread
        };

        assert!(largest.to_commit(6).metadata.len() <= MAX_LENGTH);
    }

    /// Hosts of different versions read each other's commits.
    #[test]
    fn the_format_stays_the_same() {
        let head = SavedHead { key: Some(0x0102_0304), deliveries: 2, ..LARGEST };
        let head = SavedHead { delay: Duration::from_millis(250), ..head };
        let saved = Checkpoint {
            cluster: Some(0xab),
            followers: 1,
            first_follower: 9,
            written_at: Timestamp(9),
            last_record: Some(Fingerprint { offset: 10, hash: 0x0506_0708 }),
            ..checkpoint(7, [(5, head)])
        };

        let commit =
            Commit { offset: 7, metadata: "pumphouse-1:BwUAAAAGAQIJAgUGBwgABQMBAgME@ab".into() };
        assert_eq!(saved.to_commit(6), commit);
        assert_eq!(Checkpoint::from_commit(&commit).to_commit(6), commit);
    }

    #[test]
    fn a_changed_offset_or_foreign_metadata_lists_nothing() {
        let commit = checkpoint(7, [(5, LARGEST)]).to_commit(6);
        for (offset, metadata) in [(3, &*commit.metadata), (7, ""), (7, "other"), (7, TAG)] {
            let commit = Commit { offset, metadata: metadata.to_owned() };
            assert_eq!(Checkpoint::from_commit(&commit), Checkpoint::at(offset), "{metadata}");
        }
    }

    #[test]
    fn depth_and_loss_depend_on_where_the_partition_begins() {
        let saved = Checkpoint { followers: 3, ..checkpoint(10, [(5, LARGEST); 2]) };
        for (start, depth, lost) in
            [(0, 15, 0), (10, 15, 0), (11, 15, 1), (19, 15, 4), (20, 10, 5), (24, 6, 9)]
        {
            assert_eq!(
                (saved.depth(start, 30), saved.lost_before(start)),
                (depth, lost),
                "{start}"
            );
        }
    }

    proptest! {
        #[test]
        fn a_commit_keeps_its_checkpoint(
            first in 0..1_i64 << 60,
            cluster in any::<Option<u32>>(),
            last_hash in any::<Option<u32>>(),
            heads in prop::collection::vec(
                (1..1_i64 << 30, any::<Option<u32>>(), 0..=MAX_DELIVERIES, 0..43_200_u64),
                0..=MAX_HEADS,
            ),
        ) {
            let heads = heads.into_iter().map(|(gap, key, deliveries, seconds)| {
                (gap, SavedHead { offset: 0, key, deliveries, delay: Duration::from_secs(seconds) })
            });
            let last_record = last_hash.map(|hash| Fingerprint { offset: first - 1, hash });
            let saved =
                Checkpoint { topic_id: Some(6), cluster, last_record, ..checkpoint(first, heads) };
            prop_assert_eq!(Checkpoint::from_commit(&saved.to_commit(6)), saved);
        }

        #[test]
        fn damaged_metadata_never_moves_the_offset(numbers in any::<Vec<u8>>()) {
            let mut encoder = Encoder::new(7);
            numbers.into_iter().for_each(|number| encoder.number(number.into()));
            prop_assert_eq!(Checkpoint::from_commit(&encoder.finish(TAG)).offset(), 7);
        }
    }
}

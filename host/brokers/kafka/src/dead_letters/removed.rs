//! The list of a partition's dead letters that were redriven or discarded. Kafka can't delete a
//! record, so we store this list in a commit: as its offset, and as ranges in its metadata text.

use std::ops::Range;

use crate::metadata::{Commit, Decoder, Encoder, MAX_LENGTH};

const TAG: &str = "pumphouse-removed-1:";
/// The number of bytes that stay free in a commit's text. Removing the oldest dead letter must
/// always work, but it raises the commit's offset, which may then need a longer text.
const RESERVE: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Removed {
    /// All offsets before this one are removed.
    offset: i64,
    /// The removed offsets after `offset`, in order. No range touches another range, or `offset`.
    ranges: Vec<Range<i64>>,
}

impl Removed {
    /// Reads the list from a commit, and ignores metadata that another program wrote. `start` is
    /// the partition's oldest offset. All offsets before it count as removed.
    pub(super) fn new(commit: Option<&Commit>, start: i64) -> Self {
        let mut removed = Self { offset: commit.map_or(0, |it| it.offset), ranges: Vec::new() };
        let ranges = commit.and_then(read_ranges).unwrap_or_default();
        ranges.into_iter().for_each(|range| removed.insert(range));
        removed.insert(0..start);
        removed
    }

    /// The first offset that isn't removed.
    pub(super) fn offset(&self) -> i64 {
        self.offset
    }

    /// The offset after the last removed one.
    pub(super) fn end(&self) -> i64 {
        self.ranges.last().map_or(self.offset, |range| range.end)
    }

    pub(super) fn contains(&self, offset: i64) -> bool {
        let index = self.ranges.partition_point(|range| range.end <= offset);
        offset < self.offset || self.ranges.get(index).is_some_and(|range| range.contains(&offset))
    }

    /// The number of offsets before `end` that aren't removed.
    pub(super) fn count_remaining(&self, end: i64) -> u64 {
        let removed: i64 = self.ranges.iter().map(|it| it.end.min(end) - it.start.min(end)).sum();
        (end - self.offset - removed).max(0).unsigned_abs()
    }

    /// Adds a range of removed offsets. Returns false and changes nothing if the result wouldn't
    /// fit into a commit.
    pub(super) fn try_insert(&mut self, range: Range<i64>) -> bool {
        let mut changed = self.clone();
        changed.insert(range);

        let fits = changed.offset > self.offset
            || changed.to_commit().metadata.len() + RESERVE <= MAX_LENGTH;
        if fits {
            *self = changed;
        }
        fits
    }

    fn insert(&mut self, mut range: Range<i64>) {
        if range.is_empty() {
            return;
        }

        let first = self.ranges.partition_point(|other| other.end < range.start);
        let last = self.ranges.partition_point(|other| other.start <= range.end);
        for other in self.ranges.drain(first..last) {
            range = range.start.min(other.start)..range.end.max(other.end);
        }

        if range.start <= self.offset {
            self.offset = self.offset.max(range.end);
        } else {
            self.ranges.insert(first, range);
        }
    }

    pub(super) fn to_commit(&self) -> Commit {
        let mut encoder = Encoder::new(self.offset);
        let mut previous = self.offset;
        for range in &self.ranges {
            encoder.offset_after(previous, range.start);
            encoder.offset_after(range.start, range.end);
            previous = range.end;
        }
        encoder.finish(TAG)
    }
}

fn read_ranges(commit: &Commit) -> Option<Vec<Range<i64>>> {
    let mut decoder = Decoder::new(commit, TAG)?;
    let mut ranges: Vec<Range<i64>> = Vec::new();
    while !decoder.is_empty() {
        let start = decoder.offset_after(ranges.last().map_or(commit.offset, |last| last.end))?;
        ranges.push(start..decoder.offset_after(start)?);
    }
    Some(ranges)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_format_stays_the_same() {
        let commit = Commit { offset: 7, metadata: "pumphouse-removed-1:BwIDAcgB".into() };
        let removed = Removed { offset: 7, ranges: vec![9..12, 13..213] };

        assert_eq!(Removed::new(Some(&commit), 0), removed);
        assert_eq!(removed.to_commit(), commit);
    }

    #[test]
    fn a_full_commit_refuses_new_gaps_but_lets_old_ones_close() {
        let mut removed = Removed::new(None, 0);
        let accepted =
            (0..).take_while(|n| removed.try_insert(2 * n + 1..2 * n + 2)).count() as i64;
        assert!((1_500..1_600).contains(&accepted), "{accepted}");
        assert!(!removed.contains(2 * accepted + 1));

        for n in 0..accepted {
            assert!(removed.try_insert(2 * n..2 * n + 1));
            assert!(removed.to_commit().metadata.len() <= MAX_LENGTH);
        }
        assert_eq!(removed.offset(), 2 * accepted);
    }

    proptest! {
        #[test]
        fn a_commit_has_exactly_the_removed_offsets(
            ranges in prop::collection::vec((0..200_i64, 0..6_i64), 0..80),
            start in 0..20_i64,
        ) {
            let (mut removed, mut expected) = (Removed::new(None, 0), BTreeSet::from_iter(0..start));
            for (first, length) in ranges {
                prop_assert!(removed.try_insert(first..first + length));
                expected.extend(first..first + length);
            }

            let removed = Removed::new(Some(&removed.to_commit()), start);
            prop_assert_eq!(&BTreeSet::from_iter((0..300).filter(|it| removed.contains(*it))), &expected);
            prop_assert_eq!(Some(removed.offset()), (0..).find(|it| !expected.contains(it)));
            prop_assert_eq!(removed.count_remaining(100), 100 - expected.range(..100).count() as u64);
        }
    }
}

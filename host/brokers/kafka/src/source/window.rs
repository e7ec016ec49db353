//! Decides which record of a partition is delivered next, and restores that state from a
//! checkpoint. There is no I/O and no clock here.
//!
//! A restore reads the checkpoint's heads and their followers again, and skips the settled records.
//! It also reads the checkpoint's last record again. If that record has changed, the partition was
//! truncated and written again.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use pumphouse_contract::store::IdHash;
use pumphouse_contract::{Clock, Count, Mono, Timestamp};

use super::checkpoint::{Checkpoint, Fingerprint, KeyHash, MAX_HEADS, SavedHead};
use crate::wire::Record;

pub(super) const MAX_RECORDS: usize = 10_000;
/// The most memory that is divided among the windows of a source, however much the host has.
pub(super) const MAX_BYTES: usize = 64 << 20;
/// A window that stays almost full waits this long after a pause before it reads again.
const REFILL_INTERVAL: Duration = Duration::from_secs(1);
/// Timestamps are rounded down, so their difference can be too large by this much.
const TIMESTAMP_PRECISION: Duration = Duration::from_millis(1);

/// Both clocks. Delays use the monotonic one, but another host knows only the wall clock.
#[derive(Debug, Clone, Copy)]
pub(super) struct Now {
    pub(super) mono: Mono,
    pub(super) wall: Timestamp,
}

/// A thread can be suspended between reading the two clocks. Each function reads them in the order
/// in which a suspension makes the saved or restored delay longer, and never shorter.
impl Now {
    pub(super) fn for_saving(clock: &dyn Clock) -> Self {
        let mono = clock.mono();
        Self { mono, wall: clock.wall() }
    }

    pub(super) fn for_restoring(clock: &dyn Clock) -> Self {
        let wall = clock.wall();
        Self { wall, mono: clock.mono() }
    }
}

/// One delivery of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DeliveryId {
    pub(super) offset: i64,
    /// Which delivery of the record this is, starting at 1.
    pub(super) number: u32,
}

/// The *unsettled* records of one partition: those that were read, but not yet acknowledged or
/// rejected.
///
/// A record that was read waits in the *backlog* until a receive reaches it. If it has no key, or
/// no earlier record of its key is unsettled, it then becomes a *head* and is delivered. Otherwise
/// it waits as a *follower* of its key's head.
///
/// When the partition moves to another host, the new window first *restores* the old one: it reads
/// the records that the previous owner left unsettled again.
pub(super) struct Window {
    /// The offset to read next.
    position: i64,
    restoring: Option<Restoring>,
    backlog: VecDeque<Record>,
    /// The last record that was taken from the backlog. The checkpoint stores it.
    last_record: Option<Fingerprint>,
    /// The records that are being handled, or wait for their next delivery. By offset.
    heads: BTreeMap<i64, Head>,
    /// The records that wait behind each key's head. The key of every head has an entry, even if it
    /// is empty.
    followers: HashMap<KeyHash, VecDeque<Record>>,
    /// The number and the size of all records.
    records: usize,
    bytes: usize,
}

struct Head {
    record: Record,
    key: Option<KeyHash>,
    deliveries: u32,
    /// How many deliveries `undo_count` has taken out of the delivery count, and the number of the
    /// last such delivery.
    uncounted: u32,
    last_uncounted: u32,
    /// When its lease or its delay ends.
    available_at: Mono,
    /// Whether `available_at` is the end of a lease.
    is_leased: bool,
}

impl Head {
    /// Whether one of its deliveries has ended without removing it.
    fn was_deferred(&self) -> bool {
        self.deliveries > u32::from(self.is_leased)
    }
}

struct Restoring {
    checkpoint: Checkpoint,
    /// The offset of each key's head.
    first_of_key: HashMap<KeyHash, i64>,
    /// The number of followers that weren't read yet.
    missing_followers: u64,
}

impl Restoring {
    /// The first offset from `position` on that the restore must read. Skipping the other offsets
    /// matters: a record that was deferred for hours may have millions of settled records after it.
    fn next_needed_offset(&self, position: i64) -> i64 {
        let Checkpoint { heads, next, first_follower, last_record, .. } = &self.checkpoint;
        let head = heads.iter().map(|head| head.offset).find(|offset| *offset >= position);
        let follower = (self.missing_followers > 0).then(|| position.max(*first_follower));
        let last = last_record.map(|last| last.offset).filter(|offset| *offset >= position);
        [head, follower, last].into_iter().flatten().fold(*next, i64::min)
    }

    fn head_at(&self, offset: i64) -> Option<SavedHead> {
        let heads = &self.checkpoint.heads;
        heads.get(heads.binary_search_by_key(&offset, |head| head.offset).ok()?).copied()
    }
}

fn key_of(record: &Record) -> Option<KeyHash> {
    record.message.ordering_key.as_deref().map(|key| IdHash::of(key).0 as KeyHash)
}

impl Window {
    /// Creates a window that restores `checkpoint`. The caller must then read the partition from
    /// [`Self::position`]. `start` is the partition's oldest offset.
    pub(super) fn new(mut checkpoint: Checkpoint, start: i64) -> Self {
        let last_record = checkpoint.last_record.filter(|last| last.offset >= start);
        let mut position = checkpoint.offset().max(start);
        if let Some(last) = last_record {
            position = position.min(last.offset);
            // The offsets between the last record and `next` had no records when the checkpoint was
            // made. After a truncation they may have new ones, so don't skip them.
            checkpoint.next = last.offset + 1;
        }

        let first_of_key = checkpoint.heads.iter().filter_map(|it| Some((it.key?, it.offset)));
        let restoring = Restoring {
            first_of_key: first_of_key.collect(),
            missing_followers: checkpoint.followers,
            checkpoint,
        };
        Self {
            position,
            restoring: (position < restoring.checkpoint.next).then_some(restoring),
            backlog: VecDeque::new(),
            last_record,
            heads: BTreeMap::new(),
            followers: HashMap::new(),
            records: 0,
            bytes: 0,
        }
    }

    /// The next offset that the window needs. During a restore, it may be far past the last record
    /// that was inserted.
    pub(super) fn position(&self) -> i64 {
        self.position
    }

    /// How many offsets a restore has left. Zero if there is no restore.
    pub(super) fn left_to_restore(&self) -> u64 {
        self.restoring.as_ref().map_or(0, |it| it.checkpoint.next.abs_diff(self.position))
    }

    /// Whether a different record was at this offset when the checkpoint was made. The checkpoint
    /// then says nothing about the records that the partition has now.
    pub(super) fn is_replacement(&self, record: &Record) -> bool {
        // Compare the last record even after the restore has ended. An open transaction can hide
        // that record until then.
        let last = self.last_record.filter(|last| last.offset == record.offset);
        let head = self.restoring.as_ref().and_then(|it| it.head_at(record.offset));

        last.is_some_and(|last| last != Fingerprint::of(record))
            || head.is_some_and(|head| head.key != key_of(record))
    }

    /// Adds the next record of the partition, which must not be [a replacement](Self::is_replacement).
    pub(super) fn insert(&mut self, record: Record, now: Now) {
        if record.offset < self.position {
            return;
        }
        self.position = record.offset + 1;

        let Some(mut restoring) = self.restoring.take() else { return self.push_backlog(record) };
        let Checkpoint { next, written_at, .. } = restoring.checkpoint;
        let (key, saved) = (key_of(&record), restoring.head_at(record.offset));

        // No window of ours gets this large, so the checkpoint must be wrong. End the restore, and
        // treat the remaining records as unsettled, which loses none of them.
        let is_checkpoint_invalid = self.records > 2 * MAX_RECORDS || self.bytes > 4 * MAX_BYTES;
        if is_checkpoint_invalid || record.offset >= next {
            return self.push_backlog(record);
        }

        let head_offset = key.and_then(|key| restoring.first_of_key.get(&key));
        let is_follower = head_offset.is_some_and(|offset| *offset < record.offset);
        if is_follower {
            restoring.missing_followers = restoring.missing_followers.saturating_sub(1);
        }
        if saved.is_some() || is_follower {
            self.add_size(&record);
            if let (Some(head), Some(saved)) = (self.admit(record, key), saved) {
                let elapsed = now.wall.since(written_at).saturating_sub(TIMESTAMP_PRECISION);
                let delay = saved.delay.saturating_sub(elapsed);
                (head.deliveries, head.available_at) = (saved.deliveries, now.mono.plus(delay));
            }
        }
        self.position = restoring.next_needed_offset(self.position);
        self.restoring = (self.position < next).then_some(restoring);
    }

    /// Notes that the partition has no more records for now, and ends a restore. `end` may be past
    /// the last record, because some offsets hold only the marker of a transaction. Returns whether
    /// the checkpoint has changed.
    pub(super) fn reach_end(&mut self, end: i64) -> bool {
        let has_changed = self.restoring.take().is_some() || end > self.position;
        self.position = self.position.max(end);
        has_changed
    }

    fn push_backlog(&mut self, record: Record) {
        self.add_size(&record);
        self.backlog.push_back(record);
    }

    fn add_size(&mut self, record: &Record) {
        self.records += 1;
        self.bytes += record.size();
    }

    /// Makes the record a head, and returns that head. If its key already has a head, makes it a
    /// follower and returns `None`.
    fn admit(&mut self, record: Record, key: Option<KeyHash>) -> Option<&mut Head> {
        match key.map(|key| self.followers.entry(key)) {
            Some(Entry::Occupied(mut followers)) => {
                followers.get_mut().push_back(record);
                return None;
            }
            Some(Entry::Vacant(followers)) => _ = followers.insert(VecDeque::new()),
            None => {}
        }
        Some(self.add_head(record, key))
    }

    fn add_head(&mut self, record: Record, key: Option<KeyHash>) -> &mut Head {
        let available_at = Mono::default();
        let entry = self.heads.entry(record.offset);
        entry.or_insert(Head {
            record,
            key,
            deliveries: 0,
            uncounted: 0,
            last_uncounted: 0,
            available_at,
            is_leased: false,
        })
    }

    /// Leases up to `max` records, and counts their deliveries. Returns at most one of each key.
    pub(super) fn take(&mut self, max: usize, now: Mono, until: Mono) -> Vec<(DeliveryId, Record)> {
        // Deliver nothing during a restore. If a head were settled now, the checkpoint would lose
        // track of the followers that weren't read yet.
        if self.restoring.is_some() {
            return Vec::new();
        }
        let lease = |head: &mut Head| {
            head.deliveries = head.deliveries.saturating_add(1);
            (head.available_at, head.is_leased) = (until, true);
            (
                DeliveryId { offset: head.record.offset, number: head.deliveries },
                head.record.clone(),
            )
        };

        let available = self.heads.values_mut().filter(|head| head.available_at <= now);
        let mut taken: Vec<_> = available.take(max).map(lease).collect();
        let mut last = None;
        while taken.len() < max && self.heads.len() < MAX_HEADS {
            let Some(record) = self.backlog.pop_front() else { break };
            last = Some(record.clone());
            let key = key_of(&record);
            taken.extend(self.admit(record, key).map(lease));
        }
        self.last_record = last.as_ref().map(Fingerprint::of).or(self.last_record);
        taken
    }

    /// Undoes [`Self::take`] for a record that nobody has seen. Otherwise an outage would use up
    /// its deliveries.
    pub(super) fn put_back(&mut self, id: DeliveryId) {
        if let Some(head) = self.head_of(id) {
            head.deliveries -= 1;
            (head.available_at, head.is_leased) = (Mono::default(), false);
        }
    }

    /// Keeps a delivery in progress from counting towards the record's delivery count. Unlike
    /// `put_back`, this doesn't free the delivery's number: the caller has its receipt, and may
    /// settle it more than once.
    pub(super) fn undo_count(&mut self, id: DeliveryId) {
        if let Some(head) = self.head_of(id)
            && head.last_uncounted != id.number
        {
            head.uncounted += 1;
            head.last_uncounted = id.number;
        }
    }

    /// How many counted deliveries the record had before the delivery `id`, which has just begun.
    pub(super) fn count_before(&self, id: DeliveryId) -> Count {
        let uncounted = self.heads.get(&id.offset).map_or(0, |head| head.uncounted);
        Count(id.number.saturating_sub(uncounted + 1))
    }

    /// Whether the record was delivered again after the delivery `id`. Only then is it too late to
    /// settle `id`. In particular, `id` may be settled twice: the first attempt may have changed
    /// the window, and then failed to commit.
    pub(super) fn is_superseded(&self, id: DeliveryId) -> bool {
        self.heads.get(&id.offset).is_some_and(|head| head.deliveries != id.number)
    }

    pub(super) fn remove(&mut self, id: DeliveryId) {
        if self.head_of(id).is_none() {
            return;
        }
        let Some(Head { record, key, .. }) = self.heads.remove(&id.offset) else { return };
        self.records -= 1;
        self.bytes -= record.size();

        let Some(key) = key else { return };
        match self.followers.get_mut(&key).and_then(VecDeque::pop_front) {
            Some(follower) => _ = self.add_head(follower, Some(key)),
            None => _ = self.followers.remove(&key),
        }
    }

    pub(super) fn release(&mut self, id: DeliveryId, due: Mono) {
        if let Some(head) = self.head_of(id).filter(|head| head.is_leased) {
            (head.available_at, head.is_leased) = (due, false);
        }
    }

    /// Extends a delivery's lease. Returns false if the delivery is over.
    pub(super) fn extend(&mut self, id: DeliveryId, until: Mono) -> bool {
        let head = self.head_of(id).filter(|head| head.is_leased);
        head.map(|head| head.available_at = until).is_some()
    }

    fn head_of(&mut self, id: DeliveryId) -> Option<&mut Head> {
        self.heads.get_mut(&id.offset).filter(|head| head.deliveries == id.number)
    }

    /// When the next lease or delay ends.
    pub(super) fn next_available(&self) -> Option<Mono> {
        if self.restoring.is_some() {
            return None;
        }
        self.heads.values().map(|head| head.available_at).min()
    }

    pub(super) fn has_leases(&self, now: Mono) -> bool {
        self.heads.values().any(|head| head.is_leased && head.available_at > now)
    }

    /// The number of records that no receive has reached yet.
    pub(super) fn backlog(&self) -> usize {
        self.backlog.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The size of the largest head, in bytes.
    pub(super) fn largest_head(&self) -> usize {
        self.heads.values().map(|it| it.record.size()).max().unwrap_or(0)
    }

    /// Whether reading must stop. A restore needs all its records, so it is never full.
    pub(super) fn is_full(&self, max_bytes: usize) -> bool {
        // One huge record that is deferred must not hold up all other keys.
        let has_too_many_bytes =
            self.bytes >= max_bytes && self.bytes - self.largest_head() >= max_bytes;
        self.restoring.is_none() && (self.records >= MAX_RECORDS || has_too_many_bytes)
    }

    /// Whether a paused window should read again. `waited` is the time since the pause. It doesn't
    /// read as soon as it has a little room, because it would soon pause again, and each pause
    /// drops what the client has fetched ahead.
    pub(super) fn needs_records(&self, max_bytes: usize, waited: Duration) -> bool {
        let is_half_empty = self.records <= MAX_RECORDS / 2 && self.bytes <= max_bytes / 2;
        let has_room_for_other_keys = self.backlog.is_empty() && !self.is_full(max_bytes);
        is_half_empty || (has_room_for_other_keys && waited >= REFILL_INTERVAL)
    }

    /// Whether records of other keys wait, because deferred records and their followers use up the
    /// window.
    pub(super) fn is_blocked(&self, max_bytes: usize) -> bool {
        let has_no_room = if self.backlog.is_empty() {
            self.is_full(max_bytes)
        } else {
            self.heads.len() >= MAX_HEADS
        };
        has_no_room && self.heads.values().any(Head::was_deferred)
    }

    pub(super) fn checkpoint(&self, now: Now) -> Checkpoint {
        if let Some(Restoring { checkpoint, .. }) = &self.restoring {
            return checkpoint.clone();
        }

        // A leased head is saved without a delay. The next owner needn't wait for the lease,
        // because it gets the partition only after our calls have ended.
        let save = |head: &Head| SavedHead {
            offset: head.record.offset,
            key: head.key,
            deliveries: head.deliveries.saturating_sub(head.uncounted),
            delay: if head.is_leased { Duration::ZERO } else { head.available_at.since(now.mono) },
        };
        let next = self.backlog.front().map_or(self.position, |record| record.offset);
        let first_followers = self.followers.values().filter_map(VecDeque::front);
        Checkpoint {
            topic_id: None,
            cluster: None,
            next,
            // The last record can be at or after `next`, if a restore ended before reaching it.
            last_record: self.last_record.filter(|last| last.offset < next),
            first_follower: first_followers.map(|record| record.offset).fold(next, i64::min),
            heads: self.heads.values().map(save).collect(),
            followers: (self.records - self.backlog.len() - self.heads.len()) as u64,
            written_at: now.wall,
        }
    }
}

#[cfg(test)]
#[path = "window_tests.rs"]
mod tests;

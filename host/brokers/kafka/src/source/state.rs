//! The state that a source shares with its member, the thread that takes part in the consumer
//! group.
//!
//! A receive, an ack or a release changes a partition's window, wakes the thread, and waits for its
//! [`PendingCommit`]. The thread sends one commit at a time, with all changes so far.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use bytes::{Buf, BufMut};
use parking_lot::Mutex;
use pumphouse_contract::message_memory::MessageHolder;
use pumphouse_contract::{Count, Mono, Receipt};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::checkpoint::MAX_HEADS;
use super::read_ahead::RecentRecords;
use super::window::{DeliveryId, MAX_RECORDS, Window};
use crate::client::error::Error;
use crate::metadata::TopicId;
use crate::start::Offsets;
use crate::wire::Record;

/// How long `status` shows a loss.
const LOSS_SHOWN_FOR: Duration = Duration::from_hours(1);
/// How long `status` shows a batch that couldn't be unpacked. The client tries such a batch again
/// twice a second, so the entry stays as long as the problem does.
const WAITING_BATCH_SHOWN_FOR: Duration = Duration::from_secs(10);
/// `status` mentions a window that must read at least this many more offsets to restore the
/// previous owner's unfinished records.
const LONG_RESTORE: u64 = 100_000;

pub(super) struct Shared {
    pub(super) state: Mutex<State>,
    /// Wakes waiting receives when there may be a new record or error.
    pub(super) changed: Notify,
    pub(super) wakeups: SyncSender<()>,
    pub(super) stopping: CancellationToken,
    /// Where the group begins if it has no commits. `None` for `start = "earliest"`.
    pub(super) start_offsets: Option<Offsets>,
}

impl Shared {
    pub(super) fn wake_member(&self) {
        // If the channel is full, the thread wakes up anyway.
        let _ = self.wakeups.try_send(());
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock());
        self.changed.notify_waiters();
    }
}

#[derive(Default)]
pub(super) struct State {
    pub(super) partitions: BTreeMap<i32, OwnedPartition>,
    /// Partitions that are assigned to us, but have no window because they had no leader at that
    /// time.
    pub(super) unloaded: Vec<i32>,
    /// Until this time, the group certainly gives our partitions to no other host.
    pub(super) owned_until: Mono,
    /// Whether the group has accepted the current client, even without a partition.
    pub(super) is_member: bool,
    /// Whether the group has accepted the current client or an earlier one of this membership.
    pub(super) has_ever_joined: bool,
    /// After this time, an idle member leaves its partitions to other hosts. Each receive postpones it,
    /// and a pause sets it to `None`.
    pub(super) leave_at: Option<Mono>,
    /// Why the member can't work.
    pub(super) member_error: Option<Error>,
    /// The error of the last request for the topic's metadata.
    pub(super) topic_error: Option<Error>,
    /// The topic's id, according to the last request for its metadata.
    pub(super) topic_id: Option<TopicId>,
    pub(super) without_leader: Vec<i32>,
    /// When the client last couldn't unpack a batch, and why.
    pub(super) waiting_batch: Option<(Mono, String)>,
    pub(super) lost_records: u64,
    /// When records were last lost, and which.
    pub(super) last_loss: Option<(Mono, String)>,
    /// Where the next receive begins, so that partitions take turns.
    next_partition: usize,
    /// Counts the windows towards the host's limit.
    pub(super) memory: MessageHolder,
    pub(super) recently_taken: RecentRecords,
}

pub(super) struct OwnedPartition {
    pub(super) window: Window,
    /// A unique number for this assignment of the partition. Receipts contain it, so those of an
    /// earlier assignment are invalid.
    assignment: u64,
    /// Counts the changes of the window's checkpoint.
    version: u64,
    confirmed_version: watch::Sender<u64>,
    /// If this is set, the partition delivers nothing more. It is given up when its calls have
    /// ended, or at this time at the latest.
    pub(super) drain_deadline: Option<Mono>,
    /// When fetching was paused because the window was full. `None` while the client fetches.
    pub(super) fetch_paused_at: Option<Mono>,
    /// Cancelled when the partition is dropped.
    pub(super) revoked: CancellationToken,
}

/// Waits for the commit that includes a change.
pub(super) struct PendingCommit {
    version: u64,
    confirmed_version: watch::Receiver<u64>,
}

impl PendingCommit {
    /// Returns false if the partition is given up first.
    pub(super) async fn wait(mut self) -> bool {
        self.confirmed_version.wait_for(|confirmed| *confirmed >= self.version).await.is_ok()
    }
}

impl OwnedPartition {
    pub(super) fn new(window: Window) -> Self {
        static ASSIGNMENTS: AtomicU64 = AtomicU64::new(0);
        Self {
            window,
            assignment: ASSIGNMENTS.fetch_add(1, Ordering::Relaxed),
            version: 1,
            confirmed_version: watch::Sender::new(0),
            drain_deadline: None,
            fetch_paused_at: None,
            revoked: CancellationToken::new(),
        }
    }

    /// Notes that the window needs a commit, and returns a way to wait for that commit.
    pub(super) fn mark_changed(&mut self) -> PendingCommit {
        self.version += 1;
        PendingCommit {
            version: self.version,
            confirmed_version: self.confirmed_version.subscribe(),
        }
    }

    pub(super) fn version(&self) -> u64 {
        self.version
    }

    pub(super) fn confirm(&self, version: u64) {
        self.confirmed_version.send_replace(version);
    }

    pub(super) fn needs_commit(&self) -> bool {
        self.version > *self.confirmed_version.borrow()
    }

    /// Whether a partition that is being given up may go now: its calls have ended and are
    /// committed, or its deadline has passed.
    pub(super) fn is_drained(&self, now: Mono) -> bool {
        let is_idle = !self.window.has_leases(now) && !self.needs_commit();
        self.drain_deadline.is_some_and(|deadline| is_idle || now >= deadline)
    }
}

impl Drop for OwnedPartition {
    fn drop(&mut self) {
        self.revoked.cancel();
    }
}

/// The content of a receipt.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReceiptData {
    partition: i32,
    assignment: u64,
    pub(super) delivery: DeliveryId,
}

impl ReceiptData {
    pub(super) fn to_receipt(self) -> Receipt {
        let mut bytes = Vec::with_capacity(size_of::<Self>());
        bytes.put_i32(self.partition);
        bytes.put_u64(self.assignment);
        bytes.put_i64(self.delivery.offset);
        bytes.put_u32(self.delivery.number);
        Receipt(bytes.into())
    }

    pub(super) fn from_receipt(receipt: &Receipt) -> Option<Self> {
        let mut bytes = &receipt.0[..];
        let (partition, assignment) = (bytes.try_get_i32().ok()?, bytes.try_get_u64().ok()?);
        let (offset, number) = (bytes.try_get_i64().ok()?, bytes.try_get_u32().ok()?);
        Some(Self { partition, assignment, delivery: DeliveryId { offset, number } })
    }
}

/// Records of one partition that a receive has taken. They may be delivered once `commit` has
/// stored their raised delivery counts.
pub(super) struct LeasedBatch {
    pub(super) records: Vec<(ReceiptData, Count, Record)>,
    pub(super) commit: PendingCommit,
}

impl State {
    pub(super) fn new(memory: MessageHolder) -> Self {
        Self { memory, ..Self::default() }
    }

    /// The partition that a receipt belongs to. `None` if it was given up since that delivery.
    pub(super) fn partition_of(&mut self, data: ReceiptData) -> Option<&mut OwnedPartition> {
        self.partitions.get_mut(&data.partition).filter(|it| it.assignment == data.assignment)
    }

    pub(super) fn take(&mut self, mut max: usize, now: Mono, until: Mono) -> Vec<LeasedBatch> {
        let mut partitions = Vec::from_iter(self.partitions.iter_mut());
        partitions.retain(|(_, partition)| partition.drain_deadline.is_none());
        let first = self.next_partition.checked_rem(partitions.len()).unwrap_or(0);
        partitions.rotate_left(first);

        let mut taken = Vec::new();
        for (index, (&number, partition)) in partitions.into_iter().enumerate() {
            let assignment = partition.assignment;
            let data = |delivery| ReceiptData { partition: number, assignment, delivery };
            let records = partition.window.take(max, now, until).into_iter();
            let records: Vec<_> = records
                .map(|(id, record)| (data(id), partition.window.count_before(id), record))
                .collect();
            if records.is_empty() {
                continue;
            }

            max -= records.len();
            self.recently_taken.add(records.len(), now);
            taken.push(LeasedBatch { records, commit: partition.mark_changed() });
            self.next_partition = first + index + 1;
            if max == 0 {
                break;
            }
        }
        taken
    }

    /// When the next lease or delay ends.
    pub(super) fn next_available(&self) -> Option<Mono> {
        let active = self.partitions.values().filter(|it| it.drain_deadline.is_none());
        active.filter_map(|partition| partition.window.next_available()).min()
    }

    /// Why a receive fails. Prefers a permanent error, because it is usually the cause.
    pub(super) fn error(&self) -> Option<Error> {
        let errors = self.topic_error.iter().chain(&self.member_error);
        errors.min_by_key(|error| error.kind.is_retryable()).cloned()
    }

    /// Whether the member should leave its group: the host has stopped receiving and has no call,
    /// although nobody has paused it. That happens if this host can't reach its store or a
    /// destination. Leaving lets other hosts handle the records.
    pub(super) fn is_unused(&self, now: Mono) -> bool {
        self.leave_at.is_some_and(|until| until < now)
            && !self.partitions.values().any(|it| it.window.has_leases(now) || it.needs_commit())
    }

    /// The problems that `status` shows although receives succeed, joined into one text.
    pub(super) fn problem(&self, now: Mono) -> Option<String> {
        let max_bytes = self.max_window_bytes(self.held_bytes());
        let waiting = self
            .partitions
            .iter()
            .find_map(|(number, it)| Self::why_waiting(*number, it, max_bytes));
        let is_ours = |it: &&i32| self.partitions.contains_key(it) || self.unloaded.contains(it);
        let without_leader = self.without_leader.iter().find(is_ours);
        let problems = [
            without_leader.map(|it| format!("partition {it} has no leader, so its records wait")),
            waiting,
            recent(self.waiting_batch.as_ref(), WAITING_BATCH_SHOWN_FOR, now),
        ];
        problems.into_iter().flatten().reduce(|first, second| format!("{first}; also, {second}"))
    }

    fn why_waiting(number: i32, partition: &OwnedPartition, max_bytes: usize) -> Option<String> {
        let left = partition.window.left_to_restore();
        if left >= LONG_RESTORE {
            Some(format!(
                "partition {number} waits while the host reads it again from its oldest deferred record; {left} offsets are left"
            ))
        } else if partition.window.is_blocked(max_bytes) {
            Some(format!(
                "deferred records fill the window of partition {number} ({MAX_HEADS} keys, {MAX_RECORDS} records or its share of memory); its other keys wait until some are handled or rejected"
            ))
        } else {
            None
        }
    }
}

pub(super) fn recent_loss(loss: Option<&(Mono, String)>, now: Mono) -> Option<String> {
    recent(loss, LOSS_SHOWN_FOR, now)
}

fn recent(event: Option<&(Mono, String)>, max_age: Duration, now: Mono) -> Option<String> {
    event.filter(|(at, _)| now.since(*at) < max_age).map(|(_, text)| text.clone())
}

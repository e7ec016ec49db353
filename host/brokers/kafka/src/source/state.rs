//! What a source shares with the thread of its member.
//!
//! A receive or a settlement changes a window, wakes the thread, and waits for its [`Ticket`]. The
//! thread sends one commit at a time, with all changes so far.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use bytes::{Buf, BufMut};
use parking_lot::Mutex;
use pumphouse_contract::{Mono, Receipt};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::checkpoint::MAX_HEADS;
use super::window::{DeliveryId, MAX_BYTES, MAX_RECORDS, Window};
use crate::client::error::Error;
use crate::wire::Record;

/// Even one of many partitions needs room for a few large records.
const MIN_WINDOW_BYTES: usize = 4 << 20;
/// How long `status` shows a loss.
const LOSS_SHOWN_FOR: Duration = Duration::from_hours(1);

pub(super) struct Shared {
    pub(super) state: Mutex<State>,
    /// Signals that a receive may now have another result.
    pub(super) changed: Notify,
    pub(super) wakeups: SyncSender<()>,
    pub(super) stopping: CancellationToken,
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
    pub(super) partitions: BTreeMap<i32, Partition>,
    /// Until then, the group certainly gives these partitions to nobody else.
    pub(super) owned_until: Mono,
    /// Whether the group has accepted the member, even without a partition.
    pub(super) has_joined: bool,
    /// Why the member can't work.
    pub(super) member_error: Option<Error>,
    /// Why the last question about the topic failed.
    pub(super) topic_error: Option<Error>,
    pub(super) without_leader: Vec<i32>,
    pub(super) lost_records: u64,
    /// When records were last lost, and which.
    pub(super) last_loss: Option<(Mono, String)>,
    /// Where the next receive begins, so that partitions take turns.
    next_partition: usize,
}

pub(super) struct Partition {
    pub(super) window: Window,
    /// Makes the receipts of an earlier assignment invalid.
    assignment: u64,
    /// Counts the changes of the window's checkpoint.
    version: u64,
    confirmed_version: watch::Sender<u64>,
    /// If this is set, the partition delivers nothing more, and is given up by then.
    pub(super) drain_deadline: Option<Mono>,
    /// Whether the client fetches no records for it.
    pub(super) is_paused: bool,
    /// Cancelled when the partition is dropped.
    pub(super) given_up: CancellationToken,
}

/// Waits for the commit that includes a change.
pub(super) struct Ticket {
    version: u64,
    confirmed_version: watch::Receiver<u64>,
}

impl Ticket {
    /// Returns false if the partition is given up first.
    pub(super) async fn wait(mut self) -> bool {
        self.confirmed_version.wait_for(|confirmed| *confirmed >= self.version).await.is_ok()
    }
}

impl Partition {
    pub(super) fn new(window: Window) -> Self {
        static ASSIGNMENTS: AtomicU64 = AtomicU64::new(0);
        Self {
            window,
            assignment: ASSIGNMENTS.fetch_add(1, Ordering::Relaxed),
            version: 1,
            confirmed_version: watch::Sender::new(0),
            drain_deadline: None,
            is_paused: false,
            given_up: CancellationToken::new(),
        }
    }

    /// Asks for a commit.
    pub(super) fn mark_changed(&mut self) -> Ticket {
        self.version += 1;
        Ticket { version: self.version, confirmed_version: self.confirmed_version.subscribe() }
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

    /// Whether it may be given up now.
    pub(super) fn is_drained(&self, now: Mono) -> bool {
        let is_idle = !self.window.has_leases(now) && !self.needs_commit();
        self.drain_deadline.is_some_and(|deadline| is_idle || now >= deadline)
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        self.given_up.cancel();
    }
}

/// The content of a receipt.
#[derive(Debug, Clone, Copy)]
pub(super) struct Handle {
    partition: i32,
    assignment: u64,
    pub(super) delivery: DeliveryId,
}

impl Handle {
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

/// Records of one partition that may be delivered when their counts are committed.
pub(super) struct Taken {
    pub(super) records: Vec<(Handle, Record)>,
    pub(super) ticket: Ticket,
}

impl State {
    /// `None` if the partition was given up since that delivery.
    pub(super) fn partition_of(&mut self, handle: Handle) -> Option<&mut Partition> {
        self.partitions.get_mut(&handle.partition).filter(|it| it.assignment == handle.assignment)
    }

    pub(super) fn take(&mut self, mut max: usize, now: Mono, until: Mono) -> Vec<Taken> {
        let mut partitions = Vec::from_iter(self.partitions.iter_mut());
        partitions.retain(|(_, partition)| partition.drain_deadline.is_none());
        let first = self.next_partition.checked_rem(partitions.len()).unwrap_or(0);
        partitions.rotate_left(first);

        let mut taken = Vec::new();
        for (index, (&number, partition)) in partitions.into_iter().enumerate() {
            let assignment = partition.assignment;
            let handle = |delivery| Handle { partition: number, assignment, delivery };
            let records = partition.window.take(max, now, until).into_iter();
            let records: Vec<_> = records.map(|(id, record)| (handle(id), record)).collect();
            if records.is_empty() {
                continue;
            }

            max -= records.len();
            taken.push(Taken { records, ticket: partition.mark_changed() });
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

    /// The size at which a window is full.
    pub(super) fn max_window_bytes(&self) -> usize {
        (MAX_BYTES / self.partitions.len().max(1)).max(MIN_WINDOW_BYTES)
    }

    /// Why a receive fails. A refusal explains more than the outage that it causes.
    pub(super) fn error(&self) -> Option<Error> {
        let errors = self.topic_error.iter().chain(&self.member_error);
        errors.min_by_key(|error| error.kind.is_retryable()).cloned()
    }

    /// What an operator should know although receives succeed.
    pub(super) fn problem(&self, now: Mono) -> Option<String> {
        let loss = self.last_loss.as_ref().filter(|(at, _)| now.since(*at) < LOSS_SHOWN_FOR);
        if let Some((_, loss)) = loss {
            return Some(loss.clone());
        }
        if let Some(number) = self.without_leader.iter().find(|it| self.partitions.contains_key(it))
        {
            return Some(format!("partition {number} has no leader, so its records wait"));
        }

        let max_bytes = self.max_window_bytes();
        let (number, _) = self.partitions.iter().find(|(_, it)| it.window.is_blocked(max_bytes))?;
        Some(format!(
            "deferred records fill the window of partition {number} ({MAX_HEADS} keys, {MAX_RECORDS} records or {} MiB); its other keys wait until some are handled or rejected",
            max_bytes >> 20
        ))
    }
}

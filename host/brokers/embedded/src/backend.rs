//! The state that a broker's sources and sinks share. Applies operations in memory, or passes them
//! to the disk.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use pumphouse_contract::ports::{Depth, ReceiveRequest, Settlement};
use pumphouse_contract::{Clock, Lease, Timestamp};

use crate::disk::Disk;
use crate::error::StorageError;
use crate::queue::index::{Entry, Index, PeekedMessage, TakenMessage};
use crate::queue::settle::{self, SettleResult};
use crate::queue::{NewMessage, Queue, QueueMap};
use crate::quota::Quota;

pub(crate) struct Backend {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) queues: QueueMap,
    pub(crate) quota: Arc<Quota>,
    /// `None` for a broker in memory.
    pub(crate) disk: Option<Disk>,
    /// A random number for this run of the broker. It is part of every receipt and message id.
    pub(crate) run_id: u32,
    next_serial: AtomicU64,
    /// Only for a broker in memory. The durable broker's database assigns its own sequence numbers.
    next_sequence: AtomicU64,
    is_closed: AtomicBool,
}

impl Backend {
    pub(crate) fn new(
        clock: Arc<dyn Clock>,
        queues: QueueMap,
        quota: Arc<Quota>,
        disk: Option<Disk>,
    ) -> Arc<Self> {
        Arc::new(Self {
            clock,
            queues,
            quota,
            disk,
            // The standard library seeds this hasher with random numbers from the system.
            run_id: RandomState::new().hash_one(std::process::id()) as u32,
            next_serial: AtomicU64::new(0),
            next_sequence: AtomicU64::new(1),
            is_closed: AtomicBool::new(false),
        })
    }

    pub(crate) fn ensure_open(&self) -> Result<(), StorageError> {
        if self.is_closed.load(Ordering::Acquire) { Err(StorageError::Closed) } else { Ok(()) }
    }

    pub(crate) async fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.queues.wake_all();
        if let Some(disk) = &self.disk {
            disk.writer.close().await;
        }
    }

    /// A message id of 32 hexadecimal digits that sorts by time: 12 digits for the time, 8 for this
    /// run of the broker, and 12 for a serial number.
    pub(crate) fn new_message_id(&self, now: Timestamp) -> String {
        let serial = self.next_serial.fetch_add(1, Ordering::Relaxed) & 0xffff_ffff_ffff;
        let id = (u128::from(now.0) << 80) | (u128::from(self.run_id) << 48) | u128::from(serial);
        format!("{id:032x}")
    }

    pub(crate) async fn create_queue(&self, name: &str) -> Result<(), StorageError> {
        if let Some(disk) = &self.disk {
            return disk.create_queue(self.queues.clone(), name).await;
        }
        self.queues.add(name, 0);
        Ok(())
    }

    /// Adds a message to a queue, and returns its id. For a duplicate, returns the id of the first
    /// message.
    pub(crate) async fn publish(
        &self,
        queue: Arc<Queue>,
        new: NewMessage,
    ) -> Result<String, StorageError> {
        let quota = self.quota.count(&new.usage, new.size, &new.message.headers);
        if let Some(disk) = &self.disk {
            quota.check_messages(new.admission)?;
            return disk.publish(queue, new, quota).await;
        }

        let now = self.clock.mono();
        queue.update(|index| {
            if let Some(id) = &new.deduplication_id
                && let Some(first) = index.dedup.find(id, now)
            {
                return Ok(first);
            }
            quota.check_messages(new.admission)?;
            quota.check_memory(new.admission)?;
            let message_id = new.message.id.clone();
            if let Some(id) = &new.deduplication_id {
                index.dedup.insert(id, &message_id, now, &self.quota.recent_ids);
            }
            // The queue is locked here, so its messages are added in the order of their sequence
            // numbers.
            let sequence = self.next_sequence.fetch_add(1, Ordering::Relaxed);
            let entry = Entry::new(new.message, new.published_at, quota);
            match new.delay {
                Some(delay) => index.push_scheduled(sequence, entry, now.plus(delay)),
                None => index.push(sequence, entry, None),
            }
            Ok(message_id)
        })
    }

    /// Leases the messages that are available now.
    pub(crate) async fn take(
        &self,
        queue: &Arc<Queue>,
        request: ReceiveRequest,
    ) -> Result<Vec<TakenMessage>, StorageError> {
        self.ensure_open()?;
        if let Some(disk) = &self.disk {
            return disk.take(queue, request).await;
        }

        let lease = Lease::from(self.clock.mono(), request.lease);
        let wall = self.clock.wall();
        queue.update(|index| {
            let batch = index.take(request.max, lease, wall);
            index.confirm_take(&batch);
            Ok(batch)
        })
    }

    pub(crate) async fn settle(
        &self,
        queue: &Arc<Queue>,
        batch: &[Settlement],
    ) -> Result<Vec<SettleResult>, StorageError> {
        if let Some(disk) = &self.disk {
            return disk.settle(queue, batch, self.run_id).await;
        }
        let now = self.clock.mono();
        queue.update(|index| {
            let results = settle::begin(index, batch, self.run_id, now);
            settle::confirm(index, &results, now);
            Ok(results)
        })
    }

    /// Deletes all messages of a queue, and returns their number.
    pub(crate) async fn purge(&self, queue: Arc<Queue>) -> Result<usize, StorageError> {
        self.ensure_open()?;
        match &self.disk {
            Some(disk) => disk.purge(queue).await,
            None => Ok(queue.update(Index::purge)),
        }
    }

    pub(crate) async fn peek(
        &self,
        queue: &Queue,
        max: usize,
    ) -> Result<Vec<PeekedMessage>, StorageError> {
        let batch = queue.read(|index| index.peek(max));
        match &self.disk {
            Some(disk) => disk.fetch(batch).await,
            None => Ok(batch),
        }
    }

    pub(crate) fn depth(&self, queue: &Queue) -> Depth {
        let now = self.clock.wall();
        queue.read(|index| Depth {
            messages: Some(index.len() as u64),
            available: None,
            oldest_age: index.oldest().map(|oldest| now.since(oldest)),
        })
    }
}

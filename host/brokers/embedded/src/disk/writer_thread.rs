//! The thread that writes to the database.
//!
//! It writes all waiting operations in one transaction and answers them after the commit. More
//! operations arrive during a commit, so many callers share the cost of the next commit.
//!
//! The thread also handles a full disk. It keeps a *reserve*, which is a file that only occupies
//! space. When the disk is full, the thread deletes that file and refuses new messages, so that the
//! queues can still deliver and settle the messages that they have.

use std::fmt::Display;
use std::fs::File;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use pumphouse_contract::{Clock, Mono};
use pumphouse_disk::Reserve;
use rusqlite::ErrorCode;
use tokio::runtime::{self, Runtime};
use tokio::sync::{mpsc, oneshot};

use super::database::{Database, RESERVE_BYTES, RESERVE_FILE, Transaction};
use super::erase;
use crate::error::StorageError;
use crate::quota::Admission;

/// Maximum number of operations that wait for the writer, and of operations in one transaction.
pub(super) const MAX_QUEUED_OPERATIONS: usize = 1024;

/// How long to wait before checking a full disk again.
const FULL_DISK_RETRY: Duration = Duration::from_secs(1);

/// The space on a full disk that only receiving and settling may use.
const MIN_FREE_BYTES: usize = 2 << 20;

/// A database that is more than half unused shrinks, if its unused pages exceed a sixteenth of the
/// disk's free space. These two constants bound that threshold: with 1 GiB free it is 64 MiB, but
/// with 100 GiB free it is only 256 MiB.
const MIN_SHRINK_BYTES: usize = 1 << 20;
const MAX_SHRINK_BYTES: usize = 256 << 20;

/// The space that an operation needs if it adds a message or a queue.
#[derive(Debug, Clone, Copy)]
pub(super) struct Insert {
    pub(super) bytes: usize,
    /// The bytes that the message's queue uses, including `bytes`.
    pub(super) queue_bytes: usize,
    pub(super) admission: Admission,
}

impl Insert {
    /// The disk space that the insert needs. Its bytes are written twice: to the log, and then to
    /// the database.
    fn disk_bytes(self) -> usize {
        2 * self.bytes
    }
}

/// Why the database failed. Empty while it works.
pub(super) type SharedFailure = Arc<OnceLock<StorageError>>;

pub(super) enum Request {
    Commit(Box<dyn Operation>),
    /// Accept no more operations, finish the pending ones, then drop the sender.
    Close(oneshot::Sender<()>),
}

/// Hides the types of an operation, so that different operations can share a transaction.
pub(super) trait Operation: Send {
    fn insert(&self) -> Option<Insert>;
    fn write(&mut self, transaction: &mut Transaction<'_>) -> rusqlite::Result<()>;
    fn finish(self: Box<Self>, committed: Result<(), StorageError>);
}

type Batch = Vec<Box<dyn Operation>>;

pub(super) struct WriterThread {
    database: Database,
    path: Arc<str>,
    reserve: Reserve,
    clock: Arc<dyn Clock>,
    failure: SharedFailure,
    /// When the disk was last found full. `None` if it has space.
    last_found_full: Option<Mono>,
    /// When to erase removed messages. `None` if there is nothing to erase.
    erase_at: Option<Instant>,
    /// A runtime that serves only as a timer, to stop waiting for requests at `erase_at`.
    timer: Runtime,
}

impl WriterThread {
    /// Prepares the thread's state. Blocks while it creates the reserve file.
    pub(super) fn new(
        database: Database,
        clock: Arc<dyn Clock>,
        failure: SharedFailure,
    ) -> std::io::Result<Self> {
        let path: Arc<str> = database.files.path().display().to_string().into();
        let reserve = Reserve::new(database.files.path().with_file_name(RESERVE_FILE));
        let timer = runtime::Builder::new_current_thread().enable_time().build()?;

        let mut writer = Self {
            database,
            path,
            reserve,
            clock,
            failure,
            last_found_full: None,
            erase_at: None,
            timer,
        };
        if !writer.reserve.occupy(RESERVE_BYTES) {
            writer.mark_full();
        }
        Ok(writer)
    }

    pub(super) fn run(mut self, mut receiver: mpsc::Receiver<Request>, lock: File) {
        let mut requests = Vec::new();
        let mut closing = Vec::new();
        while self.wait(&mut receiver, &mut requests) {
            let mut batch = Vec::with_capacity(requests.len());
            for request in requests.drain(..) {
                match request {
                    Request::Commit(operation) => batch.push(operation),
                    Request::Close(reply) => {
                        receiver.close();
                        closing.push(reply);
                    }
                }
            }

            if !batch.is_empty() {
                self.commit(batch);
            }
            if self.erase_at.is_some_and(|due| due <= Instant::now()) {
                self.erase();
            }
            while receiver.is_empty() && self.shrink_if_due() {}
        }

        self.close();
        // Unlock explicitly. Closing the file isn't enough, because a child process that is just
        // starting still shares it, and would keep the lock.
        let _ = lock.unlock();
        drop(lock);
        // Callers of `close` continue only now, so that they can open the directory again.
        drop(closing);
    }

    /// Waits until there are requests or it is time to erase. Returns false if no more can arrive.
    fn wait(&mut self, receiver: &mut mpsc::Receiver<Request>, into: &mut Vec<Request>) -> bool {
        if !self.database.needs_erasing {
            return receiver.blocking_recv_many(into, MAX_QUEUED_OPERATIONS) > 0;
        }

        let due = *self.erase_at.get_or_insert_with(|| Instant::now() + erase::DELAY);
        let requests = receiver.recv_many(into, MAX_QUEUED_OPERATIONS);
        self.timer.block_on(async { tokio::time::timeout_at(due.into(), requests).await != Ok(0) })
    }

    /// Does one step of erasing. If that isn't possible now, [`Self::wait`] sets a new time.
    fn erase(&mut self) {
        if !self.can_erase() {
            self.erase_at = None;
            return;
        }

        let is_done = erase::step(&mut self.database);
        match self.check(is_done) {
            Some(false) => {}
            Some(true) => {
                self.database.needs_erasing = false;
                self.erase_at = None;
            }
            None => self.erase_at = None,
        }
    }

    fn can_erase(&mut self) -> bool {
        if self.failure.get().is_some() || !self.database.files.is_in_place() {
            return false;
        }

        // Don't erase while the disk is full. Erasing returns space to the file system, where
        // another program could take it. We need that space to record acks, or the queues could
        // never drain.
        let checked = self.recover_if_due();
        self.check(checked).is_some() && self.last_found_full.is_none()
    }

    /// Closes the database after emptying its log.
    fn close(mut self) {
        if self.database.needs_erasing {
            self.erase();
        }

        if self.failure.get().is_none()
            && let Err(error) = self.database.truncate_wal()
        {
            tracing::warn!(%error, "broker file not closed cleanly");
        }
    }

    /// Writes a group of operations and answers each of them.
    fn commit(&mut self, batch: Batch) {
        if self.failure.get().is_none() && !self.database.files.is_in_place() {
            self.database.files.remove_wal();
            self.fail("its file was deleted, emptied or replaced");
        }

        if let Some(failure) = self.failure.get() {
            return refuse(batch, failure);
        }

        let mut batch = self.admit(batch);
        if batch.is_empty() {
            return;
        }

        let mut result = self.write_with_retry(&mut batch);
        if result.as_ref().is_err_and(is_disk_full) {
            // Another program took the space. Receiving and settling come first.
            self.mark_full();
            batch = self.refuse_inserts(batch);
            result = self.write_with_retry(&mut batch);
        }

        match result {
            Ok(()) => self.complete(batch),
            Err(error) if is_disk_full(&error) => refuse(batch, &self.disk_full_error()),
            Err(error) => refuse(batch, &self.fail(error)),
        }
    }

    /// Refuses the inserts for which there is no space. Returns the remaining operations.
    fn admit(&mut self, batch: Batch) -> Batch {
        if batch.iter().all(|op| op.insert().is_none()) {
            return batch;
        }
        let free = self.make_space(&batch);
        let mut free = self.check(free).unwrap_or(0);
        if let Some(failure) = self.failure.get() {
            refuse(batch, failure);
            return Vec::new();
        }

        let mut admitted = Vec::with_capacity(batch.len());
        for op in batch {
            let free_after = match op.insert() {
                Some(insert) => self.free_after(insert, free),
                None => Ok(free),
            };
            match free_after {
                Ok(left) => {
                    free = left;
                    admitted.push(op);
                }
                Err(error) => op.finish(Err(error)),
            }
        }

        admitted
    }

    /// The space that stays free after an insert, or why it is refused.
    fn free_after(&self, insert: Insert, free: usize) -> Result<usize, StorageError> {
        let is_full = self.last_found_full.is_some();
        match free.checked_sub(insert.disk_bytes()) {
            None => Err(self.disk_full_error()),
            Some(_) if is_full && insert.admission == Admission::New => Err(self.disk_full_error()),
            Some(left) if left < insert.admission.min_free(insert.queue_bytes) => {
                Err(StorageError::DiskShareUsed)
            }
            Some(left) => Ok(left),
        }
    }

    /// Returns the space that inserts may use. Replacements (dead letters and redriven messages,
    /// whose originals are removed next) may also use most of the reserve. Otherwise a queue whose
    /// messages get rejected could never drain on a full disk.
    fn make_space(&mut self, batch: &Batch) -> rusqlite::Result<usize> {
        self.recover_if_due()?;

        let inserts = batch.iter().filter_map(|op| op.insert());
        let replacements = inserts.filter(|insert| insert.admission == Admission::Replacement);
        let needed = replacements.map(Insert::disk_bytes).max().unwrap_or(0);
        let free = self.free_bytes()?;
        if free >= needed {
            return Ok(free);
        }

        self.mark_full();
        self.reclaim()?;
        self.free_bytes()
    }

    fn free_bytes(&self) -> rusqlite::Result<usize> {
        let kept = if self.last_found_full.is_some() { MIN_FREE_BYTES } else { 0 };
        Ok(self.database.space()?.free.saturating_sub(kept))
    }

    /// Returns the log and all unused pages to the file system.
    fn reclaim(&mut self) -> rusqlite::Result<()> {
        self.database.truncate_wal()?;
        while self.database.shrink()? {}
        self.database.truncate_wal()
    }

    /// Shrinks a mostly unused database by one step. Returns whether it did.
    fn shrink_if_due(&mut self) -> bool {
        if self.failure.get().is_some() {
            return false;
        }
        let shrunk = self.database.space().and_then(|space| {
            let min_unused = (space.free / 16).clamp(MIN_SHRINK_BYTES, MAX_SHRINK_BYTES);
            Ok(space.unused > space.used.max(min_unused) && self.database.shrink()?)
        });
        self.check(shrunk).unwrap_or(false)
    }

    /// Returns the value, or `None` after an error. Any error but a full disk also marks the
    /// database as failed.
    fn check<T>(&self, result: rusqlite::Result<T>) -> Option<T> {
        if let Err(error) = &result
            && !is_disk_full(error)
        {
            self.fail(error);
        }
        result.ok()
    }

    /// Writes the operations. If the disk is full, empties the log and tries once more.
    fn write_with_retry(&mut self, batch: &mut Batch) -> rusqlite::Result<()> {
        match self.write(batch) {
            Err(error) if is_disk_full(&error) => {
                self.database.flush_wal()?;
                self.write(batch)
            }
            result => result,
        }
    }

    fn write(&mut self, batch: &mut Batch) -> rusqlite::Result<()> {
        self.database
            .transaction(|transaction| batch.iter_mut().try_for_each(|op| op.write(transaction)))
    }

    fn complete(&mut self, batch: Batch) {
        batch.into_iter().for_each(|op| op.finish(Ok(())));
        let checkpointed = self.checkpoint_if_due();
        self.check(checkpointed);
    }

    fn checkpoint_if_due(&mut self) -> rusqlite::Result<()> {
        // New pages wait in SQLite's write-ahead log, and the database file grows only when a
        // checkpoint copies them. While the disk is full, run the checkpoint immediately, before
        // another program takes the space. Otherwise the log couldn't be emptied, and all writes
        // would fail.
        if self.last_found_full.is_some() && self.database.space()?.growth > 0 {
            self.database.flush_wal()?;
        }
        self.database.checkpoint_if_due(self.clock.wall())
    }

    fn mark_full(&mut self) {
        if self.last_found_full.is_none() {
            tracing::warn!(database = %self.path, "disk full: embedded queues accept no messages");
        }
        self.last_found_full = Some(self.clock.mono());
        self.reserve.release();
    }

    /// Checks a full disk again after [`FULL_DISK_RETRY`]. The disk no longer counts as full if the
    /// reserve file fits again.
    fn recover_if_due(&mut self) -> rusqlite::Result<()> {
        let now = self.clock.mono();
        if self.last_found_full.is_none_or(|since| now.since(since) < FULL_DISK_RETRY) {
            return Ok(());
        }
        self.last_found_full = Some(now);

        // Return unused pages and the log to the file system only if the reserve then fits.
        // Otherwise keep that space: settling needs it, and another program could take it.
        let space = self.database.space()?;
        if space.free.saturating_add(space.unused + space.wal) < RESERVE_BYTES + MIN_FREE_BYTES {
            return Ok(());
        }
        if space.free < RESERVE_BYTES + MIN_FREE_BYTES {
            self.reclaim()?;
        }

        if self.reserve.occupy(RESERVE_BYTES) {
            tracing::info!(database = %self.path, "embedded queues accept messages again");
            self.last_found_full = None;
        }
        Ok(())
    }

    fn disk_full_error(&self) -> StorageError {
        StorageError::DiskFull(Arc::clone(&self.path))
    }

    /// Refuses all inserts because the disk is full. Returns the remaining operations.
    fn refuse_inserts(&self, batch: Batch) -> Batch {
        let (inserts, others) = batch.into_iter().partition(|op| op.insert().is_some());
        refuse(inserts, &self.disk_full_error());
        others
    }

    /// Marks the database as failed. It accepts nothing from now on.
    ///
    /// After a disk error, the state of the disk is unknown: a second sync can succeed although the
    /// first one lost data. Only opening the database again shows what was saved.
    fn fail(&self, error: impl Display) -> StorageError {
        tracing::error!(database = %self.path, %error, "embedded broker failed: restart the host");
        let text: Arc<str> = error.to_string().into();
        self.failure.get_or_init(|| StorageError::Failed(Arc::clone(&self.path), text)).clone()
    }
}

fn refuse(batch: Batch, error: &StorageError) {
    batch.into_iter().for_each(|op| op.finish(Err(error.clone())));
}

/// Whether the disk was full. SQLite rolls the transaction back, and the database remains usable.
fn is_disk_full(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::DiskFull)
}

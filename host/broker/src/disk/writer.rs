//! The thread that writes to the store.
//!
//! It writes all waiting operations in one transaction and answers them after the commit. More operations arrive
//! during a commit, so many callers share the cost of the next one.

use std::fmt::Display;
use std::fs::File;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use pumphouse_contract::{Clock, Mono};
use rusqlite::ErrorCode;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::reserve::SpaceReserve;
use super::store::{Store, Transaction};
use crate::error::StoreError;

/// Maximum number of operations that wait for the writer, and maximum size of a transaction.
const MAX_QUEUED_OPERATIONS: usize = 1024;

/// Maximum number of message bytes that wait for the writer.
const MAX_QUEUED_BYTES: u32 = 64 << 20;

/// How long to wait before checking a full disk again.
const FULL_DISK_RETRY: Duration = Duration::from_secs(1);

/// Why the store failed. Empty while it works.
type SharedFailure = Arc<OnceLock<StoreError>>;

/// Sends operations to the writer thread. The thread ends when it is closed or when this is dropped.
#[derive(Debug)]
pub(crate) struct Writer {
    sender: mpsc::Sender<Request>,
    queued_bytes: Arc<Semaphore>,
    failure: SharedFailure,
}

impl Writer {
    /// Starts the thread. Blocks while it creates the reserve file.
    pub(super) fn start(store: Store, lock: File, clock: Arc<dyn Clock>) -> std::io::Result<Self> {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_OPERATIONS);
        let failure = SharedFailure::default();
        let path: Arc<str> = store.path().display().to_string().into();
        let reserve = SpaceReserve::new(store.path().parent().unwrap_or(Path::new(".")));
        let shared = Arc::clone(&failure);
        let mut writer =
            WriterThread { store, path, reserve, clock, failure: shared, last_found_full: None };
        if !writer.reserve.allocate() {
            writer.mark_full();
        }
        thread::Builder::new()
            .name("broker-writer".to_owned())
            .spawn(move || writer.run(receiver, lock))?;
        let queued_bytes = Arc::new(Semaphore::new(MAX_QUEUED_BYTES as usize));
        Ok(Self { sender, queued_bytes, failure })
    }

    /// Waits until the thread can accept an operation. Call it before changing a queue, so that the caller can't be
    /// cancelled between that change and sending the operation.
    pub(super) async fn reserve(&self) -> Result<Permit<'_>, StoreError> {
        let slot = self.sender.reserve().await.map_err(|_| self.closed_error())?;
        Ok(Permit { writer: self, slot, inserted_bytes: None })
    }

    /// Like [`Self::reserve`], for an operation that adds a message or a queue. Those fail while the disk is full.
    pub(super) async fn reserve_insert(&self, bytes: usize) -> Result<Permit<'_>, StoreError> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(MAX_QUEUED_BYTES);
        let acquired = Arc::clone(&self.queued_bytes).acquire_many_owned(bytes).await;
        let inserted_bytes = Some(acquired.map_err(|_| self.closed_error())?);
        Ok(Permit { inserted_bytes, ..self.reserve().await? })
    }

    /// Why the store failed. `None` while it works.
    pub(crate) fn failure(&self) -> Option<&StoreError> {
        self.failure.get()
    }

    fn closed_error(&self) -> StoreError {
        self.failure.get().cloned().unwrap_or(StoreError::Closed)
    }

    /// Completes the pending operations, closes the database and unlocks the directory.
    pub(crate) async fn close(&self) {
        let (reply, closed) = oneshot::channel();
        if self.sender.send(Request::Close(reply)).await.is_ok() {
            // The thread drops the sender instead of answering.
            let _ = closed.await;
        }
    }
}

/// Permission to send one operation without waiting.
pub(super) struct Permit<'a> {
    writer: &'a Writer,
    slot: mpsc::Permit<'a, Request>,
    inserted_bytes: Option<OwnedSemaphorePermit>,
}

impl Permit<'_> {
    /// Runs an operation on the writer thread, and returns the result of `finish`. Both steps get `data`.
    ///
    /// `write` runs in a transaction, and again if the transaction is retried. `finish` runs once afterwards. It gets
    /// the result of `write` if the transaction was committed, or else the error.
    pub(super) async fn commit<D: Send + 'static, T: Send + 'static, R: Send + 'static>(
        self,
        data: D,
        write: impl Fn(&mut D, &mut Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        finish: impl FnOnce(D, Result<T, StoreError>) -> Result<R, StoreError> + Send + 'static,
    ) -> Result<R, StoreError> {
        let Self { writer, slot, inserted_bytes } = self;
        let (reply, response) = oneshot::channel();
        let finish = move |data, result| drop(reply.send(finish(data, result)));
        let steps = Steps { data, write, output: None, finish, inserted_bytes };
        slot.send(Request::Commit(Box::new(steps)));
        response.await.unwrap_or_else(|_| Err(writer.closed_error()))
    }
}

enum Request {
    Commit(Box<dyn Operation>),
    /// Accept no more operations, finish the pending ones, then drop the sender.
    Close(oneshot::Sender<()>),
}

/// Hides the type parameters of [`Steps`], so that different operations can share a transaction.
trait Operation: Send {
    fn is_insert(&self) -> bool;
    fn write(&mut self, transaction: &mut Transaction<'_>) -> rusqlite::Result<()>;
    fn finish(self: Box<Self>, committed: Result<(), StoreError>);
}

type Batch = Vec<Box<dyn Operation>>;

/// The arguments of [`Permit::commit`].
struct Steps<D, T, W, F> {
    data: D,
    write: W,
    /// The latest result of `write`.
    output: Option<T>,
    finish: F,
    inserted_bytes: Option<OwnedSemaphorePermit>,
}

impl<D: Send, T: Send, W, F> Operation for Steps<D, T, W, F>
where
    W: Fn(&mut D, &mut Transaction<'_>) -> rusqlite::Result<T> + Send,
    F: FnOnce(D, Result<T, StoreError>) + Send,
{
    fn is_insert(&self) -> bool {
        self.inserted_bytes.is_some()
    }

    fn write(&mut self, transaction: &mut Transaction<'_>) -> rusqlite::Result<()> {
        self.output = Some((self.write)(&mut self.data, transaction)?);
        Ok(())
    }

    fn finish(self: Box<Self>, committed: Result<(), StoreError>) {
        // A committed operation always has an output.
        (self.finish)(self.data, committed.and(self.output.ok_or(StoreError::Closed)));
    }
}

struct WriterThread {
    store: Store,
    path: Arc<str>,
    reserve: SpaceReserve,
    clock: Arc<dyn Clock>,
    failure: SharedFailure,
    /// When the disk was last found full. `None` if it has space.
    last_found_full: Option<Mono>,
}

impl WriterThread {
    fn run(mut self, mut receiver: mpsc::Receiver<Request>, lock: File) {
        let mut requests = Vec::new();
        let mut closing = Vec::new();
        while receiver.blocking_recv_many(&mut requests, MAX_QUEUED_OPERATIONS) > 0 {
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
            self.commit(batch);
        }
        self.close();
        drop(lock);
        // Callers of `close` continue only now, so that they can open the directory again.
        drop(closing);
    }

    /// Closes the database after emptying its log.
    fn close(mut self) {
        if self.failure.get().is_none()
            && let Err(error) = self.store.truncate_wal()
        {
            tracing::warn!(%error, "broker store not closed cleanly");
        }
    }

    /// Writes a group of operations and answers each of them.
    fn commit(&mut self, batch: Batch) {
        if self.failure.get().is_none() && !self.store.is_in_place() {
            self.store.remove_wal();
            self.fail("its file was deleted, emptied or replaced");
        }
        if let Some(failure) = self.failure.get() {
            return refuse(batch, failure);
        }
        let mut batch = if self.has_space() { batch } else { self.refuse_inserts(batch) };
        if batch.is_empty() {
            return;
        }
        let mut result = self.write_with_retry(&mut batch);
        if result.as_ref().is_err_and(is_disk_full) {
            // The reserved space is only for receiving and settling.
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

    /// Writes the operations. If the disk is full, empties the log and tries once more.
    fn write_with_retry(&mut self, batch: &mut Batch) -> rusqlite::Result<()> {
        match self.write(batch) {
            Err(error) if is_disk_full(&error) => {
                self.store.truncate_wal()?;
                self.write(batch)
            }
            result => result,
        }
    }

    fn write(&mut self, batch: &mut Batch) -> rusqlite::Result<()> {
        self.store
            .transaction(|transaction| batch.iter_mut().try_for_each(|op| op.write(transaction)))
    }

    fn complete(&mut self, batch: Batch) {
        batch.into_iter().for_each(|op| op.finish(Ok(())));
        match self.store.checkpoint_if_due(self.clock.wall()) {
            Ok(()) => {}
            Err(error) if is_disk_full(&error) => {}
            Err(error) => drop(self.fail(error)),
        }
    }

    fn mark_full(&mut self) {
        if self.last_found_full.is_none() {
            tracing::warn!(store = %self.path, "disk full: embedded queues accept no messages");
        }
        self.last_found_full = Some(self.clock.mono());
        self.reserve.release();
    }

    /// Whether messages can be added. Checks a full disk again after [`FULL_DISK_RETRY`].
    fn has_space(&mut self) -> bool {
        let Some(since) = self.last_found_full else { return true };
        let now = self.clock.mono();
        if now.since(since) < FULL_DISK_RETRY {
            return false;
        }
        self.last_found_full = Some(now);
        if self.reserve.allocate() {
            tracing::info!(store = %self.path, "embedded queues accept messages again");
            self.last_found_full = None;
        }
        self.last_found_full.is_none()
    }

    fn disk_full_error(&self) -> StoreError {
        StoreError::DiskFull(Arc::clone(&self.path))
    }

    /// Returns the remaining operations.
    fn refuse_inserts(&self, batch: Batch) -> Batch {
        let (inserts, others) = batch.into_iter().partition(|op| op.is_insert());
        refuse(inserts, &self.disk_full_error());
        others
    }

    /// Marks the store as failed. It accepts nothing from now on.
    ///
    /// After a disk error, the state of the disk is unknown: a second sync can succeed although the first one lost
    /// data. Only opening the store again shows what was saved.
    fn fail(&self, error: impl Display) -> StoreError {
        tracing::error!(store = %self.path, %error, "embedded broker failed: restart the host");
        let text: Arc<str> = error.to_string().into();
        self.failure.get_or_init(|| StoreError::Failed(Arc::clone(&self.path), text)).clone()
    }
}

fn refuse(batch: Batch, error: &StoreError) {
    batch.into_iter().for_each(|op| op.finish(Err(error.clone())));
}

/// Whether the disk was full. SQLite rolls the transaction back, and the store remains usable.
fn is_disk_full(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::DiskFull)
}

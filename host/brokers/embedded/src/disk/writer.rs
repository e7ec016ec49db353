//! Sends operations to the writer thread, and limits how many of them wait.

use std::fs::File;
use std::sync::Arc;
use std::thread;

use pumphouse_contract::Clock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::database::{Database, Transaction};
use super::writer_thread::{
    Insert, MAX_QUEUED_OPERATIONS, Operation, Request, SharedFailure, WriterThread,
};
use crate::error::StorageError;

/// Maximum number of message bytes that wait for the writer.
const MAX_QUEUED_BYTES: u32 = 64 << 20;

/// Sends operations to the writer thread. The thread ends when the `Writer` is closed or dropped.
#[derive(Debug)]
pub(crate) struct Writer {
    sender: mpsc::Sender<Request>,
    queued_bytes: Arc<Semaphore>,
    failure: SharedFailure,
}

impl Writer {
    /// Starts the thread. Blocks while it creates the reserve file.
    pub(super) fn start(
        database: Database,
        lock: File,
        clock: Arc<dyn Clock>,
    ) -> std::io::Result<Self> {
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_OPERATIONS);
        let failure = SharedFailure::default();
        let writer = WriterThread::new(database, clock, Arc::clone(&failure))?;

        thread::Builder::new()
            .name("broker-writer".to_owned())
            .spawn(move || writer.run(receiver, lock))?;
        let queued_bytes = Arc::new(Semaphore::new(MAX_QUEUED_BYTES as usize));
        Ok(Self { sender, queued_bytes, failure })
    }

    /// Waits until the thread can accept an operation. Call it before changing a queue, so that the
    /// caller can't be cancelled between that change and sending the operation.
    pub(super) async fn reserve(&self) -> Result<Permit<'_>, StorageError> {
        let slot = self.sender.reserve().await.map_err(|_| self.closed_error())?;
        Ok(Permit { writer: self, slot, insert: None })
    }

    /// Like [`Self::reserve`], for an operation that adds a message or a queue. The writer thread
    /// refuses such an operation if the disk has no space for it.
    pub(super) async fn reserve_insert(&self, insert: Insert) -> Result<Permit<'_>, StorageError> {
        let bytes = u32::try_from(insert.bytes).unwrap_or(u32::MAX).min(MAX_QUEUED_BYTES);
        let acquired = Arc::clone(&self.queued_bytes).acquire_many_owned(bytes).await;
        let queued_bytes = acquired.map_err(|_| self.closed_error())?;
        Ok(Permit { insert: Some((insert, queued_bytes)), ..self.reserve().await? })
    }

    /// Why the database failed. `None` while it works.
    pub(crate) fn failure(&self) -> Option<&StorageError> {
        self.failure.get()
    }

    fn closed_error(&self) -> StorageError {
        self.failure.get().cloned().unwrap_or(StorageError::Closed)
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
    insert: Option<(Insert, OwnedSemaphorePermit)>,
}

impl Permit<'_> {
    /// Runs an operation on the writer thread, and returns the result of `finish`. Both steps get
    /// `data`.
    ///
    /// `write` runs in a transaction, and again if the transaction is retried. `finish` runs once
    /// afterwards. It gets the result of `write` if the transaction was committed, or else the
    /// error.
    pub(super) async fn commit<D: Send + 'static, T: Send + 'static, R: Send + 'static>(
        self,
        data: D,
        write: impl Fn(&mut D, &mut Transaction<'_>) -> rusqlite::Result<T> + Send + 'static,
        finish: impl FnOnce(D, Result<T, StorageError>) -> Result<R, StorageError> + Send + 'static,
    ) -> Result<R, StorageError> {
        let Self { writer, slot, insert } = self;
        let (reply, response) = oneshot::channel();
        let finish = move |data, result| drop(reply.send(finish(data, result)));
        let steps = Steps { data, write, output: None, finish, insert };
        slot.send(Request::Commit(Box::new(steps)));
        response.await.unwrap_or_else(|_| Err(writer.closed_error()))
    }
}

/// The arguments of [`Permit::commit`].
struct Steps<D, T, W, F> {
    data: D,
    write: W,
    /// The latest result of `write`.
    output: Option<T>,
    finish: F,
    insert: Option<(Insert, OwnedSemaphorePermit)>,
}

impl<D: Send, T: Send, W, F> Operation for Steps<D, T, W, F>
where
    W: Fn(&mut D, &mut Transaction<'_>) -> rusqlite::Result<T> + Send,
    F: FnOnce(D, Result<T, StorageError>) + Send,
{
    fn insert(&self) -> Option<Insert> {
        self.insert.as_ref().map(|(insert, _)| *insert)
    }

    fn write(&mut self, transaction: &mut Transaction<'_>) -> rusqlite::Result<()> {
        self.output = Some((self.write)(&mut self.data, transaction)?);
        Ok(())
    }

    fn finish(self: Box<Self>, committed: Result<(), StorageError>) {
        // A committed operation always has an output.
        (self.finish)(self.data, committed.and(self.output.ok_or(StorageError::Closed)));
    }
}

//! The thread that writes to the store.
//!
//! It writes all waiting operations in one transaction and answers them after the commit. More operations arrive
//! during a commit, so many callers share the cost of the next one.

use std::fmt::Display;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use pumphouse_contract::{Clock, Mono};
use rusqlite::ErrorCode;
use tokio::sync::mpsc::{self, Permit};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use crate::error::StoreError;
use crate::lock::DirectoryLock;
use crate::ops::Op;
use crate::reserve::Reserve;
use crate::store::Store;

/// Maximum number of operations that wait for the writer, and maximum size of a transaction.
const MOST_WAITING: usize = 1024;

/// Maximum number of message bytes that wait for the writer.
const MOST_WAITING_BYTES: u32 = 64 << 20;

/// How long to wait before checking a full disk again.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Why the store failed. Empty while it works.
pub(crate) type Problem = Arc<OnceLock<StoreError>>;

/// Sends operations to the writer thread. The thread ends when it is closed or when this is dropped.
#[derive(Debug)]
pub(crate) struct Writer {
    ops: mpsc::Sender<Op>,
    room: Arc<Semaphore>,
    problem: Problem,
}

impl Writer {
    /// Starts the thread. Blocks while it creates the reserve file.
    pub(crate) fn start(
        store: Store,
        lock: DirectoryLock,
        clock: Arc<dyn Clock>,
    ) -> std::io::Result<Self> {
        let (ops, waiting) = mpsc::channel(MOST_WAITING);
        let problem = Problem::default();
        let path: Arc<str> = store.path().display().to_string().into();
        let reserve = Reserve::of(store.path().parent().unwrap_or(Path::new(".")));
        let shared = Arc::clone(&problem);
        let mut desk = Desk { store, path, reserve, clock, problem: shared, full_since: None };
        if !desk.reserve.hold() {
            desk.found_full();
        }
        thread::Builder::new()
            .name("broker-writer".to_owned())
            .spawn(move || desk.run(waiting, lock))?;
        let room = Arc::new(Semaphore::new(MOST_WAITING_BYTES as usize));
        Ok(Self { ops, room, problem })
    }

    /// Reserves a place for an operation. Call it before changing the ledger, so that nothing happens in between.
    pub(crate) async fn reserve(&self) -> Result<Permit<'_, Op>, StoreError> {
        self.ops.reserve().await.map_err(|_| self.ended())
    }

    /// Waits until the bytes of a message may wait for the writer.
    pub(crate) async fn room(&self, bytes: usize) -> Result<OwnedSemaphorePermit, StoreError> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(MOST_WAITING_BYTES);
        Arc::clone(&self.room).acquire_many_owned(bytes).await.map_err(|_| self.ended())
    }

    /// Waits for the result of an operation.
    pub(crate) async fn answer<T>(
        &self,
        reply: oneshot::Receiver<Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        reply.await.unwrap_or_else(|_| Err(self.ended()))
    }

    /// Why the store failed. `None` while it works.
    pub(crate) fn problem(&self) -> Option<&StoreError> {
        self.problem.get()
    }

    fn ended(&self) -> StoreError {
        self.problem.get().cloned().unwrap_or(StoreError::Closed)
    }

    /// Completes the pending operations, closes the database and unlocks the directory.
    pub(crate) async fn close(&self) {
        let (reply, closed) = oneshot::channel();
        if self.ops.send(Op::Close(reply)).await.is_ok() {
            // The thread drops the sender instead of answering.
            let _ = closed.await;
        }
    }
}

/// The state of the writer thread.
struct Desk {
    store: Store,
    path: Arc<str>,
    reserve: Reserve,
    clock: Arc<dyn Clock>,
    problem: Problem,
    /// When the disk was last found full. `None` if it has space.
    full_since: Option<Mono>,
}

impl Desk {
    fn run(mut self, mut waiting: mpsc::Receiver<Op>, lock: DirectoryLock) {
        let mut batch = Vec::new();
        let mut closing = Vec::new();
        while waiting.blocking_recv_many(&mut batch, MOST_WAITING) > 0 {
            for close in batch.extract_if(.., |op| matches!(op, Op::Close(_))) {
                waiting.close();
                closing.push(close);
            }
            self.commit(std::mem::take(&mut batch));
        }
        self.end();
        drop(lock);
        drop(closing);
    }

    /// Closes the database after emptying its log.
    fn end(mut self) {
        if self.problem.get().is_none()
            && let Err(error) = self.store.empty_log()
        {
            tracing::warn!(%error, "broker store not closed cleanly");
        }
    }

    /// Writes a group of operations and answers each of them.
    fn commit(&mut self, batch: Vec<Op>) {
        if self.problem.get().is_none() && !self.store.is_in_place() {
            self.store.remove_log();
            self.fail("its file was deleted, emptied or replaced");
        }
        if let Some(problem) = self.problem.get() {
            return refuse(batch, problem);
        }
        let mut batch = if self.has_room() { batch } else { self.without_additions(batch) };
        if batch.is_empty() {
            return;
        }
        match self.write_in_two_tries(&mut batch) {
            Ok(()) => self.done(batch),
            Err(error) if is_full(&error) => self.commit_on_a_full_disk(batch),
            Err(error) => refuse(batch, &self.fail(error)),
        }
    }

    /// Writes the operations. If the disk is full, empties the log and tries once more.
    fn write_in_two_tries(&mut self, batch: &mut [Op]) -> rusqlite::Result<()> {
        match self.write(batch) {
            Err(error) if is_full(&error) => {
                self.store.empty_log()?;
                self.write(batch)
            }
            written => written,
        }
    }

    fn write(&mut self, batch: &mut [Op]) -> rusqlite::Result<()> {
        self.store.transaction(|writing| batch.iter_mut().try_for_each(|op| op.write(writing)))
    }

    fn done(&mut self, batch: Vec<Op>) {
        batch.into_iter().for_each(Op::done);
        match self.store.tidy(self.clock.wall()) {
            Ok(()) => {}
            Err(error) if is_full(&error) => {}
            Err(error) => drop(self.fail(error)),
        }
    }

    /// Refuses operations that need more space. The remaining space is for receiving and settling.
    fn commit_on_a_full_disk(&mut self, batch: Vec<Op>) {
        self.found_full();
        let mut batch = self.without_additions(batch);
        match self.write_in_two_tries(&mut batch) {
            Ok(()) => self.done(batch),
            Err(error) if is_full(&error) => refuse(batch, &self.full()),
            Err(error) => refuse(batch, &self.fail(error)),
        }
    }

    fn found_full(&mut self) {
        if self.full_since.is_none() {
            tracing::warn!(store = %self.path, "disk full: embedded queues accept no messages");
        }
        self.full_since = Some(self.clock.mono());
        self.reserve.give_up();
    }

    /// Whether messages can be added. Checks a full disk again after [`LOOK_AGAIN`].
    fn has_room(&mut self) -> bool {
        let Some(since) = self.full_since else { return true };
        let now = self.clock.mono();
        if now.since(since) < LOOK_AGAIN {
            return false;
        }
        self.full_since = Some(now);
        if self.reserve.hold() {
            tracing::info!(store = %self.path, "embedded queues accept messages again");
            self.full_since = None;
        }
        self.full_since.is_none()
    }

    fn full(&self) -> StoreError {
        StoreError::Full(Arc::clone(&self.path))
    }

    fn without_additions(&self, batch: Vec<Op>) -> Vec<Op> {
        let (adding, going_on) = batch.into_iter().partition(Op::adds);
        refuse(adding, &self.full());
        going_on
    }

    /// Marks the store as failed. It accepts nothing from now on.
    ///
    /// After a disk error, the state of the disk is unknown: a second sync can succeed although the first one lost
    /// data. Only opening the store again shows what was saved.
    fn fail(&self, error: impl Display) -> StoreError {
        tracing::error!(store = %self.path, %error, "embedded broker failed: restart the host");
        let text: Arc<str> = error.to_string().into();
        self.problem.get_or_init(|| StoreError::Failed(Arc::clone(&self.path), text)).clone()
    }
}

fn refuse(batch: Vec<Op>, error: &StoreError) {
    batch.into_iter().for_each(|op| op.refused(error.clone()));
}

/// Whether the disk was full. SQLite rolls the transaction back, and the store remains usable.
fn is_full(error: &rusqlite::Error) -> bool {
    error.sqlite_error_code() == Some(ErrorCode::DiskFull)
}

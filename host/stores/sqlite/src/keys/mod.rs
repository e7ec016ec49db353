//! The data that a single host needs while it delivers messages: marks, unfinished calls, binding
//! states, and locks on keys, such as a message's deduplication key.
//!
//! From the top down: this file sends requests to the thread in `writer`. That thread runs them on
//! `tables`, which uses `database` to open the file, and to open it again after an error.

pub(crate) mod binding_states;
pub(crate) mod database;
mod locks;
mod tables;
mod writer;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey};
use pumphouse_contract::store::{
    Change, CommitResult, IdHash, Key, KeyKind, KeyLock, KeyStore, LockResult, StoreError,
    StoreResult,
};
use rusqlite::Connection;
use tokio::sync::{mpsc, oneshot};

use self::binding_states::{SavedState, States, unused_key};
use self::locks::Locks;
use self::tables::{Tables, Write};
use self::writer::{MAX_QUEUED_REQUESTS, Request};
use crate::error::StoreOpenError;
use crate::time::{after, now};

/// Maximum time for an answer. After that, the request fails.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Stores marks and binding states in a SQLite database, `state.db` in the state directory.
///
/// A dedicated thread uses the database, so no call blocks the runtime. Requests that arrive during
/// a sync share the next transaction. A commit completes only after it is on the disk. A call fails
/// after 10 s without an answer, but its mark may still be stored. The redelivery then counts as a
/// duplicate, which is correct because the message was handled.
///
/// Each write also removes some expired rows. While there are only reads, the thread removes
/// expired rows at most once a second.
///
/// Dropping the store ends the thread after the pending requests. [`close`](Self::close) waits for
/// that.
#[derive(Debug)]
pub struct SqliteKeyStore {
    locks: Locks,
    requests: mpsc::Sender<Request>,
    path: Arc<str>,
    has_failed: AtomicBool,
    /// Whether `forget` was ever called. If not, `flush` has nothing to wait for, and doesn't touch
    /// the file, which may be locked or missing.
    needs_flush: AtomicBool,
}

impl SqliteKeyStore {
    /// Opens the database in `directory`, or a temporary one without a directory.
    ///
    /// # Errors
    /// Those of [`open`](crate::open).
    pub fn open(directory: Option<&Path>) -> Result<Self, StoreOpenError> {
        let tables = directory.map_or_else(Tables::temporary, Tables::open)?;
        let file = tables.path().to_owned();
        let (sender, receiver) = mpsc::channel(MAX_QUEUED_REQUESTS);
        std::thread::Builder::new()
            .name("pumphouse-keys".to_owned())
            .spawn(move || writer::run(tables, receiver))
            .map_err(|source| StoreOpenError::Thread { path: file.clone(), source })?;

        Ok(Self {
            locks: Locks::default(),
            requests: sender,
            path: file.display().to_string().into(),
            has_failed: false.into(),
            needs_flush: false.into(),
        })
    }

    /// Completes the pending requests, closes the database and ends the thread. Later calls fail.
    /// Waits at most 10 s.
    pub async fn close(&self) {
        let exchange = async {
            let _ = self.requests.send(Request::Close).await;
            self.requests.closed().await;
        };
        if tokio::time::timeout(REQUEST_TIMEOUT, exchange).await.is_err() {
            tracing::warn!(path = %self.path, "store not closed in time");
        }
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut Tables) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        self.send(|reply| Request::Read(Box::new(|tables| _ = reply.send(read(tables))))).await
    }

    async fn write(&self, write: Write) -> Result<(), StoreError> {
        self.send(|reply| Request::Write(write, reply)).await
    }

    async fn send<T>(
        &self,
        request: impl FnOnce(writer::Reply<T>) -> Request,
    ) -> Result<T, StoreError> {
        let (reply, response) = oneshot::channel();
        let exchange = async {
            self.requests.send(request(reply)).await.map_err(|_| self.error("closed"))?;
            response.await.map_err(|_| self.error("closed before it answered"))?
        };
        tokio::time::timeout(REQUEST_TIMEOUT, exchange)
            .await
            .unwrap_or_else(|_| Err(self.error("no answer within 10 s")))
            .inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))
    }

    fn error(&self, text: &str) -> StoreError {
        StoreError { location: self.path.to_string(), text: text.to_owned() }
    }
}

impl KeyStore for SqliteKeyStore {
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult> {
        Box::pin(async {
            // Lock before reading the mark. In the other order, the previous holder could write the
            // mark and unlock in between, and the message would be handled twice.
            let Some(lock) = self.locks.acquire(key) else { return Ok(LockResult::Busy) };
            if key.kind != KeyKind::Deduplication {
                return Ok(LockResult::Granted(lock));
            }

            let (key, now) = (key.clone(), now());
            let is_handled = self.read(move |tables| tables.seen(&key, now)).await?;
            Ok(if is_handled { LockResult::Handled } else { LockResult::Granted(lock) })
        })
    }

    fn commit<'a>(&'a self, lock: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult> {
        Box::pin(async move {
            if !self.locks.is_held(lock) {
                return Ok(CommitResult::LockLost);
            }

            let write = match change {
                Change::Renew => return Ok(CommitResult::Stored), // its locks don't expire
                Change::Mark(ttl) => Write::Mark(lock.key().clone(), after(ttl)),
                Change::UnfinishedCalls(calls) => Write::UnfinishedCalls(lock.key().clone(), calls),
            };
            self.write(write).await?;

            if matches!(change, Change::Mark(_)) {
                self.locks.release(lock.key(), lock.token());
            }
            Ok(CommitResult::Stored)
        })
    }

    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash> {
        Box::pin(async move {
            let (wanted, now) = (key.clone(), now());
            if let Some(first) = self.read(move |tables| tables.first_id(&wanted, now)).await? {
                return Ok(first);
            }

            let write = Write::FirstId(key.clone(), id, after(ttl));
            self.write(write).await.map(|()| id)
        })
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        let key = key.clone();
        Box::pin(self.read(move |tables| tables.unfinished_calls(&key)))
    }

    /// Also opens the database again if its file was replaced.
    fn check(&self) -> StoreResult<'_, ()> {
        Box::pin(async {
            self.read(Tables::check).await?;
            self.has_failed.store(false, Ordering::Relaxed);
            Ok(())
        })
    }

    fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Waits for the earlier calls of `forget`. Writes are applied in order, so this queues one for
    /// an unused key, and waits for that. Locks need no wait, because they are in memory.
    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if self.needs_flush.load(Ordering::Relaxed) {
                let last = self.write(Write::Forget(unused_key()));
                let _ = tokio::time::timeout(FLUSH_TIMEOUT, last).await;
            }
        })
    }
}

impl BindingStates for SqliteKeyStore {
    fn load<'a>(&'a self, key: &'a MessageKey) -> StoreResult<'a, States> {
        let key = key.clone();
        let load = move |sql: &mut Connection| binding_states::load(sql, &key);
        Box::pin(self.read(|tables| tables.with_connection(load)))
    }

    fn save<'a>(
        &'a self,
        key: &'a MessageKey,
        handler: &'a str,
        state: BindingState,
    ) -> StoreResult<'a, ()> {
        let saved = SavedState { key: key.clone(), handler: handler.to_owned(), state };
        Box::pin(self.write(Write::BindingState(saved)))
    }

    fn forget(&self, key: MessageKey) {
        self.needs_flush.store(true, Ordering::Relaxed);
        let _ = self.requests.try_send(Request::Write(Write::Forget(key), oneshot::channel().0));
    }

    fn handlers<'a>(&'a self, scope: &'a str) -> StoreResult<'a, Vec<String>> {
        let scope = scope.to_owned();
        let find = move |sql: &mut Connection| binding_states::handlers(sql, &scope);
        Box::pin(self.read(|tables| tables.with_connection(find)))
    }
}

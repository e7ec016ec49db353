//! The part of the store that the delivery rules need: locks, marks and unfinished calls.
//!
//! A call is *unfinished* if the host died during it.
//!
//! The crate `pumphouse-store` has the other parts. All times come from the store's clock, never
//! from a host's.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::future::BoxFuture;

/// The store failed. A write may still have been applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("store {location}: {text}")]
pub struct StoreError {
    /// The store's file, or its address without credentials.
    pub location: String,
    /// The store's error message.
    pub text: String,
}

/// The result of a request to the store. Every request has a timeout.
pub type StoreResult<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// Something that only one task of one host may work on at a time.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Key {
    /// What the key stands for.
    pub kind: KeyKind,
    /// The namespace of `name`. For messages, it is `tenant/subscription/handler`, so that one
    /// handler's marks don't affect another handler.
    pub scope: Arc<str>,
    /// Any text, of any length.
    pub name: String,
}

/// What a [`Key`] stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum KeyKind {
    /// A message and its duplicates, by message id or idempotency key (S-5).
    Deduplication,
    /// A message that may have crashed a host, by its id (C-17).
    Suspect,
    /// A queue of dead letters, by its name. A job that reads the queue locks it.
    Destination,
}

/// The hash of a message's id. It distinguishes messages with the same deduplication key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdHash(pub i64);

impl IdHash {
    /// Hashes an id. Never change this function: marks store its result, so no message would
    /// recognize its own mark any more.
    #[must_use]
    pub fn of(id: &str) -> Self {
        Self(i64::from_be_bytes(Sha256::digest(id).first_chunk().copied().unwrap_or_default()))
    }
}

/// The answer to [`KeyStore::lock`].
#[derive(Debug)]
pub enum LockResult {
    /// The caller may work on the key.
    Granted(KeyLock),
    /// Another task has the lock, on this host or another. Ask again later.
    Busy,
    /// The key is marked as handled.
    Handled,
}

/// The exclusive right to work on a key. The store renews it until it's dropped. It is lost if the
/// host can't reach the store for several seconds, for example because it is frozen.
pub struct KeyLock {
    key: Key,
    token: i64,
    release: Option<Box<dyn FnOnce() + Send + Sync>>,
}

impl KeyLock {
    /// Creates a lock that calls `release` when it's dropped. `release` must not block.
    pub fn new(key: Key, token: i64, release: impl FnOnce() + Send + Sync + 'static) -> Self {
        Self { key, token, release: Some(Box::new(release)) }
    }

    /// The locked key.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Distinguishes this lock from all others of the key. Tokens have no order.
    #[must_use]
    pub fn token(&self) -> i64 {
        self.token
    }
}

impl Drop for KeyLock {
    fn drop(&mut self) {
        if let Some(release) = self.release.take() {
            release();
        }
    }
}

impl fmt::Debug for KeyLock {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, token, .. } = self;
        formatter.debug_struct("KeyLock").field("key", key).field("token", token).finish()
    }
}

/// A write that needs the lock of its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Marks a message as handled for this long, and ends the lock.
    Mark(Duration),
    /// Sets the number of calls for a suspect message that have begun but not ended. The store
    /// keeps it for 14 days, the longest time that SQS keeps a message.
    UnfinishedCalls(u32),
    /// Stores nothing, and only renews the lock. Use it to confirm that you still have the lock,
    /// before a step outside the store, such as a handler's call.
    Renew,
}

/// The answer to [`KeyStore::commit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "nothing was stored if the lock is lost"]
pub enum CommitResult {
    /// The change is on disk.
    Stored,
    /// This attempt stored nothing, because the lock has ended. An earlier attempt whose answer was
    /// lost may have stored the change.
    LockLost,
}

/// Remembers which messages were handled, and which ones may have crashed a host.
pub trait KeyStore: Send + Sync {
    /// Tries to lock a key. Doesn't wait for its current holder.
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult>;

    /// Stores a change, unless the lock has ended. It is safe to repeat after an error.
    fn commit<'a>(&'a self, lock: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult>;

    /// Returns the message id that is recorded for this deduplication key. If there is none yet,
    /// records `id` for `ttl` and returns it.
    ///
    /// The host calls this before it publishes a handler's messages, and derives their
    /// `idempotency-key` headers from the result. So a duplicate publishes with the same headers as
    /// the first message with its key (P-3).
    ///
    /// Call it while you have the key's lock. It is safe to repeat after an error.
    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash>;

    /// The number of calls for a message that began and never ended, because the host was killed
    /// (C-17).
    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32>;

    /// Checks that the store can be read and written.
    fn check(&self) -> StoreResult<'_, ()>;

    /// Whether a request has failed since the last successful [`check`](Self::check).
    fn has_failed(&self) -> bool;

    /// Waits for background cleanup, for at most a second: the release of dropped locks, and the
    /// removals that `BindingStates::forget` has started.
    fn flush(&self) -> BoxFuture<'_, ()>;
}

//! The store: what a host remembers, apart from the messages themselves.
//!
//! A single host keeps it in SQLite. Several hosts share it in PostgreSQL, and coordinate only
//! through it. All times come from the store's clock, never from a host's.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use sha2::{Digest, Sha256};

use crate::dead_letters::{Index, Jobs};
use crate::future::BoxFuture;
use crate::logs::Logs;
use crate::routing::BindingStates;
use crate::timeline::Timeline;
use crate::tokens::{SignInCodes, Tokens};
use crate::values::Values;
use crate::versions::Versions;

/// A host counts as dead if its last heartbeat is older than this.
pub const HOST_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a host that vanished without leaving is still listed. It may only be cut off from the
/// store, and still handle messages.
pub const SILENT_HOST_RETENTION: Duration = Duration::from_hours(1);

/// The parts of a store.
#[derive(Clone)]
pub struct Store {
    /// Leases, handled messages and unfinished calls.
    pub state: Arc<dyn State>,
    /// How far the handlers of a subscription have come with a message.
    pub binding_states: Arc<dyn BindingStates>,
    /// The index of dead letters.
    pub dead_letters: Arc<dyn Index>,
    /// The paused subscriptions.
    pub pauses: Arc<dyn Pauses>,
    /// The tokens of tenants.
    pub tokens: Arc<dyn Tokens>,
    /// The settings and secrets that tenants have set.
    pub values: Arc<dyn Values>,
    /// The last log lines of each handler.
    pub logs: Arc<dyn Logs>,
    /// The last hour, minute by minute.
    pub timeline: Arc<dyn Timeline>,
    /// The versions of handlers that take uploads.
    pub versions: Arc<dyn Versions>,
    /// The other hosts. `None` if the store can't be shared.
    pub cluster: Option<Arc<dyn Cluster>>,
}

/// The store failed. A write may still have been applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("store {location}: {text}")]
pub struct StateError {
    /// The store's file, or its address without credentials.
    pub location: String,
    /// The store's error message.
    pub text: String,
}

/// The result of a request to the store. Every request has a timeout.
pub type StoreResult<'a, T> = BoxFuture<'a, Result<T, StateError>>;

/// Something that only one task of one host may work on at a time.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Key {
    /// What the key stands for.
    pub kind: KeyKind,
    /// For messages, `tenant/subscription/handler`: each consumer remembers its own.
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
    /// A destination of dead letters that a job reads, by its name.
    Destination,
}

/// The hash of a message's id. It distinguishes messages with the same deduplication key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdHash(pub i64);

impl IdHash {
    /// Part of the schema: after a change, no message would recognize its mark.
    #[must_use]
    pub fn of(id: &str) -> Self {
        Self(i64::from_be_bytes(Sha256::digest(id).first_chunk().copied().unwrap_or_default()))
    }
}

/// The answer to [`State::lease`].
#[derive(Debug)]
pub enum LeaseResult {
    /// The caller may work on the key.
    Granted(KeyLease),
    /// Another task has the lease, on this host or another. Ask again later.
    Busy,
    /// The key is marked as handled.
    Handled,
}

/// The exclusive right to work on a key. The store renews it until it's dropped. It is lost if the
/// host can't reach the store for several seconds, for example because it is frozen.
pub struct KeyLease {
    key: Key,
    token: i64,
    release: Option<Box<dyn FnOnce() + Send + Sync>>,
}

impl KeyLease {
    /// Calls `release` when it's dropped. That must not block.
    pub fn new(key: Key, token: i64, release: impl FnOnce() + Send + Sync + 'static) -> Self {
        Self { key, token, release: Some(Box::new(release)) }
    }

    /// The leased key.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Distinguishes this lease from all others of the key. Tokens have no order.
    #[must_use]
    pub fn token(&self) -> i64 {
        self.token
    }
}

impl Drop for KeyLease {
    fn drop(&mut self) {
        if let Some(release) = self.release.take() {
            release();
        }
    }
}

impl fmt::Debug for KeyLease {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, token, .. } = self;
        formatter.debug_struct("KeyLease").field("key", key).field("token", token).finish()
    }
}

/// A write that needs the lease of its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    /// Marks a message as handled for this long, and ends the lease.
    Mark(Duration),
    /// Sets the number of calls for a suspect message that have begun but not ended. The store
    /// keeps it for 14 days, the longest time that SQS keeps a message.
    UnfinishedCalls(u32),
    /// Stores nothing, and only renews the lease. Use it before a step that the store can't refuse.
    Renew,
}

/// The answer to [`State::commit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "nothing was stored if the lease is lost"]
pub enum CommitResult {
    /// The change is on disk.
    Stored,
    /// This attempt stored nothing, because the lease has ended. An earlier one may have.
    LeaseLost,
}

/// Remembers which messages were handled, and which ones may have crashed a host.
pub trait State: Send + Sync {
    /// Tries to lease a key. Doesn't wait for its current holder.
    fn lease<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LeaseResult>;

    /// Stores a change, unless the lease has ended. It is safe to repeat after an error.
    fn commit<'a>(&'a self, lease: &'a KeyLease, change: Change) -> StoreResult<'a, CommitResult>;

    /// Returns the first message that has published with this key (P-3). If there is none, records
    /// `id` for `ttl`. Call it with the key's lease. It is safe to repeat after an error.
    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash>;

    /// The number of calls for a message that began and never ended, because the host was killed
    /// (C-17).
    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32>;

    /// Checks that the store can be read and written.
    fn check(&self) -> StoreResult<'_, ()>;

    /// Whether a request has failed since the last successful [`check`](Self::check).
    fn has_failed(&self) -> bool;

    /// Waits until dropped leases are released and forgotten binding states are removed, for at most
    /// a second.
    fn flush(&self) -> BoxFuture<'_, ()>;
}

/// Whether a subscription may call its handler.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PauseState {
    /// The subscription's name.
    pub subscription: String,
    /// Whether an operator has paused it.
    pub is_paused: bool,
    /// Increases with each pause and each resume.
    pub revision: u64,
    /// The rest of its [hold](Cluster::hold). Zero if it has none.
    pub held_for: Duration,
}

/// Remembers which subscriptions are paused.
pub trait Pauses: Send + Sync {
    /// All paused or held subscriptions, and possibly some that were resumed. In any order.
    fn list(&self) -> StoreResult<'_, Vec<PauseState>>;

    /// Pauses or resumes a subscription, and returns its new revision. Resuming ends a hold. The
    /// name must come from a configuration, which allows only safe file names.
    fn set<'a>(&'a self, subscription: &'a str, is_paused: bool) -> StoreResult<'a, u64>;
}

/// The last heartbeat of another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Heartbeat {
    /// What the host said about itself.
    pub report: String,
    /// The time since then. Compare it with [`HOST_TIMEOUT`].
    pub age: Duration,
}

/// The hosts that share a store.
pub trait Cluster: Send + Sync {
    /// Records that this host is alive, with a report for the others. Returns the number of living
    /// hosts, including this one.
    ///
    /// A report is a JSON object that begins with `name`. The first one replaces those with the same
    /// name, because their host has restarted.
    fn heartbeat(&self, report: String) -> StoreResult<'_, u32>;

    /// The other hosts that have sent a heartbeat within [`SILENT_HOST_RETENTION`], and
    /// haven't left.
    fn other_hosts(&self) -> StoreResult<'_, Vec<Heartbeat>>;

    /// Asks all hosts to start no calls for a subscription for this long. Never shortens a hold.
    fn hold<'a>(&'a self, subscription: &'a str, duration: Duration) -> StoreResult<'a, ()>;

    /// Writes a pause that a failover or a restore has lost, with its original revision. Returns
    /// false if the store already has that revision or a later one.
    fn restore_pause<'a>(&'a self, subscription: &'a str, revision: u64) -> StoreResult<'a, bool>;

    /// The dead-letter jobs of all hosts.
    fn jobs(&self) -> &dyn Jobs;

    /// The sign-in codes of all hosts.
    fn sign_in_codes(&self) -> Arc<dyn SignInCodes>;

    /// Removes this host, so that the others needn't wait for [`HOST_TIMEOUT`].
    fn leave(&self) -> StoreResult<'_, ()>;
}

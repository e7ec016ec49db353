//! Lets only one dead-letter job at a time read a destination, across all hosts. A job leases the
//! messages that it reads, so two jobs would hide messages from each other.
//!
//! Jobs take turns. While a job waits for the destination's lock, it holds a second lock, `next`.
//! The reading job checks `next` to learn that another job waits. A job must also get `next` before
//! the destination's lock, so a job that has just given up its turn can't overtake the waiting one.

use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyLock, KeyStore, LockResult,
};
use pumphouse_store::dead_letters::LOCK_LOST;
use tokio::time::{Instant, sleep};

use crate::context::JobResult;

/// The delay between attempts to lock a destination that another job reads.
const BUSY_PAUSE: Duration = Duration::from_millis(200);
/// If the store takes longer than this to confirm the lock, it is asked again. The host may have
/// been frozen while it waited, and the lock may have expired since the answer was sent.
const MAX_ANSWER_AGE: Duration = Duration::from_secs(10);
/// How long a redrive works before it lets a waiting job read the destination.
const TURN: Duration = Duration::from_secs(5);

/// The right to read a destination. It ends when it's dropped, or when its host dies.
pub(crate) struct DestinationLock<'a> {
    keys: &'a dyn KeyStore,
    lock: KeyLock,
    /// The key of the lock `next`, which a waiting job holds.
    next_key: Key,
    turn_ends_at: Mutex<Option<Instant>>,
}

impl<'a> DestinationLock<'a> {
    /// Waits until no other job reads the destination.
    pub(crate) async fn acquire(keys: &'a dyn KeyStore, destination: &str) -> JobResult<Self> {
        let key = Key { kind: KeyKind::Destination, scope: "".into(), name: destination.into() };
        let next_key = Key { scope: "next".into(), ..key.clone() };

        let _next_lock = wait_for_lock(keys, &next_key).await?;
        let lock = wait_for_lock(keys, &key).await?;
        Ok(Self { keys, lock, next_key, turn_ends_at: Mutex::default() })
    }

    /// Whether the job has used up its turn and another job waits. The turn starts at the first
    /// call of this method, not when the lock is acquired. So a job makes progress even if reading
    /// the destination takes longer than a turn.
    pub(crate) async fn is_turn_over(&self) -> JobResult<bool> {
        let now = Instant::now();
        let ends_at = *self.turn_ends_at.lock().get_or_insert(now + TURN);
        if now < ends_at {
            return Ok(false);
        }

        *self.turn_ends_at.lock() = Some(now + TURN);
        // If `next` is free, no job waits. The lock that this check gets is dropped immediately.
        Ok(!matches!(self.keys.lock(&self.next_key).await?, LockResult::Granted(_)))
    }

    /// The store's lock. Pass it with each write to the index of dead letters, which fails if the
    /// lock has expired.
    pub(crate) fn key_lock(&self) -> &KeyLock {
        &self.lock
    }

    /// Renews the lock. Fails if it has expired, because another job may have the destination by
    /// now. Call this before calling a handler, publishing a message or removing one. Concurrent
    /// confirmations share one request to the store.
    pub(crate) async fn confirm(&self) -> JobResult {
        loop {
            let asked_at = Instant::now();
            if self.keys.commit(&self.lock, Change::Renew).await? == CommitResult::LockLost {
                return Err(LOCK_LOST.into());
            }
            if asked_at.elapsed() < MAX_ANSWER_AGE {
                return Ok(());
            }
        }
    }
}

async fn wait_for_lock(keys: &dyn KeyStore, key: &Key) -> JobResult<KeyLock> {
    loop {
        if let LockResult::Granted(lock) = keys.lock(key).await? {
            return Ok(lock);
        }
        sleep(BUSY_PAUSE).await;
    }
}

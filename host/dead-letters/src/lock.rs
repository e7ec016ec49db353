//! Lets only one job read a destination, on any host. Two would hide messages from each other.
//!
//! Jobs take turns. A waiting job holds a lock on a second key, `next`. That lock shows the
//! reading job that another one waits, and keeps it from taking the destination back first.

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
/// An older answer proves nothing: the host may have been frozen while it waited.
const MAX_ANSWER_AGE: Duration = Duration::from_secs(10);
/// How long a redrive works before it lets a waiting job read the destination.
const TURN: Duration = Duration::from_secs(5);

/// The right to read a destination. It ends when it's dropped, or when its host dies.
pub(crate) struct DestinationLock<'a> {
    keys: &'a dyn KeyStore,
    lock: KeyLock,
    /// The job that reads the destination next holds this key.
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
    /// call, so a job makes progress even if reading the destination takes longer than a turn.
    pub(crate) async fn is_turn_over(&self) -> JobResult<bool> {
        let now = Instant::now();
        let ends_at = *self.turn_ends_at.lock().get_or_insert(now + TURN);
        if now < ends_at {
            return Ok(false);
        }

        *self.turn_ends_at.lock() = Some(now + TURN);
        Ok(!matches!(self.keys.lock(&self.next_key).await?, LockResult::Granted(_)))
    }

    /// For writes to the index, which checks the lock itself.
    pub(crate) fn key_lock(&self) -> &KeyLock {
        &self.lock
    }

    /// Fails if another job may have the destination by now. Call it before each call, publish and
    /// removal. Concurrent calls share one request to the store.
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

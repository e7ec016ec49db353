//! Locks, marks and unfinished calls.
//!
//! A message that is deduplicated needs two statements, which it shares with the other messages in
//! progress. `LOCK` locks its key before the call, and `UPDATE` turns the lock into a mark
//! afterwards. A key's lock is a row with a random token, so it outlasts the statement, unlike
//! PostgreSQL's own row locks. A mark is a row whose token is null.
//!
//! Hosts can't deadlock, because they all lock rows in the same order. `LOCK` first inserts the new
//! keys, and then takes over the expired ones. Each step goes through its rows sorted by key: the
//! inserted keys are sorted, and `= ANY` reads the index in that order.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{
    Change, CommitResult, IdHash, Key, KeyKind, KeyLock, KeyStore, LockResult, StoreResult,
};
use tokio::time::{Instant, sleep, timeout};

use crate::batch::Batcher;
use crate::binding_states::PostgresBindingStates;
use crate::database::{Database, Result, Row};
use crate::first_ids::{self, FirstId};
use crate::key_hash::{KeyHash, hash};

/// How long the keys of a dead or frozen host stay blocked.
const LOCK_TTL: Duration = Duration::from_secs(15);
/// Locks that are older than this are renewed this often.
const RENEW_INTERVAL: Duration = Duration::from_secs(2);
/// The longest lifetime of a mark. A `Duration` can be longer than PostgreSQL's timestamps allow.
const MAX_TTL: Duration = Duration::from_hours(100 * 365 * 24);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Tries to lock the keys `$1` with the tokens `$2`, for `$3` seconds. Returns the keys that it has
/// locked (`granted`), and those that have a mark. The keys must be sorted and distinct.
///
/// It inserts first, and looks up only the keys that conflict. `is_marked` is null for an expired
/// row, and false for a locked one. A simpler `ON CONFLICT DO UPDATE` would take a row lock on each
/// conflict, and could have to wait for it. A job that redrives dead letters keeps its lock in this
/// table too, and holds that row `FOR SHARE` during each of its writes.
///
/// `width_bucket` finds a key's position in the sorted array `$1`, and so its token in `$2`. That
/// costs less than a join.
const LOCK: &str = "
    WITH inserted AS (
        INSERT INTO pumphouse.keys
        SELECT unnest($1), unnest($2), (SELECT now() + make_interval(secs => $3))
        ON CONFLICT (key) DO NOTHING
        RETURNING key
    ), existing AS (
        SELECT key, (
            SELECT token IS NULL FROM pumphouse.keys
            WHERE keys.key = request.key AND expires_at > clock_timestamp()
        ) AS is_marked
        FROM unnest($1) AS request (key)
        WHERE key NOT IN (TABLE inserted)
    ), taken_over AS (
        UPDATE pumphouse.keys
        SET token = $2[width_bucket(key, $1)], expires_at = now() + make_interval(secs => $3)
        WHERE key = ANY (ARRAY(SELECT key FROM existing WHERE is_marked IS NULL))
            AND expires_at <= clock_timestamp()
        RETURNING key
    )
    SELECT ARRAY(TABLE inserted UNION ALL TABLE taken_over) AS granted,
        ARRAY(SELECT key FROM existing WHERE is_marked) AS marked";

/// Changes the locks that are still valid, and returns their keys. The arrays are the keys, the
/// tokens, whether to mark, and the seconds until the row expires. They must be sorted by token, and
/// the keys must be distinct.
const UPDATE: &str = "
    WITH changed AS (
        UPDATE pumphouse.keys
        SET token = CASE WHEN $3[width_bucket(token, $2)] THEN NULL ELSE token END,
            expires_at = now() + make_interval(secs => $4[width_bucket(token, $2)])
        WHERE key = ANY ($1) AND token = $2[width_bucket(token, $2)]
            AND expires_at > clock_timestamp()
        RETURNING key
    )
    SELECT ARRAY(TABLE changed) AS changed";

const SELECT_CALLS: &str =
    "SELECT calls FROM pumphouse.unfinished_calls WHERE key = $1 AND expires_at > now()";

/// Sets the number of unfinished calls of key `$1` to `$3`, if its lock still has the token `$2`.
const SET_CALLS: &str = "
    INSERT INTO pumphouse.unfinished_calls
    SELECT $1, $3, CASE WHEN $3 = 0 THEN now() ELSE now() + interval '14 days' END
    WHERE pumphouse.is_held($1, $2)
    ON CONFLICT (key) DO UPDATE SET calls = excluded.calls, expires_at = excluded.expires_at
    RETURNING calls";

type KeySet = HashSet<KeyHash>;

/// The locks that this host has to renew, by token.
type HeldLocks = Mutex<HashMap<i64, HeldLock>>;

struct HeldLock {
    key: KeyHash,
    since: Instant,
}

/// A change to a locked key.
struct Update {
    key: KeyHash,
    token: i64,
    kind: UpdateKind,
}

#[derive(Clone, Copy)]
enum UpdateKind {
    Renew,
    Release,
    /// The mark expires after this time.
    Mark(Duration),
}

impl UpdateKind {
    /// The time until the row expires.
    fn ttl(self) -> Duration {
        match self {
            Self::Renew => LOCK_TTL,
            Self::Release => Duration::ZERO,
            Self::Mark(ttl) => ttl.min(MAX_TTL),
        }
    }
}

pub(crate) struct PostgresKeyStore {
    database: Arc<Database>,
    for_suspects: Database,
    /// Kept only so that [`KeyStore::flush`] can wait for their deletions too.
    binding_states: Arc<PostgresBindingStates>,
    held: Arc<HeldLocks>,
    locks: Batcher<Key, LockResult>,
    updates: Arc<Batcher<Update, CommitResult>>,
    first_ids: Batcher<FirstId, IdHash>,
}

impl PostgresKeyStore {
    pub(crate) fn new(
        database: Arc<Database>,
        for_suspects: Database,
        binding_states: Arc<PostgresBindingStates>,
    ) -> Self {
        let held = Arc::<HeldLocks>::default();
        tokio::spawn(renew(database.clone(), Arc::downgrade(&held)));

        let updates = Arc::new(Batcher::spawn(&database, update));
        let granter = Granter { held: held.clone(), updates: updates.clone() };
        let locks =
            Batcher::spawn(&database, move |database, keys| granter.clone().lock(database, keys));
        let first_ids = Batcher::spawn(&database, first_ids::record);

        Self { database, for_suspects, binding_states, held, locks, updates, first_ids }
    }

    async fn mark(&self, lock: &KeyLock, ttl: Duration) -> Result<CommitResult> {
        let result = self.update(lock, UpdateKind::Mark(ttl)).await?;
        self.held.lock().remove(&lock.token());
        Ok(result)
    }

    async fn update(&self, lock: &KeyLock, kind: UpdateKind) -> Result<CommitResult> {
        let update = Update { key: hash(lock.key()), token: lock.token(), kind };
        self.updates.request(update).await
    }

    async fn set_calls(&self, lock: &KeyLock, calls: u32) -> Result<CommitResult> {
        let (key, token, calls) = (hash(lock.key()), lock.token(), i64::from(calls));

        let rows = self.for_suspects.query(SET_CALLS, &[&key.as_slice(), &token, &calls]).await?;
        Ok(if rows.is_empty() { CommitResult::LockLost } else { CommitResult::Stored })
    }
}

impl KeyStore for PostgresKeyStore {
    fn lock<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LockResult> {
        Box::pin(self.locks.request(key.clone()))
    }

    fn commit<'a>(&'a self, lock: &'a KeyLock, change: Change) -> StoreResult<'a, CommitResult> {
        match change {
            Change::Mark(ttl) => Box::pin(self.mark(lock, ttl)),
            Change::UnfinishedCalls(calls) => Box::pin(self.set_calls(lock, calls)),
            Change::Renew => Box::pin(self.update(lock, UpdateKind::Renew)),
        }
    }

    fn first_id<'a>(&'a self, key: &'a Key, id: IdHash, ttl: Duration) -> StoreResult<'a, IdHash> {
        let request = FirstId { key: hash(key), id, ttl: ttl.min(MAX_TTL) };
        Box::pin(self.first_ids.request(request))
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        Box::pin(async {
            let key = hash(key);
            let rows = self.for_suspects.query(SELECT_CALLS, &[&key.as_slice()]).await?;
            let Some(row) = rows.first() else { return Ok(0) };
            Ok(row.get::<i64>("calls")?.try_into().unwrap_or(u32::MAX))
        })
    }

    /// Tests the store by locking and marking a random key, as a message does.
    fn check(&self) -> StoreResult<'_, ()> {
        Box::pin(async {
            let name = rand::random::<u64>().to_string();
            let key = Key { kind: KeyKind::Deduplication, scope: "".into(), name };
            if let LockResult::Granted(lock) = self.lock(&key).await? {
                let _ = self.mark(&lock, Duration::ZERO).await?;
            }

            self.database.clear_failure();
            Ok(())
        })
    }

    fn has_failed(&self) -> bool {
        self.database.has_failed()
    }

    /// Waits until the queued releases are done. Batches run in order, so this queues one more
    /// update, which matches no lock, and waits for that.
    fn flush(&self) -> BoxFuture<'_, ()> {
        let last = Update { key: KeyHash::default(), token: 0, kind: UpdateKind::Release };
        let both = async { tokio::join!(self.updates.request(last), self.binding_states.flush()) };
        Box::pin(async { _ = timeout(FLUSH_TIMEOUT, both).await })
    }
}

/// Takes locks in the database, and wraps each in a `KeyLock` that releases it when dropped. So a
/// lock is also released if its caller has stopped waiting for it.
#[derive(Clone)]
struct Granter {
    held: Arc<HeldLocks>,
    updates: Arc<Batcher<Update, CommitResult>>,
}

impl Granter {
    async fn lock(self, database: Arc<Database>, keys: Vec<Key>) -> Result<Vec<LockResult>> {
        let hashes: Vec<KeyHash> = keys.iter().map(hash).collect();
        let tokens: BTreeMap<_, i64> = hashes.iter().map(|it| (*it, rand::random())).collect();
        let (mut granted, marked) = run_lock(&database, &tokens).await?;

        // If a batch has a key twice, only its first request gets the lock.
        let results = keys.into_iter().zip(hashes).map(|(key, hash)| match tokens.get(&hash) {
            Some(token) if granted.remove(&hash) => {
                LockResult::Granted(self.grant(key, hash, *token))
            }
            _ if marked.contains(&hash) => LockResult::Handled,
            _ => LockResult::Busy,
        });
        Ok(results.collect())
    }

    fn grant(&self, key: Key, hash: KeyHash, token: i64) -> KeyLock {
        self.held.lock().insert(token, HeldLock { key: hash, since: Instant::now() });

        let (held, updates) = (self.held.clone(), self.updates.clone());
        KeyLock::new(key, token, move || {
            // If the release fails, the lock expires.
            if held.lock().remove(&token).is_some() {
                updates.try_send(Update { key: hash, token, kind: UpdateKind::Release });
            }
        })
    }
}

/// Returns the keys that are granted, and those that are marked.
async fn run_lock(
    database: &Database,
    tokens: &BTreeMap<KeyHash, i64>,
) -> Result<(KeySet, KeySet)> {
    let keys = Vec::from_iter(tokens.keys().map(|key| &key[..]));
    let (tokens, seconds) = (Vec::from_iter(tokens.values()), LOCK_TTL.as_secs_f64());

    let rows = database.query_prepared(LOCK, &[&keys, &tokens, &seconds]).await?;
    Ok((read_keys(&rows, "granted")?, read_keys(&rows, "marked")?))
}

/// Applies a batch of updates, usually in one statement. A statement can change a row only once, so
/// a second update of the same key goes into a further statement.
async fn update(database: Arc<Database>, updates: Vec<Update>) -> Result<Vec<CommitResult>> {
    let mut results = vec![CommitResult::LockLost; updates.len()];
    let mut waiting = Vec::from_iter(updates.iter().zip(&mut results));

    while !waiting.is_empty() {
        let mut seen = KeySet::with_capacity(waiting.len());
        let next = Vec::from_iter(waiting.extract_if(.., |(update, _)| seen.insert(update.key)));

        let changed = run_update(&database, next.iter().map(|(it, _)| *it).collect()).await?;
        for (update, result) in next {
            if changed.contains(&update.key) {
                *result = CommitResult::Stored;
            }
        }
    }
    Ok(results)
}

/// Returns the keys whose locks were still valid.
async fn run_update(database: &Database, mut updates: Vec<&Update>) -> Result<KeySet> {
    updates.sort_unstable_by_key(|update| update.token);
    let keys = Vec::from_iter(updates.iter().map(|it| &it.key[..]));
    let tokens = Vec::from_iter(updates.iter().map(|it| it.token));
    let is_mark = Vec::from_iter(updates.iter().map(|it| matches!(it.kind, UpdateKind::Mark(_))));
    let seconds = Vec::from_iter(updates.iter().map(|it| it.kind.ttl().as_secs_f64()));

    let rows = database.query_prepared(UPDATE, &[&keys, &tokens, &is_mark, &seconds]).await?;
    read_keys(&rows, "changed")
}

/// Reads an array of keys from a statement's only row. That costs less than a row for each key.
fn read_keys(rows: &[Row<'_>], column: &str) -> Result<KeySet> {
    let keys = rows.first().map(|row| row.get::<Vec<&[u8]>>(column)).transpose()?;
    Ok(keys.into_iter().flatten().filter_map(|key| key.try_into().ok()).collect())
}

/// Renews the locks of long calls, until the store is dropped. A failure needs no handling: the
/// next round tries again, and a commit notices if its lock has expired.
async fn renew(database: Arc<Database>, held: Weak<HeldLocks>) {
    loop {
        sleep(RENEW_INTERVAL).await;
        let Some(held) = held.upgrade() else { return };

        let mut renewals = Vec::new();
        for (&token, lock) in held.lock().iter() {
            if lock.since.elapsed() > RENEW_INTERVAL {
                renewals.push(Update { key: lock.key, token, kind: UpdateKind::Renew });
            }
        }
        if !renewals.is_empty() {
            let _ = update(database.clone(), renewals).await;
        }
    }
}

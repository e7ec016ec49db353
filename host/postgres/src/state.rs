//! Leases, marks and unfinished calls.
//!
//! A message that is deduplicated needs two statements, which it shares with the other messages in
//! progress. The first leases its key, and the second turns the lease into a mark. Both lock their
//! rows in the order of the keys, so hosts can't deadlock.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{
    Change, CommitResult, Key, KeyKind, KeyLease, LeaseResult, State, StoreResult,
};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::types::Type;

use crate::batch::Batcher;
use crate::binding_states::PostgresBindingStates;
use crate::database::{Database, Result};

/// How long the keys of a dead or frozen host stay blocked.
const LEASE_TTL: Duration = Duration::from_secs(15);
/// Leases that are older than this are renewed this often.
const RENEW_INTERVAL: Duration = Duration::from_secs(2);
/// PostgreSQL can't store every time that a `Duration` reaches.
const MAX_TTL: Duration = Duration::from_hours(100 * 365 * 24);
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the tokens of the granted leases, and of the requests whose keys are marked.
/// `is_marked` is null for a free key, and false for a leased one.
const LEASE: &str = "
    WITH request AS (
        SELECT key, token, (
            SELECT keys.token IS NULL FROM pumphouse.keys
            WHERE keys.key = request.key AND expires_at > clock_timestamp()
        ) AS is_marked
        FROM unnest($1, $2) AS request (key, token)
    ), granted AS (
        INSERT INTO pumphouse.keys
        SELECT DISTINCT ON (key) key, token, clock_timestamp() + make_interval(secs => $3)
        FROM request WHERE is_marked IS NULL ORDER BY key
        ON CONFLICT (key) DO UPDATE SET token = excluded.token, expires_at = excluded.expires_at
        WHERE keys.expires_at <= clock_timestamp()
        RETURNING token
    )
    SELECT token, true AS is_granted FROM granted
    UNION ALL
    SELECT token, false FROM request WHERE is_marked";

/// Changes the leases that are still valid, and returns their tokens. The keys must be sorted.
///
/// `= ANY` leaves only one plan, which looks up the keys in their order. With `=`, PostgreSQL could
/// read the whole index instead.
const UPDATE: &str = "
    UPDATE pumphouse.keys
    SET token = CASE WHEN is_mark THEN NULL ELSE change.token END,
        expires_at = clock_timestamp() + make_interval(secs => seconds)
    FROM unnest($1, $2, $3, $4) AS change (key, token, is_mark, seconds)
    WHERE keys.key = ANY (ARRAY[change.key]) AND keys.token = change.token
        AND expires_at > clock_timestamp()
    RETURNING change.token";

const SELECT_CALLS: &str =
    "SELECT calls FROM pumphouse.unfinished_calls WHERE key = $1 AND expires_at > now()";

const SET_CALLS: &str = "
    INSERT INTO pumphouse.unfinished_calls
    SELECT $1, $3, CASE WHEN $3 = 0 THEN now() ELSE now() + interval '14 days' END
    WHERE pumphouse.is_held($1, $2)
    ON CONFLICT (key) DO UPDATE SET calls = excluded.calls, expires_at = excluded.expires_at
    RETURNING calls";

/// A key as the database stores it.
pub(crate) type KeyHash = [u8; 16];

/// The leases that this host has to renew, by token.
type HeldLeases = Mutex<HashMap<i64, HeldLease>>;

struct HeldLease {
    key: KeyHash,
    since: Instant,
}

/// Renews, releases or marks a leased key.
struct Update {
    key: KeyHash,
    token: i64,
    is_mark: bool,
    /// Zero releases the key.
    ttl: Duration,
}

impl Update {
    fn renewal(key: KeyHash, token: i64) -> Self {
        Self { key, token, is_mark: false, ttl: LEASE_TTL }
    }

    fn ends_lease(&self) -> bool {
        self.is_mark || self.ttl.is_zero()
    }
}

pub(crate) struct PostgresState {
    database: Arc<Database>,
    for_suspects: Database,
    /// Only for [`State::flush`].
    binding_states: Arc<PostgresBindingStates>,
    held: Arc<HeldLeases>,
    leases: Batcher<Key, LeaseResult>,
    updates: Batcher<Update, CommitResult>,
}

impl PostgresState {
    pub(crate) fn new(
        database: Arc<Database>,
        for_suspects: Database,
        binding_states: Arc<PostgresBindingStates>,
    ) -> Self {
        let held = Arc::<HeldLeases>::default();
        tokio::spawn(renew(database.clone(), Arc::downgrade(&held)));

        let for_updates = database.clone();
        let updates = Batcher::spawn(move |updates| update(for_updates.clone(), updates));
        let granter =
            Granter { database: database.clone(), held: held.clone(), updates: updates.clone() };
        let leases = Batcher::spawn(move |keys| granter.clone().lease(keys));

        Self { database, for_suspects, binding_states, held, leases, updates }
    }

    async fn mark(&self, lease: &KeyLease, ttl: Duration) -> Result<CommitResult> {
        let mark = Update { key: hash(lease.key()), token: lease.token(), is_mark: true, ttl };
        let result = self.updates.request(mark).await.ok_or_else(|| self.database.stopping())??;

        self.held.lock().remove(&lease.token());
        Ok(result)
    }

    async fn renew(&self, lease: &KeyLease) -> Result<CommitResult> {
        let renewal = Update::renewal(hash(lease.key()), lease.token());
        self.updates.request(renewal).await.ok_or_else(|| self.database.stopping())?
    }

    async fn set_calls(&self, lease: &KeyLease, calls: u32) -> Result<CommitResult> {
        let (key, token, calls) = (hash(lease.key()), lease.token(), i64::from(calls));
        let parameters = [
            (&key.as_slice() as _, Type::BYTEA),
            (&token as _, Type::INT8),
            (&calls as _, Type::INT8),
        ];

        let rows = self.for_suspects.query(SET_CALLS, &parameters).await?;
        Ok(if rows.is_empty() { CommitResult::LeaseLost } else { CommitResult::Stored })
    }
}

impl State for PostgresState {
    fn lease<'a>(&'a self, key: &'a Key) -> StoreResult<'a, LeaseResult> {
        Box::pin(async {
            self.leases.request(key.clone()).await.ok_or_else(|| self.database.stopping())?
        })
    }

    fn commit<'a>(&'a self, lease: &'a KeyLease, change: Change) -> StoreResult<'a, CommitResult> {
        match change {
            Change::Mark(ttl) => Box::pin(self.mark(lease, ttl)),
            Change::UnfinishedCalls(calls) => Box::pin(self.set_calls(lease, calls)),
            Change::Renew => Box::pin(self.renew(lease)),
        }
    }

    fn unfinished_calls<'a>(&'a self, key: &'a Key) -> StoreResult<'a, u32> {
        Box::pin(async {
            let key = hash(key);
            let rows =
                self.for_suspects.query(SELECT_CALLS, &[(&key.as_slice(), Type::BYTEA)]).await?;
            let Some(row) = rows.first() else { return Ok(0) };
            Ok(self.database.get::<i64>(row, "calls")?.try_into().unwrap_or(u32::MAX))
        })
    }

    /// Leases and marks a key, as a message does.
    fn check(&self) -> StoreResult<'_, ()> {
        Box::pin(async {
            let name = rand::random::<u64>().to_string();
            let key = Key { kind: KeyKind::Deduplication, scope: "".into(), name };
            if let LeaseResult::Granted(lease) = self.lease(&key).await? {
                let _ = self.mark(&lease, Duration::ZERO).await?;
            }

            self.database.clear_failure();
            Ok(())
        })
    }

    fn has_failed(&self) -> bool {
        self.database.has_failed()
    }

    /// Updates are applied in order, so this waits for one that matches no lease.
    fn flush(&self) -> BoxFuture<'_, ()> {
        let last =
            Update { key: KeyHash::default(), token: 0, is_mark: false, ttl: Duration::ZERO };
        let both = async { tokio::join!(self.updates.request(last), self.binding_states.flush()) };
        Box::pin(async { _ = timeout(FLUSH_TIMEOUT, both).await })
    }
}

/// Creates leases. If the caller has stopped waiting for one, dropping it releases the key.
#[derive(Clone)]
struct Granter {
    database: Arc<Database>,
    held: Arc<HeldLeases>,
    updates: Batcher<Update, CommitResult>,
}

impl Granter {
    async fn lease(self, keys: Vec<Key>) -> Result<Vec<LeaseResult>> {
        let hashes: Vec<KeyHash> = keys.iter().map(hash).collect();
        let tokens: Vec<i64> = keys.iter().map(|_| rand::random()).collect();
        let (slices, seconds) =
            (Vec::from_iter(hashes.iter().map(|it| &it[..])), LEASE_TTL.as_secs_f64());
        let parameters = [
            (&slices as _, Type::BYTEA_ARRAY),
            (&tokens as _, Type::INT8_ARRAY),
            (&seconds as _, Type::FLOAT8),
        ];

        let mut is_granted = HashMap::<i64, bool>::with_capacity(keys.len());
        for row in self.database.query_prepared(LEASE, &parameters).await? {
            let token = self.database.get(&row, "token")?;
            is_granted.insert(token, self.database.get(&row, "is_granted")?);
        }

        let requests = keys.into_iter().zip(&hashes).zip(&tokens);
        let results = requests.map(|((key, hash), token)| match is_granted.get(token) {
            Some(true) => LeaseResult::Granted(self.grant(key, *hash, *token)),
            Some(false) => LeaseResult::Handled,
            None => LeaseResult::Busy,
        });
        Ok(results.collect())
    }

    fn grant(&self, key: Key, hash: KeyHash, token: i64) -> KeyLease {
        self.held.lock().insert(token, HeldLease { key: hash, since: Instant::now() });

        let (held, updates) = (self.held.clone(), self.updates.clone());
        KeyLease::new(key, token, move || {
            // If the release fails, the lease expires.
            if held.lock().remove(&token).is_some() {
                updates.try_send(Update { key: hash, token, is_mark: false, ttl: Duration::ZERO });
            }
        })
    }
}

async fn update(database: Arc<Database>, updates: Vec<Update>) -> Result<Vec<CommitResult>> {
    // A statement can change each row only once. It gets the first update that ends a lease, or
    // else a renewal.
    let (endings, renewals): (Vec<_>, Vec<_>) = updates.iter().partition(|it| it.ends_lease());
    let mut seen = HashSet::with_capacity(updates.len());
    let mut first: Vec<_> =
        endings.into_iter().chain(renewals).filter(|update| seen.insert(update.token)).collect();
    first.sort_unstable_by_key(|update| update.key);

    let keys = Vec::from_iter(first.iter().map(|update| &update.key[..]));
    let tokens = Vec::from_iter(first.iter().map(|update| update.token));
    let are_marks = Vec::from_iter(first.iter().map(|update| update.is_mark));
    let seconds = Vec::from_iter(first.iter().map(|update| update.ttl.min(MAX_TTL).as_secs_f64()));
    let parameters = [
        (&keys as _, Type::BYTEA_ARRAY),
        (&tokens as _, Type::INT8_ARRAY),
        (&are_marks as _, Type::BOOL_ARRAY),
        (&seconds as _, Type::FLOAT8_ARRAY),
    ];

    let rows = database.query_prepared(UPDATE, &parameters).await?;
    let changed = rows.iter().map(|row| database.get(row, "token"));
    let mut changed = changed.collect::<Result<HashSet<i64>>>()?;
    let to_result = |update: &Update| {
        let token = &update.token;
        let was_held =
            if update.ends_lease() { changed.remove(token) } else { changed.contains(token) };
        if was_held { CommitResult::Stored } else { CommitResult::LeaseLost }
    };
    Ok(updates.iter().map(to_result).collect())
}

/// Renews the leases of long calls, until the store is dropped. A failure needs no handling: the
/// next round tries again, and a commit notices if its lease has expired.
async fn renew(database: Arc<Database>, held: Weak<HeldLeases>) {
    loop {
        sleep(RENEW_INTERVAL).await;
        let Some(held) = held.upgrade() else { return };

        let mut renewals = Vec::new();
        for (&token, lease) in held.lock().iter() {
            if lease.since.elapsed() > RENEW_INTERVAL {
                renewals.push(Update::renewal(lease.key, token));
            }
        }
        if !renewals.is_empty() {
            let _ = update(database.clone(), renewals).await;
        }
    }
}

/// Part of the schema: changing it forgets all marks.
pub(crate) fn hash(key: &Key) -> KeyHash {
    let kind = match key.kind {
        KeyKind::Deduplication => "d",
        KeyKind::Suspect => "s",
        KeyKind::Destination => "j",
    };
    // A scope consists of configured names, so it never contains a zero byte.
    let digest = Sha256::new().chain_update(kind).chain_update(&*key.scope).chain_update([0]);
    digest.chain_update(&key.name).finalize().first_chunk().copied().unwrap_or_default()
}

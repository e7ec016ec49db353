//! Writes, finds and removes the marks in a handler's database. A mark's row commits together with
//! the handler's own changes. It has the message's deduplication key, a hash of its id, and the
//! outgoing messages that the call published. Its *scope* is `tenant/subscription/handler`.
//!
//! A key has one row, and a duplicate waits for that row's lock. After its `ttl`, a mark expires.
//! The host then still skips a redelivery of the message that wrote the mark, but no longer skips
//! other messages with the same key. Such a message takes over the key's row, and the expired mark
//! moves to a separate row, which is found by the key and the old message's id. A moved mark never
//! outlives the key's row. So if a key has no row, there is no need to look for a moved mark.
//!
//! The prepared statements schema-qualify every name, because the server resolves their names again
//! when the handler changes its `search_path`.

use std::collections::HashSet;
use std::error::Error;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::types::{ArrayDimension, array_to_sql};
use pumphouse_contract::ports::{Mark, StoredMark};
use pumphouse_contract::store::IdHash;
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::types::Type;

use crate::address::ANSWER_TIMEOUT;
use crate::connection::DatabaseConnection;
use crate::find_table;
use crate::marks_table::{EXPIRY, MAX_MESSAGES_BYTES, MarkStatements};
use crate::pool::{Pool, PooledConnection};
use crate::reply::{Reply, WireError};
use crate::wire::MAX_REPLY_BYTES;

const MAX_PLAIN_KEY_BYTES: usize = 200;
const HASH_PREFIX: &str = "sha256:";
const MAX_TTL: Duration = Duration::from_hours(100 * 365 * 24);

const HAS_KEY: &str = "scope OPERATOR(pg_catalog.=) $1::pg_catalog.text
    AND key OPERATOR(pg_catalog.=) $2::pg_catalog.text";

/// How long an expired mark is kept. However short the `ttl` is, a message that returns after a
/// crash must still find its mark, which may have outgoing messages that weren't sent yet.
const KEPT_AFTER_EXPIRY: Duration = Duration::from_hours(1);
const MAX_PURGE_DELAY: Duration = Duration::from_mins(5);
const MIN_PURGE_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of marks that one statement removes, so that it finishes quickly.
const MAX_PURGED_ROWS: u64 = 1_000;
/// A subscription also removes the marks of other subscriptions, once those marks have been expired
/// for this long. A subscription that seems abandoned may just be paused, and its messages may
/// still return. So we wait for as long as SQS or Pub/Sub can keep a message.
const ABANDONED_AFTER: Duration = Duration::from_hours(31 * 24);

/// A mark in the form in which the table stores it.
pub(crate) struct MarkRow {
    scope: Arc<str>,
    key: String,
    id: IdHash,
    ttl: Duration,
    created_at: Instant,
}

impl MarkRow {
    pub(crate) fn new(Mark { scope, key, id, ttl }: Mark) -> Self {
        // Long or unusual keys are stored as a hash, because index keys have a size limit, and
        // `text` can't contain zero bytes.
        let is_plain = key.len() <= MAX_PLAIN_KEY_BYTES
            && key.bytes().all(|byte| byte.is_ascii_graphic())
            && !key.starts_with(HASH_PREFIX);
        Self {
            scope,
            key: if is_plain { key } else { hash(&key) },
            id,
            ttl,
            created_at: Instant::now(),
        }
    }

    /// Whether the commit should restart the mark's `ttl`, which began before the handler's call.
    /// That is the case if more than 1% of the `ttl` has passed. Doing that for every call would
    /// cost a statement and an entry in the index.
    pub(crate) fn needs_renewal(&self) -> bool {
        self.created_at.elapsed() > self.ttl / 100
    }

    /// The key of the row to which an expired mark moves when another message takes over its key.
    /// It can't collide with an ordinary key, because those contain no space.
    fn replaced_key(&self, id: IdHash) -> String {
        format!("{} {}", self.key, id.0)
    }
}

fn hash(key: &str) -> String {
    format!("{HASH_PREFIX}{}", hex::encode(Sha256::digest(key)))
}

/// The binary form of an `interval`: microseconds, then no days and no months.
fn to_interval(duration: Duration) -> [u8; 16] {
    (duration.min(MAX_TTL).as_micros() << 64).to_be_bytes()
}

impl MarkStatements {
    /// Inserts the mark, and returns `None` if the handler should be called. If an existing mark
    /// shows that this message or a duplicate was handled, returns that mark and delays its
    /// removal.
    pub(crate) async fn insert(
        &self,
        connection: &mut DatabaseConnection,
        mark: &MarkRow,
    ) -> Result<Option<StoredMark>, WireError> {
        let [insert, _] = self.all();
        let (ttl, id) = (to_interval(mark.ttl), mark.id.0.to_be_bytes());
        connection.execute(insert, &[mark.scope.as_bytes(), mark.key.as_bytes(), &ttl, &id]);

        let reply = connection.run(MAX_MESSAGES_BYTES + MAX_REPLY_BYTES).await;
        let reply = reply.map_err(|error| self.table.advise(error))?;
        let (is_new, is_expired) = (reply.value(2) == [1], reply.value(3) == [1]);
        if is_new {
            return Ok(None);
        }

        let found = to_stored(&reply);
        if found.id == mark.id {
            return Ok(Some(found));
        }
        if let Some(own) = Box::pin(self.find_replaced(connection, mark)).await? {
            return Ok(Some(own));
        }
        if !is_expired {
            return Ok(Some(found));
        }
        Box::pin(self.replace(connection, found.id, mark)).await.map(|()| None)
    }

    /// Returns this message's own mark, if that has moved to a separate row, and delays its
    /// removal.
    async fn find_replaced(
        &self,
        connection: &mut DatabaseConnection,
        mark: &MarkRow,
    ) -> Result<Option<StoredMark>, WireError> {
        let table = &self.table.name;
        let text = format!(
            "UPDATE {table} SET kept_until = GREATEST(kept_until, {EXPIRY}) WHERE {HAS_KEY}
             RETURNING id_hash, pg_catalog.substr(messages, 1, {MAX_MESSAGES_BYTES})"
        );

        let (key, ttl) = (mark.replaced_key(mark.id), to_interval(mark.ttl));
        connection.wire().execute_once(&text, &[mark.scope.as_bytes(), key.as_bytes(), &ttl]);
        let reply = connection.run(MAX_MESSAGES_BYTES + MAX_REPLY_BYTES).await?;
        Ok((!reply.rows.is_empty()).then(|| to_stored(&reply)))
    }

    /// Moves the expired mark of the message `old` to a separate row, and gives its row to `mark`.
    async fn replace(
        &self,
        connection: &mut DatabaseConnection,
        old: IdHash,
        mark: &MarkRow,
    ) -> Result<(), WireError> {
        let table = &self.table.name;
        let text = format!(
            "WITH replaced AS (
                INSERT INTO {table} (scope, key, expires_at, kept_until, id_hash, messages)
                SELECT scope, $5::pg_catalog.text, expires_at, kept_until, id_hash, messages
                FROM {table} WHERE {HAS_KEY} ON CONFLICT (scope, key) DO NOTHING
            )
            UPDATE {table} SET expires_at = {EXPIRY}, id_hash = $4, messages = '' WHERE {HAS_KEY}"
        );

        let (ttl, id) = (to_interval(mark.ttl), mark.id.0.to_be_bytes());
        let old_key = mark.replaced_key(old);
        let values = [mark.scope.as_bytes(), mark.key.as_bytes(), &ttl, &id, old_key.as_bytes()];
        connection.wire().execute_once(&text, &values);
        connection.run(MAX_REPLY_BYTES).await.map(drop)
    }

    /// Inserts the marks whose keys have no row, and returns for each mark whether it was inserted.
    /// All marks must have the same scope and `ttl`.
    pub(crate) async fn insert_new(
        &self,
        connection: &mut DatabaseConnection,
        marks: &[MarkRow],
    ) -> Result<Vec<bool>, WireError> {
        let Some(first) = marks.first() else { return Ok(Vec::new()) };
        // All hosts lock the keys in the same order, so that two batches can't deadlock.
        let mut sorted = Vec::from_iter(marks);
        sorted.sort_unstable_by_key(|mark| &mark.key);
        let keys = to_array(Type::TEXT.oid(), sorted.iter().map(|mark| mark.key.as_bytes()))?;
        let ids = to_array(Type::INT8.oid(), sorted.iter().map(|mark| mark.id.0.to_be_bytes()))?;

        let table = &self.table.name;
        let text = format!(
            "INSERT INTO {table} (scope, key, expires_at, id_hash)
             SELECT $1::pg_catalog.text, new.key, {EXPIRY}, new.id_hash
             FROM ROWS FROM (pg_catalog.unnest($2::pg_catalog.text[]),
                pg_catalog.unnest($4::pg_catalog.int8[])) AS new (key, id_hash)
             ON CONFLICT (scope, key) DO NOTHING RETURNING key"
        );
        let ttl = to_interval(first.ttl);
        connection.wire().execute_once(&text, &[first.scope.as_bytes(), &keys, &ttl, &ids]);

        let reply = connection.run(MAX_REPLY_BYTES).await;
        let reply = reply.map_err(|error| self.table.advise(error))?;
        let mut inserted = HashSet::<&[u8]>::from_iter(reply.column(0));
        Ok(marks.iter().map(|mark| inserted.remove(mark.key.as_bytes())).collect())
    }

    /// Stores the encoded outgoing messages in the mark that they are paired with, and commits.
    pub(crate) async fn commit(
        &self,
        connection: &mut DatabaseConnection,
        marks: &[(&MarkRow, &[u8])],
    ) -> Result<Reply, WireError> {
        let [_, store] = self.all();
        let store_all = |connection: &mut DatabaseConnection| {
            for (mark, messages) in marks {
                let (ttl, id) = (to_interval(mark.ttl), mark.id.0.to_be_bytes());
                let renews = [u8::from(mark.needs_renewal())];
                let (scope, key) = (mark.scope.as_bytes(), mark.key.as_bytes());
                connection.execute(store, &[scope, key, &ttl, &id, messages, &renews]);
            }
        };
        connection.commit_after(store_all).await
    }
}

/// Encodes an array in PostgreSQL's binary format. The elements must already be in that format.
fn to_array(
    element_type: u32,
    elements: impl ExactSizeIterator<Item = impl AsRef<[u8]>>,
) -> io::Result<BytesMut> {
    let len = i32::try_from(elements.len()).map_err(io::Error::other)?;
    let mut array = BytesMut::new();
    let dimension = ArrayDimension { len, lower_bound: 1 };
    array_to_sql([dimension], element_type, elements, write_element, &mut array)
        .map_err(io::Error::other)?;
    Ok(array)
}

#[expect(clippy::unnecessary_wraps, reason = "`array_to_sql` needs a result")]
fn write_element(
    element: impl AsRef<[u8]>,
    array: &mut BytesMut,
) -> Result<IsNull, Box<dyn Error + Send + Sync>> {
    array.extend_from_slice(element.as_ref());
    Ok(IsNull::No)
}

/// Reads a row that starts with `id_hash` and `messages`.
fn to_stored(reply: &Reply) -> StoredMark {
    let id = IdHash(i64::from_be_bytes(reply.value(0).try_into().unwrap_or_default()));
    StoredMark { id, messages: Bytes::copy_from_slice(reply.value(1)) }
}

/// Sets a time limit for a request that uses the table of marks while no call's deadline applies. A
/// handler that owns the table could make the request run forever, for example with a trigger.
/// After a timeout, drop the connection to end the request on the server.
pub(crate) async fn with_timeout<T>(
    deadline: Duration,
    request: impl Future<Output = Result<T, WireError>>,
) -> Result<T, WireError> {
    let limit = deadline.max(ANSWER_TIMEOUT);
    timeout(limit, request).await.unwrap_or(Err(WireError::MarksTimeout(limit)))
}

/// Finds or creates the table and prepares its statements, once for each connection.
pub(crate) async fn prepare(
    connection: &mut PooledConnection,
) -> Result<Arc<MarkStatements>, WireError> {
    if let Some(statements) = &connection.marks {
        return Ok(statements.clone());
    }

    let table = Box::pin(find_table::find_or_create(connection)).await?;
    let statements = Arc::new(MarkStatements::new(table));
    for (name, text) in statements.all() {
        connection.wire().prepare(name, text, &[]);
    }
    connection.run(MAX_REPLY_BYTES).await.map_err(|error| statements.table.advise(error))?;
    connection.marks = Some(statements.clone());
    Ok(statements)
}

/// Schedules the removal of old marks. Call it after a commit. A while later, a task removes the
/// subscription's marks that had been expired for [`KEPT_AFTER_EXPIRY`] at the time of that commit.
///
/// A commit triggers this, rather than a timer, so that marks stay while their subscription is
/// paused or waits out an outage. The task starts with a delay for a similar reason. After the
/// subscription resumes, the broker needs time to redeliver the messages whose marks still contain
/// unsent outgoing messages.
///
/// A subscription that was renamed or removed never commits again, so the task also looks for one
/// other subscription whose marks expired long ago, and removes those.
pub(crate) fn schedule_purge(pool: &Arc<Pool>, mark: &MarkRow) {
    if !pool.scheduled_purges.lock().insert(mark.scope.clone()) {
        return;
    }

    let (pool, scope, committed_at) = (Arc::downgrade(pool), mark.scope.clone(), Instant::now());
    let delay = mark.ttl.clamp(MIN_PURGE_DELAY, MAX_PURGE_DELAY);
    tokio::spawn(async move {
        sleep(delay).await;
        purge(&pool, &scope, || committed_at.elapsed() + KEPT_AFTER_EXPIRY).await;
        if let Some(abandoned) = find_abandoned(&pool, &scope).await {
            purge(&pool, &abandoned, || ABANDONED_AFTER).await;
        }

        if let Some(pool) = pool.upgrade() {
            pool.scheduled_purges.lock().remove(&scope);
        }
    });
}

/// Removes the marks that expired more than `min_age` ago. It deletes them in steps, and waits for
/// a connection again before each step, so that calls can run in between.
async fn purge(pool: &Weak<Pool>, scope: &str, min_age: impl Fn() -> Duration) {
    while let Some(mut pooled) = acquire(pool).await {
        let deadline = pooled.pool.grant.deadline;
        let deleted = with_timeout(deadline, delete(&mut pooled, scope, &min_age)).await;
        if log_failure(&pooled.pool, deleted) != Some(MAX_PURGED_ROWS) {
            return;
        }
    }
}

/// Returns a scope of the same tenant with marks that expired more than `ABANDONED_AFTER` ago.
async fn find_abandoned(pool: &Weak<Pool>, scope: &str) -> Option<String> {
    let mut pooled = acquire(pool).await?;
    let found =
        with_timeout(pooled.pool.grant.deadline, select_abandoned(&mut pooled, scope)).await;
    let reply = log_failure(&pooled.pool, found)?;
    (!reply.rows.is_empty()).then(|| reply.text(0))
}

async fn acquire(pool: &Weak<Pool>) -> Option<PooledConnection> {
    pool.upgrade()?.acquire().await.ok()
}

fn log_failure<T>(pool: &Pool, result: Result<T, WireError>) -> Option<T> {
    let handler = &pool.grant.handler;
    result.inspect_err(|error| tracing::warn!(%handler, %error, "old marks not removed")).ok()
}

/// Runs the query for `find_abandoned`. Its recursion jumps from scope to scope in the index,
/// instead of reading all marks.
async fn select_abandoned(
    connection: &mut PooledConnection,
    scope: &str,
) -> Result<Reply, WireError> {
    let statements = prepare(connection).await?;
    let text = format!(
        "WITH RECURSIVE scopes (name) AS (
            SELECT min(scope) FROM {table}
            UNION ALL
            SELECT (SELECT min(scope) FROM {table} WHERE scope > name) FROM scopes
            WHERE name IS NOT NULL
        )
        SELECT name FROM scopes WHERE split_part(name, '/', 1) = split_part($2::text, '/', 1)
            AND (SELECT min(expires_at) FROM {table} WHERE scope = name) < now() - $1::interval
        LIMIT 1",
        table = statements.table.name
    );

    connection.wire().execute_in_catalog(&text, &[&to_interval(ABANDONED_AFTER), scope.as_bytes()]);
    connection.run(MAX_REPLY_BYTES).await
}

async fn delete(
    connection: &mut PooledConnection,
    scope: &str,
    min_age: impl Fn() -> Duration,
) -> Result<u64, WireError> {
    let statements = prepare(connection).await?;
    let text = format!(
        "DELETE FROM {table} WHERE (scope, key) IN (
            SELECT scope, key FROM {table}
            WHERE scope OPERATOR(pg_catalog.=) $2::pg_catalog.text
                AND expires_at OPERATOR(pg_catalog.<) {cutoff}
                AND (kept_until IS NULL OR kept_until OPERATOR(pg_catalog.<) {cutoff})
            ORDER BY expires_at LIMIT {MAX_PURGED_ROWS} FOR UPDATE SKIP LOCKED
        )",
        table = statements.table.name,
        cutoff = "(pg_catalog.now() OPERATOR(pg_catalog.-) $1::pg_catalog.interval)"
    );

    connection.wire().execute_once("BEGIN ISOLATION LEVEL READ COMMITTED", &[]);
    let age = to_interval(min_age());
    connection.wire().execute_once(&text, &[&age, scope.as_bytes()]);
    let deleted = connection.run(MAX_REPLY_BYTES).await?.row_count();
    connection.commit().await?;
    Ok(deleted)
}

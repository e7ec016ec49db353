//! The table `pumphouse_marks` in the handler's database.
//!
//! The prepared statements schema-qualify every name, because the server resolves their names again
//! when the handler changes its `search_path`.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::Mark;
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};

use super::connection::{Connection, HostStatement};
use super::pool::{Pool, PooledConnection};
use super::reply::Reply;
use super::wire::{MAX_REPLY_BYTES, WireError};

/// Leaves room for the encoding of a call's 10 MiB of messages.
pub(super) const MAX_MESSAGES_BYTES: usize = 32 << 20;
const MAX_PLAIN_KEY_BYTES: usize = 200;
const HASH_PREFIX: &str = "sha256:";
const MAX_TTL: Duration = Duration::from_hours(100 * 365 * 24);

const MAX_PURGE_DELAY: Duration = Duration::from_mins(5);
const MIN_PURGE_DELAY: Duration = Duration::from_secs(1);
/// Keeps each statement short.
const MAX_PURGED_ROWS: u64 = 1_000;
/// How long after their expiry another subscription may remove marks. Their own may only be paused,
/// so this is the longest that SQS or Pub/Sub keeps a message.
const ABANDONED_AFTER: Duration = Duration::from_hours(31 * 24);

const INSUFFICIENT_PRIVILEGE: &str = "42501";
const DUPLICATE_TABLE: &str = "42P07";

const SESSION: &str = "
    SELECT pg_catalog.current_schemas(false),
        pg_catalog.quote_ident(COALESCE(pg_catalog.current_schema(), 'public')),
        pg_catalog.quote_ident(current_user)";
/// Ignores a table that another handler may own: its triggers would run with this role.
const FIND: &str = "
    SELECT quote_ident(nspname) FROM pg_class
    JOIN pg_namespace ON pg_namespace.oid = relnamespace JOIN pg_roles ON pg_roles.oid = relowner
    WHERE relname = 'pumphouse_marks' AND nspname = ANY ($1::name[])
        AND (rolsuper OR rolcreaterole OR pg_has_role(session_user, relowner, 'MEMBER'))
    ORDER BY array_position($1::name[], nspname) LIMIT 1";

/// A mark as the table has it.
pub(super) struct MarkRow {
    scope: Arc<str>,
    key: String,
    ttl: Duration,
}

impl MarkRow {
    pub(super) fn new(Mark { scope, key, ttl }: Mark) -> Self {
        // Index keys have a size limit, and `text` can't contain zero bytes.
        let is_plain = key.len() <= MAX_PLAIN_KEY_BYTES
            && key.bytes().all(|byte| byte.is_ascii_graphic())
            && !key.starts_with(HASH_PREFIX);
        Self { scope, key: if is_plain { key } else { hash(&key) }, ttl }
    }
}

fn hash(key: &str) -> String {
    format!("{HASH_PREFIX}{}", hex::encode(Sha256::digest(key)))
}

/// The binary form of an `interval`: microseconds, then no days and no months.
fn to_interval(duration: Duration) -> [u8; 16] {
    (duration.min(MAX_TTL).as_micros() << 64).to_be_bytes()
}

/// The statements for the table that a connection has found.
pub(super) struct MarkStatements {
    table: String,
    role: String,
    insert: String,
    store: String,
}

impl MarkStatements {
    fn new(schema: &str, role: &str) -> Self {
        let table = format!("{schema}.pumphouse_marks");
        let expiry = "pg_catalog.clock_timestamp() OPERATOR(pg_catalog.+) $3::pg_catalog.interval";
        let insert = format!(
            "INSERT INTO {table} AS mark (scope, key, expires_at) VALUES ($1, $2, {expiry})
             ON CONFLICT (scope, key) DO UPDATE
             SET was_repeated = true, expires_at = GREATEST(mark.expires_at, {expiry})
             RETURNING was_repeated, pg_catalog.substr(messages, 1, {MAX_MESSAGES_BYTES})"
        );
        // An `UPDATE` would search the index, which makes serializable transactions conflict.
        let store = format!(
            "INSERT INTO {table} (scope, key, expires_at, messages) VALUES ($1, $2, {expiry}, $4)
             ON CONFLICT (scope, key) DO UPDATE SET messages = excluded.messages"
        );
        Self { table, role: role.to_owned(), insert, store }
    }

    pub(super) fn all(&self) -> [HostStatement<'_>; 2] {
        [("pumphouse_insert_mark", &self.insert), ("pumphouse_store_messages", &self.store)]
    }

    /// Inserts the mark. If it exists, extends its life and returns its messages.
    pub(super) async fn insert(
        &self,
        connection: &mut Connection,
        mark: &MarkRow,
    ) -> Result<Option<Bytes>, WireError> {
        let [insert, _] = self.all();
        let ttl = to_interval(mark.ttl);
        connection.execute(insert, &[mark.scope.as_bytes(), mark.key.as_bytes(), &ttl]);

        let reply = connection.run(MAX_MESSAGES_BYTES + MAX_REPLY_BYTES).await;
        let reply = reply.map_err(|it| advise(it, INSUFFICIENT_PRIVILEGE, || self.grant()))?;
        Ok((reply.value(0) == [1]).then(|| Bytes::copy_from_slice(reply.value(1))))
    }

    /// Stores the messages in the mark, and commits.
    pub(super) async fn commit(
        &self,
        connection: &mut Connection,
        mark: &MarkRow,
        messages: &[u8],
    ) -> Result<Reply, WireError> {
        let [_, store] = self.all();
        let ttl = to_interval(mark.ttl);
        let values = [mark.scope.as_bytes(), mark.key.as_bytes(), &ttl, messages];
        connection.commit(Some((store, &values))).await
    }

    fn definition(&self) -> [String; 2] {
        let table = format!(
            "CREATE TABLE {} (scope text COLLATE \"C\", key text COLLATE \"C\", \
             expires_at timestamptz NOT NULL, was_repeated boolean NOT NULL DEFAULT false, \
             messages bytea NOT NULL DEFAULT '', PRIMARY KEY (scope, key))",
            self.table
        );
        [table, format!("CREATE INDEX ON {} (scope, expires_at)", self.table)]
    }

    fn grant(&self) -> String {
        format!("GRANT SELECT, INSERT, UPDATE, DELETE ON {} TO {}", self.table, self.role)
    }
}

/// If the error has this code, appends the SQL that fixes the problem.
fn advise(mut error: WireError, code: &str, sql: impl FnOnce() -> String) -> WireError {
    if let WireError::Refused(refusal) = &mut error
        && refusal.error.code == code
    {
        let message = &mut refusal.error.message;
        *message = format!("{message}; for `deduplicate`, let an administrator run `{}`", sql());
    }
    error
}

/// Finds or creates the table and prepares its statements, once for each connection.
pub(super) async fn prepare(connection: &mut Connection) -> Result<Arc<MarkStatements>, WireError> {
    if let Some(statements) = &connection.marks {
        return Ok(statements.clone());
    }

    let statements = Arc::new(Box::pin(find_or_create(connection)).await?);
    for (name, text) in statements.all() {
        connection.wire().prepare(name, text, &[]);
    }
    connection.run(MAX_REPLY_BYTES).await?;
    connection.marks = Some(statements.clone());
    Ok(statements)
}

async fn find_or_create(connection: &mut Connection) -> Result<MarkStatements, WireError> {
    connection.wire().execute_once(SESSION, &[]);
    let session = connection.run(MAX_REPLY_BYTES).await?;
    let (search_path, role) = (session.value(0), session.text(2));
    if let Some(schema) = find(connection, search_path).await? {
        return Ok(MarkStatements::new(&schema, &role));
    }

    let statements = MarkStatements::new(&session.text(1), &role);
    for text in statements.definition() {
        connection.wire().execute_once(&text, &[]);
    }
    let error = match connection.run(MAX_REPLY_BYTES).await {
        Ok(_) => return Ok(statements),
        Err(error @ WireError::Refused(_)) => error,
        Err(error) => return Err(error),
    };

    // Another connection may have created it in the meantime.
    if let Some(schema) = find(connection, search_path).await? {
        return Ok(MarkStatements::new(&schema, &role));
    }
    let create = || format!("{}; {}", statements.definition().join("; "), statements.grant());
    let error = advise(error, INSUFFICIENT_PRIVILEGE, create);
    Err(advise(error, DUPLICATE_TABLE, || format!("CREATE SCHEMA AUTHORIZATION {role}")))
}

/// Returns the schema that has the table.
async fn find(connection: &mut Connection, path: &[u8]) -> Result<Option<String>, WireError> {
    connection.wire().execute_in_catalog(FIND, &[path]);
    let reply = connection.run(MAX_REPLY_BYTES).await?;
    Ok((!reply.rows.is_empty()).then(|| reply.text(0)))
}

/// Called after a commit. A while later, removes the marks of the same subscription that had expired
/// before that commit.
///
/// A subscription commits nothing while it is paused or waits for an outage, so its marks stay.
/// Afterwards, the delay lets the broker deliver the messages whose marks still have something to
/// publish.
///
/// A subscription that was renamed or removed never commits again, so this also removes the marks of
/// one other subscription that expired long ago.
pub(super) fn schedule_purge(pool: &Arc<Pool>, mark: &MarkRow) {
    if !pool.scheduled_purges.lock().insert(mark.scope.clone()) {
        return;
    }

    let (pool, scope, committed_at) = (Arc::downgrade(pool), mark.scope.clone(), Instant::now());
    let delay = mark.ttl.clamp(MIN_PURGE_DELAY, MAX_PURGE_DELAY);
    tokio::spawn(async move {
        sleep(delay).await;
        purge(&pool, &scope, || committed_at.elapsed()).await;
        if let Some(abandoned) = find_abandoned(&pool, &scope).await {
            purge(&pool, &abandoned, || ABANDONED_AFTER).await;
        }

        if let Some(pool) = pool.upgrade() {
            pool.scheduled_purges.lock().remove(&scope);
        }
    });
}

/// Removes the marks that expired more than `min_age` ago. Each step queues for a connection like a
/// call.
async fn purge(pool: &Weak<Pool>, scope: &str, min_age: impl Fn() -> Duration) {
    while let Some(mut pooled) = acquire(pool).await {
        let deleted = delete(&mut pooled, scope, &min_age).await;
        if log_failure(&pooled.pool, deleted) != Some(MAX_PURGED_ROWS) {
            return;
        }
    }
}

/// Returns a scope of the same tenant that has abandoned marks.
async fn find_abandoned(pool: &Weak<Pool>, scope: &str) -> Option<String> {
    let mut pooled = acquire(pool).await?;
    let found = select_abandoned(&mut pooled, scope).await;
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

/// The recursion jumps from scope to scope in the index, instead of reading all marks.
async fn select_abandoned(connection: &mut Connection, scope: &str) -> Result<Reply, WireError> {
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
        table = statements.table
    );

    connection.wire().execute_in_catalog(&text, &[&to_interval(ABANDONED_AFTER), scope.as_bytes()]);
    connection.run(MAX_REPLY_BYTES).await
}

async fn delete(
    connection: &mut Connection,
    scope: &str,
    min_age: impl Fn() -> Duration,
) -> Result<u64, WireError> {
    let statements = prepare(connection).await?;
    let text = format!(
        "DELETE FROM {table} WHERE (scope, key) IN (
            SELECT scope, key FROM {table}
            WHERE scope OPERATOR(pg_catalog.=) $2::pg_catalog.text AND expires_at OPERATOR(pg_catalog.<)
                (pg_catalog.now() OPERATOR(pg_catalog.-) $1::pg_catalog.interval)
            ORDER BY expires_at LIMIT {MAX_PURGED_ROWS} FOR UPDATE SKIP LOCKED
        )",
        table = statements.table
    );

    connection.wire().execute_once("BEGIN ISOLATION LEVEL READ COMMITTED", &[]);
    let age = to_interval(min_age());
    connection.wire().execute_once(&text, &[&age, scope.as_bytes()]);
    let deleted = connection.run(MAX_REPLY_BYTES).await?.row_count();
    connection.commit(None).await?;
    Ok(deleted)
}

//! Reads and writes the tables of `state.db`, and handles its errors. Everything here blocks.
//!
//! A mark lasts until the time `until`. `keys/mod.rs` lists the other data. Requests come from one
//! thread, in batches.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use pumphouse_contract::Timestamp;
use pumphouse_contract::routing::MessageKey;
use pumphouse_contract::store::{IdHash, Key, KeyKind, StoreError};
use rusqlite::types::FromSql;
use rusqlite::{Connection, OptionalExtension, Transaction, TransactionBehavior, ffi, params};

use super::binding_states::{self, SavedState};
use super::database::{ClosedDatabase, DATABASE_FILE, Database};
use crate::error::{StoreOpenError, describe, failure, is_corruption};
use crate::time::to_sql;

/// How many expired rows one transaction removes from each table, if there are that many. A
/// transaction with many writes removes more.
const MIN_PURGED: usize = 64;

/// The length of the key that `Tables::check` stores as a test. It is much longer than a real key.
/// With a short key, the test could pass on a nearly full disk, and the next real writes would fail
/// again.
const PROBE_KEY_BYTES: usize = 64 * 1024;

const SELECT_MARK: &str = "SELECT until FROM marks WHERE scope = ?1 AND key = ?2";

const UPSERT_MARK: &str = "
    INSERT INTO marks (scope, key, until) VALUES (?1, ?2, ?3)
    ON CONFLICT (scope, key) DO UPDATE SET until = max(until, excluded.until)";

const PURGE_MARKS: &str = "
    DELETE FROM marks WHERE (scope, key) IN
        (SELECT scope, key FROM marks WHERE until <= ?1 ORDER BY until LIMIT ?2)";

const DELETE_MARK: &str = "DELETE FROM marks WHERE scope = ?1 AND key = ?2";

const SELECT_FIRST_ID: &str =
    "SELECT id_hash FROM first_ids WHERE scope = ?1 AND key = ?2 AND until > ?3";

const SET_FIRST_ID: &str =
    "INSERT OR REPLACE INTO first_ids (scope, key, id_hash, until) VALUES (?1, ?2, ?3, ?4)";

const PURGE_FIRST_IDS: &str = "
    DELETE FROM first_ids WHERE (scope, key) IN
        (SELECT scope, key FROM first_ids WHERE until <= ?1 ORDER BY until LIMIT ?2)";

/// Counts the calls for a message that a crash has interrupted. Such a record expires after 14
/// days, the longest time that SQS keeps a message.
const UNFINISHED_CALLS: &str = "
    SELECT count FROM unfinished_calls
    WHERE scope = ?1 AND key = ?2 AND last_began >= unixepoch('now', '-14 days')";

const SET_CALLS: &str = "
    INSERT OR REPLACE INTO unfinished_calls (scope, key, count, last_began)
    VALUES (?1, ?2, ?3, unixepoch())";

const DELETE_CALLS: &str = "DELETE FROM unfinished_calls WHERE scope = ?1 AND key = ?2";

/// Unfinished calls are rare, so the table needs no index by time.
const PURGE_CALLS: &str =
    "DELETE FROM unfinished_calls WHERE last_began < unixepoch('now', '-14 days')";

#[derive(Debug)]
pub(crate) enum Write {
    /// The message counts as handled until this time.
    Mark(Key, Timestamp),
    /// The id of the first message with this deduplication key whose handler published something,
    /// and the time at which this record expires.
    FirstId(Key, IdHash, Timestamp),
    UnfinishedCalls(Key, u32),
    BindingState(SavedState),
    /// Removes the binding states of a message.
    Forget(MessageKey),
}

/// The tables in `state.db`. Only one thread uses them.
#[derive(Debug)]
pub(crate) struct Tables {
    path: PathBuf,
    /// `None` after an error. The next request opens the file again.
    database: Option<Database>,
    /// The files that were closed last, if any.
    previous: Option<ClosedDatabase>,
    /// The time that was last passed to `seen`. A purge removes the marks that had expired by then.
    now: Timestamp,
    /// The first error of this batch. All later requests of the batch return it immediately.
    /// Otherwise each of them would wait again if another program has locked the file.
    failure: Option<StoreError>,
}

impl Tables {
    /// Opens or creates the database in `directory`. If the file is locked or damaged,
    /// or the disk is full, a later request opens it.
    pub(crate) fn open(directory: &Path) -> Result<Self, StoreOpenError> {
        // Only the host's user may read a new directory, because keys may reveal something about
        // messages.
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(|source| StoreOpenError::Directory { path: directory.to_owned(), source })?;

        let path = directory.join(DATABASE_FILE);
        let database = match Database::open(&path, None) {
            Ok(database) => Some(database),
            Err(StoreOpenError::Database { source, .. })
                if is_rolled_back(&source) || is_corruption(&source) =>
            {
                let problem = describe(&source);
                tracing::warn!(path = %path.display(), problem, "store not available");
                None
            }
            Err(error) => return Err(error),
        };
        Ok(Self { path, database, previous: None, now: Timestamp(0), failure: None })
    }

    pub(crate) fn temporary() -> Result<Self, StoreOpenError> {
        let path = std::env::temp_dir();
        let database = Database::temporary()
            .map_err(|source| StoreOpenError::Database { path: path.clone(), source })?;
        Ok(Self {
            path,
            database: Some(database),
            previous: None,
            now: Timestamp(0),
            failure: None,
        })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Starts a new batch of requests. Forgets the last error, and closes the database if its file
    /// was replaced.
    pub(crate) fn begin_batch(&mut self) {
        self.failure = None;
        if let Some(database) = self.database.take_if(|database| !database.is_in_place()) {
            self.previous = Some(database.abandon(false));
        }
    }

    /// Whether a request in this batch failed.
    pub(crate) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Whether the message's mark is still valid at `now`.
    pub(crate) fn seen(&mut self, key: &Key, now: Timestamp) -> Result<bool, StoreError> {
        self.now = now;
        let until: Option<i64> =
            self.with_connection(|connection| select(connection, SELECT_MARK, key))?;
        Ok(until.is_some_and(|until| until > to_sql(now)))
    }

    pub(crate) fn first_id(
        &mut self,
        key: &Key,
        now: Timestamp,
    ) -> Result<Option<IdHash>, StoreError> {
        let parameters = params![&*key.scope, key.name, to_sql(now)];
        self.with_connection(|connection| {
            let mut statement = connection.prepare_cached(SELECT_FIRST_ID)?;
            statement.query_row(parameters, |row| row.get(0).map(IdHash)).optional()
        })
    }

    /// The number of calls for the message that began but never ended.
    pub(crate) fn unfinished_calls(&mut self, key: &Key) -> Result<u32, StoreError> {
        let count = self.with_connection(|connection| select(connection, UNFINISHED_CALLS, key))?;
        Ok(count.unwrap_or(0))
    }

    /// Writes all changes in one transaction, or none. The same transaction removes some expired
    /// rows.
    pub(crate) fn write(&mut self, writes: &[Write]) -> Result<(), StoreError> {
        // Remove more rows than this adds, so expired ones can't accumulate.
        let max_purged = writes.len().saturating_mul(2).max(MIN_PURGED);
        let now = self.now;

        self.with_connection(|connection| {
            let transaction =
                connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
            writes.iter().try_for_each(|write| write.apply(&transaction))?;
            purge(&transaction, now, max_purged)?;
            transaction.commit()
        })
    }

    /// Checks that marks can be stored.
    pub(crate) fn check(&mut self) -> Result<(), StoreError> {
        self.with_connection(|connection| {
            let name = "x".repeat(PROBE_KEY_BYTES);
            let key = Key { kind: KeyKind::Deduplication, scope: "".into(), name };
            select::<u32>(connection, UNFINISHED_CALLS, &key)?;
            binding_states::load(connection, &binding_states::unused_key())?;
            // Use two transactions. A single one that adds and removes the same row writes nothing
            // to the disk.
            connection.execute(UPSERT_MARK, params![&*key.scope, key.name, 0])?;
            connection.execute(DELETE_MARK, params![&*key.scope, key.name])?;
            Ok(())
        })
    }

    /// Removes some expired rows. Returns how many.
    pub(crate) fn purge(&mut self) -> Result<usize, StoreError> {
        let now = self.now;
        self.with_connection(|connection| purge(connection, now, MIN_PURGED))
    }

    /// Runs `work` with the database, and opens it first if necessary.
    pub(crate) fn with_connection<T>(
        &mut self,
        work: impl FnOnce(&mut Connection) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }

        let mut database = match self.database.take() {
            Some(database) => database,
            None => {
                let opened = Database::open(&self.path, self.previous.as_mut());
                opened.map_err(|error| self.record_failure(error.cause()))?
            }
        };

        let result = work(&mut database.connection);
        match &result {
            Err(error) if !is_rolled_back(error) && !database.is_temporary() => {
                self.previous = Some(database.abandon(is_corruption(error)));
            }
            _ => self.database = Some(database),
        }

        result.map_err(|error| self.record_failure(describe(&error)))
    }

    fn record_failure(&mut self, text: String) -> StoreError {
        self.failure.insert(failure(&self.path, text)).clone()
    }

    #[cfg(test)]
    fn connection(&self) -> &Connection {
        &self.database.as_ref().unwrap().connection
    }
}

fn select<T: FromSql>(
    connection: &Connection,
    statement: &str,
    key: &Key,
) -> rusqlite::Result<Option<T>> {
    connection
        .prepare_cached(statement)?
        .query_row(params![&*key.scope, key.name], |row| row.get(0))
        .optional()
}

fn purge(connection: &Connection, now: Timestamp, max: usize) -> rusqlite::Result<usize> {
    let max = i64::try_from(max).unwrap_or(i64::MAX);
    let marks = connection.prepare_cached(PURGE_MARKS)?.execute(params![to_sql(now), max])?;
    let ids = connection.prepare_cached(PURGE_FIRST_IDS)?.execute(params![to_sql(now), max])?;
    Ok(marks + ids + binding_states::purge(connection, max)?)
}

impl Write {
    fn apply(&self, transaction: &Transaction<'_>) -> rusqlite::Result<()> {
        match self {
            Self::Mark(key, until) => {
                let parameters = params![&*key.scope, key.name, to_sql(*until)];
                transaction.prepare_cached(UPSERT_MARK)?.execute(parameters)?;
            }
            Self::FirstId(key, id, until) => {
                let parameters = params![&*key.scope, key.name, id.0, to_sql(*until)];
                transaction.prepare_cached(SET_FIRST_ID)?.execute(parameters)?;
            }
            Self::UnfinishedCalls(key, 0) => {
                transaction
                    .prepare_cached(DELETE_CALLS)?
                    .execute(params![&*key.scope, key.name])?;
            }
            Self::UnfinishedCalls(key, calls) => {
                let parameters = params![&*key.scope, key.name, calls];
                transaction.prepare_cached(PURGE_CALLS)?.execute([])?;
                transaction.prepare_cached(SET_CALLS)?.execute(parameters)?;
            }
            Self::BindingState(saved) => binding_states::save(transaction, saved)?,
            Self::Forget(key) => binding_states::forget(transaction, key)?,
        }
        Ok(())
    }
}

/// Whether SQLite undid the request, so that the same connection can be used again. After any other
/// error the file must be opened again. After a failed sync, for example, only a new connection
/// shows what was really saved.
fn is_rolled_back(error: &rusqlite::Error) -> bool {
    use ffi::ErrorCode::{DatabaseBusy, DatabaseLocked, DiskFull};
    matches!(error.sqlite_error_code(), Some(DatabaseBusy | DatabaseLocked | DiskFull))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(n: u64) -> Key {
        let scope = "acme/orders/acme/orders".into();
        Key { kind: KeyKind::Deduplication, scope, name: format!("message-{n}") }
    }

    fn limit_pages(tables: &Tables, pages: i64) {
        let connection = tables.connection();
        connection.pragma_update_and_check(None, "max_page_count", pages, |_| Ok(())).unwrap();
    }

    fn pages(tables: &Tables) -> i64 {
        tables.connection().pragma_query_value(None, "page_count", |row| row.get(0)).unwrap()
    }

    fn marks(tables: &Tables) -> i64 {
        let count = "SELECT count(*) FROM marks";
        tables.connection().query_row(count, [], |row| row.get(0)).unwrap()
    }

    fn mark(n: u64, until: u64) -> Write {
        Write::Mark(key(n), Timestamp(until))
    }

    /// A write to a full disk must fail, so that the host doesn't acknowledge a message without a
    /// mark (S-5). The store works again when the disk has space.
    #[test]
    fn s_5_writes_fail_until_a_full_disk_has_space_again() {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = Tables::open(directory.path()).unwrap();
        limit_pages(&tables, pages(&tables));
        let many: Vec<_> = (0..1000).map(|n| mark(n, 10)).collect();
        let error = tables.write(&many).unwrap_err();
        assert!(error.text.contains("full"), "{error}");
        assert!(error.location.ends_with(DATABASE_FILE), "{error}");
        tables.begin_batch();
        assert!(!tables.seen(&key(0), Timestamp(1)).unwrap());
        assert!(tables.check().unwrap_err().text.contains("full"));
        limit_pages(&tables, 1 << 20);
        tables.begin_batch();
        tables.check().unwrap();
        tables.write(&many).unwrap();
        assert!(tables.seen(&key(0), Timestamp(1)).unwrap());
    }

    /// Expired marks are removed, so their lifetime limits the size of the store (S-5). The test
    /// adds ten thousand marks, of which a few hundred are valid at any time.
    #[test]
    fn s_5_commits_remove_expired_marks() {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = Tables::open(directory.path()).unwrap();
        let mut peak = 0;
        for n in 0..10_000 {
            tables.seen(&key(n), Timestamp(n)).unwrap();
            // Write in batches, because a sync for each mark would make the test slow.
            if n % 20 == 19 {
                let batch: Vec<_> = (n - 19..=n).map(|n| mark(n, n + 300)).collect();
                tables.write(&batch).unwrap();
            }
            peak = peak.max(marks(&tables));
        }
        assert!((280..=400).contains(&peak), "{peak}");
    }

    #[test]
    fn expired_marks_are_purged_in_limited_batches() {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = Tables::open(directory.path()).unwrap();
        let many: Vec<_> = (0..100).map(|n| mark(n, 5)).collect();
        tables.write(&many).unwrap();
        assert_eq!(tables.purge().unwrap(), 0);
        tables.seen(&key(0), Timestamp(5)).unwrap();
        assert_eq!(tables.purge().unwrap(), 64);
        assert_eq!(tables.purge().unwrap(), 36);
        assert_eq!(tables.purge().unwrap(), 0);
    }

    #[test]
    fn the_connection_survives_only_a_full_disk_or_a_lock() {
        let error = |code| rusqlite::Error::SqliteFailure(ffi::Error::new(code), None);
        for code in [ffi::SQLITE_FULL, ffi::SQLITE_BUSY, ffi::SQLITE_BUSY_SNAPSHOT] {
            assert!(is_rolled_back(&error(code)), "{code}");
        }
        for code in [ffi::SQLITE_IOERR_FSYNC, ffi::SQLITE_IOERR_WRITE, ffi::SQLITE_CORRUPT] {
            assert!(!is_rolled_back(&error(code)), "{code}");
        }
    }

    #[test]
    fn a_check_leaves_no_mark() {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = Tables::open(directory.path()).unwrap();
        tables.check().unwrap();
        assert_eq!(marks(&tables), 0);
    }

    #[test]
    fn the_latest_possible_expiry_does_not_overflow() {
        let directory = tempfile::tempdir().unwrap();
        let mut tables = Tables::open(directory.path()).unwrap();
        tables.write(&[mark(1, u64::MAX)]).unwrap();
        assert!(tables.seen(&key(1), Timestamp(1 << 60)).unwrap());
    }
}

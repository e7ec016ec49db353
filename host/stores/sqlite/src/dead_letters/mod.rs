//! The index of dead letters, in SQLite. An entry has a copy of its message if there is room.
//!
//! The host records its own rejections, and jobs add what they read from dead-letter queues. Each
//! copy counts towards a share of the space. A tenant has one share for rejections, and another for
//! jobs.

mod query;
mod rows;

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use pumphouse_contract::Message;
use pumphouse_contract::ports::BoxFuture;
use pumphouse_contract::store::{KeyLock, StoreResult};
use pumphouse_disk::Schema;
use pumphouse_store::dead_letters::{
    DeadLetter, Entry, EntryCount, EntryState, Group, Index, MAX_RECORDED_BYTES, Query,
    RedriveFailure, Stored, StoredLetter, job_share, room_in_share, stored_size,
};
use rusqlite::{Connection, OpenFlags, OptionalExtension, Result, params};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use self::rows::{
    erase_unneeded, insert_entry, insert_message, is_up_to_date, read_known, read_stored,
};
pub(crate) use self::rows::{read_entry, read_letter};
use crate::connection::{connect, truncate_log};
use crate::error::{StoreOpenError, describe, failure};
use crate::space::Space;

pub(crate) const FILE: &str = "dead-letters.db";
const MAX_QUEUED_REQUESTS: usize = 64;
/// The limit for all rejected messages that wait in the request queue to be recorded. A single
/// message above this limit is queued only while no other message waits.
const MAX_QUEUED_BYTES: u32 = 32 << 20;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a rejection waits for room in the request queue. After that, it isn't recorded.
const RECORD_TIMEOUT: Duration = Duration::from_millis(200);
const PURGE_INTERVAL: Duration = Duration::from_hours(1);

/// A commit survives a crash of the process, but a power failure may undo it. If the lost commit
/// recorded a redrive, that dead letter may be redriven again. Deleted messages are overwritten,
/// and the file shrinks.
const SETTINGS: &str = "
    PRAGMA page_size = 1024; PRAGMA auto_vacuum = FULL; PRAGMA secure_delete = ON;
    PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 16777216;
    PRAGMA foreign_keys = ON;";

pub(crate) const SCHEMA: Schema = Schema {
    application_id: 0,
    first_version: 6,
    migrations: &[],
    tables: include_str!("schema.sql"),
};

// The numbers of `state` are those of `EntryState`: 0 waiting, 1 resolved, 2 removed, 3 missing.

/// Deletes the entries that the host hasn't seen for 31 days, the longest that a cloud broker keeps
/// a message. Resolved entries stay, so that they aren't redriven again.
const PURGE: &str =
    "DELETE FROM entries WHERE state != 1 AND seen_at < unixepoch('now', '-31 days')";

/// The bytes that one tenant's rejections use, and those of all tenants. It skips the shares of
/// jobs, whose names begin with a slash.
const SELECT_SHARES: &str = "
    SELECT coalesce(sum(iif(tenant = ?, size, 0)), 0), coalesce(sum(size), 0) FROM shares
    WHERE tenant NOT LIKE '/%'";

const SELECT_SHARE: &str = "SELECT coalesce(sum(size), 0) FROM shares WHERE tenant = ?";

/// Deletes some of a tenant's entries. The steps are short, so that new rejections can be recorded
/// between them.
const ERASE_TENANT_STEP: &str = "
    DELETE FROM entries WHERE sequence IN (
        SELECT sequence FROM entries LEFT JOIN messages USING (sequence)
        WHERE instr(handler, ? || '/') = 1 OR tenant = ? LIMIT 2000
    )";

const SELECT_LETTER: &str = "
    SELECT * FROM entries JOIN messages USING (sequence) WHERE id = ?1 OR message_id = ?1
    ORDER BY id != ?1, state LIMIT 1";

const SELECT_SIZE: &str =
    "SELECT coalesce(sum(size), 0) FROM entries JOIN messages USING (sequence) WHERE id = ?";

const SET_STATE: &str = "UPDATE entries SET state = ? WHERE id = ?";

const DELETE_ENTRY: &str = "DELETE FROM entries WHERE id = ?";

const ADD_FAILURE: &str = "
    UPDATE entries SET redrives = min(redrives + 1, 0xffffffff), redrive_error = ?,
        is_committed = is_committed OR ?, is_duplicate = ?
    WHERE id = ?";

type Request = Box<dyn FnOnce(&mut Database) + Send>;

/// Stores the index in `dead-letters.db`. A dedicated thread answers requests in order, and ends
/// when this is dropped.
#[derive(Debug)]
pub struct SqliteIndex {
    requests: mpsc::Sender<Request>,
    /// Limits the queued messages to [`MAX_QUEUED_BYTES`]. Each permit is one byte.
    queue_bytes: Arc<Semaphore>,
    path: PathBuf,
}

impl SqliteIndex {
    /// Uses the index in `directory`, or a temporary one without a directory. The first request
    /// opens the file, and so does the first one after an error.
    ///
    /// # Errors
    /// The thread can't be started.
    pub fn open(directory: Option<&Path>) -> Result<Self, StoreOpenError> {
        Self::with_limit(directory, MAX_RECORDED_BYTES)
    }

    /// Like [`open`](Self::open), with another limit for the recorded messages of all tenants.
    ///
    /// # Errors
    /// The thread can't be started.
    pub fn with_limit(directory: Option<&Path>, max_bytes: i64) -> Result<Self, StoreOpenError> {
        // For an empty path, SQLite creates a temporary database.
        let path = directory.map(|directory| directory.join(FILE)).unwrap_or_default();
        let mut database = Database {
            path: path.clone(),
            connection: None,
            space: Space::new(directory),
            max_bytes,
            purged_at: None,
            warned_not_recorded: HashSet::new(),
        };
        let (requests, mut receiver) = mpsc::channel::<Request>(MAX_QUEUED_REQUESTS);
        let answer_requests = move || {
            while let Some(request) = receiver.blocking_recv() {
                request(&mut database);
            }
        };
        let thread = std::thread::Builder::new().name("pumphouse-index".to_owned());
        let queue_bytes = Arc::new(Semaphore::new(MAX_QUEUED_BYTES as usize));
        match thread.spawn(answer_requests) {
            Ok(_) => Ok(Self { requests, queue_bytes, path }),
            Err(source) => Err(StoreOpenError::Thread { path, source }),
        }
    }

    async fn send<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Database) -> T + Send + 'static,
    ) -> Option<T> {
        let (reply, response) = oneshot::channel();
        self.requests.send(Box::new(|database| _ = reply.send(work(database)))).await.ok()?;
        response.await.ok()
    }

    fn transaction<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        self.request(|database| database.transaction(work))
    }

    fn request<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Database) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        self.answer(self.send(|database| database.with_reserve(work)))
    }

    /// Runs a query that may read all entries. It runs on a separate thread and connection. On the
    /// index's thread, it would delay the recording of rejections.
    fn read<T: Send + 'static>(
        &self,
        query: impl FnOnce(&Connection) -> Result<T> + Send + 'static,
    ) -> StoreResult<'_, T> {
        // A temporary database can't have a second connection.
        if self.path.as_os_str().is_empty() {
            return self.transaction(query);
        }

        let path = self.path.clone();
        let read = move || {
            let mut sql = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
            let transaction = sql.transaction()?;
            query(&transaction)
        };
        Box::pin(async {
            // An empty request on the index's thread creates the file if necessary, and waits until
            // the earlier rejections are recorded.
            self.transaction(|_| Ok(())).await?;
            let result = self.answer(async { spawn_blocking(read).await.ok() }).await;
            if result.is_err() {
                // Make the index's thread reopen the file too, because an operator may delete or
                // repair it after this error.
                _ = self.requests.try_send(Box::new(|database| database.connection = None));
            }
            result
        })
    }

    fn answer<'a, T: Send + 'a>(
        &'a self,
        response: impl Future<Output = Option<Result<T>>> + Send + 'a,
    ) -> StoreResult<'a, T> {
        Box::pin(async {
            let text = match timeout(REQUEST_TIMEOUT, response).await {
                Ok(Some(Ok(value))) => return Ok(value),
                Ok(Some(Err(error))) => describe(&error),
                Ok(None) | Err(_) => "no answer within 30 s".to_owned(),
            };
            Err(failure(&self.path, text))
        })
    }
}

/// Ignores the jobs' locks. A single host's locks don't expire, so a job can't have lost its lock.
impl Index for SqliteIndex {
    fn record(&self, letter: DeadLetter) -> BoxFuture<'_, ()> {
        let bytes =
            stored_size(&letter.message).try_into().unwrap_or(u32::MAX).min(MAX_QUEUED_BYTES);
        let enqueue = async move {
            let permit = self.queue_bytes.clone().acquire_many_owned(bytes).await;
            let request: Request = Box::new(move |database| {
                database.record(&letter);
                drop((letter, permit));
            });
            _ = self.requests.send(request).await;
        };
        Box::pin(async { _ = timeout(RECORD_TIMEOUT, enqueue).await })
    }

    fn add<'a>(
        &'a self,
        _: &'a KeyLock,
        tenant: Option<&'a str>,
        letters: Vec<DeadLetter>,
    ) -> StoreResult<'a, Vec<Entry>> {
        let share = job_share(tenant);
        self.request(move |database| database.add(&share, &letters))
    }

    fn import(&self, letters: Vec<StoredLetter>) -> StoreResult<'_, ()> {
        self.transaction(|sql| {
            for letter in letters {
                let share = letter.share();
                let StoredLetter { entry, message, is_own, .. } = letter;
                erase_unneeded(sql, &entry.id, insert_entry(sql, &entry)?.state)?;
                if let Some(message) = message {
                    insert_message(sql, &DeadLetter { entry, message, is_own }, &share)?;
                }
            }
            Ok(())
        })
    }

    fn stored(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Stored>> {
        self.transaction(move |sql| ids.iter().map(|id| read_stored(sql, id)).collect())
    }

    fn message_sizes(&self, ids: Vec<String>) -> StoreResult<'_, Vec<usize>> {
        self.transaction(move |sql| {
            let mut select = sql.prepare_cached(SELECT_SIZE)?;
            let read_size = |id| select.query_row([id], |row| Ok(row.get::<_, u32>(0)? as usize));
            ids.iter().map(read_size).collect()
        })
    }

    fn page(
        &self,
        destination: Option<String>,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>> {
        self.transaction(move |sql| query::page(sql, destination, after, limit))
    }

    fn list(
        &self,
        query: Query,
        after: Option<String>,
        limit: usize,
    ) -> StoreResult<'_, Vec<Entry>> {
        self.read(move |sql| query::list(sql, &query, after, limit))
    }

    fn list_with_messages(
        &self,
        query: Query,
        after: Option<String>,
    ) -> StoreResult<'_, Vec<(Entry, Option<Message>)>> {
        self.read(move |sql| query::list_with_messages(sql, &query, after))
    }

    fn body_starts(&self, ids: Vec<String>) -> StoreResult<'_, BTreeMap<String, Vec<u8>>> {
        self.read(move |sql| query::body_starts(sql, &ids))
    }

    fn groups(&self, query: Query) -> StoreResult<'_, Vec<Group>> {
        self.read(move |sql| query::groups(sql, &query))
    }

    fn count_matches(&self, query: Query) -> StoreResult<'_, BTreeMap<String, u64>> {
        self.read(move |sql| query::count_matches(sql, &query))
    }

    fn counts(&self) -> StoreResult<'_, Vec<EntryCount>> {
        self.read(|sql| query::counts(sql, None))
    }

    fn counts_of(&self, destinations: Vec<String>) -> StoreResult<'_, Vec<EntryCount>> {
        self.read(move |sql| query::counts(sql, Some(&destinations)))
    }

    fn get_each(&self, ids: Vec<String>) -> StoreResult<'_, Vec<Option<DeadLetter>>> {
        self.transaction(move |sql| {
            let mut select = sql.prepare_cached(SELECT_LETTER)?;
            ids.iter().map(|id| select.query_row([id], read_letter).optional()).collect()
        })
    }

    fn set_state<'a>(
        &'a self,
        _: &'a KeyLock,
        ids: Vec<String>,
        state: EntryState,
    ) -> StoreResult<'a, ()> {
        self.transaction(move |sql| {
            for id in ids {
                sql.prepare_cached(SET_STATE)?.execute(params![state as u8, id])?;
                erase_unneeded(sql, &id, state)?;
            }
            Ok(())
        })
    }

    fn forget<'a>(&'a self, _: &'a KeyLock, ids: Vec<String>) -> StoreResult<'a, ()> {
        self.transaction(move |sql| {
            ids.iter().try_for_each(|id| sql.prepare_cached(DELETE_ENTRY)?.execute([id]).map(drop))
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let mut had_entries = false;
            loop {
                let names = [tenant.clone(), job_share(Some(&tenant))];
                if self.transaction(|sql| sql.execute(ERASE_TENANT_STEP, names)).await? == 0 {
                    return Ok(had_entries);
                }
                had_entries = true;
            }
        })
    }

    fn erase_deleted(&self) -> StoreResult<'_, ()> {
        self.request(|database| match &database.connection {
            Some(connection) => truncate_log(connection),
            None => Ok(()),
        })
    }

    fn add_failure<'a>(
        &'a self,
        _: &'a KeyLock,
        id: String,
        failure: RedriveFailure,
    ) -> StoreResult<'a, ()> {
        let is_committed = matches!(failure, RedriveFailure::Committed(_));
        let is_duplicate = failure == RedriveFailure::Duplicate;
        let fields = (failure.text().to_owned(), is_committed, is_duplicate, id);
        self.transaction(move |sql| sql.prepare_cached(ADD_FAILURE)?.execute(fields).map(drop))
    }

    fn set_leased<'a>(
        &'a self,
        _: &'a KeyLock,
        destination: String,
        is_leased: bool,
    ) -> StoreResult<'a, bool> {
        self.transaction(move |sql| {
            let rows = sql.execute("DELETE FROM leased WHERE destination = ?", [&destination])?;
            if is_leased {
                sql.execute("INSERT INTO leased VALUES (?)", [&destination])?;
            }
            Ok(rows > 0)
        })
    }

    fn flush(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { _ = timeout(Duration::from_secs(1), self.send(|_| ())).await })
    }
}

struct Database {
    path: PathBuf,
    connection: Option<Connection>,
    space: Space,
    max_bytes: i64,
    purged_at: Option<Instant>,
    /// The tenants whose latest message wasn't recorded. The warning isn't repeated for them.
    warned_not_recorded: HashSet<String>,
}

impl Database {
    /// Runs `work`. If the disk is nearly full, first frees the reserve, so that `work` can still
    /// delete entries.
    fn with_reserve<T>(&mut self, work: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let borrowed = self.space.borrow_reserve();
        let result = work(self);
        if let Some(bytes) = borrowed {
            // The file shrinks only when the log is written into it. If that fails, the next
            // request tries again.
            let _ = self.connection.as_ref().map(truncate_log);
            self.space.return_reserve(bytes);
        }
        self.space.fill_reserve();
        result
    }

    /// Runs `work` in a transaction. Closes the file after an error, because an operator may delete
    /// or repair it.
    fn transaction<T>(&mut self, work: impl FnOnce(&Connection) -> Result<T>) -> Result<T> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => open_file(&self.path)?,
        };
        let result = self.commit(&mut connection, work);
        // Closing a temporary database would delete it.
        self.connection =
            (result.is_ok() || self.path.as_os_str().is_empty()).then_some(connection);
        result
    }

    fn commit<T>(
        &mut self,
        connection: &mut Connection,
        work: impl FnOnce(&Connection) -> Result<T>,
    ) -> Result<T> {
        if self.purged_at.is_none_or(|at| at.elapsed() > PURGE_INTERVAL) {
            self.purged_at = Some(Instant::now());
            connection.execute(PURGE, [])?;
            truncate_log(connection)?;
        }

        let transaction = connection.transaction()?;
        let value = work(&transaction)?;
        transaction.commit()?;
        Ok(value)
    }

    /// Adds the dead letters that a job has read, as far as the disk has room. `max_bytes` doesn't
    /// apply, because it limits only the shares for rejections.
    fn add(&mut self, share: &str, letters: &[DeadLetter]) -> Result<Vec<Entry>> {
        let space = self.space.clone();
        self.transaction(|sql| {
            if !space.has_room_for_entries() {
                return letters.iter().map(|letter| read_known(sql, &letter.entry)).collect();
            }
            let used = sql.prepare_cached(SELECT_SHARE)?.query_row([share], |row| row.get(0))?;
            let mut room = space.room_for_messages(used);
            let mut entries = Vec::new();
            for letter in letters {
                if is_up_to_date(sql, &letter.entry)? {
                    entries.push(letter.entry.clone());
                    continue;
                }
                entries.push(insert_entry(sql, &letter.entry)?);
                if stored_size(&letter.message) <= room && insert_message(sql, letter, share)? {
                    room -= stored_size(&letter.message);
                }
            }
            Ok(entries)
        })
    }

    /// Adds a message that this host has rejected. Skips it with a warning if the tenant has used
    /// up its part of `max_bytes`, or its part of the free disk.
    fn record(&mut self, letter: &DeadLetter) {
        let tenant = letter.entry.tenant();
        let (max_bytes, space) = (self.max_bytes, self.space.clone());
        let inserted = self.transaction(|sql| {
            let (own, all): (i64, i64) =
                sql.prepare_cached(SELECT_SHARES)?.query_row([tenant], |row| row.try_into())?;
            let room = space.room_for_messages(own).min(room_in_share(max_bytes, own, all));
            if stored_size(&letter.message) > room {
                return Ok(None);
            }
            insert_entry(sql, &letter.entry)?;
            insert_message(sql, letter, tenant).map(Some)
        });

        let problem = match inserted {
            Ok(Some(_)) => {
                self.warned_not_recorded.remove(tenant);
                return;
            }
            Ok(None) => "the tenant's share of the index is full".to_owned(),
            Err(error) => describe(&error),
        };
        if self.warned_not_recorded.insert(tenant.to_owned()) {
            tracing::warn!(
                path = %self.path.display(),
                tenant,
                problem,
                "dead letters not indexed; `pumphouse dead-letters --scan` finds them"
            );
        }
    }
}

pub(crate) fn open_file(path: &Path) -> Result<Connection> {
    connect(path, SETTINGS, &SCHEMA)
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::Timestamp;

    use super::*;

    fn letter(id: &str, mib: usize) -> DeadLetter {
        let message =
            Message { id: id.into(), body: vec![0; mib << 20].into(), ..Message::default() };
        DeadLetter::new("dead", message, Timestamp(1))
    }

    #[tokio::test]
    async fn a_busy_index_queues_only_the_rejections_that_fit_in_memory() {
        let index = SqliteIndex::open(None).unwrap();
        let (resume, resumed) = oneshot::channel::<()>();
        // Blocks the index's thread until `resume` is dropped. Only three of the messages fit into
        // 32 MiB.
        index.requests.try_send(Box::new(|_| _ = resumed.blocking_recv())).unwrap();

        for id in ["a", "b", "c", "d"] {
            index.record(letter(id, 10)).await;
        }
        drop(resume);
        assert_eq!(index.page(None, None, 9).await.unwrap().len(), 3);

        index.record(letter("larger than the limit", 33)).await;
        assert_eq!(index.page(None, None, 9).await.unwrap().len(), 4);
    }
}

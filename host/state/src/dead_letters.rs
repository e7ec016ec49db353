//! The index of dead letters, in SQLite.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use pumphouse_contract::dead_letters::{DeadLetter, Entry, EntryState, Index, IndexResult};
use pumphouse_contract::ports::{BoxFuture, StateError};
use pumphouse_contract::{Message, Timestamp};
use rusqlite::types::Type;
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, params};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use crate::database::{StateOpenError, describe};
use crate::store::to_sql;

const FILE: &str = "dead-letters.db";
/// Above this size, only jobs add messages. A handler that rejects everything must not fill the disk.
const MAX_RECORDED_BYTES: i64 = 1 << 30;
const MAX_QUEUED_REQUESTS: usize = 64;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a rejection waits for a busy index.
const RECORD_TIMEOUT: Duration = Duration::from_millis(200);
const PURGE_INTERVAL: Duration = Duration::from_hours(1);

/// A commit survives a crash of the process. A power failure may undo it; an entry may then be redriven twice.
const SETTINGS: &str = "
    PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 16777216;
    PRAGMA foreign_keys = ON;";

// The numbers of `state` are those of `EntryState`: 0 waiting, 1 resolved, 2 removed, 3 missing.

/// No cloud broker keeps a message for more than 31 days. Resolved entries stay, so that they aren't redriven again.
const PURGE: &str =
    "DELETE FROM entries WHERE state != 1 AND seen_at < unixepoch('now', '-31 days')";

const USED_BYTES: &str = "
    SELECT (page_count - freelist_count) * page_size
    FROM pragma_page_count, pragma_freelist_count, pragma_page_size";

const INSERT_ENTRY: &str = "
    INSERT INTO entries (id, destination, message_id, subscription, handler, version, reason, error, attempts,
        rejected_at, ordering_key, redrives, first_error)
    VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
    ON CONFLICT (id) DO UPDATE SET seen_at = unixepoch(), state = iif(state = 3, 0, state)
    RETURNING *";

const INSERT_MESSAGE: &str = "
    INSERT OR IGNORE INTO messages SELECT sequence, ?, ?, ?, ?, ? FROM entries WHERE id = ? AND state = 0";

const SELECT_POSITION: &str = "SELECT rejected_at, sequence FROM entries WHERE id = ?";

const SELECT_PAGE: &str = "
    SELECT * FROM entries WHERE state < 2 AND (rejected_at, sequence) > (?, ?)
    ORDER BY rejected_at, sequence LIMIT ?";

const SELECT_LETTER: &str = "
    SELECT * FROM entries JOIN messages USING (sequence) WHERE id = ?1 OR message_id = ?1
    ORDER BY id != ?1 LIMIT 1";

const SET_STATE: &str = "UPDATE entries SET state = ? WHERE id = ?";

const DELETE_MESSAGE: &str =
    "DELETE FROM messages WHERE sequence = (SELECT sequence FROM entries WHERE id = ?)";

const ADD_FAILURE: &str =
    "UPDATE entries SET redrives = min(redrives + 1, 0xffffffff), redrive_error = ? WHERE id = ?";

type Request = Box<dyn FnOnce(&mut Database) + Send>;

/// Stores the index in `dead-letters.db`. A dedicated thread answers requests in order, and ends when this is dropped.
#[derive(Debug)]
pub struct SqliteIndex {
    requests: mpsc::Sender<Request>,
    path: PathBuf,
}

impl SqliteIndex {
    /// Uses the index in `directory`, or a temporary one without a directory. The first request opens the file, and so
    /// does the first one after an error.
    ///
    /// # Errors
    /// The thread can't be started.
    pub fn open(directory: Option<&Path>) -> Result<Self, StateOpenError> {
        // For an empty path, SQLite creates a temporary database.
        let path = directory.map(|directory| directory.join(FILE)).unwrap_or_default();
        let mut database = Database { path: path.clone(), ..Database::default() };
        let (requests, mut receiver) = mpsc::channel::<Request>(MAX_QUEUED_REQUESTS);
        let answer_requests = move || {
            while let Some(request) = receiver.blocking_recv() {
                request(&mut database);
            }
        };
        let thread = std::thread::Builder::new().name("pumphouse-index".to_owned());
        match thread.spawn(answer_requests) {
            Ok(_) => Ok(Self { requests, path }),
            Err(source) => Err(StateOpenError::Thread { path, source }),
        }
    }

    /// Waits until the requests so far are done, for at most a second.
    pub async fn flush(&self) {
        let _ = timeout(Duration::from_secs(1), self.send(|_| ())).await;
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
    ) -> IndexResult<'_, T> {
        let response = self.send(|database| database.transaction(work));
        Box::pin(async {
            let text = match timeout(REQUEST_TIMEOUT, response).await {
                Ok(Some(Ok(value))) => return Ok(value),
                Ok(Some(Err(error))) => describe(&error),
                Ok(None) | Err(_) => "no answer within 30 s".to_owned(),
            };
            Err(StateError { path: self.path.display().to_string(), text })
        })
    }
}

impl Index for SqliteIndex {
    fn record(&self, letter: DeadLetter) -> BoxFuture<'_, ()> {
        let request: Request = Box::new(move |database| database.record(&letter));
        Box::pin(async { _ = self.requests.send_timeout(request, RECORD_TIMEOUT).await })
    }

    fn add(&self, letters: Vec<DeadLetter>) -> IndexResult<'_, Vec<Entry>> {
        self.transaction(move |sql| letters.iter().map(|letter| insert(sql, letter)).collect())
    }

    fn page(&self, after: Option<String>, limit: usize) -> IndexResult<'_, Vec<Entry>> {
        self.transaction(move |sql| {
            let position = sql.query_row(SELECT_POSITION, [after], |row| row.try_into());
            let (time, sequence): (i64, i64) = position.optional()?.unwrap_or((-1, 0));
            let parameters = [time, sequence, limit.try_into().unwrap_or(i64::MAX)];
            sql.prepare_cached(SELECT_PAGE)?.query_map(parameters, read_entry)?.collect()
        })
    }

    fn get(&self, id: String) -> IndexResult<'_, Option<DeadLetter>> {
        self.transaction(|sql| {
            sql.prepare_cached(SELECT_LETTER)?.query_row([id], read_letter).optional()
        })
    }

    fn set_state(&self, ids: Vec<String>, state: EntryState) -> IndexResult<'_, ()> {
        self.transaction(move |sql| {
            for id in ids {
                sql.prepare_cached(SET_STATE)?.execute(params![state as u8, id])?;
                sql.prepare_cached(DELETE_MESSAGE)?.execute([id])?;
            }
            Ok(())
        })
    }

    fn add_failure(&self, id: String, error: String) -> IndexResult<'_, ()> {
        self.transaction(|sql| sql.prepare_cached(ADD_FAILURE)?.execute([error, id]).map(drop))
    }

    fn set_leased(&self, destination: String, is_leased: bool) -> IndexResult<'_, bool> {
        self.transaction(move |sql| {
            let rows = sql.execute("DELETE FROM leased WHERE destination = ?", [&destination])?;
            if is_leased {
                sql.execute("INSERT INTO leased VALUES (?)", [&destination])?;
            }
            Ok(rows > 0)
        })
    }
}

#[derive(Default)]
struct Database {
    path: PathBuf,
    connection: Option<Connection>,
    purged_at: Option<Instant>,
    warned_not_recorded: bool,
}

impl Database {
    /// Runs `work` in a transaction. Closes the file after an error, because an operator may delete or repair it.
    fn transaction<T>(&mut self, work: impl FnOnce(&Connection) -> Result<T>) -> Result<T> {
        let mut connection = self.connection.take().map_or_else(|| self.connect(), Ok)?;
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
        let transaction = connection.transaction()?;
        if self.purged_at.is_none_or(|at| at.elapsed() > PURGE_INTERVAL) {
            self.purged_at = Some(Instant::now());
            transaction.execute(PURGE, [])?;
        }
        let value = work(&transaction)?;
        transaction.commit()?;
        Ok(value)
    }

    fn connect(&self) -> Result<Connection> {
        let connection = Connection::open(&self.path)?;
        connection.execute_batch(SETTINGS)?;
        connection.execute_batch(include_str!("dead_letters.sql"))?;
        Ok(connection)
    }

    fn record(&mut self, letter: &DeadLetter) {
        let inserted = self.transaction(|sql| {
            let used: i64 = sql.prepare_cached(USED_BYTES)?.query_row([], |row| row.get(0))?;
            (used < MAX_RECORDED_BYTES).then(|| insert(sql, letter)).transpose()
        });
        let problem = match inserted {
            Ok(Some(_)) => None,
            Ok(None) => Some("the index has reached 1 GiB".to_owned()),
            Err(error) => Some(describe(&error)),
        };
        let has_warned = std::mem::replace(&mut self.warned_not_recorded, problem.is_some());
        if problem.is_some() && !has_warned {
            tracing::warn!(
                path = %self.path.display(),
                problem,
                "dead letters not indexed; `pumphouse dead-letters --scan` finds them"
            );
        }
    }
}

fn insert(sql: &Connection, DeadLetter { entry, message }: &DeadLetter) -> Result<Entry> {
    let fields = params![
        entry.id,
        entry.destination,
        entry.message_id,
        entry.subscription,
        entry.handler,
        entry.version,
        entry.reason,
        entry.error,
        entry.attempts,
        to_sql(entry.rejected_at),
        entry.ordering_key,
        entry.redrives,
        entry.first_error,
    ];
    let stored = sql.prepare_cached(INSERT_ENTRY)?.query_row(fields, read_entry)?;
    let Message { id, headers, content_type, published_at, body, .. } = message;
    let headers = serde_json::to_string(headers)
        .map_err(|error| Error::ToSqlConversionFailure(error.into()))?;
    let fields = params![id, headers, content_type, published_at.map(to_sql), &**body, entry.id];
    sql.prepare_cached(INSERT_MESSAGE)?.execute(fields)?;
    Ok(stored)
}

/// Reads columns by position, because names would make long lists slow.
fn read_entry(row: &Row<'_>) -> Result<Entry> {
    Ok(Entry {
        id: row.get(1)?,
        destination: row.get(2)?,
        message_id: row.get(3)?,
        subscription: row.get(4)?,
        handler: row.get(5)?,
        version: row.get(6)?,
        reason: row.get(7)?,
        error: row.get(8)?,
        attempts: row.get(9)?,
        rejected_at: from_sql(row.get(10)?),
        ordering_key: row.get(11)?,
        redrives: row.get(12)?,
        first_error: row.get(13)?,
        redrive_error: row.get(14)?,
        state: match row.get(15)? {
            0 => EntryState::Waiting,
            1 => EntryState::Resolved,
            2 => EntryState::Removed,
            _ => EntryState::Missing,
        },
    })
}

fn read_letter(row: &Row<'_>) -> Result<DeadLetter> {
    let entry = read_entry(row)?;
    let headers = serde_json::from_str(&row.get::<_, String>("headers")?)
        .map_err(|error| Error::FromSqlConversionFailure(0, Type::Text, error.into()))?;
    let message = Message {
        id: row.get("copy_id")?,
        headers,
        content_type: row.get("content_type")?,
        ordering_key: entry.ordering_key.clone(),
        published_at: row.get::<_, Option<i64>>("published_at")?.map(from_sql),
        body: row.get::<_, Vec<u8>>("body")?.into(),
    };
    Ok(DeadLetter { entry, message })
}

fn from_sql(millis: i64) -> Timestamp {
    Timestamp(millis.unsigned_abs())
}

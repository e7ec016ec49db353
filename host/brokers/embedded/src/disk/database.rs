//! The SQLite database of the durable broker. Every call blocks.
//!
//! "The log" is SQLite's write-ahead log. A *checkpoint* copies the log into the database file.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::{Headers, Message, Timestamp};
use pumphouse_disk::{OpenFiles, Schema, file_size, free_bytes, wal_path};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags, OptionalExtension, TransactionBehavior, params};

use super::codec;
use crate::error::BrokerError;
use crate::limits::DEDUP_WINDOW;
use crate::queue::NewMessage;
use crate::queue::index::Sequence;

pub(super) const FILE: &str = "broker.sqlite";

/// A file that holds disk space in reserve. The broker deletes it when the disk is full, so that
/// the queues can still deliver and reject their messages. They accept no new messages until the
/// disk has room for this file again.
pub(super) const RESERVE_FILE: &str = "broker.reserve";

/// The size of the reserve file: twice the size that the log reaches before a checkpoint.
pub(super) const RESERVE_BYTES: usize = 8 << 20;

pub(super) const SCHEMA: Schema = Schema {
    application_id: 0,
    first_version: 1,
    migrations: &[],
    tables: include_str!("schema.sql"),
};

/// Number of pages in the write-ahead log, of 4 KiB each, that triggers a checkpoint.
const MAX_WAL_PAGES: i64 = 1_000;

/// The size to which the log's file returns after a large transaction.
const MAX_WAL_BYTES: i64 = 8 << 20;

/// Number of unused pages that one transaction returns to the file system.
const SHRINK_PAGES: usize = 256;

/// How long to wait if another program uses the database.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);

const MAX_CACHED_STATEMENTS: usize = 32;

/// Number of deduplication ids that one checkpoint examines. Every message from a handler has an
/// id, so there can be millions.
const PURGE_ROWS: u32 = 10_000;

/// A queue and a deduplication id.
type RecentKey = (i64, String);

/// The result of publishing a message.
pub(super) enum Insertion {
    New(Sequence),
    /// Nothing was stored, because an earlier message had the same deduplication id. Holds the
    /// earlier message's id.
    DuplicateOf(String),
}

/// A stored message without its body.
#[derive(Debug)]
pub(super) struct MessageRow {
    pub(super) sequence: Sequence,
    pub(super) queue: i64,
    pub(super) key: Option<Arc<str>>,
    pub(super) headers: Headers,
    /// The bytes of its body, headers, ordering key and content type.
    pub(super) size: usize,
    pub(super) published_at: Timestamp,
    pub(super) count: u32,
    pub(super) first_received_at: Option<Timestamp>,
    /// The rest of the message's delay, which may be zero. `None` if the message was never
    /// delivered or delayed.
    pub(super) remaining_delay: Option<Duration>,
}

/// A message with its body.
pub(super) struct StoredMessage {
    pub(super) message: Arc<Message>,
    /// Why the message can't be decoded. `None` if it is intact.
    pub(super) undecodable: Option<String>,
}

/// The space of the database and its disk, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Space {
    /// Pages with data.
    pub(super) used: usize,
    /// Pages of removed messages. New messages use them again.
    pub(super) unused: usize,
    /// The file of the write-ahead log.
    pub(super) wal: usize,
    /// How much the database grows at the next checkpoint.
    pub(super) growth: usize,
    /// The free space on the disk after the next checkpoint.
    pub(super) free: usize,
}

#[derive(Debug)]
pub(super) struct Database {
    connection: Connection,
    pub(super) files: OpenFiles,
    next_sequence: Sequence,
    /// Where the search for expired deduplication ids continues.
    purge_from: RecentKey,
    /// Whether the files may contain a removed dead letter.
    pub(super) needs_erasing: bool,
}

impl Database {
    /// Opens or creates the database. The caller must have locked the directory.
    pub(super) fn open(directory: &Path) -> Result<Self, BrokerError> {
        let path = directory.join(FILE);
        let is_lost = is_lost(&path);
        // The previous process may have ended before it could erase the dead letters that it had
        // removed.
        let needs_erasing = !is_empty(&path);

        let open_error = |source| BrokerError::Open { path: path.clone(), source };
        let mut connection = connect(&path).map_err(open_error)?;
        if let Some(mismatch) = SCHEMA.mismatch(&connection).map_err(open_error)? {
            return Err(BrokerError::Schema { path, mismatch });
        }
        SCHEMA.prepare(&mut connection).map_err(open_error)?;

        let last = connection
            .query_row("SELECT coalesce(max(seq), 0) FROM message", [], |row| row.get(0))
            .map_err(open_error)?;
        if is_lost {
            let path = path.display();
            tracing::warn!(%path, "embedded queues are empty: the broker's file was deleted or emptied");
        }

        Ok(Self {
            connection,
            files: OpenFiles::at(&path),
            next_sequence: from_sql(last) + 1,
            purge_from: RecentKey::default(),
            needs_erasing,
        })
    }

    /// The id and name of every queue.
    pub(super) fn queues(&self) -> rusqlite::Result<Vec<(i64, String)>> {
        let mut statement = self.connection.prepare("SELECT id, name FROM queue")?;
        statement.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
    }

    /// Calls `visit` for every message, in sequence order.
    pub(super) fn for_each_message(
        &self,
        now: Timestamp,
        mut visit: impl FnMut(MessageRow),
    ) -> rusqlite::Result<()> {
        let mut statement = self.connection.prepare(
            "SELECT m.seq, m.queue, m.ordering_key, m.published_at,
                    d.count, d.first_received_at, d.until, d.length,
                    m.headers, length(m.headers) + length(m.body)
                        + octet_length(concat(m.ordering_key, m.content_type))
             FROM message AS m LEFT JOIN delivery AS d ON d.seq = m.seq ORDER BY m.seq",
        )?;

        let mut rows = statement.query([])?;
        while let Some(row) = rows.next()? {
            visit(read_message_row(row, now)?);
        }
        Ok(())
    }

    /// Runs one transaction, which is on the disk when this returns. An error rolls it back.
    pub(super) fn transaction(
        &mut self,
        write: impl FnOnce(&mut Transaction<'_>) -> rusqlite::Result<()>,
    ) -> rusqlite::Result<()> {
        let transaction =
            self.connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        write(&mut Transaction {
            connection: &transaction,
            next_sequence: &mut self.next_sequence,
            needs_erasing: &mut self.needs_erasing,
        })?;
        transaction.commit()
    }

    /// If the log is long, writes it into the database and deletes old deduplication ids.
    ///
    /// SQLite could do this automatically at a commit, but it would ignore disk errors.
    pub(super) fn checkpoint_if_due(&mut self, now: Timestamp) -> rusqlite::Result<()> {
        if self.wal_pages()? < MAX_WAL_PAGES {
            return Ok(());
        }
        self.purge_deduplication_ids(now)?;
        self.flush_wal()
    }

    /// Deletes the expired ids in the next part of the table. After the last part, starts again.
    fn purge_deduplication_ids(&mut self, now: Timestamp) -> rusqlite::Result<()> {
        let from = std::mem::take(&mut self.purge_from);
        let next: Option<RecentKey> = self
            .connection
            .prepare_cached(
                "SELECT queue, deduplication_id FROM recent
                 WHERE (queue, deduplication_id) >= (?1, ?2) ORDER BY 1, 2 LIMIT 1 OFFSET ?3",
            )?
            .query_row((from.0, &from.1, PURGE_ROWS), |row| row.try_into())
            .optional()?;

        let to = next.clone().unwrap_or((i64::MAX, String::new()));
        self.purge_from = next.unwrap_or_default();
        self.transaction(|transaction| {
            transaction.execute(
                "DELETE FROM recent
                 WHERE (queue, deduplication_id) >= (?1, ?2) AND (queue, deduplication_id) < (?3, ?4)
                   AND (until <= ?5 OR until > ?6)",
                (from.0, from.1, to.0, to.1, to_sql(now.0), expiry(now, DEDUP_WINDOW)),
            )
        })
    }

    /// Writes the log into the database. The log keeps its disk space and uses it again.
    pub(super) fn flush_wal(&mut self) -> rusqlite::Result<()> {
        self.checkpoint("PRAGMA wal_checkpoint(PASSIVE)")
    }

    /// The number of pages in the log that no checkpoint has copied yet.
    fn wal_pages(&self) -> rusqlite::Result<i64> {
        let mut statement = self.connection.prepare_cached("PRAGMA wal_checkpoint(NOOP)")?;
        statement.query_row([], |row| Ok(row.get::<_, i64>(1)? - row.get::<_, i64>(2)?))
    }

    /// Empties the log to free its disk space.
    pub(super) fn truncate_wal(&mut self) -> rusqlite::Result<()> {
        self.checkpoint("PRAGMA wal_checkpoint(TRUNCATE)")
    }

    pub(super) fn space(&self) -> rusqlite::Result<Space> {
        let page_size = self.number("PRAGMA page_size")?;
        let size = self.number("PRAGMA page_count")? * page_size;
        let unused = self.number("PRAGMA freelist_count")? * page_size;
        let growth = size.saturating_sub(file_size(self.files.path()));

        Ok(Space {
            used: size.saturating_sub(unused),
            unused,
            wal: file_size(&wal_path(self.files.path())),
            growth,
            free: free_bytes(self.files.path()).saturating_sub(growth),
        })
    }

    /// Returns some unused pages to the file system. Returns false if there were none.
    pub(super) fn shrink(&mut self) -> rusqlite::Result<bool> {
        let before = self.number("PRAGMA page_count")?;
        self.connection.pragma(None, "incremental_vacuum", SHRINK_PAGES as i64, |_| Ok(()))?;
        // The file shrinks only at a checkpoint.
        self.flush_wal()?;
        Ok(self.number("PRAGMA page_count")? < before)
    }

    /// Rebuilds the database file, so that it contains no trace of deleted rows.
    pub(super) fn rewrite(&mut self) -> rusqlite::Result<()> {
        self.connection.execute_batch("VACUUM")
    }

    fn number(&self, pragma: &str) -> rusqlite::Result<usize> {
        let number: u32 =
            self.connection.prepare_cached(pragma)?.query_row([], |row| row.get(0))?;
        Ok(number as usize)
    }

    fn checkpoint(&self, pragma: &str) -> rusqlite::Result<()> {
        self.connection.prepare_cached(pragma)?.query_row([], |_| Ok(()))
    }
}

/// A transaction in progress.
pub(super) struct Transaction<'a> {
    connection: &'a Connection,
    next_sequence: &'a mut Sequence,
    needs_erasing: &'a mut bool,
}

impl Transaction<'_> {
    /// Creates a queue if it doesn't exist. Returns its id.
    pub(super) fn create_queue(&self, name: &str) -> rusqlite::Result<i64> {
        self.execute("INSERT OR IGNORE INTO queue (name) VALUES (?1)", [name])?;
        self.connection.query_row("SELECT id FROM queue WHERE name = ?1", [name], |row| row.get(0))
    }

    /// Adds a message at the end of the queue, unless it is a duplicate.
    pub(super) fn publish(&mut self, queue: i64, new: &NewMessage) -> rusqlite::Result<Insertion> {
        if let Some(id) = &new.deduplication_id
            && let Some(first) = self.deduplicate(queue, id, &new.message.id, new.published_at)?
        {
            return Ok(Insertion::DuplicateOf(first));
        }

        let sequence = self.insert(queue, &new.message)?;
        if let Some(delay) = new.delay {
            self.execute(
                "INSERT INTO delivery (seq, count, first_received_at, until, length)
                 VALUES (?1, 0, 0, ?2, ?3)",
                [to_sql(sequence), expiry(new.published_at, delay), millis(delay)],
            )?;
        }
        Ok(Insertion::New(sequence))
    }

    /// Stores a message's deduplication id. If another message already has this id, stores nothing
    /// and returns that message's id.
    fn deduplicate(
        &self,
        queue: i64,
        deduplication_id: &str,
        message_id: &str,
        now: Timestamp,
    ) -> rusqlite::Result<Option<String>> {
        // Replace a stored id if it has expired. Also replace it if it expires too far in the
        // future, which happens if the clock went back.
        self.execute(
            "INSERT INTO recent (queue, deduplication_id, message_id, until) VALUES (?1, ?2, ?3, ?5)
             ON CONFLICT DO UPDATE SET message_id = ?3, until = ?5 WHERE until <= ?4 OR until > ?5",
            (queue, deduplication_id, message_id, to_sql(now.0), expiry(now, DEDUP_WINDOW)),
        )?;

        if self.connection.changes() > 0 {
            return Ok(None);
        }

        self.connection
            .prepare_cached(
                "SELECT message_id FROM recent WHERE queue = ?1 AND deduplication_id = ?2",
            )?
            .query_row(params![queue, deduplication_id], |row| row.get(0))
            .optional()
    }

    fn insert(&mut self, queue: i64, message: &Message) -> rusqlite::Result<Sequence> {
        let sequence = *self.next_sequence;
        self.execute(
            "INSERT INTO message
                (seq, queue, published_at, ordering_key, id, content_type, headers, body)
             VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
            params![
                to_sql(sequence),
                queue,
                to_sql(message.published_at.unwrap_or(Timestamp(0)).0),
                message.ordering_key,
                message.id,
                message.content_type,
                codec::encode(&message.headers),
                message.body.as_ref(),
            ],
        )?;
        *self.next_sequence = sequence.saturating_add(1);
        Ok(sequence)
    }

    pub(super) fn fetch(&self, sequence: Sequence) -> rusqlite::Result<StoredMessage> {
        self.connection
            .prepare_cached(
                "SELECT published_at, ordering_key, id, content_type, headers, body
                 FROM message WHERE seq = ?1",
            )?
            .query_row([to_sql(sequence)], |row| {
                let headers = codec::decode(row.get_ref(4)?.as_blob()?);
                let undecodable =
                    headers.is_none().then(|| "its headers on the disk are damaged".to_owned());
                let message = Message {
                    published_at: Some(Timestamp(from_sql(row.get(0)?))),
                    ordering_key: row.get(1)?,
                    id: row.get(2)?,
                    content_type: row.get(3)?,
                    headers: headers.unwrap_or_default(),
                    body: Bytes::copy_from_slice(row.get_ref(5)?.as_blob()?),
                };
                Ok(StoredMessage { message: Arc::new(message), undecodable })
            })
    }

    /// Stores a message's new delivery count. The lease isn't stored, because it ends with this
    /// process.
    pub(super) fn count_delivery(
        &self,
        sequence: Sequence,
        count: u32,
        first_received_at: Timestamp,
    ) -> rusqlite::Result<()> {
        self.execute(
            "INSERT INTO delivery (seq, count, first_received_at, until, length)
             VALUES (?1, ?2, ?3, 0, 0)
             ON CONFLICT DO UPDATE SET count = ?2, first_received_at = ?3, until = 0, length = 0",
            (to_sql(sequence), count, to_sql(first_received_at.0)),
        )
    }

    pub(super) fn release(
        &self,
        sequence: Sequence,
        now: Timestamp,
        delay: Duration,
    ) -> rusqlite::Result<()> {
        let values = [to_sql(sequence), expiry(now, delay), millis(delay)];
        self.execute("UPDATE delivery SET until = ?2, length = ?3 WHERE seq = ?1", values)
    }

    pub(super) fn remove(&self, sequence: Sequence) -> rusqlite::Result<()> {
        self.execute("DELETE FROM message WHERE seq = ?1", [to_sql(sequence)])?;
        self.execute("DELETE FROM delivery WHERE seq = ?1", [to_sql(sequence)])
    }

    /// Removes all messages and deduplication ids of a queue.
    pub(super) fn purge(&self, queue: i64) -> rusqlite::Result<()> {
        self.execute(
            "DELETE FROM delivery WHERE seq IN (SELECT seq FROM message WHERE queue = ?1)",
            [queue],
        )?;
        self.execute("DELETE FROM message WHERE queue = ?1", [queue])?;
        self.execute("DELETE FROM recent WHERE queue = ?1", [queue])
    }

    /// Asks for the removed messages to be erased from the files.
    pub(super) fn request_erasing(&mut self) {
        *self.needs_erasing = true;
    }

    fn execute(&self, statement: &str, values: impl rusqlite::Params) -> rusqlite::Result<()> {
        self.connection.prepare_cached(statement)?.execute(values).map(drop)
    }
}

fn connect(path: &Path) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE
        | OpenFlags::SQLITE_OPEN_CREATE
        | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(path, flags)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    connection.set_prepared_statement_cache_capacity(MAX_CACHED_STATEMENTS);

    // With an exclusive lock, SQLite keeps the log's index in memory. Otherwise it would use a
    // memory-mapped file, which could crash the process if the disk is full.
    connection.pragma_update(None, "locking_mode", "EXCLUSIVE")?;

    // This must be set before the first write. On an existing database it would be a write, which
    // fails on a full disk.
    if is_empty(path) {
        connection.pragma_update(None, "auto_vacuum", "INCREMENTAL")?;
    }

    connection.pragma_update(None, "journal_mode", "WAL")?;
    connection.pragma_update(None, "journal_size_limit", MAX_WAL_BYTES)?;
    connection.pragma_update(None, "synchronous", "FULL")?;
    // On macOS, a plain sync leaves the data in the disk's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    // Overwrites deleted rows, but only in pages that are written anyway.
    connection.pragma_update(None, "secure_delete", "FAST")?;
    connection.pragma_update(None, "wal_autocheckpoint", 0)?;

    // Checkpoints only run when we start them, so that we see disk errors.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    connection.pragma_update(None, "temp_store", "MEMORY")?;
    Ok(connection)
}

/// Whether an earlier start had a database that is now missing or empty. We recognize an earlier
/// start by its other files. The log stays even after the database is closed, and the reserve file
/// stays unless the disk was full.
fn is_lost(path: &Path) -> bool {
    let was_used = wal_path(path).exists() || path.with_file_name(RESERVE_FILE).exists();
    was_used && is_empty(path)
}

/// Whether the file is missing or empty.
fn is_empty(path: &Path) -> bool {
    file_size(path) == 0
}

fn read_message_row(row: &rusqlite::Row<'_>, now: Timestamp) -> rusqlite::Result<MessageRow> {
    let count = row.get::<_, Option<u32>>(4)?.unwrap_or(0);
    let first: Option<i64> = row.get(5)?;
    let until: Option<i64> = row.get(6)?;
    let length: Option<i64> = row.get(7)?;

    Ok(MessageRow {
        sequence: from_sql(row.get(0)?),
        queue: row.get(1)?,
        key: row.get(2)?,
        headers: codec::decode(row.get_ref(8)?.as_blob()?).unwrap_or_default(),
        size: row.get::<_, u32>(9)? as usize,
        published_at: Timestamp(from_sql(row.get(3)?)),
        count,
        first_received_at: if count > 0 { first.map(from_sql).map(Timestamp) } else { None },
        // The delay's original length is an upper bound, in case the clock was set back.
        remaining_delay: until.zip(length).map(|(until, length)| {
            Duration::from_millis(from_sql(until).saturating_sub(now.0).min(from_sql(length)))
        }),
    })
}

/// SQLite's integers are signed. Our numbers never need the highest bit.
fn to_sql(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// The inverse of [`to_sql`]. Stored numbers are never negative.
fn from_sql(value: i64) -> u64 {
    u64::try_from(value).unwrap_or_default()
}

fn expiry(now: Timestamp, length: Duration) -> i64 {
    to_sql(now.0).saturating_add(millis(length))
}

/// Whole milliseconds, rounded up so that no message returns too early.
fn millis(length: Duration) -> i64 {
    i64::try_from(length.as_nanos().div_ceil(1_000_000)).unwrap_or(i64::MAX)
}

#[cfg(test)]
#[path = "database_tests.rs"]
mod tests;

//! Reads and writes the rows of single dead letters. The table `entries` describes each dead
//! letter, and `messages` has a copy of its message until it is redriven or discarded.

use pumphouse_contract::Message;
use pumphouse_contract::ordering_key::is_long;
use pumphouse_store::dead_letters::{
    DeadLetter, Entry, EntryState, Stored, is_job_share, stored_size,
};
use rusqlite::types::Type;
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, params};

use crate::time::{from_sql, to_sql};

// The numbers of `state` are those of `EntryState`: 0 waiting in its dead-letter queue, 1 resolved,
// 2 removed, 3 missing.

const SELECT_ENTRY: &str = "SELECT * FROM entries WHERE id = ?";

const SELECT_RECENT_ENTRY: &str = "
    SELECT * FROM entries
    WHERE id = ? AND seen_at > unixepoch() - 3600 AND sequence IN (SELECT sequence FROM messages)";

const SELECT_MESSAGE: &str = "
    SELECT copy_id, headers, content_type, published_at, body, long_key FROM messages
    WHERE sequence = (SELECT sequence FROM entries WHERE id = ?)";

const SELECT_HAS_MESSAGE: &str =
    "SELECT sequence IN (SELECT sequence FROM messages) FROM entries WHERE id = ?";

/// Adds an entry, or merges it with the known one. The state only moves forward: from missing to
/// waiting, and from either to resolved or removed.
const INSERT_ENTRY: &str = "
    INSERT INTO entries (id, destination, message_id, subscription, handler, version, reason, error, attempts,
        rejected_at, ordering_key, redrives, first_error, redrive_error, moved_from, state, group_id, cause_hash,
        is_committed, is_undecodable, is_duplicate, fault_offset)
    VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
    ON CONFLICT (id) DO UPDATE SET
        seen_at = unixepoch(),
        state = iif(state IN (0, 3) AND excluded.state != 3, excluded.state, state),
        redrives = max(redrives, excluded.redrives),
        is_committed = is_committed OR excluded.is_committed,
        is_duplicate = iif(redrive_error IS NULL, excluded.is_duplicate, is_duplicate),
        redrive_error = coalesce(redrive_error, excluded.redrive_error)
    RETURNING *";

/// Adds the message of a waiting or missing entry. The page of zeros is padding, which `schema.sql`
/// explains: it lets SQLite erase a deleted message completely.
const INSERT_MESSAGE: &str = "
    INSERT INTO messages SELECT sequence, ?, ?, zeroblob((SELECT * FROM pragma_page_size)), ?, ?, ?, ?, ?, ?
    FROM entries WHERE id = ? AND state IN (0, 3) ON CONFLICT DO NOTHING";

const SELECT_POSITION: &str = "SELECT rejected_at, sequence FROM entries WHERE id = ?";

/// Erases the errors of a removed dead letter, because an error may quote the message.
const CLEAR_ERRORS: &str = "
    UPDATE entries SET error = '', cause_hash = 0, first_error = NULL, redrive_error = NULL
    WHERE id = ?";

const DELETE_MESSAGE: &str =
    "DELETE FROM messages WHERE sequence = (SELECT sequence FROM entries WHERE id = ?)";

/// Erases what an entry doesn't need in this state.
pub(super) fn erase_unneeded(sql: &Connection, id: &str, state: EntryState) -> Result<()> {
    if matches!(state, EntryState::Resolved | EntryState::Removed) {
        sql.prepare_cached(DELETE_MESSAGE)?.execute([id])?;
    }
    if state == EntryState::Removed {
        sql.prepare_cached(CLEAR_ERRORS)?.execute([id])?;
    }
    Ok(())
}

pub(super) fn insert_entry(sql: &Connection, entry: &Entry) -> Result<Entry> {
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
        entry.redrive_error,
        entry.moved_from,
        entry.state as u8,
        entry.group_id(),
        entry.cause_hash(),
        entry.is_committed,
        entry.is_undecodable,
        entry.is_duplicate,
        entry.fault_offset,
    ];
    sql.prepare_cached(INSERT_ENTRY)?.query_row(fields, read_entry)
}

/// Stores a dead letter's message, and counts it towards the quota named `share`. Returns false if
/// the entry has its message already, or needs none.
pub(super) fn insert_message(sql: &Connection, letter: &DeadLetter, share: &str) -> Result<bool> {
    let DeadLetter { entry, message, .. } = letter;
    let Message { id, headers, content_type, ordering_key, published_at, body } = message;
    let long_key = ordering_key.as_deref().filter(|key| is_long(key));
    let headers = serde_json::to_string(headers)
        .map_err(|error| Error::ToSqlConversionFailure(error.into()))?;
    let (size, published_at) = (stored_size(message), published_at.map(to_sql));
    let fields =
        params![share, size, id, headers, content_type, published_at, &**body, long_key, entry.id];
    Ok(sql.prepare_cached(INSERT_MESSAGE)?.execute(fields)? > 0)
}

/// Whether the index has this entry and its message, and has seen it within an hour. A scan then
/// needn't write it.
pub(super) fn is_up_to_date(sql: &Connection, entry: &Entry) -> Result<bool> {
    let known = sql.prepare_cached(SELECT_RECENT_ENTRY)?.query_row([&entry.id], read_entry);
    Ok(known.optional()?.as_ref() == Some(entry))
}

/// What [`insert_entry`] would return, without writing.
pub(super) fn read_known(sql: &Connection, entry: &Entry) -> Result<Entry> {
    let known = sql.prepare_cached(SELECT_ENTRY)?.query_row([&entry.id], read_entry).optional()?;
    let mut entry = known.unwrap_or_else(|| entry.clone());
    if entry.state == EntryState::Missing {
        entry.state = EntryState::Waiting;
    }
    Ok(entry)
}

/// The time and the sequence number of an entry, or else values that come before all entries.
pub(super) fn read_position(sql: &Connection, id: Option<String>) -> Result<(i64, i64)> {
    let position = sql.query_row(SELECT_POSITION, [id], |row| row.try_into());
    Ok(position.optional()?.unwrap_or((-1, 0)))
}

pub(super) fn read_stored(sql: &Connection, id: &str) -> Result<Stored> {
    let has_message = sql.prepare_cached(SELECT_HAS_MESSAGE)?.query_row([id], |row| row.get(0));
    Ok(match has_message.optional()? {
        None => Stored::Nothing,
        Some(false) => Stored::Entry,
        Some(true) => Stored::Message,
    })
}

/// Reads a row of `entries`. It takes columns by position, because looking up their names would
/// make long lists slow.
pub(crate) fn read_entry(row: &Row<'_>) -> Result<Entry> {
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
        moved_from: row.get(15)?,
        state: EntryState::from_number(row.get(16)?),
        is_committed: row.get(20)?,
        is_undecodable: row.get(21)?,
        is_duplicate: row.get(22)?,
        fault_offset: row.get(23)?,
    })
}

pub(super) fn select_message(sql: &Connection, entry: &Entry) -> Result<Option<Message>> {
    let mut select = sql.prepare_cached(SELECT_MESSAGE)?;
    select.query_row([&entry.id], |row| read_message(row, entry)).optional()
}

fn read_message(row: &Row<'_>, entry: &Entry) -> Result<Message> {
    let headers = serde_json::from_str(&row.get::<_, String>("headers")?)
        .map_err(|error| Error::FromSqlConversionFailure(0, Type::Text, error.into()))?;
    let long_key: Option<String> = row.get("long_key")?;
    Ok(Message {
        id: row.get("copy_id")?,
        headers,
        content_type: row.get("content_type")?,
        ordering_key: long_key.or_else(|| entry.ordering_key.clone()),
        published_at: row.get::<_, Option<i64>>("published_at")?.map(from_sql),
        body: row.get::<_, Vec<u8>>("body")?.into(),
    })
}

pub(crate) fn read_letter(row: &Row<'_>) -> Result<DeadLetter> {
    let entry = read_entry(row)?;
    let message = read_message(row, &entry)?;
    // `is_own` means that the rejecting host recorded the message, so its metadata can't be forged.
    // The column `tenant` shows that. It names the quota that the message counts towards, and the
    // messages that were read back from a dead-letter queue have separate quotas (`is_job_share`).
    let is_own = row.get::<_, Option<String>>("tenant")?.is_some_and(|share| !is_job_share(&share));
    Ok(DeadLetter { entry, message, is_own })
}

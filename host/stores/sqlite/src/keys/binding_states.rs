//! Remembers how far each handler has come with a message that several handlers get (C-20). In a
//! row, `due` is when the handler gets the message again, or null if it is done. `until` is when
//! the row expires. Everything here blocks.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::routing::{BindingState, MessageKey, STATE_TTL};
use rusqlite::{Connection, Row, params};

use crate::time::{after, now, to_sql};

const LOAD: &str = "
    SELECT handler, due - ?3 AS due_in FROM binding_states
    WHERE scope = ?1 AND hash = ?2 AND until > ?3";

/// Saves a state, but never replaces an unexpired "done".
const SAVE: &str = "
    INSERT INTO binding_states (scope, hash, handler, due, until) VALUES (?1, ?2, ?3, ?4, ?5)
    ON CONFLICT (scope, hash, handler) DO UPDATE SET due = excluded.due, until = excluded.until
    WHERE due IS NOT NULL OR until <= ?6";

const FORGET: &str = "DELETE FROM binding_states WHERE scope = ?1 AND hash = ?2";

/// Lists the handlers that have states in a scope. It steps through the index from one handler to
/// the next, so it reads only one row for each handler.
const HANDLERS: &str = "
    WITH RECURSIVE found (name) AS (
        SELECT ''
        UNION ALL
        SELECT (
            SELECT handler FROM binding_states INDEXED BY binding_states_by_handler
            WHERE scope = ?1 AND handler > name AND until > ?2 ORDER BY handler LIMIT 1
        ) FROM found WHERE name IS NOT NULL
    )
    SELECT name FROM found WHERE name <> ''";

const PURGE: &str = "
    DELETE FROM binding_states WHERE (scope, hash, handler) IN
        (SELECT scope, hash, handler FROM binding_states WHERE until <= ?1 ORDER BY until LIMIT ?2)";

/// The states of one message, by handler.
pub(crate) type States = BTreeMap<String, BindingState>;

/// One row of the table.
#[derive(Debug)]
pub(crate) struct SavedState {
    pub(crate) key: MessageKey,
    pub(crate) handler: String,
    pub(crate) state: BindingState,
}

/// A key that no message has.
pub(crate) fn unused_key() -> MessageKey {
    MessageKey { scope: "".into(), hash: [0; 16] }
}

pub(crate) fn load(connection: &Connection, key: &MessageKey) -> rusqlite::Result<States> {
    let mut statement = connection.prepare_cached(LOAD)?;
    let read_row = |row: &Row<'_>| Ok((row.get("handler")?, read_state(row)?));
    statement.query_map(params![&*key.scope, key.hash, to_sql(now())], read_row)?.collect()
}

pub(crate) fn save(connection: &Connection, saved: &SavedState) -> rusqlite::Result<()> {
    let SavedState { key, handler, state } = saved;
    let due = match *state {
        BindingState::Done => None,
        BindingState::DueIn(delay) => Some(to_sql(after(delay.min(STATE_TTL)))),
    };

    let parameters =
        params![&*key.scope, key.hash, handler, due, to_sql(after(STATE_TTL)), to_sql(now())];
    connection.prepare_cached(SAVE)?.execute(parameters).map(drop)
}

pub(crate) fn forget(connection: &Connection, key: &MessageKey) -> rusqlite::Result<()> {
    connection.prepare_cached(FORGET)?.execute(params![&*key.scope, key.hash]).map(drop)
}

pub(crate) fn handlers(connection: &Connection, scope: &str) -> rusqlite::Result<Vec<String>> {
    let mut statement = connection.prepare_cached(HANDLERS)?;
    statement.query_map(params![scope, to_sql(now())], |row| row.get(0))?.collect()
}

/// Removes up to `max` expired states. Returns how many.
pub(crate) fn purge(connection: &Connection, max: i64) -> rusqlite::Result<usize> {
    connection.prepare_cached(PURGE)?.execute([to_sql(now()), max])
}

pub(crate) fn read_saved(row: &Row<'_>) -> rusqlite::Result<SavedState> {
    let key = MessageKey { scope: row.get("scope")?, hash: row.get("hash")? };
    Ok(SavedState { key, handler: row.get("handler")?, state: read_state(row)? })
}

/// Reads the column `due_in`. It is null if the handler is done, and negative if it is overdue.
fn read_state(row: &Row<'_>) -> rusqlite::Result<BindingState> {
    Ok(match row.get::<_, Option<i64>>("due_in")? {
        None => BindingState::Done,
        Some(millis) => BindingState::DueIn(Duration::from_millis(millis.try_into().unwrap_or(0))),
    })
}

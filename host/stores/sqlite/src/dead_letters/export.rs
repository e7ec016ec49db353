//! Reads the whole index, to move it into a shared store.

use pumphouse_store::dead_letters::{StoredLetter, stored_size};
use rusqlite::{Connection, Result};

use super::rows::{read_entry, read_letter};

/// A page ends after this many letters, or when it has this many bytes.
const MAX_LETTERS: usize = 500;
const MAX_BYTES: i64 = 4 << 20;

const SELECT_AFTER: &str = "
    SELECT *, size IS NOT NULL AS has_message FROM entries LEFT JOIN messages USING (sequence)
    WHERE sequence > ? ORDER BY sequence";

/// Reads entries of all states in the order in which they were added.
pub(crate) struct Export {
    connection: Connection,
    last_sequence: i64,
}

impl Export {
    pub(crate) fn new(connection: Connection) -> Self {
        Self { connection, last_sequence: 0 }
    }

    /// Returns an empty page at the end.
    pub(crate) fn next_page(&mut self) -> Result<Vec<StoredLetter>> {
        let mut statement = self.connection.prepare_cached(SELECT_AFTER)?;
        let mut rows = statement.query([self.last_sequence])?;
        let (mut page, mut bytes) = (Vec::new(), 0);

        while page.len() < MAX_LETTERS
            && bytes < MAX_BYTES
            && let Some(row) = rows.next()?
        {
            let letter = if row.get("has_message")? {
                read_letter(row)?.into()
            } else {
                StoredLetter { entry: read_entry(row)?, message: None, is_own: false }
            };
            bytes += letter.message.as_ref().map_or(0, stored_size);
            self.last_sequence = row.get("sequence")?;
            page.push(letter);
        }
        Ok(page)
    }
}

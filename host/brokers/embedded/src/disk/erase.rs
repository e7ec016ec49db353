//! Erases removed messages from the database's files, soon after a dead letter was removed.
//!
//! A deleted row stays readable in the write-ahead log and in unused pages. That includes the
//! original of a dead letter, which was acknowledged like any other message. Overwriting each
//! message when it is acknowledged would write large ones twice, and need space on a full disk.

use std::time::Duration;

use super::database::Database;

/// The time from the removal of a dead letter to its erasure. All removals in that time share it.
pub(super) const DELAY: Duration = Duration::from_secs(5);

/// The largest database that is rewritten. Operations wait during that time.
const MAX_REWRITE_BYTES: usize = 16 << 20;

/// Does a part of the work, so that operations don't wait long. Returns true if it was the last.
pub(super) fn step(database: &mut Database) -> rusqlite::Result<bool> {
    let space = database.space()?;

    // Only a rewrite also removes the copies that SQLite leaves behind when it moves a row.
    if space.used <= MAX_REWRITE_BYTES && space.free > 4 * space.used {
        database.rewrite()?;
    } else if database.shrink()? && database.space()?.unused > 0 {
        return Ok(false);
    }

    database.truncate_wal()?;
    Ok(true)
}

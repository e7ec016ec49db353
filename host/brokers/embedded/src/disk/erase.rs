//! Erases removed messages from the database's files, soon after a dead letter was removed. An
//! operator who discards a dead letter expects its data to be gone.
//!
//! A deleted row stays readable in the write-ahead log and in unused pages. That includes the
//! original of a dead letter, which was acknowledged like any other message. We don't overwrite
//! each message when it is acknowledged, because that would write large messages twice, and would
//! need space on a full disk.

use std::time::Duration;

use super::database::Database;

/// The time from the removal of a dead letter to its erasure. One erasure covers all removals in
/// that time.
pub(super) const DELAY: Duration = Duration::from_secs(5);

/// The largest database that is rewritten. Operations wait during that time.
const MAX_REWRITE_BYTES: usize = 16 << 20;

/// Does one short step of the erasure, so that other operations don't wait long. Returns true if
/// the erasure is complete.
pub(super) fn step(database: &mut Database) -> rusqlite::Result<bool> {
    let space = database.space()?;

    // Prefer a rewrite, because nothing else removes the stale copies that SQLite leaves behind
    // when it moves a row. If the database is too large for that, or the disk too full, cut off the
    // unused pages instead.
    if space.used <= MAX_REWRITE_BYTES && space.free > 4 * space.used {
        database.rewrite()?;
    } else if database.shrink()? && database.space()?.unused > 0 {
        return Ok(false);
    }

    database.truncate_wal()?;
    Ok(true)
}

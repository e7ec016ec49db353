//! Refuses the writes of a dead-letter job whose lock has expired, because another job may have
//! taken over its queue.

use pumphouse_contract::store::KeyLock;
use pumphouse_store::dead_letters::LOCK_LOST;

use crate::database::{Database, Result};
use crate::key_hash::hash;
use crate::parameter::Parameter;

/// Runs `write` only if the lock is still valid. Returns whether it has changed a row, and fails if
/// the lock has expired. `write` is an `INSERT`, `UPDATE` or `DELETE` that must have the condition
/// `EXISTS (TABLE held)`. This function defines `held`, which has a row only while the lock is
/// valid.
///
/// The check and the write are one statement, so a host can't freeze between them.
pub(super) async fn write_if_held(
    database: &Database,
    lock: &KeyLock,
    write: &str,
    parameters: &[Parameter<'_>],
) -> Result<bool> {
    let (key_number, token_number) = (parameters.len() + 1, parameters.len() + 2);
    let statement = format!(
        "WITH held AS (SELECT WHERE pumphouse.is_held(${key_number}, ${token_number})),
            changed AS ({write} RETURNING 1)
        SELECT EXISTS (TABLE changed) AS has_changed FROM held"
    );

    let (key, token) = (hash(lock.key()).to_vec(), lock.token());
    let of_lock: [Parameter<'_>; 2] = [&key, &token];

    let rows = database.query(&statement, &[parameters, &of_lock].concat()).await?;
    let row = rows.first().ok_or_else(|| database.failure(LOCK_LOST))?;
    row.get("has_changed")
}

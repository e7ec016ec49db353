//! Refuses the writes of a job whose lease has ended.

use pumphouse_contract::dead_letters::LEASE_LOST;
use pumphouse_contract::store::KeyLease;
use tokio_postgres::types::Type;

use crate::database::{Database, Parameter, Result};
use crate::state::hash;

/// Runs an `INSERT`, `UPDATE` or `DELETE` that has the condition `EXISTS (TABLE held)`. Returns
/// whether it has changed a row. Fails if the lease has ended.
///
/// The check and the write are one statement, so a host can't freeze between them.
pub(super) async fn write_if_held(
    database: &Database,
    lease: &KeyLease,
    write: &str,
    parameters: &[Parameter<'_>],
) -> Result<bool> {
    let (key_number, token_number) = (parameters.len() + 1, parameters.len() + 2);
    let statement = format!(
        "WITH held AS (SELECT WHERE pumphouse.is_held(${key_number}, ${token_number})),
            changed AS ({write} RETURNING 1)
        SELECT EXISTS (TABLE changed) AS has_changed FROM held"
    );

    let (key, token) = (hash(lease.key()).to_vec(), lease.token());
    let of_lease: [Parameter<'_>; 2] = [(&key, Type::BYTEA), (&token, Type::INT8)];

    let rows = database.query(&statement, &[parameters, &of_lease].concat()).await?;
    let row = rows.first().ok_or_else(|| database.failure(LEASE_LOST.to_owned()))?;
    database.get(row, "has_changed")
}

//! Deletes expired rows. Every host does it, and skips the rows that another one has locked.

use std::sync::Weak;
use std::time::Duration;

use tokio::time::sleep;
use tokio_postgres::types::Type;

use crate::database::{Database, Result};
use crate::{binding_states, first_ids, jobs};

const INTERVAL: Duration = Duration::from_secs(30);
/// Keeps each statement short.
const MAX_ROWS: i64 = 5_000;

/// Returns the number of deleted keys. The other tables are small. Hosts stay for
/// `SILENT_HOST_RETENTION`.
const PURGE: &str = "
    WITH keys AS (
        DELETE FROM pumphouse.keys WHERE key = ANY (ARRAY(
            SELECT key FROM pumphouse.keys WHERE expires_at < now()
            ORDER BY expires_at LIMIT $1 FOR UPDATE SKIP LOCKED
        ))
        RETURNING 1
    ), calls AS (
        DELETE FROM pumphouse.unfinished_calls WHERE key IN (
            SELECT key FROM pumphouse.unfinished_calls WHERE expires_at < now()
            LIMIT $1 FOR UPDATE SKIP LOCKED
        )
    ), codes AS (
        DELETE FROM pumphouse.sign_in_codes WHERE hash IN (
            SELECT hash FROM pumphouse.sign_in_codes WHERE expires_at < now()
            FOR UPDATE SKIP LOCKED
        )
    ), hosts AS (
        DELETE FROM pumphouse.hosts WHERE id IN (
            SELECT id FROM pumphouse.hosts WHERE seen_at < now() - interval '1 hour'
            FOR UPDATE SKIP LOCKED
        )
    )
    SELECT count(*) AS deleted FROM keys";

/// Runs until the store is dropped.
pub(crate) async fn run(database: Weak<Database>) {
    while let Some(database) = database.upgrade() {
        if let Err(error) = purge(&database).await {
            tracing::debug!(%error, "expired entries not removed");
        }

        drop(database);
        sleep(INTERVAL).await;
    }
}

async fn purge(database: &Database) -> Result<()> {
    delete_in_steps(database, PURGE).await?;
    delete_in_steps(database, first_ids::PURGE).await?;
    delete_in_steps(database, binding_states::PURGE).await?;
    delete_in_steps(database, jobs::PURGE).await
}

async fn delete_in_steps(database: &Database, sql: &str) -> Result<()> {
    loop {
        let row = database.query_one(sql, &[(&MAX_ROWS, Type::INT8)]).await?;
        if database.get::<i64>(&row, "deleted")? < MAX_ROWS {
            return Ok(());
        }
    }
}

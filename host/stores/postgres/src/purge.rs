//! Deletes expired rows. Every host does it, and skips the rows that another one has locked.

use std::sync::Weak;
use std::time::Duration;

use tokio::time::sleep;

use crate::database::{Database, Result};
use crate::jobs;

const INTERVAL: Duration = Duration::from_secs(30);
/// The most rows that one statement deletes, so that each statement is short.
const MAX_ROWS: i64 = 5_000;

/// The tables that have `expires_at`, each with a column that identifies a row.
const EXPIRING: [(&str, &str); 5] = [
    ("keys", "key"),
    ("unfinished_calls", "key"),
    ("sign_in_codes", "hash"),
    ("first_ids", "key"),
    ("binding_states", "ctid"),
];

/// Deletes the hosts without a recent heartbeat. The interval must match `SILENT_HOST_RETENTION`.
const PURGE_HOSTS: &str = "
    DELETE FROM pumphouse.hosts WHERE id IN (
        SELECT id FROM pumphouse.hosts WHERE seen_at < now() - interval '1 hour'
        FOR UPDATE SKIP LOCKED
    )";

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
    for (table, id) in EXPIRING {
        let statement = format!(
            "WITH expired AS (
                DELETE FROM pumphouse.{table} WHERE {id} = ANY (ARRAY(
                    SELECT {id} FROM pumphouse.{table} WHERE expires_at < now()
                    ORDER BY expires_at LIMIT $1 FOR UPDATE SKIP LOCKED
                ))
                RETURNING 1
            )
            SELECT count(*) AS deleted FROM expired"
        );
        delete_in_steps(database, &statement).await?;
    }

    database.query(PURGE_HOSTS, &[]).await?;
    delete_in_steps(database, jobs::PURGE).await
}

async fn delete_in_steps(database: &Database, sql: &str) -> Result<()> {
    loop {
        let row = database.query_one(sql, &[&MAX_ROWS]).await?;
        if row.get::<i64>("deleted")? < MAX_ROWS {
            return Ok(());
        }
    }
}

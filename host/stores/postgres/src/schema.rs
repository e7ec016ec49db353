//! Creates and updates the tables.

use tokio_postgres::{Client, Error, GenericClient};

/// The n-th migration leads to schema version n. Add new ones at the end, and never change old
/// ones. They must finish within the time limit of a request, so don't rewrite large tables.
const MIGRATIONS: &[&str] = &[
    include_str!("../migrations/1_state.sql"),
    include_str!("../migrations/2_dead_letters.sql"),
    include_str!("../migrations/3_jobs.sql"),
    include_str!("../migrations/4_tokens.sql"),
    include_str!("../migrations/5_versions.sql"),
    include_str!("../migrations/6_values.sql"),
    include_str!("../migrations/7_logs.sql"),
    include_str!("../migrations/8_timeline.sql"),
    include_str!("../migrations/9_sign_in_codes.sql"),
    include_str!("../migrations/10_running_jobs.sql"),
    include_str!("../migrations/11_dead_letters_by_destination.sql"),
    include_str!("../migrations/12_binding_states.sql"),
    include_str!("../migrations/13_first_ids.sql"),
    include_str!("../migrations/14_token_expiry.sql"),
];

/// The schema version that this program writes, and the newest that it can read.
pub(crate) const VERSION: i32 = MIGRATIONS.len() as i32;

/// The number is "PUMP" in ASCII.
const LOCK: &str = "SELECT pg_advisory_xact_lock(1347767632)";

/// `CREATE SCHEMA IF NOT EXISTS` needs the right to create one, even if it exists.
const CREATE_SCHEMA: &str = "
    DO $$ BEGIN
        IF NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = 'pumphouse') THEN
            CREATE SCHEMA pumphouse;
        END IF;
    END $$;
    CREATE TABLE pumphouse.migrations (
        version integer PRIMARY KEY,
        applied_at timestamptz NOT NULL DEFAULT now()
    )";

const HAS_MIGRATIONS: &str =
    "SELECT FROM pg_tables WHERE schemaname = 'pumphouse' AND tablename = 'migrations'";

const SELECT_VERSION: &str = "SELECT coalesce(max(version), 0) FROM pumphouse.migrations";

/// Applies the missing migrations in one transaction. Returns the schema version, which may be
/// newer than [`VERSION`]. Any number of hosts can call this concurrently.
pub(crate) async fn migrate(client: &mut Client) -> Result<i32, Error> {
    if let Some(found @ VERSION..) = read_version(client).await? {
        return Ok(found);
    }

    let transaction = client.transaction().await?;
    transaction.batch_execute(LOCK).await?;
    // Another host may have migrated while this one waited for the lock.
    let found = read_version(&transaction).await?;
    if found.is_none() {
        transaction.batch_execute(CREATE_SCHEMA).await?;
    }

    let found = found.unwrap_or(0);
    for (version, migration) in (1..).zip(MIGRATIONS).filter(|(version, _)| *version > found) {
        let record = format!("INSERT INTO pumphouse.migrations (version) VALUES ({version})");
        transaction.batch_execute(migration).await?;
        transaction.batch_execute(&record).await?;
    }
    transaction.commit().await?;

    if found < VERSION {
        tracing::info!(from = found, to = VERSION, "shared store migrated");
    }
    Ok(found.max(VERSION))
}

/// Returns `None` for a new database.
async fn read_version(client: &(impl GenericClient + Sync)) -> Result<Option<i32>, Error> {
    if client.query_typed(HAS_MIGRATIONS, &[]).await?.is_empty() {
        return Ok(None);
    }
    client.query_typed(SELECT_VERSION, &[]).await?.pop().map(|row| row.try_get(0)).transpose()
}

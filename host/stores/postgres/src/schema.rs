//! Creates the tables, and reads their version.

use tokio_postgres::{Client, Error, GenericClient};

/// The version of `schema.sql` and [`FUNCTIONS`]. Each change to them, or to the JSON in the tables,
/// needs a higher version. A change to the tables or their JSON also needs a step in `migrations.rs`.
pub(crate) const VERSION: i32 = 20;
/// The oldest version that this program converts.
pub(crate) const FIRST_VERSION: i32 = 16;

/// Creates or replaces the functions for tenants on plans. Runs after `schema.sql`, and at the end of
/// each conversion.
pub(crate) const FUNCTIONS: &str =
    concat!(include_str!("signups/functions.sql"), include_str!("backlogs/functions.sql"));

/// An advisory lock, so that only one host creates or converts the tables. The number is "PUMP" in
/// ASCII.
pub(crate) const LOCK: &str = "SELECT pg_advisory_xact_lock(1347767632)";

/// Creates the schema and the table with its version. It avoids `CREATE SCHEMA IF NOT EXISTS`,
/// which needs the privilege to create schemas even if the schema exists.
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

const MAY_CREATE: &str = "
    SELECT coalesce(
        (SELECT has_schema_privilege(oid, 'CREATE') FROM pg_namespace WHERE nspname = 'pumphouse'),
        has_database_privilege(current_database(), 'CREATE')
    )";

const SELECT_VERSION: &str = "SELECT version FROM pumphouse.migrations ORDER BY 1 DESC LIMIT 1";

/// Creates the tables of a new database, in one transaction. Returns the database's schema version.
/// Any number of hosts can call this concurrently.
pub(crate) async fn create_if_new(client: &mut Client) -> Result<i32, Error> {
    if let Some(found) = read_version(client).await? {
        return Ok(found);
    }

    let transaction = client.transaction().await?;
    transaction.batch_execute(LOCK).await?;
    // Another host may have created them while this one waited for the lock.
    if let Some(found) = read_version(&transaction).await? {
        transaction.commit().await?;
        return Ok(found);
    }

    let record = format!("INSERT INTO pumphouse.migrations (version) VALUES ({VERSION})");
    for statements in [CREATE_SCHEMA, include_str!("schema.sql"), FUNCTIONS, &record] {
        transaction.batch_execute(statements).await?;
    }
    transaction.commit().await?;

    tracing::info!(version = VERSION, "shared store created");
    Ok(VERSION)
}

/// The database's schema version. `None` for a new database. Also `None` while a backup is being
/// restored and `migrations` is still empty. The host then tries to create the tables, fails
/// because some exist, and tries again later.
pub(crate) async fn read_version(
    client: &(impl GenericClient + Sync),
) -> Result<Option<i32>, Error> {
    if client.query_typed(HAS_MIGRATIONS, &[]).await?.is_empty() {
        return Ok(None);
    }
    client.query_typed(SELECT_VERSION, &[]).await?.pop().map(|row| row.try_get(0)).transpose()
}

/// Whether the role has the privileges for [`create_if_new`].
pub(crate) async fn may_create(client: &Client) -> Result<bool, Error> {
    client.query_typed(MAY_CREATE, &[]).await?.pop().map_or(Ok(false), |row| row.try_get(0))
}

//! Converts the tables of an older release.
//!
//! All steps share one transaction. If the host dies, the database still has its old version, and
//! the next start begins again.

use pumphouse_store::migrations::{self, DocumentRow, HistoryRow};
use tokio_postgres::types::Type;
use tokio_postgres::{Client, Error, Transaction};

use crate::schema::{FUNCTIONS, LOCK, VERSION, read_version};

/// A conversion may take long, but it must not keep the other hosts waiting while it is itself
/// frozen, or waits for a backup to end.
const SETTINGS: &str = "
    SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
    SET LOCAL statement_timeout = 0;
    SET LOCAL lock_timeout = '10s';
    SET LOCAL idle_in_transaction_session_timeout = '30s'";

/// Hosts read this table with each new connection and each heartbeat, so they wait for the result.
const BLOCK_NEW_CONNECTIONS: &str = "LOCK TABLE pumphouse.migrations";

/// Without this, an older host could write in its own format until its next heartbeat. It spares
/// the hosts that wait with the statement `$1` for their turn to convert.
const END_OTHER_CONNECTIONS: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE datname = current_database() AND usename = session_user AND pid != pg_backend_pid()
        AND application_name = current_setting('application_name') AND query != $1";

/// Fails while a backup is being restored, as the crate's documentation explains.
const RECORD_VERSION: &str =
    "INSERT INTO pumphouse.migrations (version) VALUES ($1) ON CONFLICT (version) DO NOTHING";

const OWNS_TABLES: &str = "
    SELECT bool_and(pg_has_role(tableowner, 'USAGE')) AND has_schema_privilege('pumphouse', 'CREATE')
    FROM pg_tables WHERE schemaname = 'pumphouse'";

/// Converts the database if it is older than [`VERSION`]. Any number of hosts can call this
/// concurrently.
pub(crate) async fn convert(client: &mut Client) -> Result<(), Error> {
    let sql = client.transaction().await?;
    sql.batch_execute(SETTINGS).await?;
    sql.batch_execute(LOCK).await?;
    // Another host may have converted it while this one waited for the lock.
    let Some(found @ ..VERSION) = read_version(&sql).await? else { return Ok(()) };

    tracing::info!(from = found, to = VERSION, "converting the shared store");
    sql.batch_execute(BLOCK_NEW_CONNECTIONS).await?;
    sql.query_typed(RECORD_VERSION, &[(&VERSION, Type::INT4)]).await?;
    sql.query_typed(END_OTHER_CONNECTIONS, &[(&LOCK, Type::TEXT)]).await?;

    if found < 17 {
        split_values(&sql).await?;
    }
    if found < 18 {
        sql.batch_execute(include_str!("migrations/18.sql")).await?;
    }
    if found < 19 {
        sql.batch_execute(include_str!("migrations/19.sql")).await?;
    }
    if found < 20 {
        sql.batch_execute(include_str!("migrations/20.sql")).await?;
    }
    sql.batch_execute(FUNCTIONS).await?;
    sql.commit().await?;

    tracing::info!(from = found, to = VERSION, "store converted");
    Ok(())
}

/// Whether the role has the privileges for [`convert`].
pub(crate) async fn may_convert(client: &Client) -> Result<bool, Error> {
    client.query_typed(OWNS_TABLES, &[]).await?.pop().map_or(Ok(false), |row| row.try_get(0))
}

async fn split_values(sql: &Transaction<'_>) -> Result<(), Error> {
    sql.batch_execute(include_str!("migrations/17.sql")).await?;

    let (mut histories, mut values) = (Vec::new(), Vec::new());
    for row in sql.query("DELETE FROM pumphouse.histories RETURNING *", &[]).await? {
        histories.push(HistoryRow {
            handler: row.try_get("handler")?,
            revision: row.try_get("revision")?,
            desired: row.try_get("desired")?,
            history: row.try_get("history")?,
        });
    }
    for row in sql.query("DELETE FROM pumphouse.secrets RETURNING *", &[]).await? {
        values.push(DocumentRow {
            name: row.try_get("handler")?,
            revision: row.try_get("revision")?,
            document: row.try_get("document")?,
        });
    }
    let new = migrations::split_values(histories, values);

    let insert = sql.prepare("INSERT INTO pumphouse.histories VALUES ($1, $2, $3, $4)").await?;
    for row in new.histories {
        sql.execute(&insert, &[&row.handler, &row.revision, &row.desired, &row.history]).await?;
    }
    let insert = sql.prepare("INSERT INTO pumphouse.secrets VALUES ($1, $2, $3)").await?;
    for row in new.secrets {
        sql.execute(&insert, &[&row.name, &row.revision, &row.document]).await?;
    }
    let insert = sql.prepare("INSERT INTO pumphouse.tenants VALUES ($1, $2, $3)").await?;
    for (name, row) in new.tenants {
        sql.execute(&insert, &[&name, &row.suspension, &row.reset_id]).await?;
    }
    Ok(())
}

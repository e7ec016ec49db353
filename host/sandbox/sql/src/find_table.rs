//! Finds or creates the table `pumphouse_marks` in a handler's database.
//!
//! The table's SQL comment lists the handlers that use it. Every role can read comments. So if a
//! handler gets a new role, the host still finds its old table, and doesn't silently start again
//! with an empty one.

use std::sync::atomic::Ordering;

use crate::connection::DatabaseConnection;
use crate::marks_table::{INSUFFICIENT_PRIVILEGE, MarksTable, advise};
use crate::pool::PooledConnection;
use crate::reply::WireError;
use crate::wire::MAX_REPLY_BYTES;

const DUPLICATE_TABLE: &str = "42P07";

const SESSION: &str = "
    SELECT pg_catalog.current_schemas(false),
        pg_catalog.quote_ident(COALESCE(pg_catalog.current_schema(), 'public')),
        pg_catalog.quote_ident(current_user)";
/// Finds the handler's table. Prefers a table whose comment lists the handler `$2`, then the first
/// one in the search path `$1`, then one that the role may write to.
///
/// Returns the table's schema, owner and comment, whether it is trusted, and whether we should add
/// the handler to its comment. A table isn't trusted if its owner could be another handler's role.
/// That owner could add triggers, which would run with this handler's privileges.
const FIND: &str = "
    SELECT quote_ident(nspname), quote_ident(rolname), description, is_trusted,
        NOT lists_handler AND pg_has_role(session_user, relowner, 'USAGE')
    FROM pg_class
    JOIN pg_namespace ON pg_namespace.oid = relnamespace JOIN pg_roles ON pg_roles.oid = relowner,
    concat(obj_description(pg_class.oid, 'pg_class')) AS description,
    LATERAL (
        SELECT $2::text = ANY (string_to_array(description, ' ')) AS lists_handler,
            rolsuper OR rolcreaterole OR pg_has_role(session_user, relowner, 'MEMBER') AS is_trusted
    ) AS checks
    WHERE relname = 'pumphouse_marks' AND relpersistence <> 't'
        AND (lists_handler OR is_trusted AND (nspname = ANY ($1::name[])
            OR has_table_privilege(session_user, pg_class.oid, 'INSERT')
                AND has_schema_privilege(session_user, relnamespace, 'USAGE')))
    ORDER BY lists_handler DESC, is_trusted DESC, array_position($1::name[], nspname), pg_class.oid
    LIMIT 1";

pub(crate) async fn find_or_create(pooled: &mut PooledConnection) -> Result<MarksTable, WireError> {
    let pool = pooled.pool.clone();
    let handler = pool.grant.handler.as_str();

    pooled.wire().execute_once(SESSION, &[]);
    let session = pooled.run(MAX_REPLY_BYTES).await?;
    let search_path = session.value(0);
    let own = MarksTable::new(&session.text(1), &session.text(2));

    let table = match find(pooled, handler, search_path, &own).await? {
        Some(table) => table,
        None => match create(pooled, own.clone()).await {
            // Another connection may have created it in the meantime.
            Err(error @ WireError::Refused(_)) => {
                find(pooled, handler, search_path, &own).await?.ok_or(error)?
            }
            created => created?,
        },
    };
    pool.has_used_marks.store(true, Ordering::Relaxed);
    Ok(table)
}

/// Returns the handler's existing table, if any. Fails if that table isn't trusted. `own` is the
/// table that the role would create, for the advice in that error.
async fn find(
    connection: &mut DatabaseConnection,
    handler: &str,
    search_path: &[u8],
    own: &MarksTable,
) -> Result<Option<MarksTable>, WireError> {
    connection.wire().execute_in_catalog(FIND, &[search_path, handler.as_bytes()]);
    let row = connection.run(MAX_REPLY_BYTES).await?;
    if row.rows.is_empty() {
        return Ok(None);
    }

    let (table, owner, comment) =
        (MarksTable::new(&row.text(0), &own.role), row.text(1), row.text(2));
    let (is_trusted, should_list_handler) = (row.value(3) == [1], row.value(4) == [1]);
    if !is_trusted {
        return Err(table.refuse(&owner, handler, own));
    }
    if should_list_handler {
        connection.wire().execute_in_catalog(&table.comment(&format!("{comment} {handler}")), &[]);
        connection.run(MAX_REPLY_BYTES).await?;
    }
    Ok(Some(table))
}

async fn create(pooled: &mut PooledConnection, table: MarksTable) -> Result<MarksTable, WireError> {
    let was_lost = pooled.pool.has_used_marks.load(Ordering::Relaxed);
    let definition = table.definition(&pooled.pool.grant.handler);
    for text in &definition {
        pooled.wire().execute_once(text, &[]);
    }
    if let Err(error) = pooled.run(MAX_REPLY_BYTES).await {
        let create_table = || format!("{}; {}", definition.join("; "), table.grant());
        let create_schema = || format!("CREATE SCHEMA AUTHORIZATION {}", table.role);
        let error = advise(error, INSUFFICIENT_PRIVILEGE, create_table);
        return Err(advise(error, DUPLICATE_TABLE, create_schema));
    }

    let (handler, database) = (&pooled.pool.grant.handler, &pooled.location);
    if was_lost {
        tracing::warn!(
            handler,
            database,
            table = table.name,
            "table of marks created again; messages that were handled before may be handled again"
        );
    } else {
        tracing::info!(handler, database, table = table.name, "table of marks created");
    }
    Ok(table)
}

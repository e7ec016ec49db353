//! Builds the SQL for a table `pumphouse_marks`. `marks.rs` runs the SQL.

use postgres_protocol::escape::escape_literal;
use pumphouse_contract::ports::SqlError;

use crate::reply::{ServerError, WireError};
use crate::wire::HostStatement;

/// Maximum size of the outgoing messages in one mark. A call may publish 10 MiB, and the rest is
/// room for their encoding.
pub(crate) const MAX_MESSAGES_BYTES: usize = 32 << 20;
/// The time at which a new mark expires. `$3` is its `ttl`.
pub(crate) const EXPIRY: &str =
    "pg_catalog.clock_timestamp() OPERATOR(pg_catalog.+) $3::pg_catalog.interval";

pub(crate) const INSUFFICIENT_PRIVILEGE: &str = "42501";
const UNDEFINED_COLUMN: &str = "42703";

/// A table of marks, and the role that uses it. Both names are quoted.
#[derive(Clone)]
pub(crate) struct MarksTable {
    /// The table's name, qualified with its schema.
    pub(crate) name: String,
    pub(crate) role: String,
}

impl MarksTable {
    pub(crate) fn new(schema: &str, role: &str) -> Self {
        Self { name: format!("{schema}.pumphouse_marks"), role: role.to_owned() }
    }

    /// Appends the SQL that lets the role use the table, if the error has a known cause.
    pub(crate) fn advise(&self, error: WireError) -> WireError {
        let upgrade = || {
            let name = &self.name;
            format!("ALTER TABLE {name} ADD kept_until timestamptz, ADD id_hash bigint")
        };
        advise(advise(error, INSUFFICIENT_PRIVILEGE, || self.grant()), UNDEFINED_COLUMN, upgrade)
    }

    pub(crate) fn definition(&self, handler: &str) -> [String; 3] {
        let name = &self.name;
        let table = format!(
            "CREATE TABLE {name} (scope text COLLATE \"C\", key text COLLATE \"C\", \
             expires_at timestamptz NOT NULL, kept_until timestamptz, id_hash bigint, \
             messages bytea NOT NULL DEFAULT '', PRIMARY KEY (scope, key))"
        );
        [table, format!("CREATE INDEX ON {name} (scope, expires_at)"), self.comment(handler)]
    }

    pub(crate) fn comment(&self, text: &str) -> String {
        format!("COMMENT ON TABLE {} IS {}", self.name, escape_literal(text.trim()))
    }

    pub(crate) fn grant(&self) -> String {
        format!("GRANT SELECT, INSERT, UPDATE, DELETE ON {} TO {}", self.name, self.role)
    }

    /// The error for a table whose comment lists the handler, but whose owner isn't trusted. Any
    /// role can write such a comment, so this may be an attack. The error therefore says when it is
    /// safe to grant access, instead of simply advising that.
    pub(crate) fn refuse(&self, owner: &str, handler: &str, own: &Self) -> WireError {
        let Self { name, role } = self;
        let message = format!(
            "{name} claims to have the handler's marks, but the role {owner} owns it; only if that \
             was this handler's role, let an administrator run `GRANT {owner} TO {role}` and keep \
             the old search_path; otherwise, run this as {role}: `{}`",
            own.definition(handler).join("; ")
        );
        let error = Box::new(SqlError::new(INSUFFICIENT_PRIVILEGE, message));
        WireError::Refused(ServerError { error, was_raised: false })
    }
}

/// If the error has this code, appends the SQL that fixes the problem.
pub(crate) fn advise(mut error: WireError, code: &str, sql: impl FnOnce() -> String) -> WireError {
    if let WireError::Refused(refusal) = &mut error
        && refusal.error.code == code
    {
        let message = &mut refusal.error.message;
        *message = format!("{message}; for `deduplicate`, let an administrator run `{}`", sql());
    }
    error
}

/// The statements for the table that a connection has found.
pub(crate) struct MarkStatements {
    pub(crate) table: MarksTable,
    /// Inserts a mark, or delays the removal of the key's existing mark. Returns the row's id hash
    /// and messages, whether it is new, and whether it has expired.
    insert: String,
    /// Saves the outgoing messages `$5` in a mark. If `$6` is true, also restarts the mark's `ttl`.
    store: String,
}

impl MarkStatements {
    pub(crate) fn new(table: MarksTable) -> Self {
        let name = &table.name;
        let insert = format!(
            "INSERT INTO {name} AS mark (scope, key, expires_at, id_hash) VALUES ($1, $2, {EXPIRY}, $4)
             ON CONFLICT (scope, key) DO UPDATE SET kept_until = GREATEST(mark.kept_until, {EXPIRY})
             RETURNING id_hash, pg_catalog.substr(messages, 1, {MAX_MESSAGES_BYTES}),
                kept_until IS NULL, expires_at OPERATOR(pg_catalog.<=) pg_catalog.clock_timestamp()"
        );
        // The row always exists, but this doesn't use a plain `UPDATE`, which would search the
        // index. In a serializable transaction, that search would conflict with the marks that
        // other calls insert.
        let store = format!(
            "INSERT INTO {name} AS mark (scope, key, expires_at, id_hash, messages)
             VALUES ($1, $2, {EXPIRY}, $4, $5)
             ON CONFLICT (scope, key) DO UPDATE SET messages = excluded.messages,
                expires_at = CASE WHEN $6 THEN excluded.expires_at ELSE mark.expires_at END"
        );
        Self { table, insert, store }
    }

    pub(crate) fn all(&self) -> [HostStatement<'_>; 2] {
        [("pumphouse_insert_mark", &self.insert), ("pumphouse_store_messages", &self.store)]
    }
}

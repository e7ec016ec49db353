//! Notices if a connection reads a table that another connection has changed without committing, or
//! changes one in which another has locked rows. On a separate connection it wouldn't see those
//! changes, or would wait.
//!
//! The server counts each table's scans and writes in the call's transaction. We compare those
//! counts only while the connections' work alternates.

use std::collections::{BTreeMap, BTreeSet};

use crate::errors::Result;
use crate::server::Server;

/// The counts may include earlier calls, so the locks say which tables this call has used, and
/// which it has written or locked. A `TRUNCATE` or a change of the schema shows only in its lock.
const COUNTS: &str = "
    WITH locks AS (
        SELECT relation,
            pg_catalog.bool_or(mode NOT IN ('AccessShareLock', 'RowShareLock')) AS writes,
            pg_catalog.bool_or(mode NOT IN ('AccessShareLock', 'RowExclusiveLock')) AS locks,
            pg_catalog.bool_or(mode = 'AccessExclusiveLock') AS redefines
        FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'relation'
        GROUP BY relation
    )
    SELECT relid::pg_catalog.text, relname::pg_catalog.text, seq_scan + COALESCE(idx_scan, 0),
        CASE WHEN relid IN (SELECT relation FROM locks WHERE redefines)
            THEN -1 - (n_tup_ins + n_tup_upd + n_tup_del)
            WHEN relid IN (SELECT relation FROM locks WHERE writes)
            THEN NULLIF(n_tup_ins + n_tup_upd + n_tup_del, 0) END,
        CASE WHEN relid IN (SELECT relation FROM locks WHERE locks) THEN true END
    FROM pg_catalog.pg_stat_xact_user_tables WHERE relid = ANY (ARRAY(SELECT relation FROM locks))";

#[derive(Default)]
struct Counts {
    scans: Option<String>,
    writes: Option<String>,
}

/// What other connections must respect of a transaction's work.
#[derive(Clone, Copy, Default)]
pub(crate) struct Claims {
    pub(crate) changes: bool,
    pub(crate) locks: bool,
}

/// The ids of tables, by the number of an open transaction.
type Tables = BTreeMap<u64, BTreeSet<String>>;

#[derive(Default)]
pub(crate) struct Visibility {
    /// By the table's id.
    counts: BTreeMap<String, Counts>,
    changed: Tables,
    locked: Tables,
}

impl Visibility {
    /// Whether another transaction has changed or locked a table.
    pub(crate) fn must_watch(&self, transaction: u64) -> bool {
        self.changed.keys().chain(self.locked.keys()).any(|other| *other != transaction)
    }

    /// Counts the work since the last time as that of `transaction`, and remembers its `claims`.
    /// Returns how that work has ignored the claims of another transaction.
    pub(crate) async fn compare(
        &mut self,
        server: Server<'_>,
        transaction: u64,
        claims: Claims,
    ) -> Result<Option<String>> {
        let mut problem = None;
        for row in server.execute(COUNTS).await?.rows {
            let Ok([Some(id), Some(name), scans, writes, locks]) = <[_; 5]>::try_from(row) else {
                continue;
            };
            let before = self.counts.entry(id.clone()).or_default();
            let has_read = scans != before.scans;
            let has_written = writes.is_some() && writes != before.writes;

            let is_claimed = |tables: &Tables| {
                tables.iter().any(|(other, ids)| *other != transaction && ids.contains(&id))
            };
            if has_read && is_claimed(&self.changed) {
                problem = Some(format!(
                    "reads the table {name}, perhaps for a foreign key, which another connection \
                     has changed without committing"
                ));
            } else if has_read && has_written && is_claimed(&self.locked) {
                problem =
                    Some(format!("changes the table {name}, which another connection has locked"));
            }

            if claims.locks && locks.is_some() {
                self.locked.entry(transaction).or_default().insert(id.clone());
            }
            if claims.changes && has_written {
                self.changed.entry(transaction).or_default().insert(id);
            }
            *before = Counts { scans, writes };
        }
        Ok(problem)
    }

    /// Call this when the transaction's work is committed or undone.
    pub(crate) fn forget(&mut self, transaction: u64) {
        self.changed.remove(&transaction);
        self.locked.remove(&transaction);
    }
}

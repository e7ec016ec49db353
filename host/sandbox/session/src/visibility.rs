//! Notices if a connection reads a table that another connection has changed without committing.
//! On a separate connection it wouldn't see those changes, or would wait for them.
//!
//! The server counts each table's scans and writes in the call's transaction. We compare those
//! counts only while the connections' work alternates.

use std::collections::{BTreeMap, BTreeSet};

use crate::errors::Result;
use crate::server::Server;

/// The counts may include earlier calls, so the locks say which tables this call has used, and
/// which it has written.
const COUNTS: &str = "
    WITH locks AS (
        SELECT relation, pg_catalog.bool_or(mode NOT IN ('AccessShareLock', 'RowShareLock')) AS writes
        FROM pg_catalog.pg_locks WHERE pid = pg_catalog.pg_backend_pid() AND locktype = 'relation'
        GROUP BY relation
    )
    SELECT relid::pg_catalog.text, relname::pg_catalog.text, seq_scan + COALESCE(idx_scan, 0),
        CASE WHEN relid IN (SELECT relation FROM locks WHERE writes)
            THEN n_tup_ins + n_tup_upd + n_tup_del END
    FROM pg_catalog.pg_stat_xact_user_tables WHERE relid = ANY (ARRAY(SELECT relation FROM locks))";

#[derive(Default)]
struct Counts {
    scans: Option<String>,
    writes: Option<String>,
}

#[derive(Default)]
pub(crate) struct Visibility {
    /// By the table's id.
    counts: BTreeMap<String, Counts>,
    /// The ids of the tables that each open transaction has changed, by its number.
    changed: BTreeMap<u64, BTreeSet<String>>,
}

impl Visibility {
    /// Whether another transaction has changed a table.
    pub(crate) fn must_watch(&self, transaction: u64) -> bool {
        self.changed.keys().any(|other| *other != transaction)
    }

    /// Counts the work since the last time as that of `transaction`, and remembers its writes if it
    /// `hides` them. Returns the name of a table that it has read, and another one has changed.
    pub(crate) async fn compare(
        &mut self,
        server: Server<'_>,
        transaction: u64,
        hides: bool,
    ) -> Result<Option<String>> {
        let mut seen = None;
        for row in server.execute(COUNTS).await?.rows {
            let Ok([Some(id), name, scans, writes]) = <[_; 4]>::try_from(row) else { continue };
            let before = self.counts.entry(id.clone()).or_default();

            let mut others = self.changed.iter().filter(|(other, _)| **other != transaction);
            if scans != before.scans && others.any(|(_, tables)| tables.contains(&id)) {
                seen = name;
            }
            if hides && writes.is_some() && writes != before.writes {
                self.changed.entry(transaction).or_default().insert(id);
            }
            *before = Counts { scans, writes };
        }
        Ok(seen)
    }

    /// Call this when the transaction's changes are committed or undone.
    pub(crate) fn forget(&mut self, transaction: u64) {
        self.changed.remove(&transaction);
    }
}

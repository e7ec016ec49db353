//! The last log lines of each handler of a single host.

use std::collections::BTreeMap;

use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::logs::{Logs, MAX_LINES, StoredLine};
use rusqlite::{Connection, Result, Row, params};

use super::{TenantDatabase, names_of};

const SELECT_LAST_NUMBER: &str = "SELECT coalesce(max(number), 0) FROM log_lines WHERE handler = ?";
const SELECT_LINES: &str =
    "SELECT number, line FROM log_lines WHERE handler = ? AND number > ? ORDER BY number";
const SELECT_HANDLERS: &str = "SELECT DISTINCT handler FROM log_lines";
const INSERT: &str = "INSERT INTO log_lines VALUES (?, ?, ?)";
const DELETE_OLD: &str = "DELETE FROM log_lines WHERE handler = ? AND number <= ?";
const DELETE_TENANT: &str = "DELETE FROM log_lines WHERE handler >= ? AND handler < ?";

impl Logs for TenantDatabase {
    fn append(&self, lines: BTreeMap<String, Vec<String>>) -> StoreResult<'_, ()> {
        self.run_if_room(move |sql| {
            let transaction = sql.transaction()?;
            for (handler, lines) in &lines {
                append(&transaction, handler, lines)?;
            }
            transaction.commit()
        })
    }

    fn read(&self, handler: String, after: u64) -> StoreResult<'_, Vec<StoredLine>> {
        self.run(move |sql| {
            let last = last_number(sql, &handler)?;
            // A cursor beyond the last line, as after a restore from a backup, reads all lines.
            let after = i64::try_from(after).ok().filter(|after| *after <= last).unwrap_or(0);
            sql.prepare_cached(SELECT_LINES)?.query_map(params![handler, after], read)?.collect()
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        self.run(move |sql| Ok(sql.execute(DELETE_TENANT, names_of(&tenant))? > 0))
    }
}

impl TenantDatabase {
    /// Copies the log lines to a shared store. Skips the handlers that already have lines there, so
    /// that nothing is copied twice if an interrupted move is repeated.
    pub(crate) async fn copy_logs(&self, to: &dyn Logs) -> Result<(), StoreError> {
        let handlers = self.run(|sql| -> Result<Vec<String>> {
            sql.prepare(SELECT_HANDLERS)?.query_map([], |row| row.get(0))?.collect()
        });

        for handler in handlers.await? {
            if to.read(handler.clone(), 0).await?.is_empty() {
                let lines = Logs::read(self, handler.clone(), 0).await?;
                let lines = lines.into_iter().map(|line| line.text).collect();
                to.append(BTreeMap::from([(handler, lines)])).await?;
            }
        }
        Ok(())
    }
}

fn append(sql: &Connection, handler: &str, lines: &[String]) -> Result<()> {
    let mut number = last_number(sql, handler)?;
    let mut insert = sql.prepare_cached(INSERT)?;
    for line in lines {
        number += 1;
        insert.execute(params![handler, number, line])?;
    }

    sql.prepare_cached(DELETE_OLD)?.execute(params![handler, number - MAX_LINES as i64])?;
    Ok(())
}

fn last_number(sql: &Connection, handler: &str) -> Result<i64> {
    sql.prepare_cached(SELECT_LAST_NUMBER)?.query_row([handler], |row| row.get(0))
}

fn read(row: &Row<'_>) -> Result<StoredLine> {
    let (number, text): (i64, String) = row.try_into()?;
    Ok(StoredLine { number: number.unsigned_abs(), text })
}

//! The last log lines of each handler.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::logs::{Logs, MAX_LINES, StoredLine};

use crate::database::{Database, Result, Row};

/// Appends the lines `$2` of the handlers `$1`. Each handler has a ring of `$3` rows in
/// `log_lines`, in which a new line overwrites the oldest. `later_lines` counts the handler's lines
/// that follow a line in this batch.
///
/// A handler's counter in `logs` stays locked until the commit, so its lines become visible in the
/// order of their numbers. A sequence wouldn't guarantee that. All hosts lock the counters in the
/// same order, which prevents deadlocks.
const APPEND: &str = "
    WITH lines AS (
        SELECT handler, line,
            row_number() OVER (PARTITION BY handler ORDER BY position DESC) - 1 AS later_lines
        FROM unnest($1, $2) WITH ORDINALITY AS given (handler, line, position)
    ), counters AS (
        INSERT INTO pumphouse.logs
        SELECT handler, count(*) FROM lines GROUP BY handler ORDER BY handler
        ON CONFLICT (handler) DO UPDATE SET last_number = logs.last_number + excluded.last_number
        RETURNING handler, last_number
    )
    INSERT INTO pumphouse.log_lines
    SELECT handler, (last_number - later_lines) % $3, last_number - later_lines, line
    FROM lines JOIN counters USING (handler) WHERE later_lines < $3
    ON CONFLICT (handler, slot) DO UPDATE SET number = excluded.number, line = excluded.line";

/// Reads the lines of handler `$1` after number `$2`. If `$2` is higher than the last line's
/// number, as after a restore from a backup, reads all lines. Clients poll this, so it first
/// compares `$2` with the handler's counter, and reads no lines if they are equal.
const SELECT_LINES: &str = "
    WITH counter AS (SELECT last_number FROM pumphouse.logs WHERE handler = $1)
    SELECT number, line FROM pumphouse.log_lines
    WHERE (SELECT last_number FROM counter) != $2
        AND handler = $1 AND (number > $2 OR $2 > (SELECT last_number FROM counter))
    ORDER BY number";

/// Deletes the lines of tenant `$1`. Returns a row if there were any.
const ERASE_TENANT: &str = "
    WITH counters AS (
        DELETE FROM pumphouse.logs WHERE handler >= $1 || '/' AND handler < $1 || '0'
        RETURNING handler
    ), lines AS (
        DELETE FROM pumphouse.log_lines WHERE handler = ANY (ARRAY(TABLE counters))
    )
    SELECT FROM counters LIMIT 1";

/// Has separate pools, so that slow readers can't delay writes until the host has to drop lines.
pub(crate) struct PostgresLogs {
    pub(crate) writer: Database,
    pub(crate) reader: Database,
}

impl Logs for PostgresLogs {
    fn append(&self, lines: BTreeMap<String, Vec<String>>) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let (mut handlers, mut texts) = (Vec::new(), Vec::new());
            for (handler, lines) in &lines {
                handlers.extend(std::iter::repeat_n(handler, lines.len()));
                texts.extend(lines);
            }

            let ring_size = MAX_LINES as i64;
            self.writer.query(APPEND, &[&handlers, &texts, &ring_size]).await.map(drop)
        })
    }

    fn read(&self, handler: String, after: u64) -> StoreResult<'_, Vec<StoredLine>> {
        Box::pin(async move {
            let after = i64::try_from(after).unwrap_or(i64::MAX);
            let rows = self.reader.query(SELECT_LINES, &[&handler, &after]).await?;
            rows.iter().map(read_line).collect()
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        Box::pin(async move { Ok(!self.reader.query(ERASE_TENANT, &[&tenant]).await?.is_empty()) })
    }
}

fn read_line(row: &Row<'_>) -> Result<StoredLine> {
    Ok(StoredLine { number: row.unsigned("number")?, text: row.get("line")? })
}

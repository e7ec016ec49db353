//! The index that finds the first message of an ordering key, however long the queue is.
//!
//! PostgreSQL uses the index only if a statement has exactly the expressions below. If you change
//! one of them, rename the index, so that hosts don't rely on an existing index with the old
//! expression.

use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::Warning;
use tokio::time::Instant;
use tokio_postgres::Row;

use crate::pool::{CallError, column};
use crate::queue::{Queue, with_policies};

/// How often a source looks for the index. Somebody may create or drop it at any time.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A hash of the row's key. Two keys with the same hash count as one. A message without a
/// key gets the hash of its id, and so waits for no other.
///
/// The expression never converts arbitrary JSON to text, because a huge number or deep nesting can
/// make that fail; see `print.sql`. The number 7 and the string "7" are the same key.
const KEY_HASH: &str = "coalesce(hashtextextended(CASE \
    WHEN jsonb_typeof(headers->'x-pgmq-group') = 'string' THEN nullif(headers->>'x-pgmq-group', '') \
    WHEN headers->'x-pgmq-group' BETWEEN '-1e40' AND '1e40' THEN round((headers->'x-pgmq-group')::numeric)::text \
    ELSE jsonb_hash(nullif(headers->'x-pgmq-group', 'null'))::text END, 0), hashint8extended(msg_id, 0))";

/// The order within a key. A message that was delivered before comes first, and the others follow
/// by id. So a message in progress stays first, even if one with a lower id is committed or becomes
/// due later.
const ORDER: &str = "(read_ct < 1), msg_id";

/// The time from which a message can be the first of its key, and so make the others wait. A
/// message that was sent with a delay can be first only once it is due. A message that was
/// delivered before always can, even while it waits for a retry.
const ELIGIBLE_AT: &str = "(CASE WHEN read_ct < 1 THEN vt ELSE '-infinity' END)";

/// Puts the index's expressions into a statement.
pub(crate) fn expand(template: &str) -> String {
    template
        .replace("{key_hash}", KEY_HASH)
        .replace("{order}", ORDER)
        .replace("{eligible_at}", ELIGIBLE_AT)
}

/// Creates the index if it's missing, and if the table is small and belongs to the host's role.
pub(crate) async fn create_if_possible(queue: &Queue) -> Result<(), CallError> {
    let Some(row) = describe(queue).await? else { return Ok(()) };
    let is_missing = column::<Option<bool>>(&row, "is_valid")?.is_none();
    if is_missing && column(&row, "may_create")? {
        let create = include_str!("sql/create_key_index.sql")
            .replace("{definition}", &definition(&queue.name));
        queue.query(&create, &[], queue.timeouts.admin).await?;
    }
    Ok(())
}

/// Warns if the index can't be used.
pub(crate) async fn check(queue: &Queue) -> Result<Option<Warning>, CallError> {
    let Some(row) = describe(queue).await? else { return Ok(None) };
    let name = &queue.name;
    Ok(find_problem(&row, name)?.map(|cause| {
        Warning::Setting(format!(
            "a backlog will slow down the ordered queue {name}, because {cause}"
        ))
    }))
}

/// Remembers whether a source can use the index.
#[derive(Default)]
pub(crate) struct KeyIndex(Mutex<LastCheck>);

#[derive(Default)]
struct LastCheck {
    time: Option<Instant>,
    problem: Option<String>,
}

impl KeyIndex {
    pub(crate) async fn is_usable(&self, queue: &Queue) -> Result<bool, CallError> {
        let is_due = self.0.lock().time.is_none_or(|time| time.elapsed() > CHECK_INTERVAL);
        if is_due && let Some(row) = Box::pin(describe(queue)).await? {
            let problem = find_problem(&row, &queue.name)?;
            *self.0.lock() = LastCheck { time: Some(Instant::now()), problem };
        }
        Ok(self.0.lock().problem.is_none())
    }

    /// Why the index can't be used, and the remedy.
    pub(crate) fn problem(&self) -> Option<String> {
        self.0.lock().problem.clone()
    }
}

/// Reads the state of the index, as the row of `key_index.sql`. `None` if the queue doesn't exist.
async fn describe(queue: &Queue) -> Result<Option<Row>, CallError> {
    let sql = with_policies(include_str!("sql/key_index.sql"));
    Ok(queue.query(&sql, &[], queue.timeouts.poll_margin).await?.pop())
}

fn find_problem(row: &Row, queue: &str) -> Result<Option<String>, CallError> {
    let mut problems = Vec::new();
    if column(row, "has_row_condition")? {
        problems.push("row-level security keeps the server from using an index: give the host's role a policy with `USING (true)`, and no restrictive one".to_owned());
    }
    // The column is NULL if the index doesn't exist.
    match column(row, "is_valid")? {
        Some(true) => {}
        Some(false) => problems.push(format!(
            "its index isn't complete: wait until it is built, or run `REINDEX INDEX CONCURRENTLY pgmq.{}`", identifier("pumphouse", queue)
        )),
        None => {
            let how = if column(row, "is_partitioned")? { "" } else { " CONCURRENTLY" };
            problems.push(format!(
                "it has no index for its keys: as the table's owner, run `CREATE INDEX{how} {}`",
                definition(queue)
            ));
        }
    }
    Ok((!problems.is_empty()).then(|| problems.join("; ")))
}

/// The text after `CREATE INDEX`.
fn definition(queue: &str) -> String {
    let (index, table) = (identifier("pumphouse", queue), identifier("q", queue));
    format!("{index} ON pgmq.{table} (({KEY_HASH}), {ORDER}, {ELIGIBLE_AT})")
}

/// The SQL identifier `PREFIX_QUEUE`, in quotes only if necessary. Operators copy statements from
/// the log, which escapes quotes, so a copied statement with quotes wouldn't run.
fn identifier(prefix: &str, queue: &str) -> String {
    if queue.contains(['-', '.']) {
        format!(r#""{prefix}_{queue}""#)
    } else {
        format!("{prefix}_{queue}")
    }
}

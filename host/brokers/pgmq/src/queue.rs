//! Runs statements on the table of one queue.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::{ErrorKind, Timeouts};
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::is_name;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_postgres::Row;

use crate::pool::{CallError, Pool};
use crate::statements::{Parameter, Planning};

/// pgmq's limit on the length of a queue's name.
const MAX_NAME_LEN: usize = 47;

/// The maximum number of concurrent statements per source or destination, so that a slow queue
/// can't take all connections of the pool.
pub(crate) const MAX_STATEMENTS: usize = 3;

/// The pause before retrying a statement that hit a lock. The caller holds no connection during the
/// pause.
const LOCK_PAUSE: Duration = Duration::from_millis(400);

/// The SQL expression for a message's id: `msg_id` plus the time of insertion. `msg_id` alone would
/// repeat after a queue is created again, restored or failed over. Deduplication would then skip
/// the new message, and a late ack of the old message would delete the new one.
const MESSAGE_ID: &str = "(msg_id || '-' || encode(timestamptz_send(enqueued_at), 'hex'))";

/// Checks a queue's name. The name is pasted into statements, so this check also prevents SQL
/// injection. Capital letters are refused because pgmq ignores case, so two tenants could otherwise
/// reach the same queue under different names.
pub(crate) fn check_name(name: &str) -> Result<(), TextError> {
    if is_name(name, "-_.", MAX_NAME_LEN) && !name.contains("--") && name == name.to_lowercase() {
        return Ok(());
    }
    Err(text_error!(
        "invalid queue name {name:?}; use up to {MAX_NAME_LEN} lowercase letters, digits, `_`, `.` \
         and single `-`"
    ))
}

/// Replaces `{policies}` in a statement with the subquery that examines the table's row-level
/// security.
pub(crate) fn with_policies(template: &str) -> String {
    template.replace("{policies}", include_str!("sql/policies.sql"))
}

pub(crate) struct Queue {
    pub(crate) name: String,
    pub(crate) timeouts: Timeouts,
    pool: Arc<Pool>,
    permits: Semaphore,
}

impl Queue {
    pub(crate) fn new(pool: Arc<Pool>, name: &str, timeouts: Timeouts) -> Result<Self, TextError> {
        check_name(name)?;
        Ok(Self { name: name.to_owned(), timeouts, pool, permits: Semaphore::new(MAX_STATEMENTS) })
    }

    /// Runs a statement that describes the queue in one row.
    pub(crate) async fn describe(
        &self,
        template: &str,
        parameters: &[Parameter<'_>],
    ) -> Result<Row, CallError> {
        let mut rows =
            self.query(&with_policies(template), parameters, self.timeouts.admin).await?;
        rows.pop().ok_or_else(|| CallError::unavailable("the answer is empty"))
    }

    /// Replaces `{queue}` and `{message_id}` in a statement, and runs it. If the statement hits a
    /// lock, tries again until the timeout is near.
    pub(crate) async fn query(
        &self,
        template: &str,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        self.run(template, Planning::EachTime, parameters, timeout).await
    }

    /// Like `query`, but lets the server reuse its plan. Use it for statements that run for every
    /// batch of messages, and only if one plan suits all values of the parameters.
    pub(crate) async fn query_prepared(
        &self,
        template: &str,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        self.run(template, Planning::Cached, parameters, timeout).await
    }

    async fn run(
        &self,
        template: &str,
        planning: Planning,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        let sql = template.replace("{queue}", &self.name).replace("{message_id}", MESSAGE_ID);
        let deadline = Instant::now() + timeout;
        let Ok(_permit) = timeout_at(deadline, self.permits.acquire()).await else {
            return Err(CallError::timed_out(timeout));
        };

        loop {
            let query = self.pool.query(&sql, planning, parameters, timeout);
            let Ok(result) = timeout_at(deadline, query).await else {
                self.pool.close_idle();
                return Err(CallError::timed_out(timeout));
            };

            let is_locked = result.as_ref().is_err_and(|error| error.kind == ErrorKind::Throttled);
            if !is_locked || Instant::now() + 2 * LOCK_PAUSE > deadline {
                return result;
            }
            sleep(LOCK_PAUSE).await;
        }
    }
}

//! Runs statements on the table of one queue.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::Timeouts;
use pumphouse_contract::{TextError, text_error};
use pumphouse_reader::parser::is_name;
use tokio::sync::Semaphore;
use tokio_postgres::Row;

use crate::pool::{CallError, Parameter, Pool};

/// pgmq's limit.
const MAX_NAME_LEN: usize = 47;

/// For each source and each destination, so that a slow one leaves connections for the others.
pub(crate) const MAX_STATEMENTS: usize = 3;

/// The id of a row's message. `msg_id` alone would repeat after a queue is created again, restored
/// or failed over. Deduplication would then drop the new message, and an old receipt delete it.
const MESSAGE_ID: &str = "(msg_id || '-' || encode(timestamptz_send(enqueued_at), 'hex'))";

/// Statements contain the name, so this also keeps SQL out of it. pgmq ignores the case of names,
/// which would let two tenants name one queue differently.
pub(crate) fn check_name(name: &str) -> Result<(), TextError> {
    if is_name(name, "-_.", MAX_NAME_LEN) && !name.contains("--") && name == name.to_lowercase() {
        return Ok(());
    }
    Err(text_error!(
        "invalid queue name {name:?}; use up to {MAX_NAME_LEN} lowercase letters, digits, `_`, `.` \
         and single `-`"
    ))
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

    /// Replaces `{queue}` and `{message_id}` in a statement, and runs it.
    pub(crate) async fn query(
        &self,
        template: &str,
        parameters: &[Parameter<'_>],
        timeout: Duration,
    ) -> Result<Vec<Row>, CallError> {
        let sql = template.replace("{queue}", &self.name).replace("{message_id}", MESSAGE_ID);
        let query = async {
            let _permit = self.permits.acquire().await;
            self.pool.query(&sql, parameters, timeout).await
        };

        tokio::time::timeout(timeout, query).await.unwrap_or_else(|_| {
            self.pool.close_idle();
            Err(CallError::timed_out(timeout))
        })
    }
}

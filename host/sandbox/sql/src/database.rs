//! Begins the transaction of a handler's call, and retries if that fails for a temporary reason.
//!
//! If the subscription deduplicates, the transaction first inserts a mark for each message. An
//! existing mark means that the message is a duplicate, and an uncommitted one makes the insertion
//! wait.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use pumphouse_contract::ports::{
    Begun, BegunBatch, BoxFuture, Database, DatabaseUnavailable, LockWait, Mark, RunawayStatement,
    StoredMark, TransactionMode,
};
use pumphouse_contract::scopes::Scopes;
use pumphouse_contract::store::IdHash;
use tokio::time::{Instant, sleep};

use crate::locks::LockWatcher;
use crate::marks::{self, MarkRow};
use crate::pool::{Pool, PooledConnection};
use crate::reply::WireError;
use crate::transaction::PostgresTransaction;
use crate::wire::MAX_REPLY_BYTES;

const RETRY_DELAY: Duration = Duration::from_millis(10);
/// The role's `lock_timeout` and `statement_timeout` end the wait for a mark with these codes.
const TIMEOUTS: [&str; 2] = ["55P03", "57014"];

pub(crate) struct PostgresDatabase(pub(crate) Arc<Pool>);

/// What to do about a key that already has a mark.
#[derive(Clone, Copy)]
enum Insert {
    /// Return that mark, or replace it if it has expired. This is for a single message.
    OrFind,
    /// Leave it as it is.
    OnlyNew,
}

/// What the insertion of marks has found.
#[derive(Default)]
struct Found {
    /// After [`Insert::OrFind`]: the existing mark that shows that the message was already handled.
    /// If there is one, the transaction has ended.
    stored: Option<StoredMark>,
    /// After [`Insert::OnlyNew`]: whether each mark was inserted.
    is_new: Vec<bool>,
}

impl Database for PostgresDatabase {
    fn begin(&self, mark: Option<Mark>) -> BoxFuture<'_, Result<Begun, DatabaseUnavailable>> {
        Box::pin(async move {
            let marks = Vec::from_iter(mark.map(MarkRow::new));
            Ok(match self.begin_with_retries(&marks, Insert::OrFind).await? {
                (_, Found { stored: Some(mark), .. }) => Begun::Handled(mark),
                (pooled, _) => Begun::Open(Arc::new(PostgresTransaction::new(pooled, marks))),
            })
        })
    }

    fn begin_batch(
        &self,
        marks: Vec<Mark>,
    ) -> BoxFuture<'_, Result<BegunBatch, DatabaseUnavailable>> {
        Box::pin(async move {
            let marks = Vec::from_iter(marks.into_iter().map(MarkRow::new));
            let (pooled, Found { is_new, .. }) =
                self.begin_with_retries(&marks, Insert::OnlyNew).await?;

            let inserted = marks.into_iter().zip(&is_new).filter(|(_, is_new)| **is_new);
            let inserted = inserted.map(|(mark, _)| mark).collect();
            Ok(BegunBatch {
                transaction: Arc::new(PostgresTransaction::new(pooled, inserted)),
                is_new,
            })
        })
    }

    fn check(&self, needs_marks: bool) -> BoxFuture<'_, Result<(), DatabaseUnavailable>> {
        Box::pin(async move {
            let mark = needs_marks.then(|| {
                let key = rand::random::<u64>().to_string();
                MarkRow::new(Mark {
                    scope: "check".into(),
                    key,
                    id: IdHash(0),
                    ttl: Duration::ZERO,
                })
            });
            self.begin_with_retries(mark.as_slice(), Insert::OrFind).await.map(drop)
        })
    }

    fn scopes(&self) -> Option<&dyn Scopes> {
        Some(self)
    }

    fn transactions(&self) -> TransactionMode {
        self.0.grant.transactions
    }

    fn runaway_statement(&self) -> Option<RunawayStatement> {
        self.0.runaway_statement()
    }

    fn lock_wait(&self) -> Option<LockWait> {
        self.0.lock_waits.recent()
    }
}

impl PostgresDatabase {
    async fn begin_with_retries(
        &self,
        marks: &[MarkRow],
        insert: Insert,
    ) -> Result<(PooledConnection, Found), DatabaseUnavailable> {
        if !marks.is_empty() && self.transactions() == TransactionMode::Manual {
            let text = "`deduplicate` doesn't work with manual transactions";
            return Err(DatabaseUnavailable::Other(text.to_owned()));
        }

        let mut first_attempt = None;
        loop {
            let mut pooled = self.0.acquire().await?;
            let start = *first_attempt.get_or_insert_with(Instant::now);
            let watcher = LockWatcher::new(&pooled);
            let error = match watcher.run(begin(&mut pooled, marks, insert), |_| {}).await {
                // The session has become read-only. Its settings were reset after the last call, so
                // the cause is a failover, not the handler.
                Ok(_) if pooled.backend.wire.became_read_only && !pooled.backend.is_read_only => {
                    WireError::ReadOnly
                }
                Ok(found) => return Ok((pooled, found)),
                Err(error) => error,
            };

            let has_time = start.elapsed() < pooled.max_wait;
            let text = format!("{}: {error}", pooled.location);
            match error {
                // The insertion waited for another transaction's mark, and got a conflict or a
                // timeout. Try again in a new transaction. At isolation levels above
                // `read committed`, the old one could never see a mark that was committed after it
                // began.
                WireError::Refused(error)
                    if has_time
                        && (error.is_conflict() || TIMEOUTS.contains(&&*error.error.code)) =>
                {
                    drop(pooled);
                    sleep(RETRY_DELAY).await;
                }
                // The insertion timed out while it waited for a lock. That is no outage, so try
                // again. Another host that has frozen can keep the mark locked for longer than the
                // call's deadline.
                WireError::MarksTimeout(_) if has_time && self.lock_wait().is_some() => {
                    pooled.discard();
                }
                WireError::Unresponsive | WireError::MarksTimeout(_) => {
                    self.0.expire_connections();
                    return Err(self.0.report_outage(DatabaseUnavailable::Other(text)));
                }
                // The server may have restarted while the connection was idle, or the table of
                // marks may be gone. Another connection may succeed.
                _ if has_time && !pooled.is_new => pooled.discard(),
                _ => {
                    pooled.discard();
                    return Err(DatabaseUnavailable::Other(text));
                }
            }
        }
    }
}

async fn begin(
    pooled: &mut PooledConnection,
    marks: &[MarkRow],
    insert: Insert,
) -> Result<Found, WireError> {
    let cache_generation = pooled.pool.cache_generation.load(Ordering::Relaxed);
    if marks.is_empty() {
        let mode = pooled.pool.grant.transactions;
        pooled.begin(mode, cache_generation);
        return pooled.run(MAX_REPLY_BYTES).await.map(|_| Found::default());
    }

    let deadline = pooled.pool.grant.deadline;
    marks::with_timeout(deadline, begin_with_marks(pooled, marks, insert, cache_generation)).await
}

async fn begin_with_marks(
    pooled: &mut PooledConnection,
    marks: &[MarkRow],
    insert: Insert,
    cache_generation: u64,
) -> Result<Found, WireError> {
    let statements = marks::prepare(pooled).await?;
    pooled.begin(TransactionMode::PerCall, cache_generation);
    let (Insert::OrFind, [mark]) = (insert, marks) else {
        return Ok(Found { stored: None, is_new: statements.insert_new(pooled, marks).await? });
    };

    let stored = statements.insert(pooled, mark).await?;
    if stored.is_some() {
        // The insertion has extended the existing mark's `kept_until`, which delays its removal.
        // Commit that.
        pooled.commit().await?;
    }
    Ok(Found { stored, is_new: Vec::new() })
}

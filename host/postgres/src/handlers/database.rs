//! Begins transactions.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::ports::{Begun, BoxFuture, Database, DatabaseUnavailable, Mark};
use tokio::time::{Instant, sleep};

use super::marks::{self, MarkRow};
use super::pool::{Lease, Pool};
use super::transaction::PostgresTransaction;
use super::wire::{MAX_REPLY_BYTES, WireError};

const RETRY_DELAY: Duration = Duration::from_millis(10);
/// The role's `lock_timeout` and `statement_timeout` end the wait for a mark with these codes.
const TIMEOUTS: [&str; 2] = ["55P03", "57014"];

pub(super) struct PostgresDatabase(pub(super) Arc<Pool>);

impl Database for PostgresDatabase {
    fn begin(&self, mark: Option<Mark>) -> BoxFuture<'_, Result<Begun, DatabaseUnavailable>> {
        Box::pin(async move {
            let mark = mark.map(MarkRow::new);
            Ok(match self.begin_with_retries(mark.as_ref()).await? {
                (_, Some(messages)) => Begun::Handled(messages),
                (lease, None) => Begun::Open(Arc::new(PostgresTransaction::new(lease, mark))),
            })
        })
    }

    fn check(&self, needs_marks: bool) -> BoxFuture<'_, Result<(), DatabaseUnavailable>> {
        Box::pin(async move {
            let mark = needs_marks.then(|| {
                let key = rand::random::<u64>().to_string();
                MarkRow::new(Mark { scope: "check".into(), key, ttl: Duration::ZERO })
            });
            self.begin_with_retries(mark.as_ref()).await.map(drop)
        })
    }
}

impl PostgresDatabase {
    /// Also returns the messages of the mark, if it existed. Then the transaction has ended.
    async fn begin_with_retries(
        &self,
        mark: Option<&MarkRow>,
    ) -> Result<(Lease, Option<Bytes>), DatabaseUnavailable> {
        let mut first_attempt = None;
        loop {
            let mut lease = self.0.acquire().await?;
            let start = *first_attempt.get_or_insert_with(Instant::now);
            let error = match begin(&mut lease, mark).await {
                Ok(messages) => return Ok((lease, messages)),
                Err(error) => error,
            };

            let has_time = start.elapsed() < lease.max_wait;
            let text = format!("{}: {error}", lease.location);
            match error {
                // Above `read committed`, only a new transaction can see a mark that it waited for.
                WireError::Refused(error)
                    if has_time
                        && (error.is_conflict() || TIMEOUTS.contains(&&*error.error.code)) =>
                {
                    drop(lease);
                    sleep(RETRY_DELAY).await;
                }
                WireError::Silent => {
                    self.0.expire_connections();
                    return Err(self.0.report_outage(text));
                }
                // The server may have restarted while the connection was idle, or lost the table.
                _ if has_time && !lease.is_new => lease.discard(),
                _ => {
                    lease.discard();
                    return Err(DatabaseUnavailable(text));
                }
            }
        }
    }
}

async fn begin(lease: &mut Lease, mark: Option<&MarkRow>) -> Result<Option<Bytes>, WireError> {
    let cache_generation = lease.pool.cache_generation.load(Ordering::Relaxed);
    let Some(mark) = mark else {
        lease.begin(cache_generation);
        return lease.run(MAX_REPLY_BYTES).await.map(|_| None);
    };

    let statements = marks::prepare(lease).await?;
    lease.begin(cache_generation);
    let messages = statements.insert(lease, mark).await?;
    if messages.is_some() {
        // Keeps the new expiry.
        lease.commit(None).await?;
    }
    Ok(messages)
}

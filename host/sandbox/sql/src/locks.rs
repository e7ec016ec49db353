//! Finds out whether a handler's slow statement waits for a lock, so that the host can report that.
//! The statement's own connection is busy, so a second connection asks the server.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::LockWait;
use tokio::time::{Instant, sleep, timeout};

use crate::address::ANSWER_TIMEOUT;
use crate::login::Server;
use crate::pool::{LockWaits, Pool, PooledConnection};

const MIN_INTERVAL: Duration = Duration::from_millis(500);
const MAX_INTERVAL: Duration = Duration::from_secs(2);
/// How long the handler's status shows a wait for a lock after it was last seen. This is longer
/// than the interval between checks, so that the status doesn't flicker from call to call.
const SHOWN_FOR: Duration = Duration::from_secs(5);

/// Returns `BACKEND=HOLDER` for each of the role's backends (server processes) that waits for a
/// lock. A backend may be queued behind other waiters, so `HOLDER` is the id of the process at the
/// end of that chain.
const FIND_WAITS: &str = "
    SELECT string_agg(concat(pid, '/', extract(epoch FROM backend_start), '=', (
        WITH RECURSIVE blockers (blocker) AS (
            SELECT unnest(pg_blocking_pids(pid))
            UNION SELECT unnest(pg_blocking_pids(blocker)) FROM blockers
        )
        SELECT min(blocker) FROM blockers WHERE pg_blocking_pids(blocker) = '{}'
    )), ' ')
    FROM pg_stat_activity WHERE usename = session_user AND wait_event_type = 'Lock'";

impl LockWaits {
    pub(crate) fn recent(&self) -> Option<LockWait> {
        self.last.lock().filter(|(at, _)| at.elapsed() < SHOWN_FOR).map(|(_, wait)| wait)
    }
}

/// Watches the statements of one connection.
pub(crate) struct LockWatcher {
    pool: Arc<Pool>,
    server: Arc<Server>,
    backend: Arc<str>,
}

impl LockWatcher {
    pub(crate) fn new(pooled: &PooledConnection) -> Self {
        let (server, backend) = (pooled.backend.server.clone(), pooled.backend.id.clone());
        Self { pool: pooled.pool.clone(), server, backend }
    }

    /// Runs a request, and calls `report` whenever it learns whether the request waits for a lock.
    pub(crate) async fn run<F: Future>(
        self,
        request: F,
        report: impl Fn(Option<LockWait>),
    ) -> F::Output {
        let interval = (self.pool.grant.deadline / 2).clamp(MIN_INTERVAL, MAX_INTERVAL);
        let watch = async {
            loop {
                sleep(interval).await;
                report(Box::pin(self.find_wait(interval)).await);
            }
        };

        let output = tokio::select! {
            biased;
            output = request => output,
            never = watch => never,
        };
        report(None);
        output
    }

    /// Returns the lock wait of this connection, if it has one. Reuses the server's last answer if
    /// that is younger than `max_age`.
    async fn find_wait(&self, max_age: Duration) -> Option<LockWait> {
        let LockWaits { answer, last } = &self.pool.lock_waits;
        let mut answer = answer.lock().await;
        if answer.as_ref().is_none_or(|(at, _)| at.elapsed() >= max_age) {
            let _guard = self.pool.extra_connection.lock().await;
            let reply = timeout(ANSWER_TIMEOUT, self.server.query(FIND_WAITS, &[])).await;
            let waits = reply.ok().flatten().map(|reply| reply.text(0));
            *answer = Some((Instant::now(), waits.unwrap_or_default()));
        }

        let (_, waits) = answer.as_ref()?;
        let mut waits = waits.split(' ').filter_map(|wait| wait.split_once('='));
        let (_, holder) = waits.find(|(backend, _)| *backend == &*self.backend)?;
        let wait = LockWait { holder: holder.parse().ok()? };
        *last.lock() = Some((Instant::now(), wait));
        Some(wait)
    }
}

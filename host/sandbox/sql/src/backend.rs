//! Identifies a connection's backend, and terminates it, so that a handler's statement can't keep
//! running after its call.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::TextError;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_postgres::CancelToken;

use crate::address::ANSWER_TIMEOUT;
use crate::login::Server;
use crate::wire::Wire;

/// The delays after the first three attempts to terminate a process.
const TERMINATE_DELAYS: [Duration; 3] =
    [Duration::from_millis(500), Duration::from_secs(1), Duration::from_secs(2)];
/// The delay after each further attempt.
const RUNAWAY_DELAY: Duration = Duration::from_secs(30);

/// Describes the session's own backend. The first column is the backend's id, which includes its
/// start time, because the server reuses process ids.
const IDENTIFY: &str = "
    SELECT concat(pid, '/', extract(epoch FROM backend_start)), system_identifier::text,
        session_user::text, current_database()::text, current_setting('transaction_read_only'),
        pid::text
    FROM pg_stat_get_activity(pg_backend_pid()), pg_control_system()";
const TERMINATE: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
    WHERE concat(pid, '/', extract(epoch FROM backend_start)) = $1::text";

/// The server, role and database that a URL connects to.
#[derive(Clone)]
pub(crate) struct Identity {
    /// PostgreSQL's `system_identifier` of the server. It is the same at all of the server's
    /// addresses, and on its standbys.
    pub(crate) system: String,
    pub(crate) role: String,
    pub(crate) database: String,
}

/// The process that PostgreSQL runs for one connection, and the wire to it.
pub(crate) struct Backend {
    pub(crate) wire: Wire,
    pub(crate) server: Arc<Server>,
    pub(crate) identity: Identity,
    pub(crate) is_read_only: bool,
    pub(crate) id: Arc<str>,
    pub(crate) process: u32,
    cancel_token: CancelToken,
}

impl Backend {
    pub(crate) async fn start(server: Arc<Server>) -> Result<Self, TextError> {
        let (mut wire, cancel_token) = server.log_in().await?;
        wire.execute_in_catalog(IDENTIFY, &[]);
        let row = wire.run().await.map_err(TextError::new)?;

        let identity = Identity { system: row.text(1), role: row.text(2), database: row.text(3) };
        let is_read_only = row.value(4) == b"on";
        let (id, process) = (row.text(0).into(), row.text(5).parse().unwrap_or_default());
        Ok(Self { wire, server, identity, is_read_only, id, process, cancel_token })
    }

    /// Tries for a few seconds to end the process. Returns `false` if it is still running. If the
    /// server is unreachable, the process counts as ended.
    ///
    /// This first asks the server to cancel the statement. But a statement can catch that error and
    /// go on, so this may have to open another connection, and terminate the process from there.
    /// The lock `extra_connection` allows only one such connection at a time.
    pub(crate) async fn try_stop(&mut self, extra_connection: &Mutex<()>) -> bool {
        self.wire.request_close().await;
        let is_unreachable = self.wire.pending > 0 && !self.server.cancel(&self.cancel_token).await;
        if is_unreachable || self.wire.is_closed().await {
            return true;
        }

        for delay in TERMINATE_DELAYS {
            if self.terminate_and_wait(extra_connection, delay).await {
                return true;
            }
        }
        false
    }

    /// Keeps trying after [`try_stop`](Self::try_stop) has failed, with long delays.
    pub(crate) async fn retry_until_stopped(&mut self, extra_connection: &Mutex<()>) {
        while !self.terminate_and_wait(extra_connection, RUNAWAY_DELAY).await {}
    }

    /// Makes one attempt to end the process, and waits up to `delay` for the result. Returns `true`
    /// as soon as the process is gone, or the server is unreachable.
    async fn terminate_and_wait(&mut self, extra_connection: &Mutex<()>, delay: Duration) -> bool {
        if !self.server.cancel(&self.cancel_token).await {
            return true;
        }

        let guard = extra_connection.lock().await;
        if timeout(ANSWER_TIMEOUT, self.terminate()).await == Ok(Some(false)) {
            return true;
        }
        drop(guard);

        // `closes_within` gives up early if the statement floods the connection. Wait for the full
        // delay anyway, so that such a statement can't make us retry in a tight loop.
        let next_attempt = Instant::now() + delay;
        let is_closed = self.wire.closes_within(delay).await;
        if !is_closed {
            sleep_until(next_attempt).await;
        }
        is_closed
    }

    /// Terminates the process from a new connection. Returns whether the process still existed, or
    /// `None` if the request failed.
    async fn terminate(&self) -> Option<bool> {
        let reply = self.server.query(TERMINATE, &[self.id.as_bytes()]).await?;
        Some(!reply.rows.is_empty())
    }
}

//! The server's process for one connection: identifies it, and terminates it.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};
use tokio_postgres::CancelToken;

use super::address::ANSWER_TIMEOUT;
use super::login::Server;
use super::wire::Wire;

const TERMINATE_INTERVAL: Duration = Duration::from_millis(250);

/// The server reuses process ids, so a backend's id includes its start time.
const IDENTIFY: &str = "
    SELECT concat(pid, '/', extract(epoch FROM backend_start)), system_identifier::text,
        session_user::text, current_database()::text, current_setting('transaction_read_only')
    FROM pg_stat_get_activity(pg_backend_pid()), pg_control_system()";
const TERMINATE: &str = "
    SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
    WHERE concat(pid, '/', extract(epoch FROM backend_start)) = $1::text";

/// The server, role and database that a URL connects to.
#[derive(Clone)]
pub(super) struct Identity {
    /// The `system_identifier`. It is the same at all of the server's addresses, and on its
    /// standbys.
    pub(super) system: String,
    pub(super) role: String,
    pub(super) database: String,
}

pub(super) struct Backend {
    pub(super) wire: Wire,
    pub(super) server: Arc<Server>,
    pub(super) identity: Identity,
    pub(super) is_read_only: bool,
    pub(super) id: Arc<str>,
    cancel_token: CancelToken,
}

impl Backend {
    pub(super) async fn start(server: Arc<Server>) -> Result<Self, String> {
        let (mut wire, cancel_token) = server.log_in().await?;
        wire.execute_in_catalog(IDENTIFY, &[]);
        let row = wire.run().await.map_err(|error| error.to_string())?;

        let identity = Identity { system: row.text(1), role: row.text(2), database: row.text(3) };
        let is_read_only = row.value(4) == b"on";
        Ok(Self { wire, server, identity, is_read_only, id: row.text(0).into(), cancel_token })
    }

    /// Returns when the process is gone, or the server is unreachable.
    ///
    /// A statement can catch a cancellation, so it may take a second connection to end it. The lock
    /// `extra_connection` allows only one such connection at a time.
    pub(super) async fn stop(mut self, extra_connection: &Mutex<()>) {
        self.wire.request_close().await;
        if self.wire.pending > 0 && !self.server.cancel(&self.cancel_token).await {
            return;
        }

        while !self.wire.is_closed().await {
            if !self.server.cancel(&self.cancel_token).await {
                return;
            }

            let guard = extra_connection.lock().await;
            if timeout(ANSWER_TIMEOUT, self.terminate()).await == Ok(Some(false)) {
                return;
            }
            drop(guard);
            sleep(TERMINATE_INTERVAL).await;
        }
    }

    /// Returns whether the process still existed, if the server said so.
    async fn terminate(&self) -> Option<bool> {
        let reply = self.server.query(TERMINATE, &[self.id.as_bytes()]).await?;
        Some(!reply.rows.is_empty())
    }
}

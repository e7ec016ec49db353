//! Lets `pumphouse logs` show lines that this host hasn't written to the store yet.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::logs::{Logs, StoredLine};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How often `tasks/logs.rs` writes if no reader asks.
const INTERVAL: Duration = Duration::from_secs(1);
/// Readers can't make the host write more often than this.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// How long a reader waits for the write. After this time, the reader gets only the lines that the
/// store already has.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Lets readers ask for an early write.
#[derive(Default)]
pub(crate) struct LogFlush {
    requested: Notify,
    /// Cancelled when the next write has ended. Readers wait for the next write and not for a
    /// running one, because a write that has already begun may lack the latest lines.
    next_write: Mutex<CancellationToken>,
}

impl LogFlush {
    async fn request(&self) {
        let written = self.next_write.lock().clone();
        self.requested.notify_one();
        let _ = timeout(FLUSH_TIMEOUT, written.cancelled()).await;
    }

    /// Waits until the next write is due. Returns the token that readers wait for. The caller must
    /// cancel the token after the write.
    pub(crate) async fn wait_until_due(&self) -> CancellationToken {
        sleep(MIN_INTERVAL).await;
        let _ = timeout(INTERVAL.saturating_sub(MIN_INTERVAL), self.requested.notified()).await;
        std::mem::take(&mut *self.next_write.lock())
    }
}

/// The log lines in the store. A reader's first request makes this host write its buffered lines,
/// so that the answer includes them.
pub(crate) struct FlushedLogs {
    pub(crate) stored: Arc<dyn Logs>,
    pub(crate) flush: Arc<LogFlush>,
}

impl Logs for FlushedLogs {
    fn append(&self, lines: BTreeMap<String, Vec<String>>) -> StoreResult<'_, ()> {
        self.stored.append(lines)
    }

    fn read(&self, handler: String, after: u64) -> StoreResult<'_, Vec<StoredLine>> {
        Box::pin(async move {
            // Only a first request needs an early write. A reader with a cursor is polling, so a
            // later request gets the buffered lines.
            if after == 0 {
                self.flush.request().await;
            }
            self.stored.read(handler, after).await
        })
    }

    fn erase_tenant(&self, tenant: String) -> StoreResult<'_, bool> {
        self.stored.erase_tenant(tenant)
    }
}

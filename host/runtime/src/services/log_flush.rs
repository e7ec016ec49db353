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
/// After this time, a reader gets the lines that the store already has.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Lets readers ask for an early write.
#[derive(Default)]
pub(crate) struct LogFlush {
    requested: Notify,
    /// Cancelled after the next write. A write that has already begun may lack a reader's lines.
    next_write: Mutex<CancellationToken>,
}

impl LogFlush {
    async fn request(&self) {
        let written = self.next_write.lock().clone();
        self.requested.notify_one();
        let _ = timeout(FLUSH_TIMEOUT, written.cancelled()).await;
    }

    /// Returns the token that the readers of this write wait for.
    pub(crate) async fn wait_until_due(&self) -> CancellationToken {
        sleep(MIN_INTERVAL).await;
        let _ = timeout(INTERVAL.saturating_sub(MIN_INTERVAL), self.requested.notified()).await;
        std::mem::take(&mut *self.next_write.lock())
    }
}

/// The store's lines, including all that this host had buffered before a reader's first request.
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
            // A reader with a cursor will ask again.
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

//! Writes the handlers' log lines to the store, for `pumphouse logs`. Calls never wait for this:
//! they add their lines to their tenant's buffer in the sandbox.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use pumphouse_admin::LogEntry;
use pumphouse_contract::Timestamp;
use pumphouse_contract::logs::{Logs, StoredLine};
use pumphouse_contract::store::StoreResult;
use pumphouse_sandbox::LogLine;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::active::Services;

const INTERVAL: Duration = Duration::from_secs(1);
/// Readers can't make the host write more often than this.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// After this time, a reader gets the lines that the store already has.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// A batch is written when it has reached this size, or when all buffers are empty.
const BATCH_BYTES: usize = 512 * 1024;
/// How long a stopping host tries to write its last lines.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until `stop` is cancelled.
pub(crate) async fn run(services: Services, stop: CancellationToken) {
    let flush = services.log_flush.clone();
    let mut writer = Writer { services, lost: BTreeMap::new() };
    while let Some(readers) = stop.run_until_cancelled(flush.wait_until_due()).await {
        writer.write_all().await;
        readers.cancel();
    }
    let _ = timeout(STOP_TIMEOUT, writer.write_all()).await;
}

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
    async fn wait_until_due(&self) -> CancellationToken {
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

struct Writer {
    services: Services,
    /// The number of dropped lines that the store doesn't know about yet, by handler.
    lost: BTreeMap<String, u64>,
}

#[derive(Default)]
struct Batch {
    lines: BTreeMap<String, Vec<String>>,
    bytes: usize,
    /// The number of lines that are lost if the write fails, by handler.
    counts: BTreeMap<String, u64>,
}

impl Batch {
    fn add(&mut self, handler: &str, entry: &LogEntry) {
        let line = serde_json::to_string(entry).unwrap_or_default();
        self.bytes += line.len();
        self.lines.entry(handler.to_owned()).or_default().push(line);
        *self.counts.entry(handler.to_owned()).or_default() += entry.dropped.unwrap_or(1);
    }
}

impl Writer {
    /// Empties each tenant's buffer once, so that a busy tenant can't keep the others waiting.
    async fn write_all(&mut self) {
        let mut batch = Batch::default();
        for (handler, log) in self.services.sandbox.take_logs() {
            for line in log.lines {
                batch.add(&handler, &self.to_entry(line));
            }
            if log.dropped > 0 {
                *self.lost.entry(handler).or_default() += log.dropped;
            }
            if batch.bytes >= BATCH_BYTES {
                self.write(std::mem::take(&mut batch)).await;
            }
        }

        // These come last, so that a flood doesn't push its own count out of the store.
        for (handler, count) in std::mem::take(&mut self.lost) {
            batch.add(&handler, &self.describe_dropped(count));
        }
        if !batch.lines.is_empty() {
            self.write(batch).await;
        }
    }

    /// Doesn't repeat a failed write, because it may have been applied.
    async fn write(&mut self, batch: Batch) {
        let Err(error) = self.services.store.logs.append(batch.lines).await else { return };

        tracing::debug!(%error, "handlers' log lines not stored");
        for (handler, count) in batch.counts {
            *self.lost.entry(handler).or_default() += count;
        }
    }

    fn to_entry(&self, line: LogLine) -> LogEntry {
        let since_epoch = line.at.duration_since(UNIX_EPOCH).unwrap_or_default();
        LogEntry {
            at: Timestamp(since_epoch.as_millis().try_into().unwrap_or(u64::MAX)),
            host: self.services.host_name.to_string(),
            level: line.level.to_owned(),
            text: line.text,
            context: Some(line.context).filter(|context| !context.is_empty()),
            version: Some(line.version.to_string()),
            message_id: Some(line.message_id).filter(|id| !id.is_empty()),
            fault: line.fault.map(str::to_owned),
            backtrace: line.backtrace,
            dropped: None,
        }
    }

    fn describe_dropped(&self, count: u64) -> LogEntry {
        LogEntry {
            at: self.services.clock.wall(),
            host: self.services.host_name.to_string(),
            level: "warn".to_owned(),
            text: format!(
                "dropped lines: {count}; the tenant logged too much, or the store was slow or unavailable"
            ),
            context: None,
            version: None,
            message_id: None,
            fault: None,
            backtrace: Vec::new(),
            dropped: Some(count),
        }
    }
}

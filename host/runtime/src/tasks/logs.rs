//! Writes the handlers' log lines to the store, for `pumphouse logs`. Calls never wait for the
//! store: a call only adds its lines to its tenant's buffer in the sandbox, and this task empties
//! the buffers.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_admin::LogEntry;
use pumphouse_contract::Timestamp;
use pumphouse_sandbox::LogLine;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::services::Services;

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

        // The lines that report dropped lines come last. The store keeps only a handler's latest
        // lines, so a flood of lines would otherwise push the report out of the store.
        for (handler, count) in std::mem::take(&mut self.lost) {
            batch.add(&handler, &self.describe_dropped(count));
        }
        if !batch.lines.is_empty() {
            self.write(batch).await;
        }
    }

    /// Doesn't repeat a failed write, because the store may have applied it, and would then have
    /// the lines twice. The lines count as dropped instead.
    async fn write(&mut self, batch: Batch) {
        let Err(error) = self.services.store.logs.append(batch.lines).await else { return };

        tracing::debug!(%error, "handlers' log lines not stored");
        for (handler, count) in batch.counts {
            *self.lost.entry(handler).or_default() += count;
        }
    }

    fn to_entry(&self, line: LogLine) -> LogEntry {
        LogEntry {
            at: Timestamp::from(line.at),
            host: self.services.host_name.to_string(),
            level: line.level.to_owned(),
            text: line.text,
            context: if line.context.is_empty() { None } else { Some(line.context) },
            version: Some(line.version.to_string()),
            message_id: if line.message_id.is_empty() { None } else { Some(line.message_id) },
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

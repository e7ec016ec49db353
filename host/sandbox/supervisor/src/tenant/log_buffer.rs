//! Holds a tenant's log lines until the host writes them to its store. Adding a line never waits
//! for the store: if the buffer is full, old lines are dropped and counted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;

/// Each tenant has this much room, so one can't crowd out another's lines.
const MAX_BYTES: usize = 256 * 1024;

/// A line that a handler has logged or printed, or the host's line about its fault. The texts are
/// redacted, but not escaped.
#[derive(Debug, Clone)]
pub struct LogLine {
    /// When it was written.
    pub at: SystemTime,
    /// `trace`, `debug`, `info`, `warn`, `error` or `critical`.
    pub level: &'static str,
    /// The digest of the version that was called.
    pub version: Arc<str>,
    /// The message that it was called with.
    pub message_id: String,
    /// `stdout`, `stderr`, or the context that the handler gave. May be empty.
    pub context: String,
    /// The line, or the error.
    pub text: String,
    /// The kind of the fault, if the line reports one.
    pub fault: Option<&'static str>,
    /// Where the fault happened, innermost function first.
    pub backtrace: Vec<String>,
}

impl LogLine {
    fn size(&self) -> usize {
        let texts = [&self.message_id, &self.context, &self.text].into_iter();
        size_of::<Self>() + texts.chain(&self.backtrace).map(String::len).sum::<usize>()
    }
}

/// The new lines of one handler.
#[derive(Debug, Default)]
pub struct HandlerLog {
    /// The oldest comes first.
    pub lines: VecDeque<LogLine>,
    /// The number of lines that exceeded the tenant's `log_rate` or didn't fit into its buffer.
    pub dropped: u64,
    bytes: usize,
}

#[derive(Debug, Default)]
pub(crate) struct LogBuffer(Mutex<BufferedLogs>);

#[derive(Debug, Default)]
struct BufferedLogs {
    handlers: BTreeMap<String, HandlerLog>,
    bytes: usize,
}

impl LogBuffer {
    pub(crate) fn push(&self, handler: &str, line: LogLine) {
        let size = line.size();
        let mut state = self.0.lock();
        state.bytes += size;
        state.update(handler, |log| {
            log.bytes += size;
            log.lines.push_back(line);
        });

        while state.bytes > MAX_BYTES && state.drop_line() {}
    }

    pub(crate) fn count_dropped(&self, handler: &str) {
        self.0.lock().update(handler, |log| log.dropped += 1);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().handlers.is_empty()
    }

    /// Empties the buffer, and returns the lines by handler.
    pub(crate) fn take(&self) -> BTreeMap<String, HandlerLog> {
        std::mem::take(&mut *self.0.lock()).handlers
    }
}

impl BufferedLogs {
    /// Changes a handler's log, and creates it if necessary. Looks it up first, to avoid copying
    /// the name for every line.
    fn update(&mut self, handler: &str, change: impl FnOnce(&mut HandlerLog)) {
        match self.handlers.get_mut(handler) {
            Some(log) => change(log),
            None => change(self.handlers.entry(handler.to_owned()).or_default()),
        }
    }

    /// Drops the oldest line of the handler that uses the most room. Returns whether there was one.
    fn drop_line(&mut self) -> bool {
        let Some(log) = self.handlers.values_mut().max_by_key(|log| log.bytes) else {
            return false;
        };
        let Some(line) = log.lines.pop_front() else { return false };

        log.dropped += 1;
        log.bytes -= line.size();
        self.bytes -= line.size();
        true
    }
}

//! The log and output of a guest during one call.
//!
//! Logged and printed lines are redacted and go to the call's [`LogSink`], which sends them to the
//! host, unless `grants.logging` is off. The last lines become part of a fault.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_contract::text::shorten;
use pumphouse_outbound::RequestLog;
use pumphouse_protocol::common::escape;
use pumphouse_protocol::network::{LoggedRequest, ServerFailure};
use pumphouse_protocol::{LogEntry, LogLevel, MAX_LINE_BYTES, MAX_TAIL_LINE_BYTES};

use super::services::Services;

// Limits for the last lines, which become part of a fault.
const MAX_LAST_LINES: usize = 20;
const MAX_LAST_BYTES: usize = 4 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    Out,
    Err,
}

/// Takes the log of one call, and forwards it to the host.
pub(crate) trait LogSink: Send + Sync {
    fn write(&self, entry: LogEntry);

    /// Whether the operator's log includes HTTP requests.
    fn logs_requests(&self) -> bool;
}

pub(crate) struct GuestLog {
    pub(crate) services: Arc<Services>,
    state: Mutex<GuestOutput>,
}

struct GuestOutput {
    last_lines: VecDeque<String>,
    last_lines_bytes: usize,
    /// The unfinished lines of standard output and standard error.
    partial_lines: [Vec<u8>; 2],
    /// All bytes that the guest logged or printed, including dropped ones.
    written_bytes: u64,
    has_reported_commit: bool,
    /// Whether the guest has committed SQL with a statement, and has made no HTTP write since.
    awaits_write: bool,
    has_missed_grant: bool,
    last_critical: Option<String>,
    sink: Arc<dyn LogSink>,
}

impl GuestLog {
    pub(super) fn new(services: Arc<Services>, sink: Arc<dyn LogSink>) -> Self {
        Self { services, state: Mutex::new(GuestOutput::new(sink)) }
    }

    /// Starts the log of the next call. The instance's streams keep writing to it.
    pub(super) fn reset(&self, sink: Arc<dyn LogSink>) {
        *self.state.lock() = GuestOutput::new(sink);
    }

    /// Handles a line that the guest logs.
    pub(crate) fn log(&self, level: LogLevel, context: &str, text: &str) {
        let mut state = self.state.lock();
        state.written_bytes += (context.len() + text.len()) as u64;
        let redactor = &self.services.redactor;
        let context = shorten(&redactor.redact(context), MAX_TAIL_LINE_BYTES);
        let text = shorten(&redactor.redact(text), MAX_LINE_BYTES);
        if matches!(level, LogLevel::Critical) && context.is_empty() {
            state.last_critical = Some(text.clone());
        }

        let separator = if context.is_empty() { "" } else { " " };
        state.remember_line(&format!("{level:?}{separator}{context}: {text}"));
        self.write_line(&state, LogEntry::Line { level, context, text });
    }

    /// Tells the operator that the guest needs a grant.
    pub(crate) fn warn_missing_grant(&self, problem: &str) {
        self.warn(problem, LogEntry::MissingGrant);
    }

    /// Tells the operator that the guest has asked for a missing setting or secret, which may be
    /// optional.
    pub(crate) fn warn_missing_value(&self, problem: &str) {
        self.warn(problem, LogEntry::MissingValue);
    }

    fn warn(&self, problem: &str, to_entry: fn(String) -> LogEntry) {
        let problem = escape(&self.services.redactor.redact(problem), MAX_LINE_BYTES);
        let mut state = self.state.lock();
        state.has_missed_grant = true;
        state.sink.write(to_entry(problem));
    }

    pub(crate) fn has_missed_grant(&self) -> bool {
        self.state.lock().has_missed_grant
    }

    /// The last critical line that the guest logged without a context.
    pub(crate) fn last_critical(&self) -> Option<String> {
        self.state.lock().last_critical.clone()
    }

    /// Reports an error of the guest's background work. The log gets only its first line.
    pub(crate) fn report_background_failure(&self, error: &str) {
        let error = self.services.redactor.redact(error);
        let text = escape(error.lines().next().unwrap_or_default(), MAX_LINE_BYTES);
        self.state.lock().sink.write(LogEntry::BackgroundFailure(text));
    }

    /// Reports that the guest believes that it has committed SQL changes. The host warns if the
    /// call's transaction is then rolled back.
    pub(crate) fn report_commit(&self) {
        let mut state = self.state.lock();
        if !std::mem::replace(&mut state.has_reported_commit, true) {
            state.sink.write(LogEntry::Commit);
        }
    }

    /// Like [`Self::report_commit`], for a commit that the program has asked for. Other drivers
    /// also report their plain statements.
    pub(crate) fn report_own_commit(&self) {
        self.report_commit();
        self.state.lock().awaits_write = true;
    }

    /// Handles bytes that the guest prints.
    pub(crate) fn print(&self, stream: Stream, bytes: &[u8]) {
        let mut state = self.state.lock();
        state.written_bytes += bytes.len() as u64;
        let capacity = self.line_capacity();
        for (index, part) in bytes.split(|byte| *byte == b'\n').enumerate() {
            if index > 0 {
                self.finish_line(&mut state, stream);
            }
            let line = state.partial_line(stream);
            let free = capacity.saturating_sub(line.len());
            line.extend_from_slice(part.get(..free).unwrap_or(part));
        }
    }

    /// Returns the last lines, oldest first. Includes unfinished lines.
    pub(crate) fn last_lines(&self) -> Vec<String> {
        self.finish();
        self.state.lock().last_lines.iter().cloned().collect()
    }

    /// Logs the unfinished lines at the end of a call.
    pub(crate) fn finish(&self) {
        let mut state = self.state.lock();
        self.finish_line(&mut state, Stream::Out);
        self.finish_line(&mut state, Stream::Err);
    }

    /// Takes the last lines of a finished call, without copying them. Returns none if logging is
    /// off.
    pub(crate) fn take_output(&self) -> Vec<String> {
        if !self.services.spec.grants.logging {
            return Vec::new();
        }
        let mut state = self.state.lock();
        state.last_lines_bytes = 0;
        std::mem::take(&mut state.last_lines).into()
    }

    pub(super) fn written_bytes(&self) -> u64 {
        self.state.lock().written_bytes
    }

    /// How many bytes of a printed line are kept until it is redacted. That is more than the log
    /// will show, because a secret that starts in the shown part must be complete to be recognized.
    fn line_capacity(&self) -> usize {
        MAX_TAIL_LINE_BYTES + 1 + self.services.redactor.max_secret_len()
    }

    fn finish_line(&self, state: &mut GuestOutput, stream: Stream) {
        let line = std::mem::take(state.partial_line(stream));
        if line.is_empty() {
            return;
        }

        let redactor = &self.services.redactor;
        let mut text = redactor.redact(&String::from_utf8_lossy(&line)).into_owned();
        if line.len() >= self.line_capacity() {
            // The line was truncated, so it may end with the beginning of a secret.
            let end = text.len().saturating_sub(redactor.max_secret_len().saturating_sub(1));
            text.truncate(text.floor_char_boundary(end));
        }

        let text = shorten(&text, MAX_TAIL_LINE_BYTES);
        state.remember_line(&text);
        self.write_line(state, LogEntry::Printed { is_stderr: stream == Stream::Err, text });
    }

    fn write_line(&self, state: &GuestOutput, line: LogEntry) {
        if self.services.spec.grants.logging {
            state.sink.write(line);
        }
    }
}

/// Writes a guest's HTTP requests to its log.
impl RequestLog for GuestLog {
    fn redact(&self, text: &str) -> String {
        self.services.redactor.redact(text).into_owned()
    }

    fn log_refusal(&self, explanation: &str) {
        self.warn_missing_grant(explanation);
    }

    fn log_failure(&self, server: &str, failure: ServerFailure) {
        let server = shorten(&self.services.redactor.redact(server), MAX_TAIL_LINE_BYTES);
        self.state.lock().sink.write(LogEntry::ServerFailed { server, failure });
    }

    fn log_write(&self) {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.awaits_write) {
            state.sink.write(LogEntry::WriteAfterCommit);
        }
    }

    fn logs_requests(&self) -> bool {
        self.state.lock().sink.logs_requests()
    }

    fn log_request(&self, request: LoggedRequest) {
        self.state.lock().sink.write(LogEntry::Request(request));
    }
}

impl GuestOutput {
    fn new(sink: Arc<dyn LogSink>) -> Self {
        Self {
            last_lines: VecDeque::new(),
            last_lines_bytes: 0,
            partial_lines: Default::default(),
            written_bytes: 0,
            has_reported_commit: false,
            awaits_write: false,
            has_missed_grant: false,
            last_critical: None,
            sink,
        }
    }

    fn partial_line(&mut self, stream: Stream) -> &mut Vec<u8> {
        let [out, err] = &mut self.partial_lines;
        if stream == Stream::Out { out } else { err }
    }

    fn remember_line(&mut self, line: &str) {
        let line = shorten(line, MAX_TAIL_LINE_BYTES);
        self.last_lines_bytes += line.len();
        self.last_lines.push_back(line);
        while self.last_lines.len() > MAX_LAST_LINES || self.last_lines_bytes > MAX_LAST_BYTES {
            let Some(oldest) = self.last_lines.pop_front() else { break };
            self.last_lines_bytes -= oldest.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::Bundle;
    use pumphouse_contract::ports::BoxFuture;
    use pumphouse_outbound::{Dialer, HttpClients, Socket};
    use pumphouse_protocol::network::{DialError, SocketRequest};

    #[derive(Debug)]
    struct NoSupervisor;

    impl LogSink for NoSupervisor {
        fn write(&self, _: LogEntry) {}

        fn logs_requests(&self) -> bool {
            false
        }
    }

    impl Dialer for NoSupervisor {
        fn dial(&self, _: SocketRequest) -> BoxFuture<'_, Result<Socket, DialError>> {
            Box::pin(async { Err(DialError::Unavailable) })
        }
    }

    fn log() -> GuestLog {
        let clients = HttpClients::new(Default::default());
        let http = clients.create(&Default::default(), NoSupervisor).unwrap();
        let tcp = clients.create_tcp(&[]);
        let services =
            Services::new(Default::default(), "abc".into(), Bundle::empty(), None, http, tcp);
        GuestLog::new(Arc::new(services), Arc::new(NoSupervisor))
    }

    #[test]
    fn the_tail_keeps_a_limited_number_of_last_lines() {
        let log = log();
        for n in 0..100 {
            log.print(Stream::Err, format!("line {n}\n").as_bytes());
        }
        log.print(Stream::Out, b"not ended");
        let last_lines = log.last_lines();
        assert_eq!(last_lines.len(), MAX_LAST_LINES);
        assert_eq!(last_lines.last().unwrap(), "not ended");
        assert_eq!(last_lines[MAX_LAST_LINES - 2], "line 99");
        for _ in 0..100 {
            log.print(Stream::Out, &[b'x'; 10_000]);
            log.print(Stream::Out, b"\n");
        }
        let last_lines = log.last_lines();
        assert!(
            last_lines.iter().map(String::len).sum::<usize>() <= MAX_LAST_BYTES,
            "{last_lines:?}"
        );
    }

    #[test]
    fn a_line_may_arrive_in_pieces_and_with_invalid_utf8() {
        let log = log();
        log.print(Stream::Out, b"one ");
        log.print(Stream::Err, b"other\n");
        log.print(Stream::Out, b"line\xff\n\nnext");
        assert_eq!(log.last_lines(), ["other", "one line\u{fffd}", "next"]);
    }
}

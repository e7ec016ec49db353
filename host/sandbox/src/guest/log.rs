//! The log and output of a guest during one call.
//!
//! Logged and printed lines go to the operator's log, within the tenant's rate limit, unless
//! `grants.logging` is off. They also go to the tenant's buffer, for `pumphouse logs`. The last
//! lines become part of a fault.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::Invocation;
use pumphouse_contract::trace::TraceContext;
use pumphouse_contract::{Count, Fault, Message};

use super::bindings::wasi::logging::logging::Level;
use super::services::Services;
use crate::tenant::{Author, LogLine, LogUsage};
use crate::util::escape;

const TARGET: &str = "pumphouse::guest";
const MAX_LINE_BYTES: usize = 4 * 1024;
const MAX_ID_BYTES: usize = 256;

// Limits for the last lines, which become part of a fault.
const MAX_LAST_LINES: usize = 20;
const MAX_LAST_BYTES: usize = 4 * 1024;
const MAX_TAIL_LINE_BYTES: usize = 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    Out,
    Err,
}

/// The message that log lines belong to.
#[derive(Clone)]
pub(crate) struct LogContext {
    subscription: Arc<str>,
    pub(crate) message: Arc<Message>,
    pub(crate) source: Arc<str>,
    pub(crate) count: Count,
    pub(crate) queue_arn: Option<Arc<str>>,
    /// The context of the delivery's span, if traces are on.
    trace: Option<TraceContext>,
}

impl LogContext {
    /// Creates the span for everything logged about the message.
    pub(crate) fn span(&self) -> tracing::Span {
        let trace = self.trace.or_else(|| TraceContext::of(&self.message.headers));
        tracing::error_span!(
            target: TARGET,
            "process",
            subscription = &*self.subscription,
            message_id = escape(&self.message.id, MAX_TAIL_LINE_BYTES),
            attempt = self.count.deliveries(),
            trace_id = trace.map(|trace| display(trace.trace())),
            parent_id = trace.map(|trace| display(trace.parent())),
        )
    }
}

pub(crate) struct GuestLog {
    pub(crate) services: Arc<Services>,
    state: Mutex<State>,
}

struct State {
    context: LogContext,
    last_lines: VecDeque<String>,
    last_lines_bytes: usize,
    /// The unfinished lines of standard output and standard error.
    partial_lines: [Vec<u8>; 2],
    usage: LogUsage,
}

impl GuestLog {
    pub(super) fn new(services: Arc<Services>, invocation: &Invocation) -> Self {
        Self { services, state: Mutex::new(State::new(invocation)) }
    }

    /// Starts the log of the next call. The instance's streams keep writing to it.
    pub(super) fn reset(&self, invocation: &Invocation) {
        *self.state.lock() = State::new(invocation);
    }

    /// Handles a line that the guest logs.
    pub(crate) fn log(&self, level: Level, context: &str, text: &str) {
        let mut state = self.state.lock();
        state.usage.written_bytes += (context.len() + text.len()) as u64;
        let redactor = &self.services.redactor;
        let context = escape(&redactor.redact(context), MAX_TAIL_LINE_BYTES);
        let text = escape(&redactor.redact(text), MAX_LINE_BYTES);
        let separator = if context.is_empty() { "" } else { " " };
        state.remember_line(&format!("{}{separator}{context}: {text}", level_name(level)));
        if self.admit(&mut state.usage, level, context.len() + text.len()) {
            self.emit(&state.context, level, &context, &text);
            // The operator's level can add debug lines, but can't hide the others from the tenant.
            if !matches!(level, Level::Trace | Level::Debug) || is_enabled(level) {
                self.keep(LogLine { context, ..self.to_line(&state.context, level, text) });
            }
        }
    }

    /// Handles bytes that the guest prints.
    pub(crate) fn print(&self, stream: Stream, bytes: &[u8]) {
        let mut state = self.state.lock();
        state.usage.written_bytes += bytes.len() as u64;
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

    /// Logs the unfinished lines at the end of a call, and returns the call's usage.
    pub(crate) fn finish(&self) -> LogUsage {
        let mut state = self.state.lock();
        self.finish_line(&mut state, Stream::Out);
        self.finish_line(&mut state, Stream::Err);
        state.usage
    }

    /// Adds a redacted fault to the tenant's lines. The pump writes it to the operator's log.
    pub(crate) fn keep_fault(&self, fault: &Fault) {
        let text = escape(&fault.detail, MAX_LINE_BYTES);
        let line = self.to_line(&self.state.lock().context, Level::Error, text);
        let backtrace = fault.backtrace.clone();
        self.keep(LogLine { fault: Some(fault.kind.label()), backtrace, ..line });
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

    pub(super) fn usage(&self) -> LogUsage {
        self.state.lock().usage
    }

    pub(crate) fn context(&self) -> LogContext {
        self.state.lock().context.clone()
    }

    /// How many bytes of a printed line are kept: enough for the visible part and a whole secret
    /// that starts in it.
    fn line_capacity(&self) -> usize {
        MAX_TAIL_LINE_BYTES + 1 + self.services.redactor.max_secret_len()
    }

    fn finish_line(&self, state: &mut State, stream: Stream) {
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

        let text = escape(&text, MAX_TAIL_LINE_BYTES);
        state.remember_line(&text);
        if self.admit(&mut state.usage, Level::Info, text.len()) {
            let context = if stream == Stream::Out { "stdout" } else { "stderr" };
            self.emit(&state.context, Level::Info, context, &text);
            let context = context.to_owned();
            self.keep(LogLine { context, ..self.to_line(&state.context, Level::Info, text) });
        }
    }

    /// Counts a line, and returns whether it may be logged. Lines below the log's level don't use
    /// up the rate limit.
    fn admit(&self, usage: &mut LogUsage, level: Level, bytes: usize) -> bool {
        if !self.services.spec.grants.logging {
            return false;
        }

        if is_enabled(level) && !self.services.owner.tenant.may_log(Author::Handler, bytes) {
            self.services.owner.tenant.log_buffer.count_dropped(&self.services.spec.name);
            usage.dropped += 1;
            return false;
        }

        usage.lines += 1;
        usage.bytes += bytes as u64;
        true
    }

    fn to_line(&self, call: &LogContext, level: Level, text: String) -> LogLine {
        LogLine {
            at: SystemTime::now(),
            level: level_label(level),
            version: self.services.digest.clone(),
            message_id: escape(&call.message.id, MAX_ID_BYTES),
            context: String::new(),
            text,
            fault: None,
            backtrace: Vec::new(),
        }
    }

    fn keep(&self, line: LogLine) {
        self.services.owner.tenant.log_buffer.push(&self.services.spec.name, line);
    }

    fn emit(&self, call: &LogContext, level: Level, context: &str, text: &str) {
        let handler = &*self.services.spec.name;
        let version = &*self.services.digest;
        let message_id = escape(&call.message.id, MAX_TAIL_LINE_BYTES);
        // The log has no level above `ERROR`.
        let critical = matches!(level, Level::Critical).then_some(true);
        let _span = call.span().entered();
        macro_rules! line {
            ($severity:ident) => {
                tracing::event!(
                    target: TARGET,
                    tracing::Level::$severity,
                    handler, version, message_id, critical, context, text,
                    "guest log"
                )
            };
        }

        match level {
            Level::Trace => line!(TRACE),
            Level::Debug => line!(DEBUG),
            Level::Info => line!(INFO),
            Level::Warn => line!(WARN),
            Level::Error => line!(ERROR),
            Level::Critical => line!(ERROR),
        }
    }
}

impl State {
    fn new(
        Invocation { subscription, source, message, count, queue_arn, effects }: &Invocation,
    ) -> Self {
        let subscription = subscription.clone();
        let source = source.clone();
        let message = message.clone();
        Self {
            context: LogContext {
                subscription,
                message,
                source,
                count: *count,
                queue_arn: queue_arn.clone(),
                trace: effects.span.as_ref().map(|span| span.context()),
            },
            last_lines: VecDeque::new(),
            last_lines_bytes: 0,
            partial_lines: Default::default(),
            usage: LogUsage::default(),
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

/// Whether the operator's log includes this level.
fn is_enabled(level: Level) -> bool {
    match level {
        Level::Trace => tracing::enabled!(target: TARGET, tracing::Level::TRACE),
        Level::Debug => tracing::enabled!(target: TARGET, tracing::Level::DEBUG),
        Level::Info => tracing::enabled!(target: TARGET, tracing::Level::INFO),
        Level::Warn => tracing::enabled!(target: TARGET, tracing::Level::WARN),
        Level::Error | Level::Critical => tracing::enabled!(target: TARGET, tracing::Level::ERROR),
    }
}

fn level_name(level: Level) -> &'static str {
    match level {
        Level::Trace => "Trace",
        Level::Debug => "Debug",
        Level::Info => "Info",
        Level::Warn => "Warn",
        Level::Error => "Error",
        Level::Critical => "Critical",
    }
}

fn level_label(level: Level) -> &'static str {
    match level {
        Level::Trace => "trace",
        Level::Debug => "debug",
        Level::Info => "info",
        Level::Warn => "warn",
        Level::Error => "error",
        Level::Critical => "critical",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::HandlerSpec;
    use crate::tenant::TenantRegistry;
    use pumphouse_http::HttpClients;

    fn log() -> GuestLog {
        let invocation = Invocation {
            source: "orders".into(),
            subscription: "orders".into(),
            message: Arc::new(Message::default()),
            count: Count(0),
            queue_arn: None,
            effects: pumphouse_contract::ports::Effects::default(),
        };
        let spec = Arc::new(HandlerSpec::new("acme/orders", "orders.wasm"));
        let owner = TenantRegistry::new(1).owner(&spec.name);
        let services = Services::new(
            spec,
            "abc".into(),
            crate::files::Bundle::empty(),
            owner,
            None,
            &HttpClients::default(),
        );
        GuestLog::new(Arc::new(services.unwrap()), &invocation)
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

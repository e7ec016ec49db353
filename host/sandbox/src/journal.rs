//! The log and output of a guest during one call.
//!
//! If logging is granted, log lines go to the operator's log, within the tenant's rate limit. Printing needs no grant.
//! The last printed lines become part of a fault, and are also logged at debug level if logging is granted.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use arc_swap::ArcSwap;
use pumphouse_contract::trace::TraceContext;
use pumphouse_contract::{Count, Message};

use crate::ledger::Logged;
use crate::rate::Author;
use crate::secrets::Redactor;
use crate::services::Services;
use crate::text::escaped;

const TAIL_LINES: usize = 20;
const TAIL_BYTES: usize = 4 * 1024;
const LONGEST_LINE: usize = 4 * 1024;
const LONGEST_TAIL_LINE: usize = 1024;

/// The log levels of the WIT.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Trace,
    Debug,
    Info,
    Warn,
    Error,
    Critical,
}

impl Level {
    /// Whether the operator's log includes this level.
    fn is_logged(self) -> bool {
        macro_rules! enabled {
            ($as:ident) => {
                tracing::enabled!(target: "pumphouse::guest", tracing::Level::$as)
            };
        }
        match self {
            Self::Trace => enabled!(TRACE),
            Self::Debug => enabled!(DEBUG),
            Self::Info => enabled!(INFO),
            Self::Warn => enabled!(WARN),
            Self::Error | Self::Critical => enabled!(ERROR),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    Out,
    Err,
}

/// The context of log lines: the handler and the message.
#[derive(Debug, Clone)]
pub(crate) struct Speaker {
    pub(crate) handler: Arc<str>,
    pub(crate) version: Arc<str>,
    pub(crate) subscription: Arc<str>,
    pub(crate) message: Arc<Message>,
    pub(crate) count: Count,
}

impl Speaker {
    /// Creates the span for everything logged about the message.
    pub(crate) fn span(&self) -> tracing::Span {
        let trace = TraceContext::of(&self.message.headers);
        tracing::error_span!(
            target: "pumphouse::guest",
            "process",
            subscription = &*self.subscription,
            message_id = escaped(&self.message.id, LONGEST_TAIL_LINE),
            attempt = self.count.deliveries(),
            trace_id = trace.map(|trace| display(trace.trace())),
            parent_id = trace.map(|trace| display(trace.parent())),
        )
    }
}

#[derive(Debug)]
pub(crate) struct Journal {
    speaker: ArcSwap<Speaker>,
    services: Arc<Services>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    tail: VecDeque<String>,
    tail_bytes: usize,
    unfinished: [Vec<u8>; 2],
    /// Number of bytes that the guest logged or printed, including dropped ones.
    said: u64,
    logged: Logged,
}

impl Journal {
    pub(crate) fn new(speaker: Speaker, services: Arc<Services>) -> Self {
        Self { speaker: ArcSwap::from_pointee(speaker), services, state: Mutex::default() }
    }

    /// Starts the log of the next call. The instance's streams keep writing to this journal.
    pub(crate) fn renew(&self, speaker: Speaker) {
        let mut state = self.state();
        self.speaker.store(Arc::new(speaker));
        *state = State::default();
    }

    /// Handles a line that the guest logs.
    pub(crate) fn log(&self, level: Level, context: &str, text: &str) {
        let mut state = self.state();
        state.said += (context.len() + text.len()) as u64;
        let (context, text) = (self.redacted(context), self.redacted(text));
        let (context, text) = (escaped(&context, LONGEST_TAIL_LINE), escaped(&text, LONGEST_LINE));
        state.remember(&if context.is_empty() {
            format!("{level:?}: {text}")
        } else {
            format!("{level:?} {context}: {text}")
        });
        let passes = self.passes(&mut state, level, context.len() + text.len());
        drop(state);
        if passes {
            self.emit(level, &context, &text);
        }
    }

    /// Handles bytes that the guest prints.
    pub(crate) fn print(&self, stream: Stream, bytes: &[u8]) {
        let mut state = self.state();
        state.said += bytes.len() as u64;
        let mut rest = bytes;
        while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
            let (line, after) = rest.split_at(end);
            state.add(stream, line, self.room());
            self.finish(&mut state, stream);
            rest = after.get(1..).unwrap_or_default();
        }
        state.add(stream, rest, self.room());
    }

    /// Returns the last lines, oldest first. Includes unfinished lines.
    pub(crate) fn tail(&self) -> Vec<String> {
        let mut state = self.state();
        for stream in [Stream::Out, Stream::Err] {
            self.finish(&mut state, stream);
        }
        state.tail.iter().cloned().collect()
    }

    fn finish(&self, state: &mut State, stream: Stream) {
        let line = std::mem::take(state.line(stream));
        if line.is_empty() {
            return;
        }
        let text = escaped(&self.readable(&line), LONGEST_TAIL_LINE);
        state.remember(&text);
        // Most hosts don't log at debug level. Lines that aren't logged don't count.
        let heard = self.services.logging && Level::Debug.is_logged();
        if heard && self.passes(state, Level::Debug, text.len()) {
            let context = if stream == Stream::Out { "stdout" } else { "stderr" };
            self.emit(Level::Debug, context, &text);
        }
    }

    pub(crate) fn logged(&self) -> Logged {
        self.state().logged
    }

    /// Number of bytes that the guest logged or printed.
    pub(crate) fn said(&self) -> u64 {
        self.state().said
    }

    /// Whether the tenant's rate limit allows a line. A line below the log's level doesn't count towards the limit.
    fn passes(&self, state: &mut State, level: Level, bytes: usize) -> bool {
        let tenant = self.services.tenant.as_ref().filter(|_| level.is_logged());
        let passes = tenant.is_none_or(|tenant| tenant.may_log(Author::Handler, bytes));
        state.logged.count(bytes, passes);
        passes
    }

    pub(crate) fn services(&self) -> &Services {
        &self.services
    }

    pub(crate) fn speaker(&self) -> Arc<Speaker> {
        self.speaker.load_full()
    }

    fn redacted<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.services.redactor.as_ref().map_or(Cow::Borrowed(text), |redactor| redactor.apply(text))
    }

    /// How many bytes of a printed line are kept: enough for the visible part and a whole secret that starts in it.
    fn room(&self) -> usize {
        LONGEST_TAIL_LINE + 1 + self.longest_secret()
    }

    fn longest_secret(&self) -> usize {
        self.services.redactor.as_ref().map_or(0, Redactor::longest)
    }

    /// Converts a printed line to text without secrets. If the line was truncated, removes its end, which may be the
    /// beginning of a secret.
    fn readable(&self, line: &[u8]) -> String {
        let mut text = self.redacted(&String::from_utf8_lossy(line)).into_owned();
        if line.len() >= self.room() {
            let end = text.len().saturating_sub(self.longest_secret().saturating_sub(1));
            text.truncate(text.floor_char_boundary(end));
        }
        text
    }

    fn emit(&self, level: Level, context: &str, text: &str) {
        let speaker = self.speaker.load();
        let (handler, version) = (&*speaker.handler, &*speaker.version);
        let message_id = escaped(&speaker.message.id, LONGEST_TAIL_LINE);
        let _about = speaker.span().entered();
        macro_rules! line {
            ($as:ident, $level:literal) => {
                tracing::event!(
                    target: "pumphouse::guest",
                    tracing::Level::$as,
                    handler, version, message_id, level = $level, context, text,
                    "guest log"
                )
            };
        }
        match level {
            Level::Trace => line!(TRACE, "trace"),
            Level::Debug => line!(DEBUG, "debug"),
            Level::Info => line!(INFO, "info"),
            Level::Warn => line!(WARN, "warn"),
            Level::Error => line!(ERROR, "error"),
            Level::Critical => line!(ERROR, "critical"),
        }
    }

    /// Ignores poisoning, so the journal still works after a panic in a host call.
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn line(&mut self, stream: Stream) -> &mut Vec<u8> {
        let [out, err] = &mut self.unfinished;
        if stream == Stream::Out { out } else { err }
    }

    /// Appends to an unfinished line, up to `room` bytes in total.
    fn add(&mut self, stream: Stream, bytes: &[u8], room: usize) {
        let line = self.line(stream);
        let room = room.saturating_sub(line.len());
        line.extend_from_slice(bytes.get(..room).unwrap_or(bytes));
    }

    fn remember(&mut self, line: &str) {
        let line = pumphouse_contract::copy::shorten(line, LONGEST_TAIL_LINE);
        self.tail_bytes += line.len();
        self.tail.push_back(line);
        while self.tail.len() > TAIL_LINES || self.tail_bytes > TAIL_BYTES {
            let Some(oldest) = self.tail.pop_front() else { break };
            self.tail_bytes -= oldest.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn journal() -> Journal {
        let speaker = Speaker {
            handler: "acme/orders".into(),
            version: "abc".into(),
            subscription: "orders".into(),
            message: Arc::new(Message::default()),
            count: Count(0),
        };
        let services = Services { logging: true, ..Services::default() };
        Journal::new(speaker, Arc::new(services))
    }

    #[test]
    fn the_tail_is_the_last_lines_and_bounded() {
        let journal = journal();
        for n in 0..100 {
            journal.print(Stream::Err, format!("line {n}\n").as_bytes());
        }
        journal.print(Stream::Out, b"not ended");
        let tail = journal.tail();
        assert_eq!(tail.len(), TAIL_LINES);
        assert_eq!(tail.last().unwrap(), "not ended");
        assert_eq!(tail[TAIL_LINES - 2], "line 99");
        for _ in 0..100 {
            journal.print(Stream::Out, &[b'x'; 10_000]);
            journal.print(Stream::Out, b"\n");
        }
        let tail = journal.tail();
        assert!(tail.iter().map(String::len).sum::<usize>() <= TAIL_BYTES, "{tail:?}");
    }

    #[test]
    fn a_line_may_come_in_pieces_and_in_broken_text() {
        let journal = journal();
        journal.print(Stream::Out, b"one ");
        journal.print(Stream::Err, b"other\n");
        journal.print(Stream::Out, b"line\xff\n\nnext");
        assert_eq!(journal.tail(), ["other", "one line\u{fffd}", "next"]);
    }
}

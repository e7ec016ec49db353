//! Reads the log of a host.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::Value;

/// The log of one host process.
#[derive(Clone)]
pub struct Log {
    path: PathBuf,
    /// The lines that are already parsed. A waiting test reads the log many times, and parsing is
    /// slow in a debug build.
    parsed: Arc<Mutex<Vec<Line>>>,
}

/// One line of a log: a JSON object or plain text.
#[derive(Debug, Clone)]
pub struct Line {
    /// The line as the host wrote it.
    pub text: String,
    value: Arc<Value>,
}

/// A call of the conformance guest, which logs each message that it gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The message's id.
    pub id: String,
    /// The delivery count that the guest received.
    pub count: u32,
    /// The time of the log line.
    pub at: Timestamp,
}

impl Log {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, parsed: Arc::default() }
    }

    /// The log's file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The whole log, with invalid UTF-8 replaced.
    #[must_use]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.path).unwrap_or_default()).into_owned()
    }

    /// All complete lines. The host may still be writing the last one.
    #[must_use]
    pub fn lines(&self) -> Vec<Line> {
        let mut parsed = self.parsed.lock();
        let text = self.text();
        let complete = text.rfind('\n').map_or("", |end| &text[..end]);
        let mut known = std::mem::take(&mut *parsed).into_iter();
        for line in complete.split('\n').filter(|line| !line.is_empty()) {
            let unchanged = known.next().filter(|known| known.text == line);
            parsed.push(unchanged.unwrap_or_else(|| Line::parse(line)));
        }
        parsed.to_vec()
    }

    /// The lines with this message.
    #[must_use]
    pub fn with_message(&self, message: &str) -> Vec<Line> {
        self.lines().into_iter().filter(|line| line.field("message") == message).collect()
    }

    /// The calls that the conformance guest logged.
    #[must_use]
    pub fn calls(&self) -> Vec<Call> {
        self.lines().iter().filter_map(Line::call).collect()
    }

    /// The ids of the messages for which the conformance guest logged "done", in the order of the
    /// log.
    #[must_use]
    pub fn done_ids(&self) -> Vec<String> {
        self.ids_with_text("done")
    }

    /// The ids of the messages for which a guest logged exactly this text, in the order of the log.
    #[must_use]
    pub fn ids_with_text(&self, text: &str) -> Vec<String> {
        let lines = self.lines().into_iter();
        let matching = lines.filter(|line| line.is_from_guest() && line.field("text") == text);
        matching.map(|line| line.field("message_id").to_owned()).collect()
    }
}

impl fmt::Debug for Log {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Log").field(&self.path).finish()
    }
}

impl Line {
    fn parse(text: &str) -> Self {
        let value: Value = serde_json::from_str(text).unwrap_or_default();
        Self { text: text.to_owned(), value: Arc::new(value) }
    }

    /// A text field, or an empty string if the field is missing.
    #[must_use]
    pub fn field(&self, name: &str) -> &str {
        self.value[name].as_str().unwrap_or_default()
    }

    /// A number field.
    #[must_use]
    pub fn number(&self, name: &str) -> Option<u64> {
        self.value[name].as_u64()
    }

    /// Whether the field is `true`.
    #[must_use]
    pub fn flag(&self, name: &str) -> bool {
        self.value[name] == true
    }

    /// The time of the line.
    #[must_use]
    pub fn at(&self) -> Timestamp {
        self.field("timestamp").parse().expect("a timestamp")
    }

    /// Whether a guest logged the line.
    #[must_use]
    pub fn is_from_guest(&self) -> bool {
        self.field("target") == "pumphouse::handler"
    }

    fn call(&self) -> Option<Call> {
        if !self.is_from_guest() || self.field("context") != "call" {
            return None;
        }
        let mut words = self.field("text").split(' ');
        let id = words.next()?.strip_prefix("id=")?.to_owned();
        let count = words.next()?.strip_prefix("count=")?.parse().ok()?;
        Some(Call { id, count, at: self.at() })
    }
}

impl Call {
    /// The time from `other` to this call, or zero if `other` came later.
    #[must_use]
    pub fn since(&self, other: &Self) -> Duration {
        Duration::try_from(self.at.duration_since(other.at)).unwrap_or_default()
    }
}

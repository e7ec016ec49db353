//! Captures the log lines of all hosts in the test process, by subscription. Each test uses
//! different subscription names, so it finds only its own lines.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};

use parking_lot::{Mutex, MutexGuard};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::registry;

#[derive(Debug, Clone)]
pub(crate) struct Line {
    pub(crate) level: Level,
    pub(crate) message: String,
    fields: BTreeMap<&'static str, String>,
}

impl Line {
    /// Whether this line is about a queue's settings. The host logs each such line once, after its
    /// start.
    pub(crate) fn is_about_settings(&self) -> bool {
        ["broker setting not verified", "risky broker setting"].contains(&&*self.message)
    }

    /// The text of a field, or an empty string if the line has no such field.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.fields.contains_key(name)
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {:?}", self.level, self.message, self.fields)
    }
}

static LINES: Mutex<BTreeMap<String, Vec<Line>>> = Mutex::new(BTreeMap::new());

fn lines() -> MutexGuard<'static, BTreeMap<String, Vec<Line>>> {
    LINES.lock()
}

/// Starts capturing.
pub(crate) fn capture() -> anyhow::Result<()> {
    Ok(tracing::subscriber::set_global_default(registry().with(Capture))?)
}

/// Returns all lines so far about `subject`, which is the name of a subscription or the full name
/// of a handler.
pub(crate) fn lines_of(subject: &str) -> Vec<Line> {
    lines().get(subject).cloned().unwrap_or_default()
}

struct Capture;

impl<S: Subscriber> Layer<S> for Capture {
    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        metadata.target().starts_with("pumphouse") && *metadata.level() <= Level::INFO
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let mut fields = Fields(BTreeMap::new());
        event.record(&mut fields);
        let subject = fields.0.remove("subscription").or_else(|| fields.0.remove("handler"));
        let Some(subject) = subject else { return };
        let message = fields.0.remove("message").unwrap_or_default();
        let line = Line { level: *event.metadata().level(), message, fields: fields.0 };
        lines().entry(subject).or_default().push(line);
    }
}

struct Fields(BTreeMap<&'static str, String>);

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.insert(field.name(), value.to_owned());
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.0.insert(field.name(), format!("{value:?}"));
    }
}

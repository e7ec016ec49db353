//! Writes events as lines of JSON.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::io::Write;

use pumphouse_contract::with_causes;
use serde::Serialize;
use serde_json::Value;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::Context;
use tracing_subscriber::registry::LookupSpan;

use super::escape_invisible;

/// Writes each event as one flat object: time, level, target and message, then the fields of the
/// event and its spans. If a name occurs more than once, the innermost value wins.
#[derive(Debug)]
pub(crate) struct JsonLayer<W> {
    pub(crate) writer: W,
}

#[derive(Serialize)]
struct Line<'a> {
    timestamp: &'a str,
    level: &'a str,
    target: &'a str,
    message: &'a Value,
    #[serde(flatten)]
    fields: &'a BTreeMap<&'static str, Value>,
}

/// The fields of a span, stored in its extensions.
#[derive(Default, Clone)]
struct Fields(BTreeMap<&'static str, Value>);

impl<S, W> Layer<S> for JsonLayer<W>
where
    S: Subscriber + for<'s> LookupSpan<'s>,
    W: for<'w> MakeWriter<'w> + 'static,
{
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        if let Some(span) = context.span(id) {
            let mut fields = Fields::default();
            attributes.record(&mut fields);
            span.extensions_mut().insert(fields);
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        if let Some(span) = context.span(id)
            && let Some(fields) = span.extensions_mut().get_mut::<Fields>()
        {
            values.record(fields);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let mut fields = Fields::default();
        for span in context.event_scope(event).into_iter().flat_map(|scope| scope.from_root()) {
            if let Some(Fields(span_fields)) = span.extensions().get::<Fields>() {
                fields.0.extend(span_fields.iter().map(|(name, value)| (*name, value.clone())));
            }
        }
        event.record(&mut fields);
        self.write(event, fields);
    }
}

impl<W: for<'w> MakeWriter<'w>> JsonLayer<W> {
    fn write(&self, event: &Event<'_>, Fields(mut fields): Fields) {
        let mut timestamp = String::new();
        // If the clock can't be read, only the time is missing.
        let _ = SystemTime.format_time(&mut Writer::new(&mut timestamp));
        let metadata = event.metadata();

        // Records from the `log` crate have their target in a field.
        let log_target = fields.remove("log.target");
        fields.retain(|name, _| !name.starts_with("log."));
        let message = fields.remove("message").unwrap_or_default();
        let line = Line {
            timestamp: &timestamp,
            level: metadata.level().as_str(),
            target: log_target.as_ref().and_then(Value::as_str).unwrap_or(metadata.target()),
            message: &message,
            fields: &fields,
        };

        if let Ok(mut json) = serde_json::to_string(&line) {
            json.push('\n');
            let json = escape_invisible(&json);
            // If standard error is closed, there is no other place to report the error.
            let _ = self.writer.make_writer_for(metadata).write_all(json.as_bytes());
        }
    }
}

impl Fields {
    fn insert(&mut self, field: &Field, value: impl Into<Value>) {
        // These keys have a fixed meaning in each line.
        let name = match field.name() {
            "timestamp" => "timestamp_",
            "level" => "level_",
            "target" => "target_",
            name => name,
        };
        self.0.insert(name, value.into());
    }
}

impl Visit for Fields {
    fn record_bool(&mut self, field: &Field, value: bool) {
        self.insert(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.insert(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.insert(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.insert(field, value);
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.insert(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.insert(field, with_causes(value));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.insert(field, format!("{value:?}"));
    }
}

//! Writes each log event as one line. We don't use the formatter of `tracing_subscriber`, because
//! it repeats the fields of spans, and doesn't escape line breaks and control sequences in
//! `Display` values.

use tracing::Event;
use tracing::span::{Attributes, Id, Record};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::Context;
use tracing_subscriber::{Layer, Registry};

use super::fields::Fields;
use super::json::json_line;
use super::limit::write_line;
use super::text::{brief_line, full_line};

pub(super) struct LineLayer<W> {
    pub(super) writer: W,
    pub(super) style: Style,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Style {
    /// For a host's log that programs read.
    Json,
    /// For a host's log that people read.
    Full { colors: bool },
    /// For a command that a person runs. Omits the time and the fields of spans. A line that a
    /// handler has printed appears without any fields.
    Brief,
}

impl<W: for<'w> MakeWriter<'w> + 'static> Layer<Registry> for LineLayer<W> {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, Registry>) {
        if let Some(span) = context.span(id) {
            let mut fields = Fields::default();
            attributes.record(&mut fields);
            span.extensions_mut().insert(fields);
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, Registry>) {
        if let Some(span) = context.span(id)
            && let Some(fields) = span.extensions_mut().get_mut::<Fields>()
        {
            values.record(fields);
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, Registry>) {
        let mut fields = Fields::default();
        event.record(&mut fields);
        let spans = if self.style == Style::Brief { None } else { context.event_scope(event) };
        for span in spans.into_iter().flatten() {
            if let Some(outer) = span.extensions().get::<Fields>() {
                fields.add_missing(outer);
            }
        }

        let mut time = String::new();
        // If the clock can't be read, only the time is missing.
        let _ = SystemTime.format_time(&mut Writer::new(&mut time));

        let line = match self.style {
            Style::Json => json_line(&time, event, fields),
            Style::Full { colors } => full_line(&time, event, &fields, colors),
            Style::Brief => brief_line(event, &fields),
        };
        write_line(self.writer.make_writer(), line);
    }
}

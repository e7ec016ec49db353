//! Formats fields as text so that no value can forge a line or another field.

use std::borrow::Cow;
use std::error::Error;
use std::fmt::{self, Write};
use std::io::Write as _;

use pumphouse_contract::with_causes;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::layer::Context;
use tracing_subscriber::{Layer, Registry};

/// Writes each event as its message and `name=value` pairs. The default formatter repeats the fields
/// of spans, and doesn't escape line breaks and control sequences in `Display` values.
pub(crate) struct TextLayer<W> {
    pub(crate) writer: W,
    pub(crate) style: Style,
}

#[derive(Clone, Copy)]
pub(crate) enum Style {
    /// For a host's log.
    Full { colors: bool },
    /// Without the time and the fields of spans. Of a handler's line, it shows only the text.
    Brief,
}

impl<W: for<'w> MakeWriter<'w> + 'static> Layer<Registry> for TextLayer<W> {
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

        let line = match self.style {
            Style::Full { colors } => {
                for span in context.event_scope(event).into_iter().flatten() {
                    if let Some(outer) = span.extensions().get::<Fields>() {
                        fields.add_missing(outer);
                    }
                }
                full_line(event, &fields, colors)
            }
            Style::Brief => brief_line(event, &fields),
        };
        // If standard error is closed, there is no other place to report the error.
        let _ = self.writer.make_writer_for(event.metadata()).write_all(line.as_bytes());
    }
}

fn full_line(event: &Event<'_>, fields: &Fields, colors: bool) -> String {
    let mut time = String::new();
    // If the clock can't be read, only the time is missing.
    let _ = SystemTime.format_time(&mut Writer::new(&mut time));

    let level = *event.metadata().level();
    let start = if colors {
        format!("\x1b[2m{time}\x1b[0m \x1b[{}m{level:>5}\x1b[0m", ansi_color(level))
    } else {
        format!("{time} {level:>5}")
    };

    // The names of our modules appear only in lines for debugging.
    let target = fields.get("log.target").unwrap_or(event.metadata().target());
    if level > Level::INFO || !target.starts_with("pumphouse_") {
        format!("{start} {}: {fields}\n", Escaped(target))
    } else {
        format!("{start} {fields}\n")
    }
}

fn ansi_color(level: Level) -> u8 {
    match level {
        Level::ERROR => 31, // red
        Level::WARN => 33,  // yellow
        Level::INFO => 32,  // green
        _ => 34,            // blue
    }
}

fn brief_line(event: &Event<'_>, fields: &Fields) -> String {
    let level = *event.metadata().level();
    let start = if level == Level::INFO { String::new() } else { format!("{level} ") };
    match fields.get("text") {
        Some(text) if event.metadata().target() == "pumphouse::handler" => {
            format!("{start}{}\n", Escaped(text))
        }
        _ => format!("{start}{fields}\n"),
    }
}

/// The fields of an event or a span, in their order.
#[derive(Default)]
struct Fields(Vec<(&'static str, String)>);

impl Fields {
    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(other, _)| *other == name).map(|(_, value)| value.as_str())
    }

    fn add_missing(&mut self, outer: &Self) {
        for (name, value) in &outer.0 {
            if self.get(name).is_none() {
                self.0.push((name, value.clone()));
            }
        }
    }
}

impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (name, value) in &self.0 {
            // Records from the `log` crate have their origin in fields. The whole digest next to a
            // `version` is for programs, which read JSON.
            if value.is_empty() || name.starts_with("log.") || *name == "digest" {
                continue;
            }

            match *name {
                "message" => write!(f, "{separator}{}", Escaped(value))?,
                _ if is_plain(value) => write!(f, "{separator}{name}={value}")?,
                _ => write!(f, "{separator}{name}={}", Quoted(value))?,
            }
            separator = " ";
        }
        Ok(())
    }
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.push((field.name(), value.to_owned()));
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.push((field.name(), with_causes(value)));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.push((field.name(), format!("{value:?}")));
    }
}

/// Whether the value is a single word that needs no quotation marks.
fn is_plain(value: &str) -> bool {
    let plain =
        |c: char| !is_unsafe(c) && !c.is_whitespace() && !matches!(c, '"' | '=' | '{' | '}');
    value.chars().all(plain)
}

/// Characters that end a line, control a terminal or change the order in which text appears.
fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

/// Escapes text so that it stays on one line and can't control a terminal.
#[derive(Debug)]
pub struct Escaped<'a>(pub &'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|c| write_char(f, c))
    }
}

/// Escapes the characters that can control a terminal, but that JSON's writers leave as they are.
/// JSON keeps its meaning. Line breaks and colors stay, so untrusted plain text needs [`Escaped`].
#[must_use]
pub fn escape_invisible(text: &str) -> Cow<'_, str> {
    let needs_escape = |c: char| c > '~' && is_unsafe(c);
    if !text.contains(needs_escape) {
        return text.into();
    }

    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if needs_escape(c) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

/// Puts text between the quotation marks that need fewer escapes, so that JSON stays readable.
struct Quoted<'a>(&'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |part: &str| self.0.matches(part).count();
        // Parsers of logfmt know only double quotes, and would take `name=value` for a field.
        let could_forge_field = count("=") > count(" = ");
        let quote = if count("\"") > count("'") && !could_forge_field { '\'' } else { '"' };

        f.write_char(quote)?;
        for c in self.0.chars() {
            if c == quote || c == '\\' {
                f.write_char('\\')?;
            }
            write_char(f, c)?;
        }
        f.write_char(quote)
    }
}

fn write_char(f: &mut fmt::Formatter<'_>, c: char) -> fmt::Result {
    match c {
        '\n' => f.write_str("\\n"),
        '\r' => f.write_str("\\r"),
        '\t' => f.write_str("\\t"),
        c if is_unsafe(c) => write!(f, "{}", c.escape_unicode()),
        c => f.write_char(c),
    }
}

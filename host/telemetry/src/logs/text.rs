//! Formats fields as text so that no value can forge a line or another field.

use std::borrow::Cow;
use std::error::Error;
use std::fmt::{self, Write};

use pumphouse_contract::with_causes;
use tracing::field::{Field, Visit};
use tracing::{Event, Level};
use tracing_subscriber::Registry;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};

/// Formats fields as `name=value`, and the message without its name. The default formatter doesn't
/// escape line breaks and control sequences in `Display` values.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EscapedFields;

struct Visitor<'a> {
    writer: Writer<'a>,
    is_first: bool,
    result: fmt::Result,
}

impl<'a> FormatFields<'a> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'a>, fields: R) -> fmt::Result {
        let mut visitor = Visitor { writer, is_first: true, result: Ok(()) };
        fields.record(&mut visitor);
        visitor.result
    }
}

impl Visitor<'_> {
    fn write(&mut self, field: &Field, value: &str) {
        let name = field.name();
        // Records from the `log` crate have these fields. The line already shows their target and
        // level. The whole digest next to a `version` is for programs, which read JSON.
        if name.starts_with("log.") || name == "digest" || self.result.is_err() {
            return;
        }

        let separator = if std::mem::take(&mut self.is_first) { "" } else { " " };
        self.result = match name {
            "message" => write!(self.writer, "{separator}{}", Escaped(value)),
            _ if is_plain(value) => write!(self.writer, "{separator}{name}={value}"),
            _ => write!(self.writer, "{separator}{name}={}", Quoted(value)),
        };
    }
}

impl Visit for Visitor<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.write(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.write(field, &with_causes(value));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.write(field, &format!("{value:?}"));
    }
}

/// Formats a line of a host's log. The names of our modules appear only in lines for debugging.
pub(crate) struct Full;

impl FormatEvent<Registry, EscapedFields> for Full {
    fn format_event(
        &self,
        context: &FmtContext<'_, Registry, EscapedFields>,
        writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        let has_target =
            *metadata.level() > Level::INFO || !metadata.target().starts_with("pumphouse_");
        tracing_subscriber::fmt::format()
            .with_target(has_target)
            .format_event(context, writer, event)
    }
}

/// Formats an event without its time and spans. Of a handler's line, it shows only the text.
pub(crate) struct Brief;

impl FormatEvent<Registry, EscapedFields> for Brief {
    fn format_event(
        &self,
        _: &FmtContext<'_, Registry, EscapedFields>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        if *metadata.level() != Level::INFO {
            write!(writer, "{} ", metadata.level())?;
        }

        let mut text = TextField(None);
        event.record(&mut text);
        match text.0 {
            Some(text) if metadata.target() == "pumphouse::handler" => {
                write!(writer, "{}", Escaped(&text))?
            }
            _ => EscapedFields.format_fields(writer.by_ref(), event)?,
        }

        writeln!(writer)
    }
}

/// The field `text` of an event.
struct TextField(Option<String>);

impl Visit for TextField {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "text" {
            self.0 = Some(value.to_owned());
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

/// Whether the value is a single word that needs no quotation marks.
fn is_plain(value: &str) -> bool {
    let plain =
        |c: char| !is_unsafe(c) && !c.is_whitespace() && !matches!(c, '"' | '=' | '{' | '}');
    !value.is_empty() && value.chars().all(plain)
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

//! Formats fields as text so that no value can forge a line or another field.

use std::borrow::Cow;
use std::fmt::{self, Write};

use serde_json::Value;
use tracing::{Event, Level};

use super::fields::Fields;

/// The event's time, level and message, and `name=value` pairs.
pub(super) fn full_line(time: &str, event: &Event<'_>, fields: &Fields, colors: bool) -> String {
    let level = *event.metadata().level();
    let start = if colors {
        format!("\x1b[2m{time}\x1b[0m \x1b[{}m{level:>5}\x1b[0m", ansi_color(level))
    } else {
        format!("{time} {level:>5}")
    };

    // Show the target for other crates' events. For our own modules, show it only at the levels for
    // debugging.
    let target = fields.text("log.target").unwrap_or(event.metadata().target());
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

pub(super) fn brief_line(event: &Event<'_>, fields: &Fields) -> String {
    let level = *event.metadata().level();
    let start = if level == Level::INFO { String::new() } else { format!("{level} ") };
    match fields.text("text") {
        Some(text) if event.metadata().target() == "pumphouse::handler" => {
            format!("{start}{}\n", Escaped(text))
        }
        _ => format!("{start}{fields}\n"),
    }
}

impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (name, value) in &self.0 {
            let value = match value {
                Value::String(text) => text,
                other => &other.to_string(),
            };
            // Skip the fields in which the `log` crate records an event's origin. Also skip a
            // handler's full `digest`: people read the short `version`, and programs read JSON.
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

/// Whether the value is a single word that needs no quotation marks.
fn is_plain(value: &str) -> bool {
    let plain =
        |c: char| !is_unsafe(c) && !c.is_whitespace() && !matches!(c, '"' | '=' | '{' | '}');
    value.chars().all(plain)
}

/// Characters that end a line, control a terminal or change the order in which text appears.
fn is_unsafe(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{61c}' | '\u{180e}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

/// Escapes text so that it stays on one line and can't control a terminal.
#[derive(Debug)]
pub struct Escaped<'a>(pub &'a str);

impl fmt::Display for Escaped<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|c| write_char(f, c))
    }
}

/// Escapes the non-ASCII characters that can control a terminal, and DEL. JSON serializers leave
/// these unescaped. Valid JSON keeps its meaning. Line breaks and color codes stay as they are, so
/// untrusted plain text needs [`Escaped`] instead.
#[must_use]
pub fn escape_invisible(text: &str) -> Cow<'_, str> {
    // Beyond U+FFFF, JSON and TOML have different escapes, and no character controls a terminal.
    let needs_escape = |c: char| matches!(c, '\u{7f}'..='\u{ffff}') && is_unsafe(c);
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
        // Parsers of `name=value` lines (logfmt) know only double quotes. If a text in single
        // quotes contained `name=value`, they would take that for a separate field. So such a text
        // always gets double quotes.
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

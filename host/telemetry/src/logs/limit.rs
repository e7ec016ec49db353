//! Limits the length of log lines.

use std::io::{self, Write};

use pumphouse_contract::text::shorten;
use serde_json::Value;

use super::escape_invisible;

/// Maximum length of a log line with its line break. Docker splits lines at 16 KiB.
pub const MAX_LINE_BYTES: usize = 16_000;

/// Writes a line with its line break in one call, and shortens it if it is too long.
pub(super) fn write_line(mut writer: impl Write, mut line: String) {
    if line.len() > MAX_LINE_BYTES {
        line = shorten_json(&line).unwrap_or_else(|| shorten(&line, MAX_LINE_BYTES - 1)) + "\n";
    }
    // If standard error is closed, there is no other place to report the error.
    let _ = writer.write_all(line.as_bytes());
}

/// Installs a panic hook that shortens very long messages. Rust writes those directly to standard
/// error, so they would otherwise bypass the limit.
pub(crate) fn limit_panics() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if panic.payload_as_str().is_none_or(|text| text.len() < MAX_LINE_BYTES) {
            return default_hook(panic);
        }
        write_line(io::stderr(), format!("{panic}\n"));
    }));
}

/// Shortens the longest strings in a line of JSON until the line fits, so that it stays valid and
/// keeps all fields. `None` if the line isn't a JSON object, or can't be made to fit.
fn shorten_json(line: &str) -> Option<String> {
    let mut object: Value = serde_json::from_str(line).ok()?;

    let mut max_text_bytes = MAX_LINE_BYTES;
    while max_text_bytes > 0 {
        max_text_bytes = max_text_bytes * 3 / 4;
        for value in object.as_object_mut()?.values_mut() {
            if let Value::String(text) = value {
                *text = shorten(text, max_text_bytes);
            }
        }

        let line = escape_invisible(&object.to_string()).into_owned();
        if line.len() < MAX_LINE_BYTES {
            return Some(line);
        }
    }

    None
}

//! Limits the length of log lines.

use std::io::{self, Write};

use pumphouse_contract::copy::shorten;
use serde_json::Value;
use tracing_subscriber::fmt::MakeWriter;

use super::escape_invisible;

/// Maximum length of a log line with its line break. Docker splits lines at 16 KiB.
pub const MAX_LINE_BYTES: usize = 16_000;

/// Shortens lines that are too long. Each call of `write` must pass one whole line.
#[derive(Debug)]
pub(crate) struct LimitedWriter<W>(pub(crate) W);

impl<'a, W: MakeWriter<'a>> MakeWriter<'a> for LimitedWriter<W> {
    type Writer = LimitedWriter<W::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        LimitedWriter(self.0.make_writer())
    }
}

impl<W: Write> Write for LimitedWriter<W> {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if line.len() <= MAX_LINE_BYTES {
            self.0.write_all(line)?;
        } else {
            let as_text = || shorten(&String::from_utf8_lossy(line), MAX_LINE_BYTES - 1);
            let short = shorten_json(line).unwrap_or_else(as_text) + "\n";
            self.0.write_all(short.as_bytes())?;
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Shortens the message of a panic, which the runtime writes directly to standard error.
pub(crate) fn limit_panics() {
    let default_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if panic.payload_as_str().is_none_or(|text| text.len() < MAX_LINE_BYTES) {
            return default_hook(panic);
        }
        let _ = LimitedWriter(io::stderr()).write_all(format!("{panic}\n").as_bytes());
    }));
}

/// Shortens the longest texts of a flat object until it fits, so that all fields stay.
fn shorten_json(line: &[u8]) -> Option<String> {
    let mut object: Value = serde_json::from_slice(line).ok()?;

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

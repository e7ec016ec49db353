//! Formats dead letters for people. Escapes all text, because handlers and senders write it.

use std::collections::BTreeMap;
use std::iter::{once, repeat};

use anyhow::Result;
use pumphouse_admin::JsonDeadLetter;
use pumphouse_contract::copy::original_headers;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::text::shorten;
use pumphouse_contract::text::without_byte_order_mark;
use pumphouse_contract::{Diagnosis, Timestamp};
use pumphouse_store::dead_letters::{DestinationCount, Entry, Summary};
use pumphouse_telemetry::Escaped;
use serde::de::IgnoredAny;

use crate::args::dead_letters::BodyFormat;
use crate::output::table::Column::{Left, Right};
use crate::output::table::table;

pub(super) const NONE: &str = "no dead letters found";
pub(super) const NONE_KNOWN: &str = "this host knows no dead letters, but there may be some";
pub(super) const NO_MATCH: &str =
    "no dead letter matches; `pumphouse dead-letters` shows all groups";
pub(super) const HIDDEN: &str = "note: you share a dead-letter queue with other tenants, so only \
    the operator sees the dead letters there";
const MAX_CAUSE_BYTES: usize = 160;
const MAX_BODY_BYTES: usize = 48;
/// The deepest indentation of a JSON body. Without a limit, a sender could nest a body so deeply
/// that its indentation would fill the memory.
const MAX_INDENT_LEVELS: usize = 32;

pub(super) fn summary(Summary { groups, total, .. }: &Summary) -> String {
    let columns = [
        Left("GROUP"),
        Right("COUNT"),
        Left("HANDLER"),
        Left("FIRST"),
        Left("LAST"),
        Left("CAUSE"),
    ];
    let rows = groups.iter().map(|group| {
        let handler = handler(group.handler.as_deref(), &group.destination);
        let (first, last) = (time(group.first), time(group.last));
        vec![group.id.clone(), group.count.to_string(), handler, first, last, cause(&group.cause)]
    });
    let table = table(&columns, &rows.collect::<Vec<_>>());
    match total - groups.iter().map(|group| group.count).sum::<u64>() {
        0 => table,
        others => format!("{table}\nand {} in smaller groups", count(others)),
    }
}

/// Says how the host's index of dead letters differs from the real contents of a dead-letter queue
/// or topic. `was_read` means that a job has just read the destination.
pub(super) fn hints(destination: &DestinationCount, was_read: bool) -> Vec<String> {
    let DestinationCount { name, is_configured, indexed, missing, depth } = destination;
    if !is_configured {
        let missing = count(*missing);
        return vec![match name.strip_prefix("store ") {
            Some(tenant) => format!(
                "note: the store keeps {missing} of the tenant {tenant}, which this host's configuration doesn't have; to reach them, add `[tenants.{tenant}]` or ask a host that has it; if it was removed, you can delete them with `pumphouse tenants erase {tenant}`"
            ),
            None => format!(
                "note: the index has copies of {missing} from {name}, which this host's configuration doesn't name; ask a host that has it, or select them with --missing"
            ),
        }];
    }

    let mut hints = Vec::new();
    match depth {
        Some(depth) if !was_read && depth != indexed => {
            let level = if destination.has_unknown() { "error" } else { "note" };
            let depth = count(*depth);
            hints.push(format!(
                "{level}: {name} has {depth}, but this host knows {indexed}; --scan reads it"
            ));
        }
        Some(_) => {}
        None => {
            let advice = if was_read { "another reader may hold more" } else { "--scan reads it" };
            hints.push(format!("note: {name} didn't report its number of dead letters; {advice}"));
        }
    }
    if *missing > 0 {
        let missing = count(*missing);
        hints.push(format!("note: this host has copies of {missing} that {name} no longer delivers; --missing selects them"));
    }
    hints
}

pub(super) fn list(entries: &[Entry], body_starts: &BTreeMap<String, String>) -> String {
    let columns = [
        Left("ID"),
        Left("REJECTED"),
        Left("HANDLER"),
        Right("REDRIVES"),
        Left("BODY"),
        Left("CAUSE"),
    ];
    let rows = entries.iter().map(|entry| {
        let handler = handler(entry.handler.as_deref(), &entry.destination);
        let (rejected, redrives) = (time(entry.rejected_at), entry.redrives.to_string());
        let words = body_starts.get(&entry.id).into_iter().flat_map(|it| it.split_whitespace());
        let body = Escaped(&shorten(&Vec::from_iter(words).join(" "), MAX_BODY_BYTES)).to_string();
        vec![entry.id.clone(), rejected, handler, redrives, body, cause(entry.cause())]
    });
    table(&columns, &rows.collect::<Vec<_>>())
}

pub(super) fn letter(letter: JsonDeadLetter, format: Option<BodyFormat>) -> Result<String> {
    let (entry, message) = (letter.entry, letter.message.into_message()?);
    let rejection = [
        ("id", Some(entry.id)),
        ("destination", Some(entry.destination)),
        ("moved from", entry.moved_from),
        ("message id", Some(entry.message_id)),
        ("subscription", entry.subscription),
        ("handler", entry.handler),
        ("version", entry.version.as_deref().map(short_digest).map(str::to_owned)),
        ("rejected", Some(entry.rejected_at.rfc3339())),
        ("reason", entry.reason),
        ("deliveries", entry.attempts.map(|attempts| attempts.to_string())),
        ("first error", entry.first_error),
        ("error", Some(entry.error)),
    ];
    let others = [
        ("redrives", (entry.redrives > 0).then(|| entry.redrives.to_string())),
        ("last redrive", entry.redrive_error),
        ("ordering key", entry.ordering_key),
        ("content type", message.content_type),
    ];
    let headers = original_headers(&message.headers);
    let headers = headers
        .iter()
        .map(|(name, value)| ("header", value.as_str().map(|it| format!("{name}: {it}"))));
    let diagnosis = letter.diagnosis.as_ref().map(diagnosis).unwrap_or_default();
    let (rejection, others) = (fields(rejection), fields(others.into_iter().chain(headers)));
    Ok(format!("{rejection}{diagnosis}{others}\n{}\n", body(&message.body, format)))
}

fn fields(all: impl IntoIterator<Item = (&'static str, Option<String>)>) -> String {
    let line = |(name, text): (_, Option<String>)| Some(format!("{name:<14}{}\n", Escaped(&text?)));
    all.into_iter().filter_map(line).collect()
}

fn diagnosis(Diagnosis { stack, logs, failed_requests }: &Diagnosis) -> String {
    let mut text = String::new();
    for (name, lines) in [("stack", stack), ("log", logs), ("requests", failed_requests)] {
        for (label, line) in once(name).chain(repeat("")).zip(lines) {
            text += &format!("{label:<14}{}\n", Escaped(line));
        }
    }
    text
}

fn body(bytes: &[u8], format: Option<BodyFormat>) -> String {
    let text = match format {
        Some(BodyFormat::Hex) => return hex(bytes),
        None if std::str::from_utf8(bytes).is_err() => return hex(bytes),
        None | Some(BodyFormat::Text) => String::from_utf8_lossy(bytes).into_owned(),
        Some(BodyFormat::Json) => {
            let json = without_byte_order_mark(bytes);
            match serde_json::from_slice::<IgnoredAny>(json) {
                Ok(_) => indent_json(&String::from_utf8_lossy(json)),
                Err(error) => format!("the body isn't JSON: {error}"),
            }
        }
    };
    text.lines().map(|line| Escaped(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Indents valid JSON, and changes only its white space. Parsing and printing it instead would
/// round numbers and drop repeated keys.
fn indent_json(json: &str) -> String {
    let mut indented = String::new();
    let mut depth = 0_usize;
    let mut previous = ' ';
    let mut chars = json.chars();

    while let Some(next) = chars.find(|it| !it.is_ascii_whitespace()) {
        let (has_opened, closes) = (matches!(previous, '{' | '['), matches!(next, '}' | ']'));
        depth = (depth + usize::from(has_opened)).saturating_sub(usize::from(closes));
        // An empty object or array stays on one line.
        if has_opened != closes || previous == ',' {
            indented.push('\n');
            indented.push_str(&"  ".repeat(depth.min(MAX_INDENT_LEVELS)));
        }

        indented.push(next);
        match next {
            ':' => indented.push(' '),
            '"' => copy_rest_of_string(&mut chars, &mut indented),
            _ => {}
        }
        previous = next;
    }
    indented
}

fn copy_rest_of_string(chars: &mut impl Iterator<Item = char>, to: &mut String) {
    while let Some(next) = chars.next() {
        to.push(next);
        match next {
            '\\' => to.extend(chars.next()),
            '"' => break,
            _ => {}
        }
    }
}

/// Like `hexdump -C`.
fn hex(bytes: &[u8]) -> String {
    let lines = bytes.chunks(16).enumerate().map(|(number, chunk)| {
        let digits: String = chunk.iter().map(|byte| format!("{byte:02x} ")).collect();
        let printable =
            |byte: &u8| if matches!(byte, b' '..=b'~') { char::from(*byte) } else { '.' };
        format!(
            "{:08x}  {digits:<48} {}",
            number * 16,
            String::from_iter(chunk.iter().map(printable))
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

pub(super) fn count(number: u64) -> String {
    crate::output::render::count(number, "dead letter")
}

fn handler(name: Option<&str>, destination: &str) -> String {
    name.map_or_else(|| format!("unknown, in {destination}"), |name| Escaped(name).to_string())
}

/// Shortens a long error by cutting out its middle. Its end often has the location and the advice.
fn cause(text: &str) -> String {
    let half = MAX_CAUSE_BYTES / 2;
    let (start, end) = text.split_at(text.ceil_char_boundary(text.len().saturating_sub(half)));
    format!("{}{}", Escaped(&shorten(start, half)), Escaped(end))
}

/// RFC 3339 without milliseconds.
fn time(at: Timestamp) -> String {
    format!("{:.19}Z", at.rfc3339())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_changes_only_in_its_white_space() {
        let json =
            br#" {"z":[ ], "a":[123456789012345.123456,1e999],"p":1.10,"p":"\u0041 \",{\\"}"#;
        let expected = r#"{
  "z": [],
  "a": [
    123456789012345.123456,
    1e999
  ],
  "p": 1.10,
  "p": "\u0041 \",{\\"
}"#;
        assert_eq!(body(json, Some(BodyFormat::Json)), expected);
    }

    #[test]
    fn a_body_is_shown_as_text_json_or_hex_and_cannot_control_the_terminal() {
        assert_eq!(body(b"a\n\x1b[2J", None), "a\n\\u{1b}[2J");
        assert_eq!(body(br#"{"a":1}"#, Some(BodyFormat::Json)), "{\n  \"a\": 1\n}");
        assert_eq!(body(b"a\xff", None), format!("00000000  {:<48} a.", "61 ff"));
    }
}

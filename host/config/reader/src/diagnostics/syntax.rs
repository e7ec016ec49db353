//! Parses TOML and reports syntax errors.

use std::ops::Range;

use pumphouse_contract::Severity;
use toml_span::value::{Table, Value};
use toml_span::{Error, ErrorKind};

use super::diagnostic::Code;
use super::report::{Problem, Report, join, position};

/// Replaces a duplicate key, so that the rest of the file can be parsed.
const PLACEHOLDER: &str = "placeholder-for-duplicate-key";

/// Parses the text, or reports a syntax error and returns `None`. There is only ever one error,
/// because the parser stops at the first.
pub(crate) fn parse<'a>(text: &'a str, report: &Report<'_>) -> Option<Value<'a>> {
    toml_span::parse(text).inspect_err(|error| report_error(error, text, report)).ok()
}

fn report_error(error: &Error, text: &str, report: &Report<'_>) {
    let mut span: Range<usize> = error.span.into();
    let (key, problem) = match &error.kind {
        ErrorKind::DuplicateKey { key, first } => {
            let mut first: Range<usize> = (*first).into();
            // The parser reads a table's keys before its subtables, even if a subtable comes first
            // in the file. So its `first` may be the later of the two positions.
            if first.start > span.start {
                std::mem::swap(&mut first, &mut span);
            }
            let path = find_key_path(text, &span).unwrap_or_else(|| join("", key));
            (path, describe_duplicate("key", first.start, text))
        }
        ErrorKind::DuplicateTable { name, first } => {
            let path = parse_header(text, &span).unwrap_or_else(|| join("", name));
            (path, describe_duplicate("table", first.start, text))
        }
        // The parser takes every value that starts with a digit for a number.
        ErrorKind::InvalidNumber => {
            let message = "invalid TOML: this isn't a number; put a date, a duration or any other \
                           text in quotes";
            (String::new(), Problem::new(Code::Syntax, message))
        }
        _ => (String::new(), Problem::new(Code::Syntax, format!("invalid TOML: {error}"))),
    };
    report.add(Severity::Error, &key, span, problem);
}

fn describe_duplicate(kind: &str, first: usize, text: &str) -> Problem {
    let (line, _) = position(text, first);
    Problem::new(Code::DuplicateKey, format!("duplicate {kind}; it is first set in line {line}"))
}

/// The full path of the duplicate key at this position. Renames the key and parses the text again
/// to find it.
fn find_key_path(text: &str, span: &Range<usize>) -> Option<String> {
    let changed = format!("{}{PLACEHOLDER}{}", text.get(..span.start)?, text.get(span.end..)?);
    let document = toml_span::parse(&changed).ok()?;
    let parent = find_in_table(document.as_table()?, span.start, "")?;
    Some(join(&parent, text.get(span.clone())?.trim_matches(['"', '\''])))
}

/// The path of the table that contains the key at byte `start`.
fn find_in_table(table: &Table<'_>, start: usize, path: &str) -> Option<String> {
    table.iter().find_map(|(key, value)| {
        if key.span.start == start {
            return Some(path.to_owned());
        }
        find_in_value(value, start, &join(path, &key.name))
    })
}

fn find_in_value(value: &Value<'_>, start: usize, path: &str) -> Option<String> {
    match value.as_array() {
        Some(items) => items.iter().find_map(|item| find_in_value(item, start, path)),
        None => find_in_table(value.as_table()?, start, path),
    }
}

fn parse_header(text: &str, span: &Range<usize>) -> Option<String> {
    let line = text.get(span.start..)?.lines().next()?;
    let name = line.trim_start_matches('[').split(']').next()?;
    Some(name.trim().to_owned())
}

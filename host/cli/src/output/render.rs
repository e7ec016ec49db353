//! Turns JSON into text for people. Escapes all text, because handlers and senders write some of
//! it.

use std::time::Duration;

use pumphouse_config::format_duration;
use pumphouse_telemetry::Escaped;
use serde_json::Value;

/// The value at a path such as `last_error/times`. Empty if there is none.
pub(crate) fn text(entry: &Value, path: &str) -> String {
    match entry.pointer(&format!("/{path}")) {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => Escaped(text).to_string(),
        Some(other) => other.to_string(),
    }
}

pub(crate) fn list<'a>(entry: &'a Value, field: &str) -> &'a [Value] {
    entry.get(field).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}

/// A number with its noun: `1 error`, `2 errors`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Puts each text of a list on a new, indented line.
pub(crate) fn indented(entry: &Value, field: &str) -> String {
    let lines = list(entry, field).iter().filter_map(Value::as_str);
    lines.flat_map(|line| ["\n    ".to_owned(), Escaped(line).to_string()]).collect()
}

/// One line for each of a call's first messages, and one for the number of the others.
pub(crate) fn first_messages<T>(messages: &[T], line: impl Fn(&T) -> String) -> Vec<String> {
    const MAX_SHOWN: usize = 10;

    let mut lines: Vec<_> = messages.iter().take(MAX_SHOWN).map(line).collect();
    if messages.len() > MAX_SHOWN {
        lines.push(format!("and {} more", messages.len() - MAX_SHOWN));
    }
    lines
}

/// The result of a call or a delivery, in one line.
pub(crate) fn result(entry: &Value) -> String {
    let field = |name| text(entry, name);
    let time = |label, name| match entry.get(name).and_then(Value::as_u64) {
        Some(millis) => format!(", {label} {}", format_duration(Duration::from_millis(millis))),
        None => String::new(),
    };

    let retry = time("retry in", "after_ms") + &time("hold for", "hold_ms");
    match (&*field("fault"), &*field("outcome")) {
        ("", "reject") => format!("reject ({}): {}", field("reason"), field("description")),
        ("", outcome) => format!("{outcome}{retry}"),
        (fault, "reject") => format!("failed ({fault}), rejected: {}", field("detail")),
        (fault, _) => format!("failed ({fault}){retry}: {}", field("detail")),
    }
}

/// If an error advises granting a setting or a secret, returns the text before that advice.
pub(crate) fn before_value_advice(error: &str) -> Option<&str> {
    let advice = ["add `grants.secrets.", "add `grants.settings."];
    let (problem, _) = advice.iter().find_map(|start| error.split_once(start))?;
    Some(problem.trim_end_matches([';', ' ']))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_one_is_singular() {
        assert_eq!([0, 1, 2].map(|n| count(n, "error")), ["0 errors", "1 error", "2 errors"]);
    }

    #[test]
    fn a_result_is_one_line_that_cannot_control_the_terminal() {
        for (entry, line) in [
            (json!({ "outcome": "defer", "after_ms": null }), "defer"),
            (json!({ "outcome": "defer", "hold_ms": 2_000 }), "defer, hold for 2s"),
            (json!({ "outcome": "defer", "after_ms": 90_000 }), "defer, retry in 1m30s"),
            (
                json!({ "outcome": "reject", "reason": "none", "description": "a\n\u{1b}[2J" }),
                r"reject (none): a\n\u{1b}[2J",
            ),
            (
                json!({ "outcome": "defer", "after_ms": 4_000, "fault": "trap", "detail": "boom" }),
                "failed (trap), retry in 4s: boom",
            ),
        ] {
            assert_eq!(result(&entry), line);
        }
    }
}

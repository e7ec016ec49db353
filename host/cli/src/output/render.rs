//! Writes text for people. Escapes it, because handlers and senders write some of it.

use std::time::Duration;

use pumphouse_admin::{CallResult, JsonFault, JsonOutcome};
use pumphouse_config::format_duration;
use pumphouse_contract::CallReport;
use pumphouse_telemetry::Escaped;

/// A text that can't control the terminal.
pub(crate) fn escape(text: &str) -> String {
    Escaped(text).to_string()
}

/// A number with its noun: `1 error`, `2 errors`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// For example `1.5MiB`.
pub(crate) fn size(bytes: u64) -> String {
    let units = [("GiB", 1_u64 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)];
    match units.into_iter().find(|(_, unit)| bytes >= *unit) {
        Some((name, unit)) => format!("{}.{}{name}", bytes / unit, bytes % unit * 10 / unit),
        None => format!("{bytes}B"),
    }
}

/// Puts each text of a list on a new, indented line.
pub(crate) fn indented(lines: &[String]) -> String {
    lines.iter().flat_map(|line| ["\n    ".to_owned(), escape(line)]).collect()
}

/// The indented stack trace of a call. Empty unless it failed.
pub(crate) fn backtrace(report: &CallReport) -> String {
    report.result.as_ref().err().map(|fault| indented(fault.frames_to_show())).unwrap_or_default()
}

/// One line for each of a call's first messages, and one for the number of the others.
pub(crate) fn first_messages<T>(messages: &[T], line: impl Fn(&T) -> String) -> Vec<String> {
    first_messages_of(messages.len(), messages, line)
}

/// Like [`first_messages`], for a list that is already cut short. `total` is its original length.
pub(crate) fn first_messages_of<T>(
    total: usize,
    messages: &[T],
    line: impl Fn(&T) -> String,
) -> Vec<String> {
    const MAX_SHOWN: usize = 10;

    let mut lines: Vec<_> = messages.iter().take(MAX_SHOWN).map(line).collect();
    if total > lines.len() {
        lines.push(format!("and {} more", total - lines.len()));
    }
    lines
}

/// The result of a call or a delivery, in one line.
pub(crate) fn result(CallResult { outcome, fault, hold_ms }: &CallResult) -> String {
    let mut times = String::new();
    if let Some(JsonOutcome::Defer { after_ms: Some(millis) }) = outcome {
        times += &format!(", retry in {}", format_duration(Duration::from_millis(*millis)));
    }
    if let Some(millis) = hold_ms {
        times += &format!(", hold for {}", format_duration(Duration::from_millis(*millis)));
    }

    escape(&match (fault, outcome) {
        (Some(JsonFault { fault, detail }), Some(JsonOutcome::Reject { .. })) => {
            format!("failed ({fault}), rejected: {detail}")
        }
        (Some(JsonFault { fault, detail }), _) => format!("failed ({fault}){times}: {detail}"),
        (None, Some(JsonOutcome::Reject { reason, description })) => {
            format!("reject ({reason}): {description}")
        }
        (None, Some(JsonOutcome::Defer { .. })) => format!("defer{times}"),
        (None, Some(JsonOutcome::Ack)) => format!("ack{times}"),
        (None, None) => times,
    })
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
            assert_eq!(result(&serde_json::from_value(entry).unwrap()), line);
        }
    }
}

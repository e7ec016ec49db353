//! Shows the lines in which two texts differ.

use pumphouse_telemetry::Escaped;
use similar::TextDiff;

const MAX_LINES: usize = 60;

/// `None` if the texts are equal.
pub(super) fn of_lines(expected: &str, actual: &str) -> Option<String> {
    if expected == actual {
        return None;
    }

    let diff = TextDiff::from_lines(expected, actual);
    let diff = diff.unified_diff().missing_newline_hint(false).to_string();
    let mut lines: Vec<_> = diff.lines().map(|line| Escaped(line).to_string()).collect();
    if lines.len() > MAX_LINES {
        lines.truncate(MAX_LINES);
        lines.push("…".to_owned());
    }
    Some(lines.join("\n"))
}

//! Turns the error that a handler returns into one line, for logs and dead letters.

use pumphouse_protocol::common::escape;

pub(super) const MAX_DETAIL_BYTES: usize = 600;
/// Maximum size of an error's cause. It is small enough that the cause, the error's message and the
/// text that the host adds all fit into a dead letter's description.
const MAX_CAUSE_BYTES: usize = 300;
/// A shortened text keeps this many bytes of its end, which has the file and line.
const END_BYTES: usize = 100;

const CAUSED_BY: &str = "caused by ";

/// Returns the error's message with its innermost cause, and the lines after the message.
pub(super) fn summarize<'a>(lines: &'a [&'a str]) -> (String, &'a [&'a str]) {
    if lines.is_empty() {
        return ("the handler returned an error without a text".to_owned(), lines);
    }

    let (message, rest) = split_message(lines, MAX_DETAIL_BYTES);
    let innermost = rest.iter().rposition(|line| line.starts_with(CAUSED_BY));
    let Some(cause) = innermost.and_then(|start| rest.get(start..)) else { return (message, rest) };

    let (cause, _) = split_message(cause, MAX_CAUSE_BYTES);
    (format!("{message}; {cause}"), rest)
}

/// Leaves out the middle of a long stack trace. Its end has the innermost cause.
pub(super) fn first_and_last<'a>(lines: &[&'a str], max: usize) -> Vec<&'a str> {
    if lines.len() <= max {
        return lines.to_vec();
    }
    let last = lines.iter().skip(lines.len() - (max - 1) / 2);
    lines.iter().take(max / 2).chain(&["…"]).chain(last).copied().collect()
}

/// Joins the lines up to the next stack frame or cause. Returns that text, shortened to
/// `max_bytes`, and the remaining lines.
fn split_message<'a>(lines: &'a [&'a str], max_bytes: usize) -> (String, &'a [&'a str]) {
    let end = lines.iter().skip(1).position(|line| is_frame(line) || line.starts_with(CAUSED_BY));
    let (message, rest) = lines.split_at(end.map_or(lines.len(), |index| index + 1));
    (shorten_middle(&message.join(" "), max_bytes), rest)
}

/// Whether a line looks like `price (handler.py:17)` or `at handler.js:17`.
fn is_frame(line: &str) -> bool {
    let place = line.strip_suffix(')').or_else(|| line.strip_prefix("at "));
    let number = place.and_then(|place| place.rsplit_once(':'));
    number.is_some_and(|(_, digits)| digits.parse::<u32>().is_ok())
}

/// Escapes a text, and shortens it to `max_bytes` by leaving out its middle.
fn shorten_middle(text: &str, max_bytes: usize) -> String {
    let (start, end) = text.split_at(text.ceil_char_boundary(text.len().saturating_sub(END_BYTES)));
    let end = escape(end, 2 * END_BYTES);
    escape(start, max_bytes - end.len()) + &end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_keeps_its_lines_but_not_its_stack_trace() {
        for frame in ["at a.js:3", "at parse (a.js:3)", "Order.parse (a.py:3)"] {
            let lines = ["ZodError (a.js:3): [", "\"minimum\":1", "at least one", "]", frame];
            let message = "ZodError (a.js:3): [ \"minimum\":1 at least one ]";
            assert_eq!(summarize(&lines), (message.to_owned(), &lines[4..]));
        }
    }

    #[test]
    fn the_innermost_cause_survives_a_long_message() {
        let long = "x".repeat(10_000);
        let lines = [&long, "caused by A", "at a.js:1", "caused by B: one", "two", "at b.js:2"];
        let (summary, _) = summarize(&lines);
        assert!(summary.ends_with("x; caused by B: one two"), "{summary}");

        let (summary, _) = summarize(&[&long, "caused by A", &long]);
        assert!(summary.len() <= MAX_DETAIL_BYTES + MAX_CAUSE_BYTES + 2, "{summary}");
    }
}

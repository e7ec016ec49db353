//! What a dead letter keeps of its last call, in addition to the error.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::text::shorten;

const MAX_LINE_BYTES: usize = 1 << 10;
/// The limit for each of the three lists.
const MAX_LIST_BYTES: usize = 4 << 10;

/// Helps to find out why a call didn't acknowledge its message. Secrets are masked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Diagnosis {
    /// The stack trace, innermost call first. Empty if the handler has rejected the message itself.
    pub stack: Vec<String>,
    /// The last lines that the call logged or printed. Empty if the handler's logging is off, or if
    /// the call had several messages.
    pub logs: Vec<String>,
    /// Its last requests that the host denied, or that their servers failed or refused.
    pub failed_requests: Vec<String>,
}

impl Diagnosis {
    /// Keeps the start of the stack, and the ends of the other lists. `None` if all are empty.
    #[must_use]
    pub fn new(stack: &[String], logs: &[String], failed_requests: &[String]) -> Option<Self> {
        let last = |lines: &[String]| take_fitting(lines.iter().rev()).into_iter().rev().collect();
        let diagnosis = Self {
            stack: take_fitting(stack.iter()),
            logs: last(logs),
            failed_requests: last(failed_requests),
        };
        (diagnosis != Self::default()).then_some(diagnosis)
    }
}

fn take_fitting<'a>(lines: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut bytes = 0;
    let fitting = lines.map(|line| shorten(line, MAX_LINE_BYTES)).take_while(|line| {
        bytes += line.len() + 1;
        bytes <= MAX_LIST_BYTES
    });
    fitting.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_keep_the_innermost_frames_and_the_last_lines() {
        let lines = Vec::from_iter((0..100).map(|it| format!("{it:02} {}", "x".repeat(5_000))));
        let diagnosis = Diagnosis::new(&lines, &lines, &lines).unwrap();

        assert!(diagnosis.stack[0].starts_with("00"));
        assert!(diagnosis.logs.last().unwrap().starts_with("99"));
        assert!(serde_json::to_string(&diagnosis).unwrap().len() < 13_000);
    }
}

//! Groups dead letters by handler and cause.

use pumphouse_contract::Timestamp;
use pumphouse_contract::names::hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::entry::Entry;

/// A handler can give each dead letter another cause, so a summary has only the largest groups.
pub const MAX_GROUPS: usize = 1_000;

/// A number from 100 to 599 after one of these words is a status, such as that of an HTTP response.
const BEFORE_STATUS: [&str; 9] =
    ["status", "statuscode", "code", "http", "error", "returned", "answered", "responded", "got"];

/// Dead letters of one handler with the same cause, in one destination.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Group {
    /// Selects the group in a filter.
    pub id: String,
    /// The number of dead letters.
    pub count: u64,
    /// The handler that failed. Null if the messages have no rejection metadata.
    pub handler: Option<String>,
    /// Where they wait.
    pub destination: String,
    /// The handler's error or description. `*` replaces numbers, ids and addresses that differ.
    pub cause: String,
    /// The time of the first rejection.
    pub first: Timestamp,
    /// The time of the last rejection.
    pub last: Timestamp,
}

impl Entry {
    /// The first line of the handler's own error, or else of the whole text.
    #[must_use]
    pub fn cause(&self) -> &str {
        cause_in(&self.error, self.fault_offset)
    }

    /// Lets the index find two different causes in a group without reading the errors.
    #[must_use]
    pub fn cause_hash(&self) -> u32 {
        u32::from_str_radix(&hash(&[self.cause().as_bytes()], 8), 16).unwrap_or_default()
    }

    /// The same for dead letters whose causes differ only in numbers, ids and addresses, but not in
    /// a status. The index stores it, so a change needs a migration.
    #[must_use]
    pub fn group_id(&self) -> String {
        let words = self.cause().split(' ').map(|word| if varies(word) { "*" } else { word });
        let pattern = words.chain(statuses(self.cause())).collect::<Vec<_>>().join(" ");
        let handler = self.handler.as_deref().unwrap_or_default();
        // A handler must not join a group of faults by rejecting with their text.
        let kind = if self.fault_offset.is_some() { "fault" } else { "" };
        hash(&[&self.destination, handler, kind, &pattern].map(str::as_bytes), 12)
    }
}

/// Merges two causes of one group, with `*` for the words that differ.
#[must_use]
pub fn common_cause(one_cause: &str, other_cause: &str) -> String {
    let pairs = one_cause.split(' ').zip(other_cause.split(' '));
    let words: Vec<_> = pairs.map(|(one, other)| if one == other { one } else { "*" }).collect();
    words.join(" ")
}

/// The [`Entry::cause`] of an entry with these fields.
#[must_use]
pub fn cause_in(error: &str, fault_offset: Option<u32>) -> &str {
    // The offset may be invalid: a sink can shorten the error, and a sender can forge headers.
    let fault = fault_offset.and_then(|offset| error.get(offset as usize..));
    fault.unwrap_or(error).lines().next().unwrap_or_default()
}

/// Whether a word looks like a number, an id or an email address. A location such as
/// `(handler.py:17)` doesn't.
fn varies(word: &str) -> bool {
    let is_location = word.starts_with('(') && word.contains(':');
    !is_location && word.bytes().any(|byte| byte.is_ascii_digit() || byte == b'@')
}

/// Finds the statuses in texts such as `status 404`, `"code":503` and `HTTP/1.1 502`.
fn statuses(text: &str) -> impl Iterator<Item = &str> {
    let tokens = text.split(|c: char| !c.is_alphanumeric() && c != '.' && c != '-');
    let tokens = tokens.map(|token| token.trim_end_matches('.'));
    let tokens = tokens.filter(|token| !["", "with", "1.0", "1.1", "2"].contains(token));
    tokens.clone().zip(tokens.skip(1)).filter_map(|(before, token)| {
        let is_announced = BEFORE_STATUS.iter().any(|word| before.eq_ignore_ascii_case(word));
        (is_announced && matches!(token.parse(), Ok(100_u16..=599))).then_some(token)
    })
}

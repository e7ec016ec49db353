//! Groups dead letters by handler and cause, for the summary of `pumphouse dead-letters`.
//!
//! The host puts its own words in front of a fault's text, and `fault_offset` says where that text
//! begins.

use pumphouse_contract::Timestamp;
use pumphouse_contract::names::hash;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::entry::Entry;

/// A summary has at most this many groups, the largest ones. A handler could otherwise create a
/// group for each dead letter, by giving each a different cause.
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
    /// The cause of the rejection, in one line: the first line of the fault's text, or else of
    /// `error`.
    #[must_use]
    pub fn cause(&self) -> &str {
        cause_in(&self.error, self.fault_offset)
    }

    /// A hash of the cause. A summary compares two causes of a group, to find the words that vary.
    /// The store picks the entries with the lowest and the highest hash for that, and so needn't
    /// read all the errors.
    #[must_use]
    pub fn cause_hash(&self) -> u32 {
        u32::from_str_radix(&hash(&[self.cause().as_bytes()], 8), 16).unwrap_or_default()
    }

    /// The id of the entry's group. Dead letters of one handler and destination share a group if
    /// their causes differ only in numbers, ids and addresses. Status codes are the exception: 404
    /// and 503 give different groups. The store saves this id, so changing the rule needs a
    /// migration.
    #[must_use]
    pub fn group_id(&self) -> String {
        let words = self.cause().split(' ').map(|word| if varies(word) { "*" } else { word });
        let pattern = words.chain(statuses(self.cause())).collect::<Vec<_>>().join(" ");
        let handler = self.handler.as_deref().unwrap_or_default();
        // Never put a fault in the same group as a handler's own rejection. Otherwise a handler
        // could pass off a rejection as a fault, by giving the fault's text as its reason.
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
    // The offset may be invalid: the error may have been shortened to fit into a header, and a
    // sender can forge headers.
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
    // Skip what may stand between a word of `BEFORE_STATUS` and the number: "with", or HTTP's
    // version.
    let tokens = tokens.filter(|token| !["", "with", "1.0", "1.1", "2"].contains(token));
    tokens.clone().zip(tokens.skip(1)).filter_map(|(before, token)| {
        let is_announced = BEFORE_STATUS.iter().any(|word| before.eq_ignore_ascii_case(word));
        (is_announced && matches!(token.parse(), Ok(100_u16..=599))).then_some(token)
    })
}

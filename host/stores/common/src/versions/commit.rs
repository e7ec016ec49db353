//! The Git commit that a version was built from.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// `git describe --dirty` uses the same suffix.
const DIRTY_SUFFIX: &str = "-dirty";
/// The number of hexadecimal digits in a SHA-1 and in a SHA-256 hash.
const HASH_LENGTHS: [usize; 2] = [40, 64];
const SHORT_LENGTH: usize = 7;

/// The full hash of a Git commit, followed by `-dirty` if there were uncommitted changes. The client
/// reports it, and the host checks only its format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(try_from = "String")]
#[schema(value_type = String, pattern = "^([0-9a-f]{40}|[0-9a-f]{64})(-dirty)?$")]
pub struct GitCommit(String);

impl GitCommit {
    /// Returns `None` unless `hash` is a full hash.
    #[must_use]
    pub fn new(hash: &str, is_dirty: bool) -> Option<Self> {
        let suffix = if is_dirty { DIRTY_SUFFIX } else { "" };
        Self::try_from(format!("{hash}{suffix}")).ok()
    }

    pub(super) fn is_dirty(&self) -> bool {
        self.0.ends_with(DIRTY_SUFFIX)
    }

    /// For example `3f9c2ab` or `3f9c2ab-dirty`.
    #[must_use]
    pub fn short(&self) -> String {
        let mut text: String = self.0.chars().take(SHORT_LENGTH).collect();
        if self.is_dirty() {
            text.push_str(DIRTY_SUFFIX);
        }
        text
    }
}

impl TryFrom<String> for GitCommit {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let hash = text.strip_suffix(DIRTY_SUFFIX).unwrap_or(&text);
        let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if HASH_LENGTHS.contains(&hash.len()) && hash.bytes().all(is_digit) {
            Ok(Self(text))
        } else {
            Err("expected the full hash of a Git commit, optionally followed by -dirty")
        }
    }
}

impl fmt::Display for GitCommit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

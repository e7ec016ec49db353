//! Limits the room that ordering keys take in indexes and lists.
//!
//! On some brokers, a key can be as long as a whole message. Only indexes and lists use the short
//! form. The message itself always keeps its whole key: refusing a long key would lose a dead
//! letter, and changing it would break the order.

use crate::names::hash;
use crate::text::shorten;

/// The longest key that Pub/Sub allows. SQS allows less.
const MAX_BYTES: usize = 1_024;
const PREFIX_BYTES: usize = 64;
const HASH_DIGITS: usize = 32;

/// Whether [`abbreviate`] changes this key.
#[must_use]
pub fn is_long(key: &str) -> bool {
    key.len() > MAX_BYTES
}

/// Replaces a long key by its start and its hash, so that two long keys still differ. Use the
/// result to compare and show keys. Never publish it.
#[must_use]
pub fn abbreviate(key: &str) -> String {
    if !is_long(key) {
        return key.to_owned();
    }
    shorten(key, PREFIX_BYTES) + &hash(&[key.as_bytes()], HASH_DIGITS)
}

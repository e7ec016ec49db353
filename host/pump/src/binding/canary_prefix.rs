//! Tells a canary's messages from the active version's, when they are stored to be sent again.

use bytes::{Buf, Bytes};

/// Precedes the messages in a mark if a canary has stored them. A later delivery or a redrive may
/// publish these messages, and must know that they are a canary's. An unavailable destination
/// normally stops the subscription, but not if only a canary uses it.
///
/// The prefix is unambiguous. Stored messages start with the number of their format, which is never
/// this byte.
const CANARY_PREFIX: &[u8] = &[0xff];

/// Labels the encoded messages of a mark as a canary's. A mark without messages stays empty.
pub(super) fn add_canary_prefix(stored: Bytes) -> Bytes {
    if stored.is_empty() { stored } else { [CANARY_PREFIX, &stored].concat().into() }
}

/// Removes the canary's prefix from the messages of a mark, and returns whether it was there.
pub(super) fn strip_canary_prefix(stored: &mut Bytes) -> bool {
    let is_canary = stored.starts_with(CANARY_PREFIX);
    if is_canary {
        stored.advance(CANARY_PREFIX.len());
    }
    is_canary
}

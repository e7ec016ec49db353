//! The fuzz target for decoding and encoding Pub/Sub's messages.

use pumphouse_pubsub::fuzzing::{can_encode, decode};

use crate::rejected::{dead_letter, plain_message};

/// Decodes a Pub/Sub message from protobuf, and encodes it again. The input's first byte is
/// ignored, because it is reserved for flags.
///
/// # Panics
/// If the host's code for Pub/Sub panics.
pub fn pubsub(data: &[u8]) {
    let Some((_, bytes)) = data.split_first() else { return };
    let Some(delivery) = decode(bytes) else { return };
    std::hint::black_box((
        can_encode(dead_letter(&delivery)),
        can_encode(plain_message(&delivery)),
    ));
}

//! The wire format of Pub/Sub.

use pumphouse_pubsub::fuzzing::{fits, received};

use crate::rejected::{dead_letter, plain_message};

/// Decodes a Pub/Sub message in its protobuf encoding. The first byte contains flags.
///
/// # Panics
/// If the transport panics.
pub fn pubsub(data: &[u8]) {
    let Some((flags, bytes)) = data.split_first() else { return };
    let Some(delivery) = received(bytes, flags & 1 != 0) else { return };
    std::hint::black_box((fits(dead_letter(&delivery)), fits(plain_message(&delivery))));
}

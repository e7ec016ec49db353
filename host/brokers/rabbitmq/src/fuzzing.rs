//! The decoders of both versions of AMQP, public only for fuzzing.

use bytes::Bytes;
use pumphouse_contract::{Message, Outgoing, Timestamp};

use crate::repair::channel::parse_message;
use crate::repair::properties::rewrite;
use crate::settings::Purpose;
use crate::wire;

/// Decodes a message of AMQP 1.0. Also returns whether it's valid.
#[must_use]
pub fn decode(payload: &[u8], is_dead_letter: bool) -> (Message, bool) {
    let subscription = Purpose::Subscription { budget: None, handlers: 1, needs_ids: false };
    let purpose = if is_dead_letter { Purpose::DeadLetters } else { subscription };
    let decoded = wire::decode(&Bytes::copy_from_slice(payload), purpose);
    (decoded.message, decoded.error.is_none())
}

/// Encodes a message in AMQP 1.0.
#[must_use]
pub fn encode(message: &Outgoing) -> Bytes {
    wire::encode(message, "fuzzed", Timestamp(0))
}

/// Encodes the copy that the host publishes when it republishes a received message.
#[must_use]
pub fn encode_again(payload: &[u8]) -> Bytes {
    wire::encode_again(payload, &wire::hash(payload), 1, Some(Timestamp(1)))
}

/// Repairs a message of AMQP 0-9-1. Takes the arguments of `basic.get-ok`, the header frame and the
/// body. Returns the copy's header frame, and whether the original was faulty. `None` if the
/// message is invalid.
#[must_use]
pub fn repair(arguments: &[u8], header: &[u8], body: &[u8]) -> Option<(Vec<u8>, bool)> {
    let (mut message, _) = parse_message(arguments, header)?;
    message.body = body.to_vec();

    let copy = rewrite(&message, false)?;
    let start = header.strip_suffix(message.properties.as_slice())?;
    Some(([start, &copy.properties].concat(), copy.was_faulty))
}

//! Conversions between Pub/Sub messages and ours, public only for fuzzing.

use std::time::Duration;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use prost::Message as _;
use pumphouse_contract::{Delivery, Lease, Mono, Outgoing};

use crate::incoming::to_delivery;
use crate::outgoing::encode;

/// Converts an encoded `ReceivedMessage` to a delivery. `None` if it can't be decoded.
#[must_use]
pub fn decode(bytes: &[u8]) -> Option<Delivery> {
    let message = ReceivedMessage::decode(bytes).ok()?;
    let lease = Lease::from(Mono::default(), Duration::from_secs(30));
    Some(to_delivery(message, lease))
}

/// Whether a message can be sent to a topic.
#[must_use]
pub fn can_encode(message: Outgoing) -> bool {
    encode(message).is_ok()
}

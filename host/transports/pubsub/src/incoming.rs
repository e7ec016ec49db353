//! Converts a Pub/Sub message to a delivery.

use std::collections::HashMap;
use std::sync::Arc;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PubsubMessage, ReceivedMessage};
use pumphouse_contract::copy::names;
use pumphouse_contract::{
    BrokerCount, Delivery, HeaderValue, Headers, Lease, Message, Packed, Receipt, Timestamp,
};

use crate::outgoing::{EMPTY, Header};
use crate::{CONTENT_TYPE, ENCODING, packed, trace};

/// How a source interprets messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Reading {
    /// Whether to unpack rejected copies (C-7).
    pub(crate) rejected: bool,
}

/// Reads the count from Pub/Sub's own field, without allocating (C-6). It is always 0 if the subscription has no
/// dead-letter policy.
#[must_use]
pub fn counted(message: &ReceivedMessage) -> BrokerCount {
    BrokerCount::approximate(message.delivery_attempt.into())
}

pub(crate) fn delivery(received: ReceivedMessage, lease: Lease, reading: Reading) -> Delivery {
    let broker_count = counted(&received);
    let message = received.message.unwrap_or_default();
    Delivery {
        broker_count,
        first_received_at: None,
        lease,
        receipt: Receipt::from(received.ack_id),
        undecodable: None,
        message: Arc::new(message_of(message, reading)),
    }
}

fn message_of(message: PubsubMessage, reading: Reading) -> Message {
    let PubsubMessage { mut attributes, data: mut body, ordering_key, .. } = message;
    let is_copy = reading.rejected && attributes.contains_key(names::REJECTION_REASON);
    let packed = if is_copy { packed::take(&mut attributes, &mut body) } else { None };
    if body.is_empty() && attributes.get(ENCODING).is_some_and(|how| how == EMPTY) {
        attributes.remove(ENCODING);
    }
    let packed = packed.unwrap_or_default();
    let ordering_key = packed.ordering_key.clone().unwrap_or(ordering_key);
    let mut headers = headers(attributes, packed);
    Message {
        id: message.message_id,
        content_type: take_content_type(&mut headers),
        headers: headers.into_iter().collect::<Headers>(),
        ordering_key: Some(ordering_key).filter(|key| !key.is_empty()),
        published_at: message.publish_time.and_then(|time| millis(time.seconds, time.nanos)),
        body,
    }
}

fn millis(seconds: i64, nanos: i32) -> Option<Timestamp> {
    let millis = seconds.checked_mul(1_000)?.checked_add(i64::from(nanos) / 1_000_000)?;
    u64::try_from(millis).ok().map(Timestamp)
}

/// Sorts attributes by name, because Pub/Sub returns them in any order. Packed headers follow in their original
/// order.
fn headers(mut attributes: HashMap<String, String>, packed: Packed) -> Vec<Header> {
    attributes.retain(|name, _| !names::COUNTERS.contains(&name.as_str()));
    trace::rename(&mut attributes);
    let mut sorted: Vec<(String, String)> = attributes.into_iter().collect();
    sorted.sort_unstable();
    let plain = sorted.into_iter().map(|(name, text)| {
        let number = packed.numbers.contains(&name);
        let value = if number { HeaderValue::Number(text) } else { HeaderValue::Text(text) };
        (name, value)
    });
    let mut headers: Vec<Header> = plain.collect();
    headers.extend(packed.headers);
    headers
}

fn take_content_type(headers: &mut Vec<Header>) -> Option<String> {
    let plain =
        |(name, value): &Header| name == CONTENT_TYPE && matches!(value, HeaderValue::Text(_));
    let at = headers.iter().position(plain)?;
    match headers.remove(at).1 {
        HeaderValue::Text(text) => Some(text),
        HeaderValue::Number(_) | HeaderValue::Binary(_) => None,
    }
}

#[cfg(test)]
#[path = "incoming_tests.rs"]
mod tests;

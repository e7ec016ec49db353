//! Converts a Pub/Sub message to a delivery.

use std::collections::BTreeMap;
use std::sync::Arc;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{PubsubMessage, ReceivedMessage};
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{BrokerCount, Delivery, Lease, Message, Receipt, Timestamp};

use crate::outgoing::{CLIENT_TRACEPARENT, CLIENT_TRACESTATE, RULES};

/// Reads the delivery count from Pub/Sub's field `delivery_attempt`, without allocating (C-6). If
/// the subscription has no dead-letter policy, that field is 0, and the count is unreported.
#[must_use]
pub fn broker_count(message: &ReceivedMessage) -> BrokerCount {
    BrokerCount::approximate(message.delivery_attempt.into())
}

pub(crate) fn to_delivery(received: ReceivedMessage, lease: Lease) -> Delivery {
    let broker_count = broker_count(&received);
    let message = received.message.unwrap_or_default();
    Delivery {
        broker_count,
        first_received_at: None,
        lease,
        receipt: Receipt::from(received.ack_id),
        undecodable: None,
        moved_from: None,
        lambda_metadata: None,
        position: None,
        message: Arc::new(decode(message)),
    }
}

fn decode(message: PubsubMessage) -> Message {
    let mut attributes = message.attributes.into_iter().collect();
    copy_trace_context(&mut attributes);
    Message {
        id: message.message_id,
        published_at: message.publish_time.and_then(|time| to_timestamp(time.seconds, time.nanos)),
        ..RULES.decode(attributes, message.ordering_key, message.data, true)
    }
}

/// Google's client libraries send the trace context as `googclient_traceparent` and
/// `googclient_tracestate`. This copies them to their W3C names, unless the message already has a
/// `traceparent`.
fn copy_trace_context(attributes: &mut BTreeMap<String, String>) {
    if !attributes.keys().any(|name| name.eq_ignore_ascii_case(TRACEPARENT))
        && let Some(parent) = attributes.get(CLIENT_TRACEPARENT).cloned()
    {
        attributes.insert(TRACEPARENT.to_owned(), parent);
        if let Some(state) = attributes.get(CLIENT_TRACESTATE).cloned() {
            attributes.entry("tracestate".to_owned()).or_insert(state);
        }
    }
}

fn to_timestamp(seconds: i64, nanos: i32) -> Option<Timestamp> {
    let millis = seconds.checked_mul(1_000)?.checked_add(i64::from(nanos) / 1_000_000)?;
    u64::try_from(millis).ok().map(Timestamp)
}

#[cfg(test)]
#[path = "incoming_tests.rs"]
mod tests;

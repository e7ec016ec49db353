//! Converts messages to what Pub/Sub accepts.
//!
//! Pub/Sub accepts at most 100 attributes per message. Names have at most 256 bytes and don't begin
//! with `goog`, and values are texts of at most 1024 bytes. A dead letter must not be refused, so
//! these steps change it to fit:
//!
//! 1. Removed: `CloudPubSubDeadLetterSource…`, which Pub/Sub's dead-letter policy has added, and
//!    the delivery counters of brokers.
//! 2. Shortened, ending in `…`: each metadata value to 1024 bytes. Each of these values has its own
//!    attribute. The rejection's description is shortened further if the dead letter would be
//!    larger than 10 MB.
//! 3. Packed into a JSON object in the attribute `pumphouse`: headers that Pub/Sub doesn't accept,
//!    and duplicates. If there are still more than 100 attributes, the smallest are packed too, and
//!    `content-type`, `type`, `traceparent` and `tracestate` last. The object's list `headers` has
//!    each one as `["name", "String" | "Number" | "Binary", "text or base64"]`. Its list `numbers`
//!    names the attributes that are numbers. An ordering key of more than 1024 bytes is replaced by
//!    its hash, and the object's `orderingKey` contains the original.
//! 4. Split: if the JSON is too long for one attribute, it continues in `pumphouse-2`,
//!    `pumphouse-3` and so on. If there aren't enough attributes left, the JSON follows the body
//!    instead, and `pumphouse` is `{"behindBody": n}` with its length in bytes.
//!
//! A source that reads dead letters restores everything that was not removed or shortened (C-7). A
//! message that isn't a dead letter is never packed: it is refused if it doesn't fit. Its numeric
//! headers become text, and Google's own attributes (`googclient_…`,
//! `CloudPubSubDeadLetterSource…`) are removed. A redriven message keeps Google's attributes for
//! the trace context.

use bytes::Bytes;
use pumphouse_broker_common::attributes::{
    AttributeRules, TotalLimit, hash_key, is_redriven, metadata_to_send,
};
use pumphouse_contract::copy::names::MOVED_PREFIX;
use pumphouse_contract::{Outgoing, TextError, text_error};

const MAX_ATTRIBUTES: usize = 100;
const MAX_NAME_BYTES: usize = 256;
const MAX_VALUE_BYTES: usize = 1_024;
const MAX_KEY_BYTES: usize = 1_024;
const MAX_REQUEST_BYTES: usize = crate::settings::MAX_MESSAGE_BYTES;
/// Space in a request for the topic's name and the encoding of the fields.
const REQUEST_OVERHEAD: usize = 2_048;

/// Google's client libraries add attributes with this prefix to every message that they publish.
const CLIENT_PREFIX: &str = "googclient_";
pub(crate) const CLIENT_TRACEPARENT: &str = "googclient_traceparent";
pub(crate) const CLIENT_TRACESTATE: &str = "googclient_tracestate";

pub(crate) const RULES: AttributeRules = AttributeRules {
    total: TotalLimit::Count(MAX_ATTRIBUTES),
    max_value_bytes: Some(MAX_VALUE_BYTES),
    max_metadata_bytes: MAX_VALUE_BYTES,
    drops_empty_values: false,
    empty_body_placeholder: None,
    pack_last: &[],
    check: |name, _| match name {
        "" => Err("it has no name"),
        _ if name.len() > MAX_NAME_BYTES => Err("the name is longer than 256 bytes"),
        _ if name.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("goog")) => {
            Err("names that begin with goog are reserved for Google")
        }
        _ => Ok(()),
    },
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WireMessage {
    pub(crate) data: Bytes,
    pub(crate) attributes: Vec<(String, String)>,
    /// The ordering key. Empty if the message has none.
    pub(crate) key: String,
}

impl WireMessage {
    pub(crate) fn size(&self) -> usize {
        let attributes = self.attributes.iter().map(|(name, value)| name.len() + value.len());
        self.data.len() + self.key.len() + attributes.sum::<usize>()
    }
}

/// Converts a message. The error says why Pub/Sub would refuse it.
pub(crate) fn encode(mut message: Outgoing) -> Result<WireMessage, TextError> {
    if message.delay.is_some() {
        return Err("Pub/Sub can't delay messages".into());
    }

    let mut attributes = Vec::new();
    if is_redriven(&message) {
        for name in [CLIENT_TRACEPARENT, CLIENT_TRACESTATE] {
            attributes.extend(message.headers.text(name).map(|text| (name.into(), text.into())));
        }
    }

    let has_metadata = metadata_to_send(&message).is_some();
    // Pub/Sub adds these attributes to messages that its dead-letter policy forwards.
    message.headers.retain(|name| !name.starts_with(MOVED_PREFIX));
    if !has_metadata {
        message.headers.retain(|name| !name.starts_with(CLIENT_PREFIX));
    }
    let (key, original_key) = match message.ordering_key.take().unwrap_or_default() {
        key if key.len() > MAX_KEY_BYTES => (hash_key(&key), Some(key)),
        key => (key, None),
    };
    let (attributes, data) = RULES.encode(&message, attributes, original_key)?;
    let wire = WireMessage { data, attributes, key };
    let max = if has_metadata { MAX_REQUEST_BYTES - REQUEST_OVERHEAD } else { MAX_REQUEST_BYTES };
    if wire.size() > max {
        return Err(text_error!(
            "message too large: {} bytes with attributes, limit {max}",
            wire.size()
        ));
    }
    Ok(wire)
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
mod tests;

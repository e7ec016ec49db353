//! Converts between Kafka's records and the host's messages.
//!
//! A record can have what a message can't: a binary key, a null body, or a header with a null
//! value. In the message, a binary key becomes base64 with a prefix, and an extra *marker* header
//! says which value was null. If the host publishes the message again, for example as a dead
//! letter, the new record gets the original key and null values back.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use pumphouse_broker_common::attributes::{CONTENT_TYPE, take_content_type};
use pumphouse_contract::copy::names;
use pumphouse_contract::{
    BrokerCount, Delivery, HeaderValue, Lease, Message, Outgoing, Receipt, RejectionMetadata,
    Timestamp,
};
use rdkafka::Message as _;
use rdkafka::message::BorrowedMessage;

use crate::client::ffi;

/// Starts the ordering key of a record whose key isn't text.
const BINARY_KEY: &str = "base64:";
/// A message with this header and an empty body is a record with a null value: a tombstone.
const NULL_BODY: &str = "kafka-null-body";
/// The marker for a header with a null value. If a record's header `trace` is null, the message has
/// an empty `trace`, and `kafka-null-header: trace`.
///
/// If the record has an empty `trace` followed by a null one, the marker says `trace[1]`. The index
/// counts only the empty and null headers of that name.
const NULL_HEADER: &str = "kafka-null-header";
/// An estimate of the memory that an empty record needs.
const RECORD_OVERHEAD: usize = 256;

/// A record that was read.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) offset: i64,
    pub(crate) message: Arc<Message>,
    pub(crate) undecodable: Option<&'static str>,
}

impl Record {
    pub(crate) fn read(record: &BorrowedMessage<'_>) -> Self {
        let headers = ffi::headers(record);
        let undecodable = headers.is_none().then_some("the record's headers can't be read");
        let parts = Parts {
            key: record.key().map(<[u8]>::to_vec),
            value: record.payload().map(Bytes::copy_from_slice),
            headers: headers.unwrap_or_default(),
        };

        let time = record.timestamp().to_millis();
        let message = Message {
            id: message_id(record.topic(), record.partition(), record.offset(), time),
            published_at: time.and_then(|millis| millis.try_into().ok()).map(Timestamp),
            ..parts.into_message()
        };
        Self { offset: record.offset(), message: Arc::new(message), undecodable }
    }

    /// An estimate of the record's size in memory.
    pub(crate) fn size(&self) -> usize {
        RECORD_OVERHEAD + self.message.footprint()
    }

    pub(crate) fn into_delivery(
        self,
        count: BrokerCount,
        lease: Lease,
        receipt: Receipt,
    ) -> Delivery {
        Delivery {
            message: self.message,
            undecodable: self.undecodable.map(str::to_owned),
            moved_from: None,
            position: None,
            broker_count: count,
            first_received_at: None,
            lambda_metadata: None,
            lease,
            receipt,
        }
    }
}

/// The id of a record's message. It includes the record's time, because a topic that is created
/// again or truncated uses its offsets again. Without the time, deduplication would drop the new
/// records.
pub(crate) fn message_id(topic: &str, partition: i32, offset: i64, time: Option<i64>) -> String {
    format!("{topic}:{partition}:{offset}:{}", time.unwrap_or_default())
}

/// What a producer puts into a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Parts {
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<(String, Option<Vec<u8>>)>,
}

impl Parts {
    pub(crate) fn new(message: &Outgoing) -> Self {
        let is_null = message.body.is_empty() && message.headers.get(NULL_BODY).is_some();
        let null_headers = message.headers.iter().filter(|(name, _)| *name == NULL_HEADER);
        let null_headers: HashSet<_> =
            null_headers.filter_map(|(_, value)| value.as_str()).collect();

        let mut headers = Vec::new();
        let mut empty = EmptyHeaders::default();
        let mut add = |name: &str, value: &[u8]| {
            let is_null = value.is_empty()
                && (null_headers.contains(name) || null_headers.contains(&*empty.number(name)));
            headers.push((name.to_owned(), (!is_null).then(|| value.to_vec())));
        };
        if let Some(content_type) = &message.content_type {
            add(CONTENT_TYPE, content_type.as_bytes());
        }
        for (name, value) in message.headers.iter() {
            if name != NULL_BODY && name != NULL_HEADER {
                add(name, value.as_bytes());
            }
        }
        for (name, value) in message.rejection.iter().flat_map(RejectionMetadata::pairs) {
            add(name, value.as_bytes());
        }

        let key = message.ordering_key.as_deref().map(key_to_bytes);
        Self { key, value: (!is_null).then(|| message.body.clone()), headers }
    }

    /// The size without Kafka's framing.
    pub(crate) fn size(&self) -> usize {
        let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
        let headers = self.headers.iter().map(|(name, value)| name.len() + length(value));
        length(&self.key) + self.value.as_ref().map_or(0, Bytes::len) + headers.sum::<usize>()
    }

    fn into_message(self) -> Message {
        let (mut headers, mut markers) = (Vec::new(), Vec::new());
        let not_null = self.headers.iter().filter(|(_, it)| it.as_ref().is_some_and(Vec::is_empty));
        let really_empty: HashSet<_> = not_null.map(|(name, _)| name.clone()).collect();
        let mut empty = EmptyHeaders::default();

        for (name, value) in self.headers {
            // Drop markers that a sender has set, because they would make an empty value look like
            // null. Also drop headers with the name of a delivery counter. They are left over from
            // an earlier delivery, so their counts are wrong (C-6).
            if name == NULL_BODY || name == NULL_HEADER || names::COUNTERS.contains(&&*name) {
                continue;
            }
            let needs_number =
                value.as_ref().is_none_or(Vec::is_empty) && really_empty.contains(&name);
            let numbered = needs_number.then(|| empty.number(&name));
            if value.is_none() {
                markers.push((NULL_HEADER.to_owned(), numbered.as_deref().unwrap_or(&name).into()));
            }
            let value = match String::from_utf8(value.unwrap_or_default()) {
                Ok(text) => HeaderValue::Text(text),
                Err(error) => HeaderValue::Binary(error.into_bytes().into()),
            };
            headers.push((name, value));
        }
        if self.value.is_none() {
            markers.push((NULL_BODY.to_owned(), "true".into()));
        }

        Message {
            content_type: take_content_type(&mut headers),
            headers: headers.into_iter().chain(markers).collect(),
            ordering_key: self.key.as_deref().map(key_to_text),
            body: self.value.unwrap_or_default(),
            ..Message::default()
        }
    }
}

/// Counts the empty or null headers of each name.
#[derive(Default)]
struct EmptyHeaders(HashMap<String, usize>);

impl EmptyHeaders {
    /// Returns `NAME[0]`, then `NAME[1]`, and so on.
    fn number(&mut self, name: &str) -> String {
        let number = self.0.entry(name.to_owned()).and_modify(|number| *number += 1).or_default();
        format!("{name}[{number}]")
    }
}

/// Returns a key as it is if it is plain text, and otherwise in base64. Valid UTF-8 isn't enough: a
/// serialized number is often valid UTF-8, but full of control characters.
fn key_to_text(key: &[u8]) -> String {
    let is_plain = |text: &str| {
        !text.is_empty() && !text.starts_with(BINARY_KEY) && !text.contains(char::is_control)
    };
    match str::from_utf8(key) {
        Ok(text) if is_plain(text) => text.to_owned(),
        _ => format!("{BINARY_KEY}{}", BASE64_STANDARD.encode(key)),
    }
}

fn key_to_bytes(key: &str) -> Vec<u8> {
    let decoded = key.strip_prefix(BINARY_KEY).and_then(|text| BASE64_STANDARD.decode(text).ok());
    decoded.unwrap_or_else(|| key.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_a_key_that_is_not_text_is_encoded() {
        for (key, text) in [
            (&b"order-7"[..], "order-7"),
            ("größe".as_bytes(), "größe"),
            (b"\0\0\0\x07", "base64:AAAABw=="),
            (b"\xff", "base64:/w=="),
            (b"", "base64:"),
            (b"base64:", "base64:YmFzZTY0Og=="),
        ] {
            assert_eq!((&*key_to_text(key), &*key_to_bytes(text)), (text, key));
        }
    }

    #[test]
    fn a_new_body_replaces_null() {
        let tombstone = Parts { key: None, value: None, headers: Vec::new() }.into_message();
        let changed = Outgoing { body: "new".into(), ..tombstone.into() };

        assert_eq!(
            Parts::new(&changed),
            Parts { key: None, value: Some("new".into()), headers: vec![] }
        );
    }

    proptest! {
        #[test]
        fn c_11_a_copy_has_the_key_value_and_headers_of_its_record(
            key in any::<Option<Vec<u8>>>(),
            value in prop::option::of(prop::collection::vec(any::<u8>(), 0..3)),
            headers in prop::collection::vec(
                ("[ab]?", prop::option::of(prop::collection::vec(any::<u8>(), 0..3))),
                0..8,
            ),
        ) {
            let parts = Parts { key, value: value.map(Bytes::from), headers };
            prop_assert_eq!(Parts::new(&parts.clone().into_message().into()), parts);
        }
    }
}

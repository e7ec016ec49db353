//! Keeps the AMQP types that are lost when a message is converted for a handler, so that a dead
//! letter or a redriven message is like the original (C-11).
//!
//! The host's headers can't hold a null, a boolean, a time or a table. So an extra header,
//! `pumphouse-amqp`, holds such values in AMQP's encoding. Because it is an ordinary header, it
//! stays with a dead letter, even in the host's index of dead letters or on another broker.

use std::collections::HashMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use pumphouse_contract::copy::names::AMQP_ORIGINAL;
use pumphouse_contract::{HeaderValue, Headers};

use super::values::{MAX_JSON_BYTES, MAX_JSON_DEPTH, to_header, to_id};
use super::{DELIVERY_ANNOTATIONS, MAX_PROPERTY_BYTES, OWN_PREFIX, QUEUE_PREFIX, Sections};
use crate::amqp::Field::{Bool, Encoded, List, Map, Null};
use crate::amqp::{Data, Value};

/// Annotations that start like this have a meaning for RabbitMQ or for us.
const RESERVED_PREFIXES: [&str; 6] =
    [OWN_PREFIX, "x-basic-", "x-amqp-1.0-", "x-opt-deaths", "x-opt-rabbitmq-", "x-opt-delivery-"];

/// Returns the value for the header [`AMQP_ORIGINAL`]. `None` if the conversion loses nothing that
/// this header could restore.
pub(super) fn describe(sections: &Sections<'_>) -> Option<String> {
    let headers = sections.application_properties.pairs().filter(|(_, it)| !it.is_plain());
    let annotations = sections.annotations.pairs();
    let annotations =
        annotations.filter(|(name, _)| name.text().is_some_and(is_copyable_annotation));
    let [headers, annotations] =
        [Vec::from_iter(headers), Vec::from_iter(annotations)].map(|all| {
            let small = all.into_iter().filter(|(_, it)| it.encoded.len() <= MAX_JSON_BYTES);
            Vec::from_iter(small.map(|(name, it)| (Encoded(name.encoded), Encoded(it.encoded))))
        });

    let [_, _, _, _, reply_to, correlation_id] = sections.properties.fields();
    let has_typed_id = !correlation_id.is_null() && correlation_id.text().is_none();
    let replies_to_address = reply_to.text().is_some_and(|it| !it.starts_with(QUEUE_PREFIX));
    let has_text_body = sections.body().any(|part| part.text().is_some());
    let has_values = !headers.is_empty() || !annotations.is_empty();
    if !(has_values || has_typed_id || replies_to_address || has_text_body) {
        return None;
    }

    let id = if has_typed_id { Encoded(correlation_id.encoded) } else { Null };
    let mut encoded = Vec::new();
    List(&[Map(&headers), Map(&annotations), id, Bool(replies_to_address), Bool(has_text_body)])
        .write(&mut encoded);
    Some(BASE64_STANDARD.encode(encoded))
}

/// Whether a copy may have this annotation. For example, `x-cc` would send the copy to other
/// queues.
fn is_copyable_annotation(name: &str) -> bool {
    name.starts_with("x-")
        && name != "x-cc"
        && !DELIVERY_ANNOTATIONS.contains(&name)
        && !RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// The decoded header that [`describe`] has written. A message that came from another broker can
/// have a forged one. So we use it only to restore the type of a value that the message has anyway,
/// and never to add or change a value.
#[derive(Default)]
pub(super) struct Original {
    headers: HashMap<String, Typed>,
    correlation_id: Option<Vec<u8>>,
    /// Whether `reply_to` was something other than a queue's address.
    pub(super) replies_to_address: bool,
    pub(super) has_text_body: bool,
}

/// A header as its sender wrote it.
pub(super) struct Typed {
    pub(super) encoded: Vec<u8>,
    pub(super) is_annotation: bool,
    /// The value as a handler sees it.
    view: HeaderValue,
}

impl Original {
    pub(super) fn read(headers: &Headers) -> Self {
        let Some(text) = headers.text(AMQP_ORIGINAL) else { return Self::default() };
        let bytes = BASE64_STANDARD.decode(text).unwrap_or_default();
        let [properties, annotations, id, replies_to_address, has_text_body] =
            Value::take(&mut bytes.as_slice()).unwrap_or_default().fields();

        let properties = properties.pairs().filter_map(|(name, it)| Typed::read(name, it, false));
        let annotations = annotations.pairs().filter_map(|(name, it)| Typed::read(name, it, true));
        Self {
            headers: properties.chain(annotations).take(headers.len()).collect(),
            correlation_id: if id.is_id() { rewrite(id, 0) } else { None },
            replies_to_address: replies_to_address.is_true(),
            has_text_body: has_text_body.is_true(),
        }
    }

    /// The header with its original type. `None` if no type was recorded for the header, or if its
    /// value has changed since then.
    pub(super) fn header(&self, name: &str, value: &HeaderValue) -> Option<&Typed> {
        self.headers.get(name).filter(|typed| typed.view.as_bytes() == value.as_bytes())
    }

    /// The original correlation id in AMQP's encoding, if a handler sees that id as `text`.
    pub(super) fn correlation_id(&self, text: &str) -> Option<&[u8]> {
        let encoded = self.correlation_id.as_deref()?;
        (to_id(Value::take(&mut &*encoded)?)? == text).then_some(encoded)
    }
}

impl Typed {
    fn read(name: Value<'_>, value: Value<'_>, is_annotation: bool) -> Option<(String, Self)> {
        let name = name.text()?;
        if value.encoded.len() > MAX_JSON_BYTES || (is_annotation && !is_copyable_annotation(name))
        {
            return None;
        }
        // Only an annotation may be a list or a map.
        let encoded = rewrite(value, if is_annotation { MAX_JSON_DEPTH } else { 0 })?;
        Some((name.to_owned(), Self { encoded, is_annotation, view: to_header(value) }))
    }
}

/// Encodes a value again instead of copying its bytes. The bytes may be forged, and RabbitMQ would
/// end the session if we published invalid ones. An array becomes a list.
fn rewrite(value: Value<'_>, max_depth: usize) -> Option<Vec<u8>> {
    let mut output = Vec::new();
    match value.data() {
        Data::List => {
            let max_depth = max_depth.checked_sub(1)?;
            let items: Vec<_> =
                value.items().map(|item| rewrite(item, max_depth)).collect::<Option<_>>()?;
            List(&Vec::from_iter(items.iter().map(|item| Encoded(item)))).write(&mut output);
        }
        Data::Map => {
            let (max_depth, mut pairs) = (max_depth.checked_sub(1)?, Vec::new());
            for (key, item) in value.pairs() {
                if key.bytes()?.len() > MAX_PROPERTY_BYTES {
                    return None;
                }
                pairs.push((rewrite(key, 0)?, rewrite(item, max_depth)?));
            }
            let pairs = pairs.iter().map(|(key, item)| (Encoded(key), Encoded(item)));
            Map(&Vec::from_iter(pairs)).write(&mut output);
        }
        _ => value.to_simple_field()?.write(&mut output),
    }
    Some(output)
}

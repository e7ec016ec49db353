//! Converts a message's headers to the JSON object in the column `headers`, and back. Each header
//! is a field of the object. Headers that `jsonb` would change or refuse are packed: they are
//! stored together, as text, in the field `pumphouse`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use pumphouse_broker_common::attributes::{
    CONTENT_TYPE, ENCODING, PACKED, hash_key, metadata_to_send, take_content_type,
};
use pumphouse_broker_common::packed::Packed;
use pumphouse_contract::copy::{clean, names};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{HeaderValue, Message, Outgoing};
use serde_json::Value;
use serde_json::value::RawValue;

use super::NULL_BODY;
use super::body::is_safe_json;

/// pgmq's name for the ordering key.
const GROUP: &str = "x-pgmq-group";
/// The names of fields that have a special meaning in a row. A header with such a name is packed,
/// so that it isn't mistaken for that field. Only the SQL statements write and read
/// `pumphouse-body`.
const OWN_NAMES: [&str; 4] = [GROUP, ENCODING, PACKED, "pumphouse-body"];
/// A header that the host adds to a received message. If a field's value is JSON such as
/// `["x", true]`, the handler gets it as text. This header lists the names of such fields, as a
/// JSON array, so that a dead letter can store them as JSON again. The header itself is never
/// stored in a row, and a handler can't publish it (P-6).
const JSON_FIELDS: &str = "pumphouse-json-headers";

const MAX_METADATA_BYTES: usize = 64 << 10;
const MAX_NUMBER_LEN: usize = 100;

/// Returns the JSON object for the column `headers`. It has the same spaces as the text that the
/// server later returns, so the caller can check the size that a source will read.
pub(super) fn encode(message: &Outgoing, encoding: Option<&str>) -> String {
    let mut fields = BTreeMap::new();
    let mut packed = Packed::default();

    let listed = message.headers.text(JSON_FIELDS).and_then(|it| serde_json::from_str(it).ok());
    let listed: BTreeSet<String> = listed.unwrap_or_default();
    // Store a listed header as JSON only if it is safe JSON, because a sender on another broker can
    // forge the list.
    let restore = |name: &str, text: &str| {
        (listed.contains(name) && is_safe_json(text)).then(|| text.to_owned())
    };

    for (name, value) in metadata_to_send(message).iter().flat_map(|metadata| metadata.pairs()) {
        fields.insert(name, quote(&shorten(&clean(&value), MAX_METADATA_BYTES)));
    }
    fields.extend(encoding.map(|encoding| (ENCODING, quote(encoding))));

    match message.ordering_key.as_deref() {
        Some(key) if key.contains('\0') => {
            fields.insert(GROUP, quote(&hash_key(key)));
            packed.ordering_key = Some(key.to_owned());
        }
        Some(key) => drop(fields.insert(GROUP, restore(GROUP, key).unwrap_or_else(|| quote(key)))),
        None => {}
    }

    let content_type = message.content_type.as_deref().map(HeaderValue::from);
    let content_type = content_type.iter().map(|value| (CONTENT_TYPE, value));
    for (name, value) in content_type.chain(message.headers.iter()) {
        if name == JSON_FIELDS || name == NULL_BODY {
            continue;
        }
        let is_free = !OWN_NAMES.contains(&name) && !fields.contains_key(name);
        match value.as_str().and_then(|text| restore(name, text)).or_else(|| to_json(value)) {
            Some(json) if is_free && !name.contains('\0') => drop(fields.insert(name, json)),
            _ => packed.headers.push((name.to_owned(), value.clone())),
        }
    }
    if !packed.is_empty() {
        fields.insert(PACKED, quote(&packed.to_json()));
    }

    let fields = fields.iter().map(|(name, json)| format!("{}: {json}", quote(name)));
    format!("{{{}}}", Vec::from_iter(fields).join(", "))
}

/// Returns a message without a body, and the encoding of the body. Headers are sorted by name, and
/// packed ones follow them.
pub(super) fn decode(json: &str) -> (Message, Option<String>) {
    // Keep the values as raw JSON, because parsing them would round numbers and fail on deep
    // nesting.
    let mut fields: BTreeMap<String, &RawValue> = serde_json::from_str(json).unwrap_or_default();

    let packed = fields.get(PACKED).and_then(|it| Packed::take(&to_text(it), &mut Bytes::new()));
    if packed.is_some() {
        fields.remove(PACKED);
    }
    let packed = packed.unwrap_or_default();

    fields.retain(|name, _| name != JSON_FIELDS && name != NULL_BODY);
    let listed = fields.iter().filter(|(name, json)| loses_its_type(name, json));
    let listed = Vec::from_iter(listed.map(|(name, _)| name.clone()));

    let mut take = |name| fields.remove(name).filter(|it| it.get() != "null").map(to_text);
    let (encoding, group) = (take(ENCODING), take(GROUP));

    let headers = fields.into_iter().map(|(name, json)| (name, to_header(json)));
    let mut headers = Vec::from_iter(headers.chain(packed.headers));
    headers.retain(|(name, _)| !names::COUNTERS.contains(&name.as_str()));
    if !listed.is_empty() {
        headers.push((JSON_FIELDS.to_owned(), Value::from(listed).to_string().into()));
    }

    let message = Message {
        content_type: take_content_type(&mut headers),
        headers: headers.into_iter().collect(),
        ordering_key: packed.ordering_key.or(group).filter(|key| !key.is_empty()),
        ..Message::default()
    };
    (message, encoding)
}

/// Whether the field would turn into a JSON string if its message were read and stored again, for
/// example as a dead letter. Listing the field in [`JSON_FIELDS`] prevents that.
fn loses_its_type(name: &str, json: &RawValue) -> bool {
    match json.get() {
        json if json.starts_with('"') => false,
        json if name == GROUP => json != "null",
        json => !is_plain_number(json),
    }
}

/// A header's value as JSON. `None` if `jsonb` wouldn't keep the value as it is.
fn to_json(value: &HeaderValue) -> Option<String> {
    match value {
        HeaderValue::Text(text) if !text.contains('\0') => Some(quote(text)),
        HeaderValue::Number(number) if is_plain_number(number) => Some(number.clone()),
        _ => None,
    }
}

/// Whether the text is a number that `jsonb` stores unchanged. `jsonb` removes exponents, and the
/// sign of a zero.
fn is_plain_number(text: &str) -> bool {
    let is_negative_zero = text.starts_with('-') && text.trim_matches(['-', '0', '.']).is_empty();
    text.len() <= MAX_NUMBER_LEN
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-'))
        && serde_json::from_str::<&RawValue>(text).is_ok()
        && !is_negative_zero
}

fn to_header(json: &RawValue) -> HeaderValue {
    if json.get().starts_with(|c: char| c == '-' || c.is_ascii_digit()) {
        HeaderValue::Number(json.get().to_owned())
    } else {
        HeaderValue::Text(to_text(json))
    }
}

/// The content of a string, or the JSON of any other value.
fn to_text(json: &RawValue) -> String {
    serde_json::from_str(json.get()).unwrap_or_else(|_| json.get().to_owned())
}

fn quote(text: &str) -> String {
    Value::from(text).to_string()
}

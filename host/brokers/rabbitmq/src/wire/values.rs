//! Turns AMQP's values into headers and ids.

use bytes::Bytes;
use pumphouse_contract::{HeaderValue, Timestamp};
use serde_json::Value as Json;

use crate::amqp::{Data, Value};

/// Limits for converting a table or a list to JSON. A larger or deeper value stays in AMQP's
/// encoding, because converting it would need too much memory or stack.
pub(super) const MAX_JSON_BYTES: usize = 64 << 10;
pub(super) const MAX_JSON_DEPTH: usize = 16;
/// If a sender uses AMQP 0-9-1, RabbitMQ delivers a header that is longer than this as bytes, even
/// if it is text. So we turn such a header back into text if it is valid UTF-8.
const MAX_CHECKED_TEXT: usize = 4_096;

/// Converts an id to text. A binary id becomes hex, because a lossy conversion to UTF-8 could turn
/// different ids into the same text.
pub(super) fn to_id(id: Value<'_>) -> Option<String> {
    match id.data() {
        Data::Binary(bytes) => Some(hex::encode(bytes)),
        _ => to_text(id),
    }
    .filter(|id| !id.is_empty())
}

pub(super) fn to_text(value: Value<'_>) -> Option<String> {
    (!value.is_null()).then(|| match to_header(value) {
        HeaderValue::Text(text) | HeaderValue::Number(text) => text,
        HeaderValue::Binary(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
    })
}

pub(super) fn to_header(value: Value<'_>) -> HeaderValue {
    let binary = |bytes| HeaderValue::Binary(Bytes::copy_from_slice(bytes));
    match value.data() {
        Data::Null => "".into(),
        Data::Bool(flag) => flag.to_string().into(),
        Data::Integer(number) => HeaderValue::Number(number.to_string()),
        Data::Float(number) if number.is_finite() => HeaderValue::Number(format!("{number:?}")),
        Data::Float(number) => number.to_string().into(),
        Data::Timestamp(millis) => match millis.try_into() {
            Ok(millis) => Timestamp(millis).rfc3339().into(),
            Err(_) => HeaderValue::Number(millis.to_string()),
        },
        Data::Uuid(id) => to_urn(id).into(),
        Data::Text(text) => text.into(),
        Data::Binary(bytes) => match str::from_utf8(bytes) {
            Ok(text) if text.len() > MAX_CHECKED_TEXT => text.into(),
            _ => binary(bytes),
        },
        Data::List | Data::Map => {
            if value.encoded.len() <= MAX_JSON_BYTES
                && let Some(json) = to_json(value, 0)
            {
                json.to_string().into()
            } else {
                binary(value.encoded)
            }
        }
    }
}

/// Converts a value to JSON. `None` if it is nested too deeply, or if a map has a key that isn't
/// text.
fn to_json(value: Value<'_>, depth: usize) -> Option<Json> {
    let nested = |value| if depth < MAX_JSON_DEPTH { to_json(value, depth + 1) } else { None };
    match value.data() {
        Data::Null => Some(Json::Null),
        Data::Bool(flag) => Some(flag.into()),
        Data::Integer(_) | Data::Float(_) => to_text(value)?.parse().ok(),
        Data::List => value.items().map(nested).collect(),
        Data::Map => {
            let name = |key: Value<'_>| key.text().map(str::to_owned);
            value.pairs().map(|(key, value)| name(key).zip(nested(value))).collect()
        }
        _ => to_text(value).map(Json::from),
    }
}

/// Formats a UUID as `urn:uuid:...`. RabbitMQ turns an AMQP 0-9-1 id of this form into a UUID, so
/// this restores the form that the sender wrote.
fn to_urn(id: u128) -> String {
    let mut text = format!("{id:032x}");
    for position in [20, 16, 12, 8] {
        text.insert(position, '-');
    }
    format!("urn:uuid:{text}")
}

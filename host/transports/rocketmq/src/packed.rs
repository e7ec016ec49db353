//! Restores messages that were changed for RocketMQ. See [`PACKED`](crate::PACKED) and [`ENCODING`](crate::ENCODING).

use bytes::Bytes;
use pumphouse_contract::copy::{is_rejected_copy, names};
use pumphouse_contract::{HeaderValue, Headers, Packed};

use crate::{ENCODING, PACKED};

/// RocketMQ doesn't accept empty bodies. These are the marker property's value and the replacement body.
pub(crate) const EMPTY: &str = "empty";
pub(crate) const EMPTY_BODY: &str = " ";

/// Metadata that can be empty. RocketMQ drops empty properties.
const MAYBE_EMPTY: [&str; 2] = [names::ORIGINAL_MESSAGE_TYPE, names::REJECTION_MESSAGE];

/// Restores the message that was sent. Unpacks rejected copies only if `knows_copies` is true (C-7). `headers` must
/// contain all properties except RocketMQ's own, including `content-type`.
pub(crate) fn restore(
    knows_copies: bool,
    headers: &mut Headers,
    ordering_key: &mut Option<String>,
    body: &mut Bytes,
) {
    let packed = if knows_copies { take(headers, body) } else { None };
    // This comes after `take`, which removes the JSON behind the body, and before `unpack`, which can restore a header
    // of the original with the same name.
    uncover(headers, body);
    if let Some(packed) = packed {
        unpack(headers, ordering_key, packed);
    }
}

/// Restores an empty body.
fn uncover(headers: &mut Headers, body: &mut Bytes) {
    if headers.text(ENCODING) == Some(EMPTY) && body == EMPTY_BODY.as_bytes() {
        headers.remove(ENCODING);
        body.clear();
    }
}

/// Returns the packed parts of a rejected copy and removes them from its body.
fn take(headers: &mut Headers, body: &mut Bytes) -> Option<Packed> {
    if !is_rejected_copy(headers) {
        return None;
    }
    for name in MAYBE_EMPTY {
        if headers.get(name).is_none() {
            headers.set(name, "");
        }
    }
    headers.text(PACKED).and_then(|text| Packed::take(text, body))
}

fn unpack(headers: &mut Headers, ordering_key: &mut Option<String>, packed: Packed) {
    let plain = headers.iter().filter(|(name, _)| *name != PACKED).map(|(name, value)| {
        let value = match value {
            HeaderValue::Text(text) if packed.numbers.iter().any(|it| it == name) => {
                HeaderValue::Number(text.clone())
            }
            value => value.clone(),
        };
        (name.to_owned(), value)
    });
    *headers = plain.chain(packed.headers.iter().cloned()).collect();
    if let Some(group) = packed.ordering_key {
        *ordering_key = Some(group).filter(|group| !group.is_empty());
    }
}

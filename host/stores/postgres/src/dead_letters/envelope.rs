//! Encodes the *envelope* of a dead letter: the fields of its message that have no column of their
//! own, as a JSON list.

use pumphouse_contract::ordering_key::is_long;
use pumphouse_contract::{Headers, Message, Timestamp};
use serde_json::json;

/// Encodes all fields but the body. The ordering key is appended only if it is so long that the
/// column `ordering_key` has just an abbreviation. An older host fails to read the longer list,
/// which keeps it from redriving the message with the abbreviated key.
pub(super) fn encode(message: &Message) -> Vec<u8> {
    let Message { id, headers, content_type, ordering_key, published_at, body: _ } = message;
    let published_at = published_at.map(|at| at.0);
    let fields = match ordering_key {
        Some(key) if is_long(key) => json!([id, headers, content_type, published_at, key]),
        _ => json!([id, headers, content_type, published_at]),
    };
    fields.to_string().into_bytes()
}

/// Rebuilds a message. `entry_key` is the column `ordering_key`, which is used unless the envelope
/// has a key. Returns `None` if the envelope is damaged. The parser's error is dropped, because it
/// might quote a header.
pub(super) fn decode(envelope: &str, entry_key: Option<String>, body: Vec<u8>) -> Option<Message> {
    let fields: (String, Headers, _, Option<u64>, _) = match serde_json::from_str(envelope) {
        Ok((id, headers, content_type, at)) => (id, headers, content_type, at, entry_key),
        Err(_) => serde_json::from_str(envelope).ok()?,
    };

    let (id, headers, content_type, published_at, ordering_key) = fields;
    let published_at = published_at.map(Timestamp);
    Some(Message { id, headers, content_type, ordering_key, published_at, body: body.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored envelopes must stay readable. The SQLite store uses the same JSON for headers.
    #[test]
    fn the_format_stays_the_same() {
        let stored = r#"["m",[["t",{"Text":"a"}],["n",{"Number":"7"}],["b",{"Binary":[255]}]],"text/plain",5]"#;
        let message = decode(stored, None, Vec::new()).unwrap();

        assert_eq!((message.id.as_str(), message.published_at), ("m", Some(Timestamp(5))));
        assert_eq!(encode(&message), stored.as_bytes());
    }
}

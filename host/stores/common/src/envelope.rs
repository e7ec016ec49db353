//! Encodes the *envelope* of a stored message: all its fields but the body, as a JSON list.

use pumphouse_contract::{Headers, Message, Timestamp};
use serde_json::json;

/// Encodes the envelope, with this ordering key. Pass `None` if the key has its own column.
#[must_use]
pub fn encode(message: &Message, ordering_key: Option<&str>) -> Vec<u8> {
    let Message { id, headers, content_type, published_at, ordering_key: _, body: _ } = message;
    let published_at = published_at.map(|at| at.0);
    json!([id, headers, content_type, published_at, ordering_key]).to_string().into_bytes()
}

/// Rebuilds a message. Returns `None` if the envelope is damaged. The parser's error is dropped,
/// because it might quote a header.
#[must_use]
pub fn decode(envelope: &[u8], body: Vec<u8>) -> Option<Message> {
    let fields: (String, Headers, _, Option<u64>, _) = serde_json::from_slice(envelope).ok()?;
    let (id, headers, content_type, published_at, ordering_key) = fields;
    let published_at = published_at.map(Timestamp);
    Some(Message { id, headers, content_type, ordering_key, published_at, body: body.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stored envelopes must stay readable. The SQLite index uses the same JSON for headers.
    #[test]
    fn the_format_stays_the_same() {
        let stored = r#"["m",[["t",{"Text":"a"}],["n",{"Number":"7"}],["b",{"Binary":[255]}]],"text/plain",5,"k"]"#;
        let message = decode(stored.as_bytes(), Vec::new()).unwrap();

        assert_eq!((message.id.as_str(), message.published_at), ("m", Some(Timestamp(5))));
        assert_eq!(encode(&message, message.ordering_key.as_deref()), stored.as_bytes());
    }
}

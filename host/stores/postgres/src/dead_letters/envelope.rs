//! The fields of a message that have no column, as a JSON list.

use pumphouse_contract::ordering_key::is_long;
use pumphouse_contract::{Headers, Message, Timestamp};
use serde_json::json;

/// Ends with the ordering key if the entry has only its abbreviation. An older host can't read such
/// a list, so it can't redrive the message with the wrong key.
pub(super) fn encode(message: &Message) -> Vec<u8> {
    let Message { id, headers, content_type, ordering_key, published_at, body: _ } = message;
    let published_at = published_at.map(|at| at.0);
    let fields = match ordering_key {
        Some(key) if is_long(key) => json!([id, headers, content_type, published_at, key]),
        _ => json!([id, headers, content_type, published_at]),
    };
    fields.to_string().into_bytes()
}

/// Returns `None` if the envelope is damaged. The parser's error might quote a header.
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

    /// SQLite's index has the same JSON for headers.
    #[test]
    fn the_format_stays_the_same() {
        let stored = r#"["m",[["t",{"Text":"a"}],["n",{"Number":"7"}],["b",{"Binary":[255]}]],"text/plain",5]"#;
        let message = decode(stored, None, Vec::new()).unwrap();

        assert_eq!((message.id.as_str(), message.published_at), ("m", Some(Timestamp(5))));
        assert_eq!(encode(&message), stored.as_bytes());
    }
}

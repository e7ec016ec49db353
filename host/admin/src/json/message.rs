//! The JSON format of a message, for the admin API and all commands.

use std::collections::HashSet;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_contract::{HeaderValue, Message, Timestamp};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use utoipa::ToSchema;

use crate::json::strict::whole_number;

/// A body with more control characters than this is written as base64, because JSON needs six bytes
/// for most control characters.
const MAX_CONTROL_CHARACTERS: usize = 1_000;

/// Several messages, such as those in a queue.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MessageList {
    /// Oldest first.
    pub messages: Vec<JsonMessage>,
}

/// Messages to publish.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MessageBatch {
    /// In the order in which they are published.
    #[schema(min_items = 1, max_items = 100)]
    pub messages: Vec<JsonMessage>,
}

/// A message as JSON. Every field is optional.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields, expecting = "a message")]
pub struct JsonMessage {
    /// The broker's id.
    pub id: String,
    /// The id of the dead letter, if it is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dead_letter_id: Option<String>,
    /// The queue or topic.
    pub source: String,
    /// The number of deliveries so far.
    #[serde(deserialize_with = "whole_number")]
    pub delivery_count: u32,
    /// Its state in an embedded queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// An object, or a list of pairs if a name occurs twice.
    #[serde(serialize_with = "write_headers", deserialize_with = "read_headers")]
    #[schema(value_type = Value)]
    pub headers: Vec<(String, String)>,
    /// The media type of the body.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub content_type: Option<String>,
    /// The ordering key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ordering_key: Option<String>,
    /// A date in RFC 3339, or milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "read_time")]
    pub published_at: Option<Value>,
    /// The body as text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
    /// The body in base64, instead of `body`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body_base64: Option<String>,
}

/// The broker's id for a message that was published to an embedded queue.
#[derive(Debug, Serialize, Deserialize)]
pub struct MessageId {
    pub id: String,
}

/// Why a [`JsonMessage`] can't be decoded.
#[derive(Debug, thiserror::Error)]
pub enum InvalidMessage {
    #[error("body_base64 is not valid base64: {0}")]
    Base64(base64::DecodeError),
    #[error("it has both body and body_base64")]
    TwoBodies,
    #[error("published_at is not a date such as \"2026-12-24T18:00:00Z\"")]
    Date,
}

impl JsonMessage {
    /// Uses base64 for binary headers, and for a body that isn't UTF-8 or has many control
    /// characters.
    #[must_use]
    pub fn new(message: &Message, source: &str) -> Self {
        let text = as_text(&message.body).map(str::to_owned);
        let headers = message.headers.iter().map(|(name, value)| match value {
            HeaderValue::Text(text) | HeaderValue::Number(text) => (name.to_owned(), text.clone()),
            HeaderValue::Binary(bytes) => (name.to_owned(), STANDARD.encode(bytes)),
        });

        Self {
            id: message.id.clone(),
            source: source.to_owned(),
            headers: headers.collect(),
            content_type: message.content_type.clone(),
            ordering_key: message.ordering_key.clone(),
            published_at: message.published_at.map(|at| at.rfc3339().into()),
            body_base64: text.is_none().then(|| STANDARD.encode(&message.body)),
            body: text,
            ..Self::default()
        }
    }

    /// Decodes the body and the date.
    ///
    /// # Errors
    /// Names the field that is invalid.
    pub fn into_message(self) -> Result<Message, InvalidMessage> {
        let body = match (self.body, self.body_base64) {
            (text, None) => text.unwrap_or_default().into_bytes(),
            (None, Some(text)) => STANDARD.decode(text).map_err(InvalidMessage::Base64)?,
            (Some(_), Some(_)) => return Err(InvalidMessage::TwoBodies),
        };

        let published_at = self.published_at.map(|at| {
            let millis = at.as_f64().filter(|millis| *millis >= 0.0);
            let parsed = millis
                .map(|millis| Timestamp(millis as u64))
                .or_else(|| Timestamp::parse_clamped(at.as_str()?));
            parsed.ok_or(InvalidMessage::Date)
        });

        Ok(Message {
            id: self.id,
            headers: self.headers.into_iter().collect(),
            content_type: self.content_type,
            ordering_key: self.ordering_key,
            published_at: published_at.transpose()?,
            body: body.into(),
        })
    }
}

fn as_text(body: &[u8]) -> Option<&str> {
    let controls = body.iter().filter(|byte| **byte < b' ' && !byte.is_ascii_whitespace());
    if controls.count() > MAX_CONTROL_CHARACTERS {
        return None;
    }
    std::str::from_utf8(body).ok()
}

/// Reads `published_at`, which may be a string, a number or null. Deserializing a plain `Value`
/// would also accept a huge list or object, and allocate memory for it.
fn read_time<'a, D: Deserializer<'a>>(from: D) -> Result<Option<Value>, D::Error> {
    from.deserialize_any(TimeVisitor)
}

struct TimeVisitor;

impl Visitor<'_> for TimeVisitor {
    type Value = Option<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"a date such as "2026-12-24T18:00:00Z""#)
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(None)
    }

    fn visit_str<E>(self, date: &str) -> Result<Self::Value, E> {
        Ok(Some(date.into()))
    }

    fn visit_u64<E>(self, millis: u64) -> Result<Self::Value, E> {
        Ok(Some(millis.into()))
    }

    fn visit_f64<E>(self, millis: f64) -> Result<Self::Value, E> {
        Ok(Some(millis.into()))
    }
}

fn write_headers<S: Serializer>(headers: &[(String, String)], to: S) -> Result<S::Ok, S::Error> {
    let mut names = HashSet::new();
    if headers.iter().all(|(name, _)| names.insert(name)) {
        to.collect_map(headers.iter().map(|(name, value)| (name, value)))
    } else {
        to.collect_seq(headers)
    }
}

fn read_headers<'a, D: Deserializer<'a>>(from: D) -> Result<Vec<(String, String)>, D::Error> {
    from.deserialize_any(HeadersVisitor)
}

struct HeadersVisitor;

impl<'a> Visitor<'a> for HeadersVisitor {
    type Value = Vec<(String, String)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(r#"headers such as {"type": "order"}"#)
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| list.next_element().transpose()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_with_many_control_characters_uses_base64() {
        for (part, count, is_text) in
            [("\0", 1_000, true), ("\0", 1_001, false), ("\r\n\t", 9_999, true)]
        {
            let message = Message { body: part.repeat(count).into(), ..Message::default() };
            let json = JsonMessage::new(&message, "");
            assert_eq!(json.body.is_some(), is_text, "{count} of {part:?}");
            assert_eq!(json.into_message().unwrap(), message);
        }
    }
}

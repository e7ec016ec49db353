//! Messages and their deliveries.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::lambda::LambdaMetadata;
use crate::{BrokerCount, Lease, Timestamp};

/// The header with a message's type. A dead letter repeats it as `originalMessageType`.
pub const TYPE_HEADER: &str = "type";

/// The bytes that `Message::footprint` adds for each header, because even an empty one takes
/// memory.
const HEADER_OVERHEAD: usize = 64;

/// A header's value, with the broker's data type, so that a dead letter can keep it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeaderValue {
    /// Text.
    Text(String),
    /// A decimal number, as the broker wrote it.
    Number(String),
    /// Bytes.
    Binary(Bytes),
}

impl HeaderValue {
    /// The text of a text or number. `None` for bytes.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Number(text) => Some(text),
            Self::Binary(_) => None,
        }
    }

    /// The bytes, or the text in UTF-8.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match self {
            Self::Text(text) | Self::Number(text) => text.as_bytes(),
            Self::Binary(bytes) => bytes,
        }
    }

    /// The length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.as_bytes().len()
    }

    /// Whether the length is 0.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<&str> for HeaderValue {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for HeaderValue {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

/// Headers in the broker's order. Names are case-sensitive.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Headers(Vec<(String, HeaderValue)>);

impl Headers {
    /// No headers.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The first value with this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&HeaderValue> {
        self.0.iter().find(|(n, _)| n == name).map(|(_, v)| v)
    }

    /// The first value with this name, if it's a text or a number.
    #[must_use]
    pub fn text(&self, name: &str) -> Option<&str> {
        self.get(name).and_then(HeaderValue::as_str)
    }

    /// Like [`get`](Self::get), but ignores the case of ASCII letters. Prefers the exact name. Use
    /// it for every header that a sender writes, because senders' libraries change the case.
    #[must_use]
    pub fn get_in_any_case(&self, name: &str) -> Option<&HeaderValue> {
        let in_other_case = || self.iter().find(|(other, _)| other.eq_ignore_ascii_case(name));
        self.get(name).or_else(|| Some(in_other_case()?.1))
    }

    /// Like [`get_in_any_case`](Self::get_in_any_case), if the value is a text or a number.
    #[must_use]
    pub fn text_in_any_case(&self, name: &str) -> Option<&str> {
        self.get_in_any_case(name).and_then(HeaderValue::as_str)
    }

    /// Adds a header and removes others with the same name.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<HeaderValue>) {
        let name = name.into();
        self.0.retain(|(n, _)| *n != name);
        self.0.push((name, value.into()));
    }

    /// Removes all headers with this name.
    pub fn remove(&mut self, name: &str) {
        self.0.retain(|(n, _)| n != name);
    }

    /// Removes the headers for whose names `keep` returns false.
    pub fn retain(&mut self, mut keep: impl FnMut(&str) -> bool) {
        self.0.retain(|(n, _)| keep(n));
    }

    /// All headers, in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &HeaderValue)> {
        self.0.iter().map(|(n, v)| (n.as_str(), v))
    }

    /// The number of headers.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<N: Into<String>, V: Into<HeaderValue>> FromIterator<(N, V)> for Headers {
    /// Keeps all pairs, also those with the same name.
    fn from_iter<I: IntoIterator<Item = (N, V)>>(pairs: I) -> Self {
        Self(pairs.into_iter().map(|(n, v)| (n.into(), v.into())).collect())
    }
}

/// Whether a header names the media type: `Content-Type`, `contentType`, `content_type` and so on.
#[must_use]
pub fn is_content_type(name: &str) -> bool {
    let letters = name.bytes().filter(|byte| !matches!(byte, b'-' | b'_'));
    letters.map(|byte| byte.to_ascii_lowercase()).eq(*b"contenttype")
}

/// A message. It is the same in each of its deliveries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Message {
    /// The message's id. Redeliveries have the same id. On some brokers, the sender chooses it.
    pub id: String,
    /// The sender's headers, without the broker's own counters (C-6).
    pub headers: Headers,
    /// The media type of the body, if the sender set one.
    pub content_type: Option<String>,
    /// An ordered source keeps messages with the same key in order.
    pub ordering_key: Option<String>,
    /// When the message was published.
    pub published_at: Option<Timestamp>,
    /// The body.
    pub body: Bytes,
}

impl Message {
    /// The approximate memory that the message occupies, in bytes. Limits on memory must use this
    /// instead of the body's size, because a sender can make any field large.
    #[must_use]
    pub fn footprint(&self) -> usize {
        let Self { id, headers, content_type, ordering_key, published_at: _, body } = self;
        let headers =
            headers.iter().map(|(name, value)| HEADER_OVERHEAD + name.len() + value.len());
        let texts = content_type.iter().chain(ordering_key).map(String::len);
        id.len() + body.len() + headers.chain(texts).sum::<usize>()
    }
}

/// Identifies a delivery to its source. Opaque to everyone else.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Receipt(pub Bytes);

impl Receipt {
    /// The receipt as text, for sources that created it from text.
    #[must_use]
    pub fn as_text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.0)
    }
}

impl From<String> for Receipt {
    fn from(text: String) -> Self {
        Self(Bytes::from(text))
    }
}

/// One delivery of a message.
#[derive(Debug, Clone)]
pub struct Delivery {
    /// The message. If it's undecodable: the body as received, and the fields that could be read.
    pub message: Arc<Message>,
    /// Why the source couldn't decode the message, if it couldn't. The message is then rejected
    /// as `unacceptable`.
    pub undecodable: Option<String>,
    /// The queue whose dead-letter policy moved the message here, if the broker reports it. A
    /// sender can't forge this.
    pub moved_from: Option<String>,
    /// The message's position at the broker. It is set only on brokers where senders choose the
    /// message ids, to tell two messages with the same id apart. It may change when a message is
    /// delivered again.
    pub position: Option<String>,
    /// The delivery count that the broker reports.
    pub broker_count: BrokerCount,
    /// When the message was first delivered, if the broker reports it (S-3).
    pub first_received_at: Option<Timestamp>,
    /// The details from SQS that handlers written for AWS Lambda get. `None` on other brokers.
    pub lambda_metadata: Option<Arc<LambdaMetadata>>,
    /// How long the broker doesn't deliver the message to anyone else.
    pub lease: Lease,
    /// Identifies the delivery when the host removes the message, or returns it to the source.
    pub receipt: Receipt,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_a_header_replaces_every_earlier_one() {
        let mut headers: Headers = [("a", "1"), ("b", "2"), ("a", "3")].into_iter().collect();
        headers.set("a", "4");
        assert_eq!(headers.iter().filter(|(n, _)| *n == "a").count(), 1);
        assert_eq!(headers.text("a"), Some("4"));
        assert_eq!(headers.len(), 2);
    }

    #[test]
    fn bytes_have_no_text() {
        let headers: Headers =
            [("raw", HeaderValue::Binary(Bytes::from_static(b"\xff")))].into_iter().collect();
        assert_eq!(headers.text("raw"), None);
    }
}

//! Builds the fields that the events for AWS Lambda and Cloud Run functions have in common.

use std::collections::BTreeMap;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::copy::{is_dead_letter, names};
use pumphouse_contract::lambda::TYPES_HEADER;
use pumphouse_contract::ports::Invocation;
use pumphouse_contract::{HeaderValue, Message, Timestamp, is_content_type};

/// When the host receives a message, it turns the attribute with this name into the message's media
/// type. An event has the attribute again.
const CONTENT_TYPE: &str = "content-type";

pub(super) struct Attribute {
    /// `String`, `Number` or `Binary`, optionally with a dot and a custom label.
    pub(super) data_type: String,
    /// The value as text. A binary value is in base64.
    pub(super) value: String,
}

impl Attribute {
    fn new(value: &HeaderValue, custom_type: Option<&str>) -> Self {
        let (data_type, value) = match value {
            HeaderValue::Text(text) => ("String", text.clone()),
            HeaderValue::Number(digits) => ("Number", digits.clone()),
            HeaderValue::Binary(bytes) => ("Binary", BASE64.encode(bytes)),
        };

        // Custom types, such as `Number.int`, come from a header that a sender can also set. So use
        // one only if the part before its dot is the value's real type.
        let fits = |custom_type: &&str| custom_type.split('.').next() == Some(data_type);
        Self { data_type: custom_type.filter(fits).unwrap_or(data_type).to_owned(), value }
    }

    pub(super) fn is_binary(&self) -> bool {
        self.data_type.starts_with("Binary")
    }
}

/// The message's attributes as its sender set them.
pub(super) fn message_attributes(call: &Invocation) -> BTreeMap<&str, Attribute> {
    let Message { headers, content_type, .. } = &*call.message;
    let custom_types: Option<BTreeMap<String, String>> =
        headers.text(TYPES_HEADER).and_then(|text| serde_json::from_str(text).ok());
    let custom_type = |name| Some(custom_types.as_ref()?.get(name)?.as_str());

    let mut attributes: BTreeMap<_, _> = headers
        .iter()
        .filter(|(name, _)| custom_types.is_none() || *name != TYPES_HEADER)
        .map(|(name, value)| (name, Attribute::new(value, custom_type(name))))
        .collect();
    for name in call.lambda_metadata.iter().flat_map(|metadata| &metadata.added_headers) {
        attributes.remove(name.as_str());
    }

    // Add the media type as an attribute, unless the headers still have it. They do if the sender
    // spelled its name differently, as in `Content-Type`.
    if let Some(text) = content_type
        && !attributes.iter().any(|(name, it)| is_content_type(name) && it.value == *text)
    {
        attributes.insert(CONTENT_TYPE, Attribute::new(&text.as_str().into(), None));
    }
    attributes
}

/// The source's name without the rest of its URL or ARN. If an event needs a name that the broker
/// doesn't have, such as a topic's, it uses this one.
pub(super) fn short_source_name(call: &Invocation) -> &str {
    call.source.rsplit(['/', ':']).next().unwrap_or_default()
}

/// Whether the message is a former dead letter that was given to its handler again. False if it has
/// since become a dead letter again, because a function that reads dead letters needs all their
/// metadata.
pub(super) fn is_redriven(message: &Message) -> bool {
    // A handler doesn't see the history by which the host recognizes a redrive.
    let has = |name| message.headers.get(name).is_some();
    has(names::REDRIVEN_FROM) && has(names::FIRST_MESSAGE_ID) && !is_dead_letter(&message.headers)
}

/// The time that an event shows for the message, which is usually when it was published.
///
/// Many functions skip events that are too old, which would include most dead letters that are
/// handed back (redriven). So a redriven message gets the current time, and so does one whose time
/// is unknown.
pub(super) fn event_time(message: &Message) -> Timestamp {
    match message.published_at {
        Some(time) if !is_redriven(message) => time,
        _ => SystemTime::now().into(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use pumphouse_contract::Count;
    use pumphouse_contract::ports::Effects;

    use super::*;

    pub(crate) fn is_recent(time: Timestamp) -> bool {
        Timestamp::from(SystemTime::now()).0.abs_diff(time.0) < 60_000
    }

    /// The third delivery of a message on another broker than SQS or Pub/Sub.
    pub(crate) fn call_with(headers: &[(&str, HeaderValue)]) -> Invocation {
        let message = Message {
            id: "m-1".into(),
            headers: headers.iter().cloned().collect(),
            content_type: Some("text/plain".into()),
            ordering_key: Some("customer".into()),
            published_at: Some(Timestamp(1_500)),
            body: "test".into(),
        };
        Invocation {
            message: message.into(),
            source: "orders".into(),
            subscription: "orders".into(),
            count: Count(2),
            event_source: None,
            lambda_metadata: None,
            may_start_late: true,
            effects: Effects::default(),
        }
    }

    #[test]
    fn attributes_have_their_custom_types_and_the_media_type_once() {
        let call = call_with(&[
            ("Content-Type", "text/plain".into()),
            ("count", HeaderValue::Number("7".into())),
            ("text", "seven".into()),
            (TYPES_HEADER, r#"{"count":"Number.int","text":"Binary.png"}"#.into()),
        ]);

        let attributes = message_attributes(&call);
        let types: Vec<_> = attributes.iter().map(|(name, it)| (*name, &*it.data_type)).collect();
        assert_eq!(
            types,
            [("Content-Type", "String"), ("count", "Number.int"), ("text", "String")]
        );
    }
}

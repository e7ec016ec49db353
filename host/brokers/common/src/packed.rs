//! The JSON format for *packed* headers: those of a dead letter that its broker can't store as
//! attributes (C-11).
//!
//! Pub/Sub and RocketMQ use it; SQS has a separate format. The JSON is an object with these
//! optional fields:
//!
//! - `headers`: a list of `["name", "String" | "Number" | "Binary", "text or base64"]`
//! - `numbers`: the names of attributes that are numbers
//! - `orderingKey`
//!
//! The JSON is stored in an attribute of the dead letter. If it is too long for that, it is
//! appended to the body as a trailer, and the attribute is `{"behindBody": n}` with the trailer's
//! length in bytes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use pumphouse_contract::HeaderValue;
use pumphouse_contract::copy::names;
use serde_json::{Map, Value, json};

const HEADERS: &str = "headers";
const NUMBERS: &str = "numbers";
const ORDERING_KEY: &str = "orderingKey";
const BEHIND_BODY: &str = "behindBody";

/// The parts of a dead letter that are packed as JSON.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Packed {
    /// Headers that the broker can't store as attributes.
    pub headers: Vec<(String, HeaderValue)>,
    /// The names of headers that are stored as attributes and are numbers.
    pub numbers: Vec<String>,
    /// The original's ordering key, if the dead letter has a different one. Empty if the original
    /// had none.
    pub ordering_key: Option<String>,
}

impl Packed {
    /// Whether there is nothing to pack.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.headers.is_empty() && self.numbers.is_empty() && self.ordering_key.is_none()
    }

    /// The JSON text, on one line. Control characters are escaped.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut fields = Map::new();
        if !self.headers.is_empty() {
            fields.insert(HEADERS.to_owned(), self.headers.iter().map(to_entry).collect());
        }
        if !self.numbers.is_empty() {
            fields.insert(NUMBERS.to_owned(), self.numbers.clone().into());
        }
        if let Some(key) = &self.ordering_key {
            fields.insert(ORDERING_KEY.to_owned(), key.as_str().into());
        }
        Value::Object(fields).to_string()
    }

    /// Unpacks the text of a dead letter's attribute. If that text is `{"behindBody": n}`, takes
    /// the JSON from the end of the body instead, and shortens the body. Returns `None` and doesn't
    /// change the body if the JSON is invalid. Ignores invalid headers and headers with reserved
    /// names.
    #[must_use]
    pub fn take(text: &str, body: &mut Bytes) -> Option<Self> {
        let Some(length) = trailer_length(text) else { return Self::parse(text) };
        let body_length = body.len().checked_sub(length)?;
        let packed = Self::parse(std::str::from_utf8(body.get(body_length..)?).ok()?)?;
        body.truncate(body_length);
        Some(packed)
    }

    fn parse(text: &str) -> Option<Self> {
        let Value::Object(fields) = serde_json::from_str(text).ok()? else { return None };
        let list = |name: &str| fields.get(name).and_then(Value::as_array).into_iter().flatten();
        Some(Self {
            headers: list(HEADERS).filter_map(parse_entry).collect(),
            numbers: list(NUMBERS).filter_map(|name| name.as_str().map(str::to_owned)).collect(),
            ordering_key: fields.get(ORDERING_KEY).and_then(Value::as_str).map(str::to_owned),
        })
    }
}

/// The attribute's value for a dead letter whose JSON, of `length` bytes, follows the body.
pub(crate) fn trailer_marker(length: usize) -> String {
    json!({ BEHIND_BODY: length }).to_string()
}

fn trailer_length(text: &str) -> Option<usize> {
    let value: Value = serde_json::from_str(text).ok()?;
    value.get(BEHIND_BODY)?.as_u64()?.try_into().ok()
}

fn to_entry((name, value): &(String, HeaderValue)) -> Value {
    json!([name, data_type(value), value_to_text(value)])
}

fn parse_entry(entry: &Value) -> Option<(String, HeaderValue)> {
    let [name, data_type, text] = entry.as_array()?.as_slice() else { return None };
    let name = name.as_str().filter(|name| !names::RESERVED.contains(name))?;
    Some((name.to_owned(), parse_value(data_type.as_str()?, text.as_str()?)?))
}

/// `String`, `Number` or `Binary`.
#[must_use]
pub fn data_type(value: &HeaderValue) -> &'static str {
    match value {
        HeaderValue::Text(_) => "String",
        HeaderValue::Number(_) => "Number",
        HeaderValue::Binary(_) => "Binary",
    }
}

/// Formats a value for JSON. Binary values become base64.
#[must_use]
pub fn value_to_text(value: &HeaderValue) -> String {
    match value {
        HeaderValue::Text(text) | HeaderValue::Number(text) => text.clone(),
        HeaderValue::Binary(bytes) => STANDARD.encode(bytes),
    }
}

/// Reverses [`value_to_text`]. Unknown types are text. Returns `None` if the base64 is invalid.
#[must_use]
pub fn parse_value(data_type: &str, text: &str) -> Option<HeaderValue> {
    Some(match data_type {
        "Binary" => HeaderValue::Binary(STANDARD.decode(text).ok()?.into()),
        "Number" => HeaderValue::Number(text.to_owned()),
        _ => HeaderValue::Text(text.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn sample() -> Packed {
        Packed {
            headers: vec![
                ("a\u{1}".to_owned(), HeaderValue::from("b\n\"ü")),
                (String::new(), HeaderValue::Number("1e3".into())),
                ("bytes".to_owned(), HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
            ],
            numbers: vec!["n".to_owned()],
            ordering_key: Some("key".to_owned()),
        }
    }

    fn take(text: &str, body: &'static [u8]) -> (Option<Packed>, Bytes) {
        let mut body = Bytes::from_static(body);
        (Packed::take(text, &mut body), body)
    }

    /// Brokers hold dead letters in this format, so it must not change.
    #[test]
    fn c_11_the_format_is_stable() {
        let text = "{\"headers\":[[\"a\\u0001\",\"String\",\"b\\n\\\"ü\"],[\"\",\"Number\",\"1e3\"],[\"bytes\",\"Binary\",\"AP8=\"]],\"numbers\":[\"n\"],\"orderingKey\":\"key\"}";
        assert_eq!(sample().to_json(), text);
        assert_eq!(take(text, b"body"), (Some(sample()), Bytes::from_static(b"body")));
        assert_eq!(
            (Packed::default().to_json().as_str(), trailer_marker(7).as_str()),
            ("{}", "{\"behindBody\":7}")
        );
        assert!(Packed::default().is_empty() && !sample().is_empty());
    }

    #[test]
    fn c_11_a_trailer_is_removed_from_the_body() {
        let text = sample().to_json();
        let mut body = Bytes::from(format!("body{text}"));
        assert_eq!(Packed::take(&trailer_marker(text.len()), &mut body), Some(sample()));
        assert_eq!(body, "body");
    }

    #[test]
    fn c_7_invalid_texts_are_ignored() {
        let invalid = ["", "7", "[]", "not json", "{\"behindBody\":9}", "{\"behindBody\":2}"];
        for text in invalid {
            assert_eq!(take(text, b"body"), (None, Bytes::from_static(b"body")), "{text}");
        }
        let malformed = "{\"headers\":[7,[\"a\"],[\"deliveryCount\",\"String\",\"9\"],[\"b\",\"Binary\",\"?\"],[\"c\",\"x\",\"d\"]],\"numbers\":[7,\"n\"],\"orderingKey\":7,\"more\":1}";
        let expected = Packed {
            headers: vec![("c".to_owned(), HeaderValue::from("d"))],
            numbers: vec!["n".to_owned()],
            ordering_key: None,
        };
        assert_eq!(take(malformed, b"").0, Some(expected));
    }

    fn value() -> impl Strategy<Value = HeaderValue> {
        prop_oneof![
            any::<String>().prop_map(HeaderValue::Text),
            any::<String>().prop_map(HeaderValue::Number),
            any::<Vec<u8>>().prop_map(|bytes| HeaderValue::Binary(bytes.into())),
        ]
    }

    proptest! {
        #[test]
        fn c_11_unpacking_returns_what_was_packed(
            headers in proptest::collection::vec((any::<String>(), value()), 0..5),
            numbers in any::<Vec<String>>(),
            ordering_key in any::<Option<String>>(),
            body in any::<Vec<u8>>(),
        ) {
            let packed = Packed { headers, numbers, ordering_key };
            let text = packed.to_json();
            prop_assert!(!text.contains(['\u{1}', '\u{2}', '\n']), "one line");
            let mut unchanged = Bytes::from(body.clone());
            prop_assert_eq!(Packed::take(&text, &mut unchanged), Some(packed.clone()));
            prop_assert_eq!(&unchanged[..], &body[..]);
            let mut whole = Bytes::from([&body[..], text.as_bytes()].concat());
            prop_assert_eq!(Packed::take(&trailer_marker(text.len()), &mut whole), Some(packed));
            prop_assert_eq!(&whole[..], &body[..]);
        }
    }
}

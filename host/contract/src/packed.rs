//! Packs the parts of a rejected copy that its broker can't store as attributes into one JSON text (C-11).
//!
//! The text is an object with these optional fields:
//!
//! - `headers`: a list of `["name", "String" | "Number" | "Binary", "text or base64"]`
//! - `numbers`: the names of attributes that are numbers
//! - `orderingKey`
//!
//! The text is an attribute of the copy. If it's too long for that, it follows the body, and the attribute is
//! `{"behindBody": n}` with its length in bytes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde_json::{Map, Value, json};

use crate::HeaderValue;
use crate::copy::names;

const HEADERS: &str = "headers";
const NUMBERS: &str = "numbers";
const ORDERING_KEY: &str = "orderingKey";
const BEHIND_BODY: &str = "behindBody";

/// The packed parts of a copy.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Packed {
    /// Headers that the broker can't store as attributes.
    pub headers: Vec<(String, HeaderValue)>,
    /// The names of headers that are stored as attributes and are numbers.
    pub numbers: Vec<String>,
    /// The original's ordering key, if the copy has a different one. Empty if the original had none.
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
    pub fn text(&self) -> String {
        let mut fields = Map::new();
        if !self.headers.is_empty() {
            fields.insert(HEADERS.to_owned(), self.headers.iter().map(entry).collect());
        }
        if !self.numbers.is_empty() {
            fields.insert(NUMBERS.to_owned(), self.numbers.clone().into());
        }
        if let Some(key) = &self.ordering_key {
            fields.insert(ORDERING_KEY.to_owned(), key.as_str().into());
        }
        Value::Object(fields).to_string()
    }

    /// Unpacks the text in a copy's attribute. If the text follows the body, removes it from there. Returns `None` and
    /// doesn't change the body if the text is invalid. Ignores invalid headers and headers with reserved names.
    #[must_use]
    pub fn take(text: &str, body: &mut Bytes) -> Option<Self> {
        let Some(length) = length_behind(text) else { return Self::read(text) };
        let at = body.len().checked_sub(length)?;
        let packed = Self::read(std::str::from_utf8(body.get(at..)?).ok()?)?;
        body.truncate(at);
        Some(packed)
    }

    fn read(text: &str) -> Option<Self> {
        let Value::Object(fields) = serde_json::from_str(text).ok()? else { return None };
        let list = |name: &str| fields.get(name).and_then(Value::as_array).into_iter().flatten();
        Some(Self {
            headers: list(HEADERS).filter_map(header).collect(),
            numbers: list(NUMBERS).filter_map(|it| it.as_str().map(str::to_owned)).collect(),
            ordering_key: fields.get(ORDERING_KEY).and_then(Value::as_str).map(str::to_owned),
        })
    }
}

/// The attribute of a copy whose packed text follows the body.
#[must_use]
pub fn behind(length: usize) -> String {
    json!({ BEHIND_BODY: length }).to_string()
}

fn length_behind(text: &str) -> Option<usize> {
    let value: Value = serde_json::from_str(text).ok()?;
    value.get(BEHIND_BODY)?.as_u64()?.try_into().ok()
}

fn entry((name, value): &(String, HeaderValue)) -> Value {
    let (kind, text) = match value {
        HeaderValue::Text(text) => ("String", text.clone()),
        HeaderValue::Number(text) => ("Number", text.clone()),
        HeaderValue::Binary(bytes) => ("Binary", STANDARD.encode(bytes)),
    };
    json!([name, kind, text])
}

fn header(entry: &Value) -> Option<(String, HeaderValue)> {
    let [name, kind, text] = entry.as_array()?.as_slice() else { return None };
    let (name, text) = (name.as_str()?.to_owned(), text.as_str()?);
    let value = match kind.as_str()? {
        "Binary" => HeaderValue::Binary(Bytes::from(STANDARD.decode(text).ok()?)),
        "Number" => HeaderValue::Number(text.to_owned()),
        _ => HeaderValue::Text(text.to_owned()),
    };
    (!names::RESERVED.contains(&name.as_str())).then_some((name, value))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn some() -> Packed {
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

    fn taken(text: &str, body: &'static [u8]) -> (Option<Packed>, Bytes) {
        let mut body = Bytes::from_static(body);
        (Packed::take(text, &mut body), body)
    }

    /// Brokers hold copies in this format, so it must not change.
    #[test]
    fn c_11_the_format_is_stable() {
        let text = "{\"headers\":[[\"a\\u0001\",\"String\",\"b\\n\\\"ü\"],[\"\",\"Number\",\"1e3\"],[\"bytes\",\"Binary\",\"AP8=\"]],\"numbers\":[\"n\"],\"orderingKey\":\"key\"}";
        assert_eq!(some().text(), text);
        assert_eq!(taken(text, b"body"), (Some(some()), Bytes::from_static(b"body")));
        assert_eq!(
            (Packed::default().text().as_str(), behind(7).as_str()),
            ("{}", "{\"behindBody\":7}")
        );
        assert!(Packed::default().is_empty() && !some().is_empty());
    }

    #[test]
    fn c_11_a_text_behind_the_body_is_removed_from_it() {
        let text = some().text();
        let mut body = Bytes::from(format!("body{text}"));
        assert_eq!(Packed::take(&behind(text.len()), &mut body), Some(some()));
        assert_eq!(body, "body");
    }

    #[test]
    fn c_7_invalid_texts_are_ignored() {
        let invalid = ["", "7", "[]", "not json", "{\"behindBody\":9}", "{\"behindBody\":2}"];
        for text in invalid {
            assert_eq!(taken(text, b"body"), (None, Bytes::from_static(b"body")), "{text}");
        }
        let odd = "{\"headers\":[7,[\"a\"],[\"deliveryCount\",\"String\",\"9\"],[\"b\",\"Binary\",\"?\"],[\"c\",\"x\",\"d\"]],\"numbers\":[7,\"n\"],\"orderingKey\":7,\"more\":1}";
        let expected = Packed {
            headers: vec![("c".to_owned(), HeaderValue::from("d"))],
            numbers: vec!["n".to_owned()],
            ordering_key: None,
        };
        assert_eq!(taken(odd, b"").0, Some(expected));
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
            let text = packed.text();
            prop_assert!(!text.contains(['\u{1}', '\u{2}', '\n']), "one line");
            let mut unchanged = Bytes::from(body.clone());
            prop_assert_eq!(Packed::take(&text, &mut unchanged), Some(packed.clone()));
            prop_assert_eq!(&unchanged[..], &body[..]);
            let mut whole = Bytes::from([&body[..], text.as_bytes()].concat());
            prop_assert_eq!(Packed::take(&behind(text.len()), &mut whole), Some(packed));
            prop_assert_eq!(&whole[..], &body[..]);
        }
    }
}

//! The attribute [`PACKED`](crate::PACKED). Its JSON contains a rejected copy's metadata, and everything that doesn't
//! fit into SQS's ten attributes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use pumphouse_contract::copy::names;
use pumphouse_contract::{HeaderValue, RejectionMetadata};
use serde_json::{Map, Value};

use crate::attributes::{Attribute, basic};

/// An extra field next to the metadata: the ordering key, if the queue can't use it as its message group.
const ORDERING_KEY: &str = "orderingKey";
/// An extra field next to the metadata: the packed attributes, each as name, data type and value.
const HEADERS: &str = "headers";

/// The attribute's content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Packed {
    /// Names and values.
    pub(crate) metadata: Vec<(&'static str, String)>,
    pub(crate) ordering_key: Option<String>,
    pub(crate) headers: Vec<Attribute>,
}

impl Packed {
    pub(crate) fn new(rejection: &RejectionMetadata) -> Self {
        Self { metadata: rejection.pairs(), ordering_key: None, headers: Vec::new() }
    }

    /// The JSON text, with only characters that SQS accepts.
    pub(crate) fn text(&self) -> String {
        let mut fields: Map<String, Value> = self
            .metadata
            .iter()
            .map(|(name, value)| ((*name).to_owned(), Value::from(value.as_str())))
            .collect();
        if let Some(key) = &self.ordering_key {
            fields.insert(ORDERING_KEY.to_owned(), key.as_str().into());
        }
        if !self.headers.is_empty() {
            fields.insert(HEADERS.to_owned(), self.headers.iter().map(entry).collect());
        }
        escaped(&Value::Object(fields).to_string())
    }
}

/// How many bytes an attribute adds to the JSON text, including a comma.
pub(crate) fn entry_length(attribute: &Attribute) -> usize {
    escaped(&entry(attribute).to_string()).len() + 1
}

/// SQS rejects these two characters, and JSON doesn't escape them as it escapes control characters.
fn escaped(json: &str) -> String {
    json.replace('\u{fffe}', "\\ufffe").replace('\u{ffff}', "\\uffff")
}

fn entry(attribute: &Attribute) -> Value {
    let value = match &attribute.value {
        HeaderValue::Text(text) | HeaderValue::Number(text) => text.clone(),
        HeaderValue::Binary(bytes) => STANDARD.encode(bytes),
    };
    Value::from(vec![attribute.name.clone(), attribute.data_type.clone(), value])
}

/// `None` if the text isn't the metadata of a rejected copy.
pub(crate) fn unpack(text: &str) -> Option<Packed> {
    let Value::Object(fields) = serde_json::from_str(text).ok()? else { return None };
    let metadata: Vec<_> = names::RESERVED
        .into_iter()
        .filter_map(|name| Some((name, fields.get(name)?.as_str()?.to_owned())))
        .collect();
    metadata.iter().find(|(name, _)| *name == names::REJECTION_REASON)?;
    let headers = fields.get(HEADERS).and_then(Value::as_array);
    Some(Packed {
        metadata,
        ordering_key: fields.get(ORDERING_KEY).and_then(Value::as_str).map(str::to_owned),
        headers: headers.into_iter().flatten().filter_map(attribute).collect(),
    })
}

fn attribute(entry: &Value) -> Option<Attribute> {
    let [name, data_type, value] = entry.as_array()?.as_slice() else { return None };
    let (data_type, text) = (data_type.as_str()?, value.as_str()?);
    let value = match basic(data_type) {
        "Binary" => HeaderValue::Binary(Bytes::from(STANDARD.decode(text).ok()?)),
        "Number" => HeaderValue::Number(text.to_owned()),
        _ => HeaderValue::Text(text.to_owned()),
    };
    Some(Attribute { name: name.as_str()?.to_owned(), data_type: data_type.to_owned(), value })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attributes::is_allowed;

    fn sample() -> Packed {
        let metadata = names::RESERVED.map(|name| (name, format!("{name} \0\u{ffff}\"ä")));
        let values = [
            ("Number.int", HeaderValue::Number("12".into())),
            ("String", HeaderValue::from("\u{fffe}\u{1}")),
            ("Binary", HeaderValue::Binary(Bytes::from_static(b"\0\xff"))),
        ];
        let headers = values.map(|(data_type, value)| Attribute {
            name: "own".into(),
            data_type: data_type.into(),
            value,
        });
        Packed {
            metadata: metadata.into(),
            ordering_key: Some("key\0".into()),
            headers: headers.into(),
        }
    }

    #[test]
    fn c_11_what_is_packed_is_unpacked_and_has_allowed_characters_only() {
        let packed = sample();
        let text = packed.text();
        assert!(is_allowed(&text), "{text}");
        assert_eq!(unpack(&text), Some(packed));
    }

    /// C-7: a rejection reason identifies a copy.
    #[test]
    fn c_7_a_text_without_a_reason_is_no_metadata() {
        for foreign in ["", "7", "{}", "not json", r#"{"deliveryCount":"3"}"#] {
            assert_eq!(unpack(foreign), None, "{foreign}");
        }
        let least = unpack(r#"{"rejectionReason":"None","headers":[1,["a"]],"other":7}"#);
        assert!(least.is_some_and(|packed| packed.headers.is_empty()));
    }

    #[test]
    fn a_length_is_that_in_the_json_text() {
        let mut packed = sample();
        let whole = packed.text().len();
        let last = packed.headers.pop().expect("a header");
        assert_eq!(packed.text().len(), whole - entry_length(&last));
    }
}

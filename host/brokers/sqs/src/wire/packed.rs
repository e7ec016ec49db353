//! The attribute [`PACKED`](crate::PACKED). Its JSON contains a dead letter's metadata, and
//! everything that doesn't fit into SQS's ten attributes. A redriven message can have the attribute
//! too, but then it contains only the headers that the redrive has added.

use pumphouse_broker_common::packed::{parse_value, value_to_text};
use pumphouse_contract::RejectionMetadata;
use pumphouse_contract::copy::names;
use serde_json::{Map, Value, json};

use crate::wire::attributes::{Attribute, base_type};

/// An extra field next to the metadata: the ordering key, if the queue can't use it as its message
/// group.
const ORDERING_KEY: &str = "orderingKey";
/// An extra field next to the metadata: the packed attributes, each as name, data type and value.
const HEADERS: &str = "headers";

/// The attribute's content.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Packed {
    /// The rejection metadata, as names and values.
    pub(crate) metadata: Vec<(&'static str, String)>,
    pub(crate) ordering_key: Option<String>,
    pub(crate) headers: Vec<Attribute>,
}

impl Packed {
    pub(crate) fn new(rejection: &RejectionMetadata) -> Self {
        Self { metadata: rejection.pairs(), ordering_key: None, headers: Vec::new() }
    }

    /// The JSON text, with only characters that SQS accepts.
    pub(crate) fn to_json(&self) -> String {
        let mut fields: Map<String, Value> = self
            .metadata
            .iter()
            .map(|(name, value)| ((*name).to_owned(), Value::from(value.as_str())))
            .collect();
        if let Some(key) = &self.ordering_key {
            fields.insert(ORDERING_KEY.to_owned(), key.as_str().into());
        }
        if !self.headers.is_empty() {
            fields.insert(HEADERS.to_owned(), self.headers.iter().map(to_entry).collect());
        }
        escape_for_sqs(&Value::Object(fields).to_string())
    }
}

/// How many bytes an attribute adds to the JSON text, including a comma.
pub(crate) fn entry_length(attribute: &Attribute) -> usize {
    escape_for_sqs(&to_entry(attribute).to_string()).len() + 1
}

/// SQS rejects these two characters, and JSON doesn't escape them as it escapes control characters.
fn escape_for_sqs(json: &str) -> String {
    json.replace('\u{fffe}', "\\ufffe").replace('\u{ffff}', "\\uffff")
}

fn to_entry(attribute: &Attribute) -> Value {
    json!([attribute.name, attribute.data_type, value_to_text(&attribute.value)])
}

/// `None` if the text isn't the metadata of a dead letter or of a redrive.
pub(crate) fn unpack(text: &str) -> Option<Packed> {
    let Value::Object(fields) = serde_json::from_str(text).ok()? else { return None };
    let metadata: Vec<_> = names::RESERVED
        .into_iter()
        .filter_map(|name| Some((name, fields.get(name)?.as_str()?.to_owned())))
        .collect();
    let headers = fields.get(HEADERS).and_then(Value::as_array);
    let headers = Vec::from_iter(headers.into_iter().flatten().filter_map(parse_entry));
    if !metadata.iter().any(|(name, _)| *name == names::REJECTION_REASON) {
        let is_redrive = !headers.is_empty()
            && headers.iter().all(|header| names::REDRIVE.contains(&header.name.as_str()));
        return is_redrive.then(|| Packed { headers, ..Packed::default() });
    }
    Some(Packed {
        metadata,
        ordering_key: fields.get(ORDERING_KEY).and_then(Value::as_str).map(str::to_owned),
        headers,
    })
}

fn parse_entry(entry: &Value) -> Option<Attribute> {
    let [name, data_type, value] = entry.as_array()?.as_slice() else { return None };
    let (data_type, text) = (data_type.as_str()?, value.as_str()?);
    let value = parse_value(base_type(data_type), text)?;
    Some(Attribute { name: name.as_str()?.to_owned(), data_type: data_type.to_owned(), value })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use pumphouse_contract::HeaderValue;

    use super::*;
    use crate::wire::attributes::has_valid_chars;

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
    fn c_11_the_json_round_trips_and_has_only_valid_characters() {
        let packed = sample();
        let text = packed.to_json();
        assert!(has_valid_chars(&text), "{text}");
        assert_eq!(unpack(&text), Some(packed));
    }

    #[test]
    fn c_11_the_format_is_stable() {
        let text = r#"{"rejectionReason":"None","orderingKey":"k","headers":[["own","Binary.gif","AP8="]]}"#;
        let value = HeaderValue::Binary(Bytes::from_static(b"\0\xff"));
        let expected = Packed {
            metadata: vec![(names::REJECTION_REASON, "None".into())],
            ordering_key: Some("k".into()),
            headers: vec![Attribute { name: "own".into(), data_type: "Binary.gif".into(), value }],
        };
        assert_eq!(unpack(text), Some(expected));
    }

    /// Only a rejection reason marks the JSON as the metadata of a dead letter (C-7).
    #[test]
    fn c_7_json_without_a_reason_is_not_metadata() {
        for foreign in ["", "7", "{}", "not json", r#"{"deliveryCount":"3"}"#] {
            assert_eq!(unpack(foreign), None, "{foreign}");
        }
        let minimal = unpack(r#"{"rejectionReason":"None","headers":[1,["a"]],"other":7}"#);
        assert!(minimal.is_some_and(|packed| packed.headers.is_empty()));
    }

    #[test]
    fn entry_length_matches_the_json() {
        let mut packed = sample();
        let full_length = packed.to_json().len();
        let last = packed.headers.pop().expect("a header");
        assert_eq!(packed.to_json().len(), full_length - entry_length(&last));
    }
}

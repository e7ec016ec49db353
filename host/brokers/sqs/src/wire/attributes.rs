//! Message attributes: SQS's rules for them, and their conversion from and to headers.

use std::collections::BTreeMap;

use aws_sdk_sqs::error::BuildError;
use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::MessageAttributeValue;
use pumphouse_broker_common::packed::data_type;
use pumphouse_contract::{HeaderValue, Headers};

/// The header that keeps custom data types, such as `String.uuid`, as a JSON object of names and
/// types. It is never sent as an attribute.
pub(crate) const TYPES: &str = pumphouse_contract::lambda::TYPES_HEADER;
/// SQS's maximum number of attributes per message.
pub(crate) const MAX_ATTRIBUTES: usize = 10;

/// SQS's maximum length of an attribute's name and of its data type.
const MAX_NAME_LENGTH: usize = 256;

/// SQS's maximum number of digits in a number.
const MAX_DIGITS: usize = 38;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Attribute {
    pub(crate) name: String,
    /// `String`, `Number` or `Binary`, optionally with a dot and a custom label.
    pub(crate) data_type: String,
    pub(crate) value: HeaderValue,
}

impl Attribute {
    pub(crate) fn new(name: impl Into<String>, value: HeaderValue) -> Self {
        Self { name: name.into(), data_type: data_type(&value).to_owned(), value }
    }

    /// The bytes that the attribute adds to the message's size, as SQS counts them.
    pub(crate) fn size(&self) -> usize {
        self.name.len() + self.data_type.len() + self.value.len()
    }

    /// Why SQS would reject the attribute, if it would.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        if !is_valid_name(&self.name) {
            return Some("the name is not valid in SQS");
        }
        if self.value.is_empty() {
            return Some("the value is empty");
        }
        match &self.value {
            HeaderValue::Number(number) if !is_valid_number(number) => {
                Some("the value is not a valid number in SQS")
            }
            HeaderValue::Text(text) | HeaderValue::Number(text) if !has_valid_chars(text) => {
                Some("the value has characters that SQS does not allow")
            }
            _ => None,
        }
    }

    pub(crate) fn from_sdk(name: String, sdk: MessageAttributeValue) -> Self {
        let value = match base_type(&sdk.data_type) {
            "Binary" => HeaderValue::Binary(
                sdk.binary_value.map(Blob::into_inner).unwrap_or_default().into(),
            ),
            "Number" => HeaderValue::Number(sdk.string_value.unwrap_or_default()),
            _ => HeaderValue::Text(sdk.string_value.unwrap_or_default()),
        };
        Self { name, data_type: sdk.data_type, value }
    }

    pub(crate) fn into_sdk(self) -> Result<(String, MessageAttributeValue), BuildError> {
        let value = MessageAttributeValue::builder().data_type(self.data_type);
        let value = match self.value {
            HeaderValue::Text(text) | HeaderValue::Number(text) => value.string_value(text),
            HeaderValue::Binary(bytes) => value.binary_value(Blob::new(bytes)),
        };
        Ok((self.name, value.build()?))
    }
}

/// Converts attributes to headers, and stores their custom data types in [`TYPES`].
pub(crate) fn to_headers(attributes: Vec<Attribute>) -> Headers {
    let custom_types: BTreeMap<_, _> = attributes
        .iter()
        .filter(|attribute| attribute.data_type != data_type(&attribute.value))
        .map(|attribute| (attribute.name.clone(), attribute.data_type.clone()))
        .collect();
    let mut headers: Headers =
        attributes.into_iter().map(|attribute| (attribute.name, attribute.value)).collect();
    if !custom_types.is_empty() {
        headers.set(TYPES, serde_json::json!(custom_types).to_string());
    }
    headers
}

/// Converts headers to attributes with their original data types. Keeps duplicate names.
pub(crate) fn from_headers(headers: &Headers) -> Vec<Attribute> {
    let custom_types: Option<BTreeMap<String, String>> =
        headers.text(TYPES).and_then(|text| serde_json::from_str(text).ok());
    headers
        .iter()
        .filter(|(name, _)| custom_types.is_none() || *name != TYPES)
        .map(|(name, value)| {
            let mut attribute = Attribute::new(name, value.clone());
            let custom_type = custom_types.as_ref().and_then(|custom_types| custom_types.get(name));
            if let Some(custom_type) =
                custom_type.filter(|custom_type| is_valid_type(custom_type, value))
            {
                attribute.data_type.clone_from(custom_type);
            }
            attribute
        })
        .collect()
}

/// The data type without its custom label.
pub(crate) fn base_type(data_type: &str) -> &str {
    data_type.split('.').next().unwrap_or(data_type)
}

/// Whether SQS accepts a custom data type for the value.
fn is_valid_type(custom_type: &str, value: &HeaderValue) -> bool {
    base_type(custom_type) == data_type(value)
        && custom_type.len() <= MAX_NAME_LENGTH
        && has_valid_chars(custom_type)
}

/// Whether SQS accepts every character.
pub(crate) fn has_valid_chars(text: &str) -> bool {
    // Without an early exit, the compiler checks many bytes at a time.
    let is_control = |byte: u8| byte < b' ' && !matches!(byte, b'\t' | b'\n' | b'\r');
    !text.bytes().fold(false, |found, byte| found | is_control(byte))
        && !text.contains("\u{fffe}")
        && !text.contains("\u{ffff}")
}

fn is_valid_name(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    let lower = name.to_ascii_lowercase();
    (1..=MAX_NAME_LENGTH).contains(&name.len())
        && name.bytes().all(allowed)
        && !name.starts_with('.')
        && !name.ends_with('.')
        && !name.contains("..")
        && !lower.starts_with("aws.")
        && !lower.starts_with("amazon.")
}

fn is_valid_number(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    let all_digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    all_digits(whole) && all_digits(fraction) && digits.len() <= MAX_DIGITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_names_and_values_are_detected() {
        let text = |name: &str, value: &str| Attribute::new(name, HeaderValue::from(value));
        for good in ["a", "a.b-c_D", "9"] {
            assert_eq!(text(good, "x").problem(), None, "{good}");
        }
        for bad in ["", ".a", "a.", "a..b", "a b", "ä", "AWS.x", "amazon.x"] {
            assert!(text(bad, "x").problem().is_some(), "{bad}");
        }
        for bad in ["", "\0", "\u{b}", "\u{fffe}", "\u{ffff}"] {
            assert!(text("a", bad).problem().is_some(), "{bad:?}");
        }
        assert_eq!(text("a", "\t\r\n ä\u{7f}\u{10ffff}").problem(), None);
    }

    #[test]
    fn invalid_numbers_are_detected() {
        let number = |text: &str| Attribute::new("n", HeaderValue::Number(text.to_owned()));
        for good in ["0", "-1", "12.50", "00012345678901234567890123456789012345"] {
            assert_eq!(number(good).problem(), None, "{good}");
        }
        for bad in ["", "-", "1.", ".5", "NaN", "1e5", "1 ", &"9".repeat(39)] {
            assert!(number(bad).problem().is_some(), "{bad}");
        }
    }

    #[test]
    fn a_custom_data_type_is_stored_in_the_types_header() {
        let sdk = |data_type: &str| {
            let value = MessageAttributeValue::builder().data_type(data_type).string_value("7");
            let attribute = Attribute::from_sdk("n".into(), value.build().expect("a data type"));
            let headers = to_headers(vec![attribute]);
            (headers.get("n").cloned().expect("a header"), headers.text(TYPES).map(str::to_owned))
        };
        assert_eq!(sdk("String"), (HeaderValue::from("7"), None));
        assert_eq!(sdk("Number"), (HeaderValue::Number("7".into()), None));
        let (value, custom_type) = sdk("Number.int");
        assert_eq!(
            (value, custom_type.as_deref()),
            (HeaderValue::Number("7".into()), Some(r#"{"n":"Number.int"}"#))
        );
    }

    #[test]
    fn custom_types_are_restored_if_they_match_the_value() {
        let mut headers: Headers = [
            ("id", HeaderValue::from("x")),
            ("n", HeaderValue::Number("1".into())),
            ("plain", HeaderValue::from("y")),
        ]
        .into_iter()
        .collect();
        headers.set(TYPES, r#"{"id":"String.uuid","n":"String.odd"}"#);
        let types: Vec<_> = from_headers(&headers)
            .into_iter()
            .map(|attribute| (attribute.name, attribute.data_type))
            .collect();
        let expected = [("id", "String.uuid"), ("n", "Number"), ("plain", "String")];
        assert_eq!(types, expected.map(|(n, t)| (n.to_owned(), t.to_owned())));
    }

    #[test]
    fn an_invalid_types_header_is_an_ordinary_header() {
        let headers: Headers = [(TYPES, "not json")].into_iter().collect();
        assert_eq!(from_headers(&headers), [Attribute::new(TYPES, HeaderValue::from("not json"))]);
    }
}

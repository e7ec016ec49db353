//! Converts a message's body to the JSON in the column `message`, and back. A body that is JSON is
//! stored as such. Any other body becomes a JSON string, and a header names its encoding: `text` or
//! `base64`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_broker_common::attributes::ENCODING;
use pumphouse_contract::{TextError, text_error};
use serde_json::value::RawValue;
use serde_json::{Deserializer, Value};

const TEXT: &str = "text";
const BASE64: &str = "base64";

/// The deepest nesting and the longest number in a body that is stored as JSON. Both are far below
/// the limits of `jsonb`.
const MAX_DEPTH: usize = 100;
const MAX_DIGITS: usize = 1_000;

/// Returns the JSON, and its encoding if it has one.
pub(super) fn encode(body: &[u8]) -> (String, Option<&'static str>) {
    // Use base64 for text with control characters. `jsonb` refuses NUL, and each other control
    // character would take six bytes as an escape.
    let is_unusual = |c: char| c.is_ascii_control() && !c.is_ascii_whitespace();
    match str::from_utf8(body) {
        Ok(text) if is_safe_json(text) => (text.to_owned(), None),
        Ok(text) if !text.contains(is_unusual) => (Value::from(text).to_string(), Some(TEXT)),
        _ => (Value::from(STANDARD.encode(body)).to_string(), Some(BASE64)),
    }
}

pub(super) fn decode(json: &str, encoding: Option<&str>) -> Result<Vec<u8>, TextError> {
    let Some(encoding) = encoding else { return Ok(json.into()) };
    let text = serde_json::from_str::<String>(json)
        .map_err(|_| text_error!("the message has the header {ENCODING}, but isn't a string"))?;

    match encoding {
        TEXT => Ok(text.into()),
        BASE64 => STANDARD.decode(text).map_err(|error| text_error!("invalid base64: {error}")),
        _ => Err(text_error!("unknown {ENCODING}; expected {TEXT:?} or {BASE64:?}")),
    }
}

/// Whether the text is JSON that `jsonb` accepts, and that stays about the same size when the
/// server converts it back to text. The server writes out numbers without exponents, so a handler
/// could fill the server's memory with `[1e99999, …]`.
pub(super) fn is_safe_json(text: &str) -> bool {
    if serde_json::from_str::<&RawValue>(text).is_err() {
        return false;
    }

    let (mut rest, mut depth, mut added_digits) = (text, 0, 0);
    while let Some(first) = rest.bytes().next() {
        let mut length = 1;
        match first {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            b'"' => {
                let mut strings = Deserializer::from_str(rest).into_iter::<String>();
                // `jsonb` refuses a string with NUL or with half of a surrogate pair. The latter
                // makes the parser fail here.
                if !matches!(strings.next(), Some(Ok(string)) if !string.contains('\0')) {
                    return false;
                }
                length = strings.byte_offset();
            }
            b'0'..=b'9' => {
                let number = rest.split([',', ']', '}']).next().unwrap_or(rest).trim_end();
                let Some(exponent) = exponent_if_small(number) else { return false };
                added_digits += exponent;
                length = number.len();
            }
            _ => {}
        }

        if depth > MAX_DEPTH || added_digits > text.len() + MAX_DIGITS {
            return false;
        }
        rest = rest.get(length..).unwrap_or_default();
    }
    true
}

/// Returns the exponent without its sign. `None` if the number has too many digits.
fn exponent_if_small(number: &str) -> Option<usize> {
    let (digits, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let exponent = exponent.trim_start_matches('-').parse().ok()?;
    (digits.len().max(exponent) <= MAX_DIGITS).then_some(exponent)
}

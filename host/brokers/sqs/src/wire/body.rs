//! Encodes message bodies, because SQS accepts only text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use pumphouse_broker_common::attributes::EMPTY;
use pumphouse_contract::{TextError, text_error};

use crate::wire::attributes::has_valid_chars;

const BASE64: &str = "base64";
/// SQS rejects empty bodies, so this is sent instead.
const EMPTY_PLACEHOLDER: &str = "(empty)";

/// Returns the text to send, and its encoding (`None` if it is sent unchanged).
pub(crate) fn encode(body: &Bytes) -> (String, Option<&'static str>) {
    if body.is_empty() {
        return (EMPTY_PLACEHOLDER.to_owned(), Some(EMPTY));
    }
    match std::str::from_utf8(body) {
        Ok(text) if has_valid_chars(text) => (text.to_owned(), None),
        _ => (STANDARD.encode(body), Some(BASE64)),
    }
}

/// Reverses [`encode`].
pub(crate) fn decode(body: &[u8], encoding: &str) -> Result<Bytes, TextError> {
    match encoding {
        EMPTY => Ok(Bytes::new()),
        BASE64 => STANDARD
            .decode(body)
            .map(Bytes::from)
            .map_err(|error| text_error!("the body is not valid base64: {error}")),
        other => Err(text_error!("unknown body encoding {other:?}")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn every_body_comes_back_byte_for_byte(body: Vec<u8>) {
            let body = Bytes::from(body);
            let (text, encoding) = encode(&body);
            prop_assert!(has_valid_chars(&text) && !text.is_empty());
            let decoded = match encoding {
                Some(encoding) => decode(text.as_bytes(), encoding),
                None => Ok(Bytes::from(text)),
            };
            prop_assert_eq!(decoded, Ok(body));
        }
    }

    #[test]
    fn valid_text_is_not_encoded() {
        let body = Bytes::from_static("{\"a\": \"ä\"}\n".as_bytes());
        assert_eq!(encode(&body), ("{\"a\": \"ä\"}\n".to_owned(), None));
    }

    #[test]
    fn an_invalid_encoding_is_an_error() {
        assert!(decode(b"%%%", "base64").is_err_and(|error| error.to_string().contains("base64")));
        assert!(decode(b"%%%", "rot13").is_err());
    }
}

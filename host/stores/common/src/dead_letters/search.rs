//! Says whether a dead letter has the words that a user searches for.

use std::str::FromStr;

use pumphouse_contract::host_headers::is_reserved;
use pumphouse_contract::{Message, TextError, text_error};
use serde::{Deserialize, Serialize};

const MAX_CHARS: usize = 256;
/// A shorter word, such as an order number, would be the start of some ids by accident.
const MIN_ID_PREFIX: usize = 8;

/// Words that a dead letter must all have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Search {
    text: String,
    folded_words: Vec<String>,
}

impl Search {
    /// Whether each word is one of the `ids`, or a part of the `texts`, the body or the sender's
    /// headers.
    pub(super) fn finds(&self, ids: [&str; 2], texts: &[&str], message: Option<&Message>) -> bool {
        let (ids, text) = (ids.map(fold_case), searched_text(texts, message));
        let is_found =
            |word: &String| has_word(&text, word) || ids.iter().any(|id| is_id(id, word));
        self.folded_words.iter().all(is_found)
    }
}

impl FromStr for Search {
    type Err = TextError;

    fn from_str(text: &str) -> Result<Self, TextError> {
        if text.chars().count() > MAX_CHARS {
            return Err(text_error!("a search can have at most {MAX_CHARS} characters"));
        }
        let folded_words = Vec::from_iter(text.split_whitespace().map(fold_case));
        if folded_words.is_empty() {
            return Err(text_error!("a search needs a word"));
        }
        Ok(Self { text: text.to_owned(), folded_words })
    }
}

impl TryFrom<String> for Search {
    type Error = TextError;

    fn try_from(text: String) -> Result<Self, TextError> {
        text.parse()
    }
}

impl From<Search> for String {
    fn from(search: Search) -> Self {
        search.text
    }
}

/// Upper case has one form for `σ` and `ς`, and for `ß` and `ss`. Turkish has a capital `İ`.
fn fold_case(text: &str) -> String {
    text.to_uppercase().replace('İ', "I")
}

/// Has a line for each field, after `fold_case`.
fn searched_text(texts: &[&str], message: Option<&Message>) -> String {
    let mut text = String::new();
    let mut add = |bytes: &[u8]| {
        let field = String::from_utf8_lossy(bytes);
        text.extend([&*fold_case(&field), "\n"]);
        if field.contains('\\') {
            text.extend([&*fold_case(&unescape_json(&field)), "\n"]);
        }
    };

    texts.iter().for_each(|field| add(field.as_bytes()));
    if let Some(Message { headers, body, .. }) = message {
        for (name, value) in headers.iter().filter(|(name, _)| !is_reserved(name)) {
            add(name.as_bytes());
            add(value.as_bytes());
        }
        add(body);
    }
    text
}

/// Python writes `Müller` as `M\u00fcller`, and PHP a slash as `\/`. Parsing the JSON instead would
/// take many times its size in memory, and miss the bodies that are dead letters for being invalid.
fn unescape_json(text: &str) -> String {
    let (mut units, mut rest) = (Vec::new(), text);
    while let Some((before, escape)) = rest.split_once('\\') {
        let (unit, length) = match escape.bytes().next() {
            Some(byte @ (b'"' | b'/' | b'\\')) => (Some(byte.into()), 1),
            Some(b'n' | b'r' | b't') => (Some(b' '.into()), 1),
            Some(b'u') => (escape.get(1..5).and_then(|hex| u16::from_str_radix(hex, 16).ok()), 5),
            _ => (None, 0),
        };
        units.extend(before.encode_utf16().chain(unit));
        rest = escape.get(length..).unwrap_or(escape);
    }
    units.extend(rest.encode_utf16());
    String::from_utf16_lossy(&units)
}

/// A word may be a part of a longer one, but a number may not: `order-7` isn't in `order-70`.
fn has_word(text: &str, word: &str) -> bool {
    let is_digit = |it: char| it.is_ascii_digit();
    text.match_indices(word).any(|(start, _)| {
        let before = text.get(..start).unwrap_or_default();
        let after = text.get(start + word.len()..).unwrap_or_default();
        let ends_a_number = word.ends_with(is_digit) && after.starts_with(is_digit);
        let starts_in_a_number =
            || word.starts_with(is_digit) && before.trim_end_matches('0').ends_with(is_digit);
        !ends_a_number && !starts_in_a_number()
    })
}

fn is_id(id: &str, word: &str) -> bool {
    id == word || (word.len() >= MIN_ID_PREFIX && !word.contains('-') && id.starts_with(word))
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::Headers;

    use super::*;

    #[test]
    fn a_search_finds_words_in_any_case_and_only_whole_numbers() {
        let body =
            r#"{"order":"A-1042","to":"M\u00dcller, Straße 007","url":"a\/b\\\"ΟΔΟΣΤ İzmir"}"#;
        let headers = [("Customer", "ACME"), ("rejectionReason", "DeliveryError")];
        let headers = Headers::from_iter(headers);
        let message = Message { headers, body: body.into(), ..Message::default() };
        let finds = |text: &str| {
            let search: Search = text.parse().unwrap();
            search.finds(["7d590a07b4487ec0", "m-5"], &["TimeoutError"], Some(&message))
        };

        for text in
            ["a-1042", "1042 acme", "müller", "STRAßE 7", "a/b", "timeout", "M-5", "7D590A07"]
        {
            assert!(finds(text), "{text}");
        }
        assert!(finds(r#"b\"οδος strasse izmir"#));
        for text in ["a-104", "42", "1042 other", "deliveryerror", "m-", "%", ".*"] {
            assert!(!finds(text), "{text}");
        }
    }

    #[test]
    fn a_blank_or_huge_search_is_refused() {
        for text in [String::new(), " \t".into(), "a".repeat(MAX_CHARS + 1)] {
            assert!(text.parse::<Search>().is_err(), "{text}");
        }
    }
}

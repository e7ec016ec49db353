//! Stores headers as bytes. Each header has a kind, a name and a value. Lengths are 32-bit
//! little-endian numbers.

use bytes::Bytes;
use pumphouse_contract::{HeaderValue, Headers};

const TEXT: u8 = 0;
const NUMBER: u8 = 1;
const BINARY: u8 = 2;

pub(super) fn encode(headers: &Headers) -> Vec<u8> {
    // Each header has 9 more bytes: one for its kind, and four for each of its two lengths.
    let mut out = Vec::with_capacity(headers.iter().map(|(n, v)| n.len() + v.len() + 9).sum());
    for (name, value) in headers.iter() {
        let (kind, bytes) = match value {
            HeaderValue::Text(text) => (TEXT, text.as_bytes()),
            HeaderValue::Number(digits) => (NUMBER, digits.as_bytes()),
            HeaderValue::Binary(bytes) => (BINARY, bytes.as_ref()),
        };
        out.push(kind);
        write_field(&mut out, name.as_bytes());
        write_field(&mut out, bytes);
    }

    out
}

fn write_field(out: &mut Vec<u8>, bytes: &[u8]) {
    // The message size limit is far below 32 bits.
    let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(bytes);
}

/// Returns `None` if the bytes aren't valid headers.
pub(super) fn decode(mut bytes: &[u8]) -> Option<Headers> {
    let mut pairs = Vec::new();
    while let Some((kind, rest)) = bytes.split_first() {
        bytes = rest;
        let name = parse_text(read_field(&mut bytes)?)?;
        let value = read_field(&mut bytes)?;

        pairs.push((
            name,
            match *kind {
                TEXT => HeaderValue::Text(parse_text(value)?),
                NUMBER => HeaderValue::Number(parse_text(value)?),
                BINARY => HeaderValue::Binary(Bytes::copy_from_slice(value)),
                _ => return None,
            },
        ));
    }

    Some(pairs.into_iter().collect())
}

fn read_field<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (length, rest) = bytes.split_first_chunk::<4>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    let (field, rest) = rest.split_at_checked(length)?;
    *bytes = rest;
    Some(field)
}

fn parse_text(bytes: &[u8]) -> Option<String> {
    std::str::from_utf8(bytes).ok().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn value() -> impl Strategy<Value = HeaderValue> {
        prop_oneof![
            any::<String>().prop_map(HeaderValue::Text),
            "-?[0-9]{1,20}".prop_map(HeaderValue::Number),
            any::<Vec<u8>>().prop_map(|bytes| HeaderValue::Binary(bytes.into())),
        ]
    }

    #[test]
    fn the_format_stays_the_same() {
        let stored =
            b"\0\x01\0\0\0t\x01\0\0\0a\x01\x01\0\0\0n\x01\0\0\0\x37\x02\x01\0\0\0b\x01\0\0\0\xff";
        let headers = Headers::from_iter([
            ("t", HeaderValue::Text("a".into())),
            ("n", HeaderValue::Number("7".into())),
            ("b", HeaderValue::Binary(Bytes::from_static(b"\xff"))),
        ]);

        assert_eq!(encode(&headers), stored);
        assert_eq!(decode(stored), Some(headers));
    }

    proptest! {
        #[test]
        fn headers_survive_a_round_trip(pairs in prop::collection::vec((any::<String>(), value()), 0..8)) {
            let headers: Headers = pairs.into_iter().collect();
            prop_assert_eq!(decode(&encode(&headers)), Some(headers));
        }

        #[test]
        fn random_bytes_decode_exactly_or_not_at_all(bytes in any::<Vec<u8>>()) {
            if let Some(headers) = decode(&bytes) {
                prop_assert_eq!(encode(&headers), bytes);
            }
        }
    }
}

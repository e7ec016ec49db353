//! Encodes and decodes text for handlers in interpreted languages.
//!
//! `encode` and `decode` are for UTF-8. They have little to do, because the component model
//! converts a string to and from UTF-8 when it passes it.

use encoding_rs::{DecoderResult, Encoding, ISO_2022_JP};

use super::{MAX_INPUT_BYTES, check_sizes, wit};
use crate::guest::Guest;

impl wit::text::Host for Guest {
    fn encode(&mut self, text: String) -> wasmtime::Result<Vec<u8>> {
        check_sizes(&[text.as_bytes()], MAX_INPUT_BYTES)?;
        Ok(text.into_bytes())
    }

    fn decode(&mut self, bytes: Vec<u8>, strict: bool) -> wasmtime::Result<Option<String>> {
        check_sizes(&[&bytes], MAX_INPUT_BYTES)?;
        Ok(match String::from_utf8(bytes) {
            Ok(text) => Some(text),
            Err(_) if strict => None,
            Err(error) => Some(String::from_utf8_lossy(error.as_bytes()).into_owned()),
        })
    }

    fn find_encoding(&mut self, label: String) -> wasmtime::Result<Option<String>> {
        check_sizes(&[label.as_bytes()], MAX_INPUT_BYTES)?;
        Ok(find_encoding(&label).map(|encoding| encoding.name().to_ascii_lowercase()))
    }

    fn decode_part(
        &mut self,
        encoding: String,
        bytes: Vec<u8>,
        strict: bool,
        is_last: bool,
    ) -> wasmtime::Result<Option<(String, u8)>> {
        check_sizes(&[encoding.as_bytes(), &bytes], MAX_INPUT_BYTES)?;
        Ok(find_encoding(&encoding).and_then(|it| decode_part(it, &bytes, strict, is_last)))
    }
}

/// Finds an encoding by one of its names. Leaves out ISO-2022-JP, whose decoder has a state that
/// `decode_part` can't carry from one part to the next.
fn find_encoding(label: &str) -> Option<&'static Encoding> {
    Encoding::for_label_no_replacement(label.as_bytes()).filter(|it| *it != ISO_2022_JP)
}

/// Decodes one part of a text. Unless it is the last, the part may end within a character.
///
/// Returns the text, and the number of bytes of that unfinished character, which the caller must
/// put before the next part. Returns `None` if the bytes are invalid and `is_strict` is set.
fn decode_part(
    encoding: &'static Encoding,
    bytes: &[u8],
    is_strict: bool,
    is_last: bool,
) -> Option<(String, u8)> {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let mut text = String::with_capacity(decoder.max_utf8_buffer_length(bytes.len())?);
    let (_, _, has_errors) = decoder.decode_to_string(bytes, &mut text, is_last);
    if is_strict && has_errors {
        return None;
    }
    if is_last {
        return Some((text, 0));
    }

    // Count the bytes of an unfinished character by ending the input. The decoder then reports the
    // bytes that it still holds as malformed.
    text.reserve(decoder.max_utf8_buffer_length(0)?);
    match decoder.decode_to_string_without_replacement(&[], &mut text, true) {
        (DecoderResult::Malformed(length, after), _) => Some((text, length + after)),
        _ => Some((text, 0)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_may_end_within_any_character() {
        let text = "a日本😀b";
        let utf_16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
        let gb_18030 = encoding_rs::GB18030.encode(text).0.into_owned();

        for (label, bytes) in [("utf-16le", utf_16), ("gb18030", gb_18030)] {
            let encoding = find_encoding(label).unwrap();
            for end in 0..bytes.len() {
                let (first, held) = decode_part(encoding, &bytes[..end], true, false).unwrap();
                let rest = &bytes[end - usize::from(held)..];
                let (second, _) = decode_part(encoding, rest, true, true).unwrap();
                assert_eq!(first + &second, text, "{label}, split at {end}");
            }
        }
    }
}

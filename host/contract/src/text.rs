//! Decodes the text that users save or pipe: configurations, secrets, certificates, messages and
//! the files of projects. Also shortens text.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Decoder, DecoderResult, UTF_8};

/// Marks the end of a shortened text.
const ELLIPSIS: &str = "…";

/// Reads a whole file with [`decode`].
///
/// # Errors
/// The file can't be read, or isn't text.
pub fn read_file(path: impl AsRef<Path>) -> io::Result<String> {
    read(BufReader::new(File::open(path)?))
}

/// Reads all of the input with [`decode`].
///
/// # Errors
/// The input can't be read, or isn't text.
pub fn read(input: impl BufRead) -> io::Result<String> {
    io::read_to_string(decode(input))
}

/// Returns the input as UTF-8 without a byte order mark. The input is UTF-8, or UTF-16 with such a
/// mark, as Notepad and PowerShell write it.
///
/// At an invalid byte, the reader first returns the text before it, and then an error that names
/// the line. The error quotes nothing, because the text may be a secret.
pub fn decode(input: impl BufRead) -> impl BufRead {
    let decoder = UTF_8.new_decoder();
    BufReader::new(Decoded { input, decoder, unread: VecDeque::new(), line: 1, state: State::Open })
}

/// Removes the byte order mark with which some senders, such as .NET, begin a body of JSON. The
/// SDKs do the same.
#[must_use]
pub fn without_byte_order_mark(body: &[u8]) -> &[u8] {
    body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body)
}

struct Decoded<R> {
    input: R,
    decoder: Decoder,
    unread: VecDeque<u8>,
    /// The line in which `unread` ends.
    line: usize,
    state: State,
}

enum State {
    Open,
    Ended,
    Invalid,
}

impl<R: BufRead> Decoded<R> {
    fn decode_more(&mut self) -> io::Result<()> {
        let bytes = self.input.fill_buf()?;
        let is_last = bytes.is_empty();
        let mut text = String::with_capacity(8 * 1024);
        let (result, used) =
            self.decoder.decode_to_string_without_replacement(bytes, &mut text, is_last);
        self.input.consume(used);

        self.line += text.matches('\n').count();
        self.unread = text.into_bytes().into();
        self.state = match result {
            DecoderResult::Malformed(..) => State::Invalid,
            DecoderResult::InputEmpty if is_last => State::Ended,
            DecoderResult::InputEmpty | DecoderResult::OutputFull => State::Open,
        };
        Ok(())
    }
}

impl<R: BufRead> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            match self.state {
                State::Open => self.decode_more()?,
                State::Ended => break,
                State::Invalid => {
                    let (line, encoding) = (self.line, self.decoder.encoding().name());
                    let problem = format!("line {line} isn't {encoding}; save the text as UTF-8");
                    return Err(io::Error::new(ErrorKind::InvalidData, problem));
                }
            }
        }
        self.unread.read(buffer)
    }
}

/// Shortens a text to at most `max` bytes. A shortened text ends with `…`.
#[must_use]
pub fn shorten(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let Some(room) = max.checked_sub(ELLIPSIS.len()) else {
        return String::new();
    };

    let end = text.floor_char_boundary(room);
    let mut short = text.get(..end).unwrap_or_default().to_owned();
    short.push_str(ELLIPSIS);
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_that_windows_saves_gives_the_same_text() {
        // In UTF-16, `Ċ` contains the byte of a line break.
        let text = "größer\r\nĊ 🦀\u{feff}\n".repeat(1_000);
        let marked = format!("\u{feff}{text}");
        let utf_16 = |to_bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(to_bytes);

        for bytes in [
            text.clone().into_bytes(),
            marked.clone().into_bytes(),
            utf_16(u16::to_le_bytes).collect(),
            utf_16(u16::to_be_bytes).collect(),
        ] {
            assert_eq!(read(&*bytes).unwrap(), text);
            assert_eq!(read(BufReader::with_capacity(1, &*bytes)).unwrap(), text);
        }
    }

    #[test]
    fn an_invalid_byte_is_an_error_after_the_lines_before_it() {
        for (bytes, encoding) in [
            (&b"a\ngr\xf6\xdfer\n"[..], "UTF-8"),
            (b"a\n\xc3", "UTF-8"),
            (b"\xff\xfea\0\n\0b", "UTF-16LE"),
        ] {
            let mut lines = decode(bytes).lines();
            assert_eq!(lines.next().unwrap().unwrap(), "a");
            let error = lines.next().unwrap().unwrap_err().to_string();
            assert_eq!(error, format!("line 2 isn't {encoding}; save the text as UTF-8"));
        }
    }

    #[test]
    fn a_text_is_shortened_between_characters() {
        assert_eq!(shorten("abc", 3), "abc");
        assert_eq!(shorten("abcdef", 5), "ab…");
        assert_eq!(shorten("ääää", 6), "ä…");
        assert_eq!(shorten("abcdef", 2), "");
    }
}

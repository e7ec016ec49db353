//! The format in which a mark in the handler's database stores the outgoing messages of its call.
//! After a crash, the next delivery publishes the messages from there. The host's store keeps
//! unsent messages in this format too.
//!
//! An empty list is stored as zero bytes. Otherwise, the first byte is the version, and the
//! messages follow:
//!
//! ```text
//! message = destination, content type, ordering key, delay in ms, body, header count, headers
//! header  = name, kind (one byte), value
//! ```
//!
//! Numbers are big-endian `u64`. Strings and byte arrays are length-prefixed. An empty string or a
//! delay of 0 means `None`.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use pumphouse_contract::{HeaderValue, Outgoing, TextError, text_error};

use super::message::{AddressedMessage, MAX_BYTES};

const VERSION: u8 = 1;

const TEXT: u8 = 0;
const NUMBER: u8 = 1;
const BINARY: u8 = 2;

/// A mark that is larger than this counts as damaged. A full outbox needs less.
const MAX_STORED_BYTES: usize = MAX_BYTES + (1 << 20);

fn damaged() -> TextError {
    text_error!("the messages in its mark are damaged")
}

pub(crate) fn encode<'a>(messages: impl IntoIterator<Item = &'a AddressedMessage>) -> Bytes {
    let mut messages = messages.into_iter().peekable();
    if messages.peek().is_none() {
        return Bytes::new();
    }

    let mut stored = vec![VERSION];
    for AddressedMessage { destination, message } in messages {
        put_bytes(&mut stored, destination.as_bytes());
        put_message(&mut stored, message);
    }
    stored.into()
}

pub(crate) fn is_readable(stored: Bytes) -> bool {
    decode(stored, |_, _| Ok(())).is_ok()
}

/// Decodes the messages of a mark, and passes each to `add`, with the name of its destination.
pub(super) fn decode(
    mut stored: Bytes,
    mut add: impl FnMut(&str, Outgoing) -> Result<(), TextError>,
) -> Result<(), TextError> {
    let Ok(version) = stored.try_get_u8() else { return Ok(()) };
    if version != VERSION {
        return Err(text_error!("the messages in its mark have the unknown format {version}"));
    }
    if stored.len() > MAX_STORED_BYTES {
        return Err(damaged());
    }

    while !stored.is_empty() {
        let destination = take_text(&mut stored).ok_or_else(damaged)?;
        add(&destination, take_message(&mut stored).ok_or_else(damaged)?)?;
    }
    Ok(())
}

fn put_message(stored: &mut Vec<u8>, message: &Outgoing) {
    put_bytes(stored, message.content_type.as_deref().unwrap_or_default().as_bytes());
    put_bytes(stored, message.ordering_key.as_deref().unwrap_or_default().as_bytes());
    stored.put_u64(message.delay.unwrap_or_default().as_millis().try_into().unwrap_or(u64::MAX));
    put_bytes(stored, &message.body);

    stored.put_u64(message.headers.len() as u64);
    for (name, value) in message.headers.iter() {
        let (kind, value) = match value {
            HeaderValue::Text(text) => (TEXT, text.as_bytes()),
            HeaderValue::Number(text) => (NUMBER, text.as_bytes()),
            HeaderValue::Binary(bytes) => (BINARY, &**bytes),
        };
        put_bytes(stored, name.as_bytes());
        stored.put_u8(kind);
        put_bytes(stored, value);
    }
}

fn take_message(stored: &mut Bytes) -> Option<Outgoing> {
    let non_empty = |text: String| if text.is_empty() { None } else { Some(text) };
    let content_type = non_empty(take_text(stored)?);
    let ordering_key = non_empty(take_text(stored)?);
    let delay = match stored.try_get_u64().ok()? {
        0 => None,
        millis => Some(Duration::from_millis(millis)),
    };
    let body = take_bytes(stored)?;

    let count = stored.try_get_u64().ok()?;
    let headers = (0..count).map(|_| take_header(stored)).collect::<Option<_>>()?;
    Some(Outgoing { headers, content_type, ordering_key, delay, body, ..Outgoing::default() })
}

fn take_header(stored: &mut Bytes) -> Option<(String, HeaderValue)> {
    let name = take_text(stored)?;
    let value = match stored.try_get_u8().ok()? {
        TEXT => HeaderValue::Text(take_text(stored)?),
        NUMBER => HeaderValue::Number(take_text(stored)?),
        BINARY => HeaderValue::Binary(take_bytes(stored)?),
        _ => return None,
    };
    Some((name, value))
}

fn put_bytes(stored: &mut Vec<u8>, bytes: &[u8]) {
    stored.put_u64(bytes.len() as u64);
    stored.put_slice(bytes);
}

/// Reads a length-prefixed byte array. Copies it, because a slice would keep the whole mark in
/// memory for as long as this one message exists.
fn take_bytes(stored: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(stored.try_get_u64().ok()?).ok()?;
    (length <= stored.len()).then(|| Bytes::copy_from_slice(&stored.split_to(length)))
}

fn take_text(stored: &mut Bytes) -> Option<String> {
    String::from_utf8(take_bytes(stored)?.into()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &[u8] = b"\x01\
        \0\0\0\0\0\0\0\x06events\
        \0\0\0\0\0\0\0\x0atext/plain\
        \0\0\0\0\0\0\0\x03key\
        \0\0\0\0\0\0\0\x09\
        \0\0\0\0\0\0\0\x04body\
        \0\0\0\0\0\0\0\x03\
        \0\0\0\0\0\0\0\x01t\x00\0\0\0\0\0\0\0\x01a\
        \0\0\0\0\0\0\0\x01n\x01\0\0\0\0\0\0\0\x017\
        \0\0\0\0\0\0\0\x01b\x02\0\0\0\0\0\0\0\x01\xff";

    /// Hosts of different versions read each other's marks.
    #[test]
    fn the_format_stays_the_same() {
        let headers = [
            ("t", HeaderValue::Text("a".into())),
            ("n", HeaderValue::Number("7".into())),
            ("b", HeaderValue::Binary(Bytes::from_static(b"\xff"))),
        ];
        let message = Outgoing {
            headers: headers.into_iter().collect(),
            content_type: Some("text/plain".into()),
            ordering_key: Some("key".into()),
            delay: Some(Duration::from_millis(9)),
            body: "body".into(),
            ..Outgoing::default()
        };

        let mut read = Vec::new();
        decode(Bytes::from_static(SAMPLE), |destination, message| {
            read.push(AddressedMessage { destination: destination.into(), message });
            Ok(())
        })
        .unwrap();
        assert_eq!(read, [AddressedMessage { destination: "events".into(), message }]);
        assert_eq!(encode(&read), SAMPLE);
    }
}

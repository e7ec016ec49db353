//! Reads and writes frames. A frame has a size and a *performative*, which is AMQP's word for a
//! command. A transfer frame also carries a message, or a part of one.

use bytes::{Buf, Bytes, BytesMut};
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::text::shorten;

use super::encode::fill_in;
use super::{Error, Field, INTERNAL_ERROR, Value};

// The descriptors of the performatives.
pub(super) const OPEN: u64 = 0x10;
pub(super) const BEGIN: u64 = 0x11;
pub(super) const ATTACH: u64 = 0x12;
pub(super) const FLOW: u64 = 0x13;
pub(super) const TRANSFER: u64 = 0x14;
pub(super) const DISPOSITION: u64 = 0x15;
pub(super) const DETACH: u64 = 0x16;
pub(super) const END: u64 = 0x17;
pub(super) const CLOSE: u64 = 0x18;
pub(super) const SASL_INIT: u64 = 0x41;

// The descriptors of a delivery's outcomes.
pub(super) const ACCEPTED: u64 = 0x24;
pub(super) const REJECTED: u64 = 0x25;
pub(super) const RELEASED: u64 = 0x26;
pub(super) const MODIFIED: u64 = 0x27;

/// The largest frame that we accept.
pub(super) const MAX_FRAME_BYTES: u32 = 128 << 10;
/// The size of the frames into which RabbitMQ splits a message.
pub(super) const INCOMING_FRAME_BYTES: u32 = 16 << 10;
/// The session's window for the frames that RabbitMQ sends. At `INCOMING_FRAME_BYTES` each, that is
/// 8 MiB. We renew the window when half of it is used, so a stream of small messages doesn't have
/// to wait for the renewal.
pub(super) const INCOMING_WINDOW: u32 = 512;
/// How many transfer frames we announce that we may send. We don't want to limit ourselves, so the
/// number is huge. RabbitMQ limits us with its own window.
pub(super) const OUTGOING_WINDOW: u32 = 1 << 30;

const HEADER_BYTES: usize = 8;
/// We shorten RabbitMQ's error texts to this size, because an internal error includes a stack
/// trace.
const MAX_ERROR_BYTES: usize = 300;

pub(super) fn write(output: &mut Vec<u8>, performative: u64, fields: &[Field<'_>], payload: &[u8]) {
    let start = output.len();
    // The frame's header: its size (filled in below), the header's length in 4-byte words, the
    // frame's type (1 for SASL), and the channel.
    output.extend([0, 0, 0, 0, 2, u8::from(performative == SASL_INIT), 0, 0]);
    Field::List(fields).write_as(performative, output);
    output.extend_from_slice(payload);

    let size = output.len() - start;
    fill_in(output, start, size);
}

pub(super) fn write_heartbeat(output: &mut Vec<u8>) {
    output.extend([0, 0, 0, 8, 2, 0, 0, 0]);
}

/// Removes the first frame from `input`, if it's complete. Returns it without its header, so a
/// heartbeat is empty.
pub(super) fn take(input: &mut BytesMut) -> Result<Option<Bytes>, Error> {
    let Some(mut header) = input.get(..HEADER_BYTES) else { return Ok(None) };
    let (size, header_bytes) = (header.get_u32() as usize, usize::from(header.get_u8()) * 4);
    if size > MAX_FRAME_BYTES as usize || !(HEADER_BYTES..=size).contains(&header_bytes) {
        return Err(invalid());
    }
    Ok((input.len() >= size).then(|| input.split_to(size).split_off(header_bytes).freeze()))
}

pub(super) fn invalid() -> Error {
    Error::unavailable("the server sent an invalid frame")
}

/// Converts the error with which RabbitMQ ends a link, a session or a connection.
pub(super) fn to_error(error: Value<'_>) -> Error {
    let [condition, description] = error.fields().map(Value::text);
    let kind = match condition {
        Some("amqp:unauthorized-access") => ErrorKind::Denied,
        Some("amqp:not-found" | "amqp:resource-deleted") => ErrorKind::Missing,
        _ => ErrorKind::Unavailable,
    };
    let text = description.or(condition).unwrap_or("the server closed the connection");
    // RabbitMQ also reports `amqp:internal-error` when it shuts down, or when an operator closes
    // the connection. Only the text tells those cases from a crash.
    let is_crash =
        condition == Some("amqp:internal-error") && !text.starts_with("Connection forced");
    let status = is_crash.then_some(INTERNAL_ERROR);
    Error { kind, text: shorten(&text.replace('\n', " "), MAX_ERROR_BYTES), status }
}

/// The frames to send, and the session's counters of transfer frames.
#[derive(Default)]
pub(super) struct Output {
    pub(super) bytes: Vec<u8>,
    pub(super) next_incoming_id: u32,
    pub(super) next_outgoing_id: u32,
    /// The end of RabbitMQ's window: the id of the first transfer frame that we may not send yet.
    pub(super) window_end: u32,
}

impl Output {
    pub(super) fn write(&mut self, performative: u64, fields: &[Field<'_>]) {
        write(&mut self.bytes, performative, fields, &[]);
    }

    pub(super) fn may_transfer(&self) -> bool {
        is_before(self.next_outgoing_id, self.window_end)
    }
}

/// Compares two of AMQP's counters, which wrap around.
pub(super) fn is_before(first: u32, second: u32) -> bool {
    second.wrapping_sub(first).cast_signed() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_shuts_down_is_not_taken_for_a_crashed_session() {
        for (text, status) in [
            ("Session error: function_clause", Some(INTERNAL_ERROR)),
            (
                "Connection forced: \"broker forced connection closure with reason 'shutdown'\"",
                None,
            ),
        ] {
            let mut bytes = Vec::new();
            Field::List(&[Field::Symbol("amqp:internal-error"), Field::Text(text)])
                .write(&mut bytes);
            assert_eq!(to_error(Value::take(&mut &*bytes).unwrap()).status, status, "{text}");
        }
    }
}

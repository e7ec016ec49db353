//! Rewrites the properties of an AMQP 0-9-1 message, so that RabbitMQ can convert it to AMQP 1.0.
//!
//! A *fault* is an input on which RabbitMQ's Erlang function `mc_amqpl:convert_to` fails.

use std::collections::BTreeMap;

use super::channel::{Message, long, short, take_long, take_short};
use crate::wire::{self, ENCODED_BODY_TYPE, ORIGIN, RETURNS_ANNOTATION};

// Each property has a flag bit that says whether it's present. The properties follow the flags,
// starting with the property of the highest bit.
const HEADERS: u16 = 1 << 13;
const DELIVERY_MODE: u16 = 1 << 12;
const PRIORITY: u16 = 1 << 11;
const CORRELATION_ID: u16 = 1 << 10;
const REPLY_TO: u16 = 1 << 9;
const MESSAGE_ID: u16 = 1 << 7;
const TIMESTAMP: u16 = 1 << 6;
const TYPE: u16 = 1 << 5;
const USER_ID: u16 = 1 << 4;

/// A header that is nested deeper than this is copied as plain bytes, so that a sender can't make
/// our recursion exhaust the stack.
const MAX_DEPTH: usize = 16;

/// The properties for the copy of a message.
#[derive(Default)]
pub(crate) struct Rewritten {
    pub(crate) properties: Vec<u8>,
    /// Whether the original has something that RabbitMQ may fail to convert.
    pub(crate) was_faulty: bool,
    /// How often the original was requeued. Only a quorum queue counts that.
    pub(crate) returns: u32,
}

/// Returns the properties for a copy of the message, without the faults. `None` if the message's
/// properties can't be parsed.
///
/// If a message's `type` is `amqp-1.0`, RabbitMQ decodes its whole body as AMQP 1.0. We check only
/// the body's top-level sections, so we can miss a fault. With `distrusts_bodies`, every such body
/// counts as faulty. The caller sets that flag if RabbitMQ has failed to convert a message, but a
/// first search of the queue found no fault.
pub(crate) fn rewrite(message: &Message, distrusts_bodies: bool) -> Option<Rewritten> {
    let (flags, mut input) = message.properties.split_first_chunk()?;
    let flags = u16::from_be_bytes(*flags);
    let [exchange, routing_key, user_id] = ORIGIN.map(|(_, annotation)| annotation);
    let is_body_faulty = || distrusts_bodies || !wire::is_encoded_body(&message.body);

    let mut copy = Rewritten::default();
    let (mut added_headers, mut headers, mut properties) =
        (Vec::new(), Vec::new(), BTreeMap::new());
    if !message.exchange.is_empty() {
        added_headers.extend(text_header(exchange, &message.exchange));
        added_headers.extend(text_header(routing_key, &message.routing_key));
    }

    for bit in (2..16).rev().map(|shift| 1 << shift).filter(|bit| flags & bit != 0) {
        match bit {
            HEADERS => headers = copy.rewrite_headers(take_long(&mut input)?)?,
            DELIVERY_MODE | PRIORITY => _ = properties.insert(bit, input.split_off(..1)?.to_vec()),
            TIMESTAMP => _ = properties.insert(bit, input.split_off(..8)?.to_vec()),
            // RabbitMQ refuses a message whose user id isn't the publisher's. So the copy keeps the
            // original's user id in a header.
            USER_ID => added_headers.extend(text_header(user_id, take_short(&mut input)?)),
            _ => {
                let text = take_short(&mut input)?;
                let header = match bit {
                    REPLY_TO if str::from_utf8(text).is_err() => wire::REPLY_TO,
                    CORRELATION_ID if is_invalid_uuid(text) => wire::CORRELATION_ID,
                    MESSAGE_ID if is_invalid_uuid(text) => wire::ID_ANNOTATION,
                    TYPE if text == ENCODED_BODY_TYPE.as_bytes() && is_body_faulty() => wire::TYPE,
                    _ => {
                        properties.insert(bit, short(text));
                        continue;
                    }
                };
                copy.was_faulty = true;
                added_headers.extend(text_header(header, text));
            }
        }
    }

    properties.insert(HEADERS, long(&[added_headers, headers].concat()));
    copy.properties = properties.keys().sum::<u16>().to_be_bytes().into();
    copy.properties.extend(properties.into_values().rev().flatten());
    Some(copy)
}

impl Rewritten {
    fn rewrite_headers(&mut self, mut table: &[u8]) -> Option<Vec<u8>> {
        let mut output = Vec::new();
        while !table.is_empty() {
            let (name, value) = (take_short(&mut table)?, take_value(&mut table)?);
            let new_name: &[u8] = match (name.strip_prefix(b"x-"), value) {
                (_, [b'l', .., a, b, c, d]) if name == RETURNS_ANNOTATION.as_bytes() => {
                    self.returns = u32::from_be_bytes([*a, *b, *c, *d]);
                    continue;
                }
                // RabbitMQ decodes a header named `x-amqp-1.0-*` as a section of AMQP 1.0, which
                // can fail. Without the `x-`, it is an ordinary header.
                (Some(rest), _) if rest.starts_with(b"amqp-1.0-") => {
                    self.was_faulty = true;
                    rest
                }
                // RabbitMQ routes by `CC` and `BCC`, and would send the copy to other queues too.
                // So rename these headers.
                _ if name == b"CC" => b"x-cc",
                _ if name == b"BCC" => b"x-bcc",
                _ => name,
            };

            let as_bytes = || [vec![b'x'], long(value)].concat();
            let new_value = without_decimals(value, 0).unwrap_or_else(as_bytes);
            self.was_faulty |= new_value != value;
            output.extend([short(new_name), new_value].concat());
        }
        Some(output)
    }
}

fn text_header(name: &str, text: &[u8]) -> Vec<u8> {
    [short(name.as_bytes()), vec![b'S'], long(text)].concat()
}

/// Whether the id looks like a UUID to RabbitMQ, but doesn't decode to at least 16 bytes.
fn is_invalid_uuid(id: &[u8]) -> bool {
    id.strip_prefix(b"urn:uuid:").filter(|uuid| uuid.len() == 36).is_some_and(|uuid| {
        let parts = uuid.split(|byte| *byte == b'-').map(hex::decode);
        !parts.collect::<Result<Vec<_>, _>>().is_ok_and(|parts| parts.concat().len() >= 16)
    })
}

/// Replaces each decimal with its text. `None` if the value is nested too deeply.
fn without_decimals(value: &[u8], depth: usize) -> Option<Vec<u8>> {
    match value {
        &[b'D', scale, a, b, c, d] => {
            let text = decimal_text(i32::from_be_bytes([a, b, c, d]), scale.into());
            Some([vec![b'S'], long(text.as_bytes())].concat())
        }
        [code @ (b'F' | b'A'), _, _, _, _, items @ ..] => {
            if depth >= MAX_DEPTH {
                return None;
            }
            let (mut items, mut output) = (items, Vec::new());
            while !items.is_empty() {
                if *code == b'F' {
                    output.extend(short(take_short(&mut items)?));
                }
                output.extend(without_decimals(take_value(&mut items)?, depth + 1)?);
            }
            Some([vec![*code], long(&output)].concat())
        }
        _ => Some(value.to_vec()),
    }
}

fn decimal_text(number: i32, scale: usize) -> String {
    let sign = if number < 0 { "-" } else { "" };
    let mut digits = format!("{:0width$}", number.unsigned_abs(), width = scale + 1);
    if scale > 0 {
        digits.insert(digits.len() - scale, '.');
    }
    format!("{sign}{digits}")
}

/// Takes a value together with the letter for its type.
fn take_value<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (code, mut rest) = input.split_first()?;
    let length = match code {
        b'V' => 0,
        b't' | b'b' | b'B' => 1,
        b's' | b'u' => 2,
        b'I' | b'i' | b'f' => 4,
        b'D' => 5,
        b'l' | b'L' | b'd' | b'T' => 8,
        _ => 4 + take_long(&mut rest)?.len(),
    };
    input.split_off(..1 + length)
}

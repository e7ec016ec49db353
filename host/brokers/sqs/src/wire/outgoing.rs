//! Converts messages to what SQS accepts: ten attributes, its character set, and the queue's size
//! limit.
//!
//! A dead letter has its rejection metadata in one attribute with JSON. Headers that don't fit are
//! packed into that JSON too. If there is no space for the JSON, the dead letter is a bare copy,
//! with only what the original had.

use std::time::Duration;

use pumphouse_broker_common::attributes::{
    CONTENT_TYPE, ENCODING, PACK_LAST, PACKED, hash_key, is_redriven,
};
use pumphouse_broker_common::{ceil_seconds, saturating_i32};
use pumphouse_contract::copy::names;
use pumphouse_contract::lambda::sns_headers;
use pumphouse_contract::text::shorten;
use pumphouse_contract::trace::{AWS_TRACE_HEADER, TRACEPARENT, TRACESTATE};
use pumphouse_contract::{HeaderValue, Outgoing, TextError, text_error};

use crate::wire::attributes::{Attribute, MAX_ATTRIBUTES, from_headers};
use crate::wire::packed::{Packed, entry_length};
use crate::wire::{body, xray};

/// The prefix of the message group for a message without an ordering key. FIFO queues require a
/// group, so each such message gets a separate one, and doesn't wait for the others. The prefix
/// tells readers that the group isn't an ordering key.
pub(crate) const UNORDERED_GROUP: &str = "pumphouse-unordered-";

/// SQS's maximum length of message group ids and deduplication ids.
const MAX_ID_LENGTH: usize = 128;

/// The maximum length of a list of names in an error.
const MAX_LIST_BYTES: usize = 512;

/// SQS's maximum delay of a new message.
const MAX_DELAY: Duration = Duration::from_secs(15 * 60);

/// The maximum message size that SQS allows for a queue.
pub(crate) const MAX_MESSAGE_BYTES: usize = 1_048_576;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct QueueLimits {
    pub(crate) is_fifo: bool,
    /// The maximum message size in bytes. `None` if it is unknown.
    pub(crate) max_message_bytes: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WireMessage {
    pub(crate) body: String,
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) group_id: Option<String>,
    pub(crate) deduplication_id: Option<String>,
    pub(crate) delay_seconds: Option<i32>,
    /// The system attribute `AWSTraceHeader`.
    pub(crate) trace_header: Option<String>,
}

impl WireMessage {
    pub(crate) fn size(&self) -> usize {
        self.body.len() + self.attributes.iter().map(Attribute::size).sum::<usize>()
    }
}

/// Converts a message. The error says why the queue would refuse it.
pub(crate) fn encode(message: Outgoing, limits: QueueLimits) -> Result<WireMessage, TextError> {
    let delay_seconds = message.delay.map(|delay| to_delay_seconds(delay, limits)).transpose()?;
    let (text, encoding) = body::encode(&message.body);
    let deduplication_id =
        limits.is_fifo.then(|| deduplication_id(message.deduplication_id.as_deref()));
    // A standard queue accepts a group too, and then shares its deliveries fairly among the groups.
    let group_id = match &message.ordering_key {
        Some(key) => Some(to_fifo_id(key)),
        None => deduplication_id.as_ref().map(|id| format!("{UNORDERED_GROUP}{}", hash_key(id))),
    };
    let (is_bare_copy, is_redriven) = (message.is_bare_copy(), is_redriven(&message));
    let mut headers = from_headers(&message.headers);
    if let Some(content_type) = message.content_type {
        headers.insert(0, Attribute::new(CONTENT_TYPE, HeaderValue::from(content_type)));
    }
    let attributes: Vec<_> = encoding
        .map(|name| Attribute::new(ENCODING, HeaderValue::from(name)))
        .into_iter()
        .collect();
    let trace_header = take_trace_header(&mut headers);
    let mut wire = WireMessage {
        body: text,
        attributes,
        group_id,
        deduplication_id,
        delay_seconds,
        trace_header,
    };
    if is_bare_copy || is_redriven {
        pack_redrive_headers(&mut wire, &mut headers);
        let encode = if is_redriven { encode_redriven } else { encode_bare_copy };
        return encode(wire, headers, limits);
    }
    let Some(rejection) = message.rejection else {
        make_room(&mut wire, &mut headers, limits);
        return encode_plain(wire, headers, limits, false);
    };
    let mut packed = Packed::new(&rejection);
    // Some compatible servers drop the group of a standard queue.
    let is_group = |key: &String| limits.is_fifo && wire.group_id.as_ref() == Some(key);
    packed.ordering_key = message.ordering_key.filter(|key| !is_group(key));
    // One attribute is reserved for the JSON.
    let (attributes, rest) = split_headers(headers, MAX_ATTRIBUTES - 1 - wire.attributes.len());
    wire.attributes.extend(attributes);
    packed.headers = rest;
    wire.attributes.push(Attribute::new(PACKED, HeaderValue::from(packed.to_json())));
    check_size(wire, limits)
}

/// Removes the X-Ray header and returns its value, if SQS would accept it as the system attribute
/// `AWSTraceHeader`.
fn take_trace_header(headers: &mut Vec<Attribute>) -> Option<String> {
    let index = headers.iter().position(|header| {
        header.name == AWS_TRACE_HEADER && header.value.as_str().is_some_and(xray::is_valid)
    })?;
    headers.remove(index).value.as_str().map(str::to_owned)
}

/// Removes trace headers from a message that doesn't fit, the least useful first. A removed
/// `traceparent` is sent as an X-Ray header instead, which doesn't count towards the limits. It is
/// lost if the message already has such a header.
fn make_room(wire: &mut WireMessage, headers: &mut Vec<Attribute>, limits: QueueLimits) {
    let max_bytes = limits.max_message_bytes.unwrap_or(MAX_MESSAGE_BYTES);
    for name in [TRACESTATE, TRACEPARENT] {
        let size = wire.size() + headers.iter().map(Attribute::size).sum::<usize>();
        if wire.attributes.len() + headers.len() <= MAX_ATTRIBUTES && size <= max_bytes {
            return;
        }

        for removed in headers.extract_if(.., |header| header.name.eq_ignore_ascii_case(name)) {
            if name == TRACEPARENT && wire.trace_header.is_none() {
                wire.trace_header = removed.value.as_str().and_then(xray::from_traceparent);
            }
        }
    }
}

fn to_delay_seconds(delay: Duration, limits: QueueLimits) -> Result<i32, TextError> {
    if limits.is_fifo {
        return Err("a FIFO queue can't delay single messages; use a standard queue".into());
    }
    if delay > MAX_DELAY {
        return Err(text_error!("delay too long: {delay:?}, limit 15 minutes"));
    }
    Ok(saturating_i32(ceil_seconds(delay)))
}

/// Packs the headers that a redrive adds into one attribute, if they and the sender's headers
/// together exceed ten attributes.
fn pack_redrive_headers(wire: &mut WireMessage, headers: &mut Vec<Attribute>) {
    if wire.attributes.len() + headers.len() <= MAX_ATTRIBUTES {
        return;
    }
    let added = headers.extract_if(.., |header| names::REDRIVE.contains(&header.name.as_str()));
    let packed = Packed { headers: added.collect(), ..Packed::default() };
    if !packed.headers.is_empty() {
        wire.attributes.push(Attribute::new(PACKED, packed.to_json().into()));
    }
}

/// Encodes a message that a redrive returns to its source. Keeps all of the sender's attributes, or
/// fails.
fn encode_redriven(
    mut wire: WireMessage,
    mut headers: Vec<Attribute>,
    limits: QueueLimits,
) -> Result<WireMessage, TextError> {
    if wire.attributes.len() + headers.len() > MAX_ATTRIBUTES
        && let Some(derived) = wire.trace_header.as_deref().and_then(xray::to_traceparent)
    {
        // Free an attribute: the host derived this `traceparent` from the X-Ray header when it
        // received the message, and will do so again.
        headers.retain(|it| it.name != TRACEPARENT || it.value.as_str() != Some(&derived));
    }
    // Add the numbers here, so that `encode_plain` doesn't check them. Our check of numbers is
    // stricter than SQS's, and SQS has already accepted these in the original.
    wire.attributes.extend(headers.extract_if(.., |it| matches!(it.value, HeaderValue::Number(_))));
    encode_plain(wire, headers, limits, false)
}

/// Encodes a dead letter that has no space for new metadata. Keeps the original's attributes, even
/// one named `pumphouse`.
fn encode_bare_copy(
    wire: WireMessage,
    mut headers: Vec<Attribute>,
    limits: QueueLimits,
) -> Result<WireMessage, TextError> {
    encode_plain(wire.clone(), headers.clone(), limits, true).or_else(|_| {
        // Try again without the headers that the host may have added when it received the original.
        // They can exceed limits that the original met. A `traceparent` may come from the X-Ray
        // header, which didn't count towards the original's size. The fields of an SNS envelope
        // weren't among the original's ten attributes.
        let is_added = |name: &str| {
            [AWS_TRACE_HEADER, TRACEPARENT].contains(&name) || sns_headers::ALL.contains(&name)
        };
        headers.retain(|header| !is_added(&header.name));
        encode_plain(wire, headers, limits, true)
    })
}

/// Adds the headers without packing any, because other programs may not unpack them.
fn encode_plain(
    mut wire: WireMessage,
    headers: Vec<Attribute>,
    limits: QueueLimits,
    is_bare_copy: bool,
) -> Result<WireMessage, TextError> {
    for (index, header) in headers.iter().enumerate() {
        let is_duplicate = headers.iter().take(index).any(|other| other.name == header.name);
        // A bare copy may keep our reserved names. Its original has them if it was a dead letter
        // itself, or if its body couldn't be decoded.
        let is_ours = [PACKED, ENCODING].contains(&header.name.as_str());
        let is_taken =
            is_duplicate || wire.attributes.iter().any(|other| other.name == header.name);
        let may_use_reserved_name = is_bare_copy && is_ours && !is_taken;
        if !may_use_reserved_name && let Some(problem) = header_problem(header, is_duplicate) {
            return Err(text_error!("header {:?}: {problem}", header.name));
        }
    }
    wire.attributes.extend(headers);
    let count = wire.attributes.len();
    if count > MAX_ATTRIBUTES {
        // List the names, because the handler's author may not know about the attributes that the
        // host adds.
        let names: Vec<_> = wire.attributes.iter().map(|header| header.name.as_str()).collect();
        let names = shorten(&names.join(", "), MAX_LIST_BYTES);
        return Err(text_error!(
            "too many headers: {count} attributes, limit {MAX_ATTRIBUTES}: {names}"
        ));
    }
    check_size(wire, limits)
}

fn check_size(wire: WireMessage, limits: QueueLimits) -> Result<WireMessage, TextError> {
    let (size, max) = (wire.size(), limits.max_message_bytes.unwrap_or(MAX_MESSAGE_BYTES));
    if size <= max {
        return Ok(wire);
    }
    let is_encoded = wire.attributes.iter().any(|header| header.name == ENCODING);
    let base64 = if is_encoded { " and a base64 body" } else { "" };
    let advice =
        if max < MAX_MESSAGE_BYTES { "; raise the destination's MaximumMessageSize" } else { "" };
    Err(text_error!("message too large: {size} bytes with attributes{base64}, limit {max}{advice}"))
}

/// Separates the attributes to send as they are, at most `max_plain`, from those to pack.
fn split_headers(headers: Vec<Attribute>, max_plain: usize) -> (Vec<Attribute>, Vec<Attribute>) {
    let mut plain: Vec<Attribute> = Vec::with_capacity(headers.len());
    let mut packed = Vec::new();
    for attribute in headers {
        let is_duplicate = plain.iter().any(|other| other.name == attribute.name);
        match header_problem(&attribute, is_duplicate) {
            None => plain.push(attribute),
            Some(_) => packed.push(attribute),
        }
    }
    // If too many remain, pack the smallest. Spare the headers in `PACK_LAST`, which other programs
    // read most often, by sorting them to the front.
    plain.sort_by_cached_key(|header| {
        (!PACK_LAST.contains(&header.name.as_str()), entry_length(header))
    });
    let protected = plain.iter().filter(|header| PACK_LAST.contains(&header.name.as_str())).count();
    let excess = plain.len().saturating_sub(max_plain);
    let start = protected.min(plain.len() - excess);
    packed.extend(plain.drain(start..start + excess));
    (plain, packed)
}

fn header_problem(attribute: &Attribute, is_duplicate: bool) -> Option<&'static str> {
    if is_duplicate {
        return Some("the name is used twice");
    }
    if attribute.name == PACKED || attribute.name == ENCODING {
        return Some("the name is reserved for Pumphouse");
    }
    attribute.problem()
}

/// The deduplication id for a FIFO queue. A message without one gets a random id, so that SQS
/// doesn't drop it as a duplicate of another message with the same body.
fn deduplication_id(id: Option<&str>) -> String {
    id.map_or_else(|| format!("{:032x}", rand::random::<u128>()), to_fifo_id)
}

/// Returns the text if a FIFO queue accepts it as an id, and otherwise its hash.
fn to_fifo_id(text: &str) -> String {
    let allowed = text.bytes().all(|byte| byte.is_ascii_graphic());
    if allowed && (1..=MAX_ID_LENGTH).contains(&text.len()) {
        return text.to_owned();
    }
    hash_key(text)
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
mod tests;

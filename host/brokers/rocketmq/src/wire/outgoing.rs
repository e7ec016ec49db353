//! Converts messages to RocketMQ's format: a body, and properties that are text.
//!
//! The properties of a message have at most 32,767 bytes together, of which we leave 1,024 for the
//! broker's own properties. Properties are texts without the characters U+0001 and U+0002. RocketMQ
//! drops empty ones and reserves some names. A dead letter must not be refused. So these steps
//! change it to fit:
//!
//! 1. Some parts are omitted: delivery counters of other brokers, and empty metadata. A source that
//!    reads dead letters adds the empty metadata again. The properties with which RocketMQ
//!    routed, delayed and traced the original (`POP_CK`, `DELAY`, `REAL_TOPIC`, …) aren't headers,
//!    so the copy doesn't have them.
//! 2. Long metadata is shortened and ends with `…`: the rejection's description has at most 4,096
//!    bytes, each other text 1,024. U+0001 and U+0002 become U+FFFD.
//! 3. Some headers are packed into a JSON object in the property `pumphouse`: binary ones, empty
//!    ones, those with U+0001 or U+0002, and those without a name or with a reserved or repeated
//!    name. The object's list `headers` has each one as
//!    `["name", "String" | "Number" | "Binary", "text or base64"]`. Its list `numbers` names the
//!    properties that are numbers. An ordering key is replaced by its hash if it has U+0001, U+0002
//!    or more than 1,024 bytes. The object's `orderingKey` then has the real key. On a FIFO topic,
//!    a copy without a key gets its deduplication id as its group, and `orderingKey` is empty.
//! 4. If the properties are still too large, the largest headers are packed as well. `KEYS`,
//!    `TAGS`, `content-type`, `type`, `traceparent` and `tracestate` are packed last. The JSON then
//!    follows the body, and `pumphouse` is `{"behindBody": n}` with its length in bytes.
//!
//! A source that reads dead letters (C-7) restores everything that wasn't shortened, replaced or
//! omitted. Other messages are never packed: they are sent unchanged or refused. Their numbers are
//! sent as texts, and a message group that RocketMQ can't store is replaced by its hash.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_broker_common::attributes::{
    Attribute, AttributeRules, TotalLimit, hash_key, is_redriven, metadata_to_send,
};
use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{Outgoing, TextError, text_error};

use crate::Kind;
use crate::capabilities::MAX_DELAY;
use crate::names::{self, GROUP};
use crate::wire::decompress::MAX_BODY_BYTES;

/// Maximum size of a message's properties. RocketMQ stores up to 32,767 bytes, but adds its own
/// properties later. If it had no room to add the time of the first delivery, it would never
/// redeliver the message.
const MAX_PROPERTIES_BYTES: usize = i16::MAX as usize - 1_024;

/// The broker's default `maxMessageSize`. The sink assumes it if it can't read the setting.
pub(crate) const DEFAULT_MAX_BODY_BYTES: usize = 4 * 1024 * 1024;

/// Maximum length of a message group in bytes.
const MAX_GROUP_BYTES: usize = 1_024;

/// These separate a property's name from its value, and one property from the next.
const SEPARATORS: [char; 2] = ['\u{1}', '\u{2}'];

pub(crate) const RULES: AttributeRules = AttributeRules {
    total: TotalLimit::Bytes(MAX_PROPERTIES_BYTES),
    max_value_bytes: None,
    max_metadata_bytes: 4_096,
    drops_empty_values: true,
    empty_body_placeholder: Some(" "),
    pack_last: &[names::KEYS, names::TAGS],
    check: |name, value| match name.trim() {
        "" => Err("it has no name"),
        _ if names::is_reserved(name) => Err("the name is reserved for RocketMQ"),
        _ if name.contains(SEPARATORS) || value.contains(SEPARATORS) => {
            Err("it contains U+0001 or U+0002, which separate properties")
        }
        _ => Ok(()),
    },
};

/// A message in RocketMQ's format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WireMessage {
    pub(crate) body: Bytes,
    pub(crate) properties: Vec<Attribute>,
    /// The message group. It's also one of the properties.
    pub(crate) group: Option<String>,
    /// Says how the body is compressed.
    pub(crate) sys_flag: i32,
    /// See [`names::FLAG`].
    pub(crate) flag: i32,
}

impl WireMessage {
    /// The properties in RocketMQ's text format.
    pub(crate) fn properties_text(&self) -> String {
        self.properties.iter().flat_map(|(name, value)| [name, "\u{1}", value, "\u{2}"]).collect()
    }
}

/// Converts a message that is sent with this id. The error says why RocketMQ would refuse it.
pub(crate) fn encode(
    mut message: Outgoing,
    kind: Kind,
    id: &str,
) -> Result<WireMessage, TextError> {
    let key = message.ordering_key.as_deref().unwrap_or_default();
    // Choose the message group. A FIFO topic requires one, so a message without a key gets its
    // deduplication id or its id. If two handlers reject the same message, their dead letters have
    // different deduplication ids. So they get different groups, and neither waits behind the
    // other.
    //
    // A key that is too long is replaced by its hash. A dead letter then stores the original key
    // too. A bare copy has no metadata, and thus nowhere to store it. So it uses the long key as
    // its group.
    let group = match (key, metadata_to_send(&message)) {
        ("", _) if kind == Kind::Normal => None,
        ("", _) => Some(to_group(message.deduplication_id.as_deref().unwrap_or(id))),
        (key, None) if message.is_bare_copy() && !key.contains(SEPARATORS) => Some(key.to_owned()),
        (key, _) => Some(to_group(key)),
    };
    let original_key = group.as_ref().is_some_and(|group| group != key).then(|| key.to_owned());

    let mut properties = Vec::from_iter(group.clone().map(|group| (GROUP.to_owned(), group)));
    if let Some(delay) = message.delay {
        properties.push(to_delay_property(delay, kind)?);
    }

    if is_redriven(&message) {
        properties.extend(names::FROM_SENDER.iter().filter_map(|name| take(&mut message, name)));
    } else if metadata_to_send(&message).is_none() && message.headers.get(TRACEPARENT).is_some() {
        // A received message can have the header `TRACE_CONTEXT`, but senders may not set it. So a
        // handler that publishes with the headers that it has received would be refused. Drop the
        // header, because `traceparent` has the trace context.
        message.headers.remove(names::TRACE_CONTEXT);
    }
    let flag = message.headers.text(names::FLAG).and_then(|text| text.parse().ok()).unwrap_or(0);
    if flag != 0 {
        message.headers.remove(names::FLAG);
    }

    let (properties, body) = RULES.encode(&message, properties, original_key)?;
    check_body(&body, MAX_BODY_BYTES)?;
    Ok(WireMessage { body, properties, group, sys_flag: 0, flag })
}

/// Removes a header and returns it as a property. Does nothing if a property can't have its value.
fn take(message: &mut Outgoing, name: &str) -> Option<Attribute> {
    let text = message.headers.text(name).filter(|text| !text.contains(SEPARATORS))?.to_owned();
    message.headers.remove(name);
    Some((name.to_owned(), text))
}

/// Checks a handler's message before the handler's transaction commits. The body must fit the
/// broker's limit, because the broker's own refusal would come only after the commit.
pub(crate) fn check(
    message: &Outgoing,
    kind: Kind,
    id: &str,
    max_body_bytes: usize,
) -> Result<(), TextError> {
    check_body(&encode(message.clone(), kind, id)?.body, max_body_bytes)
}

pub(super) fn check_body(body: &Bytes, max: usize) -> Result<(), TextError> {
    if body.len() > max {
        return Err(text_error!("body too large: {} bytes, limit {max}", body.len()));
    }
    Ok(())
}

fn to_delay_property(delay: Duration, kind: Kind) -> Result<Attribute, TextError> {
    if kind == Kind::Fifo {
        return Err("a FIFO topic can't delay messages; use a normal topic".into());
    }
    if delay > MAX_DELAY {
        return Err(text_error!("delay too long: {delay:?}, limit 3 days"));
    }
    Ok((names::DELAY_MILLIS.to_owned(), delay.as_nanos().div_ceil(1_000_000).to_string()))
}

/// The text itself if it can be a message group, otherwise its hash.
fn to_group(text: &str) -> String {
    let is_valid = (1..=MAX_GROUP_BYTES).contains(&text.len()) && !text.contains(SEPARATORS);
    if is_valid { text.to_owned() } else { hash_key(text) }
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
mod tests;

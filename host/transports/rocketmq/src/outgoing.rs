//! Converts messages to RocketMQ's format: a body, and up to 32 kB of properties, which are texts.

use bytes::{Bytes, BytesMut};
use pumphouse_contract::copy::{names as metadata, shorten};
use pumphouse_contract::packed::behind;
use pumphouse_contract::{HeaderValue, Outgoing, Packed, RejectionMetadata};
use sha2::{Digest, Sha256};

use crate::names::{self, GROUP};
use crate::packed::{EMPTY, EMPTY_BODY};
use crate::{CONTENT_TYPE, ENCODING, Kind, PACKED};

/// Maximum size of a message's properties. RocketMQ stores up to 32,767 bytes, but adds more properties later.
/// Without room for the time of the first pop, it would never redeliver the message.
pub(crate) const MOST: usize = i16::MAX as usize - 1_024;

/// Maximum length of a body. The broker has a lower limit, 4 MiB by default. If a frame exceeds 16 MiB, the broker
/// closes the connection, which all requests share.
pub(crate) const MOST_BODY: usize = 16 * 1024 * 1024 - 512 * 1024;

/// Maximum length of the description in bytes. Leaves room for the headers.
const MAX_DESCRIPTION: usize = 4_096;

/// Maximum length of a message group in bytes.
const LONGEST_GROUP: usize = 1_024;

/// They separate a property's name from its value, and one property from the next.
const SEPARATORS: [char; 2] = ['\u{1}', '\u{2}'];

/// These headers are packed last, because other programs use them.
const KEPT: [&str; 6] =
    [names::KEYS, names::TAGS, CONTENT_TYPE, "type", "traceparent", "tracestate"];

/// A message in RocketMQ's format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wire {
    pub(crate) body: Bytes,
    pub(crate) properties: Vec<Property>,
    /// The message group. It's also one of the properties.
    pub(crate) group: Option<String>,
}

type Property = (String, String);

type Header = (String, HeaderValue);

impl Wire {
    fn new(body: Bytes, properties: Vec<Property>, group: Option<String>) -> Self {
        let mut wire = Self { body, properties, group };
        if let Some(group) = &wire.group {
            wire.properties.push((GROUP.to_owned(), group.clone()));
        }
        wire
    }

    /// The properties in RocketMQ's text format.
    pub(crate) fn text(&self) -> String {
        let mut text = String::with_capacity(size(&self.properties));
        for (name, value) in &self.properties {
            text.extend([name.as_str(), "\u{1}", value, "\u{2}"]);
        }
        text
    }
}

fn size(properties: &[Property]) -> usize {
    properties.iter().map(|(name, value)| property_size(name, value)).sum()
}

fn property_size(name: &str, value: &str) -> usize {
    name.len() + value.len() + SEPARATORS.len()
}

/// Converts a message to RocketMQ's format. On a FIFO topic, `id` becomes the message group if the message has none.
/// Copies with metadata use the original's id instead.
///
/// # Errors
/// Why RocketMQ can't store the message.
pub(crate) fn fit(message: Outgoing, kind: Kind, id: &str) -> Result<Wire, String> {
    let is_bare_copy = message.is_bare_copy();
    let Outgoing { headers, content_type, ordering_key, body, rejection, .. } = message;
    let content_type = content_type.map(|it| (CONTENT_TYPE.to_owned(), HeaderValue::Text(it)));
    let headers = headers.iter().map(|(name, value)| (name.to_owned(), value.clone()));
    let own = content_type.into_iter().chain(headers);
    let group = ordering_key.filter(|key| !key.is_empty());
    let wire = match rejection {
        Some(rejection) if !is_bare_copy => {
            copy(own.collect(), Group::new(group, kind, &rejection), body, &rejection)
        }
        _ => {
            let group = group.or_else(|| (kind == Kind::Fifo).then(|| id.to_owned()));
            ordinary(own, group, body, is_bare_copy)?
        }
    };
    let Wire { body, .. } = &wire;
    if body.len() > MOST_BODY {
        let length = body.len();
        return Err(format!("its body has {length} bytes, and a frame takes {MOST_BODY}"));
    }
    Ok(wire)
}

/// Converts a message without metadata. Nothing is packed, because no receiver would unpack it. The exception is a copy
/// that already has a packed property from an earlier rejection.
fn ordinary(
    own: impl Iterator<Item = Header>,
    group: Option<String>,
    body: Bytes,
    is_copy: bool,
) -> Result<Wire, String> {
    if group.as_deref().is_some_and(|group| group.contains(SEPARATORS)) {
        return Err("its ordering key has a control character 1 or 2, which part properties".into());
    }
    let mut properties: Vec<Property> = Vec::new();
    for (name, value) in own {
        let taken = properties.iter().any(|(other, _)| *other == name);
        let text = match value {
            HeaderValue::Text(text) if is_copy && !taken && name == PACKED => text,
            value => {
                let text = text(&name, value, taken);
                text.map_err(|(_, why)| format!("header {name:?}: {why}"))?
            }
        };
        properties.push((name, text));
    }
    let body = if body.is_empty() {
        properties.push((ENCODING.to_owned(), EMPTY.to_owned()));
        Bytes::from_static(EMPTY_BODY.as_bytes())
    } else {
        body
    };
    let wire = Wire::new(body, properties, group);
    let size = size(&wire.properties);
    if size > MOST {
        return Err(format!("its headers have {size} bytes, and RocketMQ takes {MOST}: send less"));
    }
    Ok(wire)
}

/// The header's value as the text of a property. If that's impossible, returns the value and the reason.
fn text(
    name: &str,
    value: HeaderValue,
    taken: bool,
) -> Result<String, (HeaderValue, &'static str)> {
    let problem = match &value {
        _ if taken => Some("there are two of that name, and RocketMQ takes one"),
        _ if name == ENCODING || name == PACKED => Some("the name is the host's own"),
        _ if name.trim().is_empty() => Some("it has no name"),
        _ if names::is_reserved(name) => Some("the name is RocketMQ's own"),
        _ if name.contains(SEPARATORS) => Some("its name has a control character 1 or 2"),
        HeaderValue::Binary(_) => Some("it is of bytes, and RocketMQ takes texts"),
        _ if value.is_empty() => Some("it is empty, and RocketMQ drops what is empty"),
        HeaderValue::Text(text) | HeaderValue::Number(text) if text.contains(SEPARATORS) => {
            Some("it has a control character 1 or 2, which part properties")
        }
        _ => None,
    };
    match (problem, value) {
        (None, HeaderValue::Text(text) | HeaderValue::Number(text)) => Ok(text),
        (problem, value) => Err((value, problem.unwrap_or_default())),
    }
}

struct Group {
    /// The group that RocketMQ gets.
    wire: Option<String>,
    /// The original's group, if it's different. Empty if the original had none.
    packed: Option<String>,
}

impl Group {
    fn new(original: Option<String>, kind: Kind, rejection: &RejectionMetadata) -> Self {
        let Some(original) = original else {
            let ordered = kind == Kind::Fifo;
            let wire = ordered.then(|| identifier(&rejection.original_message_id));
            return Self { packed: wire.as_ref().map(|_| String::new()), wire };
        };
        let wire = identifier(&original);
        let packed = (wire != original).then_some(original);
        Self { wire: Some(wire), packed }
    }
}

/// The text itself if it can be a message group, otherwise its hash.
fn identifier(text: &str) -> String {
    if (1..=LONGEST_GROUP).contains(&text.len()) && !text.contains(SEPARATORS) {
        return text.to_owned();
    }
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

fn copy(own: Vec<Header>, group: Group, body: Bytes, rejection: &RejectionMetadata) -> Wire {
    let mut properties = pairs(rejection);
    if body.is_empty() {
        properties.push((ENCODING.to_owned(), EMPTY.to_owned()));
    }
    let fixed =
        size(&properties) + group.wire.as_deref().map_or(0, |group| property_size(GROUP, group));
    let mut sorted = Sorted::new(own, group.packed);
    let behind_body = sorted.arrange(MOST.saturating_sub(fixed));
    properties.extend(sorted.properties());
    let body = if body.is_empty() { Bytes::from_static(EMPTY_BODY.as_bytes()) } else { body };
    let body = behind_body.map_or(body.clone(), |text| joined(&body, &text));
    Wire::new(body, properties, group.wire)
}

/// The metadata as properties. Empty ones are omitted, because RocketMQ drops them. Sources that read rejected copies
/// add them again.
fn pairs(rejection: &RejectionMetadata) -> Vec<Property> {
    let pairs = rejection.pairs().into_iter().filter(|(_, value)| !value.is_empty());
    pairs.map(|(name, value)| (name.to_owned(), shorten(&value, MAX_DESCRIPTION))).collect()
}

fn joined(body: &Bytes, text: &str) -> Bytes {
    let mut whole = BytesMut::with_capacity(body.len() + text.len());
    whole.extend_from_slice(body);
    whole.extend_from_slice(text.as_bytes());
    whole.freeze()
}

/// The headers of a copy.
struct Sorted {
    /// Headers that can be properties: name, value, and whether it's a number. The last one is packed first.
    placed: Vec<(String, String, bool)>,
    packed: Packed,
    /// The value of the property [`PACKED`].
    property: Option<String>,
}

impl Sorted {
    fn new(own: Vec<Header>, group: Option<String>) -> Self {
        let packed = Packed { ordering_key: group, ..Packed::default() };
        let mut sorted = Self { placed: Vec::with_capacity(own.len()), packed, property: None };
        for (name, value) in own {
            if metadata::RESERVED.contains(&&*name) || metadata::COUNTERS.contains(&&*name) {
                continue;
            }
            sorted.add(name, value);
        }
        // Put the largest headers last. They are packed first, so that few have to be.
        sorted.placed.sort_by_key(|(name, value, _)| {
            (!KEPT.contains(&name.as_str()), name.len() + value.len())
        });
        sorted.property = sorted.text();
        sorted
    }

    fn add(&mut self, name: String, value: HeaderValue) {
        let number = matches!(value, HeaderValue::Number(_));
        let taken = self.placed.iter().any(|(other, ..)| *other == name);
        match text(&name, value, taken) {
            Ok(text) => self.placed.push((name, text, number)),
            Err((value, _)) => self.packed.headers.push((name, value)),
        }
    }

    /// The packed parts as JSON. `None` if there are none.
    fn text(&mut self) -> Option<String> {
        let numbers = self.placed.iter().filter(|(.., number)| *number);
        self.packed.numbers = numbers.map(|(name, ..)| name.clone()).collect();
        (!self.packed.is_empty()).then(|| self.packed.text())
    }

    fn size(&self) -> usize {
        let placed = self.placed.iter().map(|(name, value, _)| property_size(name, value));
        let property = self.property.as_deref().map_or(0, |text| property_size(PACKED, text));
        placed.sum::<usize>() + property
    }

    /// Packs headers until the properties fit into `room` bytes. Returns the JSON that has to follow the body, if any.
    fn arrange(&mut self, room: usize) -> Option<String> {
        if self.size() <= room {
            return None;
        }
        // Reserve room for the longest possible value.
        self.property = Some(behind(usize::MAX));
        while self.size() > room {
            let Some((name, text, number)) = self.placed.pop() else { break };
            let value = if number { HeaderValue::Number(text) } else { HeaderValue::Text(text) };
            self.packed.headers.push((name, value));
        }
        let text = self.text().unwrap_or_default();
        self.property = Some(behind(text.len()));
        Some(text)
    }

    fn properties(self) -> impl Iterator<Item = Property> {
        let property = self.property.map(|text| (PACKED.to_owned(), text));
        self.placed.into_iter().map(|(name, text, _)| (name, text)).chain(property)
    }
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
pub(crate) mod tests;

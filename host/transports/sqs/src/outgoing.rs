//! Converts messages to what SQS accepts: ten attributes, its character set, and the queue's size limit.

use pumphouse_contract::trace::TRACEPARENT;
use pumphouse_contract::{HeaderValue, Outgoing};
use sha2::{Digest, Sha256};

use crate::attributes::{Attribute, MOST};
use crate::packed::{Packed, entry_length};
use crate::{CONTENT_TYPE, ENCODING, PACKED, body, labels};

/// The message group for messages without an ordering key. FIFO queues require a group.
const DEFAULT_GROUP: &str = "pumphouse";

/// SQS's maximum length of message group ids and deduplication ids.
const LONGEST_ID: usize = 128;

/// The maximum message size that SQS allows for a queue.
const LARGEST: usize = 1_048_576;

/// Other programs read these attributes most often, so they are packed last.
const KEPT: [&str; 4] = [CONTENT_TYPE, "type", "traceparent", "tracestate"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(crate) fifo: bool,
    /// The maximum message size in bytes. `None` if it wasn't requested.
    pub(crate) limit: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wire {
    pub(crate) body: String,
    pub(crate) attributes: Vec<Attribute>,
    pub(crate) group: Option<String>,
    pub(crate) deduplication: Option<String>,
}

impl Wire {
    fn size(&self) -> usize {
        self.body.len() + self.attributes.iter().map(Attribute::size).sum::<usize>()
    }
}

/// # Errors
/// Says what SQS or the queue would reject.
pub(crate) fn fit(message: Outgoing, shape: Shape) -> Result<Wire, String> {
    let (text, encoding) = body::encode(&message.body);
    let group = shape.fifo.then(|| group_id(message.ordering_key.as_deref()));
    let deduplication = shape.fifo.then(|| deduplication_id(message.deduplication_id.as_deref()));
    let is_bare_copy = message.is_bare_copy();
    let mut own = labels::apply(message.headers);
    if let Some(content_type) = message.content_type {
        own.insert(0, Attribute::new(CONTENT_TYPE, HeaderValue::from(content_type)));
    }
    let fixed: Vec<_> =
        encoding.map(|it| Attribute::new(ENCODING, HeaderValue::from(it))).into_iter().collect();
    let mut wire = Wire { body: text, attributes: fixed, group, deduplication };
    if is_bare_copy {
        return bare_copy(wire, own, shape);
    }
    let Some(rejection) = message.rejection else {
        return ordinary(wire, own, shape, false);
    };
    let mut packed = Packed::new(&rejection);
    packed.ordering_key = message.ordering_key.filter(|key| wire.group.as_ref() != Some(key));
    let (attributes, rest) = place(own, MOST - 1 - wire.attributes.len());
    wire.attributes.extend(attributes);
    packed.headers = rest;
    wire.attributes.push(Attribute::new(PACKED, HeaderValue::from(packed.text())));
    within_limit(wire, shape)
}

/// A copy without metadata keeps the original's attributes, even if they are the metadata of an earlier copy.
fn bare_copy(wire: Wire, mut own: Vec<Attribute>, shape: Shape) -> Result<Wire, String> {
    ordinary(wire.clone(), own.clone(), shape, true).or_else(|_| {
        // The source may have derived it from a system attribute, which doesn't count towards the size.
        own.retain(|one| one.name != TRACEPARENT);
        ordinary(wire, own, shape, true)
    })
}

/// Sends a message unchanged or not at all. Its readers couldn't unpack attributes.
fn ordinary(
    mut wire: Wire,
    own: Vec<Attribute>,
    shape: Shape,
    is_copy: bool,
) -> Result<Wire, String> {
    for (at, one) in own.iter().enumerate() {
        let taken = own.iter().take(at).any(|other| other.name == one.name);
        let is_metadata = is_copy && !taken && one.name == PACKED;
        if let Some(problem) = problem(one, taken).filter(|_| !is_metadata) {
            return Err(format!("header {:?}: {problem}", one.name));
        }
    }
    wire.attributes.extend(own);
    let count = wire.attributes.len();
    if count > MOST {
        return Err(format!(
            "it needs {count} attributes with those for the body's type and encoding, and SQS takes {MOST}"
        ));
    }
    within_limit(wire, shape)
}

fn within_limit(wire: Wire, shape: Shape) -> Result<Wire, String> {
    let (size, most) = (wire.size(), shape.limit.unwrap_or(LARGEST));
    if size <= most {
        return Ok(wire);
    }
    let encoded = wire.attributes.iter().any(|one| one.name == ENCODING);
    let base64 = if encoded { " and its binary body as base64" } else { "" };
    Err(format!(
        "it has {size} bytes with its attributes{base64}, and the queue takes {most}; raise the queue's MaximumMessageSize or send less"
    ))
}

/// Separates the attributes to send as they are, at most `room`, from those to pack.
fn place(own: Vec<Attribute>, room: usize) -> (Vec<Attribute>, Vec<Attribute>) {
    let mut placed: Vec<Attribute> = Vec::with_capacity(own.len());
    let mut packed = Vec::new();
    for attribute in own {
        let taken = placed.iter().any(|other| other.name == attribute.name);
        let to = if problem(&attribute, taken).is_none() { &mut placed } else { &mut packed };
        to.push(attribute);
    }
    // Pack those first that add the least to the JSON text.
    placed.sort_by_cached_key(|one| (!KEPT.contains(&one.name.as_str()), entry_length(one)));
    let kept = placed.iter().filter(|one| KEPT.contains(&one.name.as_str())).count();
    let excess = placed.len().saturating_sub(room);
    let from = kept.min(placed.len() - excess);
    packed.extend(placed.drain(from..from + excess));
    (placed, packed)
}

fn problem(attribute: &Attribute, taken: bool) -> Option<&'static str> {
    if taken {
        return Some("there are two of that name, and SQS takes one");
    }
    if attribute.name == PACKED || attribute.name == ENCODING {
        return Some("the name is the host's own");
    }
    attribute.problem()
}

fn group_id(key: Option<&str>) -> String {
    key.map_or_else(|| DEFAULT_GROUP.to_owned(), identifier)
}

/// Messages without an id get a random one, so that SQS doesn't drop a message with the same body.
fn deduplication_id(id: Option<&str>) -> String {
    id.map_or_else(|| format!("{:032x}", rand::random::<u128>()), identifier)
}

/// Returns the text if a FIFO queue accepts it as an id, and otherwise its hash.
fn identifier(text: &str) -> String {
    let allowed = text.bytes().all(|byte| byte.is_ascii_graphic());
    if allowed && (1..=LONGEST_ID).contains(&text.len()) {
        return text.to_owned();
    }
    Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
mod tests;

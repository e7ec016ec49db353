//! Converts messages to what Pub/Sub accepts: 100 attributes with short names and values, and 10 MB.

use bytes::{Bytes, BytesMut};
use pumphouse_contract::copy::{names, shorten};
use pumphouse_contract::{HeaderValue, Outgoing, Packed, RejectionMetadata};
use sha2::{Digest, Sha256};

use crate::packed::{self, LONGEST_VALUE};
use crate::{CONTENT_TYPE, ENCODING};

/// Pub/Sub's maximum number of attributes per message.
pub(crate) const MOST: usize = 100;

/// Pub/Sub's maximum length of an attribute's name, in bytes.
pub(crate) const LONGEST_NAME: usize = 256;

/// Pub/Sub's maximum length of an ordering key, in bytes.
pub(crate) const LONGEST_KEY: usize = 1_024;

/// Pub/Sub's maximum size of a publish request, in bytes.
pub(crate) const MOST_BYTES: usize = 10_000_000;

/// Room in a request for the topic's name and the encoding of the fields.
const FRAME: usize = 2_048;

/// Google reserves names with this prefix.
const GOOGLE: &str = "goog";

/// Pub/Sub's client libraries add these attributes, and add them again when a message is published again.
const CLIENT: &str = "googclient_";

/// Pub/Sub adds these attributes to messages that its own dead-letter policy forwards.
const MOVED: &str = "CloudPubSubDeadLetterSource";

/// Marks a message without a body and attributes, which Pub/Sub would reject.
pub(crate) const EMPTY: &str = "empty";

/// Other programs read these attributes most often, so they are packed last.
const KEPT: [&str; 4] = [CONTENT_TYPE, "type", "traceparent", "tracestate"];

pub(crate) type Header = (String, HeaderValue);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wire {
    pub(crate) data: Bytes,
    pub(crate) attributes: Vec<(String, String)>,
    /// Empty if the message has none.
    pub(crate) key: String,
}

impl Wire {
    fn size(&self) -> usize {
        let attributes = self.attributes.iter().map(|(name, value)| name.len() + value.len());
        self.data.len() + self.key.len() + attributes.sum::<usize>()
    }
}

/// # Errors
/// Says what Pub/Sub would reject.
pub(crate) fn fit(message: Outgoing) -> Result<Wire, String> {
    let is_bare_copy = message.is_bare_copy();
    let Outgoing { headers, content_type, ordering_key, body, rejection, .. } = message;
    let key = ordering_key.unwrap_or_default();
    let content_type = content_type.map(|it| (CONTENT_TYPE.to_owned(), HeaderValue::Text(it)));
    let headers = headers.iter().map(|(name, value)| (name.to_owned(), value.clone()));
    let own = content_type.into_iter().chain(headers);
    let own = own.filter(|(name, _)| !name.starts_with(MOVED));
    let (wire, most) = match rejection {
        Some(rejection) if !is_bare_copy => {
            (copy(own.collect(), &key, body, &rejection), MOST_BYTES - FRAME)
        }
        _ => {
            let own = own.filter(|(name, _)| !name.starts_with(CLIENT));
            (ordinary(own, &key, body, is_bare_copy)?, MOST_BYTES)
        }
    };
    let size = wire.size();
    if size > most {
        return Err(format!(
            "it has {size} bytes with its attributes, and Pub/Sub takes {most}: send less"
        ));
    }
    Ok(wire)
}

/// Sends a message without metadata unchanged or not at all, because its readers couldn't unpack headers. A copy may
/// contain the packed headers of an earlier copy.
fn ordinary(
    own: impl Iterator<Item = Header>,
    key: &str,
    data: Bytes,
    is_copy: bool,
) -> Result<Wire, String> {
    let mut attributes: Vec<(String, String)> = Vec::new();
    for (name, value) in own {
        let taken = attributes.iter().any(|(other, _)| *other == name);
        let text = match value {
            HeaderValue::Text(text) if is_copy && !taken && packed::is_own(&name) => text,
            value => {
                let text = text(&name, value, taken);
                text.map_err(|(_, why)| format!("header {name:?}: {why}"))?
            }
        };
        attributes.push((name, text));
    }
    if attributes.len() > MOST {
        let count = attributes.len();
        return Err(format!("it has {count} attributes, and Pub/Sub takes {MOST}: send fewer"));
    }
    if attributes.is_empty() && data.is_empty() {
        attributes.push((ENCODING.to_owned(), EMPTY.to_owned()));
    }
    Ok(Wire { data, attributes, key: identifier(key) })
}

/// Returns the attribute's value. If Pub/Sub would reject it, returns the header's value and the reason.
fn text(
    name: &str,
    value: HeaderValue,
    taken: bool,
) -> Result<String, (HeaderValue, &'static str)> {
    let problem = match &value {
        _ if taken => Some("there are two of that name, and Pub/Sub takes one"),
        _ if name == ENCODING || packed::is_own(name) => Some("the name is the host's own"),
        _ if name.is_empty() => Some("it has no name"),
        _ if name.len() > LONGEST_NAME => Some("its name is longer than 256 bytes"),
        _ if name.starts_with(GOOGLE) => Some("names that begin with goog are Google's own"),
        HeaderValue::Binary(_) => Some("it is of bytes, and Pub/Sub takes texts"),
        _ if value.len() > LONGEST_VALUE => Some("it is longer than 1024 bytes"),
        _ => None,
    };
    match (problem, value) {
        (None, HeaderValue::Text(text) | HeaderValue::Number(text)) => Ok(text),
        (problem, value) => Err((value, problem.unwrap_or_default())),
    }
}

fn copy(own: Vec<Header>, key: &str, body: Bytes, rejection: &RejectionMetadata) -> Wire {
    let short = |(name, value): (&str, String)| (name.to_owned(), shorten(&value, LONGEST_VALUE));
    let mut metadata: Vec<_> = rejection.pairs().into_iter().map(short).collect();
    let room = MOST - metadata.len();
    let wire_key = identifier(key);
    let sorted = Sorted::new(own, (wire_key != key).then(|| key.to_owned()));
    let (attributes, behind) = sorted.clone().beside(room).unwrap_or_else(|| sorted.behind(room));
    let data = match behind {
        None => body,
        Some(text) => {
            let mut data = BytesMut::with_capacity(body.len() + text.len());
            data.extend_from_slice(&body);
            data.extend_from_slice(text.as_bytes());
            data.freeze()
        }
    };
    metadata.extend(attributes);
    Wire { data, attributes: metadata, key: wire_key }
}

/// The headers of a copy.
#[derive(Debug, Clone)]
struct Sorted {
    /// Name, value, and whether it is a number. The last one is packed first.
    placed: Vec<(String, String, bool)>,
    packed: Packed,
}

/// The attributes, and the packed text if it follows the body.
type Arranged = (Vec<(String, String)>, Option<String>);

impl Sorted {
    fn new(own: Vec<Header>, ordering_key: Option<String>) -> Self {
        let mut sorted = Self {
            placed: Vec::with_capacity(own.len()),
            packed: Packed { ordering_key, ..Packed::default() },
        };
        for (name, value) in own {
            if names::RESERVED.contains(&&*name) || names::COUNTERS.contains(&&*name) {
                continue;
            }
            let number = matches!(value, HeaderValue::Number(_));
            let taken = sorted.placed.iter().any(|(other, ..)| *other == name);
            match text(&name, value, taken) {
                Ok(text) => sorted.placed.push((name, text, number)),
                Err((value, _)) => sorted.packed.headers.push((name, value)),
            }
        }
        // Small attributes take the least room in the JSON, so they are packed first.
        sorted.placed.sort_by_key(|(name, value, _)| {
            (!KEPT.contains(&name.as_str()), std::cmp::Reverse(name.len() + value.len()))
        });
        sorted
    }

    /// Puts the packed text into attributes. `None` if there is no room for it.
    fn beside(mut self, room: usize) -> Option<Arranged> {
        loop {
            let text = self.text();
            let parts = text.len().div_ceil(LONGEST_VALUE);
            if parts > room {
                return None;
            }
            if self.placed.len() + parts <= room {
                let parts = packed::attributes(&text);
                // Characters can't be split, so the text may need one more attribute.
                if self.placed.len() + parts.len() <= room {
                    return Some((self.attributes(parts), None));
                }
            }
            self.pack_one()?;
        }
    }

    /// Puts the packed text after the body.
    fn behind(mut self, room: usize) -> Arranged {
        while self.placed.len() >= room && self.pack_one().is_some() {}
        let text = self.text();
        (self.attributes(vec![packed::behind(text.len())]), Some(text))
    }

    fn pack_one(&mut self) -> Option<()> {
        let (name, text, number) = self.placed.pop()?;
        let value = if number { HeaderValue::Number(text) } else { HeaderValue::Text(text) };
        self.packed.headers.push((name, value));
        Some(())
    }

    /// Returns an empty string if nothing is packed.
    fn text(&mut self) -> String {
        let numbers = self.placed.iter().filter(|(.., number)| *number);
        self.packed.numbers = numbers.map(|(name, ..)| name.clone()).collect();
        if self.packed.is_empty() { String::new() } else { self.packed.text() }
    }

    fn attributes(self, own: Vec<(String, String)>) -> Vec<(String, String)> {
        self.placed.into_iter().map(|(name, text, _)| (name, text)).chain(own).collect()
    }
}

/// Returns the key if Pub/Sub accepts its length, and otherwise its hash.
fn identifier(key: &str) -> String {
    if key.len() <= LONGEST_KEY {
        return key.to_owned();
    }
    Sha256::digest(key).iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
#[path = "outgoing_tests.rs"]
pub(crate) mod tests;

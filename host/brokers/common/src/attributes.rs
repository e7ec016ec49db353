//! Converts headers to a broker's attributes and back.
//!
//! A broker whose attributes are plain text describes its limits as [`AttributeRules`]. An ordinary
//! message is sent unchanged or refused. A dead letter must not be refused because of its headers
//! (C-11), so the headers that the broker can't store are packed as JSON.
//!
//! A *bare copy* is a dead letter that has no rejection metadata, because there was no space for
//! any.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bytes::Bytes;
use pumphouse_contract::copy::names;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{
    HeaderValue, Message, Outgoing, Reason, RejectionMetadata, TextError, host_headers, text_error,
};
use sha2::{Digest, Sha256};

use crate::packed::{Packed, trailer_marker, value_to_text};

/// The attribute for the body's media type.
pub const CONTENT_TYPE: &str = "content-type";
/// The attribute that says how the body is encoded, if the broker would refuse the original.
pub const ENCODING: &str = "pumphouse-encoding";
/// The value of [`ENCODING`] for an empty body.
pub const EMPTY: &str = "empty";
/// The attribute for the packed JSON of a dead letter.
pub const PACKED: &str = "pumphouse";
/// Other programs read these headers most often, and can't read them from our JSON. So they are
/// packed only if packing all other headers isn't enough.
pub const PACK_LAST: [&str; 4] = [CONTENT_TYPE, "type", "traceparent", "tracestate"];

/// A name and a value.
pub type Attribute = (String, String);
type Header = (String, HeaderValue);

/// The limit for all attributes of a message together.
#[derive(Debug, Clone, Copy)]
pub enum TotalLimit {
    /// The maximum number of attributes.
    Count(usize),
    /// The maximum size. Each attribute takes two bytes for separators.
    Bytes(usize),
}

impl TotalLimit {
    fn max(self) -> usize {
        let (Self::Count(max) | Self::Bytes(max)) = self;
        max
    }

    /// How much of the limit an attribute uses.
    fn cost(self, name: &str, value_length: usize) -> usize {
        match self {
            Self::Count(_) => 1,
            Self::Bytes(_) => name.len() + value_length + 2,
        }
    }

    fn total_cost(self, attributes: &[Attribute]) -> usize {
        attributes.iter().map(|(name, value)| self.cost(name, value.len())).sum()
    }
}

/// A broker's rules and limits for attributes.
#[derive(Debug, Clone, Copy)]
pub struct AttributeRules {
    /// The limit for all attributes together.
    pub total: TotalLimit,
    /// The maximum size of one value. If the packed JSON is longer, it continues in the attributes
    /// `pumphouse-2`, `pumphouse-3` and so on.
    pub max_value_bytes: Option<usize>,
    /// The maximum size of one value of the rejection metadata. Longer values are shortened.
    pub max_metadata_bytes: usize,
    /// Whether the broker drops attributes with empty values.
    pub drops_empty_values: bool,
    /// The text that is sent instead of an empty body. `None` if the broker accepts an empty body
    /// in a message that has attributes.
    pub empty_body_placeholder: Option<&'static str>,
    /// Headers to pack last, in addition to [`PACK_LAST`].
    pub pack_last: &'static [&'static str],
    /// Checks the broker's other rules for a name and a value. The error says which one is broken.
    pub check: fn(&str, &str) -> Result<(), &'static str>,
}

impl AttributeRules {
    /// Returns the attributes and the body to send. The parameter `attributes` has any that the
    /// caller needs itself. They come first in the result, and `check` isn't applied to them. If
    /// the caller had to replace a dead letter's ordering key, it passes the old key as
    /// `original_key`, which is then packed into the JSON.
    ///
    /// # Errors
    /// Says why the broker would refuse the headers. Copies with metadata never fail.
    pub fn encode(
        &self,
        message: &Outgoing,
        mut attributes: Vec<Attribute>,
        original_key: Option<String>,
    ) -> Result<(Vec<Attribute>, Bytes), TextError> {
        let content_type = message.content_type.as_deref().map(HeaderValue::from);
        let content_type = content_type.iter().map(|value| (CONTENT_TYPE, value));
        let headers = content_type.chain(message.headers.iter());

        let Some(metadata) = metadata_to_send(message) else {
            for (name, value) in headers {
                let is_duplicate = attributes.iter().any(|(other, _)| other == name);
                // The rejected message may already have been a dead letter, with packed JSON. A
                // bare copy keeps those attributes, although their names are reserved.
                let is_earlier_json = message.is_bare_copy() && self.is_packed_name(name);
                let text = match value {
                    HeaderValue::Text(text) if is_earlier_json && !is_duplicate => text,
                    _ => self
                        .check_header(name, value, is_duplicate)
                        .map_err(|problem| text_error!("header {name:?}: {problem}"))?,
                };
                attributes.push((name.to_owned(), text.to_owned()));
            }
            let body = self.encode_body(&message.body, &mut attributes);
            self.check_total(&attributes)?;
            return Ok((attributes, body));
        };

        for (name, value) in metadata.pairs() {
            if !(value.is_empty() && self.drops_empty_values) {
                attributes.push((name.to_owned(), shorten(&value, self.max_metadata_bytes)));
            }
        }
        let mut body = self.encode_body(&message.body, &mut attributes);
        let available = self.total.max().saturating_sub(self.total.total_cost(&attributes));
        let packer = Packer::new(self, headers, original_key, available);
        let packed = packer.clone().pack_into_attributes();
        attributes.extend(packed.unwrap_or_else(|| packer.pack_into_trailer(&mut body)));
        Ok((attributes, body))
    }

    /// Reverses [`encode`](Self::encode). If the message is a dead letter, restores its packed
    /// headers. Their JSON may be at the end of the body, so they are restored only if
    /// `is_body_intact`. Attributes are sorted by name, and packed headers follow them. The caller
    /// sets the message's id and time.
    #[must_use]
    pub fn decode(
        &self,
        mut attributes: BTreeMap<String, String>,
        ordering_key: String,
        mut body: Bytes,
        is_body_intact: bool,
    ) -> Message {
        let mut packed = Packed::default();
        let reason = attributes.get(names::REJECTION_REASON);
        if is_body_intact && reason.is_some_and(|it| Reason::from_wire_name(it).is_some()) {
            packed = self.take_packed(&mut attributes, &mut body).unwrap_or_default();
            if self.drops_empty_values {
                attributes.entry(names::ORIGINAL_MESSAGE_TYPE.to_owned()).or_default();
            }
        }
        if body == self.empty_body_placeholder.unwrap_or_default()
            && attributes.get(ENCODING).is_some_and(|encoding| encoding == EMPTY)
        {
            attributes.remove(ENCODING);
            body.clear();
        }
        let mut headers: Vec<Header> = attributes
            .into_iter()
            .filter(|(name, _)| !names::COUNTERS.contains(&name.as_str()))
            .map(|(name, text)| match packed.numbers.contains(&name) {
                true => (name, HeaderValue::Number(text)),
                false => (name, HeaderValue::Text(text)),
            })
            .chain(packed.headers)
            .collect();
        let ordering_key = packed.ordering_key.unwrap_or(ordering_key);
        Message {
            content_type: take_content_type(&mut headers),
            headers: headers.into_iter().collect(),
            ordering_key: if ordering_key.is_empty() { None } else { Some(ordering_key) },
            body,
            ..Message::default()
        }
    }

    /// Removes the packed JSON from a copy and parses it. Changes nothing if the JSON is missing or
    /// invalid.
    pub fn take_packed(
        &self,
        attributes: &mut BTreeMap<String, String>,
        body: &mut Bytes,
    ) -> Option<Packed> {
        let names = (0..).map(packed_name).take_while(|name| self.is_packed_name(name));
        let parts: Vec<&str> =
            names.map_while(|name| attributes.get(&name).map(String::as_str)).collect();
        let packed = Packed::take(&parts.concat(), body)?;
        for index in 0..parts.len() {
            attributes.remove(&packed_name(index));
        }
        Some(packed)
    }

    /// Returns the attribute's value, or why the header can't be an attribute.
    fn check_header<'a>(
        &self,
        name: &str,
        value: &'a HeaderValue,
        is_duplicate: bool,
    ) -> Result<&'a str, TextError> {
        let text = value.as_str().ok_or("the value is binary, and the broker accepts only text")?;
        (self.check)(name, text)?;
        if is_duplicate {
            return Err("the name is used twice".into());
        }
        if name == ENCODING || self.is_packed_name(name) {
            return Err("the name is reserved for Pumphouse".into());
        }
        if text.is_empty() && self.drops_empty_values {
            return Err("the value is empty, and the broker would drop it".into());
        }
        match self.max_value_bytes {
            Some(max) if text.len() > max => {
                Err(text_error!("the value is longer than {max} bytes"))
            }
            _ => Ok(text),
        }
    }

    fn check_total(&self, attributes: &[Attribute]) -> Result<(), TextError> {
        let (used, max) = (self.total.total_cost(attributes), self.total.max());
        match self.total {
            _ if used <= max => Ok(()),
            TotalLimit::Count(_) => {
                Err(text_error!("too many headers: {used} attributes, limit {max}"))
            }
            TotalLimit::Bytes(_) => {
                Err(text_error!("headers too large: {used} bytes, limit {max}"))
            }
        }
    }

    /// Returns the body to send. If the broker would refuse an empty body, returns the placeholder,
    /// if any, and adds an attribute that says that the body is empty.
    fn encode_body(&self, body: &Bytes, attributes: &mut Vec<Attribute>) -> Bytes {
        if body.is_empty() && (self.empty_body_placeholder.is_some() || attributes.is_empty()) {
            attributes.push((ENCODING.to_owned(), EMPTY.to_owned()));
            return Bytes::from(self.empty_body_placeholder.unwrap_or_default());
        }
        body.clone()
    }

    /// Whether the name is reserved for packed JSON.
    fn is_packed_name(&self, name: &str) -> bool {
        let Some(suffix) = name.strip_prefix(PACKED) else { return false };
        let digits = suffix.strip_prefix('-').unwrap_or_default();
        let is_numbered = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        suffix.is_empty() || (is_numbered && self.max_value_bytes.is_some())
    }

    /// Splits packed JSON into as many attributes as it needs.
    fn split_json(&self, mut json: &str) -> Vec<Attribute> {
        let mut parts = Vec::new();
        while !json.is_empty() {
            let end = json.floor_char_boundary(self.max_value_bytes.unwrap_or(usize::MAX));
            let (part, rest) = json.split_at(end);
            parts.push((packed_name(parts.len()), part.to_owned()));
            json = rest;
        }
        parts
    }
}

/// Moves the headers of a dead letter into the packed JSON, one by one, until the remaining headers
/// fit into the broker's attributes.
#[derive(Clone)]
struct Packer<'a> {
    rules: &'a AttributeRules,
    /// How much of the broker's limit the headers may use.
    available: usize,
    /// The headers that aren't packed. The last one is packed next.
    plain: Vec<Header>,
    packed: Packed,
}

impl<'a> Packer<'a> {
    /// Packs the headers that can't be attributes. Drops delivery counters and earlier rejection
    /// metadata.
    fn new(
        rules: &'a AttributeRules,
        headers: impl Iterator<Item = (&'a str, &'a HeaderValue)>,
        ordering_key: Option<String>,
        available: usize,
    ) -> Self {
        let mut plain: Vec<Header> = Vec::new();
        let mut packed = Packed { ordering_key, ..Packed::default() };
        for (name, value) in headers {
            if names::RESERVED.contains(&name) || names::COUNTERS.contains(&name) {
                continue;
            }
            let is_duplicate = plain.iter().any(|(other, _)| other == name);
            match rules.check_header(name, value, is_duplicate) {
                Ok(_) => plain.push((name.to_owned(), value.clone())),
                Err(_) => packed.headers.push((name.to_owned(), value.clone())),
            }
        }
        let size = |(name, value): &Header| name.len() + value.len();
        match rules.total {
            // Pack the smallest header first. Each frees one attribute, and the smallest adds the
            // least JSON.
            TotalLimit::Count(_) => plain.sort_by_key(|header| Reverse(size(header))),
            // Pack the largest header first, because it frees the most bytes.
            TotalLimit::Bytes(_) => plain.sort_by_key(size),
        }
        plain.sort_by_key(|(name, _)| {
            !PACK_LAST.iter().chain(rules.pack_last).any(|last| last == name)
        });
        Self { rules, available, plain, packed }
    }

    /// Stores the JSON in attributes. Returns `None` if it doesn't fit.
    fn pack_into_attributes(mut self) -> Option<Vec<Attribute>> {
        loop {
            let parts = self.rules.split_json(&self.build_json());
            if self.fits(&parts) {
                return Some(self.finish(parts));
            }
            match self.rules.total {
                TotalLimit::Count(_) if parts.len() <= self.available => self.pack_next()?,
                // Packing more would only make the JSON longer.
                _ => return None,
            }
        }
    }

    /// Appends the JSON to the body. Returns the attributes: the headers that aren't packed, and a
    /// marker with the length of the JSON.
    fn pack_into_trailer(mut self, body: &mut Bytes) -> Vec<Attribute> {
        let marker = |length| vec![(PACKED.to_owned(), trailer_marker(length))];
        let largest_marker = marker(usize::MAX);
        while !self.fits(&largest_marker) && self.pack_next().is_some() {}
        let json = self.build_json();
        *body = [body.as_ref(), json.as_bytes()].concat().into();
        self.finish(marker(json.len()))
    }

    fn fits(&self, json_parts: &[Attribute]) -> bool {
        let total = self.rules.total;
        let plain = self.plain.iter().map(|(name, value)| total.cost(name, value.len()));
        plain.sum::<usize>() + total.total_cost(json_parts) <= self.available
    }

    /// Packs one more header. Returns `None` if all headers are already packed.
    fn pack_next(&mut self) -> Option<()> {
        self.plain.pop().map(|header| self.packed.headers.push(header))
    }

    /// The packed JSON, or an empty string if no JSON is needed.
    fn build_json(&mut self) -> String {
        let numbers =
            self.plain.iter().filter(|(_, value)| matches!(value, HeaderValue::Number(_)));
        self.packed.numbers = numbers.map(|(name, _)| name.clone()).collect();
        if self.packed.is_empty() { String::new() } else { self.packed.to_json() }
    }

    fn finish(self, json_parts: Vec<Attribute>) -> Vec<Attribute> {
        let plain = self.plain.into_iter().map(|(name, value)| (name, value_to_text(&value)));
        plain.chain(json_parts).collect()
    }
}

/// The rejection metadata of a copy. `None` for other messages, and for copies that have no space
/// for any.
#[must_use]
pub fn metadata_to_send(message: &Outgoing) -> Option<&RejectionMetadata> {
    if message.is_bare_copy() { None } else { message.rejection.as_ref() }
}

/// Whether this message is a dead letter that a redrive returns to its source. Such a message has
/// its original sender's properties, so it may keep even those that a handler isn't allowed to set.
/// A handler can't forge the headers that mark a redrive (P-6).
#[must_use]
pub fn is_redriven(message: &Outgoing) -> bool {
    message.rejection.is_none() && host_headers::is_redriven(&message.headers)
}

/// A replacement for an ordering key or an id that the broker would refuse: its SHA-256 in
/// hexadecimal.
#[must_use]
pub fn hash_key(key: &str) -> String {
    hex::encode(Sha256::digest(key))
}

/// The name of the attribute for one part of the packed JSON: `pumphouse`, `pumphouse-2` and so on.
fn packed_name(index: usize) -> String {
    if index == 0 { PACKED.to_owned() } else { format!("{PACKED}-{}", index + 1) }
}

/// Removes the header with the media type, and returns its value.
pub fn take_content_type(headers: &mut Vec<(String, HeaderValue)>) -> Option<String> {
    let is_content_type =
        |(name, value): &Header| name == CONTENT_TYPE && matches!(value, HeaderValue::Text(_));
    let index = headers.iter().position(is_content_type)?;
    headers.remove(index).1.as_str().map(str::to_owned)
}

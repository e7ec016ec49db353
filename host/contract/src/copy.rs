//! Dead letters, and the headers that the host reserves for them (C-7, C-11).
//!
//! When a message is rejected, the host publishes a copy of it with [`RejectionMetadata`], and then
//! removes the original.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::decide::RejectionCause;
pub use crate::header_names as names;
pub use crate::host_headers::is_dead_letter;
use crate::host_headers::{
    is_redriven, make_room_for_rejection, remove_redrive_headers, without_rejection,
};
use crate::message::TYPE_HEADER;
use crate::text::shorten;
use crate::{Count, Diagnosis, Headers, Message, Reason, Timestamp};

/// The maximum length of each metadata text except the description, in bytes. Shortening
/// `originalMessageType` loses nothing, because the copy also has the original's type header.
const MAX_TEXT: usize = 1_024;

/// If a destination refuses a copy as too large, its description is shortened to this many bytes.
pub const SHORT_DESCRIPTION: usize = 256;

/// A message to publish.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outgoing {
    /// The sender's headers.
    pub headers: Headers,
    /// The media type of the body.
    pub content_type: Option<String>,
    /// Messages with the same key stay in order.
    pub ordering_key: Option<String>,
    /// A broker that deduplicates drops the second of two messages with the same id. Sinks may
    /// hash it.
    pub deduplication_id: Option<String>,
    /// The broker delivers the message only after this time. Never zero.
    pub delay: Option<Duration>,
    /// The body.
    pub body: Bytes,
    /// The rejection metadata, if this is a dead letter.
    pub rejection: Option<RejectionMetadata>,
}

impl From<Message> for Outgoing {
    fn from(Message { headers, content_type, ordering_key, body, .. }: Message) -> Self {
        Self { headers, content_type, ordering_key, body, ..Self::default() }
    }
}

impl Outgoing {
    /// Makes a dead letter smaller, after its destination has refused it. If the description is
    /// long, shortens it. If it is short already, drops the less useful half of the remaining
    /// metadata fields. `rejectionReason` is the last field to go. Returns false if there is
    /// nothing left to drop.
    pub fn reduce_metadata(&mut self) -> bool {
        let Some(metadata) = self.rejection.as_mut().filter(|it| it.kept > 0) else {
            return false;
        };
        if metadata.message.len() > SHORT_DESCRIPTION {
            metadata.message = shorten(&metadata.message, SHORT_DESCRIPTION);
        } else {
            metadata.kept /= 2;
        }
        true
    }

    /// Whether this is a dead letter without any metadata, because there was no room for it. Sinks
    /// publish its headers unchanged, even one whose name they normally reserve for themselves,
    /// such as `pumphouse`.
    #[must_use]
    pub fn is_bare_copy(&self) -> bool {
        self.rejection.as_ref().is_some_and(|metadata| metadata.kept == 0)
    }
}

/// The cause of a rejection, in a form that programs can read. The host uses it to refuse unsafe
/// redrives (D-5), and to group dead letters by their error. A handler chooses the reason and the
/// description of its rejection, but can't set this code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CauseCode {
    /// The handler's transaction is committed, so a redrive must not repeat it (T-7).
    Committed,
    /// The source couldn't decode the message, so its body needs correcting.
    Undecodable,
    /// The call failed. The description is the host's explanation followed by the fault's own text,
    /// as in `handler failed (trap): boom`. This number is the byte offset of `boom`.
    Fault(u32),
}

impl CauseCode {
    /// Reads the value of `rejectionCause`.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        match value {
            "Committed" => Some(Self::Committed),
            "Undecodable" => Some(Self::Undecodable),
            _ => value.strip_prefix("Fault:")?.parse().ok().map(Self::Fault),
        }
    }

    fn wire_value(self) -> String {
        match self {
            Self::Committed => "Committed".to_owned(),
            Self::Undecodable => "Undecodable".to_owned(),
            Self::Fault(offset) => format!("Fault:{offset}"),
        }
    }

    /// The byte at which the fault's own text starts in the description. `None` without a fault.
    #[must_use]
    pub fn fault_offset(self) -> Option<u32> {
        match self {
            // The host's explanation is always the same here, so the offset can be computed, and
            // the header needn't contain it.
            Self::Committed => RejectionCause::Committed(String::new()).fault_offset(),
            Self::Undecodable => None,
            Self::Fault(offset) => Some(offset),
        }
    }
}

/// The extra headers of a copy, which say why and where the original was rejected.
///
/// A sink writes one header for each field, or packs several fields into one header if its broker
/// allows only a few.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionMetadata {
    /// `originalTopic`.
    pub original_topic: String,
    /// `originalMessageType`.
    pub original_message_type: String,
    /// `rejectionReason`.
    pub reason: Reason,
    /// `rejectionCause`.
    pub cause: Option<CauseCode>,
    /// `rejectionMessage`.
    pub message: String,
    /// `rejectionTimestamp`.
    pub timestamp: Timestamp,
    /// `originalMessageId`.
    pub original_message_id: String,
    /// `originalTimestamp`.
    pub original_timestamp: Option<Timestamp>,
    /// `rejectedBy`.
    pub rejected_by: String,
    /// `deliveryCount`.
    pub deliveries: u32,
    /// How many of the fields above are written, in the order of `pairs`.
    /// `Outgoing::reduce_metadata` lowers this number.
    pub kept: usize,
    /// Only the host's store gets it.
    pub diagnosis: Option<Arc<Diagnosis>>,
}

impl RejectionMetadata {
    /// Adds all fields to the headers of a copy in the host's store, even those that the broker had
    /// no room for.
    pub fn add_all_to(self, headers: &mut Headers) {
        if let Some(diagnosis) = &self.diagnosis {
            diagnosis.add_to(headers);
        }
        for (name, value) in (Self { kept: usize::MAX, ..self }).pairs() {
            headers.set(name, value);
        }
    }

    /// The names and values to write. The most useful come first.
    #[must_use]
    pub fn pairs(&self) -> Vec<(&'static str, String)> {
        let mut pairs = vec![
            (names::REJECTION_REASON, self.reason.wire_name().to_owned()),
            (names::DELIVERY_COUNT, self.deliveries.to_string()),
            (names::ORIGINAL_MESSAGE_ID, self.original_message_id.clone()),
            (names::ORIGINAL_TOPIC, self.original_topic.clone()),
            (names::REJECTION_MESSAGE, self.message.clone()),
            (names::REJECTED_BY, self.rejected_by.clone()),
            (names::REJECTION_TIMESTAMP, self.timestamp.rfc3339()),
            (names::ORIGINAL_MESSAGE_TYPE, self.original_message_type.clone()),
        ];

        if let Some(cause) = self.cause {
            let position = match cause {
                // Right after the reason, because a redrive needs these codes. Only the reason
                // matters more, because readers recognize a dead letter by that header.
                CauseCode::Committed | CauseCode::Undecodable => 1,
                // Right after the description, because this value is an offset into it.
                CauseCode::Fault(_) => 5,
            };
            pairs.insert(position, (names::REJECTION_CAUSE, cause.wire_value()));
        }
        pairs.extend(self.original_timestamp.map(|at| (names::ORIGINAL_TIMESTAMP, at.rfc3339())));
        pairs.truncate(self.kept);
        pairs.retain(|(name, value)| *name != names::REJECTION_MESSAGE || !value.is_empty());
        pairs
    }
}

/// Replaces characters that some brokers refuse by U+FFFD: U+FFFE, U+FFFF, and control characters
/// except tabs and line breaks.
#[must_use]
pub fn clean(text: &str) -> String {
    let is_refused = |c: char| match c {
        '\t' | '\n' | '\r' => false,
        '\u{fffe}' | '\u{ffff}' => true,
        c => c.is_control(),
    };
    text.replace(is_refused, "\u{fffd}")
}

/// The delivery count in a dead letter's headers. 0 if it's missing or invalid.
#[must_use]
pub fn count_in_copy(headers: &Headers) -> Count {
    Count(headers.text(names::DELIVERY_COUNT).and_then(|text| text.parse().ok()).unwrap_or(0))
}

/// When a dead letter was rejected. `None` if its headers don't say.
#[must_use]
pub fn rejected_at(headers: &Headers) -> Option<Timestamp> {
    Timestamp::parse(headers.text(names::REJECTION_TIMESTAMP)?)
}

/// Whether another tool has moved a dead letter back to the source that rejected it (C-7). `origin`
/// is the name that the host writes into this source's dead letters.
fn was_moved_back(headers: &Headers, origin: &str) -> bool {
    is_dead_letter(headers) && headers.text(names::ORIGINAL_TOPIC) == Some(origin)
}

/// Returns the message as its handler sees it. Clones the message only if it must change.
///
/// Hides the headers that look like a broker's delivery counter (C-6), and the history of redrives.
/// Also hides the rejection metadata of a dead letter that was moved back to `origin` (C-7).
#[must_use]
pub fn for_handler(message: &Arc<Message>, origin: &str, reads_dead_letters: bool) -> Arc<Message> {
    let hides_rejection = !reads_dead_letters && was_moved_back(&message.headers, origin);
    let hides_history = !reads_dead_letters && is_redriven(&message.headers);
    let is_hidden = |name: &str| names::COUNTERS.contains(&name) || name == names::AMQP_ORIGINAL;

    let content_type = content_type_in_headers(message);
    let has_hidden = message.headers.iter().any(|(name, _)| is_hidden(name));
    if !(hides_rejection || hides_history || has_hidden || content_type.is_some()) {
        return message.clone();
    }

    let mut message = Message::clone(message);
    if hides_rejection {
        message.headers = without_rejection(&message.headers);
    }
    if hides_history {
        remove_redrive_headers(&mut message.headers, &names::HISTORY);
    }
    message.headers.retain(|name| !is_hidden(name));
    message.content_type = message.content_type.or(content_type);
    Arc::new(message)
}

/// Returns the media type from a header, if the message's `content_type` isn't set. The header
/// stays in the message, so that a dead letter keeps the sender's spelling of its name.
fn content_type_in_headers(message: &Message) -> Option<String> {
    if message.content_type.is_some() {
        return None;
    }
    let mut headers = message.headers.iter().filter(|(name, _)| crate::is_content_type(name));
    headers.find_map(|(_, value)| value.as_str()).map(str::to_owned)
}

/// The headers that would make a message pass for a dead letter. `pumphouse publish` refuses them.
#[must_use]
pub fn forged_metadata(headers: &Headers) -> Vec<&str> {
    if !is_dead_letter(headers) {
        return Vec::new();
    }
    headers.iter().map(|(name, _)| name).filter(|name| names::RESERVED.contains(name)).collect()
}

/// The headers of a dead letter's original, as its handler saw them.
#[must_use]
pub fn original_headers(dead_letter: &Headers) -> Headers {
    let mut headers = without_rejection(dead_letter);
    remove_redrive_headers(&mut headers, &names::HISTORY);
    headers
}

/// Where and when a message is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RejectionOrigin<'a> {
    /// The source as configured.
    pub source: &'a str,
    /// The delivery's [`position`](crate::Delivery::position).
    pub position: Option<&'a str>,
    /// `subscription/handler@version`.
    pub rejected_by: &'a str,
    /// The current time.
    pub now: Timestamp,
}

/// Makes the copy for a message's rejection destination: the original's headers, body and ordering
/// key, and the rejection metadata (C-11). Rejection metadata that the message already has counts
/// as its sender's, unless it comes from this source.
#[must_use]
pub fn to_dead_letter(
    message: &Message,
    count: Count,
    reason: Reason,
    cause: &RejectionCause,
    origin: RejectionOrigin<'_>,
) -> Outgoing {
    let mut headers = match was_moved_back(&message.headers, origin.source) {
        true => make_room_for_rejection(&without_rejection(&message.headers)),
        false => make_room_for_rejection(&message.headers),
    };
    headers.retain(|name| !names::COUNTERS.contains(&name));

    let type_headers = [names::BRIGHTER_TYPE, TYPE_HEADER, names::AMQP_TYPE];
    let message_type = type_headers.iter().find_map(|name| message.headers.text_in_any_case(name));
    let text = |text: &str| shorten(&clean(text), MAX_TEXT);
    let code = match cause {
        RejectionCause::Committed(_) => Some(CauseCode::Committed),
        RejectionCause::Undecodable(_) => Some(CauseCode::Undecodable),
        _ => cause.fault_offset().map(CauseCode::Fault),
    };
    Outgoing {
        headers,
        content_type: message.content_type.clone(),
        ordering_key: message.ordering_key.clone(),
        deduplication_id: Some(deduplication_id(message, reason, origin)),
        body: message.body.clone(),
        delay: None,
        rejection: Some(RejectionMetadata {
            original_topic: text(origin.source),
            original_message_type: text(message_type.unwrap_or_default()),
            reason,
            cause: code,
            message: clean(&cause.to_string()),
            timestamp: origin.now,
            original_message_id: text(&message.id),
            original_timestamp: message.published_at,
            rejected_by: text(origin.rejected_by),
            deliveries: count.deliveries(),
            kept: if code.is_some() { names::RESERVED.len() } else { names::RESERVED.len() - 1 },
            diagnosis: None,
        }),
    }
}

/// Returns the dead letter's deduplication id. If a message is rejected twice, a destination that
/// deduplicates then keeps only one dead letter. Two different messages must never get the same id,
/// because one would be lost.
fn deduplication_id(message: &Message, reason: Reason, origin: RejectionOrigin<'_>) -> String {
    // Two handlers can reject the same message, so the id includes the subscription and the
    // handler. It omits `@version`, because hosts may run different versions.
    let binding = origin.rejected_by.split('@').next().unwrap_or_default();
    let id = format!("{binding}/{}/{}/{}", origin.source, message.id, reason.wire_name());

    match origin.position {
        Some(position) => format!("{id}/{position}"),
        None => id,
    }
}

#[cfg(test)]
#[path = "copy_tests.rs"]
mod tests;

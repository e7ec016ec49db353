//! The copy of a rejected message that goes to its rejection destination (C-7, C-11).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::decide::RejectionCause;
use crate::message::TYPE_HEADER;
use crate::ports::{PublishError, Sink};
use crate::{Count, Headers, Message, Reason, Timestamp};

/// The names of the rejection metadata. They are the same on every transport. `publish` refuses
/// headers with these names.
pub mod names {
    /// The original's queue or topic, as configured. On Pub/Sub, the subscription if its topic is
    /// unknown.
    pub const ORIGINAL_TOPIC: &str = "originalTopic";
    /// The original's `type` header, or an empty text.
    pub const ORIGINAL_MESSAGE_TYPE: &str = "originalMessageType";
    /// The reason. A message with this header is a dead letter.
    pub const REJECTION_REASON: &str = "rejectionReason";
    /// The handler's description, or the host's. Omitted if it's empty.
    pub const REJECTION_MESSAGE: &str = "rejectionMessage";
    /// The time of the rejection in RFC 3339, UTC.
    pub const REJECTION_TIMESTAMP: &str = "rejectionTimestamp";
    /// The original's id.
    pub const ORIGINAL_MESSAGE_ID: &str = "originalMessageId";
    /// When the original was published, in RFC 3339. Missing if its broker didn't report that.
    pub const ORIGINAL_TIMESTAMP: &str = "originalTimestamp";
    /// `subscription/handler@version`.
    pub const REJECTED_BY: &str = "rejectedBy";
    /// The number of deliveries, including the rejected one.
    pub const DELIVERY_COUNT: &str = "deliveryCount";

    /// All names of the rejection metadata.
    pub const RESERVED: [&str; 9] = [
        ORIGINAL_TOPIC,
        ORIGINAL_MESSAGE_TYPE,
        REJECTION_REASON,
        REJECTION_MESSAGE,
        REJECTION_TIMESTAMP,
        ORIGINAL_MESSAGE_ID,
        ORIGINAL_TIMESTAMP,
        REJECTED_BY,
        DELIVERY_COUNT,
    ];

    /// The id that a redriven message had before (D-2).
    pub const REDRIVEN_FROM: &str = "redrivenFrom";
    /// The id that a redriven message had before its first redrive.
    pub const FIRST_MESSAGE_ID: &str = "firstMessageId";
    /// When a redriven message was first published, in RFC 3339.
    pub const FIRST_PUBLISHED_AT: &str = "firstPublishedAt";
    /// How often a message was redriven (D-4).
    pub const REDRIVE_COUNT: &str = "redriveCount";
    /// When and why a redriven message was first rejected.
    pub const FIRST_REJECTION: &str = "firstRejection";

    /// The headers that a redriven message carries only for its next dead letter. Its handler
    /// doesn't see them.
    pub const HISTORY: [&str; 2] = [REDRIVE_COUNT, FIRST_REJECTION];

    /// The identity of a message that a handler has published. A repeat has the same one.
    pub const IDEMPOTENCY_KEY: &str = "idempotency-key";

    /// Pub/Sub adds attributes with this prefix when it dead-letters a message itself. One of them
    /// is a counter.
    pub const MOVED_PREFIX: &str = "CloudPubSubDeadLetterSource";

    /// The names that brokers and their clients use for delivery counters. A header with such a
    /// name is an old copy of a counter. It is never read, shown to a handler or published (C-6).
    pub const COUNTERS: [&str; 3] =
        ["ApproximateReceiveCount", "googclient_deliveryattempt", "RECONSUME_TIME"];
}

/// Marks the end of a shortened text.
const ELLIPSIS: &str = "…";

/// The maximum length of each metadata text except the description, in bytes. The headers have the
/// whole type.
const MAX_TEXT: usize = 1_024;

/// The maximum length of the description in a copy that was too large, in bytes.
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
    /// A broker that deduplicates drops the second of two messages with the same id. Transports may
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
    /// Makes a dead letter smaller. The first call shortens the description. Each further call
    /// drops the less useful half of the metadata; the last one drops the reason. Returns false if
    /// there is nothing left to drop.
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

    /// Whether this is a dead letter without any metadata, because there was no room for it. It
    /// is published exactly as the original came, even if the original has headers with reserved
    /// names.
    #[must_use]
    pub fn is_bare_copy(&self) -> bool {
        self.rejection.as_ref().is_some_and(|metadata| metadata.kept == 0)
    }
}

/// The rejection metadata of a copy. Transports write it as headers, or pack it if their brokers
/// allow few headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RejectionMetadata {
    /// `originalTopic`.
    pub original_topic: String,
    /// `originalMessageType`.
    pub original_message_type: String,
    /// `rejectionReason`.
    pub reason: Reason,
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
    /// How many of these nine are written. The most useful come first.
    pub kept: usize,
}

impl RejectionMetadata {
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

        pairs.extend(self.original_timestamp.map(|at| (names::ORIGINAL_TIMESTAMP, at.rfc3339())));
        pairs.truncate(self.kept);
        pairs.retain(|(name, value)| *name != names::REJECTION_MESSAGE || !value.is_empty());
        pairs
    }
}

/// Shortens a text to at most `max` bytes. A shortened text ends with `…`.
#[must_use]
pub fn shorten(text: &str, max: usize) -> String {
    if text.len() <= max {
        return text.to_owned();
    }
    let Some(room) = max.checked_sub(ELLIPSIS.len()) else {
        return String::new();
    };

    let end = text.floor_char_boundary(room);
    let mut short = text.get(..end).unwrap_or_default().to_owned();
    short.push_str(ELLIPSIS);
    short
}

/// Replaces characters that some brokers refuse by U+FFFD: U+FFFE, U+FFFF, and control characters
/// except tabs and line breaks.
pub(crate) fn clean(text: &str) -> String {
    let is_refused = |c: char| match c {
        '\t' | '\n' | '\r' => false,
        '\u{fffe}' | '\u{ffff}' => true,
        c => c.is_control(),
    };
    text.replace(is_refused, "\u{fffd}")
}

/// Whether these are the headers of a dead letter. Only use this for sources that hold dead
/// letters: elsewhere, the names have no meaning (C-7).
#[must_use]
pub fn is_dead_letter(headers: &Headers) -> bool {
    headers.get(names::REJECTION_REASON).is_some()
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

/// The message as its handler sees it: without headers that look like a broker's delivery counter
/// (C-6), the history of its redrives, or the metadata of a copy that another tool moved back to
/// its own source (C-7). `origin` is what this source's copies have as `originalTopic`. Only copies
/// the message if it has such headers.
#[must_use]
pub fn for_handler(message: &Arc<Message>, origin: &str, reads_dead_letters: bool) -> Arc<Message> {
    let was_moved_back = !reads_dead_letters
        && is_dead_letter(&message.headers)
        && message.headers.text(names::ORIGINAL_TOPIC) == Some(origin);
    let is_hidden = |name: &str| {
        names::COUNTERS.contains(&name)
            || (was_moved_back && names::RESERVED.contains(&name))
            || (!reads_dead_letters
                && names::HISTORY.contains(&name)
                && message.headers.get(names::REDRIVEN_FROM).is_some())
    };

    let content_type = content_type_in_headers(message);
    if content_type.is_none() && !message.headers.iter().any(|(name, _)| is_hidden(name)) {
        return message.clone();
    }

    let mut message = Message::clone(message);
    message.headers.retain(|name| !is_hidden(name));
    message.content_type = message.content_type.or(content_type);
    Arc::new(message)
}

/// The media type, if only a header has it. The header stays, so that copies keep its spelling.
fn content_type_in_headers(message: &Message) -> Option<String> {
    if message.content_type.is_some() {
        return None;
    }
    let mut headers = message.headers.iter().filter(|(name, _)| crate::is_content_type(name));
    headers.find_map(|(_, value)| value.as_str()).map(str::to_owned)
}

/// The headers whose names are reserved. `publish` refuses them.
#[must_use]
pub fn reserved_names(headers: &Headers) -> Vec<&str> {
    headers.iter().map(|(name, _)| name).filter(|name| names::RESERVED.contains(name)).collect()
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
/// key, and the rejection metadata (C-11).
#[must_use]
pub fn to_dead_letter(
    message: &Message,
    count: Count,
    reason: Reason,
    cause: &RejectionCause,
    origin: RejectionOrigin<'_>,
) -> Outgoing {
    let mut headers = message.headers.clone();
    headers.retain(|name| !names::RESERVED.contains(&name) && !names::COUNTERS.contains(&name));

    let text = |text: &str| shorten(&clean(text), MAX_TEXT);
    Outgoing {
        headers,
        content_type: message.content_type.clone(),
        ordering_key: message.ordering_key.clone(),
        deduplication_id: Some(deduplication_id(message, reason, origin)),
        body: message.body.clone(),
        delay: None,
        rejection: Some(RejectionMetadata {
            original_topic: text(origin.source),
            original_message_type: text(message.headers.text(TYPE_HEADER).unwrap_or_default()),
            reason,
            message: clean(&cause.to_string()),
            timestamp: origin.now,
            original_message_id: text(&message.id),
            original_timestamp: message.published_at,
            rejected_by: text(origin.rejected_by),
            deliveries: count.deliveries(),
            kept: names::RESERVED.len(),
        }),
    }
}

/// Lets a destination drop a second dead letter of the same message. Two different messages must
/// never get the same id, because one would be lost.
fn deduplication_id(message: &Message, reason: Reason, origin: RejectionOrigin<'_>) -> String {
    // Two bindings can reject the same message. Their versions may differ between hosts.
    let binding = origin.rejected_by.split('@').next().unwrap_or_default();
    let id = format!("{binding}/{}/{}/{}", origin.source, message.id, reason.wire_name());

    match origin.position {
        Some(position) => format!("{id}/{position}"),
        None => id,
    }
}

/// Publishes a dead letter. If the destination refuses it, tries again with less metadata.
/// Returns the copy that was published.
///
/// # Errors
/// The error of the last attempt.
pub async fn publish_copy(sink: &dyn Sink, mut copy: Outgoing) -> Result<Outgoing, PublishError> {
    loop {
        match sink.publish(copy.clone()).await {
            Ok(_) => return Ok(copy),
            Err(PublishError::CopyRefused(..)) if copy.reduce_metadata() => {}
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HeaderValue;

    fn rejected(headers: Headers) -> Outgoing {
        let message = Message {
            id: "m-1".into(),
            headers,
            ordering_key: Some("k".into()),
            body: Bytes::from_static(b"\x00\xff body"),
            ..Message::default()
        };
        let origin = RejectionOrigin {
            source: "orders",
            position: None,
            rejected_by: "orders/acme/orders@abc",
            now: Timestamp(0),
        };
        to_dead_letter(
            &message,
            Count(2),
            Reason::None,
            &RejectionCause::Handler("no".into()),
            origin,
        )
    }

    #[test]
    fn a_handler_gets_the_media_type_from_a_header_in_any_spelling() {
        let seen = |name: &str, content_type: Option<&str>| {
            let message = Message {
                headers: [(name, "text/csv")].into_iter().collect(),
                content_type: content_type.map(Into::into),
                ..Message::default()
            };
            for_handler(&Arc::new(message), "orders", false).content_type.clone()
        };

        for name in ["content-type", "Content-Type", "contentType", "CONTENT_TYPE"] {
            assert_eq!(seen(name, None).as_deref(), Some("text/csv"), "{name}");
            assert_eq!(seen(name, Some("text/xml")).as_deref(), Some("text/xml"), "{name}");
        }
        assert_eq!(seen("x-content-type", None), None);
    }

    #[test]
    fn c_11_a_copy_carries_everything_of_the_original_and_the_metadata() {
        let raw = HeaderValue::Binary(Bytes::from_static(b"\xfe"));
        let headers: Headers =
            [("type", HeaderValue::from("order")), ("raw", raw.clone())].into_iter().collect();
        let copy = rejected(headers);
        assert_eq!(copy.headers.get("raw"), Some(&raw));
        assert_eq!(copy.body, Bytes::from_static(b"\x00\xff body"));
        assert_eq!(copy.ordering_key.as_deref(), Some("k"));
        assert_eq!(copy.deduplication_id.as_deref(), Some("orders/acme/orders/orders/m-1/None"));
        let pairs = copy.rejection.expect("metadata").pairs();
        let expected = [
            ("rejectionReason", "None"),
            ("deliveryCount", "3"),
            ("originalMessageId", "m-1"),
            ("originalTopic", "orders"),
            ("rejectionMessage", "no"),
            ("rejectedBy", "orders/acme/orders@abc"),
            ("rejectionTimestamp", "1970-01-01T00:00:00.000Z"),
            ("originalMessageType", "order"),
        ];
        assert_eq!(pairs, expected.map(|(n, v)| (n, v.to_owned())));
    }

    #[test]
    fn c_11_two_messages_with_the_same_id_are_not_duplicates_if_their_positions_differ() {
        let message = Message { id: "chosen".into(), ..Message::default() };
        let id = |position, now| {
            let origin =
                RejectionOrigin { source: "orders", position, rejected_by: "a/b/c@0", now };
            let cause = RejectionCause::Handler("no".into());
            to_dead_letter(&message, Count(0), Reason::None, &cause, origin).deduplication_id
        };

        assert_ne!(id(Some("1"), Timestamp(0)), id(Some("2"), Timestamp(0)));
        assert_eq!(id(Some("1"), Timestamp(0)), id(Some("1"), Timestamp(9)));
    }

    /// The reason goes last, because it marks a message as a copy (C-7).
    #[test]
    fn c_11_metadata_is_dropped_until_only_the_original_is_left() {
        let mut copy = rejected([("own", "x")].into_iter().collect());
        let original = Outgoing { rejection: None, ..copy.clone() };
        assert!(!copy.is_bare_copy() && !original.is_bare_copy());
        if let Some(metadata) = &mut copy.rejection {
            metadata.message = "d".repeat(1_000);
        }
        let mut left = Vec::new();
        while copy.reduce_metadata() {
            let pairs = copy.rejection.as_ref().map(RejectionMetadata::pairs).unwrap_or_default();
            let size: usize = pairs.iter().map(|(name, value)| name.len() + value.len()).sum();
            left.push((pairs.len(), pairs.first().map(|(name, _)| *name), size < 500));
        }
        let reason = Some(names::REJECTION_REASON);
        let expected = [(8, reason), (4, reason), (2, reason), (1, reason), (0, None)];
        assert_eq!(left, expected.map(|(count, first)| (count, first, true)));
        assert!(copy.is_bare_copy());
        assert_eq!(Outgoing { rejection: None, ..copy }, original);
    }

    #[test]
    fn c_11_a_copy_has_no_metadata_of_an_earlier_rejection() {
        let headers: Headers = [
            ("deliveryCount", "99"),
            ("rejectionReason", "None"),
            ("googclient_deliveryattempt", "4"),
            ("own", "x"),
        ]
        .into_iter()
        .collect();
        let copy = rejected(headers);
        assert_eq!(copy.headers.iter().map(|(n, _)| n).collect::<Vec<_>>(), ["own"]);
        assert_eq!(copy.rejection.expect("metadata").deliveries, 3);
    }

    /// Senders, handlers and configurations may contain any character.
    #[test]
    fn c_11_metadata_has_only_characters_that_every_broker_accepts() {
        let odd = "\0\u{1}\u{2}\u{1b}\u{7f}\u{85}\u{9f}\u{fffe}\u{ffff}a\tb\r\nä\u{10ffff}";
        let cleaned = "\u{fffd}".repeat(9) + "a\tb\r\nä\u{10ffff}";
        let headers: Headers = [(TYPE_HEADER, odd)].into_iter().collect();
        let message = Message { id: odd.into(), headers, ..Message::default() };
        let origin =
            RejectionOrigin { source: odd, position: None, rejected_by: odd, now: Timestamp(0) };
        let copy = to_dead_letter(
            &message,
            Count(0),
            Reason::None,
            &RejectionCause::Handler(odd.into()),
            origin,
        );
        let metadata = copy.rejection.expect("metadata");
        let texts = [
            &metadata.original_topic,
            &metadata.original_message_type,
            &metadata.message,
            &metadata.original_message_id,
            &metadata.rejected_by,
        ];
        assert_eq!(texts, [&cleaned; 5]);
        assert_eq!(copy.headers, message.headers, "the original's headers stay as they are");
    }

    #[test]
    fn c_7_a_message_with_a_rejection_reason_is_a_copy() {
        let copy: Headers =
            [("rejectionReason", "None"), ("deliveryCount", "3")].into_iter().collect();
        let ordinary: Headers = [("deliveryCount", "3")].into_iter().collect();
        assert!(is_dead_letter(&copy) && !is_dead_letter(&ordinary));
        assert_eq!(count_in_copy(&copy), Count(3));
        for invalid in ["", "-1", "many", "99999999999"] {
            let headers: Headers = [("deliveryCount", invalid)].into_iter().collect();
            assert_eq!(count_in_copy(&headers), Count(0), "{invalid}");
        }
    }

    #[test]
    fn c_6_handlers_see_no_counter_among_the_headers() {
        let headers: Headers =
            [("ApproximateReceiveCount", "9"), ("own", "x"), ("RECONSUME_TIME", "7")]
                .into_iter()
                .collect();
        let message = Arc::new(Message { headers, ..Message::default() });
        let names: Vec<_> = for_handler(&message, "orders", false)
            .headers
            .iter()
            .map(|(n, _)| n.to_owned())
            .collect();
        assert_eq!(names, ["own"]);
        let plain = Arc::new(Message::default());
        assert!(Arc::ptr_eq(&plain, &for_handler(&plain, "orders", false)));
    }

    #[test]
    fn a_text_is_shortened_between_characters() {
        assert_eq!(shorten("abc", 3), "abc");
        assert_eq!(shorten("abcdef", 5), "ab…");
        assert_eq!(shorten("ääää", 6), "ä…");
        assert_eq!(shorten("abcdef", 2), "");
    }
}

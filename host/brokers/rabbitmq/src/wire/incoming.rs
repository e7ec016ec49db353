//! Reads a delivered message.

use bytes::Bytes;
use percent_encoding::percent_decode_str;
use pumphouse_contract::copy::{is_dead_letter, names};
use pumphouse_contract::{HeaderValue, Message, Timestamp};

use super::values::{to_header, to_id, to_text};
use super::{
    APP_ID, CONTENT_ENCODING, CORRELATION_ID, COUNT_ANNOTATION, DELIVERY_ANNOTATIONS,
    DUE_ANNOTATION, ENCODED_BODY_TYPE, ID_ANNOTATION, KEY_ANNOTATION, ORIGIN, ORIGINAL_USER_ID,
    OWN_PREFIX, PRIORITY, QUEUE_PREFIX, REPLY_TO, RETURNS_ANNOTATION, SUBJECT, Sections, TYPE,
    TYPE_ANNOTATION, USER_ID, original,
};
use crate::amqp::{Data, Value, section};
use crate::settings::Purpose;

/// Limits the memory for one message. A header can take only three bytes on the wire, but about a
/// hundred bytes once the host has decoded it.
const MAX_HEADERS: usize = 10_000;

pub(crate) struct Decoded {
    /// `message.id` is empty if the message has no id.
    pub(crate) message: Message,
    /// Why the message can't be decoded. `message.body` is then the whole encoded AMQP message.
    pub(crate) error: Option<&'static str>,
    pub(crate) counters: Counters,
    /// When the message's delay ends, if a host has returned the message before that time.
    pub(crate) due: Option<Timestamp>,
    /// Whether the message has the annotation for `due`, even if we ignore it as forged.
    pub(crate) has_due: bool,
    /// Whether its sender has given it a time to live.
    pub(crate) expires: bool,
}

/// The counts of a message's earlier deliveries, from its header section and its annotations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Counters {
    /// The deliveries before the message was last republished, from our own annotation. A sender
    /// can forge this count, but that affects only its own message.
    pub(crate) before_republish: u32,
    /// The failed deliveries since the last publish. Only a quorum queue counts them.
    pub(crate) failed_deliveries: u32,
    /// How many times the message has returned to the queue, even without reaching a handler. The
    /// queue's delivery limit applies to this number.
    pub(crate) all_returns: u32,
    pub(crate) is_redelivered: bool,
}

pub(crate) fn decode(payload: &Bytes, purpose: Purpose) -> Decoded {
    let sections = Sections::split(payload);
    let mut error = (!sections.is_valid()).then_some("it isn't a valid AMQP message");

    let [id, _, _, _, _, _, content_type, _, _, created_at] = sections.properties.fields();
    let annotation = |name| to_text(sections.annotations.get(name));
    let mut message = Message {
        id: to_id(id).or_else(|| annotation(ID_ANNOTATION)).unwrap_or_default(),
        content_type: to_text(content_type),
        ordering_key: annotation(KEY_ANNOTATION),
        published_at: match created_at.data() {
            Data::Timestamp(millis) => millis.try_into().ok().map(Timestamp),
            _ => None,
        },
        body: payload.clone(),
        ..Message::default()
    };

    let pairs = || sections.application_properties.pairs().chain(sections.annotations.pairs());
    if pairs().nth(MAX_HEADERS).is_some() {
        error = Some("it has more than 10,000 headers");
    }
    if error.is_none() {
        message.headers = read_headers(&sections).collect();
        add_properties(&mut message, &sections, purpose);
        add_body(&mut message, &sections, payload);
        match original::describe(&sections) {
            Some(original) => message.headers.set(names::AMQP_ORIGINAL, original),
            None => message.headers.remove(names::AMQP_ORIGINAL),
        }
    }
    let counters = counters(&sections);
    let has_due = !sections.annotations.get(DUE_ANNOTATION).is_null();
    let [_, _, ttl] = sections.header.fields();
    Decoded {
        message,
        error,
        counters,
        due: due(&sections, counters),
        has_due,
        expires: !ttl.is_null(),
    }
}

/// Reads the due time from our annotation. A host writes that annotation in only two cases: when it
/// reports a failed delivery, and when it publishes a copy straight to the queue. A message that
/// came through an exchange and has never failed fits neither case. Its sender has forged the
/// annotation, so we ignore it.
fn due(sections: &Sections<'_>, counters: Counters) -> Option<Timestamp> {
    let millis = sections.annotations.get(DUE_ANNOTATION).text()?.parse().ok()?;
    let [exchange, ..] = sections.origin();
    let may_be_ours = counters.failed_deliveries > 0 || exchange.is_null();
    may_be_ours.then_some(Timestamp(millis))
}

fn counters(sections: &Sections<'_>) -> Counters {
    let [_, _, _, is_first, failed] = sections.header.fields();
    let (is_redelivered, failed) = (!is_first.is_true(), failed.integer().unwrap_or(0));
    let annotation = |name| sections.annotations.get(name).integer().unwrap_or(0);

    // RabbitMQ sets this annotation on a redelivery. On a first delivery, it can only come from the
    // sender, so ignore it.
    let returned = if is_redelivered { annotation(RETURNS_ANNOTATION) } else { 0 };
    Counters {
        before_republish: annotation(COUNT_ANNOTATION),
        failed_deliveries: failed,
        all_returns: failed.max(returned),
        is_redelivered,
    }
}

/// Converts the application properties and the annotations to headers. Leaves out our own
/// annotations, and those in which RabbitMQ describes this delivery. Renames a header
/// `amqp-user-id`, so that a sender can't pass it off as the user that RabbitMQ has verified.
fn read_headers(sections: &Sections<'_>) -> impl Iterator<Item = (String, HeaderValue)> {
    let is_hidden = |name: &str| {
        name.starts_with(OWN_PREFIX)
            || name == TYPE_ANNOTATION
            || DELIVERY_ANNOTATIONS.contains(&name)
    };
    let annotations = sections.annotations.pairs();
    let annotations = annotations.filter(move |(name, _)| !name.text().is_some_and(is_hidden));

    let pairs = sections.application_properties.pairs().chain(annotations);
    pairs.map(|(name, value)| {
        let name = to_text(name).unwrap_or_default();
        (if name == USER_ID { ORIGINAL_USER_ID.to_owned() } else { name }, to_header(value))
    })
}

/// Adds the standard AMQP properties, and the message's route, as headers whose names start with
/// `amqp-`.
fn add_properties(
    Message { headers, .. }: &mut Message,
    sections: &Sections<'_>,
    purpose: Purpose,
) {
    let [_, priority, ttl] = sections.header.fields();
    let [_, user_id, _, subject, reply_to, correlation_id, _, encoding, _, _, group_id] =
        sections.properties.fields();

    let texts = [
        (USER_ID, to_text(user_id)),
        (SUBJECT, to_text(subject)),
        (REPLY_TO, to_text(reply_to).map(to_queue_name)),
        (CORRELATION_ID, to_id(correlation_id)),
        (CONTENT_ENCODING, to_text(encoding)),
        (APP_ID, to_text(group_id)),
        (TYPE, to_text(sections.annotations.get(TYPE_ANNOTATION))),
        (PRIORITY, to_text(priority)),
        ("amqp-expiration", to_text(ttl)),
    ];
    for (name, text) in texts {
        if let Some(text) = text {
            headers.set(name, text);
        }
    }

    // A dead letter's headers say where the rejected message was first published. For a job that
    // reads dead letters, keep those headers, and don't overwrite them with the dead letter's own
    // route. A subscription always gets the route that RabbitMQ reports, because any sender can
    // make a message look like a dead letter.
    let keeps_origin = purpose == Purpose::DeadLetters && is_dead_letter(headers);
    for ((name, annotation), value) in ORIGIN.into_iter().zip(sections.origin()) {
        let current = if keeps_origin || name == ORIGINAL_USER_ID { None } else { to_text(value) };
        if let Some(text) = current.or_else(|| to_text(sections.annotations.get(annotation))) {
            headers.set(name, text);
        }
    }
}

fn add_body(message: &mut Message, sections: &Sections<'_>, payload: &Bytes) {
    let is_plain = |part: Value<'_>| {
        let is_value = part.descriptor == Some(section::VALUE);
        part.bytes().is_some() || (is_value && part.is_null())
    };
    if !sections.body().all(is_plain) {
        // The body isn't plain bytes or text, so pass it on in AMQP's encoding, and say so in its
        // type. RabbitMQ does the same for clients of AMQP 0-9-1.
        message.headers.set(TYPE, ENCODED_BODY_TYPE);
        message.body = payload.slice_ref(sections.rest);
        return;
    }

    let parts = || sections.body().filter_map(Value::bytes);
    message.body = match (parts().next(), parts().nth(1)) {
        (Some(only), None) => payload.slice_ref(only),
        _ => parts().flatten().copied().collect(),
    };
}

/// RabbitMQ turns the `reply_to` of AMQP 0-9-1 into the address `/queues/NAME`. This function
/// restores the name that the sender wrote.
fn to_queue_name(address: String) -> String {
    match address.strip_prefix(QUEUE_PREFIX) {
        Some(name) => percent_decode_str(name).decode_utf8_lossy().into_owned(),
        None => address,
    }
}

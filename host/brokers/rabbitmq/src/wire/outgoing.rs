//! Writes a message to publish.

use bytes::Bytes;
use pumphouse_broker_common::attributes::CONTENT_TYPE;
use pumphouse_contract::copy::names;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{HeaderValue, Outgoing, RejectionMetadata, Timestamp};

use super::original::Original;
use super::{
    APP_ID, CONTENT_ENCODING, CORRELATION_ID, COUNT_ANNOTATION, DELIVERY_ANNOTATIONS,
    DUE_ANNOTATION, ID_ANNOTATION, KEY_ANNOTATION, MAX_PROPERTY_BYTES, ORIGIN, PRIORITY, REPLY_TO,
    SUBJECT, Sections, TYPE, TYPE_ANNOTATION,
};
use crate::amqp::Field::{self, Binary, Bool, Encoded, List, Map, Null, Symbol, Text, Ubyte, Uint};
use crate::amqp::{queue_address, section};

/// The longest value of a header that describes a rejection. The limit keeps a dead letter's
/// headers small enough for clients of AMQP 0-9-1.
const MAX_METADATA_BYTES: usize = 4_096;

/// Encodes a message to publish. Its headers become application properties. A header becomes an
/// annotation only if the message is a copy of a received one, in which that header was an
/// annotation. Handlers must not create annotations, because RabbitMQ obeys some of them: `x-cc`
/// would let a handler publish to any queue.
pub(crate) fn encode(message: &Outgoing, id: &str, now: Timestamp) -> Bytes {
    let original = Original::read(&message.headers);
    let (mut headers, mut annotations) = (Vec::new(), Vec::new());
    for (name, value) in message.headers.iter().filter(|(name, _)| *name != names::AMQP_ORIGINAL) {
        match original.header(name, value) {
            Some(it) if it.is_annotation => annotations.push((Symbol(name), Encoded(&it.encoded))),
            Some(it) => headers.push((name, Encoded(&it.encoded))),
            None => headers.push((name, to_field(value))),
        }
    }
    let metadata = Vec::from_iter(message.rejection.iter().flat_map(RejectionMetadata::pairs));
    let metadata = metadata.into_iter().map(|(name, it)| (name, shorten(&it, MAX_METADATA_BYTES)));
    let metadata = Vec::from_iter(metadata);
    headers.extend(metadata.iter().map(|(name, value)| (*name, Text(value))));

    // Headers such as `amqp-subject` become AMQP properties again. A value that doesn't fit into
    // its property stays a header.
    let mut take = |name, fits: fn(&str) -> bool| {
        let text = message.headers.text(name).filter(|text| fits(text))?;
        headers.retain(|(other, _)| *other != name);
        Some(text)
    };
    let priority = take(PRIORITY, |text| to_priority(text).is_some()).and_then(to_priority);
    let message_type = take(TYPE, fits_property);
    let reply_to = match original.replies_to_address {
        true => take(REPLY_TO, fits_property).map(str::to_owned),
        false => take(REPLY_TO, |text| fits_property(&queue_address(text))).map(queue_address),
    };
    let encoding = take(CONTENT_ENCODING, fits_symbol);
    let [subject, correlation_id, app_id] =
        [SUBJECT, CORRELATION_ID, APP_ID].map(|name| take(name, fits_property));

    let content_type = message.content_type.as_deref();
    headers.extend(content_type.filter(|it| !fits_symbol(it)).map(|it| (CONTENT_TYPE, Text(it))));

    let own = [(TYPE_ANNOTATION, message_type), (KEY_ANNOTATION, message.ordering_key.as_deref())];
    annotations.extend(own.into_iter().filter_map(|(name, it)| Some((Symbol(name), Text(it?)))));
    let properties = [
        Text(id),
        Null,
        Null,
        subject.map_or(Null, Text),
        reply_to.as_deref().map_or(Null, Text),
        correlation_id.map_or(Null, |id| original.correlation_id(id).map_or(Text(id), Encoded)),
        content_type.filter(|it| fits_symbol(it)).map_or(Null, Symbol),
        encoding.map_or(Null, Symbol),
        Null,
        Field::Timestamp(now.0),
        app_id.map_or(Null, Text),
    ];
    let headers = Vec::from_iter(headers.into_iter().map(|(name, value)| (Text(name), value)));

    let mut output = Vec::with_capacity(message.body.len() + 256);
    let is_durable = Bool(true);
    List(&[is_durable, priority.map_or(Null, Ubyte)]).write_as(section::HEADER, &mut output);
    Map(&annotations).write_as(section::ANNOTATIONS, &mut output);
    List(&properties).write_as(section::PROPERTIES, &mut output);
    Map(&headers).write_as(section::APPLICATION_PROPERTIES, &mut output);
    if original.has_text_body
        && let Ok(text) = str::from_utf8(&message.body)
    {
        Text(text).write_as(section::VALUE, &mut output);
    } else {
        Binary(&message.body).write_as(section::DATA, &mut output);
    }
    output.into()
}

fn fits_property(text: &str) -> bool {
    (1..=MAX_PROPERTY_BYTES).contains(&text.len()) && !text.contains('\0')
}

fn fits_symbol(text: &str) -> bool {
    fits_property(text) && text.is_ascii()
}

fn to_priority(text: &str) -> Option<u8> {
    text.parse().ok().filter(|priority: &u8| priority.to_string() == text)
}

/// Converts a header's value to AMQP. A number is sent as text if the receiver would otherwise see
/// another spelling, such as `12.5` for `12.50`.
fn to_field(value: &HeaderValue) -> Field<'_> {
    match value {
        HeaderValue::Text(text) => Text(text),
        HeaderValue::Binary(bytes) => Binary(bytes),
        HeaderValue::Number(text) => match (text.parse::<i64>(), text.parse::<f64>()) {
            (Ok(number), _) if number.to_string() == *text => Field::Long(number),
            (_, Ok(number)) if number.is_finite() && format!("{number:?}") == *text => {
                Field::Double(number)
            }
            _ => Text(text),
        },
    }
}

/// Encodes a copy of a delivered message, which the host publishes to the same queue in place of
/// the original. The copy carries the message's id, its delivery `count`, and when its retry is
/// `due`. Changes as little else as possible, so that headers keep their types.
pub(crate) fn encode_again(payload: &[u8], id: &str, count: u32, due: Option<Timestamp>) -> Bytes {
    let sections = Sections::split(payload);

    let due = due.map(|due| due.0.to_string());
    let mut own = vec![(ID_ANNOTATION, Text(id)), (COUNT_ANNOTATION, Uint(count))];
    own.extend(due.as_deref().map(|due| (DUE_ANNOTATION, Text(due))));
    for ((_, name), value) in ORIGIN.into_iter().zip(sections.origin()) {
        if !value.is_null() {
            own.push((name, Encoded(value.encoded)));
        }
    }

    // The copy omits the annotations that we replace or that describe one delivery. It also omits
    // `x-cc`, which would send the copy to other queues too.
    let is_dropped = |name: &str| {
        let is_replaced = name == DUE_ANNOTATION || own.iter().any(|(other, _)| *other == name);
        is_replaced || name == "x-cc" || DELIVERY_ANNOTATIONS.contains(&name)
    };
    let kept =
        sections.annotations.pairs().filter(|(name, _)| !name.text().is_some_and(is_dropped));
    let kept = kept.map(|(name, value)| (Encoded(name.encoded), Encoded(value.encoded)));
    let annotations = Vec::from_iter(kept.chain(own.iter().map(|(name, it)| (Symbol(name), *it))));

    // RabbitMQ refuses a message whose user id isn't the publisher's. So clear the property. The
    // original's user id is kept in an annotation above.
    let mut properties = sections.properties.fields::<13>().map(|it| Encoded(it.encoded));
    let [_, user_id, ..] = &mut properties;
    *user_id = Null;

    let mut output = Vec::with_capacity(payload.len() + 256);
    // Whether it's durable, its priority and its time to live.
    let header = sections.header.fields::<3>().map(|it| Encoded(it.encoded));
    List(&header).write_as(section::HEADER, &mut output);
    Map(&annotations).write_as(section::ANNOTATIONS, &mut output);
    List(&properties).write_as(section::PROPERTIES, &mut output);
    if !sections.application_properties.is_null() {
        output.extend_from_slice(sections.application_properties.encoded);
    }
    output.extend_from_slice(sections.rest);
    output.into()
}

//! Converts between AMQP's messages and the host's.
//!
//! The host's headers come from two sections of an AMQP 1.0 message: its application properties and
//! its annotations. If a sender used AMQP 0-9-1, RabbitMQ turns headers whose names start with `x-`
//! into annotations, and other headers into application properties. Standard properties, such as
//! the correlation id, become headers whose names start with `amqp-`.

mod incoming;
mod original;
mod outgoing;
#[cfg(test)]
mod tests;
mod values;

use std::iter::from_fn;

use pumphouse_contract::copy::names;
use sha2::{Digest, Sha256};

pub(crate) use self::incoming::{Decoded, decode};
pub(crate) use self::outgoing::{encode, encode_again};
use crate::amqp::{Value, section};

/// The longest property or name that AMQP 0-9-1 can carry. Readers of our messages may use that
/// protocol.
const MAX_PROPERTY_BYTES: usize = 255;
/// Starts the address of a queue.
const QUEUE_PREFIX: &str = "/queues/";

/// Starts the names of our own annotations. Handlers don't see them.
const OWN_PREFIX: &str = "x-pumphouse-";
/// The id that we made for a message that had none.
pub(crate) const ID_ANNOTATION: &str = "x-pumphouse-id";
/// How many deliveries the message had before it was republished.
const COUNT_ANNOTATION: &str = "x-pumphouse-count";
/// When a deferred message is due, in milliseconds since 1970, as text. A host sets this annotation
/// if it returns the message before that time, for example because the host stops.
pub(crate) const DUE_ANNOTATION: &str = "x-pumphouse-due";
const KEY_ANNOTATION: &str = "x-pumphouse-ordering-key";

// The annotations that RabbitMQ adds.
const EXCHANGE_ANNOTATION: &str = "x-exchange";
const ROUTING_KEY_ANNOTATION: &str = "x-routing-key";
const TYPE_ANNOTATION: &str = "x-basic-type";
pub(crate) const RETURNS_ANNOTATION: &str = "x-delivery-count";
/// The annotations that describe one delivery, and not the message itself. Copies omit them.
const DELIVERY_ANNOTATIONS: [&str; 4] =
    [EXCHANGE_ANNOTATION, ROUTING_KEY_ANNOTATION, RETURNS_ANNOTATION, "x-acquired-count"];

// The headers that stand for standard properties. Publishing turns them into properties again.
const SUBJECT: &str = "amqp-subject";
pub(crate) const REPLY_TO: &str = "amqp-reply-to";
pub(crate) const CORRELATION_ID: &str = "amqp-correlation-id";
const CONTENT_ENCODING: &str = "amqp-content-encoding";
const APP_ID: &str = "amqp-app-id";
pub(crate) const TYPE: &str = names::AMQP_TYPE;
const PRIORITY: &str = "amqp-priority";

/// The type of a message whose body is in the encoding of AMQP 1.0.
pub(crate) const ENCODED_BODY_TYPE: &str = "amqp-1.0";

/// The header with the publishing user, which RabbitMQ has verified. We fill it only from the
/// `user-id` property, never from a header or an annotation, because a sender can forge those.
const USER_ID: &str = "amqp-user-id";
/// The header of a republished message that names the user who published the original. Any sender
/// can forge it.
const ORIGINAL_USER_ID: &str = "amqp-original-user-id";

/// The headers that say where a message was published, and by whom. Each is paired with the
/// annotation in which a republished copy keeps the original's value.
pub(crate) const ORIGIN: [(&str, &str); 3] = [
    ("amqp-exchange", "x-pumphouse-exchange"),
    ("amqp-routing-key", "x-pumphouse-routing-key"),
    (ORIGINAL_USER_ID, "x-pumphouse-user-id"),
];

/// Makes a random message id, because RabbitMQ doesn't assign ids.
pub(crate) fn new_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

/// A hash that is the same for each delivery of a message. It omits the header section and the
/// annotations, because RabbitMQ changes them between deliveries.
pub(crate) fn hash(payload: &[u8]) -> String {
    let Sections { properties, application_properties, rest, .. } = Sections::split(payload);
    let hash =
        Sha256::new().chain_update(properties.encoded).chain_update(application_properties.encoded);
    hex::encode(hash.chain_update(rest).finalize().get(..16).unwrap_or_default())
}

/// Whether the bytes look like the sections of a body.
pub(crate) fn is_encoded_body(bytes: &[u8]) -> bool {
    Sections { rest: bytes, ..Sections::default() }.is_valid()
}

/// The parts of a message. Missing ones are null.
#[derive(Default)]
pub(crate) struct Sections<'a> {
    header: Value<'a>,
    annotations: Value<'a>,
    pub(crate) properties: Value<'a>,
    application_properties: Value<'a>,
    /// The sections of the body, and the footer.
    rest: &'a [u8],
}

impl<'a> Sections<'a> {
    pub(crate) fn split(payload: &'a [u8]) -> Self {
        let mut sections = Self { rest: payload, ..Self::default() };
        loop {
            let mut rest = sections.rest;
            let value = Value::take(&mut rest).unwrap_or_default();
            match value.descriptor {
                Some(section::HEADER) => sections.header = value,
                Some(section::DELIVERY_ANNOTATIONS) => {}
                Some(section::ANNOTATIONS) => sections.annotations = value,
                Some(section::PROPERTIES) => sections.properties = value,
                Some(section::APPLICATION_PROPERTIES) => sections.application_properties = value,
                _ => return sections,
            }
            sections.rest = rest;
        }
    }

    /// Whether nothing but a body and a footer follows the other sections.
    fn is_valid(&self) -> bool {
        let mut rest = self.rest;
        while !rest.is_empty() {
            let descriptor = Value::take(&mut rest).and_then(|value| value.descriptor);
            if !matches!(descriptor, Some(section::DATA..=section::FOOTER)) {
                return false;
            }
        }
        true
    }

    pub(crate) fn body(&self) -> impl Iterator<Item = Value<'a>> + use<'a> {
        let mut rest = self.rest;
        from_fn(move || Value::take(&mut rest)).filter(|it| it.descriptor != Some(section::FOOTER))
    }

    /// The values for [`ORIGIN`]. A message that was sent straight to its queue has no exchange
    /// and no routing key.
    fn origin(&self) -> [Value<'a>; 3] {
        let [_, user_id] = self.properties.fields();
        let exchange = self.annotations.get(EXCHANGE_ANNOTATION);
        if exchange.bytes().is_none_or(<[u8]>::is_empty) {
            return [Value::default(), Value::default(), user_id];
        }
        [exchange, self.annotations.get(ROUTING_KEY_ANNOTATION), user_id]
    }
}

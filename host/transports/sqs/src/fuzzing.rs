//! Conversions between SQS messages and ours, public only for fuzzing.

use std::time::Duration;

use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{
    Message as SqsMessage, MessageAttributeValue, MessageSystemAttributeName,
};
use pumphouse_contract::{Delivery, Lease, Mono, Outgoing};

use crate::incoming::{Reading, delivery, is_identified};
use crate::outgoing::{Shape, fit};
use crate::{Envelope, receipt};

/// A message as SQS returns it.
#[derive(Debug, Clone, Default)]
pub struct Received {
    /// The body.
    pub body: String,
    /// Name, data type and value. Values are sent as text if they are UTF-8 and their type isn't `Binary`.
    pub attributes: Vec<(String, String, Vec<u8>)>,
    /// SQS's system attributes.
    pub system: Vec<(String, String)>,
    /// Whether the body is an SNS envelope.
    pub enveloped: bool,
    /// Whether the source contains rejected copies.
    pub rejected: bool,
}

/// Converts a message to a delivery. `None` if its id or receipt is unusable.
#[must_use]
pub fn received(received: Received) -> Option<Delivery> {
    let mut message = SqsMessage::builder().message_id("m").receipt_handle("r").body(received.body);
    for (name, data_type, value) in received.attributes {
        if let Some(value) = attribute(&data_type, value) {
            message = message.message_attributes(name, value);
        }
    }
    for (name, value) in received.system {
        message = message.attributes(MessageSystemAttributeName::from(name.as_str()), value);
    }
    let message = message.build();
    if !is_identified(&message) {
        return None;
    }
    let envelope = if received.enveloped { Envelope::Enveloped } else { Envelope::Raw };
    let reading = Reading { envelope, rejected: received.rejected };
    let delivery =
        delivery(message, Lease::from(Mono::default(), Duration::from_secs(30)), reading);
    receipt::open(&delivery.receipt)?;
    Some(delivery)
}

fn attribute(data_type: &str, value: Vec<u8>) -> Option<MessageAttributeValue> {
    let builder = MessageAttributeValue::builder().data_type(data_type);
    let builder = match String::from_utf8(value) {
        Ok(text) if !data_type.starts_with("Binary") => builder.string_value(text),
        Ok(text) => builder.binary_value(Blob::new(text)),
        Err(error) => builder.binary_value(Blob::new(error.into_bytes())),
    };
    builder.build().ok()
}

/// Whether a message can be sent to a queue.
#[must_use]
pub fn fits(message: Outgoing, fifo: bool) -> bool {
    fit(message, Shape { fifo, limit: None }).is_ok()
}

//! Conversions between SQS messages and ours, public only for fuzzing.

use std::time::Duration;

use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{
    Message as SqsMessage, MessageAttributeValue, MessageSystemAttributeName,
};
use pumphouse_contract::{Delivery, Lease, Mono, Outgoing};

use crate::Envelope;
use crate::wire::incoming::{has_id_and_receipt, to_delivery};
use crate::wire::outgoing::{QueueLimits, encode};
use crate::wire::receipt;

/// A message as SQS returns it.
#[derive(Debug, Clone, Default)]
pub struct RawMessage {
    /// The body.
    pub body: String,
    /// Name, data type and value. Values are sent as text if they are UTF-8 and their type isn't
    /// `Binary`.
    pub attributes: Vec<(String, String, Vec<u8>)>,
    /// SQS's system attributes.
    pub system: Vec<(String, String)>,
    /// Whether the body is an SNS envelope.
    pub enveloped: bool,
}

/// Converts a message to a delivery. `None` if its id or receipt is unusable.
#[must_use]
pub fn decode(raw: RawMessage) -> Option<Delivery> {
    let mut message = SqsMessage::builder().message_id("m").receipt_handle("r").body(raw.body);
    for (name, data_type, value) in raw.attributes {
        if let Some(value) = attribute(&data_type, value) {
            message = message.message_attributes(name, value);
        }
    }
    for (name, value) in raw.system {
        message = message.attributes(MessageSystemAttributeName::from(name.as_str()), value);
    }
    let message = message.build();
    if !has_id_and_receipt(&message) {
        return None;
    }
    let envelope = if raw.enveloped { Envelope::Enveloped } else { Envelope::Raw };
    let delivery =
        to_delivery(message, Lease::from(Mono::default(), Duration::from_secs(30)), envelope);
    receipt::decode(&delivery.receipt)?;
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
pub fn can_encode(message: Outgoing, is_fifo: bool) -> bool {
    encode(message, QueueLimits { is_fifo, max_message_bytes: None }).is_ok()
}

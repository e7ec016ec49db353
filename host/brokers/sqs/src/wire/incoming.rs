//! Converts an SQS message to a delivery.

use std::sync::Arc;

use aws_sdk_sqs::types::{Message as SqsMessage, MessageSystemAttributeName as SystemAttribute};
use bytes::Bytes;
use pumphouse_broker_common::attributes::{CONTENT_TYPE, ENCODING, PACKED};
use pumphouse_contract::lambda::{LambdaMetadata, sns_headers};
use pumphouse_contract::trace::{AWS_TRACE_HEADER, TRACEPARENT};
use pumphouse_contract::{BrokerCount, Delivery, Lease, Message, TextError, Timestamp};

use super::attributes::{Attribute, from_headers, to_headers};
use super::outgoing::UNORDERED_GROUP;
use super::packed::{self, Packed};
use super::{body, envelope, receipt, xray};
use crate::Envelope;

/// Whether a message has the id and the receipt handle that every delivery needs.
pub(crate) fn has_id_and_receipt(message: &SqsMessage) -> bool {
    message.message_id().is_some() && message.receipt_handle().is_some()
}

/// Reads the delivery count from `ApproximateReceiveCount`, without allocating (C-6). Every receive
/// requests this field, so a message without it is [`BrokerCount::Unreadable`].
#[must_use]
pub fn broker_count(message: &SqsMessage) -> BrokerCount {
    system_attribute(message, &SystemAttribute::ApproximateReceiveCount)
        .map_or_else(|| BrokerCount::Unreadable("missing".to_owned()), BrokerCount::parse)
}

fn system_attribute<'a>(message: &'a SqsMessage, name: &SystemAttribute) -> Option<&'a str> {
    message.attributes.as_ref()?.get(name).map(String::as_str)
}

fn system_timestamp(message: &SqsMessage, name: &SystemAttribute) -> Option<Timestamp> {
    system_attribute(message, name)?.parse().ok().map(Timestamp)
}

/// Converts a received message, which must have an id and a receipt handle.
pub(crate) fn to_delivery(mut sqs: SqsMessage, lease: Lease, envelope: Envelope) -> Delivery {
    let mut message = Message {
        id: sqs.message_id.take().unwrap_or_default(),
        ordering_key: system_attribute(&sqs, &SystemAttribute::MessageGroupId)
            .filter(|group| !group.starts_with(UNORDERED_GROUP))
            .map(str::to_owned),
        published_at: system_timestamp(&sqs, &SystemAttribute::SentTimestamp),
        body: Bytes::from(sqs.body.take().unwrap_or_default()),
        ..Message::default()
    };
    let attributes = sqs.message_attributes.take().into_iter().flatten();
    let mut attributes: Vec<_> =
        attributes.map(|(name, value)| Attribute::from_sdk(name, value)).collect();
    // SQS returns attributes in any order.
    attributes.sort_unstable_by(|a, b| a.name.cmp(&b.name));

    let packed = take_packed(&mut attributes).unwrap_or_default();
    // A message with rejection metadata is a dead letter, for example one that somebody has moved
    // back to its source. It has no SNS envelope, because we removed the envelope before we wrote
    // the dead letter.
    let envelope = if packed.metadata.is_empty() { envelope } else { Envelope::Raw };
    let mut metadata = LambdaMetadata::default();
    let decoded = decode_body(&mut message, &mut attributes, &mut metadata, envelope);
    // Add the headers from the dead letter's JSON last, so that `decode_body` doesn't act on a
    // `pumphouse-encoding` among them.
    attributes.extend(packed.headers);
    if let Some(header) = system_attribute(&sqs, &SystemAttribute::AwsTraceHeader) {
        metadata.added_headers = add_trace(&mut attributes, header);
    }
    message.ordering_key = packed.ordering_key.or(message.ordering_key);
    message.content_type = take_text(&mut attributes, CONTENT_TYPE);
    message.headers = to_headers(attributes);
    for (name, value) in packed.metadata {
        message.headers.set(name, value);
    }

    Delivery {
        message: Arc::new(message),
        undecodable: decoded.err().map(String::from),
        moved_from: system_attribute(&sqs, &SystemAttribute::DeadLetterQueueSourceArn)
            .map(str::to_owned),
        position: None,
        broker_count: broker_count(&sqs),
        first_received_at: system_timestamp(
            &sqs,
            &SystemAttribute::ApproximateFirstReceiveTimestamp,
        ),
        lease,
        receipt: receipt::encode(lease.received, sqs.receipt_handle().unwrap_or_default()),
        lambda_metadata: Some(Arc::new(with_system_attributes(metadata, sqs))),
    }
}

fn with_system_attributes(metadata: LambdaMetadata, sqs: SqsMessage) -> LambdaMetadata {
    let attributes = sqs.attributes.into_iter().flatten();
    LambdaMetadata {
        system_attributes: attributes.map(|(name, value)| (name.as_str().into(), value)).collect(),
        attributes_md5: sqs.md5_of_message_attributes,
        ..metadata
    }
}

/// For a redrive: removes the SNS envelope and the body's encoding from a dead letter that still
/// has them, for example because it was undecodable when it was rejected.
pub(crate) fn decode_again(mut message: Message, envelope: Envelope) -> Result<Message, TextError> {
    // If the host has already removed an envelope, don't remove another. The sender could make its
    // body look like an envelope, and so forge SNS's fields.
    let was_unwrapped = message.headers.get(sns_headers::MESSAGE_ID).is_some();
    let envelope = if was_unwrapped { Envelope::Raw } else { envelope };

    let mut attributes = from_headers(&message.headers);
    decode_body(&mut message, &mut attributes, &mut LambdaMetadata::default(), envelope)?;
    message.content_type = take_text(&mut attributes, CONTENT_TYPE).or(message.content_type);
    message.headers = to_headers(attributes);
    Ok(message)
}

/// Removes the SNS envelope and the body's encoding. If a step fails, the body stays as it was
/// before that step.
fn decode_body(
    message: &mut Message,
    attributes: &mut Vec<Attribute>,
    metadata: &mut LambdaMetadata,
    envelope: Envelope,
) -> Result<(), TextError> {
    if envelope == Envelope::Enveloped {
        let inner = envelope::parse(&message.body)?;
        message.body = Bytes::from(inner.body);
        message.published_at = inner.published_at.or(message.published_at);
        attributes.retain(|outer| inner.attributes.iter().all(|inner| inner.name != outer.name));
        attributes.extend(inner.attributes);
        metadata.sns_signature = inner.signature;
    }
    if let Some(encoding) = take_text(attributes, ENCODING) {
        // If decoding fails, put the attribute with the encoding back, so that the message's dead
        // letter still has it.
        let keep_label =
            |_: &TextError| attributes.push(Attribute::new(ENCODING, encoding.as_str().into()));
        message.body = body::decode(&message.body, &encoding).inspect_err(keep_label)?;
    }
    Ok(())
}

/// Removes the attribute with a dead letter's metadata and returns its content.
fn take_packed(attributes: &mut Vec<Attribute>) -> Option<Packed> {
    let index = attributes.iter().position(|attribute| attribute.name == PACKED)?;
    let packed = packed::unpack(attributes.get(index)?.value.as_str()?)?;
    attributes.remove(index);
    Some(packed)
}

/// Removes an attribute and returns its value, if its type is `String`.
fn take_text(attributes: &mut Vec<Attribute>, name: &str) -> Option<String> {
    let index = attributes
        .iter()
        .position(|attribute| attribute.name == name && attribute.data_type == "String")?;
    attributes.remove(index).value.as_str().map(str::to_owned)
}

/// Adds an X-Ray header and its W3C form, and returns the names that it has added. The sender's
/// attributes with these names take precedence.
fn add_trace(attributes: &mut Vec<Attribute>, header: &str) -> Vec<String> {
    let mut added = Vec::new();
    let forms =
        [(AWS_TRACE_HEADER, Some(header.to_owned())), (TRACEPARENT, xray::to_traceparent(header))];
    for (name, value) in forms {
        if let Some(value) = value
            && !attributes.iter().any(|attribute| attribute.name.eq_ignore_ascii_case(name))
        {
            attributes.push(Attribute::new(name, value.into()));
            added.push(name.to_owned());
        }
    }
    added
}

#[cfg(test)]
#[path = "incoming_tests.rs"]
mod tests;

//! Reads the output of `aws sqs receive-message`, and test events for Lambda.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{Message as SqsMessage, MessageAttributeValue};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_contract::{Delivery, Lease, Message, Mono, TextError, text_error};
use serde::Deserialize;
use serde_json::{Map, Value};

use super::envelope::NOTIFICATION;
use super::incoming::to_delivery;
use crate::Envelope;

/// The topic of a test event that names none.
const TEST_TOPIC: &str = "arn:pumphouse:sns:::test";

/// A message as `aws sqs receive-message` prints it, or a record of Lambda's event.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct AwsCliMessage {
    #[serde(alias = "messageId")]
    message_id: Option<String>,
    #[serde(alias = "body")]
    body: String,
    #[serde(default, alias = "attributes")]
    attributes: BTreeMap<String, String>,
    #[serde(default, alias = "messageAttributes")]
    message_attributes: BTreeMap<String, Attribute>,
    #[serde(rename = "MD5OfMessageAttributes", alias = "md5OfMessageAttributes")]
    attributes_md5: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Attribute {
    #[serde(alias = "dataType")]
    data_type: String,
    #[serde(alias = "stringValue")]
    string_value: Option<String>,
    #[serde(alias = "binaryValue")]
    binary_value: Option<String>,
}

impl AwsCliMessage {
    /// Decodes the message as the host decodes a dead letter that it reads from a queue. The
    /// delivery has no receipt handle, so it can't be acknowledged or released.
    ///
    /// # Errors
    /// An attribute or the body's encoding is invalid.
    pub fn decode(self) -> Result<Delivery, TextError> {
        let mut message = SqsMessage::builder()
            .set_message_id(self.message_id)
            .body(self.body)
            .set_md5_of_message_attributes(self.attributes_md5);
        for (name, value) in self.attributes {
            message = message.attributes(name.as_str().into(), value);
        }
        for (name, attribute) in self.message_attributes {
            let bytes = attribute.binary_value.map(|text| STANDARD.decode(text)).transpose();
            let bytes = bytes.map_err(|_| text_error!("attribute {name:?} is not valid base64"))?;
            let value = MessageAttributeValue::builder()
                .data_type(attribute.data_type)
                .set_string_value(attribute.string_value)
                .set_binary_value(bytes.map(Blob::new))
                .build();
            message = message.message_attributes(name, value.map_err(TextError::new)?);
        }
        decode(message.build(), Envelope::Raw)
    }
}

/// Decodes the object `Sns` in a record of a Lambda test event. It is an SNS envelope, and is
/// decoded like one from a queue. Only its field `Message` is required.
///
/// # Errors
/// A field is missing or invalid.
pub fn decode_sns_record(mut sns: Map<String, Value>) -> Result<Message, TextError> {
    sns.retain(|_, value| !value.is_null());
    sns.entry("Type").or_insert(NOTIFICATION.into());
    sns.entry("TopicArn").or_insert(TEST_TOPIC.into());
    if let Some(Value::Object(attributes)) = sns.get_mut("MessageAttributes") {
        attributes.values_mut().for_each(encode_placeholder);
    }

    let id = sns.get("MessageId").and_then(Value::as_str).map(str::to_owned);
    let message = SqsMessage::builder().set_message_id(id).body(Value::from(sns).to_string());
    Ok(Message::clone(&decode(message.build(), Envelope::Enveloped)?.message))
}

/// Encodes the value of a binary attribute in base64, unless it already is. AWS's own sample event
/// has plain text there.
fn encode_placeholder(attribute: &mut Value) {
    if attribute.get("Type").is_some_and(|data_type| data_type == "Binary")
        && let Some(Value::String(text)) = attribute.get_mut("Value")
        && STANDARD.decode(&*text).is_err()
    {
        *text = STANDARD.encode(&*text);
    }
}

fn decode(message: SqsMessage, envelope: Envelope) -> Result<Delivery, TextError> {
    let lease = Lease::from(Mono::default(), Duration::ZERO);
    let delivery = to_delivery(message, lease, envelope);
    match &delivery.undecodable {
        Some(error) => Err(TextError::new(error)),
        None => Ok(delivery),
    }
}

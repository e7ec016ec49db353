//! Reads the output of `aws sqs receive-message`.

use std::collections::BTreeMap;
use std::time::Duration;

use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{Message as SqsMessage, MessageAttributeValue};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_contract::{Delivery, Lease, Mono, TextError, text_error};
use serde::Deserialize;

use super::incoming::to_delivery;
use crate::Envelope;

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
    /// Decodes it like a source that reads dead letters. The delivery can't be settled.
    ///
    /// # Errors
    /// An attribute or the body's encoding is invalid.
    pub fn decode(self) -> Result<Delivery, TextError> {
        let mut message = SqsMessage::builder().set_message_id(self.message_id).body(self.body);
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
        let lease = Lease::from(Mono::default(), Duration::ZERO);
        let delivery = to_delivery(message.build(), lease, Envelope::Raw);
        delivery.undecodable.as_ref().map(TextError::new).map_or(Ok(delivery), Err)
    }
}

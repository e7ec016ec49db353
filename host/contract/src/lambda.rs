//! Extra data for handlers that were written as AWS Lambda functions. Such a function gets its
//! message inside an SQS or SNS event, which has more fields than our own messages.

use serde::{Deserialize, Serialize};

use crate::Count;
use crate::batch::MAX_BATCH_SIZE;

/// The header with the custom types of a message's attributes, such as `Number.int`.
pub const TYPES_HEADER: &str = "pumphouse-types";

/// The start of the receipt handles in a function's event. In SQS, a receipt handle lets its holder
/// delete the message. The host makes up fake ones, because with a real one, a function could
/// delete its message from SQS before the host has committed the call's work.
const RECEIPT_HANDLE_PREFIX: &str = "pumphouse-receipt-";

/// The receipt handle of a delivery. If the message isn't the first of its batch, the handle ends
/// with a dot and the message's position.
#[must_use]
pub fn receipt_handle(message_id: &str, count: Count, position: usize) -> String {
    let suffix = if position == 0 { String::new() } else { format!(".{position}") };
    format!("{RECEIPT_HANDLE_PREFIX}{message_id}-{}{suffix}", count.0)
}

/// Reads the message's position in its batch from a [`receipt_handle`]. `None` if the handle isn't
/// from a host.
#[must_use]
pub fn position_in_receipt_handle(handle: &str) -> Option<usize> {
    let suffix = handle.strip_prefix(RECEIPT_HANDLE_PREFIX)?.rsplit_once('.');
    let position = suffix.and_then(|(_, position)| position.parse().ok()).unwrap_or(0);
    (position < MAX_BATCH_SIZE).then_some(position)
}

/// The names of the headers that hold the fields of an SNS envelope, the JSON that SNS wraps around
/// a message. The fields are stored as headers so that dead letters keep them.
pub mod sns_headers {
    /// SNS's message id. If SNS sends a message to SQS twice, the two have different SQS ids, but
    /// the same SNS id.
    pub const MESSAGE_ID: &str = "snsMessageId";
    /// The time at which SNS accepted the message.
    pub const TIMESTAMP: &str = "snsTimestamp";
    /// The topic. A queue can be subscribed to several.
    pub const TOPIC_ARN: &str = "snsTopicArn";
    /// The notification's subject, if it has one.
    pub const SUBJECT: &str = "snsSubject";

    /// All of these names.
    pub const ALL: [&str; 4] = [MESSAGE_ID, TIMESTAMP, TOPIC_ARN, SUBJECT];
}

/// `lambda_trigger`: the service whose event a function expects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum LambdaTrigger {
    /// Each record of the event has the fields `body` and `messageAttributes`.
    #[default]
    Sqs,
    /// Each record of the event has the field `Sns`.
    Sns,
}

impl LambdaTrigger {
    /// Each trigger, with its name in the configuration.
    pub const BY_NAME: [(&str, Self); 2] = [("sqs", Self::Sqs), ("sns", Self::Sns)];
}

/// What SQS reports about one delivery. It isn't in the headers, so senders can't forge it, and
/// dead letters don't have it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LambdaMetadata {
    /// Names and values, such as `SenderId`.
    pub system_attributes: Vec<(String, String)>,
    /// `MD5OfMessageAttributes`.
    pub attributes_md5: Option<String>,
    /// The names of the headers that the host has added to the message, from its system attributes.
    /// The sender didn't set them, so the event doesn't list them as message attributes.
    pub added_headers: Vec<String>,
    /// From the SNS envelope, if the message had a signed one.
    pub sns_signature: Option<SnsSignature>,
}

/// The signature of an SNS notification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnsSignature {
    /// `SignatureVersion`.
    pub version: String,
    /// `Signature`.
    pub value: String,
    /// `SigningCertURL`.
    pub certificate_url: String,
}

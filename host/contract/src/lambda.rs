//! What the event of a function for AWS Lambda needs in addition to the message.

use serde::{Deserialize, Serialize};

use crate::Count;
use crate::batch::MAX_BATCH_SIZE;

/// The header with the custom types of a message's attributes, such as `Number.int`.
pub const TYPES_HEADER: &str = "pumphouse-types";

/// The start of the receipt handles that functions get. SQS doesn't know these handles, so a
/// function can't remove its message before its work is safe.
const RECEIPT_HANDLE_PREFIX: &str = "pumphouse-receipt-";

/// The receipt handle of a delivery. It ends with the message's position in its batch, unless that
/// is 0.
#[must_use]
pub fn receipt_handle(message_id: &str, count: Count, position: usize) -> String {
    let suffix = if position == 0 { String::new() } else { format!(".{position}") };
    format!("{RECEIPT_HANDLE_PREFIX}{message_id}-{}{suffix}", count.0)
}

/// The position in a [`receipt_handle`]. `None` if the handle isn't from a host.
#[must_use]
pub fn position_in_receipt_handle(handle: &str) -> Option<usize> {
    let suffix = handle.strip_prefix(RECEIPT_HANDLE_PREFIX)?.rsplit_once('.');
    let position = suffix.and_then(|(_, position)| position.parse().ok()).unwrap_or(0);
    (position < MAX_BATCH_SIZE).then_some(position)
}

/// The headers with the fields of an SNS envelope. They are headers so that dead letters keep them.
pub mod sns_headers {
    /// SNS's id. If SNS delivers a message twice, it stays the same, unlike SQS's id.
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
    /// A record has `body` and `messageAttributes`.
    #[default]
    Sqs,
    /// A record has `Sns`.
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
    /// The headers that the source made from system attributes. The sender didn't set them.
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

//! Describes a source to handlers that were written for AWS Lambda or Cloud Run functions. Such a
//! handler gets its message as an *event*, a JSON document that also names the queue or topic.

use serde::{Deserialize, Serialize};

/// The names of a source on SQS or Pub/Sub. Events about the sources of other brokers get
/// placeholder names instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventSource {
    /// For the event of AWS Lambda.
    Sqs(SqsQueue),
    /// For the event of Cloud Run functions.
    Pubsub {
        /// `projects/PROJECT/subscriptions/ID`.
        subscription: String,
        /// `projects/PROJECT/topics/ID`. With `provision = "assume"`, the host doesn't look the
        /// topic up, so this is `None` unless the configuration names it.
        topic: Option<String>,
    },
}

impl EventSource {
    /// The queue, if the source is on SQS.
    #[must_use]
    pub fn as_sqs(&self) -> Option<&SqsQueue> {
        match self {
            Self::Sqs(queue) => Some(queue),
            Self::Pubsub { .. } => None,
        }
    }
}

/// The details of a source on SQS that appear in its events.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SqsQueue {
    /// The queue's ARN. With `provision = "assume"`, the host doesn't look it up, so this is `None`
    /// unless the configuration names the queue by its ARN.
    pub arn: Option<String>,
    /// The SNS topic in the configuration: its ARN if that is known, and otherwise its name.
    pub topic: Option<String>,
    /// Whether the source removes an SNS envelope from each message.
    pub is_enveloped: bool,
}

//! What the events of AWS Lambda and Cloud Run functions say about a source.

use serde::{Deserialize, Serialize};

/// A source on a broker that has its own event. Other sources get stand-in names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventSource {
    /// For the event of AWS Lambda.
    Sqs(SqsQueue),
    /// For the event of Cloud Run functions.
    Pubsub {
        /// `projects/PROJECT/subscriptions/ID`.
        subscription: String,
        /// `projects/PROJECT/topics/ID`. Unknown with `provision = "assume"`, unless the
        /// configuration names it.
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

/// What an event says about a source on SQS.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SqsQueue {
    /// Unknown with `provision = "assume"`, unless the configuration names the queue by it.
    pub arn: Option<String>,
    /// The SNS topic in the configuration: its ARN if that is known, and otherwise its name.
    pub topic: Option<String>,
    /// Whether the source removes an SNS envelope from each message.
    pub is_enveloped: bool,
}

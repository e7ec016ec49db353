//! The settings of connections, sources and destinations.

use std::time::Duration;

use aws_sdk_sqs::config::Credentials;
use pumphouse_broker_common::environment::InvalidVariable;
use pumphouse_broker_common::{Provision, Timeouts};

/// How to reach SQS and SNS. Missing settings come from the same places as for other AWS tools:
/// environment, profile, container and instance.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SqsSettings {
    /// The region. By default, from `AWS_REGION`, the profile or the instance.
    pub region: Option<String>,
    /// The URL of SQS and SNS. By default, from `AWS_ENDPOINT_URL_SQS`, `AWS_ENDPOINT_URL_SNS` or
    /// `AWS_ENDPOINT_URL`, or AWS itself.
    pub endpoint: Option<String>,
    /// The profile in AWS's shared files. Its credentials replace all others.
    pub profile: Option<String>,
    /// Static credentials. By default, the SDK finds and refreshes them.
    pub credentials: Option<Credentials>,
    /// How long calls may take.
    pub timeouts: Timeouts,
}

/// The form of a queue's message bodies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Envelope {
    /// The body is the message. If the queue is subscribed to a topic, that subscription must have
    /// raw delivery enabled.
    #[default]
    Raw,
    /// The body is SNS's JSON envelope with the message inside. Any other body can't be decoded.
    Enveloped,
}

/// The queue's own redrive policy. Configuring a `dead_letter` destination never creates one
/// (C-15).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NativeRedrive {
    /// How often SQS delivers a message, including the first time, before it moves the message.
    pub max_receive_count: u32,
    /// The dead-letter queue's name, URL or ARN. Both queues must be standard, or both FIFO.
    pub dead_letter: String,
}

/// A queue to read from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceSpec {
    /// The queue's name, URL or ARN. The names of FIFO queues end in `.fifo`.
    pub queue: String,
    /// The name or ARN of the SNS topic that the queue is subscribed to.
    pub topic: Option<String>,
    /// The form of its message bodies.
    pub envelope: Envelope,
    /// Whether to create or check the queue before reading from it.
    pub provision: Provision,
    /// The redrive policy that the queue must have. `None` accepts any policy.
    pub native: Option<NativeRedrive>,
}

impl SourceSpec {
    /// A queue that isn't subscribed to a topic, with default settings.
    #[must_use]
    pub fn new(queue: impl Into<String>, provision: Provision) -> Self {
        Self { queue: queue.into(), topic: None, envelope: Envelope::Raw, provision, native: None }
    }
}

/// A queue to publish to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SinkSpec {
    /// The queue's name, URL or ARN. The names of FIFO queues end in `.fifo`.
    pub queue: String,
    /// Whether to create or check the queue at startup. Publishing never creates the queue.
    pub provision: Provision,
}

impl SinkSpec {
    /// Specifies a queue. A queue that the host creates keeps messages for 14 days.
    #[must_use]
    pub fn new(queue: impl Into<String>, provision: Provision) -> Self {
        Self { queue: queue.into(), provision }
    }
}

/// Marks a destination as an SNS topic. The destination's name is the topic's name or ARN.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct IsTopic;

/// Settings that are read from SQS, for warnings about the configuration (F-2, F-7) and for
/// monitoring (S-7).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct QueueProperties {
    /// `QueueArn`.
    pub arn: Option<String>,
    /// `maxReceiveCount` of the redrive policy, if there is one.
    pub native_limit: Option<u32>,
    /// `deadLetterTargetArn` of the redrive policy, if there is one.
    pub native_dead_letter: Option<String>,
    /// How long the queue keeps messages.
    pub retention: Option<Duration>,
    /// The queue's `VisibilityTimeout`. It doesn't affect the host, which sets a timeout in each
    /// receive.
    pub visibility_timeout: Option<Duration>,
    /// `MaximumMessageSize`.
    pub max_message_bytes: Option<usize>,
}

/// The name at the end of a URL or an ARN.
pub(crate) fn short_name(resource: &str) -> &str {
    resource.trim_end_matches('/').rsplit(['/', ':']).next().unwrap_or(resource)
}

/// The region in an ARN, or in a queue URL of AWS. `None` for a name, and for the URLs of other
/// servers.
pub(crate) fn region_of(resource: &str) -> Option<&str> {
    if resource.starts_with("arn:") {
        return resource.split(':').nth(3).filter(|region| !region.is_empty());
    }

    let (_, rest) = resource.split_once("://")?;
    let host = rest.split(['/', ':']).next()?;
    match *host.split('.').collect::<Vec<_>>() {
        ["sqs" | "sqs-fips", region, "amazonaws" | "api", ..]
        | [_, "sqs" | "sqs-fips", region, "vpce", "amazonaws", ..]
        | [region, "queue", "amazonaws", ..] => Some(region),
        ["queue", "amazonaws", "com"] => Some("us-east-1"),
        _ => None,
    }
}

/// Why the connection could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SqsError {
    /// No region is configured.
    #[error("sqs has no region: set its region, AWS_REGION, or a region in the profile")]
    NoRegion,
    /// A standard variable can't be used.
    #[error(transparent)]
    Variable(#[from] InvalidVariable),
    /// The file with the certificate authorities can't be used.
    #[error("{path}, from AWS_CA_BUNDLE or the profile's ca_bundle, can't be used: {problem}")]
    CaBundle {
        /// The file's path.
        path: String,
        /// What is wrong with it.
        problem: String,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arns_and_urls_of_aws_have_a_region() {
        for resource in [
            "arn:aws:sqs:us-east-1:1:orders",
            "https://sqs.us-east-1.amazonaws.com/1/orders",
            "https://sqs-fips.us-east-1.amazonaws.com:443/1/orders",
            "https://sqs.us-east-1.api.aws/1/orders",
            "https://vpce-0a-1b.sqs.us-east-1.vpce.amazonaws.com/1/orders",
            "https://us-east-1.queue.amazonaws.com/1/orders",
            "https://queue.amazonaws.com/1/orders",
        ] {
            assert_eq!(region_of(resource), Some("us-east-1"), "{resource}");
        }
        for resource in ["orders", "arn:aws:sqs::1:orders", "http://sqs.example.com/1/orders"] {
            assert_eq!(region_of(resource), None, "{resource}");
        }
    }
}

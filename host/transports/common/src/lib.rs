//! What the transports share: how they provision, how long calls may take, and what a broker's errors mean for the pump.

use std::fmt;
use std::time::Duration;

use pumphouse_contract::ports::{PublishError, ReceiveError, SettleFailure};

/// What to do about queues, topics, subscriptions and consumer groups before using them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Provision {
    /// Creates what is missing, and checks the rest like `Validate`. Never changes what exists.
    Create,
    /// Fails if anything is missing or different, and names every difference.
    #[default]
    Validate,
    /// Doesn't check anything.
    Assume,
}

impl fmt::Display for Provision {
    /// The word in the configuration.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Create => "create",
            Self::Validate => "validate",
            Self::Assume => "assume",
        })
    }
}

/// What a failed request to a broker means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// There was no answer, or the broker has a fault. Another attempt may succeed.
    Unavailable,
    /// There were too many requests. Another attempt may succeed.
    Throttled,
    /// The queue, topic, subscription or consumer group doesn't exist.
    Missing,
    /// The credentials don't allow the request.
    Denied,
    /// The receipt is no longer valid.
    Gone,
    /// The broker rejects this request.
    Refused,
}

impl ErrorKind {
    /// The pump's error if a receive request failed.
    #[must_use]
    pub fn receive_error(self, source: impl Into<String>, text: String) -> ReceiveError {
        let error = match self {
            Self::Unavailable | Self::Throttled => ReceiveError::Unavailable,
            Self::Missing => ReceiveError::Missing,
            Self::Denied => ReceiveError::Denied,
            Self::Gone | Self::Refused => ReceiveError::Other,
        };
        error(source.into(), text)
    }

    /// The pump's error if publishing failed.
    #[must_use]
    pub fn publish_error(self, destination: impl Into<String>, text: String) -> PublishError {
        let error = match self {
            Self::Unavailable | Self::Throttled => PublishError::Unavailable,
            Self::Missing => PublishError::Missing,
            Self::Denied | Self::Gone | Self::Refused => PublishError::Refused,
        };
        error(destination.into(), text)
    }

    /// Whether another attempt to settle a message can succeed.
    #[must_use]
    pub fn settle_failure(self) -> SettleFailure {
        match self {
            Self::Unavailable | Self::Throttled => SettleFailure::Retry,
            // The messages of a deleted queue are gone too.
            Self::Missing | Self::Gone => SettleFailure::Gone,
            Self::Denied | Self::Refused => SettleFailure::Refused,
        }
    }
}

/// Why a source or a destination can't be used. Errors name the resource as the broker knows it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProvisionError {
    /// The configuration is impossible. No request was sent.
    #[error("{resource}: {}", problems.join("; "))]
    Invalid {
        /// The resource.
        resource: String,
        /// Everything that is wrong.
        problems: Vec<String>,
    },
    /// Something is missing, or differs from the configuration.
    #[error("{resource} differs from the configuration: {}", differences.join("; "))]
    Differs {
        /// The resource.
        resource: String,
        /// Every difference.
        differences: Vec<String>,
    },
    /// The credentials don't allow a request.
    #[error("{resource}: {call} is denied: {text}")]
    Denied {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// The broker's message.
        text: String,
    },
    /// The broker can't be reached, or doesn't answer in time.
    #[error("{resource}: {call} had no answer: {text}")]
    Unavailable {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// What happened.
        text: String,
    },
    /// The broker refused a request for another reason.
    #[error("{resource}: {call} failed: {text}")]
    Refused {
        /// The resource.
        resource: String,
        /// The request's name in the broker's API.
        call: &'static str,
        /// The broker's message.
        text: String,
    },
}

impl ProvisionError {
    /// From a failed request.
    #[must_use]
    pub fn new(resource: &str, call: &'static str, kind: ErrorKind, text: String) -> Self {
        let resource = resource.to_owned();
        match kind {
            ErrorKind::Unavailable | ErrorKind::Throttled => {
                Self::Unavailable { resource, call, text }
            }
            ErrorKind::Denied => Self::Denied { resource, call, text },
            ErrorKind::Missing | ErrorKind::Gone | ErrorKind::Refused => {
                Self::Refused { resource, call, text }
            }
        }
    }

    /// Whether the same request may succeed later. All other errors need an operator.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        matches!(self, Self::Unavailable { .. })
    }
}

/// How long requests may take. After that, the transport gives up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// Connecting. RocketMQ's client has its own limit.
    pub connect: Duration,
    /// Receiving, in addition to the time spent waiting for messages.
    pub poll_margin: Duration,
    /// Settling.
    pub settle: Duration,
    /// Publishing.
    pub publish: Duration,
    /// Provisioning, routing, and counting messages.
    pub admin: Duration,
}

impl Default for Timeouts {
    /// 3 s to connect, 8 s for receiving, 5 s to settle, 10 s to publish, and 10 s for everything else.
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(3),
            poll_margin: Duration::from_secs(8),
            settle: Duration::from_secs(5),
            publish: Duration::from_secs(10),
            admin: Duration::from_secs(10),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_error_has_a_meaning_for_the_pump() {
        use ErrorKind::{Denied, Gone, Missing, Refused, Throttled, Unavailable};
        for (kind, receive, settle, is_retryable) in [
            (Unavailable, "unavailable", SettleFailure::Retry, true),
            (Throttled, "unavailable", SettleFailure::Retry, true),
            (Missing, "missing", SettleFailure::Gone, false),
            (Denied, "denied", SettleFailure::Refused, false),
            (Gone, "other", SettleFailure::Gone, false),
            (Refused, "other", SettleFailure::Refused, false),
        ] {
            let error = kind.receive_error("orders", "why".to_owned());
            assert_eq!(error.label(), receive, "{kind:?}");
            assert!(error.to_string().contains("orders") && error.to_string().contains("why"));
            assert_eq!(kind.settle_failure(), settle, "{kind:?}");
            let error = ProvisionError::new("orders", "CreateQueue", kind, "why".to_owned());
            assert_eq!(error.is_retryable(), is_retryable, "{kind:?}");
        }
    }
}

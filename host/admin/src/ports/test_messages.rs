//! How the host publishes a test message, and why it may refuse.

use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{BoxFuture, PublishError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Publishes to the sources of subscriptions.
pub trait TestMessages: Send + Sync {
    /// Publishes a message on behalf of `tenant`, or of the operator if that is `None`.
    fn publish<'a>(
        &'a self,
        tenant: Option<&'a str>,
        subscription: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<Published, TestMessageError>>;
}

/// A message that its broker has confirmed.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Published {
    /// The broker's id.
    pub id: String,
    /// The subscription's source.
    pub source: String,
    /// The source in words, such as `the queue orders`.
    pub label: String,
}

/// Why a test message wasn't confirmed.
#[derive(Debug, thiserror::Error)]
pub enum TestMessageError {
    /// The subscription doesn't exist, or belongs to another tenant.
    #[error("unknown subscription {0:?}; `pumphouse status` lists them")]
    Unknown(String),
    /// The operator hasn't allowed test messages for this subscription.
    #[error(
        "subscription {0} takes no test messages; ask the operator to set `allow_test_messages = true` for it"
    )]
    NotAllowed(String),
    /// Other readers of the source could get the message, or the subscription couldn't decode it.
    #[error(
        "the source takes no test messages, because {0}; ask the operator for a second subscription with a separate queue"
    )]
    Unsuitable(&'static str),
    /// Only the host may set this header.
    #[error("the header {0:?} is reserved for the host; remove it")]
    ReservedHeader(String),
    /// The subscription recognizes duplicates by this header.
    #[error(
        "the header {0:?} is the deduplication key, so a real message with its value would be skipped; remove it"
    )]
    DeduplicationKey(String),
    /// The tenant has already sent this many test messages in the last minute, which is the limit.
    #[error("the tenant has sent {0} test messages in the last minute; try again later")]
    TooFrequent(usize),
    /// The broker refused the message, or is unavailable.
    #[error(transparent)]
    Broker(#[from] PublishError),
}

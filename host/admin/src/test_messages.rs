//! Publishes a message to the source of a subscription.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{BoxFuture, PublishError};
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::{ApiError, ApiResult, Problem, json_response};
use crate::body::{JsonBody, MAX_LARGE_BYTES};
use crate::caller::Caller;
use crate::message::JsonMessage;

/// Enough for a body of 256 KiB in base64, and its headers.
const MAX_TENANT_BYTES: usize = 384 << 10;

/// Publishes to the sources of subscriptions.
pub trait TestMessages: Send + Sync {
    /// Publishes for this tenant, or without one for the operator.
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
    /// The operator hasn't allowed it for this subscription.
    #[error(
        "subscription {0} takes no test messages; ask the operator to set `allow_test_messages = true` for it"
    )]
    NotAllowed(String),
    /// Others could get the message, or the subscription couldn't read it.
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
    /// The tenant has reached this limit.
    #[error("the tenant has sent {0} test messages in the last minute; try again later")]
    TooFrequent(usize),
    /// The broker refused the message, or is unavailable.
    #[error(transparent)]
    Broker(#[from] PublishError),
}

impl From<TestMessageError> for ApiError {
    fn from(error: TestMessageError) -> Self {
        let status = match error {
            TestMessageError::Unknown(_) => StatusCode::NOT_FOUND,
            TestMessageError::NotAllowed(_) => StatusCode::FORBIDDEN,
            TestMessageError::Unsuitable(_) => StatusCode::CONFLICT,
            TestMessageError::ReservedHeader(_) | TestMessageError::DeduplicationKey(_) => {
                StatusCode::UNPROCESSABLE_ENTITY
            }
            TestMessageError::TooFrequent(_) => StatusCode::TOO_MANY_REQUESTS,
            TestMessageError::Broker(error) => return error.into(),
        };
        Self(status, error.to_string())
    }
}

/// Publishes a message to the source of a subscription
///
/// A tenant needs the role `deploy`, and `allow_test_messages` in the subscription's configuration.
/// Each host takes 60 requests per minute from it, of up to 384 KiB.
#[utoipa::path(post, path = "/v1/subscriptions/{name}/messages", request_body = JsonMessage,
    responses((status = CREATED, description = "The broker has the message", body = Published), Problem))]
pub(crate) async fn publish_test_message(
    caller: Caller,
    Path(subscription): Path<String>,
    body: JsonBody,
) -> ApiResult {
    let ports = caller.ports(Role::Deploy)?;
    let max_bytes = if caller.is_operator() {
        MAX_LARGE_BYTES
    } else if ports.subscriptions.list().iter().any(|status| status.name == subscription) {
        MAX_TENANT_BYTES
    } else {
        return Err(TestMessageError::Unknown(subscription).into());
    };

    let message: JsonMessage = body.read_up_to(max_bytes).await?;
    let message =
        message.into_message().map_err(|error| ApiError(StatusCode::BAD_REQUEST, error))?;
    let tenant = caller.tenant.as_deref();
    let published = ports.test_messages.publish(tenant, &subscription, message.into()).await?;
    tracing::info!(
        target: "pumphouse::audit",
        caller = caller.description,
        subscription,
        message_id = published.id,
        "test message published"
    );
    Ok(json_response(StatusCode::CREATED, published))
}

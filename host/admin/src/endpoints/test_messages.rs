//! Publishes a message to the source of a subscription.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_store::tokens::Role;

use crate::access::caller::Caller;
use crate::http::body::{JsonBody, MAX_LARGE_BYTES};
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{JsonMessage, Problem};
use crate::ports::{Published, TestMessageError};

/// The size limit of a tenant's request. It is enough for a message of 256 KiB in base64, and its
/// headers.
const MAX_TENANT_BYTES: usize = 384 << 10;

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
    let is_known = caller.has_subscription(&subscription).await?;
    let max_bytes = if caller.is_operator() {
        MAX_LARGE_BYTES
    } else if is_known {
        MAX_TENANT_BYTES
    } else {
        return Err(TestMessageError::Unknown(subscription).into());
    };

    let message: JsonMessage = body.read_up_to(max_bytes).await?;
    let message = message.into_message()?;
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

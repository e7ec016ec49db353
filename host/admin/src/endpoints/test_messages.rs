//! Publishes messages to the source of a subscription.

use std::sync::OnceLock;

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::Outgoing;
use pumphouse_store::tokens::Role;

use super::queues::read_batch;
use crate::access::caller::Caller;
use crate::http::body::{JsonBody, MAX_LARGE_BYTES};
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{JsonMessage, MessageBatch, Problem};
use crate::ports::{Published, TestMessageError};
use crate::publishing::{MAX_BATCH_MESSAGES, PublishedBatch};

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
    let max_bytes = max_request_bytes(&caller, &subscription).await?;
    let message: JsonMessage = body.read_up_to(max_bytes).await?;
    let published = publish(&caller, &subscription, message.into_message()?.into()).await?;
    Ok(json_response(StatusCode::CREATED, published))
}

/// Publishes up to 100 messages to the source of a subscription
///
/// Messages with the same ordering key keep their order. For a tenant, each counts like a request
/// with one message.
#[utoipa::path(post, path = "/v1/subscriptions/{name}/batches", request_body = MessageBatch,
    responses((status = OK, description = "The result of each message", body = PublishedBatch), Problem))]
pub(crate) async fn publish_test_batch(
    caller: Caller,
    Path(subscription): Path<String>,
    body: JsonBody,
) -> ApiResult {
    let messages = read_batch(body, max_request_bytes(&caller, &subscription).await?).await?;
    // Each message of a tenant makes the host ask the broker for other readers.
    let max_concurrent = if caller.is_operator() { MAX_BATCH_MESSAGES } else { 1 };

    let names = OnceLock::new();
    let publish = |message| async {
        let Published { id, source, label } = publish(&caller, &subscription, message).await?;
        names.get_or_init(|| (source, label));
        ApiResult::Ok(id)
    };
    let batch = PublishedBatch::publish(messages, max_concurrent, publish).await;
    let (source, label) = names.into_inner().unwrap_or_default();
    Ok(json_response(StatusCode::OK, PublishedBatch { source, label, ..batch }))
}

/// Also fails if the caller may not publish to this subscription.
async fn max_request_bytes(caller: &Caller, subscription: &str) -> ApiResult<usize> {
    caller.ports(Role::Deploy)?;
    let is_known = caller.has_subscription(subscription).await?;
    if caller.is_operator() {
        Ok(MAX_LARGE_BYTES)
    } else if is_known {
        Ok(MAX_TENANT_BYTES)
    } else {
        Err(TestMessageError::Unknown(subscription.to_owned()).into())
    }
}

async fn publish(caller: &Caller, subscription: &str, message: Outgoing) -> ApiResult<Published> {
    let (ports, tenant) = (caller.ports(Role::Deploy)?, caller.tenant.as_deref());
    let published = ports.test_messages.publish(tenant, subscription, message).await?;
    tracing::info!(
        target: "pumphouse::audit",
        caller = caller.description,
        subscription,
        message_id = published.id,
        "test message published"
    );
    Ok(published)
}

//! Lets an operator publish to the embedded broker's queues and see their messages.

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{PublishError, Queues};
use serde::Deserialize;
use tokio::sync::Semaphore;
use utoipa::IntoParams;

use crate::access::caller::Caller;
use crate::http::body::{JsonBody, MAX_LARGE_BYTES};
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{JsonMessage, MessageBatch, MessageId, MessageList, Problem};
use crate::ports::AdminPorts;
use crate::publishing::{MAX_BATCH_MESSAGES, PublishedBatch};

const MAX_PEEKED_MESSAGES: usize = 100;
/// Limits memory: each peek keeps every body in memory twice, raw and encoded.
const MAX_CONCURRENT_PEEKS: usize = 4;

static PEEK_PERMITS: Semaphore = Semaphore::const_new(MAX_CONCURRENT_PEEKS);

/// Publishes a message to an embedded queue
#[utoipa::path(post, path = "/v1/queues/{queue}/messages", request_body = JsonMessage,
    responses((status = CREATED, description = "The message's `id`", body = Object), Problem))]
pub(crate) async fn publish(
    caller: Caller,
    Path(queue): Path<String>,
    body: JsonBody,
) -> ApiResult {
    let ports = caller.operator_ports()?;
    let message: JsonMessage = body.read_up_to(MAX_LARGE_BYTES).await?;
    let message = message.into_message()?;
    let id = queues(ports)?.publish(&queue, message.into()).await?;
    Ok(json_response(StatusCode::CREATED, MessageId { id }))
}

/// Publishes up to 100 messages to an embedded queue, in their order
#[utoipa::path(post, path = "/v1/queues/{queue}/batches", request_body = MessageBatch,
    responses((status = OK, description = "The result of each message", body = PublishedBatch), Problem))]
pub(crate) async fn publish_batch(
    caller: Caller,
    Path(queue): Path<String>,
    body: JsonBody,
) -> ApiResult {
    let queues = queues(caller.operator_ports()?)?;
    let messages = read_batch(body, MAX_LARGE_BYTES).await?;
    let publish = |message| queues.publish(&queue, message);
    let batch = PublishedBatch::publish(messages, MAX_BATCH_MESSAGES, publish).await;

    let label = format!("the queue {queue}");
    Ok(json_response(StatusCode::OK, PublishedBatch { source: queue, label, ..batch }))
}

pub(super) async fn read_batch(body: JsonBody, max_bytes: usize) -> ApiResult<Vec<Outgoing>> {
    let MessageBatch { messages } = body.read_up_to(max_bytes).await?;
    if !(1..=MAX_BATCH_MESSAGES).contains(&messages.len()) {
        let error =
            format!("the batch has {} messages; send 1 to {MAX_BATCH_MESSAGES}", messages.len());
        return Err(ApiError(StatusCode::UNPROCESSABLE_ENTITY, error));
    }

    let decode = |(position, message): (usize, JsonMessage)| {
        message.into_message().map(Outgoing::from).map_err(|error| {
            let ApiError(status, error) = error.into();
            ApiError(status, format!("messages[{position}]: {error}"))
        })
    };
    messages.into_iter().enumerate().map(decode).collect()
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct PeekQuery {
    max: Option<usize>,
}

/// Returns messages of an embedded queue without receiving them
#[utoipa::path(get, path = "/v1/queues/{queue}/messages", params(PeekQuery),
    responses((status = OK, description = "At most 100 messages", body = MessageList), Problem))]
pub(crate) async fn peek(
    caller: Caller,
    Path(queue): Path<String>,
    query: Result<Query<PeekQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.operator_ports()?;
    let queues = queues(ports)?;
    let max = query?.max.unwrap_or(MAX_PEEKED_MESSAGES).min(MAX_PEEKED_MESSAGES);
    let Ok(_permit) = PEEK_PERMITS.try_acquire() else {
        let error = "too many requests for messages; try again";
        return Err(ApiError(StatusCode::TOO_MANY_REQUESTS, error.into()));
    };
    let messages = queues.peek(&queue, max).await?;
    let count = messages.len();
    tracing::info!(target: "pumphouse::audit", caller = caller.description, queue, messages = count, "queue read");

    let messages = messages.into_iter().map(|queued| JsonMessage {
        state: Some(queued.state.to_owned()),
        delivery_count: queued.deliveries,
        ..JsonMessage::new(&queued.message, &queue)
    });
    Ok(json_response(StatusCode::OK, MessageList { messages: messages.collect() }))
}

fn queues(ports: &AdminPorts) -> ApiResult<&dyn Queues> {
    let missing = || ApiError(StatusCode::NOT_FOUND, "this host has no embedded broker".into());
    ports.queues.as_deref().ok_or_else(missing)
}

impl From<PublishError> for ApiError {
    fn from(error: PublishError) -> Self {
        let status = match error {
            PublishError::Missing(..) => StatusCode::NOT_FOUND,
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                StatusCode::UNPROCESSABLE_ENTITY
            }
            PublishError::Full(..) => StatusCode::TOO_MANY_REQUESTS,
            PublishError::Unavailable(..) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use axum::http::header::RETRY_AFTER;
    use axum::response::IntoResponse;

    use super::*;

    #[test]
    fn a_full_queue_invites_a_retry() {
        let full = PublishError::Full("orders".into(), "no room".into());
        let response = ApiError::from(full).into_response();
        assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(response.headers()[RETRY_AFTER], "1");
    }
}

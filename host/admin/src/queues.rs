//! Lets an operator on the same machine publish to the embedded broker's queues and see their messages.

use axum::body::Bytes;
use axum::extract::rejection::BytesRejection;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{PublishError, Queues};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::Semaphore;

use crate::api::{AdminPorts, ApiError, ApiResult, json_response};
use crate::message::{JsonMessage, MessageList};

/// Maximum size of a request: a message of 4 MiB in base64, and the JSON around it.
pub(crate) const MAX_REQUEST_BYTES: usize = 6 << 20;
const MAX_PEEKED_MESSAGES: usize = 100;
/// Each peek keeps every body in memory twice, raw and encoded.
const MAX_CONCURRENT_PEEKS: usize = 4;

static PEEK_PERMITS: Semaphore = Semaphore::const_new(MAX_CONCURRENT_PEEKS);

/// `POST /v1/queues/{queue}/messages`.
pub(crate) async fn publish(
    State(ports): State<AdminPorts>,
    Path(queue): Path<String>,
    headers: HeaderMap,
    body: Result<Bytes, BytesRejection>,
) -> ApiResult {
    let queues = authorize(&ports, &headers)?;
    // Protects against web pages: a browser sends JSON to another site only after a preflight request, and we don't
    // allow any.
    if !is_json(&headers) {
        let error = "the content type must be application/json";
        return Err(ApiError(StatusCode::UNSUPPORTED_MEDIA_TYPE, error.into()));
    }
    let bad_request = |error| ApiError(StatusCode::BAD_REQUEST, error);
    let body = body.map_err(|error| bad_request(error.to_string()))?;
    let id = queues.publish(&queue, parse_message(&body).map_err(bad_request)?).await?;
    Ok(json_response(StatusCode::CREATED, json!({ "id": id })))
}

fn parse_message(body: &[u8]) -> Result<Outgoing, String> {
    let message: JsonMessage =
        serde_json::from_slice(body).map_err(|error| format!("invalid request body: {error}"))?;
    Ok(message.into_message()?.into())
}

#[derive(Deserialize)]
pub(crate) struct PeekQuery {
    max: Option<usize>,
}

/// `GET /v1/queues/{queue}/messages?max=N`.
pub(crate) async fn peek(
    State(ports): State<AdminPorts>,
    Path(queue): Path<String>,
    Query(query): Query<PeekQuery>,
    headers: HeaderMap,
) -> ApiResult {
    let queues = authorize(&ports, &headers)?;
    let max = query.max.unwrap_or(MAX_PEEKED_MESSAGES).min(MAX_PEEKED_MESSAGES);
    let Ok(_permit) = PEEK_PERMITS.try_acquire() else {
        let error = "too many requests for messages; try again";
        return Err(ApiError(StatusCode::TOO_MANY_REQUESTS, error.into()));
    };
    let messages = queues.peek(&queue, max).await?.into_iter().map(|queued| JsonMessage {
        state: Some(queued.state.to_owned()),
        delivery_count: queued.deliveries,
        ..JsonMessage::new(&queued.message, &queue)
    });
    Ok(json_response(StatusCode::OK, MessageList { messages: messages.collect() }))
}

/// Returns the queues if the host has any and the `Host` header is valid.
fn authorize<'a>(ports: &'a AdminPorts, headers: &HeaderMap) -> ApiResult<&'a dyn Queues> {
    let Some(queues) = &ports.queues else {
        let error = "this host has no embedded broker";
        return Err(ApiError(StatusCode::NOT_FOUND, error.into()));
    };
    check_host(headers)?;
    Ok(queues.as_ref())
}

/// Protects the contents of messages against web pages.
pub(crate) fn check_host(headers: &HeaderMap) -> ApiResult<()> {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if !is_ip_or_localhost(host) {
        let error = "the Host header must be an IP address or localhost";
        return Err(ApiError(StatusCode::FORBIDDEN, error.into()));
    }
    Ok(())
}

/// Whether a `Host` header contains an IP address or `localhost`. Any other name could belong to an attacker who
/// points it here (DNS rebinding).
fn is_ip_or_localhost(host: &str) -> bool {
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.chars().all(|c| c.is_ascii_digit()) => name,
        Some(_) | None => host,
    };
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || bare.parse::<std::net::IpAddr>().is_ok()
}

fn is_json(headers: &HeaderMap) -> bool {
    let media_type =
        headers.get(header::CONTENT_TYPE).and_then(|media_type| media_type.to_str().ok());
    let media_type = media_type.unwrap_or_default().split(';').next().unwrap_or_default();
    media_type.trim().eq_ignore_ascii_case("application/json")
}

impl From<PublishError> for ApiError {
    fn from(error: PublishError) -> Self {
        let status = match error {
            PublishError::Missing(..) => StatusCode::NOT_FOUND,
            PublishError::Refused(..) | PublishError::CopyRefused(..) => {
                StatusCode::UNPROCESSABLE_ENTITY
            }
            PublishError::Unavailable(..) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ip_addresses_and_localhost_are_accepted() {
        for good in ["127.0.0.1", "127.0.0.1:9180", "[::1]:9180", "localhost:1", "LOCALHOST"] {
            assert!(is_ip_or_localhost(good), "{good}");
        }
        for bad in ["", "evil.example", "evil.example:9180", "127.0.0.1.evil.example"] {
            assert!(!is_ip_or_localhost(bad), "{bad}");
        }
    }
}

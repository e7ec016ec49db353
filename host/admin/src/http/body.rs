//! Reads JSON requests, and limits the memory that they take.
//!
//! Axum's extractors read a body before the endpoint can check the caller's role, so the router
//! disables them.
//!
//! Don't deserialize arbitrary JSON from a request into a `serde_json::Value`. The result can take
//! over a hundred times as much memory as the text.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;

use axum::Json;
use axum::body::{Body, HttpBody};
use axum::extract::{FromRequest, Request};
use axum::http::{StatusCode, header};
use pumphouse_store::dead_letters::MAX_IDS_PER_JOB;
use serde::de::DeserializeOwned;

use crate::http::response::{ApiError, ApiResult};
use crate::http::stages::{MAX_SMALL_BODY_BYTES, StageTracker};
use crate::json::strict::Object;

/// Enough for a setting of 8 KiB in which every character is escaped.
const MAX_BYTES: usize = 64 << 10;
/// Enough for a message of 4 MiB in base64, or for the ids of a job.
pub(crate) const MAX_LARGE_BYTES: usize = 6 << 20;
/// The most items in all lists and objects of a request. The size limit isn't enough, because even
/// an item such as `""` takes memory when it is parsed.
const MAX_ITEMS: usize = MAX_IDS_PER_JOB + 1_000;

/// A body that hasn't been read yet. Check the caller's role first.
pub(crate) struct JsonBody(Request);

impl<S: Sync> FromRequest<S> for JsonBody {
    type Rejection = Infallible;

    async fn from_request(request: Request, _: &S) -> Result<Self, Infallible> {
        Ok(Self(request))
    }
}

impl JsonBody {
    pub(crate) async fn read<T: DeserializeOwned>(self) -> ApiResult<T> {
        self.read_up_to(MAX_BYTES).await
    }

    pub(crate) async fn read_up_to<T: DeserializeOwned>(self, max_bytes: usize) -> ApiResult<T> {
        if !self.is_json() {
            let error = "the request needs the header `Content-Type: application/json`";
            return Err(ApiError(StatusCode::UNSUPPORTED_MEDIA_TYPE, error.into()));
        }

        let (head, body) = self.0.into_parts();
        let json = collect(body, max_bytes, head.extensions.get()).await?;
        if has_more_items(&json, MAX_ITEMS) {
            let error = "the body has too many items; send several requests";
            return Err(ApiError(StatusCode::BAD_REQUEST, error.into()));
        }

        match Json::from_bytes(&json) {
            Ok(Json(Object(request))) => Ok(request),
            Err(error) => Err(ApiError(StatusCode::BAD_REQUEST, error.body_text())),
        }
    }

    fn is_json(&self) -> bool {
        let value = self.0.headers().get(header::CONTENT_TYPE);
        let media_type = value.and_then(|value| value.to_str().ok()?.split(';').next());
        media_type.is_some_and(|name| name.trim().eq_ignore_ascii_case("application/json"))
    }
}

/// Reads the whole body into one buffer, and reserves memory for it as it grows. Axum's `to_bytes`
/// would keep each chunk separately, which costs over 32 bytes even for a chunk of one byte.
async fn collect(
    mut body: Body,
    max_bytes: usize,
    connection: Option<&Arc<StageTracker>>,
) -> ApiResult<Vec<u8>> {
    let (mut bytes, mut reserved) = (Vec::new(), MAX_SMALL_BODY_BYTES);
    while let Ok(unread) = usize::try_from(body.size_hint().lower())
        && let expected = unread.saturating_add(bytes.len())
        && expected <= max_bytes
    {
        if expected > reserved
            && let Some(connection) = connection
        {
            // Reserve in large steps, so that a body in chunks of one byte doesn't need a
            // reservation for each.
            reserved = expected.next_multiple_of(MAX_SMALL_BODY_BYTES);
            connection.reserve_body(reserved)?;
        }

        match poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await {
            None => return Ok(bytes),
            Some(Ok(frame)) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Some(Err(error)) => {
                let error = format!("can't read the body: {error}");
                return Err(ApiError(StatusCode::BAD_REQUEST, error));
            }
        }
    }

    let error = format!("the body is too large: limit {max_bytes} bytes");
    Err(ApiError(StatusCode::PAYLOAD_TOO_LARGE, error))
}

/// Whether the JSON has more than `max_items` items in its lists and objects. Counts them without
/// parsing: each item follows an opening bracket or a comma.
fn has_more_items(json: &[u8], max_items: usize) -> bool {
    let (mut items, mut is_in_string) = (0, false);
    let mut bytes = json.iter();
    while items <= max_items {
        match bytes.next() {
            None => return false,
            Some(b'\\') => _ = bytes.next(),
            Some(b'"') => is_in_string = !is_in_string,
            Some(b'[' | b'{' | b',') if !is_in_string => items += 1,
            Some(_) => {}
        }
    }
    true
}

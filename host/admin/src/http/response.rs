//! The responses that all endpoints share: JSON, pages and errors.

use std::fmt;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::ports::StoreError;
use pumphouse_contract::text::shorten;
use serde::Serialize;

use crate::json::{InvalidMessage, PROBLEM_JSON, Problem};

const DEFAULT_PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 1_000;
/// Longer errors are shortened. An error may quote the request, which can be very large.
const MAX_DETAIL_BYTES: usize = 32 << 10;

/// A JSON response that must not be cached.
pub(crate) fn json_response(status: StatusCode, body: impl Serialize) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], Json(body)).into_response()
}

pub(crate) fn page_size(limit: Option<usize>) -> usize {
    limit.unwrap_or(DEFAULT_PAGE_SIZE).clamp(1, MAX_PAGE_SIZE)
}

pub(crate) type ApiResult<T = Response> = Result<T, ApiError>;

/// The status and the message of a failed request.
pub(crate) struct ApiError(pub(crate) StatusCode, pub(crate) String);

impl ApiError {
    pub(crate) fn unauthorized() -> Self {
        let error =
            "the token is missing, wrong, expired or revoked; send `Authorization: Bearer TOKEN`";
        Self(StatusCode::UNAUTHORIZED, error.into())
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&shorten(&self.1, MAX_DETAIL_BYTES))
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let Self(status, detail) = self;
        let detail = shorten(&detail, MAX_DETAIL_BYTES);
        let title = status.canonical_reason().unwrap_or_default().to_owned();
        let problem = json_response(status, Problem { status: status.as_u16(), title, detail });
        let challenge =
            (status == StatusCode::UNAUTHORIZED).then_some([(header::WWW_AUTHENTICATE, "Bearer")]);
        let retry_after =
            (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "1")]);
        (challenge, retry_after, [(header::CONTENT_TYPE, PROBLEM_JSON)], problem).into_response()
    }
}

impl From<InvalidMessage> for ApiError {
    fn from(error: InvalidMessage) -> Self {
        Self(StatusCode::BAD_REQUEST, error.to_string())
    }
}

impl From<QueryRejection> for ApiError {
    fn from(error: QueryRejection) -> Self {
        Self(StatusCode::BAD_REQUEST, error.body_text())
    }
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        Self(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
    }
}

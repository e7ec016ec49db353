//! What all endpoints share: access to the host, and JSON responses.

use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::ports::{
    Deliveries, EffectiveLimits, Handlers, Queues, Subscriptions, Tenants,
};
use serde::Serialize;
use serde_json::json;

/// Returns the host's metrics as OpenMetrics text. Must not block.
pub type Metrics = Arc<dyn Fn() -> String + Send + Sync>;

/// The parts of the host that the admin interface uses.
#[derive(Clone)]
pub struct AdminPorts {
    /// The subscriptions, and why the configuration file isn't in use, if so.
    pub subscriptions: Arc<dyn Subscriptions>,
    /// The latest deliveries.
    pub deliveries: Arc<dyn Deliveries>,
    /// The handlers.
    pub handlers: Arc<dyn Handlers>,
    /// The tenants and their usage.
    pub tenants: Arc<dyn Tenants>,
    /// The current limits and grants of tenants and handlers.
    pub limits: Arc<dyn EffectiveLimits>,
    /// The metrics.
    pub metrics: Metrics,
    /// The queues of the embedded broker, if there is one.
    pub queues: Option<Arc<dyn Queues>>,
    /// The host's version.
    pub version: &'static str,
}

/// A JSON response that must not be cached.
pub(crate) fn json_response(status: StatusCode, body: impl Serialize) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], Json(body)).into_response()
}

pub(crate) type ApiResult<T = Response> = Result<T, ApiError>;

/// The status and the message of a failed request.
pub(crate) struct ApiError(pub(crate) StatusCode, pub(crate) String);

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        json_response(self.0, json!({ "error": self.1 }))
    }
}

impl From<QueryRejection> for ApiError {
    fn from(error: QueryRejection) -> Self {
        Self(StatusCode::BAD_REQUEST, error.body_text())
    }
}

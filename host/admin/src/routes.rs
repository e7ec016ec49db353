//! Maps paths to endpoints.

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::StatusCode;
use axum::routing::{get, post};

use crate::api::{AdminPorts, ApiError};
use crate::{deliveries, queues, status, tenants};

pub(crate) fn router(ports: AdminPorts) -> Router {
    Router::new()
        .route("/healthz", get(status::health))
        .route("/readyz", get(status::readiness))
        .route("/status", get(status::status))
        .route("/metrics", get(status::metrics))
        .route("/v1/tenants", get(tenants::list_tenants))
        .route("/v1/tenants/{tenant}", get(tenants::get_tenant))
        .route("/v1/handlers", get(tenants::list_handlers))
        .route("/v1/handlers/{tenant}/{handler}", get(tenants::get_handler))
        .route("/v1/deliveries", get(deliveries::read))
        .route("/v1/queues/{queue}/messages", post(queues::publish).get(queues::peek))
        .layer(DefaultBodyLimit::max(queues::MAX_REQUEST_BYTES))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .with_state(ports)
}

async fn not_found() -> ApiError {
    let error = "unknown path; expected /healthz, /readyz, /status, /metrics, /v1/tenants, /v1/handlers, /v1/deliveries or /v1/queues/{queue}/messages";
    ApiError(StatusCode::NOT_FOUND, error.into())
}

async fn method_not_allowed() -> ApiError {
    ApiError(StatusCode::METHOD_NOT_ALLOWED, "method not allowed for this path".into())
}

//! Maps paths to endpoints.

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::DefaultBodyLimit;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Extension, Json, Router, middleware};
use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::access;
use crate::access::{Access, caller};
use crate::endpoints::sign_in::{self, Codes};
use crate::endpoints::{
    dead_letters, deliveries, jobs, logs, queues, removal, status, tenants, test_messages,
    timeline, tokens, usage, values, versions,
};
use crate::http::response::ApiError;
use crate::http::ui;
use crate::openapi::{self, Description};
use crate::ports::{AdminPorts, Metrics, ReadinessCheck};

const MAX_ERROR_BYTES: usize = 64 * 1024;

pub(crate) fn router(ports: AdminPorts) -> Router {
    let (router, description) = OpenApiRouter::with_openapi(Description::openapi())
        .routes(routes!(status::health))
        .routes(routes!(status::readiness))
        .routes(routes!(status::metrics))
        .routes(routes!(status::status))
        .routes(routes!(status::pause, status::resume))
        .routes(routes!(test_messages::publish_test_message))
        .routes(routes!(test_messages::publish_test_batch))
        .routes(routes!(timeline::read_timeline))
        .routes(routes!(tenants::list_tenants))
        .routes(routes!(tenants::get_tenant, removal::add_tenant))
        .routes(routes!(usage::read_usage))
        .routes(routes!(removal::erase_tenant))
        .routes(routes!(removal::reset_tenant))
        .routes(routes!(removal::suspend_tenant))
        .routes(routes!(removal::restore_tenant))
        .routes(routes!(tenants::list_handlers))
        .routes(routes!(tenants::get_handler))
        .routes(routes!(versions::get_history, versions::deploy))
        .routes(routes!(versions::roll_back))
        .routes(routes!(versions::get_rollout))
        .routes(routes!(values::list_settings))
        .routes(routes!(values::set_setting, values::unset_setting))
        .routes(routes!(values::list_secrets))
        .routes(routes!(values::set_secret, values::unset_secret))
        .routes(routes!(logs::read_logs))
        .routes(routes!(deliveries::read_deliveries))
        .routes(routes!(queues::publish, queues::peek))
        .routes(routes!(queues::publish_batch))
        .routes(routes!(dead_letters::summarize_dead_letters))
        .routes(routes!(dead_letters::list_dead_letters))
        .routes(routes!(dead_letters::read_dead_letters))
        .routes(routes!(dead_letters::get_dead_letter))
        .routes(routes!(jobs::scan))
        .routes(routes!(jobs::redrive))
        .routes(routes!(jobs::discard))
        .routes(routes!(jobs::list_jobs))
        .routes(routes!(jobs::wait_for_job, jobs::cancel_job))
        .routes(routes!(tokens::list_tokens))
        .routes(routes!(tokens::create_token, tokens::revoke_token))
        .routes(routes!(caller::get_caller))
        .routes(routes!(sign_in::create_sign_in_code))
        .routes(routes!(sign_in::sign_in))
        .split_for_parts();

    let readiness = ports.readiness.clone();
    let codes = Arc::new(Codes::new(ports.sign_in_codes.clone()));
    let access = Arc::new(Access::new(ports));
    router
        .merge(ui::router())
        .route("/openapi.json", get(Json(openapi::complete(description))))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(middleware::map_response(to_problem))
        // Disables axum's extractors for bodies. Endpoints use `JsonBody`.
        .layer(DefaultBodyLimit::max(0))
        .layer((Extension(readiness), Extension(codes), Extension(access.clone())))
        .layer(middleware::from_fn_with_state(access, access::check))
        .layer(middleware::map_response(ui::add_security_headers))
}

/// The routes of the separate metrics listener: health checks and metrics. They need no token.
pub(crate) fn metrics_router(metrics: Metrics, readiness: ReadinessCheck) -> Router {
    Router::new()
        .route("/healthz", get(status::health))
        .route("/readyz", get(status::readiness))
        .route("/metrics", get(async move || status::metrics_response(&metrics)))
        .layer(Extension(readiness))
}

/// Axum's extractors answer in plain text. This gives their errors the same format as ours.
async fn to_problem(response: Response) -> Response {
    let status = response.status();
    let content_type = response.headers().get(header::CONTENT_TYPE);
    let is_text = content_type.is_some_and(|value| value.as_bytes().starts_with(b"text/plain"));
    if !status.is_client_error() || !is_text {
        return response;
    }

    let text = to_bytes(response.into_body(), MAX_ERROR_BYTES).await.unwrap_or_default();
    ApiError(status, String::from_utf8_lossy(&text).into_owned()).into_response()
}

async fn not_found() -> ApiError {
    ApiError(StatusCode::NOT_FOUND, "unknown path; /openapi.json lists all paths".into())
}

async fn method_not_allowed() -> ApiError {
    ApiError(StatusCode::METHOD_NOT_ALLOWED, "method not allowed for this path".into())
}

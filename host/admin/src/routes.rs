//! Maps paths to endpoints, and describes them in OpenAPI.

use axum::extract::DefaultBodyLimit;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router, middleware};
use pumphouse_contract::dead_letters::JobStatus;
use utoipa::OpenApi;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityScheme};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::api::{AdminPorts, ApiError, Problem};
use crate::{access, dead_letters, deliveries, jobs, queues, status, tenants};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Pumphouse admin API",
        description = "Watch a host, pause its subscriptions, and manage its dead letters."
    ),
    components(schemas(JobStatus, Problem)),
    security(("token" = []))
)]
struct Description;

pub(crate) fn router(ports: AdminPorts) -> Router {
    let (router, mut description) = OpenApiRouter::with_openapi(Description::openapi())
        .routes(routes!(status::health))
        .routes(routes!(status::readiness))
        .routes(routes!(status::metrics))
        .routes(routes!(status::status))
        .routes(routes!(status::pause, status::resume))
        .routes(routes!(tenants::list_tenants))
        .routes(routes!(tenants::get_tenant))
        .routes(routes!(tenants::list_handlers))
        .routes(routes!(tenants::get_handler))
        .routes(routes!(deliveries::read_deliveries))
        .routes(routes!(queues::publish, queues::peek))
        .routes(routes!(dead_letters::summarize_dead_letters))
        .routes(routes!(dead_letters::list_dead_letters))
        .routes(routes!(dead_letters::get_dead_letter))
        .routes(routes!(jobs::scan))
        .routes(routes!(jobs::redrive))
        .routes(routes!(jobs::discard))
        .routes(routes!(jobs::wait_for_job, jobs::cancel_job))
        .split_for_parts();
    let token = SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer));
    description.components.get_or_insert_default().add_security_scheme("token", token);
    router
        .route("/openapi.json", get(Json(description)))
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(DefaultBodyLimit::max(queues::MAX_REQUEST_BYTES))
        .layer(middleware::from_fn_with_state(ports.token.clone(), access::check))
        .with_state(ports)
}

async fn not_found() -> ApiError {
    ApiError(StatusCode::NOT_FOUND, "unknown path; /openapi.json lists all paths".into())
}

async fn method_not_allowed() -> ApiError {
    ApiError(StatusCode::METHOD_NOT_ALLOWED, "method not allowed for this path".into())
}

//! Health, readiness, status and metrics.

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::ports::{Condition, HandlerStatus, SubscriptionStatus};
use serde::Serialize;
use serde_json::json;

use crate::api::{AdminPorts, json_response};

/// The media type that Prometheus expects.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

pub(crate) async fn health() -> Response {
    json_response(StatusCode::OK, json!({ "status": "alive" }))
}

#[derive(Serialize)]
struct Readiness {
    ready: bool,
    not_ready: Vec<NotReady>,
}

#[derive(Serialize)]
struct NotReady {
    name: String,
    condition: &'static str,
    problem: Option<String>,
}

pub(crate) async fn readiness(State(ports): State<AdminPorts>) -> Response {
    let statuses = ports.subscriptions.list().into_iter();
    let not_ready: Vec<NotReady> =
        statuses.filter(|s| s.condition != Condition::Running).map(NotReady::from).collect();
    let ready = not_ready.is_empty();
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    json_response(status, Readiness { ready, not_ready })
}

impl From<SubscriptionStatus> for NotReady {
    fn from(status: SubscriptionStatus) -> Self {
        let SubscriptionStatus { name, condition, problem, .. } = status;
        Self { name, condition: condition.label(), problem }
    }
}

#[derive(Serialize)]
struct Status {
    version: &'static str,
    /// Why the configuration file isn't in use.
    configuration_problem: Option<String>,
    subscriptions: Vec<Subscription>,
    handlers: Vec<Handler>,
}

#[derive(Serialize)]
struct Subscription {
    name: String,
    condition: &'static str,
    problem: Option<String>,
    in_flight: usize,
    oldest_in_progress_seconds: Option<f64>,
    handler: String,
}

impl From<SubscriptionStatus> for Subscription {
    fn from(status: SubscriptionStatus) -> Self {
        Self {
            name: status.name,
            condition: status.condition.label(),
            problem: status.problem,
            in_flight: status.in_flight,
            oldest_in_progress_seconds: status.oldest_in_progress.map(|age| age.as_secs_f64()),
            handler: status.handler,
        }
    }
}

#[derive(Serialize)]
struct Handler {
    name: String,
    digest: String,
    component: String,
    problem: Option<String>,
}

impl From<HandlerStatus> for Handler {
    fn from(status: HandlerStatus) -> Self {
        let HandlerStatus { name, digest, component, problem } = status;
        Self { name, digest, component, problem }
    }
}

pub(crate) async fn status(State(ports): State<AdminPorts>) -> Response {
    let status = Status {
        version: ports.version,
        configuration_problem: ports.subscriptions.rejected_configuration(),
        subscriptions: ports.subscriptions.list().into_iter().map(Into::into).collect(),
        handlers: ports.handlers.list().into_iter().map(Into::into).collect(),
    };
    json_response(StatusCode::OK, status)
}

pub(crate) async fn metrics(State(ports): State<AdminPorts>) -> Response {
    ([(header::CONTENT_TYPE, OPEN_METRICS)], (ports.metrics)()).into_response()
}

//! What all endpoints share: access to the host, and JSON responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::copy::shorten;
use pumphouse_contract::ports::{
    Deliveries, EffectiveLimits, Handlers, Queues, StoreError, Subscriptions, Tenants,
};
use pumphouse_store::dead_letters::DeadLetters;
use pumphouse_store::logs::Logs;
use pumphouse_store::tokens::{SignInCodes, Tokens};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Number, Value};
use tokio::sync::watch;
use utoipa::ToSchema;
use utoipa::openapi::{self, Content, Ref, RefOr, ResponseBuilder};

use crate::hosts::Hosts;
use crate::removal::RemovedTenants;
use crate::test_messages::TestMessages;
use crate::timeline::TimelinePort;
use crate::values::ValuesPort;
use crate::versions::Deployments;

const PROBLEM_JSON: &str = "application/problem+json";
const DEFAULT_PAGE_SIZE: usize = 100;
const MAX_PAGE_SIZE: usize = 1_000;
/// An error may quote the request.
const MAX_DETAIL_BYTES: usize = 32 << 10;

/// Returns the host's metrics as OpenMetrics text. Must not block.
pub type Metrics = Arc<dyn Fn() -> String + Send + Sync>;

/// Says whether the host can work. Must not block.
pub type ReadinessCheck = Arc<dyn Fn() -> Readiness + Send + Sync>;

/// Whether the host can work. No broken subscription, handler or reload affects it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Readiness {
    /// The host has started, and its state store and embedded broker work.
    Ready,
    /// The host is still loading its handlers for the first time.
    Starting,
    /// The host is shutting down.
    Stopping,
    /// The state store can't be read or written.
    StoreFailed,
    /// The embedded broker has stopped after a disk error. Only a restart helps.
    EmbeddedBrokerFailed,
}

/// The parts of the host that the admin interface uses.
#[derive(Clone)]
pub struct AdminPorts {
    /// The subscriptions, and why the configuration file isn't in use, if so.
    pub subscriptions: Arc<dyn Subscriptions>,
    /// The rates, the last measured depths and the last hour.
    pub timeline: Arc<dyn TimelinePort>,
    /// The latest deliveries.
    pub deliveries: Arc<dyn Deliveries>,
    /// The dead letters.
    pub dead_letters: Arc<dyn DeadLetters>,
    /// The handlers.
    pub handlers: Arc<dyn Handlers>,
    /// The versions of handlers that take uploads.
    pub deployments: Arc<dyn Deployments>,
    /// The tenants and their usage.
    pub tenants: Arc<dyn Tenants>,
    /// Restores and erases removed tenants.
    pub removed_tenants: Arc<dyn RemovedTenants>,
    /// The current limits and grants of tenants and handlers.
    pub limits: Arc<dyn EffectiveLimits>,
    /// The settings and secrets that tenants have set.
    pub values: Arc<dyn ValuesPort>,
    /// The last log lines of each handler.
    pub logs: Arc<dyn Logs>,
    /// The hosts that share the store. `None` for a single host.
    pub hosts: Option<Arc<dyn Hosts>>,
    /// The metrics.
    pub metrics: Metrics,
    /// Publishes to the sources of subscriptions.
    pub test_messages: Arc<dyn TestMessages>,
    /// The queues of the embedded broker, if there is one.
    pub queues: Option<Arc<dyn Queues>>,
    /// Says whether the host can work.
    pub readiness: ReadinessCheck,
    /// The operator's current token.
    pub token: watch::Receiver<String>,
    /// The tokens of tenants.
    pub tokens: Arc<dyn Tokens>,
    /// The sign-in codes in the shared store. `None` for a single host.
    pub sign_in_codes: Option<Arc<dyn SignInCodes>>,
    /// The host's version.
    pub version: &'static str,
}

/// A JSON response that must not be cached.
pub(crate) fn json_response(status: StatusCode, body: impl Serialize) -> Response {
    (status, [(header::CACHE_CONTROL, "no-store")], Json(body)).into_response()
}

/// Deserializes an integer that may be written as `3.0`, as JSON Schema allows.
pub(crate) fn whole_number<'a, D: Deserializer<'a>, T: DeserializeOwned>(
    from: D,
) -> Result<T, D::Error> {
    let mut value = Option::<Number>::deserialize(from)?.map_or(Value::Null, Value::Number);
    if let Some(number) = value.as_f64().filter(|number| number.fract() == 0.0) {
        value = (number as i64).into();
    }
    T::deserialize(value).map_err(D::Error::custom)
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

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let Self(status, detail) = self;
        let detail = shorten(&detail, MAX_DETAIL_BYTES);
        let title = status.canonical_reason().unwrap_or_default();
        let problem = json_response(status, Problem { status: status.as_u16(), title, detail });
        let challenge =
            (status == StatusCode::UNAUTHORIZED).then_some([(header::WWW_AUTHENTICATE, "Bearer")]);
        let retry_after =
            (status == StatusCode::TOO_MANY_REQUESTS).then_some([(header::RETRY_AFTER, "1")]);
        (challenge, retry_after, [(header::CONTENT_TYPE, PROBLEM_JSON)], problem).into_response()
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

/// An error, as in RFC 9457.
#[derive(Serialize, ToSchema)]
pub(crate) struct Problem {
    /// The HTTP status.
    status: u16,
    /// The name of that status.
    title: &'static str,
    /// What is wrong, and what to do.
    detail: String,
}

impl utoipa::IntoResponses for Problem {
    fn responses() -> BTreeMap<String, RefOr<openapi::Response>> {
        let content = Content::new(Some(Ref::from_schema_name(Self::name())));
        let response =
            ResponseBuilder::new().description("An error").content(PROBLEM_JSON, content);
        [("default".to_owned(), response.build().into())].into()
    }
}

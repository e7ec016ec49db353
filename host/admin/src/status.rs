//! Health, readiness, status, pausing and metrics.

use std::collections::BTreeMap;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::ports::{EffectiveConcurrency, HandlerStatus, SubscriptionStatus};
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::{IntoParams, ToSchema};

use crate::api::{ApiError, ApiResult, Metrics, Problem, Readiness, ReadinessCheck, json_response};
use crate::bindings::BindingCounts;
use crate::caller::Caller;
use crate::hosts::{Host, Reports};
use crate::last_error::{self, LastError};
use crate::pauses::{UnconfirmedPause, wait_for_hosts};
use crate::report::HostReport;
use crate::totals;
use crate::versions::CanaryStatus;
use crate::workers::WorkerReport;

/// The media type that Prometheus expects.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Answers while the process works
#[utoipa::path(get, path = "/healthz", security(()), responses((status = OK, description = "Alive", body = Object)))]
pub(crate) async fn health() -> Response {
    json_response(StatusCode::OK, json!({ "status": "alive" }))
}

/// Anyone may read it, so it has no names and no errors.
#[derive(Serialize, ToSchema)]
struct ReadinessStatus {
    status: Readiness,
}

/// Says whether this host can work
///
/// A broken subscription or handler doesn't change the answer. `/status` shows those.
#[utoipa::path(get, path = "/readyz", security(()), responses(
    (status = OK, description = "Ready", body = ReadinessStatus),
    (status = SERVICE_UNAVAILABLE, description = "Not ready", body = ReadinessStatus)))]
pub(crate) async fn readiness(Extension(check): Extension<ReadinessCheck>) -> Response {
    let status = check();
    let code = match status {
        Readiness::Ready => StatusCode::OK,
        Readiness::Starting
        | Readiness::Stopping
        | Readiness::StoreFailed
        | Readiness::EmbeddedBrokerFailed => StatusCode::SERVICE_UNAVAILABLE,
    };
    json_response(code, ReadinessStatus { status })
}

#[derive(Serialize, ToSchema)]
struct Status {
    version: &'static str,
    /// Why this host's configuration file isn't in use.
    configuration_problem: Option<String>,
    subscriptions: Vec<Subscription>,
    handlers: Vec<Handler>,
    workers: WorkerReport,
    unread_queues: Vec<Value>,
    /// The hosts that share the store. Missing for a single host.
    #[serde(skip_serializing_if = "Option::is_none")]
    hosts: Option<Vec<Host>>,
    /// Why the shared store can't be used. The status then shows only this host.
    #[serde(skip_serializing_if = "Option::is_none")]
    store_problem: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub(crate) struct Subscription {
    pub(crate) name: String,
    /// Whether it is running, paused or held, and has no problem.
    pub(crate) healthy: bool,
    pub(crate) condition: String,
    pub(crate) problem: Option<String>,
    /// Handled, deferred, failed and rejected together, as the average of the last 10 seconds.
    pub(crate) messages_per_second: f64,
    pub(crate) handled: u64,
    pub(crate) deferred: u64,
    pub(crate) failed: u64,
    pub(crate) rejected: u64,
    /// The messages in the source that aren't in flight. Null if the broker doesn't say.
    pub(crate) waiting: Option<u64>,
    pub(crate) in_flight: usize,
    /// How many calls can run concurrently on this host. Null if its configuration doesn't have the
    /// subscription.
    pub(crate) concurrency: Option<usize>,
    /// The key of the limit that is lower than the subscription's own `concurrency`.
    pub(crate) concurrency_limited_by: Option<String>,
    pub(crate) oldest_in_progress_seconds: Option<f64>,
    /// The handler's full name, if one handler gets all messages. Otherwise `TENANT/*`.
    pub(crate) handler: String,
    /// Each handler, in the order of the calls. The subscription's counts are the sum of these, of
    /// `unmatched`, and of the handlers that a reload has removed.
    #[serde(rename = "handlers")]
    pub(crate) bindings: Vec<BindingCounts>,
    /// The messages that no handler got. They also count as `handled` or `rejected`.
    pub(crate) unmatched: u64,
}

impl Subscription {
    fn new(
        status: SubscriptionStatus,
        rates: &BTreeMap<String, f64>,
        depths: &BTreeMap<String, u64>,
        concurrency: &BTreeMap<String, EffectiveConcurrency>,
    ) -> Self {
        let concurrency = concurrency.get(&status.name);
        Self {
            healthy: status.is_healthy(),
            messages_per_second: rates.get(&status.name).copied().unwrap_or_default(),
            handled: status.activity.handled,
            deferred: status.activity.deferred,
            failed: status.activity.failed,
            rejected: status.activity.rejected,
            waiting: depths
                .get(&status.name)
                .map(|all| all.saturating_sub(status.in_flight as u64)),
            name: status.name,
            condition: status.condition.label().to_owned(),
            problem: status.problem,
            in_flight: status.in_flight,
            concurrency: concurrency.map(|it| it.max_calls),
            concurrency_limited_by: concurrency.and_then(|it| it.limited_by.clone()),
            oldest_in_progress_seconds: status.oldest_in_progress.map(|age| age.as_secs_f64()),
            handler: status.handler,
            bindings: status.bindings.iter().map(BindingCounts::from).collect(),
            unmatched: status.unmatched,
        }
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = HandlerStatus)]
pub(crate) struct Handler {
    pub(crate) name: String,
    pub(crate) last_error: Option<LastError>,
    digest: String,
    /// The digest of the next version.
    #[serde(skip_serializing_if = "Option::is_none")]
    compiling: Option<String>,
    component: String,
    pub(crate) problem: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    canary: Option<CanaryStatus>,
    /// Why the last canary was rolled back, until the next deployment or rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    canary_error: Option<String>,
}

impl Handler {
    fn add_canary(&mut self, hosts: &[&HostReport]) {
        self.canary = CanaryStatus::total(&self.name, hosts);
        self.canary_error =
            hosts.iter().find_map(|host| host.handlers.get(&self.name)?.canary_error.clone());
    }
}

impl From<HandlerStatus> for Handler {
    fn from(status: HandlerStatus) -> Self {
        let HandlerStatus { name, digest, compiling, component, problem } = status;
        Self {
            name,
            last_error: None,
            digest,
            compiling,
            component,
            problem,
            canary: None,
            canary_error: None,
        }
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct StatusQuery {
    /// Whether to ask the brokers now how many messages wait. That takes time, and SQS charges for
    /// it. Otherwise the number is up to a minute old.
    #[serde(default)]
    waiting: bool,
    /// Whether to show only this host, even if it shares a store.
    #[serde(default)]
    local: bool,
}

/// Returns the state of subscriptions and handlers
///
/// With a shared store, the counts are totals of all living hosts.
#[utoipa::path(get, path = "/status", params(StatusQuery),
    responses((status = OK, description = "The status", body = Status), Problem))]
pub(crate) async fn status(
    caller: Caller,
    query: Result<Query<StatusQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(StatusQuery { waiting, local }) = query?;
    let depths =
        if waiting { ports.subscriptions.depths(None).await } else { ports.timeline.last_depths() };
    let rates = ports.timeline.rates();
    let subscriptions = ports.subscriptions.list();
    let concurrency = ports.limits.concurrency();

    let mut last_errors = last_error::by_handler(&subscriptions);
    let handlers = ports.handlers.list().into_iter().map(|status| {
        let last_error = last_errors.remove(&status.name);
        Handler { last_error, ..status.into() }
    });
    let unread_queues = ports.subscriptions.unread_queues().into_iter().map(|queue| {
        json!({ "name": queue.name, "waiting": queue.messages, "is_destination": queue.is_destination })
    });
    let mut status = Status {
        version: ports.version,
        configuration_problem: ports.subscriptions.rejected_configuration(),
        handlers: handlers.collect(),
        workers: WorkerReport::new(&*ports.tenants),
        subscriptions: subscriptions
            .into_iter()
            .map(|status| Subscription::new(status, &rates, &depths, &concurrency))
            .collect(),
        unread_queues: unread_queues.collect(),
        hosts: None,
        store_problem: None,
    };

    if let Some(hosts) = &ports.hosts {
        let reports = Reports::collect(&**hosts, local).await;
        let living = reports.living();

        status.subscriptions = totals::subscriptions(&living, &depths, &concurrency);
        status.handlers.iter_mut().for_each(|handler| totals::complete_handler(handler, &living));
        status.handlers.iter_mut().for_each(|handler| handler.add_canary(&living));
        status.workers = WorkerReport::total(&living);
        status.hosts = Some(reports.hosts());
        status.store_problem = reports.store_problem;
    } else {
        let own = ports.deployments.own_report();
        status.handlers.iter_mut().for_each(|handler| handler.add_canary(&[&own]));
    }
    Ok(json_response(StatusCode::OK, status))
}

/// Pauses a subscription on all hosts, also across restarts
#[utoipa::path(put, path = "/v1/subscriptions/{name}/pause",
    responses((status = NO_CONTENT, description = "Paused"),
        (status = ACCEPTED, description = "Saved, but not confirmed by all hosts", body = UnconfirmedPause), Problem))]
pub(crate) async fn pause(caller: Caller, Path(name): Path<String>) -> ApiResult {
    set_paused(&caller, &name, true).await
}

/// Resumes a subscription
#[utoipa::path(delete, path = "/v1/subscriptions/{name}/pause",
    responses((status = NO_CONTENT, description = "Resumed"),
        (status = ACCEPTED, description = "Saved, but not confirmed by all hosts", body = UnconfirmedPause), Problem))]
pub(crate) async fn resume(caller: Caller, Path(name): Path<String>) -> ApiResult {
    set_paused(&caller, &name, false).await
}

async fn set_paused(caller: &Caller, subscription: &str, is_paused: bool) -> ApiResult {
    let ports = caller.ports(Role::Operate)?;
    if !ports.subscriptions.list().iter().any(|status| status.name == subscription) {
        let error = format!("unknown subscription {subscription:?}; `pumphouse status` lists them");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    let event = if is_paused { "subscription paused" } else { "subscription resumed" };
    tracing::info!(target: "pumphouse::audit", subscription, caller = caller.description, "{event}");
    ports.subscriptions.set_paused(subscription, is_paused).await.map_err(|error| {
        let error = format!(
            "{event} on this host, but the store didn't confirm it; repeat the command when the store works: {error}"
        );
        ApiError(StatusCode::SERVICE_UNAVAILABLE, error)
    })?;

    if let Some(hosts) = &ports.hosts
        && let Some(unconfirmed) = wait_for_hosts(&**hosts, subscription, is_paused).await
    {
        return Ok(json_response(StatusCode::ACCEPTED, unconfirmed));
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Returns this host's metrics for Prometheus
///
/// They name every tenant, so they need the operator's token.
#[utoipa::path(get, path = "/metrics",
    responses((status = OK, description = "The metrics", body = String, content_type = OPEN_METRICS), Problem))]
pub(crate) async fn metrics(caller: Caller) -> ApiResult {
    Ok(metrics_response(&caller.operator_ports()?.metrics))
}

pub(crate) fn metrics_response(metrics: &Metrics) -> Response {
    ([(header::CONTENT_TYPE, OPEN_METRICS)], metrics()).into_response()
}

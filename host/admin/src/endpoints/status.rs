//! Health, readiness, status, pausing and metrics.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::ports::Actor;
use pumphouse_store::dead_letters::Filter;
use pumphouse_store::signups::{SignupQuery, SignupState};
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use serde_json::json;
use tokio::time::timeout;
use utoipa::IntoParams;

use super::timeline::MAX_SERIES;
use crate::access::caller::Caller;
use crate::attention;
use crate::hosts::{UnconfirmedPause, totals, wait_for_hosts};
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{AttentionItem, Problem, Readiness, ReadinessStatus, Status, UnreadQueue};
use crate::ports::{AdminPorts, Metrics, ReadinessCheck};

/// The media type that Prometheus expects.
const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// How long the list of what needs attention waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(3);

/// Answers while the process works
#[utoipa::path(get, path = "/healthz", security(()), responses((status = OK, description = "Alive", body = Object)))]
pub(crate) async fn health() -> Response {
    json_response(StatusCode::OK, json!({ "status": "alive" }))
}

/// Says whether this host can work
///
/// A starting host stays unready if all of its subscriptions have failed. Once it has been ready, a
/// broken subscription or handler doesn't change the answer. `/status` shows those.
#[utoipa::path(get, path = "/readyz", security(()), responses(
    (status = OK, description = "Ready", body = ReadinessStatus),
    (status = SERVICE_UNAVAILABLE, description = "Not ready", body = ReadinessStatus)))]
pub(crate) async fn readiness(Extension(check): Extension<ReadinessCheck>) -> Response {
    let status = check();
    let code = match status {
        Readiness::Ready => StatusCode::OK,
        Readiness::Starting
        | Readiness::SubscriptionsFailed
        | Readiness::Stopping
        | Readiness::StoreFailed
        | Readiness::EmbeddedBrokerFailed => StatusCode::SERVICE_UNAVAILABLE,
    };
    json_response(code, ReadinessStatus { status })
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
    /// Whether to add the list of what needs attention. For that, the host asks the brokers how many
    /// dead letters they have.
    #[serde(default)]
    attention: bool,
    /// Only this tenant. Otherwise the operator sees only the tenants on plans that a host has
    /// loaded.
    tenant: Option<String>,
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
    let Query(StatusQuery { waiting, local, attention, tenant }) = query?;
    let caller = caller.narrow(tenant.as_deref()).await?;
    let ports = caller.ports(Role::Read)?;
    let depths = if waiting {
        ports.subscriptions.depths(None).await
    } else {
        ports.timeline.last_depths(None)
    };
    let reports = ports.hosts.reports(local).await;
    let living = reports.living();

    let concurrency = ports.limits.concurrency(caller.tenant.as_deref());
    let mut subscriptions = totals::subscriptions(&reports, &depths, &concurrency);
    let mut warnings = ports.subscriptions.warnings(None);
    for subscription in &mut subscriptions {
        subscription.warnings = warnings.remove(&subscription.name).unwrap_or_default();
    }

    let handlers = ports.handlers.list().into_iter().map(|it| totals::handler(it, &living));
    let unread_queues = ports.subscriptions.unread_queues().into_iter().map(|queue| UnreadQueue {
        name: queue.name,
        waiting: queue.messages,
        is_destination: queue.is_destination,
    });
    let mut status = Status {
        configuration_problem: ports.subscriptions.rejected_configuration(),
        subscriptions,
        handlers: handlers.collect(),
        unread_queues: unread_queues.collect(),
        hosts: reports.is_store_shared.then(|| reports.hosts()),
        workers: if reports.is_store_shared {
            totals::workers(&living)
        } else {
            reports.own.workers
        },
        version: reports.own.version,
        store_problem: reports.store_problem,
        attention: None,
    };
    if attention {
        status.attention = Some(find_attention(ports, &status, caller.is_operator()).await);
    }
    Ok(json_response(StatusCode::OK, status))
}

/// A slow store only leaves out what it would have added, because the rest matters most then.
async fn find_attention(
    ports: &AdminPorts,
    status: &Status,
    is_operator: bool,
) -> Vec<AttentionItem> {
    let chart = async {
        let names = attention::with_backlog(&status.subscriptions).into_iter().take(MAX_SERIES);
        let names = BTreeSet::from_iter(names);
        if names.is_empty() {
            return None;
        }
        let watched = ports.subscriptions.list().into_iter().filter(|it| names.contains(&*it.name));
        timeout(STORE_TIMEOUT, ports.timeline.chart(None, watched.collect())).await.ok()?.ok()
    };
    let summary = async {
        match timeout(STORE_TIMEOUT, ports.dead_letters.summary(Filter::default())).await {
            Ok(summary) => summary.map_err(|error| error.to_string()),
            Err(_) => Err(format!("the store didn't answer within {STORE_TIMEOUT:?}")),
        }
    };

    let blocked = async {
        let query =
            SignupQuery { needs_attention: true, limit: MAX_SERIES, ..SignupQuery::default() };
        let found = timeout(STORE_TIMEOUT, is_operator.then(|| ports.plans.list(query))?).await;
        let active = found.ok()?.ok()?.into_iter().filter(|it| it.state == SignupState::Active);
        attention::of_blocked_tenants(&Vec::from_iter(active.map(|signup| signup.name)))
    };

    let (chart, summary, blocked) = tokio::join!(chart, summary, blocked);
    let summary = summary.as_ref().map_err(String::as_str);
    let mut items = attention::find(status, summary, chart.as_ref(), SystemTime::now().into());
    items.extend(blocked);
    items
}

/// Pauses a subscription on all hosts, also across restarts
#[utoipa::path(put, path = "/v1/subscriptions/{name}/pause",
    responses((status = NO_CONTENT, description = "Paused"),
        (status = ACCEPTED, description = "Saved, but not confirmed by all hosts", body = UnconfirmedPause), Problem))]
pub(crate) async fn pause(caller: Caller, Path(name): Path<String>) -> ApiResult {
    set_paused(&caller, &name, true).await
}

/// Resumes a subscription
///
/// A tenant can't resume a subscription that the operator has paused.
#[utoipa::path(delete, path = "/v1/subscriptions/{name}/pause",
    responses((status = NO_CONTENT, description = "Resumed"),
        (status = ACCEPTED, description = "Saved, but not confirmed by all hosts", body = UnconfirmedPause), Problem))]
pub(crate) async fn resume(caller: Caller, Path(name): Path<String>) -> ApiResult {
    set_paused(&caller, &name, false).await
}

async fn set_paused(caller: &Caller, subscription: &str, is_paused: bool) -> ApiResult {
    let ports = caller.ports(Role::Operate)?;
    if !caller.has_subscription(subscription).await? {
        let error = format!("unknown subscription {subscription:?}; `pumphouse status` lists them");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    let by = if caller.is_operator() { Actor::Operator } else { Actor::Tenant };
    let result = match split_tenant_subscription(subscription) {
        // Such a pause is only in the store, so a failure has changed nothing.
        Some(_) => Ok(ports.plans.set_paused(subscription, is_paused, by).await?),
        None => ports.subscriptions.set_paused(subscription, is_paused, by).await,
    };
    // `Ok(false)` means that the change was refused.
    if result == Ok(false) {
        let error = format!(
            "the operator has paused {subscription}, and only the operator can change that"
        );
        return Err(ApiError(StatusCode::CONFLICT, error));
    }
    // `Err` means that the store has failed. The change then still applies on this host, so it goes
    // into the audit log. The exception is a tenant's resume, which doesn't apply: a tenant must
    // not undo the operator's pause, and only the store knows who has paused. So in that case,
    // return the error before the audit log records a change.
    if by == Actor::Tenant && !is_paused {
        result.clone()?;
    }

    let event = if is_paused { "subscription paused" } else { "subscription resumed" };
    tracing::info!(target: "pumphouse::audit", subscription, caller = caller.description, "{event}");
    result.map_err(|error| {
        let error = format!(
            "{event} on this host, but the store didn't confirm it; repeat the command when the store works: {error}"
        );
        ApiError(StatusCode::SERVICE_UNAVAILABLE, error)
    })?;

    if let Some(unconfirmed) = wait_for_hosts(&*ports.hosts, subscription, is_paused).await {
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

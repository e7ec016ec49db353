//! The latest deliveries, for `pumphouse tail`. Clients poll, so no connection stays open.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use pumphouse_contract::Outcome;
use pumphouse_contract::activity::{DeliveryRecord, PublishedMessage};
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use serde_json::{Value, json};
use utoipa::IntoParams;

use crate::api::{AdminPorts, ApiError, ApiResult, Problem, json_response};
use crate::caller::Caller;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ReadQuery {
    subscription: Option<String>,
    after: Option<u64>,
}

/// Returns the deliveries since the previous request
#[utoipa::path(get, path = "/v1/deliveries", params(ReadQuery),
    responses((status = OK, description = "`deliveries`, `skipped` and `next`", body = Object), Problem))]
pub(crate) async fn read_deliveries(
    caller: Caller,
    query: Result<Query<ReadQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(ReadQuery { mut subscription, after }) = query?;
    if subscription.is_none() && !caller.is_operator() {
        subscription = Some(only_subscription(ports)?);
    }

    if let Some(name) = &subscription
        && !ports.subscriptions.list().iter().any(|status| status.name == *name)
    {
        if after.is_none() {
            return Err(ApiError(StatusCode::NOT_FOUND, format!("no subscription {name:?}")));
        }
        // A reload removes a subscription before it starts it again.
        return Ok(json_response(
            StatusCode::OK,
            json!({ "deliveries": [], "skipped": 0, "next": after }),
        ));
    }

    let page = ports.deliveries.read(subscription.as_deref(), after);
    let deliveries = deliveries_json(ports, &page.deliveries);
    let body = json!({ "deliveries": deliveries, "skipped": page.skipped, "next": page.next });
    Ok(json_response(StatusCode::OK, body))
}

/// Reading all subscriptions would record the deliveries of every tenant.
fn only_subscription(ports: &AdminPorts) -> ApiResult<String> {
    match ports.subscriptions.list().as_slice() {
        [only] => Ok(only.name.clone()),
        _ => {
            let error = "name one subscription; `pumphouse status` lists them";
            Err(ApiError(StatusCode::BAD_REQUEST, error.into()))
        }
    }
}

/// An outcome as `pumphouse tail` and `pumphouse invoke` print it.
#[must_use]
pub fn outcome_json(outcome: &Outcome) -> Value {
    match outcome {
        Outcome::Ack => json!({ "outcome": "ack" }),
        Outcome::Defer(after) => {
            json!({ "outcome": "defer", "after_ms": after.map(|after| after.as_millis() as u64) })
        }
        Outcome::Reject(rejection) => json!({
            "outcome": "reject",
            "reason": rejection.reason.label(),
            "description": rejection.description,
        }),
    }
}

fn published_json(message: &PublishedMessage) -> Value {
    json!({
        "destination": *message.destination,
        "idempotency_key": message.idempotency_key,
        "body_bytes": message.body_bytes,
    })
}

fn deliveries_json(ports: &AdminPorts, records: &[Arc<DeliveryRecord>]) -> Vec<Value> {
    // Most polls find nothing, and needn't read the status of every subscription.
    if records.is_empty() {
        return Vec::new();
    }

    let statuses = ports.subscriptions.list().into_iter();
    let with_list: BTreeSet<_> =
        statuses.filter(|it| is_all_handlers(&it.handler)).map(|it| it.name).collect();
    records.iter().map(|it| delivery_json(it, !with_list.contains(&*it.subscription))).collect()
}

fn delivery_json(record: &DeliveryRecord, has_single_handler: bool) -> Value {
    let mut json = outcome_json(&record.outcome);
    let mut set = |name: &str, value: Value| json.as_object_mut()?.insert(name.to_owned(), value);
    set("at", record.at.rfc3339().into());
    set("subscription", (*record.subscription).into());
    set("handler", (*record.handler).into());
    set("has_single_handler", has_single_handler.into());
    set("message_id", record.message_id.as_str().into());
    set("version", record.version.as_str().into());
    set("delivery_count", record.count.0.into());
    set("published", record.published.iter().map(published_json).collect());
    if let Some(call) = &record.call {
        set("duration_seconds", call.took.as_secs_f64().into());
        set("output", call.output.as_slice().into());
        if let Some((kind, detail)) = &call.fault {
            set("fault", kind.label().into());
            set("detail", detail.as_str().into());
        }
    }

    json
}

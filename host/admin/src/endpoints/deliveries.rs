//! The latest deliveries, for `pumphouse tail`. Clients poll, so no connection stays open.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use pumphouse_contract::activity::DeliveryRecord;
use pumphouse_contract::routing::is_all_handlers;
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::access::caller::Caller;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{Delivery, DeliveryList, Problem};
use crate::ports::AdminPorts;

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
        && !caller.has_subscription(name).await?
    {
        let Some(next) = after else {
            return Err(ApiError(StatusCode::NOT_FOUND, format!("no subscription {name:?}")));
        };
        // The client has polled before, so the subscription did exist. It may only be restarting
        // after a reload of the configuration, so return an empty page instead of an error.
        return Ok(json_response(StatusCode::OK, DeliveryList { next, ..DeliveryList::default() }));
    }

    let page = ports.deliveries.read(subscription.as_deref(), after);
    let deliveries = deliveries_json(ports, &page.deliveries);
    let body = DeliveryList { deliveries, skipped: page.skipped, next: page.next };
    Ok(json_response(StatusCode::OK, body))
}

/// The tenant's only subscription. A tenant with several must name one. The host records a
/// subscription's deliveries only while somebody reads them, and a read without a name would turn
/// that on for every tenant.
fn only_subscription(ports: &AdminPorts) -> ApiResult<String> {
    match ports.subscriptions.list().as_slice() {
        [only] => Ok(only.name.clone()),
        _ => {
            let error = "name one subscription; `pumphouse status` lists them";
            Err(ApiError(StatusCode::BAD_REQUEST, error.into()))
        }
    }
}

fn deliveries_json(ports: &AdminPorts, records: &[Arc<DeliveryRecord>]) -> Vec<Delivery> {
    // Most polls find nothing, and needn't read the status of every subscription.
    if records.is_empty() {
        return Vec::new();
    }

    let statuses = ports.subscriptions.list().into_iter();
    let with_list: BTreeSet<_> =
        statuses.filter(|it| is_all_handlers(&it.handler)).map(|it| it.name).collect();
    records.iter().map(|it| Delivery::new(it, !with_list.contains(&*it.subscription))).collect()
}

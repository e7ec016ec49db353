//! Serves the timeline: each subscription's outcomes in the last hour, minute by minute. The API's
//! path and schemas call it "activity".

use std::collections::BTreeSet;

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::access::caller::Caller;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::Problem;
use crate::ports::TimelineChart;

/// The most subscriptions that one request for the last hour may name.
pub const MAX_SERIES: usize = 100;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct TimelineQuery {
    /// At most 100 names, separated by commas.
    #[serde(default)]
    #[param(pattern = "^[^,]*(,[^,]*){0,99}$")]
    subscriptions: String,
    /// Only this tenant, also in the total.
    tenant: Option<String>,
}

/// Returns the last hour of all hosts, minute by minute
#[utoipa::path(get, path = "/v1/activity", operation_id = "read_activity", params(TimelineQuery),
    responses((status = OK, description = "The last hour", body = TimelineChart), Problem))]
pub(crate) async fn read_timeline(
    caller: Caller,
    query: Result<Query<TimelineQuery>, QueryRejection>,
) -> ApiResult {
    let Query(TimelineQuery { subscriptions, tenant }) = query?;
    let caller = caller.narrow(tenant.as_deref()).await?;
    let ports = caller.ports(Role::Read)?;

    let count = subscriptions.split(',').count();
    if count > MAX_SERIES {
        let error = format!(
            "`subscriptions` has {count} names, but the limit is {MAX_SERIES}; send several requests"
        );
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }

    let names: BTreeSet<_> = subscriptions.split(',').collect();
    let known = ports.subscriptions.list().into_iter().filter(|it| names.contains(&*it.name));
    Ok(json_response(StatusCode::OK, ports.timeline.chart(None, known.collect()).await?))
}

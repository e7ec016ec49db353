//! The timeline: the last hour of all hosts, minute by minute. The published API calls it "activity".

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use pumphouse_contract::Timestamp;
use pumphouse_contract::names::short_digest;
use pumphouse_contract::ports::SubscriptionStatus;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::timeline::VersionChange;
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::api::{ApiError, ApiResult, Problem, json_response};
use crate::caller::Caller;

/// The most subscriptions that one request for the last hour may name.
pub const MAX_SERIES: usize = 100;

/// What the subscriptions have done recently, for the admin API.
pub trait TimelinePort: Send + Sync {
    /// This host's outcomes per second, by subscription. Omits idle subscriptions.
    fn rates(&self) -> BTreeMap<String, f64>;

    /// The last measured number of messages in each subscription's source. Asks no broker.
    fn last_depths(&self) -> BTreeMap<String, u64>;

    /// The last hour of each of `subscriptions`. The total covers `tenant`, or all tenants if it is
    /// `None`.
    fn chart<'a>(
        &'a self,
        tenant: Option<&'a str>,
        subscriptions: Vec<SubscriptionStatus>,
    ) -> StoreResult<'a, TimelineChart>;
}

/// The last 60 minutes of all hosts.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = LastHour)]
pub struct TimelineChart {
    /// The beginning of the oldest minute, by the store's clock.
    pub start: Timestamp,
    /// All subscriptions that the caller may see.
    pub total: TimelineSeries,
    /// The requested subscriptions. Unknown names are omitted.
    pub subscriptions: BTreeMap<String, TimelineSeries>,
}

/// One value for each minute, oldest first. The last minute is still running, and has only the
/// figures of the host that answers. A subscription's outcomes are the sum of its handlers'.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ActivitySeries)]
pub struct TimelineSeries {
    /// Acknowledgements that the broker or the store has confirmed.
    #[schema(min_items = 60, max_items = 60)]
    pub handled: Vec<u64>,
    /// Calls that answered `defer`.
    #[schema(min_items = 60, max_items = 60)]
    pub deferred: Vec<u64>,
    /// Calls that ended with a fault.
    #[schema(min_items = 60, max_items = 60)]
    pub failed: Vec<u64>,
    /// Messages that the handler or the host rejected.
    #[schema(min_items = 60, max_items = 60)]
    pub rejected: Vec<u64>,
    /// The messages that waited at the end of the minute. Null if that is unknown.
    #[schema(min_items = 60, max_items = 60)]
    pub waiting: Vec<Option<u64>>,
    /// The new versions of the handlers, oldest first.
    pub deployments: Vec<DeploymentMark>,
}

/// An upload, a rollback or a replaced file.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct DeploymentMark {
    /// An index into the values of the series.
    #[schema(maximum = 59)]
    pub minute: usize,
    /// The handler's full name.
    pub handler: String,
    /// The beginning of the new version's digest.
    pub version: String,
}

impl DeploymentMark {
    /// `minute` is an index into the series.
    #[must_use]
    pub fn new(minute: usize, change: &VersionChange) -> Self {
        let version = short_digest(&change.digest).to_owned();
        Self { minute, handler: change.handler.clone(), version }
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct TimelineQuery {
    /// At most 100 names, separated by commas.
    #[serde(default)]
    #[param(pattern = "^[^,]*(,[^,]*){0,99}$")]
    subscriptions: String,
}

/// Returns the last hour of all hosts, minute by minute
#[utoipa::path(get, path = "/v1/activity", operation_id = "read_activity", params(TimelineQuery),
    responses((status = OK, description = "The last hour", body = TimelineChart), Problem))]
pub(crate) async fn read_timeline(
    caller: Caller,
    query: Result<Query<TimelineQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(TimelineQuery { subscriptions }) = query?;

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

//! Serves the usage that the store keeps for bills.

use std::time::SystemTime;

use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use pumphouse_contract::metering::Day;
use pumphouse_store::tokens::Role;
use pumphouse_store::usage::UsageQuery;
use serde::Deserialize;
use utoipa::IntoParams;

use super::tenants::paginate;
use crate::access::caller::Caller;
use crate::http::response::{ApiError, ApiResult, json_response, page_size};
use crate::json::{PeriodUsage, Problem, TenantUsage};

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct PeriodQuery {
    /// The first day. The default is the first of this month.
    since: Option<Day>,
    /// The day after the last one. The default is the first of the next month.
    until: Option<Day>,
    /// Only this tenant.
    #[param(pattern = r"^[^\x00]*$")]
    tenant: Option<String>,
    limit: Option<usize>,
    #[serde(default)]
    #[param(pattern = r"^[^\x00]*$")]
    after: String,
}

/// Returns what each tenant has used in a period, on all hosts
///
/// The hosts save their usage every second. A tenant's token gets only its own.
#[utoipa::path(get, path = "/v1/usage", params(PeriodQuery),
    responses((status = OK, description = "One page", body = PeriodUsage), Problem))]
pub(crate) async fn read_usage(
    caller: Caller,
    query: Result<Query<PeriodQuery>, QueryRejection>,
) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(PeriodQuery { since, until, tenant, limit, after }) = query?;

    let month = Day::of(SystemTime::now().into()).month();
    let (since, until) = (since.unwrap_or(month.start), until.unwrap_or(month.end));
    if until <= since {
        let error = format!(
            "the period since {since} and until {until} is empty; set `since` to its first day, and `until` to the day after its last one"
        );
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }
    // PostgreSQL refuses such a text.
    if tenant.iter().chain([&after]).any(|name| name.contains('\0')) {
        let error = "`tenant` and `after` are names, which have no zero byte".to_owned();
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }

    let unknown = |name: &str| {
        let error = format!("unknown tenant {name:?}; `pumphouse tenants` lists them");
        Err(ApiError(StatusCode::NOT_FOUND, error))
    };
    let tenant = match (caller.tenant.clone(), tenant) {
        (Some(own), Some(wanted)) if own != wanted => return unknown(&wanted),
        (own, wanted) => own.or(wanted),
    };

    let (tenants, limit) = (tenant.clone().map(|name| vec![name]), page_size(limit));
    let query = UsageQuery { tenants, days: since..until, after, limit: limit + 1 };
    let all = ports.usage.sum(query).await?.into_iter().map(TenantUsage::from);

    let (tenants, next) = paginate(all, Some(limit), |tenant| &tenant.name);

    // A misspelled name must not look like an empty bill. A removed tenant may still have usage.
    if let Some(name) = tenant.filter(|it| tenants.is_empty() && ports.limits.tenant(it).is_none())
        && ports.plans.find(&name).await?.is_none()
    {
        return unknown(&name);
    }
    Ok(json_response(StatusCode::OK, PeriodUsage { since, until, tenants, next }))
}

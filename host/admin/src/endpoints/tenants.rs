//! Lists tenants and handlers with their limits and usage.

use std::collections::BTreeMap;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::Usage;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{HandlerStatus, TenantStatus};
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::access::caller::Caller;
use crate::http::response::{ApiError, ApiResult, json_response, page_size};
use crate::json::{HandlerDetails, HandlerList, Problem, Tenant, TenantList};
use crate::ports::AdminPorts;

/// A page of a list: at most `limit` entries with names after `after`.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct TenantsQuery {
    limit: Option<usize>,
    #[serde(default)]
    after: String,
}

#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct HandlersQuery {
    limit: Option<usize>,
    #[serde(default)]
    after: String,
    tenant: Option<String>,
}

type ParsedQuery<T> = Result<Query<T>, QueryRejection>;

/// Lists tenants with their limits and usage
#[utoipa::path(get, path = "/v1/tenants", params(TenantsQuery),
    responses((status = OK, description = "One page", body = TenantList), Problem))]
pub(crate) async fn list_tenants(caller: Caller, query: ParsedQuery<TenantsQuery>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(query) = query?;
    let all = ports.tenants.list();
    let remaining = all.into_iter().filter(|tenant| tenant.name > query.after);
    let (page, next) = paginate(remaining, query.limit, |tenant| &tenant.name);
    let problems = count_problems(&ports.handlers.list());
    let tenants =
        page.into_iter().map(|tenant| describe_tenant(ports, tenant, &problems)).collect();
    Ok(json_response(StatusCode::OK, TenantList { tenants, next }))
}

/// Returns a tenant
#[utoipa::path(get, path = "/v1/tenants/{name}",
    responses((status = OK, description = "The tenant", body = Tenant), Problem))]
pub(crate) async fn get_tenant(caller: Caller, Path(name): Path<String>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let mut all = ports.tenants.list().into_iter();
    let Some(tenant) = all.find(|tenant| tenant.name == name) else {
        return Err(ApiError(StatusCode::NOT_FOUND, format!("unknown tenant {name:?}")));
    };
    let problems = count_problems(&ports.handlers.list());
    Ok(json_response(StatusCode::OK, describe_tenant(ports, tenant, &problems)))
}

/// Lists handlers with their limits, grants and usage
#[utoipa::path(get, path = "/v1/handlers", params(HandlersQuery),
    responses((status = OK, description = "One page", body = HandlerList), Problem))]
pub(crate) async fn list_handlers(caller: Caller, query: ParsedQuery<HandlersQuery>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(query) = query?;
    let matches = |handler: &HandlerStatus| {
        let is_in_tenant =
            query.tenant.as_deref().is_none_or(|tenant| tenant == tenant_of(&handler.name));
        is_in_tenant && handler.name > query.after
    };

    let remaining = ports.handlers.list().into_iter().filter(matches);
    let (page, next) = paginate(remaining, query.limit, |handler| &handler.name);
    let tenants = ports.tenants.list();
    let usages = usage_by_handler(&tenants);
    let handlers =
        page.into_iter().map(|status| describe_handler(ports, status, &usages)).collect();
    Ok(json_response(StatusCode::OK, HandlerList { handlers, next }))
}

/// Returns a handler
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}",
    responses((status = OK, description = "The handler", body = HandlerDetails), Problem))]
pub(crate) async fn get_handler(caller: Caller, Path(path): Path<(String, String)>) -> ApiResult {
    let (ports, name) = caller.handler(Role::Read, &path)?;
    let Some(handler) = ports.handlers.list().into_iter().find(|status| status.name == name) else {
        return Err(ApiError(StatusCode::NOT_FOUND, format!("a reload has removed {name}")));
    };

    let tenants = ports.tenants.list();
    let usages = usage_by_handler(&tenants);
    Ok(json_response(StatusCode::OK, describe_handler(ports, handler, &usages)))
}

/// Returns one page of a sorted list, and the last name on it if more follow.
pub(super) fn paginate<T>(
    mut remaining: impl Iterator<Item = T>,
    limit: Option<usize>,
    name: impl Fn(&T) -> &String,
) -> (Vec<T>, Option<String>) {
    let limit = page_size(limit);
    let page: Vec<T> = remaining.by_ref().take(limit).collect();
    let has_more = remaining.next().is_some();
    let next = if has_more { page.last().map(name).cloned() } else { None };
    (page, next)
}

/// Number of handlers with a problem, by tenant.
fn count_problems(handlers: &[HandlerStatus]) -> BTreeMap<String, usize> {
    let mut problems = BTreeMap::new();
    for handler in handlers.iter().filter(|handler| handler.problem.is_some()) {
        *problems.entry(tenant_of(&handler.name).to_owned()).or_default() += 1;
    }
    problems
}

/// Usage by the handler's full name.
fn usage_by_handler(tenants: &[TenantStatus]) -> BTreeMap<&str, Usage> {
    let handlers = tenants.iter().flat_map(|tenant| &tenant.handlers);
    handlers.map(|handler| (handler.name.as_str(), handler.usage)).collect()
}

fn describe_tenant(
    ports: &AdminPorts,
    tenant: TenantStatus,
    problems: &BTreeMap<String, usize>,
) -> Tenant {
    let limits = ports.limits.tenant(&tenant.name).map(|effective| effective.limits);
    Tenant {
        handlers: tenant.handlers.len(),
        problems: problems.get(&tenant.name).copied().unwrap_or_default(),
        limits: limits.map(by_name).unwrap_or_default(),
        weight: tenant.weight,
        running: tenant.running,
        waiting: tenant.waiting,
        throttled: tenant.throttled,
        waits_for: tenant.workers.waits_for.map(|shortage| shortage.label().to_owned()),
        usage: tenant.usage.into(),
        name: tenant.name,
    }
}

fn describe_handler(
    ports: &AdminPorts,
    handler: HandlerStatus,
    usages: &BTreeMap<&str, Usage>,
) -> HandlerDetails {
    let HandlerStatus { name, digest, component, problem, .. } = handler;
    let usage = usages.get(name.as_str()).copied().unwrap_or_default();
    let (instances, grants, limits) = ports
        .limits
        .handler(&name)
        .map(|effective| (Some(effective.instances.to_owned()), effective.grants, effective.limits))
        .unwrap_or_default();

    HandlerDetails {
        tenant: tenant_of(&name).to_owned(),
        name,
        digest,
        component,
        problem,
        instances,
        limits: by_name(limits),
        grants,
        usage: usage.into(),
    }
}

fn by_name(limits: Vec<(&str, String)>) -> BTreeMap<String, String> {
    limits.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

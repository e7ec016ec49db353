//! Lists tenants and handlers with their limits and usage.

use std::collections::BTreeMap;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::Usage;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{HandlerStatus, TenantStatus};
use pumphouse_store::signups::{Signup, SignupQuery, SignupState};
use pumphouse_store::tokens::Role;
use serde::Deserialize;
use utoipa::IntoParams;

use crate::access::caller::Caller;
use crate::attention::StuckTenants;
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
    #[param(pattern = r"^[^\x00]*$")]
    after: String,
    /// Only the names that contain this text, in any case.
    #[serde(default)]
    #[param(pattern = r"^[^\x00]*$")]
    search: String,
    /// Only the tenants whose messages fail, or wait for a deployment, a resume or the end of a
    /// problem.
    #[serde(default)]
    attention: bool,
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
///
/// `usage`, `running` and `waiting` are this host's figures. For a tenant on a plan, they start at
/// zero whenever the host loads it. `/v1/usage` has the figures for a bill.
#[utoipa::path(get, path = "/v1/tenants", params(TenantsQuery),
    responses((status = OK, description = "One page", body = TenantList), Problem))]
pub(crate) async fn list_tenants(caller: Caller, query: ParsedQuery<TenantsQuery>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(TenantsQuery { limit, after, search, attention }) = query?;
    // PostgreSQL refuses such a text.
    if after.contains('\0') || search.contains('\0') {
        let error = "`after` and `search` are parts of names, which have no zero byte".to_owned();
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }
    let lowercase = search.to_ascii_lowercase();
    let matches = |name: &str| *name > *after && name.to_ascii_lowercase().contains(&lowercase);

    let stuck = StuckTenants::new(&ports.hosts.reports(false).await);
    let mut in_file = ports.tenants.list();
    in_file.retain(|it| matches(&it.name) && !ports.plans.is_loaded(&it.name));
    let problems = count_problems(&ports.handlers.list());
    let in_file = in_file.into_iter().map(|tenant| describe_tenant(ports, tenant, &problems));
    let in_file = in_file.map(|tenant| stuck.describe(tenant));
    let limit = page_size(limit);
    let mut all =
        Vec::from_iter(in_file.filter(|it| !attention || needs_attention(it)).take(limit + 1));

    let signups = match &caller.tenant {
        Some(own) if matches(own) && !attention => Vec::from_iter(ports.plans.find(own).await?),
        Some(_) => Vec::new(),
        None => {
            let (after, needs_attention) = (after.clone(), attention);
            ports
                .plans
                .list(SignupQuery { after, search, needs_attention, limit: limit + 1 })
                .await?
        }
    };
    let describe = |signup| stuck.describe(describe_signup(ports, signup));
    all.extend(signups.into_iter().map(describe));
    if attention {
        // The store knows only about the tenants that sleep.
        let names = stuck.names().filter(|name| matches(name)).cloned().collect();
        let loaded = ports.plans.find_all(names).await?.into_iter().map(describe);
        all.extend(loaded.filter(|tenant| tenant.condition.is_some()));
    }
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all.dedup_by(|a, b| a.name == b.name);

    let (tenants, next) = paginate(all.into_iter(), Some(limit), |tenant| &tenant.name);
    Ok(json_response(StatusCode::OK, TenantList { tenants, next }))
}

/// For a tenant in the file, which is never suspended on purpose.
fn needs_attention(tenant: &Tenant) -> bool {
    tenant.problems > 0
        || tenant.waits_for.is_some()
        || tenant.condition.is_some()
        || tenant.state != SignupState::Active.label()
}

/// Returns a tenant
#[utoipa::path(get, path = "/v1/tenants/{name}",
    responses((status = OK, description = "The tenant", body = Tenant), Problem))]
pub(crate) async fn get_tenant(caller: Caller, Path(name): Path<String>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let stuck = StuckTenants::new(&ports.hosts.reports_about(&name, false).await);
    let respond = |tenant| Ok(json_response(StatusCode::OK, stuck.describe(tenant)));
    if caller.may_see(&name)
        && let Some(signup) = ports.plans.find(&name).await?
    {
        return respond(describe_signup(ports, signup));
    }

    let (Some(tenant), false) = (ports.tenants.get(&name), ports.plans.is_loaded(&name)) else {
        return Err(ApiError(StatusCode::NOT_FOUND, format!("unknown tenant {name:?}")));
    };
    let problems = count_problems(&ports.handlers.list_of(&name));
    respond(describe_tenant(ports, tenant, &problems))
}

/// Lists handlers with their limits, grants and usage
///
/// Without `tenant`, it omits the tenants on plans that this host hasn't loaded.
#[utoipa::path(get, path = "/v1/handlers", params(HandlersQuery),
    responses((status = OK, description = "One page", body = HandlerList), Problem))]
pub(crate) async fn list_handlers(caller: Caller, query: ParsedQuery<HandlersQuery>) -> ApiResult {
    let ports = caller.ports(Role::Read)?;
    let Query(query) = query?;
    let (all, tenants) = match &query.tenant {
        Some(tenant) => {
            caller.wake(tenant).await?;
            (ports.handlers.list_of(tenant), Vec::from_iter(ports.tenants.get(tenant)))
        }
        None => (ports.handlers.list(), ports.tenants.list()),
    };

    let remaining = all.into_iter().filter(|handler| handler.name > query.after);
    let (page, next) = paginate(remaining, query.limit, |handler| &handler.name);
    let usages = usage_by_handler(&tenants);
    let handlers =
        page.into_iter().map(|status| describe_handler(ports, status, &usages)).collect();
    Ok(json_response(StatusCode::OK, HandlerList { handlers, next }))
}

/// Returns a handler
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}",
    responses((status = OK, description = "The handler", body = HandlerDetails), Problem))]
pub(crate) async fn get_handler(caller: Caller, Path(path): Path<(String, String)>) -> ApiResult {
    let (ports, name) = caller.handler(Role::Read, &path).await?;
    let Some(handler) = ports.handlers.list_of(&path.0).into_iter().find(|it| it.name == name)
    else {
        return Err(ApiError(StatusCode::NOT_FOUND, format!("a reload has removed {name}")));
    };

    let tenants = Vec::from_iter(ports.tenants.get(&path.0));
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
    let is_suspended = ports.tenant_lifecycle.is_suspended(&tenant.name);
    let state = if is_suspended { SignupState::Suspended } else { SignupState::Active };
    Tenant {
        plan: None,
        state: state.label().to_owned(),
        condition: None,
        backlog: None,
        is_paused: false,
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

/// Doesn't wake the tenant.
pub(super) fn describe_signup(ports: &AdminPorts, signup: Signup) -> Tenant {
    let awake = ports.limits.tenant(&signup.name).and_then(|_| ports.tenants.get(&signup.name));
    let awake = awake.map(|status| {
        describe_tenant(ports, status, &count_problems(&ports.handlers.list_of(&signup.name)))
    });
    let (handlers, limits) =
        ports.plans.limits(&signup.plan).map(|it| (it.handlers, it.limits)).unzip();
    let limits = by_name(limits.unwrap_or_default());
    Tenant {
        name: signup.name,
        plan: Some(signup.plan),
        state: signup.state.label().to_owned(),
        backlog: Some(signup.backlog),
        is_paused: !signup.pauses.is_empty(),
        handlers: handlers.unwrap_or_default(),
        weight: limits.get("weight").and_then(|it| it.parse().ok()).unwrap_or_default(),
        limits,
        ..awake.unwrap_or_default()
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

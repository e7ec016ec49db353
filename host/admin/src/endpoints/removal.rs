//! Lets the operator add, suspend, restore, reset and erase tenants.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::names::{MAX_NAME_BYTES, is_name};
use pumphouse_store::signups::{SignupChange, SignupState};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::tenants::describe_signup;
use crate::access::caller::Caller;
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::{Problem, Tenant};
use crate::ports::{AdminPorts, RemovalError};

impl From<RemovalError> for ApiError {
    fn from(error: RemovalError) -> Self {
        let status = match error {
            RemovalError::StillConfigured(_)
            | RemovalError::InFile
            | RemovalError::PlanMissingOn(_)
            | RemovalError::HasRemovedTenant
            | RemovalError::TooMany(_)
            | RemovalError::SharedPause(_)
            | RemovalError::Erasing => StatusCode::CONFLICT,
            RemovalError::NoData | RemovalError::UnknownPlan(..) => StatusCode::NOT_FOUND,
            RemovalError::HostsUnknown | RemovalError::StillLoaded(_) | RemovalError::Store(_) => {
                StatusCode::SERVICE_UNAVAILABLE
            }
        };
        Self(status, error.to_string())
    }
}

/// A request to put a tenant on a plan.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SignupRequest {
    /// The name of a plan in the configuration.
    pub plan: String,
}

/// Adds a tenant on a plan, or moves it to another plan
///
/// The tenant can then get tokens and deploy, on any host.
#[utoipa::path(put, path = "/v1/tenants/{name}", request_body = SignupRequest,
    params(("name" = String, Path, pattern = "^[A-Za-z0-9_-]{1,64}$")),
    responses((status = CREATED, description = "The new tenant", body = Tenant),
        (status = OK, description = "The tenant, which already existed", body = Tenant), Problem))]
pub(crate) async fn add_tenant(
    caller: Caller,
    Path(name): Path<String>,
    body: JsonBody,
) -> ApiResult {
    let ports = caller.operator_ports()?;
    let SignupRequest { plan } = body.read().await?;
    if !is_name(&name) {
        let error = format!(
            "invalid tenant name {name:?}; use at most {MAX_NAME_BYTES} letters, digits, `-` and `_`"
        );
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }

    let (signup, is_new) = ports.plans.sign_up(&name, &plan).await?;
    let (status, event) = if is_new {
        (StatusCode::CREATED, "tenant added")
    } else {
        (StatusCode::OK, "plan of tenant set")
    };
    tracing::info!(target: "pumphouse::audit", caller = caller.description, tenant = name, plan, "{event}");
    Ok(json_response(status, describe_signup(ports, signup)))
}

/// Erases a tenant on a plan, or the data of a tenant that was removed from the configuration
///
/// That includes its versions, settings, secrets, tokens, usage, log lines, and the messages in the
/// host's store.
#[utoipa::path(delete, path = "/v1/tenants/{name}/data",
    responses((status = NO_CONTENT, description = "Erased"), Problem))]
pub(crate) async fn erase_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    // The stores erase everything with the prefix `NAME/`, so another text could select a part of a
    // tenant's data, or the operator's.
    if !is_name(&name) {
        return Err(RemovalError::NoData.into());
    }

    match ports.plans.find(&name).await? {
        Some(signup) => {
            // Log first, so that the audit log has the request even if it ends halfway.
            audit(&caller, &name, "erasure of tenant started");
            ports.plans.erase(signup).await?;
        }
        None => ports.tenant_lifecycle.erase(&name, &caller.description).await?,
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Stops the handlers and tokens of a tenant on a plan
///
/// Its messages wait, up to `limits.backlog`.
#[utoipa::path(post, path = "/v1/tenants/{name}/suspend",
    responses((status = NO_CONTENT, description = "Suspended on this host; the others follow within seconds"), Problem))]
pub(crate) async fn suspend_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    if !is_on_plan(ports, &name).await? {
        let error = format!(
            "tenant {name} is in the configuration file; pause its subscriptions, or remove it there"
        );
        return Err(ApiError(StatusCode::CONFLICT, error));
    }

    ports.plans.change(&name, SignupChange::State(SignupState::Suspended)).await?;
    audit(&caller, &name, "tenant suspended");
    Ok(StatusCode::NO_CONTENT)
}

/// Ends a tenant's suspension
///
/// A tenant in the configuration file gets the data that it had before its removal.
#[utoipa::path(post, path = "/v1/tenants/{name}/restore",
    responses((status = NO_CONTENT, description = "Restored"), Problem))]
pub(crate) async fn restore_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    let advice = "add it to the configuration first";
    if is_on_plan_or(ports, &name, advice).await? {
        ports.plans.change(&name, SignupChange::State(SignupState::Active)).await?;
        audit(&caller, &name, "tenant restored");
    } else {
        ports.tenant_lifecycle.restore(&name, &caller.description).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Ends a tenant's workers and deletes its compiled code, on all hosts
#[utoipa::path(post, path = "/v1/tenants/{name}/reset",
    responses((status = NO_CONTENT, description = "Reset on this host; the others follow within seconds"), Problem))]
pub(crate) async fn reset_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    if is_on_plan(ports, &name).await? {
        audit(&caller, &name, "reset of tenant started");
        ports.plans.change(&name, SignupChange::Reset).await?;
        // Loading it with its new reset ends its old workers.
        caller.wake(&name).await?;
    } else {
        ports.tenant_lifecycle.reset(&name, &caller.description).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// False for a tenant in the file. Fails if there is no such tenant.
async fn is_on_plan(ports: &AdminPorts, name: &str) -> ApiResult<bool> {
    is_on_plan_or(ports, name, "`pumphouse tenants` lists them").await
}

async fn is_on_plan_or(ports: &AdminPorts, name: &str, advice: &str) -> ApiResult<bool> {
    if ports.plans.find(name).await?.is_some() {
        return Ok(true);
    }
    let unknown = || ApiError(StatusCode::NOT_FOUND, format!("unknown tenant {name:?}; {advice}"));
    ports.limits.tenant(name).map(|_| false).ok_or_else(unknown)
}

fn audit(caller: &Caller, tenant: &str, event: &str) {
    tracing::info!(target: "pumphouse::audit", caller = caller.description, tenant, "{event}");
}

//! Lets the operator reset a tenant, and restore or erase a removed one.

use axum::extract::Path;
use axum::http::StatusCode;

use crate::access::caller::Caller;
use crate::http::response::{ApiError, ApiResult};
use crate::json::Problem;
use crate::ports::RemovalError;

impl From<RemovalError> for ApiError {
    fn from(error: RemovalError) -> Self {
        let status = match error {
            RemovalError::StillConfigured(_) => StatusCode::CONFLICT,
            RemovalError::NoData => StatusCode::NOT_FOUND,
            RemovalError::HostsUnknown | RemovalError::Store(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}

/// Erases the versions, settings, secrets, usage, log lines and indexed dead letters of a removed tenant
#[utoipa::path(delete, path = "/v1/tenants/{name}/data",
    responses((status = NO_CONTENT, description = "Erased"), Problem))]
pub(crate) async fn erase_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    // The stores erase everything with the prefix `NAME/`, so a name with a slash could select a
    // part of a tenant's data. PostgreSQL refuses a text with a zero byte.
    if name.is_empty() || name.contains(['/', '\0']) {
        return Err(RemovalError::NoData.into());
    }

    ports.tenant_lifecycle.erase(&name, &caller.description).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Gives a suspended tenant the data that it had before its removal
#[utoipa::path(post, path = "/v1/tenants/{name}/restore",
    responses((status = NO_CONTENT, description = "Restored"), Problem))]
pub(crate) async fn restore_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    if ports.limits.tenant(&name).is_none() {
        let error = format!("unknown tenant {name:?}; add it to the configuration first");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    ports.tenant_lifecycle.restore(&name, &caller.description).await?;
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
    if ports.limits.tenant(&name).is_none() {
        let error = format!("unknown tenant {name:?}; `pumphouse tenants` lists them");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    ports.tenant_lifecycle.reset(&name, &caller.description).await?;
    Ok(StatusCode::NO_CONTENT)
}

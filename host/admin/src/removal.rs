//! Lets the operator restore or erase a removed tenant.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::ports::{BoxFuture, StoreError};

use crate::api::{ApiError, ApiResult, Problem};
use crate::caller::Caller;

/// The result of restoring or erasing a tenant.
pub type RemovalResult<'a> = BoxFuture<'a, Result<(), RemovalError>>;

/// The tenants that were removed. Each change is safe to repeat after an error or a cancellation.
/// `caller` is for the audit log.
pub trait RemovedTenants: Send + Sync {
    /// Whether the tokens and data under this name may belong to an earlier tenant.
    fn is_suspended(&self, tenant: &str) -> bool;

    /// Ends a tenant's suspension, if it has one.
    fn restore<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a>;

    /// Erases a tenant's tokens and data.
    fn erase<'a>(&'a self, tenant: &'a str, caller: &'a str) -> RemovalResult<'a>;
}

/// The tenant with this name can't be used.
#[derive(Debug, thiserror::Error)]
#[error(
    "tenant {0} is suspended, because the store has data of a removed tenant with this name; to use that data, run `pumphouse tenants restore {0}`; otherwise remove the tenant again, and run `pumphouse tenants erase {0}`"
)]
pub struct TenantSuspended<'a>(pub &'a str);

/// Why a tenant wasn't restored or erased.
#[derive(Debug, thiserror::Error)]
pub enum RemovalError {
    /// The host with this name has the tenant.
    #[error("host {0} still has the tenant; remove it from the configuration of every host first")]
    StillConfigured(String),
    /// The store fails, or has just failed.
    #[error(
        "can't tell whether another host still has the tenant; try again when the store has worked for ten seconds"
    )]
    HostsUnknown,
    /// There is nothing to erase.
    #[error("the store has no data of this tenant: its name is wrong, or it is already erased")]
    NoData,
    /// The store failed.
    #[error("the change may be incomplete; repeat the command: {0}")]
    Store(#[from] StoreError),
}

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

/// Erases the versions, settings, secrets, log lines and indexed dead letters of a removed tenant
#[utoipa::path(delete, path = "/v1/tenants/{name}/data",
    responses((status = NO_CONTENT, description = "Erased"), Problem))]
pub(crate) async fn erase_tenant(
    caller: Caller,
    Path(name): Path<String>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    // The stores select by the prefix `NAME/`, and PostgreSQL refuses a text with a zero byte.
    if name.is_empty() || name.contains(['/', '\0']) {
        return Err(RemovalError::NoData.into());
    }

    ports.removed_tenants.erase(&name, &caller.description).await?;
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

    ports.removed_tenants.restore(&name, &caller.description).await?;
    Ok(StatusCode::NO_CONTENT)
}

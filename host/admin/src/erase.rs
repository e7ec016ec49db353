//! Lets the operator erase the data of a removed tenant.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::ports::{BoxFuture, StateError};

use crate::api::{ApiError, ApiResult, Problem};
use crate::caller::Caller;

/// Erases what the store has of a tenant.
pub trait Eraser: Send + Sync {
    /// It is safe to repeat after an error or a cancellation. `caller` is for the audit log.
    fn erase<'a>(
        &'a self,
        tenant: &'a str,
        caller: &'a str,
    ) -> BoxFuture<'a, Result<(), EraseError>>;
}

/// Why a tenant's data wasn't erased.
#[derive(Debug, thiserror::Error)]
pub enum EraseError {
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
    #[error("some of the tenant's data may remain; repeat the command: {0}")]
    Store(#[from] StateError),
}

impl From<EraseError> for ApiError {
    fn from(error: EraseError) -> Self {
        let status = match error {
            EraseError::StillConfigured(_) => StatusCode::CONFLICT,
            EraseError::NoData => StatusCode::NOT_FOUND,
            EraseError::HostsUnknown | EraseError::Store(_) => StatusCode::SERVICE_UNAVAILABLE,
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
        return Err(EraseError::NoData.into());
    }

    ports.eraser.erase(&name, &caller.description).await?;
    Ok(StatusCode::NO_CONTENT)
}

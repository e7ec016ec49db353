//! Lets a tenant list, set and unset the settings and secrets of a handler.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::caller::Caller;
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::Problem;
use crate::ports::{ValueError, ValueInfo, ValueKey, ValueKind};

impl From<ValueError> for ApiError {
    fn from(error: ValueError) -> Self {
        let status = match error {
            ValueError::Invalid(_) => StatusCode::UNPROCESSABLE_ENTITY,
            ValueError::Conflict(_) => StatusCode::CONFLICT,
            ValueError::NotFound(_) => StatusCode::NOT_FOUND,
            ValueError::Store(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(status, error.to_string())
    }
}

/// The settings or the secrets of a handler, without those of the operator.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ValueList {
    /// Sorted by name.
    pub values: Vec<ValueInfo>,
}

/// A request to set a setting or a secret.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ValueRequest {
    /// At most 8 KiB, without zero bytes. A secret has at least 8 bytes.
    pub value: String,
}

/// The tenant and the handler.
type HandlerPath = Path<(String, String)>;
/// The tenant, the handler and the name of a value.
type ValuePath = Path<(String, String, String)>;

/// Lists the settings that a tenant has set for a handler
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}/settings",
    responses((status = OK, description = "The settings", body = ValueList), Problem))]
pub(crate) async fn list_settings(caller: Caller, path: HandlerPath) -> ApiResult {
    list(&caller, ValueKind::Setting, path).await
}

/// Sets a setting, which reaches all hosts within seconds
#[utoipa::path(put, path = "/v1/handlers/{tenant}/{handler}/settings/{name}",
    request_body = ValueRequest, responses((status = NO_CONTENT, description = "Set"), Problem))]
pub(crate) async fn set_setting(
    caller: Caller,
    path: ValuePath,
    body: JsonBody,
) -> ApiResult<StatusCode> {
    set(&caller, ValueKind::Setting, path, body).await
}

/// Removes a setting
#[utoipa::path(delete, path = "/v1/handlers/{tenant}/{handler}/settings/{name}",
    responses((status = NO_CONTENT, description = "Removed"), Problem))]
pub(crate) async fn unset_setting(caller: Caller, path: ValuePath) -> ApiResult<StatusCode> {
    unset(&caller, ValueKind::Setting, path).await
}

/// Lists the secrets that a tenant has set for a handler, without their values
#[utoipa::path(get, path = "/v1/handlers/{tenant}/{handler}/secrets",
    responses((status = OK, description = "The secrets", body = ValueList), Problem))]
pub(crate) async fn list_secrets(caller: Caller, path: HandlerPath) -> ApiResult {
    list(&caller, ValueKind::Secret, path).await
}

/// Sets a secret, which reaches all hosts within seconds and can't be read back
#[utoipa::path(put, path = "/v1/handlers/{tenant}/{handler}/secrets/{name}",
    request_body = ValueRequest, responses((status = NO_CONTENT, description = "Set"), Problem))]
pub(crate) async fn set_secret(
    caller: Caller,
    path: ValuePath,
    body: JsonBody,
) -> ApiResult<StatusCode> {
    set(&caller, ValueKind::Secret, path, body).await
}

/// Removes a secret
#[utoipa::path(delete, path = "/v1/handlers/{tenant}/{handler}/secrets/{name}",
    responses((status = NO_CONTENT, description = "Removed"), Problem))]
pub(crate) async fn unset_secret(caller: Caller, path: ValuePath) -> ApiResult<StatusCode> {
    unset(&caller, ValueKind::Secret, path).await
}

async fn list(caller: &Caller, kind: ValueKind, Path(path): HandlerPath) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Read, &path)?;
    let values = ports.values.list(&handler, kind).await?;
    Ok(json_response(StatusCode::OK, ValueList { values }))
}

async fn set(
    caller: &Caller,
    kind: ValueKind,
    Path((tenant, handler, name)): ValuePath,
    body: JsonBody,
) -> ApiResult<StatusCode> {
    let (ports, handler) = caller.handler(Role::Deploy, &(tenant, handler))?;
    let ValueRequest { value } = body.read().await.map_err(hide_value)?;

    let key = ValueKey { handler: &handler, kind, name: &name };
    ports.values.set(key, value, caller.name.clone()).await?;

    let kind = kind.label();
    tracing::info!(target: "pumphouse::audit", caller = caller.description, handler, kind, name, "value set");
    Ok(StatusCode::NO_CONTENT)
}

/// The parser's own error may quote the value.
fn hide_value(ApiError(status, _): ApiError) -> ApiError {
    ApiError(
        status,
        r#"expected JSON such as {"value": "text"}, with a value of at most 8 KiB"#.into(),
    )
}

async fn unset(
    caller: &Caller,
    kind: ValueKind,
    Path((tenant, handler, name)): ValuePath,
) -> ApiResult<StatusCode> {
    let (ports, handler) = caller.handler(Role::Deploy, &(tenant, handler))?;
    ports.values.unset(ValueKey { handler: &handler, kind, name: &name }).await?;

    let kind = kind.label();
    tracing::info!(target: "pumphouse::audit", caller = caller.description, handler, kind, name, "value unset");
    Ok(StatusCode::NO_CONTENT)
}

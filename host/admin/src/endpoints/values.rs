//! Lets a tenant list, set and unset the settings and secrets of a handler.

use std::sync::Arc;

use axum::Extension;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::access::caller::Caller;
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::http::stages::StageTracker;
use crate::json::Problem;
use crate::ports::{ValueChange, ValueError, ValueInfo, ValueKind};

impl From<ValueError> for ApiError {
    fn from(error: ValueError) -> Self {
        let status = match error {
            ValueError::Invalid(_) => StatusCode::UNPROCESSABLE_ENTITY,
            ValueError::Conflict(_) => StatusCode::CONFLICT,
            ValueError::NotFound(_) => StatusCode::NOT_FOUND,
            ValueError::Store(_) => StatusCode::SERVICE_UNAVAILABLE,
            ValueError::Deployment(error) => return error.into(),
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
    /// At most 8 KiB, without zero bytes. A secret has at least 4 bytes.
    pub value: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub(crate) struct SettingQuery {
    /// Changes the setting even if the handler's version then doesn't start. Its messages wait.
    #[serde(default)]
    force: bool,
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
///
/// The host first checks that the handler's version still starts.
#[utoipa::path(put, path = "/v1/handlers/{tenant}/{handler}/settings/{name}", params(SettingQuery),
    request_body = ValueRequest, responses((status = NO_CONTENT, description = "Set"), Problem))]
pub(crate) async fn set_setting(
    caller: Caller,
    path: ValuePath,
    Extension(connection): Extension<Arc<StageTracker>>,
    query: Result<Query<SettingQuery>, QueryRejection>,
    body: JsonBody,
) -> ApiResult<StatusCode> {
    let mut change = read_change(&caller, ValueKind::Setting, path, Some(body)).await?;
    change.force = query?.force;
    connection.begin_deployment();
    apply(&caller, change).await
}

/// Removes a setting
///
/// The host first checks that the handler's version still starts.
#[utoipa::path(delete, path = "/v1/handlers/{tenant}/{handler}/settings/{name}", params(SettingQuery),
    responses((status = NO_CONTENT, description = "Removed"), Problem))]
pub(crate) async fn unset_setting(
    caller: Caller,
    path: ValuePath,
    Extension(connection): Extension<Arc<StageTracker>>,
    query: Result<Query<SettingQuery>, QueryRejection>,
) -> ApiResult<StatusCode> {
    let mut change = read_change(&caller, ValueKind::Setting, path, None).await?;
    change.force = query?.force;
    connection.begin_deployment();
    apply(&caller, change).await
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
    apply(&caller, read_change(&caller, ValueKind::Secret, path, Some(body)).await?).await
}

/// Removes a secret
#[utoipa::path(delete, path = "/v1/handlers/{tenant}/{handler}/secrets/{name}",
    responses((status = NO_CONTENT, description = "Removed"), Problem))]
pub(crate) async fn unset_secret(caller: Caller, path: ValuePath) -> ApiResult<StatusCode> {
    apply(&caller, read_change(&caller, ValueKind::Secret, path, None).await?).await
}

async fn list(caller: &Caller, kind: ValueKind, Path(path): HandlerPath) -> ApiResult {
    let (ports, handler) = caller.handler(Role::Read, &path).await?;
    let values = ports.values.list(&handler, kind).await?;
    Ok(json_response(StatusCode::OK, ValueList { values }))
}

/// Checks the caller's role, and reads the change that the request asks for. Without a `body`, the
/// change unsets the value.
async fn read_change(
    caller: &Caller,
    kind: ValueKind,
    Path((tenant, handler, name)): ValuePath,
    body: Option<JsonBody>,
) -> ApiResult<ValueChange> {
    let (_, handler) = caller.handler(Role::Deploy, &(tenant, handler)).await?;
    let value = match body {
        Some(body) => Some(body.read::<ValueRequest>().await.map_err(hide_value)?.value),
        None => None,
    };
    Ok(ValueChange { handler, kind, name, value, force: false, author: caller.author() })
}

async fn apply(caller: &Caller, change: ValueChange) -> ApiResult<StatusCode> {
    caller.ports(Role::Deploy)?.values.change(change).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Replaces the JSON parser's error, which may quote the value of a secret.
fn hide_value(ApiError(status, _): ApiError) -> ApiError {
    ApiError(
        status,
        r#"expected JSON such as {"value": "text"}, with a value of at most 8 KiB"#.into(),
    )
}

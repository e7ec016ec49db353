//! Lets a tenant list, set and unset the settings and secrets of a handler.

use axum::extract::Path;
use axum::http::StatusCode;
use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{BoxFuture, StoreError};
use pumphouse_store::tokens::Role;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::{ApiError, ApiResult, Problem, json_response};
use crate::body::JsonBody;
use crate::caller::Caller;

/// The settings and secrets that tenants have set. Nothing here returns a secret's value.
pub trait ValuesPort: Send + Sync {
    /// A handler's values of one kind, sorted by name.
    fn list<'a>(&'a self, handler: &'a str, kind: ValueKind) -> ValueResult<'a, Vec<ValueInfo>>;

    /// Adds or replaces a value. `author` is the name of the token.
    fn set<'a>(&'a self, key: ValueKey<'a>, value: String, author: String) -> ValueResult<'a, ()>;

    /// Removes a value.
    fn unset<'a>(&'a self, key: ValueKey<'a>) -> ValueResult<'a, ()>;
}

/// The result of a request to [`ValuesPort`].
pub type ValueResult<'a, T> = BoxFuture<'a, Result<T, ValueError>>;

/// Why a value can't be read or changed. The texts never quote a value.
#[derive(Debug, thiserror::Error)]
pub enum ValueError {
    /// No handler could have this name or this value.
    #[error("{0}")]
    Invalid(String),
    /// The handler's grants, its other values or the host's key don't allow the change.
    #[error("{0}")]
    Conflict(String),
    /// The handler or the value doesn't exist.
    #[error("{0}")]
    NotFound(String),
    /// The store failed. The change may still have been applied.
    #[error(transparent)]
    Store(#[from] StoreError),
}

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

/// Whether a value is a setting or a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueKind {
    /// Stored and listed as it is.
    Setting,
    /// Stored encrypted, and never shown.
    Secret,
}

impl ValueKind {
    /// The name in messages.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Setting => "setting",
            Self::Secret => "secret",
        }
    }
}

/// Names one value.
#[derive(Debug, Clone, Copy)]
pub struct ValueKey<'a> {
    /// `tenant/name`.
    pub handler: &'a str,
    /// Whether it is a setting or a secret.
    pub kind: ValueKind,
    /// Its name.
    pub name: &'a str,
}

/// A setting, or the description of a secret.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ValueInfo {
    /// Its name.
    pub name: String,
    /// The value of a setting. A secret has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// When it was last set.
    pub updated_at: Timestamp,
    /// The name of the token that set it.
    pub updated_by: String,
    /// Why the handler doesn't get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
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

//! Lets the operator create, list and revoke the tokens of tenants.

use std::num::NonZeroU32;
use std::time::SystemTime;

use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use pumphouse_contract::Timestamp;
use pumphouse_contract::names::{MAX_NAME_BYTES, is_name};
use pumphouse_store::signups::SignupState;
use pumphouse_store::tenants::Suspension;
use pumphouse_store::tokens::{self, Role, Token};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::access::TOKEN_PREFIX;
use crate::access::caller::Caller;
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::Problem;
use crate::json::strict::whole_number;
use crate::ports::{RemovalError, TenantSuspended};

/// A request for a new token.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// What it may do for its tenant.
    pub role: Role,
    /// How long it works. By default, it doesn't expire.
    #[serde(default, deserialize_with = "whole_number")]
    #[schema(value_type = Option<u64>, minimum = 1, maximum = 4294967295_u32)]
    pub expires_in_seconds: Option<NonZeroU32>,
}

/// A tenant's token.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct JsonToken {
    /// `tenant/name`.
    pub name: String,
    /// What it may do for its tenant.
    pub role: Role,
    /// When it was created.
    pub created_at: Timestamp,
    /// When it stops working. Null if it doesn't expire.
    pub expires_at: Option<Timestamp>,
    /// The bearer token. Only the response that creates it has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
}

impl From<Token> for JsonToken {
    fn from(Token { name, role, created_at, expires_at, .. }: Token) -> Self {
        Self { name, role, created_at, expires_at, secret: None }
    }
}

/// The tokens of all tenants.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct TokenList {
    /// Sorted by name.
    pub tokens: Vec<JsonToken>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TokensQuery {
    /// Only this tenant's.
    tenant: Option<String>,
}

/// Lists the tenants' tokens, without their secrets
#[utoipa::path(get, path = "/v1/tokens", params(TokensQuery),
    responses((status = OK, description = "The tokens", body = TokenList), Problem))]
pub(crate) async fn list_tokens(
    caller: Caller,
    query: Result<Query<TokensQuery>, QueryRejection>,
) -> ApiResult {
    let store = &caller.operator_ports()?.tokens;
    let tokens = match query?.0.tenant {
        Some(tenant) if is_name(&tenant) => store.list_of(tenant).await?,
        Some(_) => Vec::new(),
        None => store.list().await?,
    };
    let tokens = tokens.into_iter().map(JsonToken::from).collect();
    Ok(json_response(StatusCode::OK, TokenList { tokens }))
}

/// Creates a token for a tenant
#[utoipa::path(post, path = "/v1/tokens/{tenant}/{name}", request_body = TokenRequest,
    params(("name" = String, Path, pattern = "^[A-Za-z0-9_-]{1,64}$")),
    responses((status = CREATED, description = "The token", body = JsonToken), Problem))]
pub(crate) async fn create_token(
    caller: Caller,
    Path((tenant, name)): Path<(String, String)>,
    body: JsonBody,
) -> ApiResult {
    let ports = caller.operator_ports()?;
    let TokenRequest { role, expires_in_seconds } = body.read().await?;
    let suspension = match ports.plans.find(&tenant).await?.map(|signup| signup.state) {
        Some(SignupState::Active) => None,
        Some(SignupState::Suspended) => Some(Suspension::ByOperator),
        Some(SignupState::Erasing) => return Err(RemovalError::Erasing.into()),
        None if ports.limits.tenant(&tenant).is_none() => {
            let error = format!("unknown tenant {tenant:?}; `pumphouse tenants` lists them");
            return Err(ApiError(StatusCode::NOT_FOUND, error));
        }
        None => ports.tenant_lifecycle.is_suspended(&tenant).then_some(Suspension::Removed),
    };
    if let Some(why) = suspension {
        return Err(ApiError(StatusCode::CONFLICT, TenantSuspended(&tenant, why).to_string()));
    }
    if !is_name(&name) {
        let error = format!(
            "invalid token name {name:?}; use at most {MAX_NAME_BYTES} letters, digits, `-` and `_`"
        );
        return Err(ApiError(StatusCode::BAD_REQUEST, error));
    }

    let secret =
        format!("{TOKEN_PREFIX}{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>());
    let name = format!("{tenant}/{name}");
    let created_at = now();
    let expires_at =
        expires_in_seconds.map(|seconds| Timestamp(created_at.0 + u64::from(seconds.get()) * 1000));
    let token = Token { name, role, hash: tokens::hash(&secret), created_at, expires_at };
    if !ports.tokens.add(&token).await? {
        let error = format!("token {} exists; revoke it first, or choose another name", token.name);
        return Err(ApiError(StatusCode::CONFLICT, error));
    }

    tracing::info!(
        target: "pumphouse::audit",
        caller = caller.description,
        token = token.name,
        role = role.label(),
        expires_at = expires_at.map(Timestamp::rfc3339),
        "token created"
    );
    Ok(json_response(StatusCode::CREATED, JsonToken { secret: Some(secret), ..token.into() }))
}

/// Revokes a token on all hosts, within two seconds
#[utoipa::path(delete, path = "/v1/tokens/{tenant}/{name}",
    responses((status = NO_CONTENT, description = "Revoked"), Problem))]
pub(crate) async fn revoke_token(
    caller: Caller,
    Path((tenant, name)): Path<(String, String)>,
) -> ApiResult<StatusCode> {
    let ports = caller.operator_ports()?;
    let token = format!("{tenant}/{name}");
    // PostgreSQL would refuse a name with a zero byte, so treat it as unknown without asking.
    if token.contains('\0') || !ports.tokens.remove(&token).await? {
        let error = format!("unknown token {token:?}; `pumphouse tokens list` shows them");
        return Err(ApiError(StatusCode::NOT_FOUND, error));
    }

    tracing::info!(target: "pumphouse::audit", caller = caller.description, token, "token revoked");
    Ok(StatusCode::NO_CONTENT)
}

fn now() -> Timestamp {
    SystemTime::now().into()
}

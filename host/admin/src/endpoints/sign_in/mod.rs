//! Passes a token from the command line to the web UI, without putting the token into a URL (ADR
//! 53). The command asks for a short-lived *sign-in code*, and puts that into a link. The page then
//! exchanges the code for the token.

mod cipher;
mod codes;

use std::net::SocketAddr;
use std::sync::Arc;

use axum::Extension;
use axum::http::{HeaderMap, StatusCode};
use pumphouse_store::tokens::SignInCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) use self::codes::Codes;
use crate::access::caller::Caller;
use crate::access::token_cache::StoreUnavailable;
use crate::access::{Access, bearer_token};
use crate::http::body::JsonBody;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::Problem;

/// The size limit of a sign-in request. It is small, because the request needs no token.
const MAX_REQUEST_BYTES: usize = 16 * 1024;

/// A code that signs in to the web UI.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct NewSignInCode {
    /// Open `/#code=CODE` in a browser. It works once.
    pub code: String,
    /// How long it works.
    pub expires_in_seconds: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SignInRequest {
    #[schema(max_length = 64)]
    code: String,
}

#[derive(Serialize, ToSchema)]
struct SignInResponse {
    /// The bearer token that created the code.
    token: String,
}

/// Creates a code that can be exchanged for the caller's token
///
/// A token has at most 16 codes. A new one replaces the oldest.
#[utoipa::path(post, path = "/v1/sign-in-codes",
    responses((status = CREATED, description = "The code", body = NewSignInCode), Problem))]
pub(crate) async fn create_sign_in_code(
    caller: Caller,
    Extension(codes): Extension<Arc<Codes>>,
    headers: HeaderMap,
) -> ApiResult {
    let secret = bearer_token(&headers).ok_or_else(ApiError::unauthorized)?;
    let code = codes.create(&caller.name, secret).await.ok_or_else(|| {
        ApiError(StatusCode::INTERNAL_SERVER_ERROR, "can't encrypt the token".into())
    })?;

    tracing::info!(target: "pumphouse::audit", caller = caller.description, "sign-in code created");
    let expires_in_seconds = SignInCode::LIFETIME.as_secs();
    Ok(json_response(StatusCode::CREATED, NewSignInCode { code, expires_in_seconds }))
}

/// Exchanges a code for the token that created it
///
/// A code works once, on any host that shares the store. If the store was unavailable when the
/// code was created, it works only on the host that created it.
#[utoipa::path(post, path = "/v1/sign-in", security(()), request_body = SignInRequest,
    responses((status = OK, description = "The token", body = SignInResponse), Problem))]
pub(crate) async fn sign_in(
    Extension(access): Extension<Arc<Access>>,
    Extension(codes): Extension<Arc<Codes>>,
    Extension(peer): Extension<SocketAddr>,
    headers: HeaderMap,
    body: JsonBody,
) -> ApiResult {
    let SignInRequest { code } = body.read_up_to(MAX_REQUEST_BYTES).await?;
    let token = codes.redeem(&code).await.map_err(|StoreUnavailable| {
        let error = "the code can't be checked, because the store is unavailable; run `pumphouse ui` again, or enter the token";
        ApiError(StatusCode::SERVICE_UNAVAILABLE, error.into())
    })?;

    // An empty token is never valid, so a wrong code is logged like a wrong token.
    let token = token.unwrap_or_default();
    let caller = access.find_caller(&token, peer, &headers).await?.ok_or_else(|| {
        let error = "the code is wrong, used or expired, or its token isn't valid here; run `pumphouse ui` again";
        ApiError(StatusCode::UNAUTHORIZED, error.into())
    })?;

    tracing::info!(target: "pumphouse::audit", caller = caller.description, "signed in");
    Ok(json_response(StatusCode::OK, SignInResponse { token }))
}

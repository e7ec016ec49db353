//! Finds the [`Caller`] of a request by its token. Health checks, the web UI's files and the
//! sign-in request need no token.

pub(crate) mod caller;
mod tenant_view;
pub(crate) mod token_cache;

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::body::HttpBody;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderName, StatusCode, header};
use axum::middleware::Next;
use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::Actor;
use pumphouse_contract::text::shorten;
use pumphouse_store::signups::SignupState;
use pumphouse_store::tenants::Suspension;
use pumphouse_store::tokens::Token;
use subtle::ConstantTimeEq;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

use crate::access::caller::Caller;
use crate::access::token_cache::{StoreUnavailable, TokenCache};
use crate::http::response::{ApiError, ApiResult};
use crate::http::stages::{Client, StageTracker};
use crate::http::ui;
use crate::ports::{AdminPorts, AwakeGuard, TenantSuspended};

/// Lets people and secret scanners recognize a token.
pub(crate) const TOKEN_PREFIX: &str = "ph_";
const PUBLIC_PATHS: [&str; 3] = ["/healthz", "/readyz", "/v1/sign-in"];
const MAX_NAME_BYTES: usize = 128;
/// The most concurrent requests of one tenant. This limits the work that a tenant can queue in the
/// store.
const MAX_REQUESTS_PER_TENANT: usize = 16;
/// Minimum time between two log lines about refused requests.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Access {
    ports: Arc<AdminPorts>,
    tokens: TokenCache,
    /// Each tenant's permits for concurrent requests.
    request_limits: Mutex<HashMap<String, Arc<Semaphore>>>,
    refusals: Arc<RefusalLog>,
}

impl Access {
    pub(crate) fn new(ports: AdminPorts) -> Self {
        Self {
            tokens: TokenCache::new(ports.tokens.clone()),
            ports: Arc::new(ports),
            request_limits: Mutex::default(),
            refusals: Arc::default(),
        }
    }

    /// Returns `None` and logs a refusal if `secret` isn't a valid token.
    pub(crate) async fn find_caller(
        &self,
        secret: &str,
        peer: SocketAddr,
        headers: &HeaderMap,
    ) -> ApiResult<Option<Caller>> {
        let address = peer.ip().to_canonical();
        let sender = claimed_name(headers)
            .map_or_else(|| address.to_string(), |name| format!("{name} from {address}"));
        if self.is_operator(secret) {
            return Ok(Some(Caller::operator(&sender, self.ports.clone())));
        }

        let Some((token, awake)) = self.find_token(secret).await? else {
            self.refusals.record(address);
            return Ok(None);
        };
        Ok(Some(Caller::with_token(&sender, &token, awake, &self.ports)))
    }

    fn is_operator(&self, secret: &str) -> bool {
        secret.as_bytes().ct_eq(self.ports.token.borrow().as_bytes()).into()
    }

    /// Wakes the token's tenant if it is on a plan.
    async fn find_token(&self, secret: &str) -> ApiResult<Option<(Token, Option<AwakeGuard>)>> {
        if !secret.starts_with(TOKEN_PREFIX) {
            return Ok(None);
        }

        let token = self.tokens.find(secret).await.map_err(|StoreUnavailable| {
            let error =
                "the token can't be checked, because the store is unavailable; try again later";
            ApiError(StatusCode::SERVICE_UNAVAILABLE, error.into())
        })?;
        let Some(token) = token else { return Ok(None) };

        let (ports, tenant) = (&self.ports, tenant_of(&token.name));
        let awake = ports.plans.wake(tenant, Actor::Tenant).await?;
        let is_in_file = || !ports.plans.is_loaded(tenant) && ports.limits.tenant(tenant).is_some();
        let is_active =
            awake.is_some() || (is_in_file() && !ports.tenant_lifecycle.is_suspended(tenant));
        if !is_active
            && ports.plans.find(tenant).await?.is_some_and(|it| it.state == SignupState::Suspended)
        {
            let error = TenantSuspended(tenant, Suspension::ByOperator).to_string();
            return Err(ApiError(StatusCode::FORBIDDEN, error));
        }
        Ok(is_active.then_some((token, awake)))
    }

    fn acquire_request(&self, tenant: &str) -> ApiResult<OwnedSemaphorePermit> {
        let new_limit = || Arc::new(Semaphore::new(MAX_REQUESTS_PER_TENANT));
        let mut limits = self.request_limits.lock();
        // Cleaning up only at powers of two keeps the average cost constant.
        if !limits.contains_key(tenant) && limits.len().is_power_of_two() {
            limits.retain(|_, limit| Arc::strong_count(limit) > 1);
        }
        let limit = limits.entry(tenant.to_owned()).or_insert_with(new_limit);

        limit.clone().try_acquire_owned().map_err(|_| {
            let error = format!("tenant {tenant} has too many open requests; try again");
            ApiError(StatusCode::TOO_MANY_REQUESTS, error)
        })
    }

    async fn wait_until_revoked(&self, secret: &str) {
        loop {
            sleep(token_cache::MAX_AGE).await;
            if matches!(
                self.find_token(secret).await,
                Ok(None) | Err(ApiError(StatusCode::FORBIDDEN, _))
            ) {
                return;
            }
        }
    }
}

/// Refuses a request without a valid token, and attaches the [`Caller`] to a request with one. A
/// tenant's request ends early if its token is revoked while the request runs.
pub(crate) async fn check(
    State(access): State<Arc<Access>>,
    Extension(peer): Extension<SocketAddr>,
    Extension(connection): Extension<Arc<StageTracker>>,
    mut request: Request,
    next: Next,
) -> ApiResult {
    let path = request.uri().path();
    if PUBLIC_PATHS.contains(&path) || ui::is_public(path) {
        return Ok(next.run(request).await);
    }

    let secret = bearer_token(request.headers()).unwrap_or_default().to_owned();
    let caller = access.find_caller(&secret, peer, request.headers()).await?;
    let caller = caller.ok_or_else(ApiError::unauthorized)?;
    let tenant = caller.tenant.clone();
    request.extensions_mut().insert(caller);

    let Some(tenant) = tenant else {
        connection.set_client(Client::Operator);
        return respond(&connection, request, next).await;
    };
    connection.set_client(Client::Tenant(tenant.clone()));
    let _permit = access.acquire_request(&tenant)?;

    tokio::select! {
        response = respond(&connection, request, next) => response,
        () = access.wait_until_revoked(&secret) => Err(ApiError::unauthorized()),
    }
}

/// Runs the endpoint, and reserves memory for its response, which the client may read slowly.
async fn respond(connection: &StageTracker, request: Request, next: Next) -> ApiResult {
    let is_read_only = request.method().is_safe();
    let response = next.run(request).await;

    let bytes = response.body().size_hint().lower().try_into().unwrap_or(usize::MAX);
    // Never refuse the response to a change for lack of memory, because the client must learn the
    // result. Such a response is never large.
    connection.reserve_body(if is_read_only { bytes } else { 0 })?;
    Ok(response)
}

/// The name in the `From` header, turned into one word. The audit log shows a caller as `NAME from
/// ADDRESS with token TOKEN`, so a name with spaces could fake the rest of that text.
fn claimed_name(headers: &HeaderMap) -> Option<String> {
    let name = text(headers, header::FROM).filter(|name| !name.is_empty())?;
    Some(shorten(
        &name.replace(|c: char| !c.is_alphanumeric() && !c.is_ascii_graphic(), "_"),
        MAX_NAME_BYTES,
    ))
}

pub(crate) fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (scheme, token) = text(headers, header::AUTHORIZATION)?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

fn text(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    std::str::from_utf8(headers.get(name)?.as_bytes()).ok()
}

/// Logs the first refused request immediately, and then at most one line per `LOG_INTERVAL`, with
/// the number of refusals since the previous line. A background task writes the lines. The mutex
/// holds `None` while that task isn't running.
#[derive(Default)]
struct RefusalLog(Mutex<Option<Refusals>>);

/// The refused requests that haven't been logged yet.
struct Refusals {
    requests: u64,
    last_address: IpAddr,
}

impl RefusalLog {
    fn record(self: &Arc<Self>, address: IpAddr) {
        let mut pending = self.0.lock();
        if let Some(refusals) = &mut *pending {
            refusals.requests += 1;
            refusals.last_address = address;
            return;
        }

        *pending = Some(Refusals { requests: 1, last_address: address });
        let log = self.clone();
        tokio::spawn(async move {
            while let Some(Refusals { requests, last_address }) = log.take() {
                tracing::warn!(
                    target: "pumphouse::audit",
                    requests,
                    %last_address,
                    "admin token missing or wrong"
                );
                sleep(LOG_INTERVAL).await;
            }
        });
    }

    /// Takes the refusals for the next line. If there are none, returns `None`, which ends the
    /// logging task. The next refusal then starts a new one.
    fn take(&self) -> Option<Refusals> {
        let mut pending = self.0.lock();
        let refusals = pending.take().filter(|refusals| refusals.requests > 0)?;
        *pending = Some(Refusals { requests: 0, ..refusals });
        Some(refusals)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_whole_token_is_accepted_with_the_scheme_in_any_case() {
        for (sent, is_accepted) in [
            ("Bearer secret", true),
            ("bearer secret", true),
            ("BEARER  secret", true),
            ("Bearer secre", false),
            ("Bearer Secret", false),
            ("Bearer ", false),
            ("Basic secret", false),
            ("secret", false),
        ] {
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, sent.parse().unwrap())]);
            assert_eq!(bearer_token(&headers) == Some("secret"), is_accepted, "{sent}");
        }
    }
}

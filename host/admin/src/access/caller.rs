//! The sender of a request, and the parts of the host that the sender may reach.
//!
//! An endpoint can get the ports only from its [`Caller`], by naming the role that it needs. A
//! tenant's caller returns ports that hide the other tenants. So an endpoint can't forget to check
//! the role or the tenant.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::Response;
use parking_lot::Mutex;
use pumphouse_contract::names::{split_tenant_subscription, tenant_of};
use pumphouse_contract::ports::{Actor, SubscriptionStatus};
use pumphouse_store::tokens::{Role, Token};
use serde::Serialize;
use utoipa::ToSchema;

use crate::access::tenant_view;
use crate::http::response::{ApiError, ApiResult, json_response};
use crate::json::Problem;
use crate::ports::{AdminPorts, Author, AwakeGuard};

/// The name of the operator's token. No tenant's token can have this name, because theirs contain a
/// slash.
const OPERATOR: &str = "operator";

/// The sender of a request with a valid token.
#[derive(Clone)]
pub(crate) struct Caller {
    /// The name of the token: `tenant/name`, or `operator`.
    pub(crate) name: String,
    /// The caller as the audit log shows it: the unverified name in the `From` header, the IP
    /// address, and the token's name.
    pub(crate) description: String,
    /// `None` for the operator.
    pub(crate) tenant: Option<String>,
    role: Role,
    /// The ports for this caller. For a tenant, they show only what the tenant owns.
    ports: Arc<AdminPorts>,
    /// The tenants on plans that stay awake until the request ends.
    awake: Arc<Mutex<Vec<AwakeGuard>>>,
}

impl Caller {
    pub(crate) fn operator(sender: &str, ports: Arc<AdminPorts>) -> Self {
        let description = format!("{sender} with token {OPERATOR}");
        let (name, awake) = (OPERATOR.to_owned(), Arc::default());
        Self { name, description, tenant: None, role: Role::Operate, ports, awake }
    }

    pub(crate) fn with_token(
        sender: &str,
        token: &Token,
        awake: Option<AwakeGuard>,
        ports: &Arc<AdminPorts>,
    ) -> Self {
        let tenant = tenant_of(&token.name);
        Self {
            name: token.name.clone(),
            description: format!("{sender} with token {}", token.name),
            tenant: Some(tenant.to_owned()),
            role: token.role,
            ports: Arc::new(tenant_view::ports(tenant, ports)),
            awake: Arc::new(Mutex::new(Vec::from_iter(awake))),
        }
    }

    /// How the history and the audit log name this caller.
    pub(crate) fn author(&self) -> Author {
        Author { token: self.name.clone(), description: self.description.clone() }
    }

    pub(crate) fn is_operator(&self) -> bool {
        self.tenant.is_none()
    }

    pub(crate) fn may_see(&self, tenant: &str) -> bool {
        self.tenant.as_deref().is_none_or(|own| own == tenant)
    }

    /// Lets the operator's ports show a tenant on a plan, until the request ends. A tenant's token
    /// has woken its own tenant already, and wakes no other.
    pub(crate) async fn wake(&self, tenant: &str) -> ApiResult<()> {
        if self.is_operator() {
            let guard = self.ports.plans.wake(tenant, Actor::Operator).await?;
            self.awake.lock().extend(guard);
        }
        Ok(())
    }

    /// The caller as if it could see only this tenant, if one is given.
    pub(crate) async fn narrow(self, tenant: Option<&str>) -> ApiResult<Self> {
        let Some(tenant) = tenant else { return Ok(self) };
        self.wake(tenant).await?;
        if !self.may_see(tenant) || self.ports.limits.tenant(tenant).is_none() {
            let error = format!("unknown tenant {tenant:?}; `pumphouse tenants` lists them");
            return Err(ApiError(StatusCode::NOT_FOUND, error));
        }

        let ports = Arc::new(tenant_view::ports(tenant, &self.ports));
        Ok(Self { tenant: Some(tenant.to_owned()), ports, ..self })
    }

    /// The status of the subscriptions that this caller may see, including the one with this name if
    /// its tenant sleeps.
    pub(crate) async fn subscriptions_with(
        &self,
        name: &str,
    ) -> ApiResult<Vec<SubscriptionStatus>> {
        let Some((_, tenant)) = split_tenant_subscription(name) else {
            return Ok(self.ports.subscriptions.list());
        };
        self.wake(tenant).await?;
        Ok(self.ports.subscriptions.list_of(tenant))
    }

    /// Whether this caller may see a subscription with this name.
    pub(crate) async fn has_subscription(&self, name: &str) -> ApiResult<bool> {
        Ok(self.subscriptions_with(name).await?.iter().any(|status| status.name == name))
    }

    /// The host as this caller sees it. Fails if the token has a lower role.
    pub(crate) fn ports(&self, needed: Role) -> ApiResult<&AdminPorts> {
        if self.role < needed {
            let (name, role, needed) = (&self.name, self.role.label(), needed.label());
            let error = format!(
                "this needs the role {needed}, but token {name} has the role {role}; ask the operator for another token"
            );
            return Err(ApiError(StatusCode::FORBIDDEN, error));
        }
        Ok(&self.ports)
    }

    /// The whole host. Fails for a tenant's token.
    pub(crate) fn operator_ports(&self) -> ApiResult<&AdminPorts> {
        if !self.is_operator() {
            let error = format!(
                "this needs the operator's token, but {} is a tenant's; ask the operator to do it",
                self.name
            );
            return Err(ApiError(StatusCode::FORBIDDEN, error));
        }
        Ok(&self.ports)
    }

    /// Like [`ports`](Self::ports), but also checks the handler that a request's path names, and
    /// returns its full name. Another tenant's handler gives the same error as one that doesn't
    /// exist.
    pub(crate) async fn handler(
        &self,
        needed: Role,
        (tenant, handler): &(String, String),
    ) -> ApiResult<(&AdminPorts, String)> {
        let (ports, name) = (self.ports(needed)?, format!("{tenant}/{handler}"));
        self.wake(tenant).await?;
        if !ports.handlers.list_of(tenant).iter().any(|status| status.name == name) {
            let error = format!("unknown handler {name:?}; `pumphouse status` lists them");
            return Err(ApiError(StatusCode::NOT_FOUND, error));
        }
        Ok((ports, name))
    }
}

impl<S: Sync> FromRequestParts<S> for Caller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> ApiResult<Self> {
        parts.extensions.remove().ok_or_else(ApiError::unauthorized)
    }
}

#[derive(Serialize, ToSchema)]
#[schema(as = Caller)]
struct JsonCaller {
    /// The name of the token: `tenant/name`, or `operator`.
    name: String,
    /// Null for the operator.
    #[schema(required)]
    tenant: Option<String>,
    role: Role,
}

/// Shows the name, the tenant and the role of the request's token
#[utoipa::path(get, path = "/v1/caller",
    responses((status = OK, description = "The caller", body = JsonCaller), Problem))]
pub(crate) async fn get_caller(caller: Caller) -> Response {
    let Caller { name, tenant, role, .. } = caller;
    json_response(StatusCode::OK, JsonCaller { name, tenant, role })
}

//! Decides whether a handler may use a PostgreSQL role and its server. It refuses roles with
//! dangerous privileges, and roles that another handler uses. It also protects the store.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::names::tenant_of;
use pumphouse_contract::ports::{DatabaseGrant, DatabaseUnavailable, ReadUrl};
use pumphouse_postgres::url::{MAX_CONNECTION_AGE, read_settings};
use tokio::time::{Instant, timeout};

use crate::address::ANSWER_TIMEOUT;
use crate::backend::{Backend, Identity};
use crate::login::Server;
use crate::reply::{Reply, WireError};

const FIND_DANGER: &str = include_str!("roles.sql");
const FIND_NAMES: &str = "
    SELECT FROM pg_roles WHERE rolname = $1::text
    UNION ALL SELECT FROM pg_database WHERE datname = $2::text";
/// How long to wait before asking again for the identity of a store that has never answered. Each
/// attempt delays a handler's new connection, so it isn't made for every connection.
const RETRY_DELAY: Duration = Duration::from_secs(30);

const IS_STORE_SERVER: &str = "refused the server, because it also has `host.store`, and a handler can \
    stop its server; use another server, or set `grants.database.allow_store_server = true` if \
    you trust the handler";
const MAY_BE_STORE_SERVER: &str = "refused the server until `host.store` answers, because the store may \
    be on it";

/// What all pools of a host know about roles.
pub(crate) struct Roles {
    pub(crate) store_url: Option<ReadUrl>,
    /// Locked while the store is queried, so that concurrent role checks share one query.
    store: tokio::sync::Mutex<KnownStore>,
    in_use: Mutex<Vec<Weak<RoleGuard>>>,
}

#[derive(Default)]
struct KnownStore {
    identity: Option<Identity>,
    valid_until: Option<Instant>,
}

/// The role and database of the host's store, when the store is or may be on the same server as a
/// handler's database.
struct StoreOnServer {
    role: String,
    database: String,
    /// False if this is a guess: the store hasn't answered, but the handler's server has a role or
    /// a database with a name from the store's URL.
    is_certain: bool,
}

/// Reserves a role for one handler. While the guard exists, no other handler can use the role.
pub(crate) struct RoleGuard {
    handler: String,
    identity: Identity,
}

impl Roles {
    pub(crate) fn new(store_url: Option<ReadUrl>) -> Self {
        Self { store_url, store: tokio::sync::Mutex::default(), in_use: Mutex::default() }
    }

    /// Checks the role and the server of a new connection.
    pub(crate) async fn admit(
        &self,
        grant: &DatabaseGrant,
        backend: &mut Backend,
    ) -> Result<Arc<RoleGuard>, DatabaseUnavailable> {
        let store = self.store_on_server(backend).await?;
        let (role, database) = store.as_ref().map_or(("", ""), |it| (&it.role, &it.database));
        let danger = query(backend, FIND_DANGER, role, database).await?;

        let is_superuser = danger.value(1) == [1];
        let refuse_role = |reason: String| {
            let text = format!(
                "refused the role \"{}\", because it {reason}; give the handler its own role with \
                 only the privileges that it needs: `CREATE ROLE name LOGIN PASSWORD '…'`, \
                 `CREATE SCHEMA AUTHORIZATION name`, and `GRANT` for each other table",
                backend.identity.role
            );
            if is_superuser {
                DatabaseUnavailable::Superuser(text)
            } else {
                DatabaseUnavailable::Refused(text)
            }
        };
        if !danger.rows.is_empty() {
            return Err(refuse_role(danger.text(0)));
        }

        if let Some(store) = store
            && !grant.allow_store_server
        {
            return Err(if store.is_certain {
                DatabaseUnavailable::Refused(IS_STORE_SERVER.to_owned())
            } else {
                DatabaseUnavailable::Other(MAY_BE_STORE_SERVER.to_owned())
            });
        }
        let guard = self.reserve(&grant.handler, &backend.identity);
        guard.ok_or_else(|| refuse_role("is used by another handler".to_owned()))
    }

    /// Reserves the role for the handler. Returns `None` if another handler uses the role.
    fn reserve(&self, handler: &str, identity: &Identity) -> Option<Arc<RoleGuard>> {
        let mut in_use = self.in_use.lock();
        in_use.retain(|guard| guard.strong_count() > 0);

        let guards = in_use.iter().filter_map(Weak::upgrade);
        let on_server: Vec<_> = guards.filter(|it| it.identity.system == identity.system).collect();
        match on_server.iter().find(|guard| guard.identity.role == identity.role) {
            Some(guard) if guard.handler == handler => Some(guard.clone()),
            Some(_) => None,
            None => {
                warn_if_server_is_shared(handler, &on_server);
                let guard = RoleGuard { handler: handler.to_owned(), identity: identity.clone() };
                let guard = Arc::new(guard);
                in_use.push(Arc::downgrade(&guard));
                Some(guard)
            }
        }
    }

    /// The host's store, if it may be on the backend's server.
    async fn store_on_server(
        &self,
        backend: &mut Backend,
    ) -> Result<Option<StoreOnServer>, DatabaseUnavailable> {
        let Some(read_url) = &self.store_url else { return Ok(None) };
        if let Some(Identity { system, role, database }) = self.store(read_url).await {
            let store = StoreOnServer { role, database, is_certain: true };
            return Ok((system == backend.identity.system).then_some(store));
        }

        // The store has never answered, so we don't know its server. Assume that it may be this one
        // if the role or the database from the store's URL exists here.
        let (role, database) = names_in_url(read_url.clone()).await.ok_or_else(|| {
            // The reason is left out, because tenants can read this error.
            let text = "can't check the role while `host.store` is unavailable";
            DatabaseUnavailable::Other(text.to_owned())
        })?;
        let found = query(backend, FIND_NAMES, &role, &database).await?;
        Ok((!found.rows.is_empty()).then_some(StoreOnServer { role, database, is_certain: false }))
    }

    /// The identity of the host's store. While the store is unavailable, returns the last known
    /// one.
    async fn store(&self, read_url: &ReadUrl) -> Option<Identity> {
        let mut store = self.store.lock().await;

        if store.valid_until.is_none_or(|time| time <= Instant::now()) {
            if let Some(identity) = identify(read_url.clone()).await {
                store.identity = Some(identity);
            }
            let delay = if store.identity.is_some() { MAX_CONNECTION_AGE } else { RETRY_DELAY };
            store.valid_until = Some(Instant::now() + delay);
        }
        store.identity.clone()
    }
}

/// Warns if the handler is the first of its tenant on a server that another tenant uses.
fn warn_if_server_is_shared(handler: &str, on_server: &[Arc<RoleGuard>]) {
    if let Some(other) = on_server.first()
        && on_server.iter().all(|guard| tenant_of(&guard.handler) != tenant_of(handler))
    {
        tracing::warn!(
            handler,
            other_handler = other.handler,
            "tenants share a database server; each can stop it for the others"
        );
    }
}

async fn query(
    backend: &mut Backend,
    text: &str,
    role: &str,
    database: &str,
) -> Result<Reply, DatabaseUnavailable> {
    backend.wire.execute_in_catalog(text, &[role.as_bytes(), database.as_bytes()]);
    let reply = timeout(ANSWER_TIMEOUT, backend.wire.run()).await;
    let reply = reply.unwrap_or(Err(WireError::Unresponsive));
    reply.map_err(|error| DatabaseUnavailable::Other(error.to_string()))
}

/// Returns the role and the database that the URL names.
async fn names_in_url(read_url: ReadUrl) -> Option<(String, String)> {
    let (url, _) = read_settings(read_url).await.ok()?;
    let role = url.config.get_user()?;
    Some((role.to_owned(), url.config.get_dbname().unwrap_or(role).to_owned()))
}

async fn identify(read_url: ReadUrl) -> Option<Identity> {
    let (url, tls) = read_settings(read_url).await.ok()?;
    let mut backend =
        Server::try_each(&url.config, &tls, &Arc::default(), Backend::start).await.ok()?;
    backend.wire.request_close().await;
    Some(backend.identity)
}

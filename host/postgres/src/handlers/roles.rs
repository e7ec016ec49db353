//! Decides whether a handler may use a role.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::{DatabaseUnavailable, ReadUrl};
use tokio::time::{Instant, timeout};

use super::address::ANSWER_TIMEOUT;
use super::backend::{Backend, Identity};
use super::login::Server;
use super::reply::Reply;
use super::wire::WireError;
use crate::connect::{MAX_CONNECTION_AGE, read_settings};

const FIND_DANGER: &str = include_str!("roles.sql");
const FIND_NAMES: &str = "
    SELECT FROM pg_roles WHERE rolname = $1::text
    UNION ALL SELECT FROM pg_database WHERE datname = $2::text";
/// A silent store delays a new connection, so it isn't asked for each one.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// What all pools of a host know about roles.
pub(super) struct Roles {
    store_url: Option<ReadUrl>,
    /// Locked while the store is queried, so that concurrent role checks share one query.
    store: tokio::sync::Mutex<KnownStore>,
    in_use: Mutex<Vec<Weak<RoleGuard>>>,
}

#[derive(Default)]
struct KnownStore {
    identity: Option<Identity>,
    valid_until: Option<Instant>,
}

/// While it exists, no other handler can use the role.
pub(super) struct RoleGuard {
    handler: String,
    identity: Identity,
}

impl Roles {
    pub(super) fn new(store_url: Option<ReadUrl>) -> Self {
        Self { store_url, store: tokio::sync::Mutex::default(), in_use: Mutex::default() }
    }

    /// Checks the role of a new connection.
    pub(super) async fn admit(
        &self,
        handler: &str,
        backend: &mut Backend,
    ) -> Result<Arc<RoleGuard>, DatabaseUnavailable> {
        let (role, database) = self.store_on_server(backend).await?.unwrap_or_default();
        let reply = query(backend, FIND_DANGER, &role, &database).await?;
        let is_superuser = reply.value(1) == [1];

        let admitted = if reply.rows.is_empty() {
            self.reserve(handler, &backend.identity)
        } else {
            Err(reply.text(0))
        };
        admitted.map_err(|reason| {
            let text = format!(
                "refused the role \"{}\", because it {reason}; give the handler its own role with \
                 only the privileges that it needs, as docs/sql.md shows",
                backend.identity.role
            );
            if is_superuser {
                DatabaseUnavailable::Superuser(text)
            } else {
                DatabaseUnavailable::Other(text)
            }
        })
    }

    fn reserve(&self, handler: &str, identity: &Identity) -> Result<Arc<RoleGuard>, String> {
        let mut in_use = self.in_use.lock();
        in_use.retain(|guard| guard.strong_count() > 0);

        let existing = in_use.iter().filter_map(Weak::upgrade).find(|guard| {
            guard.identity.system == identity.system && guard.identity.role == identity.role
        });
        match existing {
            Some(guard) if guard.handler == handler => Ok(guard),
            Some(_) => Err("is used by another handler".to_owned()),
            None => {
                let guard = RoleGuard { handler: handler.to_owned(), identity: identity.clone() };
                let guard = Arc::new(guard);
                in_use.push(Arc::downgrade(&guard));
                Ok(guard)
            }
        }
    }

    /// The role and the database of the host's store, if that may be on the backend's server.
    async fn store_on_server(
        &self,
        backend: &mut Backend,
    ) -> Result<Option<(String, String)>, DatabaseUnavailable> {
        let Some(read_url) = &self.store_url else { return Ok(None) };
        if let Some(Identity { system, role, database }) = self.store(read_url).await {
            return Ok((system == backend.identity.system).then_some((role, database)));
        }

        // The store has never answered, so it may be on any server that knows one of its names.
        let (role, database) = names_in_url(read_url.clone()).await.ok_or_else(|| {
            // The reason is left out, because tenants can read this error.
            let text = "can't check the role while `host.store` is unavailable";
            DatabaseUnavailable::Other(text.to_owned())
        })?;
        let found = query(backend, FIND_NAMES, &role, &database).await?;
        Ok((!found.rows.is_empty()).then_some((role, database)))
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

/// The role and the database.
async fn names_in_url(read_url: ReadUrl) -> Option<(String, String)> {
    let (url, _) = read_settings(read_url).await.ok()?;
    let role = url.config.get_user()?;
    Some((role.to_owned(), url.config.get_dbname().unwrap_or(role).to_owned()))
}

async fn identify(read_url: ReadUrl) -> Option<Identity> {
    let (url, tls) = read_settings(read_url).await.ok()?;
    let mut backend = Server::try_each(&url.config, &tls, Backend::start).await.ok()?;
    backend.wire.request_close().await;
    Some(backend.identity)
}

//! Runs the SQL of handlers on PostgreSQL. This crate treats the SQL as hostile, and also
//! everything that the SQL can make the server send. ADR 52 has the reasons for this design.
//!
//! From the bottom up: `address` opens sockets, `login` adds TLS and the password, and `wire`
//! speaks the protocol. `connection` is one session, which `pool` lends to a `transaction`.
//! `database` begins transactions, and detects duplicate messages with `marks`. `roles` and
//! `statement` decide which roles and statements are refused.
//!
//! A *batch* in `wire` is the requests that we send together, up to a `Sync` message. It takes one
//! round trip. For a backend, see `Backend` in `backend.rs`.

mod address;
mod backend;
mod cache;
mod connection;
mod database;
mod find_table;
mod locks;
mod login;
mod login_backoff;
mod marks;
mod marks_table;
mod parameters;
mod pool;
mod reply;
mod roles;
mod scopes;
mod statement;
mod store_url;
mod transaction;
mod wire;

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::{
    BoxFuture, Database, DatabaseGrant, Databases, ReadUrl, StoreServers,
};
use tokio::time::timeout;
use tokio_util::task::TaskTracker;

use crate::database::PostgresDatabase;
use crate::pool::{Pool, Shared};
use crate::roles::Roles;
use crate::store_url::StoreUrl;

/// How long a stopping host waits for handlers' statements to end. Terminating a statement's
/// process on the server takes just over a second. The wait must stay well below ten seconds: our
/// files for systemd and Docker Compose have the host killed ten seconds after
/// `host.shutdown_timeout`.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Opens the databases of one host's handlers, on PostgreSQL 14 or later.
///
/// `store_url` reads the URL of the host's own store, if that is in PostgreSQL. Roles that could
/// reach the store are refused. Any database on the store's server is refused too, unless the
/// handler's grant allows that.
#[must_use]
pub fn databases(store_url: Option<ReadUrl>) -> Arc<dyn Databases> {
    let shared = Shared {
        roles: Roles::new(store_url),
        in_use: TaskTracker::new(),
        runaway_statements: Default::default(),
    };
    Arc::new(PostgresDatabases(Arc::new(shared)))
}

struct PostgresDatabases(Arc<Shared>);

impl Databases for PostgresDatabases {
    fn open(&self, grant: DatabaseGrant) -> Arc<dyn Database> {
        let pool = Pool::new(grant, self.0.clone());
        Arc::new(PostgresDatabase(Arc::new(pool)))
    }

    fn store_servers(&self) -> Option<Arc<dyn StoreServers>> {
        let read_url = self.0.roles.store_url.clone()?;
        Some(Arc::new(StoreUrl(read_url)))
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            self.0.in_use.close();
            if timeout(CLOSE_TIMEOUT, self.0.in_use.wait()).await.is_err() {
                let connections = self.0.in_use.len();
                tracing::warn!(connections, "statements of handlers may still be running");
            }
        })
    }
}

//! The databases of handlers. The SQL is hostile, and so is everything that it can make the server
//! send. ADR 52 has the reasons for this design.
//!
//! From the bottom up: `address` opens sockets, `login` adds TLS and the password, and `wire` speaks
//! the protocol. `connection` is one session, which `pool` lends to a `transaction`. `database`
//! begins these, with `marks`. `roles` and `statement` decide what is refused.

mod address;
mod backend;
mod cache;
mod connection;
mod database;
mod login;
mod marks;
mod pool;
mod reply;
mod roles;
mod statement;
mod transaction;
mod wire;

use std::sync::Arc;

use pumphouse_contract::ports::{Database, DatabaseGrant, Databases, ReadUrl};

use self::database::PostgresDatabase;
use self::pool::Pool;
use self::roles::Roles;

/// Opens the databases of one host's handlers, on PostgreSQL 14 or later.
///
/// `store_url` reads the URL of the host's own store, if that is in PostgreSQL. Roles that could
/// reach the store are refused.
#[must_use]
pub fn databases(store_url: Option<ReadUrl>) -> Arc<dyn Databases> {
    Arc::new(PostgresDatabases(Arc::new(Roles::new(store_url))))
}

struct PostgresDatabases(Arc<Roles>);

impl Databases for PostgresDatabases {
    fn open(&self, grant: DatabaseGrant) -> Arc<dyn Database> {
        Arc::new(PostgresDatabase(Arc::new(Pool::new(grant, self.0.clone()))))
    }
}

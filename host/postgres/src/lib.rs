//! The store that several hosts share, in PostgreSQL.
//!
//! ```no_run
//! # async fn example() -> Result<(), pumphouse_postgres::OpenError> {
//! let read_url = || std::env::var("DATABASE_URL").map_err(|error| error.to_string());
//! let store = pumphouse_postgres::open(read_url).await?;
//! // Pass the store to `Host::builder(config).store(store)`.
//! # Ok(())
//! # }
//! ```
//!
//! Two rules keep one host from harming the others. Each request is a single statement, so a frozen
//! host holds no locks. Each expiry uses the database's clock, so the hosts' clocks don't matter.
//!
//! `state.rs` has the leases and marks, `cluster.rs` the hosts, pauses and holds, and `dead_letters`
//! the index of dead letters. The tables are in `migrations/`. The tests are in `tests/store` of the
//! workspace, and also run on SQLite.

mod batch;
mod cluster;
mod connect;
mod database;
mod dead_letters;
mod purge;
mod schema;
mod state;
mod url;

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::Store;

use crate::cluster::PostgresCluster;
use crate::connect::Connector;
use crate::database::Database;
use crate::dead_letters::PostgresIndex;
use crate::state::PostgresState;

/// One each for leases, commits and heartbeats, and one for everything else.
const MAX_CONNECTIONS: usize = 4;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a store can't be opened. Waiting doesn't help.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The URL can't be read or is invalid. The text never contains a part of it.
    #[error("{0}")]
    Url(String),
    /// A newer version of Pumphouse has migrated the database.
    #[error(
        "the database has schema version {found}, but the newest supported is {supported}; upgrade pumphouse"
    )]
    NewerSchema {
        /// The database's schema version.
        found: i32,
        /// The newest schema version that this program supports.
        supported: i32,
    },
}

/// Connects to a database, and creates or updates the schema `pumphouse` in it. If the database is
/// away or refuses the connection, the store's requests fail until that changes.
///
/// `read_url` returns a URL such as `postgres://USER:PASSWORD@HOST/DATABASE`. It may block. It is
/// called for each new connection, so the password can change while the host runs.
///
/// # Errors
/// The URL is invalid, or the schema is newer than this program.
pub async fn open(
    read_url: impl Fn() -> Result<String, String> + Send + Sync + 'static,
) -> Result<Store, OpenError> {
    let connector = Connector::new(Arc::new(read_url)).await?;
    let database = Arc::new(Database::new(connector.clone(), MAX_CONNECTIONS, REQUEST_TIMEOUT));

    // The first connection migrates the schema.
    let _ = database.query("SELECT", &[]).await;
    connector.check_schema()?;

    tokio::spawn(purge::run(Arc::downgrade(&database)));
    let cluster = Arc::new(PostgresCluster::new(database.clone()));
    Ok(Store {
        state: Arc::new(PostgresState::new(database)),
        dead_letters: Arc::new(PostgresIndex::new(connector)),
        pauses: cluster.clone(),
        cluster: Some(cluster),
    })
}

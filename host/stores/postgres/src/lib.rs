//! The store that several hosts share, in PostgreSQL. Two other crates use PostgreSQL:
//! `pumphouse-sql` for the databases of handlers, and `pumphouse-pgmq` for queues. From this crate,
//! they use only [`url`], [`login`] and [`advice`].
//!
//! ```no_run
//! # async fn example() -> Result<(), pumphouse_postgres::OpenError> {
//! let read_url = || std::env::var("DATABASE_URL").map_err(pumphouse_contract::TextError::new);
//! let store = pumphouse_postgres::open(read_url).await?;
//! // Pass the store to `Host::builder(config).store(store)`.
//! # Ok(())
//! # }
//! ```
//!
//! Two rules keep one host from harming the others. Each request is a single statement, so a frozen
//! host holds no row locks. Each expiry uses the database's clock, so the hosts' clocks don't matter.
//!
//! Each `ON CONFLICT` names its columns, so that the statement fails if their unique index is
//! missing. That protects a restore from a backup, which creates the indexes last. Without the
//! failure, a host could insert a duplicate row meanwhile, and the restore couldn't create the
//! index.
//!
//! From the bottom up: `url`, `login`, `schema`, `migrations` and `connect` open connections.
//! `database` runs a statement on a pool of them, and `batch` lets many messages share one
//! statement. Above that, each part of the store has a module. For example, `keys` has the locks
//! and the marks, and `cluster` has the hosts and pauses. The tables are in `schema.sql`. The tests
//! are in `tests/store` of the workspace, and also run on SQLite. The traits, and the words that
//! they use, are in `pumphouse-store` and `pumphouse-contract`.

pub mod advice;
mod backlogs;
mod batch;
mod binding_states;
mod bookmarks;
mod cluster;
mod connect;
mod database;
mod dead_letters;
mod first_ids;
mod jobs;
mod key_hash;
mod keys;
pub mod login;
mod logs;
mod migrations;
mod parameter;
mod purge;
mod queues;
mod rehearsal;
mod schema;
mod scopes;
mod secrets;
mod sign_in_codes;
mod signups;
mod tenants;
mod timeline;
mod tokens;
pub mod url;
mod usage;
mod versions;

use std::sync::Arc;

use pumphouse_contract::TextError;
use pumphouse_store::Store;

use crate::backlogs::PostgresBacklogs;
use crate::binding_states::PostgresBindingStates;
use crate::bookmarks::PostgresBookmarks;
use crate::cluster::PostgresCluster;
use crate::connect::Connector;
pub use crate::connect::OpenError;
use crate::database::{Database, REQUEST_TIMEOUT};
use crate::dead_letters::PostgresIndex;
use crate::jobs::PostgresJobs;
use crate::keys::PostgresKeyStore;
use crate::logs::PostgresLogs;
use crate::queues::PostgresQueues;
pub use crate::rehearsal::{RehearsalError, is_login_denied, rehearse};
use crate::scopes::PostgresScopes;
use crate::secrets::PostgresSecrets;
use crate::sign_in_codes::PostgresSignInCodes;
use crate::signups::PostgresSignups;
use crate::tenants::PostgresTenants;
use crate::timeline::PostgresTimeline;
use crate::tokens::PostgresTokens;
pub use crate::url::check_url;
use crate::usage::PostgresUsage;
use crate::versions::PostgresVersions;

// Each kind of work has its own pool, so that it can't keep the others waiting. These are the
// pools' sizes. Each pool can also open two extra connections, which run only prepared statements.
/// For deleting expired rows. Locks and marks use the same pool, but only its two extra
/// connections.
const KEY_CONNECTIONS: usize = 1;
/// For counting the calls of messages that may have crashed a host.
const SUSPECT_CONNECTIONS: usize = 1;
/// For each handler's progress with a message. It is 0, because all these statements are prepared,
/// and so run on the extra connections.
const BINDING_STATE_CONNECTIONS: usize = 0;
/// For heartbeats, pauses and the status.
const CLUSTER_CONNECTIONS: usize = 3;
const JOB_CONNECTIONS: usize = 2;
const TOKEN_CONNECTIONS: usize = 1;
const SIGN_IN_CONNECTIONS: usize = 1;
/// For secrets, and for the tenants' records.
const TENANT_CONNECTIONS: usize = 1;
/// For writing log lines. A second pool of this size reads them.
const LOG_CONNECTIONS: usize = 1;
/// For writing the usage and the figures of the last hour. A second pool of this size reads them.
const FIGURE_CONNECTIONS: usize = 1;

/// Connects to a database, and creates or converts the schema `pumphouse` in it. If the database is
/// away or refuses the connection, the store's requests fail until that changes.
///
/// `read_url` returns a URL such as `postgres://USER:PASSWORD@HOST/DATABASE`. It may block. It is
/// called for each new connection, so the password can change while the host runs.
///
/// # Errors
/// The URL is invalid, or this program can't use or convert the schema.
pub async fn open(
    read_url: impl Fn() -> Result<String, TextError> + Send + Sync + 'static,
) -> Result<Store, OpenError> {
    let connector = Connector::new(Arc::new(read_url)).await?;
    let pool = |connections| Database::new(connector.clone(), connections, REQUEST_TIMEOUT);
    let database = Arc::new(pool(KEY_CONNECTIONS));

    // The first connection creates the schema, converts it, or reads its version.
    let _ = database.query("SELECT", &[]).await;
    connector.wait_for_schema().await?;

    tokio::spawn(purge::run(Arc::downgrade(&database)));
    // A failed heartbeat also counts as a failure of the locks and marks. So the subscriptions that
    // deduplicate learn of an outage early, and stop before they receive more messages.
    let for_cluster = pool(CLUSTER_CONNECTIONS).reporting_to(&database);
    let jobs = PostgresJobs { database: pool(JOB_CONNECTIONS) };
    let codes = PostgresSignInCodes(pool(SIGN_IN_CONNECTIONS));
    let cluster = Arc::new(PostgresCluster::new(Arc::new(for_cluster), jobs, codes));
    let for_bindings = pool(BINDING_STATE_CONNECTIONS).reporting_to(&database);
    let binding_states = Arc::new(PostgresBindingStates::new(Arc::new(for_bindings)));
    let keys = PostgresKeyStore::new(database, pool(SUSPECT_CONNECTIONS), binding_states.clone());
    let for_tenants = Arc::new(pool(TENANT_CONNECTIONS));
    let [writer, reader] = [FIGURE_CONNECTIONS; 2].map(|size| Arc::new(pool(size)));

    Ok(Store {
        keys: Arc::new(keys),
        binding_states,
        tokens: Arc::new(PostgresTokens(pool(TOKEN_CONNECTIONS))),
        tenants: Arc::new(PostgresTenants { database: for_tenants.clone() }),
        bookmarks: Arc::new(PostgresBookmarks(for_tenants.clone())),
        scopes: Arc::new(PostgresScopes(for_tenants.clone())),
        secrets: Arc::new(PostgresSecrets { database: for_tenants }),
        logs: Arc::new(PostgresLogs {
            writer: pool(LOG_CONNECTIONS),
            reader: pool(LOG_CONNECTIONS),
        }),
        timeline: Arc::new(PostgresTimeline { writer: writer.clone(), reader: reader.clone() }),
        usage: Arc::new(PostgresUsage { writer, reader }),
        versions: Arc::new(PostgresVersions::new(&connector)),
        signups: Arc::new(PostgresSignups::new(&connector)),
        backlogs: Arc::new(PostgresBacklogs::new(&connector)),
        queues: Arc::new(PostgresQueues::new(&connector)),
        dead_letters: Arc::new(PostgresIndex::new(connector)),
        pauses: cluster.clone(),
        cluster: Some(cluster),
    })
}

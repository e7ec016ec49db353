//! Opens connections for the pool.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use deadpool::managed::{Manager, Metrics, RecycleError, RecycleResult};
use pumphouse_contract::ports::ReadUrl;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_postgres::config::TargetSessionAttrs;
use tokio_postgres::{Client, Config};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::task::AbortOnDropHandle;

use crate::advice::describe;
use crate::url::{MAX_CONNECTION_AGE, Server, read_settings};
use crate::{OpenError, schema};

/// Each server of a URL is tried this much later than the one before it.
const NEXT_SERVER_DELAY: Duration = Duration::from_millis(250);

/// A lock or a mark must survive a crash of the server. Every value but `off` waits for the disk.
const WAIT_FOR_DISK: &str = "
    SELECT set_config('synchronous_commit', replace(setting, 'off', 'on'), false)
    FROM current_setting('synchronous_commit') AS setting";

/// Knows where the database is. All pools of a store share it.
#[derive(Clone)]
pub(crate) struct Connector {
    read_url: ReadUrl,
    /// The server and the database, for errors.
    pub(crate) location: Arc<str>,
    /// The last schema version that a connection or a heartbeat found.
    schema_version: Arc<AtomicI32>,
}

pub(crate) struct Connection {
    pub(crate) client: Client,
    /// Closes the socket on drop, even if the server is silent.
    _io: AbortOnDropHandle<Result<(), tokio_postgres::Error>>,
}

impl Connector {
    /// Checks the URL, without connecting.
    pub(crate) async fn new(read_url: ReadUrl) -> Result<Self, OpenError> {
        let (url, _) = read_settings(read_url.clone()).await.map_err(OpenError::Url)?;
        Ok(Self { read_url, location: url.location().into(), schema_version: Arc::default() })
    }

    pub(crate) fn set_schema_version(&self, version: i32) {
        self.schema_version.store(version, Ordering::Relaxed);
    }

    /// Fails if a newer host has migrated the database.
    pub(crate) fn check_schema(&self) -> Result<(), OpenError> {
        match self.schema_version.load(Ordering::Relaxed) {
            ..=schema::VERSION => Ok(()),
            found => Err(OpenError::NewerSchema { found, supported: schema::VERSION }),
        }
    }

    async fn connect(&self, timeout: Duration) -> Result<Connection, String> {
        let (url, tls) = read_settings(self.read_url.clone()).await?;
        let mut connection = match <[Server; 1]>::try_from(url.servers()) {
            Ok([server]) => log_in(server.config, tls, timeout).await?,
            Err(servers) => find_primary(servers, &tls, timeout).await?,
        };
        let client = &mut connection.client;

        // The server gives up first, so that abandoned statements don't pile up behind a lock.
        let limit = (timeout * 4 / 5).as_millis();
        let settings = format!(
            "SET statement_timeout = {limit};
             SET idle_in_transaction_session_timeout = {limit};
             SET default_transaction_isolation = 'read committed';
             SET jit = off;
             {WAIT_FOR_DISK}"
        );
        client.batch_execute(&settings).await.map_err(|error| describe(&error))?;

        self.set_schema_version(schema::migrate(client).await.map_err(|it| describe(&it))?);
        self.check_schema().map_err(|error| error.to_string())?;
        Ok(connection)
    }
}

/// Creates the connections of one pool.
pub(crate) struct PoolManager {
    pub(crate) connector: Connector,
    /// The time limit of a request.
    pub(crate) timeout: Duration,
}

impl Manager for PoolManager {
    type Type = Connection;
    type Error = String;

    async fn create(&self) -> Result<Connection, String> {
        self.connector.connect(self.timeout).await
    }

    async fn recycle(&self, connection: &mut Connection, used: &Metrics) -> RecycleResult<String> {
        let is_usable = !connection.client.is_closed()
            && used.age() < MAX_CONNECTION_AGE
            && self.connector.check_schema().is_ok();
        if is_usable { Ok(()) } else { Err(RecycleError::message("replaced")) }
    }
}

/// Connects to the first server that allows writes. The attempts overlap, because a frozen server
/// would use up the whole time limit.
async fn find_primary(
    servers: Vec<Server>,
    tls: &MakeRustlsConnect,
    timeout: Duration,
) -> Result<Connection, String> {
    // Time out before the request does, so that the error lists each server's failure.
    let deadline = Instant::now() + timeout * 4 / 5;
    let mut attempts = JoinSet::new();
    for (index, Server { name, mut config }) in (0..).zip(servers) {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        let attempt = log_in(config, tls.clone(), timeout);
        attempts.spawn(async move {
            sleep(NEXT_SERVER_DELAY * index).await;
            let result = timeout_at(deadline, attempt).await;
            let result = result.unwrap_or_else(|_| Err("no answer".to_owned()));
            result.map_err(|error| format!("{name}: {error}"))
        });
    }

    let mut errors = Vec::new();
    while let Some(result) = attempts.join_next().await {
        match result.map_err(|error| error.to_string())? {
            Ok(connection) => return Ok(connection),
            Err(error) => errors.push(error),
        }
    }
    errors.sort_unstable();
    Err(errors.join("; "))
}

async fn log_in(
    mut config: Config,
    tls: MakeRustlsConnect,
    timeout: Duration,
) -> Result<Connection, String> {
    if config.get_application_name().is_none() {
        config.application_name("pumphouse");
    }
    // Leaves time for the next address, if the server's name has several.
    if config.get_connect_timeout().is_none() {
        config.connect_timeout(timeout / 2);
    }

    let (client, io) = config.connect(tls).await.map_err(|error| describe(&error))?;
    Ok(Connection { client, _io: AbortOnDropHandle::new(tokio::spawn(io)) })
}

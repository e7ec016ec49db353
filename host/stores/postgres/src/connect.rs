//! Opens connections for the pool.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use deadpool::managed::{Manager, Metrics, RecycleError, RecycleResult};
use pumphouse_contract::TextError;
use pumphouse_contract::ports::ReadUrl;
use tokio_postgres::{Row, Statement};

use crate::advice::describe;
use crate::login::{Session, log_in};
use crate::parameter::Parameter;
use crate::schema;
use crate::url::{MAX_CONNECTION_AGE, read_settings};

/// Makes each commit wait for the disk, because locks and the records of handled messages must
/// survive a crash of the server. Every value of `synchronous_commit` but `off` does that, so only
/// `off` is changed.
const WAIT_FOR_DISK: &str = "
    SELECT set_config('synchronous_commit', replace(setting, 'off', 'on'), false)
    FROM current_setting('synchronous_commit') AS setting";

/// The settings of the connections that plan each statement only once. A plan may be made for an
/// empty table, and still be in use when the table has millions of rows. So these settings make the
/// planner use an index, even if scanning the table looks faster at that time. Other connections
/// don't get these settings, which would slow down their statements.
const KEEP_PLANS: &str = "
    SET plan_cache_mode = force_generic_plan;
    SET enable_seqscan = off;
    SET enable_bitmapscan = off";

/// Why a store can't be opened. Waiting doesn't help.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The URL can't be read or is invalid. The text never contains a part of it.
    #[error("{0}")]
    Url(TextError),
    /// The database has this schema version, which is too low.
    #[error(
        "an older pumphouse created the database (schema version {0}), and this one can't convert \
         it; use another database"
    )]
    OlderSchema(i32),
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

pub(crate) fn check_version(found: i32) -> Result<(), OpenError> {
    match found {
        schema::VERSION => Ok(()),
        ..schema::VERSION => Err(OpenError::OlderSchema(found)),
        _ => Err(OpenError::NewerSchema { found, supported: schema::VERSION }),
    }
}

/// Knows where the database is. All pools of a store share it.
#[derive(Clone)]
pub(crate) struct Connector {
    read_url: ReadUrl,
    /// The server and the database, for errors.
    pub(crate) location: Arc<str>,
    /// The last schema version that a connection or a heartbeat found. Until then, this program's
    /// version.
    schema_version: Arc<AtomicI32>,
}

pub(crate) struct StoreConnection {
    pub(crate) session: Session,
    statements: HashMap<&'static str, Statement>,
}

impl StoreConnection {
    /// Runs a statement, and prepares it first if this connection hasn't yet.
    pub(crate) async fn query_prepared(
        &mut self,
        sql: &'static str,
        parameters: &[Parameter<'_>],
    ) -> Result<Vec<Row>, tokio_postgres::Error> {
        let client = &self.session.client;
        let (values, types): (Vec<_>, Vec<_>) = parameters.iter().map(|it| it.with_type()).unzip();

        let statement = match self.statements.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(client.prepare_typed(sql, &types).await?),
        };
        client.query(&*statement, &values).await
    }
}

impl Connector {
    /// Checks the URL, without connecting.
    pub(crate) async fn new(read_url: ReadUrl) -> Result<Self, OpenError> {
        let (url, _) = read_settings(read_url.clone()).await.map_err(OpenError::Url)?;
        let schema_version = Arc::new(schema::VERSION.into());
        Ok(Self { read_url, location: url.location().into(), schema_version })
    }

    pub(crate) fn set_schema_version(&self, version: i32) {
        self.schema_version.store(version, Ordering::Relaxed);
    }

    /// Fails if the database belongs to another version of Pumphouse.
    pub(crate) fn check_schema(&self) -> Result<(), OpenError> {
        check_version(self.schema_version.load(Ordering::Relaxed))
    }

    async fn connect(&self, timeout: Duration) -> Result<StoreConnection, TextError> {
        let mut session = log_in(self.read_url.clone(), timeout).await.map_err(|it| it.text)?;
        let client = &mut session.client;

        // The server's timeouts are shorter than ours. Otherwise statements that this host has
        // given up on would pile up on the server, waiting for a lock.
        let limit = (timeout * 4 / 5).as_millis();
        let settings = format!(
            "SET statement_timeout = {limit};
             SET idle_in_transaction_session_timeout = {limit};
             SET default_transaction_isolation = 'read committed';
             SET jit = off;
             {WAIT_FOR_DISK}"
        );
        client.batch_execute(&settings).await.map_err(|error| describe(&error))?;

        self.set_schema_version(schema::create_if_new(client).await.map_err(|it| describe(&it))?);
        self.check_schema().map_err(TextError::new)?;
        Ok(StoreConnection { session, statements: HashMap::new() })
    }
}

/// Creates the connections of one pool.
pub(crate) struct PoolManager {
    pub(crate) connector: Connector,
    /// The time limit of a request.
    pub(crate) timeout: Duration,
    /// Whether the connections are for [`StoreConnection::query_prepared`].
    pub(crate) keeps_plans: bool,
}

impl Manager for PoolManager {
    type Type = StoreConnection;
    type Error = TextError;

    async fn create(&self) -> Result<StoreConnection, TextError> {
        let connection = self.connector.connect(self.timeout).await?;
        if self.keeps_plans {
            let client = &connection.session.client;
            client.batch_execute(KEEP_PLANS).await.map_err(|error| describe(&error))?;
        }
        Ok(connection)
    }

    async fn recycle(
        &self,
        connection: &mut StoreConnection,
        used: &Metrics,
    ) -> RecycleResult<TextError> {
        let is_usable = !connection.session.client.is_closed()
            && used.age() < MAX_CONNECTION_AGE
            && self.connector.check_schema().is_ok();
        if is_usable { Ok(()) } else { Err(RecycleError::message("replaced")) }
    }
}

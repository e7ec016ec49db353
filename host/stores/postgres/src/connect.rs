//! Opens connections for the pool.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use deadpool::managed::{Manager, Metrics, RecycleError, RecycleResult};
use pumphouse_contract::ports::ReadUrl;
use pumphouse_contract::{TextError, text_error};
use tokio::sync::Mutex;
use tokio::time::timeout;
use tokio_postgres::{Row, Statement};

use crate::advice::describe;
use crate::login::{Session, log_in};
use crate::parameter::Parameter;
use crate::schema::{FIRST_VERSION, VERSION};
use crate::url::{MAX_CONNECTION_AGE, read_settings};
use crate::{migrations, schema};

const MAX_CONVERSION_TIME: Duration = Duration::from_mins(10);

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
        "a pumphouse from before the first release created the database (schema version {0}), and \
         this one can't convert it; run the program that created it, or use another database"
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

/// Fails unless this program can use or convert the version.
pub(crate) fn check_version(found: i32) -> Result<(), OpenError> {
    match found {
        FIRST_VERSION..=VERSION => Ok(()),
        ..FIRST_VERSION => Err(OpenError::OlderSchema(found)),
        _ => Err(OpenError::NewerSchema { found, supported: VERSION }),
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
    /// Locked while this host converts the database.
    converting: Arc<Mutex<()>>,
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
        let schema_version = Arc::new(VERSION.into());
        Ok(Self {
            read_url,
            location: url.location().into(),
            schema_version,
            converting: Arc::default(),
        })
    }

    pub(crate) fn set_schema_version(&self, version: i32) {
        self.schema_version.store(version, Ordering::Relaxed);
    }

    /// Waits for a running conversion. Fails if this program can't use or convert the database.
    pub(crate) async fn wait_for_schema(&self) -> Result<(), OpenError> {
        let _converting = self.converting.lock().await;
        check_version(self.schema_version.load(Ordering::Relaxed))
    }

    /// Converts the database on a separate task and connection. So the conversion continues when
    /// the request that has found the old version reaches its time limit.
    async fn convert(&self, login_timeout: Duration) -> Result<(), TextError> {
        let converting = self.converting.clone().try_lock_owned();
        let converting = converting.map_err(|_| "the database is being converted")?;
        let read_url = self.read_url.clone();

        let conversion = async move {
            let _converting = converting;
            let mut session = log_in(read_url, login_timeout).await.map_err(|it| it.text)?;
            let result = migrations::convert(&mut session.client).await;
            result.map_err(|error| text_error!("can't convert the database: {}", describe(&error)))
        };
        let task = tokio::spawn(timeout(MAX_CONVERSION_TIME, conversion));
        task.await.map_err(TextError::new)?.map_err(TextError::new)?
    }

    async fn connect(&self, timeout: Duration) -> Result<StoreConnection, TextError> {
        loop {
            let (session, found) = self.start_session(timeout).await?;
            self.set_schema_version(found);
            check_version(found).map_err(TextError::new)?;
            if found == VERSION {
                return Ok(StoreConnection { session, statements: HashMap::new() });
            }
            // The conversion ends this session too, so log in again afterwards.
            self.convert(timeout).await?;
        }
    }

    /// Also returns the database's schema version.
    async fn start_session(&self, timeout: Duration) -> Result<(Session, i32), TextError> {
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

        let found = schema::create_if_new(client).await.map_err(|it| describe(&it))?;
        Ok((session, found))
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
            && self.connector.schema_version.load(Ordering::Relaxed) == VERSION;
        if is_usable { Ok(()) } else { Err(RecycleError::message("replaced")) }
    }
}

//! Connections for the statements that run for each message. Planning them takes longer than
//! running a small batch, so each connection plans them only once.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use deadpool::managed::{Manager, Metrics, RecycleResult};
use tokio_postgres::{Error, Row, Statement};

use crate::advice::describe;
use crate::connect::{Connection, PoolManager};
use crate::database::Parameter;

/// A plan may be made for an empty table, and still be in use when it has millions of rows. So it
/// must use an index, even if that looks slower. These settings would harm other statements.
const SETTINGS: &str = "
    SET plan_cache_mode = force_generic_plan;
    SET enable_seqscan = off;
    SET enable_bitmapscan = off";

pub(crate) struct PreparedConnection {
    connection: Connection,
    statements: HashMap<&'static str, Statement>,
}

impl PreparedConnection {
    /// Prepares the statement at its first use.
    pub(crate) async fn query(
        &mut self,
        sql: &'static str,
        parameters: &[Parameter<'_>],
    ) -> Result<Vec<Row>, Error> {
        let client = &self.connection.client;
        let (values, types): (Vec<_>, Vec<_>) = parameters.iter().cloned().unzip();

        let statement = match self.statements.entry(sql) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(client.prepare_typed(sql, &types).await?),
        };
        client.query(&*statement, &values).await
    }
}

/// Creates and replaces connections as the manager inside does.
pub(crate) struct PreparedManager(pub(crate) PoolManager);

impl Manager for PreparedManager {
    type Type = PreparedConnection;
    type Error = String;

    async fn create(&self) -> Result<PreparedConnection, String> {
        let connection = self.0.create().await?;
        connection.client.batch_execute(SETTINGS).await.map_err(|error| describe(&error))?;
        Ok(PreparedConnection { connection, statements: HashMap::new() })
    }

    async fn recycle(&self, old: &mut PreparedConnection, used: &Metrics) -> RecycleResult<String> {
        self.0.recycle(&mut old.connection, used).await
    }
}

//! The settings and secrets that tenants have set.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::values::{StoredValues, Values};
use tokio_postgres::Row;

use crate::database::{Database, Result};
use crate::parameter::Parameter;

const SELECT_REVISIONS: &str = "SELECT handler, revision FROM pumphouse.handler_values";

const SELECT_DOCUMENTS: &str =
    "SELECT handler, revision, document FROM pumphouse.handler_values WHERE handler = ANY ($1)";

/// Without an expected revision, the condition is null, and an existing row stays.
const WRITE: &str = "
    INSERT INTO pumphouse.handler_values VALUES ($1, $2, $3)
    ON CONFLICT (handler) DO UPDATE SET revision = $2, document = $3
    WHERE handler_values.revision = $4
    RETURNING 1";

pub(crate) struct PostgresValues {
    pub(crate) database: Database,
}

impl PostgresValues {
    fn read_revision(&self, row: &Row) -> Result<(String, i64)> {
        Ok((self.database.get(row, "handler")?, self.database.get(row, "revision")?))
    }

    fn read_values(&self, row: &Row) -> Result<StoredValues> {
        let (handler, revision) = self.read_revision(row)?;
        Ok(StoredValues { handler, revision, document: self.database.get(row, "document")? })
    }
}

impl Values for PostgresValues {
    fn revisions(&self) -> StoreResult<'_, BTreeMap<String, i64>> {
        Box::pin(async {
            let rows = self.database.query(SELECT_REVISIONS, &[]).await?;
            rows.iter().map(|row| self.read_revision(row)).collect()
        })
    }

    fn read(&self, handlers: Vec<String>) -> StoreResult<'_, Vec<StoredValues>> {
        Box::pin(async move {
            let rows = self.database.query(SELECT_DOCUMENTS, &[&handlers]).await?;
            rows.iter().map(|row| self.read_values(row)).collect()
        })
    }

    fn write(
        &self,
        handler: String,
        revision: Option<i64>,
        document: String,
    ) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let new_revision: i64 = rand::random();
            let parameters: [Parameter<'_>; _] = [&handler, &new_revision, &document, &revision];
            Ok(!self.database.query(WRITE, &parameters).await?.is_empty())
        })
    }
}

//! The secrets that tenants have set.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::secrets::{Secrets, StoredSecrets};

use crate::database::{Database, Result, Row};
use crate::parameter::Parameter;

const SELECT_REVISIONS: &str =
    "SELECT handler, revision FROM pumphouse.secrets WHERE NOT is_on_plan";

const SELECT_REVISIONS_OF: &str = "
    SELECT handler, revision FROM pumphouse.secrets
    WHERE handler >= $1 || '/' AND handler < $1 || '0'";

const SELECT_DOCUMENTS: &str =
    "SELECT handler, revision, document FROM pumphouse.secrets WHERE handler = ANY ($1)";

/// Adds a handler's document, or replaces it if it has the expected revision `$4`. If `$4` is null,
/// the comparison is never true, so an existing row stays.
const WRITE: &str = "
    INSERT INTO pumphouse.secrets VALUES ($1, $2, $3)
    ON CONFLICT (handler) DO UPDATE SET revision = $2, document = $3
    WHERE secrets.revision = $4
    RETURNING 1";

pub(crate) struct PostgresSecrets {
    pub(crate) database: Arc<Database>,
}

impl Secrets for PostgresSecrets {
    fn revisions(&self) -> StoreResult<'_, BTreeMap<String, i64>> {
        Box::pin(async {
            let rows = self.database.query(SELECT_REVISIONS, &[]).await?;
            rows.iter().map(read_revision).collect()
        })
    }

    fn revisions_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, i64>> {
        Box::pin(async move {
            let rows = self.database.query(SELECT_REVISIONS_OF, &[&tenant]).await?;
            rows.iter().map(read_revision).collect()
        })
    }

    fn read(&self, handlers: Vec<String>) -> StoreResult<'_, Vec<StoredSecrets>> {
        Box::pin(async move {
            let rows = self.database.query(SELECT_DOCUMENTS, &[&handlers]).await?;
            rows.iter().map(read_secrets).collect()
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

fn read_revision(row: &Row<'_>) -> Result<(String, i64)> {
    Ok((row.get("handler")?, row.get("revision")?))
}

fn read_secrets(row: &Row<'_>) -> Result<StoredSecrets> {
    let (handler, revision) = read_revision(row)?;
    Ok(StoredSecrets { handler, revision, document: row.get("document")? })
}

//! Each handler's history, as JSON, and its components, in chunks.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::versions::{
    ComponentSizes, DesiredState, Digest, History, Snapshot, Versions,
};

use crate::connect::Connector;
use crate::database::{Database, REQUEST_TIMEOUT, Result, Row};
use crate::parameter::Parameter;

/// A transfer takes a connection for one chunk at a time, so a large one doesn't block the others.
const TRANSFER_CONNECTIONS: usize = 2;
/// Removing a large component takes longer than other statements.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(20);

const LIST: &str = "
    SELECT (date_part('epoch', now()) * 1000)::bigint AS now,
        coalesce(json_object_agg(handler, desired::json)::text, '{}') AS value
    FROM pumphouse.histories WHERE NOT is_on_plan";

const LIST_OF_TENANT: &str = "
    SELECT (date_part('epoch', now()) * 1000)::bigint AS now,
        coalesce(json_object_agg(handler, desired::json)::text, '{}') AS value
    FROM pumphouse.histories WHERE handler >= $1 || '/' AND handler < $1 || '0'";

const SELECT_HISTORY: &str = "
    SELECT (date_part('epoch', now()) * 1000)::bigint AS now,
        (SELECT history FROM pumphouse.histories WHERE handler = $1) AS value";

/// Replaces the history of handler `$1` if it has the revision `$2`, where 0 means that there is
/// none yet. If that succeeds, also deletes the handler's components whose digests aren't in `$6`.
const REPLACE: &str = "
    WITH inserted AS (
        INSERT INTO pumphouse.histories SELECT $1, $3, $4, $5 WHERE $2 = 0
        ON CONFLICT (handler) DO NOTHING RETURNING 1
    ), updated AS (
        UPDATE pumphouse.histories SET revision = $3, desired = $4, history = $5
        WHERE handler = $1 AND revision = $2 RETURNING 1
    ), result AS (
        SELECT EXISTS (TABLE inserted) OR EXISTS (TABLE updated) AS is_replaced
    ), removed AS (
        DELETE FROM pumphouse.component_chunks
        WHERE handler = $1 AND digest != ALL ($6) AND (TABLE result)
    )
    TABLE result";

/// Stores a chunk. An existing chunk is overwritten only if it differs, so uploading a component
/// again repairs it, and otherwise writes nothing.
const PUT_CHUNK: &str = "
    INSERT INTO pumphouse.component_chunks VALUES ($1, $2, $3, $4)
    ON CONFLICT (handler, digest, position) DO UPDATE
    SET bytes = excluded.bytes WHERE component_chunks.bytes != excluded.bytes";

const SELECT_CHUNK: &str = "
    SELECT bytes FROM pumphouse.component_chunks
    WHERE handler = $1 AND digest = $2 AND position = $3";

/// The stored size of each component of tenant `$1`. `octet_length` gets a chunk's size without
/// reading its bytes.
const SELECT_SIZES: &str = "
    SELECT handler, digest, sum(octet_length(bytes)) AS size FROM pumphouse.component_chunks
    WHERE handler >= $1 || '/' AND handler < $1 || '0' GROUP BY handler, digest";

pub(crate) struct PostgresVersions {
    /// For reading histories. It is a separate pool, so that reads don't wait behind the transfer
    /// of a component.
    reads: Database,
    transfers: Database,
}

impl PostgresVersions {
    pub(crate) fn new(connector: &Connector) -> Self {
        Self {
            reads: Database::new(connector.clone(), 1, REQUEST_TIMEOUT),
            transfers: Database::new(connector.clone(), TRANSFER_CONNECTIONS, TRANSFER_TIMEOUT),
        }
    }

    /// Parses the JSON in the column `value`. If that is null, returns the default.
    fn read_snapshot<T: Default>(
        &self,
        row: &Row<'_>,
        parse: impl FnOnce(&str) -> serde_json::Result<T>,
    ) -> Result<Snapshot<T>> {
        let now = row.time("now")?;
        let json: Option<String> = row.get("value")?;

        let value = json.as_deref().map(parse).transpose();
        let value =
            value.map_err(|error| self.reads.failure(format!("damaged history: {error}")))?;
        Ok(Snapshot { value: value.unwrap_or_default(), now })
    }
}

impl Versions for PostgresVersions {
    fn list(&self) -> StoreResult<'_, Snapshot<BTreeMap<String, DesiredState>>> {
        Box::pin(async {
            let row = self.reads.query_one(LIST, &[]).await?;
            self.read_snapshot(&row, |json| serde_json::from_str(json))
        })
    }

    fn list_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, DesiredState>> {
        Box::pin(async move {
            let row = self.reads.query_one(LIST_OF_TENANT, &[&tenant]).await?;
            Ok(self.read_snapshot(&row, |json| serde_json::from_str(json))?.value)
        })
    }

    fn history<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Snapshot<History>> {
        Box::pin(async move {
            let row = self.reads.query_one(SELECT_HISTORY, &[&handler]).await?;
            self.read_snapshot(&row, |json| serde_json::from_str(json))
        })
    }

    fn replace<'a>(
        &'a self,
        handler: &'a str,
        expected: u64,
        history: &'a History,
    ) -> StoreResult<'a, bool> {
        Box::pin(async move {
            let (expected, revision) =
                (expected.cast_signed(), history.desired.revision.cast_signed());
            let desired = serde_json::json!(history.desired).to_string();
            let whole = serde_json::json!(history).to_string();
            let digests: Vec<&str> = history.digests().into_iter().map(Digest::as_str).collect();
            let parameters: [Parameter<'_>; _] =
                [&handler, &expected, &revision, &desired, &whole, &digests];

            let row = self.transfers.query_one(REPLACE, &parameters).await?;
            row.get("is_replaced")
        })
    }

    fn put_chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
        bytes: Vec<u8>,
    ) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let (digest, index) = (digest.as_str(), i64::from(index));
            self.transfers.query(PUT_CHUNK, &[&handler, &digest, &index, &bytes]).await.map(drop)
        })
    }

    fn chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
    ) -> StoreResult<'a, Option<Vec<u8>>> {
        Box::pin(async move {
            let (digest, index) = (digest.as_str(), i64::from(index));

            let row = self.transfers.query(SELECT_CHUNK, &[&handler, &digest, &index]).await?.pop();
            row.map(|row| row.get("bytes")).transpose()
        })
    }

    fn sizes<'a>(&'a self, tenant: &'a str) -> StoreResult<'a, ComponentSizes> {
        Box::pin(async move {
            let (database, mut sizes) = (&self.transfers, ComponentSizes::new());
            for row in database.query(SELECT_SIZES, &[&tenant]).await? {
                let digest = Digest::try_from(row.get::<String>("digest")?);
                let digest = digest.map_err(|error| database.failure(error))?;
                let size = row.unsigned("size")?;
                sizes.entry(row.get("handler")?).or_default().insert(digest, size);
            }
            Ok(sizes)
        })
    }
}

//! Each handler's history, as JSON, and its components, in chunks.

use std::collections::BTreeMap;

use pumphouse_contract::store::StoreResult;
use pumphouse_store::versions::{
    ComponentSizes, DesiredState, Digest, History, Snapshot, Versions,
};
use rusqlite::types::Type;
use rusqlite::{Error, OptionalExtension, Result, Row, params};
use serde_json::{from_str, json};

use super::{TenantDatabase, names_of};
use crate::time::now;

const SELECT_DESIRED: &str =
    "SELECT handler, desired FROM histories INDEXED BY histories_without_plan WHERE NOT is_on_plan";

const SELECT_DESIRED_OF: &str =
    "SELECT handler, desired FROM histories WHERE handler >= ? AND handler < ?";

const REPLACE: &str = "
    INSERT OR REPLACE INTO histories VALUES (?1, ?2, ?3, ?4,
        EXISTS (SELECT 1 FROM signups WHERE name = substr(?1, 1, instr(?1, '/') - 1)))";

const SELECT_REVISION: &str = "SELECT coalesce(max(revision), 0) FROM histories WHERE handler = ?";

const REMOVE_COMPONENTS: &str = "
    DELETE FROM component_chunks
    WHERE handler = ? AND digest NOT IN (SELECT value FROM json_each(?))";

/// A trigger deletes its bytes.
const FREE_ONE_CHUNK: &str =
    "DELETE FROM removed_chunks WHERE id = (SELECT min(id) FROM removed_chunks)";

/// `INSERT OR REPLACE` wouldn't run the trigger that records the removal.
const REMOVE_CHUNK: &str =
    "DELETE FROM component_chunks WHERE handler = ? AND digest = ? AND position = ?";

const INSERT_CHUNK: &str = "INSERT INTO component_chunks VALUES (?, ?, ?, last_insert_rowid())";

const SELECT_CHUNK: &str = "
    SELECT bytes FROM component_chunks JOIN chunk_bytes USING (id)
    WHERE handler = ? AND digest = ? AND position = ?";

const SELECT_SIZES: &str = "
    SELECT handler, digest, sum((SELECT length(bytes) FROM chunk_bytes WHERE id = chunk.id))
    FROM component_chunks AS chunk WHERE handler >= ? AND handler < ? GROUP BY handler, digest";

impl TenantDatabase {
    /// Deletes the bytes of the chunks that no component uses any more. Each chunk is a separate
    /// request, so that other tenants' requests can run in between. After an error, the next change
    /// of a history deletes the rest.
    pub(super) async fn free_removed_chunks(&self) {
        while self.run(|sql| sql.execute(FREE_ONE_CHUNK, [])).await == Ok(1) {}
    }

    /// All handlers that have a history, including those of the tenants on plans.
    pub(crate) fn handlers_with_history(&self) -> StoreResult<'_, Vec<String>> {
        self.select_texts("SELECT handler FROM histories")
    }
}

impl Versions for TenantDatabase {
    fn list(&self) -> StoreResult<'_, Snapshot<BTreeMap<String, DesiredState>>> {
        self.run(|sql| {
            let mut select = sql.prepare_cached(SELECT_DESIRED)?;
            Ok(snapshot(select.query_map([], read_desired)?.collect::<Result<_>>()?))
        })
    }

    fn list_of(&self, tenant: String) -> StoreResult<'_, BTreeMap<String, DesiredState>> {
        self.run(move |sql| {
            let mut select = sql.prepare_cached(SELECT_DESIRED_OF)?;
            select.query_map(names_of(&tenant), read_desired)?.collect()
        })
    }

    fn history<'a>(&'a self, handler: &'a str) -> StoreResult<'a, Snapshot<History>> {
        let handler = handler.to_owned();
        self.run(move |sql| {
            let select = "SELECT history FROM histories WHERE handler = ?";
            let history = sql.query_row(select, [handler], read_history).optional()?;
            Ok(snapshot(history.unwrap_or_default()))
        })
    }

    fn replace<'a>(
        &'a self,
        handler: &'a str,
        expected: u64,
        history: &'a History,
    ) -> StoreResult<'a, bool> {
        let (handler, revision) = (handler.to_owned(), history.desired.revision.cast_signed());
        let [desired, history, digests] =
            [json!(history.desired), json!(history), json!(history.digests())]
                .map(|value| value.to_string());

        let replaced = self.run(move |sql| {
            let transaction = sql.transaction()?;
            let found: i64 =
                transaction.query_row(SELECT_REVISION, [&handler], |row| row.get(0))?;
            if found != expected.cast_signed() {
                return Ok(false);
            }

            let values = params![handler, revision, desired, history];
            transaction.execute(REPLACE, values)?;
            transaction.execute(REMOVE_COMPONENTS, [&handler, &digests])?;
            transaction.commit()?;
            Ok(true)
        });

        Box::pin(async move {
            let is_replaced = replaced.await?;
            self.free_removed_chunks().await;
            Ok(is_replaced)
        })
    }

    fn put_chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
        bytes: Vec<u8>,
    ) -> StoreResult<'a, ()> {
        let (handler, digest) = (handler.to_owned(), digest.to_string());
        self.run_if_room(move |sql| {
            let transaction = sql.transaction()?;
            transaction.execute(REMOVE_CHUNK, params![handler, digest, index])?;
            transaction.execute("INSERT INTO chunk_bytes (bytes) VALUES (?)", [bytes])?;
            transaction.execute(INSERT_CHUNK, params![handler, digest, index])?;
            transaction.commit()
        })
    }

    fn chunk<'a>(
        &'a self,
        handler: &'a str,
        digest: &'a Digest,
        index: u32,
    ) -> StoreResult<'a, Option<Vec<u8>>> {
        let (handler, digest) = (handler.to_owned(), digest.to_string());
        self.run(move |sql| {
            sql.query_row(SELECT_CHUNK, params![handler, digest, index], |row| row.get(0))
                .optional()
        })
    }

    fn sizes<'a>(&'a self, tenant: &'a str) -> StoreResult<'a, ComponentSizes> {
        let names = names_of(tenant);
        self.run(move |sql| {
            let mut sizes = ComponentSizes::new();
            for row in sql.prepare(SELECT_SIZES)?.query_map(names, |row| row.try_into())? {
                let (handler, digest, size): (String, String, i64) = row?;
                let digest = Digest::try_from(digest).map_err(damaged)?;
                sizes.entry(handler).or_default().insert(digest, size.unsigned_abs());
            }
            Ok(sizes)
        })
    }
}

fn snapshot<T>(value: T) -> Snapshot<T> {
    Snapshot { value, now: now() }
}

fn read_desired(row: &Row<'_>) -> Result<(String, DesiredState)> {
    Ok((row.get(0)?, from_str(row.get_ref(1)?.as_str()?).map_err(damaged)?))
}

fn read_history(row: &Row<'_>) -> Result<History> {
    from_str(row.get_ref(0)?.as_str()?).map_err(damaged)
}

fn damaged(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::FromSqlConversionFailure(0, Type::Text, error.into())
}

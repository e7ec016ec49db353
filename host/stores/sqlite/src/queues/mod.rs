//! The queues of a single host. Unlike the index of dead letters, this file has the only copy of
//! its messages.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use pumphouse_contract::Message;
use pumphouse_contract::store::StoreResult;
use pumphouse_disk::Schema;
use pumphouse_store::dead_letters::{room_in_share, stored_size};
use pumphouse_store::envelope;
use pumphouse_store::queues::{MAX_PAGE_BYTES, QueueDepth, QueueName, QueuedMessage, StoreQueues};
use rusqlite::{OptionalExtension, Result, Row, ffi, params};

use crate::connection::{sqlite_error, truncate_log};
use crate::lazy::LazyDatabase;
use crate::space::room_for_messages;
use crate::time::{from_sql, to_sql};

pub(crate) const FILE: &str = "queues.db";

pub(crate) const SCHEMA: Schema = Schema {
    application_id: 0,
    first_version: 1,
    migrations: &[],
    tables: include_str!("schema.sql"),
};

const SELECT_SIZES: &str =
    "SELECT coalesce(sum(size) FILTER (WHERE tenant = ?), 0), coalesce(sum(size), 0) FROM queues";

const INSERT: &str =
    "INSERT INTO messages VALUES (NULL, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (id) DO NOTHING";

const SELECT_PAGE: &str =
    "SELECT * FROM messages WHERE tenant = ? AND position > ? ORDER BY position";

const SELECT_DEPTHS: &str = "
    SELECT tenant, subscription, messages, (
        SELECT min(published_at) FROM messages
        WHERE tenant = queues.tenant AND subscription = queues.subscription
    ) FROM queues";

pub(crate) struct SqliteQueues {
    database: LazyDatabase,
    /// A folder on the file's disk.
    directory: PathBuf,
}

impl SqliteQueues {
    /// Without a directory, the file is temporary.
    pub(crate) fn new(directory: Option<&Path>) -> Self {
        let path = directory.map(|directory| directory.join(FILE)).unwrap_or_default();
        let directory = directory.map_or_else(std::env::temp_dir, Path::to_owned);
        Self { database: LazyDatabase::new(path, &SCHEMA), directory }
    }
}

impl StoreQueues for SqliteQueues {
    fn push(
        &self,
        QueueName { tenant, subscription }: QueueName,
        messages: Vec<Message>,
        max_bytes: i64,
    ) -> StoreResult<'_, bool> {
        let directory = self.directory.clone();
        self.database.run(move |sql| {
            let transaction = sql.transaction()?;
            let (own, all) =
                transaction.query_row(SELECT_SIZES, [&tenant], |row| row.try_into())?;
            if room_in_share(max_bytes, own, all) <= 0
                || room_for_messages(&directory, own) < messages.iter().map(stored_size).sum()
            {
                return Ok(false);
            }

            for message in &messages {
                transaction.prepare_cached(INSERT)?.execute(params![
                    message.id,
                    tenant,
                    subscription,
                    message.published_at.map_or(0, to_sql),
                    stored_size(message),
                    envelope::encode(message, message.ordering_key.as_deref()),
                    &*message.body,
                ])?;
            }
            transaction.commit()?;
            Ok(true)
        })
    }

    fn page(&self, tenant: String, after: i64, max: usize) -> StoreResult<'_, Vec<QueuedMessage>> {
        self.database.run(move |sql| {
            let mut select = sql.prepare_cached(SELECT_PAGE)?;
            let (mut page, mut bytes) = (Vec::new(), 0);
            for queued in select.query_map((tenant, after), read_message)?.take(max) {
                let queued = queued?;
                bytes += stored_size(&queued.message);
                page.push(queued);
                if bytes >= MAX_PAGE_BYTES {
                    break;
                }
            }
            Ok(page)
        })
    }

    fn body(&self, id: String) -> StoreResult<'_, Option<Bytes>> {
        self.database.run(move |sql| {
            let mut select = sql.prepare_cached("SELECT body FROM messages WHERE id = ?")?;
            select.query_row([id], |row| row.get::<_, Vec<u8>>(0).map(Bytes::from)).optional()
        })
    }

    fn replace_body(&self, id: String, body: Bytes) -> StoreResult<'_, bool> {
        let update = "UPDATE messages SET body = ? WHERE id = ?";
        self.database.run(move |sql| Ok(sql.execute(update, (&*body, id))? > 0))
    }

    fn remove(&self, tenant: String, ids: Vec<String>) -> StoreResult<'_, ()> {
        self.database.run(move |sql| {
            let transaction = sql.transaction()?;
            for id in ids {
                let delete = "DELETE FROM messages WHERE id = ? AND tenant = ?";
                transaction.prepare_cached(delete)?.execute([&id, &tenant])?;
            }
            transaction.commit()?;
            // A discarded message must not stay readable in the log. If a backup is reading the
            // file, the next removal empties the log instead.
            let _ = truncate_log(sql);
            Ok(())
        })
    }

    fn depths(&self) -> StoreResult<'_, Vec<QueueDepth>> {
        self.database
            .run(|sql| sql.prepare_cached(SELECT_DEPTHS)?.query_map([], read_depth)?.collect())
    }

    fn depths_of(&self, tenants: Vec<String>) -> StoreResult<'_, Vec<QueueDepth>> {
        let select = format!("{SELECT_DEPTHS} WHERE tenant IN (SELECT value FROM json_each(?))");
        let tenants = serde_json::Value::from(tenants).to_string();
        self.database.run(move |sql| {
            sql.prepare_cached(&select)?.query_map([tenants], read_depth)?.collect()
        })
    }
}

fn read_message(row: &Row<'_>) -> Result<QueuedMessage> {
    let position = row.get("position")?;
    let message = envelope::decode(row.get_ref("envelope")?.as_blob()?, row.get("body")?);
    let message = message.ok_or_else(|| {
        let text = format!("the queued message at position {position} is damaged");
        sqlite_error(ffi::SQLITE_ERROR, Some(text))
    })?;
    Ok(QueuedMessage { position, subscription: row.get("subscription")?, message })
}

fn read_depth(row: &Row<'_>) -> Result<QueueDepth> {
    let (tenant, subscription, messages, oldest): (_, _, i64, _) = row.try_into()?;
    let queue = QueueName { tenant, subscription };
    Ok(QueueDepth { queue, messages: messages.unsigned_abs(), oldest: from_sql(oldest) })
}

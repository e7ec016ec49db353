//! The host's own queues. One table has the messages of all queues, and another has their sizes.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_contract::Message;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::envelope;
use pumphouse_store::queues::{MAX_PAGE_BYTES, QueueDepth, QueueName, QueuedMessage, StoreQueues};

use crate::connect::Connector;
use crate::database::{Database, Result, Row};
use crate::parameter::{Parameter, to_bigint};

/// With two, a job that reads large messages doesn't hold up rejections.
const CONNECTIONS: usize = 2;
const TIMEOUT: Duration = Duration::from_secs(20);

/// Adds messages to the queue of tenant `$1` and subscription `$2`, if `room_in_share` is positive
/// for the limit `$3`. The lock makes a tenant's positions appear in their order. Otherwise a
/// reader could pass a position whose message isn't committed yet.
const PUSH: &str = "
    WITH room AS MATERIALIZED (
        SELECT pg_advisory_xact_lock(1347767633, hashtext($1)),
            coalesce(sum(CASE WHEN tenant = $1 THEN 2 * size ELSE size END), 0) < $3 AS has_room
        FROM pumphouse.queues
    ), added AS (
        INSERT INTO pumphouse.queued_messages
            (tenant, subscription, id, published_at, size, envelope, body)
        SELECT $1, $2, new.* FROM room, unnest($4, $5, $6, $7, $8) AS new WHERE has_room
        ON CONFLICT (id) DO NOTHING RETURNING size
    ), counted AS (
        INSERT INTO pumphouse.queues SELECT $1, $2, count(*), sum(size) FROM added HAVING count(*) > 0
        ON CONFLICT (tenant, subscription) DO UPDATE
        SET messages = queues.messages + excluded.messages, size = queues.size + excluded.size
    )
    SELECT has_room FROM room";

const SELECT_PAGE: &str = "
    SELECT position, subscription, envelope, body FROM (
        SELECT *, sum(size) OVER (ORDER BY position) - size AS bytes_before FROM (
            SELECT * FROM pumphouse.queued_messages
            WHERE tenant = $1 AND position > $2 ORDER BY position LIMIT $3
        ) AS first
    ) AS page WHERE bytes_before < $4 ORDER BY position";

const SELECT_BODY: &str = "SELECT body FROM pumphouse.queued_messages WHERE id = $1";

const REPLACE_BODY: &str =
    "UPDATE pumphouse.queued_messages SET body = $2 WHERE id = $1 RETURNING id";

const REMOVE: &str = "
    WITH removed AS (
        DELETE FROM pumphouse.queued_messages WHERE id = ANY ($2) AND tenant = $1
        RETURNING subscription, size
    )
    UPDATE pumphouse.queues SET messages = queues.messages - gone.messages, size = queues.size - gone.size
    FROM (SELECT subscription, count(*) AS messages, sum(size) AS size FROM removed GROUP BY 1) AS gone
    WHERE tenant = $1 AND queues.subscription = gone.subscription";

const SELECT_DEPTHS: &str = "
    SELECT tenant, subscription, messages, published_at FROM pumphouse.queues, LATERAL (
        SELECT published_at FROM pumphouse.queued_messages
        WHERE tenant = queues.tenant AND subscription = queues.subscription
        ORDER BY published_at LIMIT 1
    ) AS oldest
    WHERE messages > 0";

pub(crate) struct PostgresQueues(Database);

impl PostgresQueues {
    pub(crate) fn new(connector: &Connector) -> Self {
        Self(Database::new(connector.clone(), CONNECTIONS, TIMEOUT))
    }

    fn read_message(&self, row: &Row<'_>) -> Result<QueuedMessage> {
        let position = row.get("position")?;
        let message = envelope::decode(row.get("envelope")?, row.get("body")?);
        let message = message.ok_or_else(|| {
            self.0.failure(format!("the queued message at position {position} is damaged"))
        })?;
        Ok(QueuedMessage { position, subscription: row.get("subscription")?, message })
    }
}

impl StoreQueues for PostgresQueues {
    fn push(
        &self,
        QueueName { tenant, subscription }: QueueName,
        messages: Vec<Message>,
        max_bytes: i64,
    ) -> StoreResult<'_, bool> {
        Box::pin(async move {
            let all = || messages.iter();
            let ids = Vec::from_iter(all().map(|it| it.id.as_str()));
            let times =
                Vec::from_iter(all().map(|it| it.published_at.map_or(0, |at| to_bigint(at.0))));
            let sizes = Vec::from_iter(all().map(stored_size));
            let envelopes =
                Vec::from_iter(all().map(|it| envelope::encode(it, it.ordering_key.as_deref())));
            let bodies = Vec::from_iter(all().map(|it| &*it.body));

            let parameters: [Parameter<'_>; _] =
                [&tenant, &subscription, &max_bytes, &ids, &times, &sizes, &envelopes, &bodies];
            self.0.query_one(PUSH, &parameters).await?.get("has_room")
        })
    }

    fn page(&self, tenant: String, after: i64, max: usize) -> StoreResult<'_, Vec<QueuedMessage>> {
        Box::pin(async move {
            let parameters: [Parameter<'_>; _] =
                [&tenant, &after, &to_bigint(max), &MAX_PAGE_BYTES];
            let rows = self.0.query(SELECT_PAGE, &parameters).await?;
            rows.iter().map(|row| self.read_message(row)).collect()
        })
    }

    fn body(&self, id: String) -> StoreResult<'_, Option<Bytes>> {
        Box::pin(async move {
            let rows = self.0.query(SELECT_BODY, &[&id]).await?;
            let body: Option<Vec<u8>> = rows.first().map(|row| row.get("body")).transpose()?;
            Ok(body.map(Bytes::from))
        })
    }

    fn replace_body(&self, id: String, body: Bytes) -> StoreResult<'_, bool> {
        Box::pin(async move { Ok(!self.0.query(REPLACE_BODY, &[&id, &&*body]).await?.is_empty()) })
    }

    fn remove(&self, tenant: String, ids: Vec<String>) -> StoreResult<'_, ()> {
        Box::pin(async move { self.0.query(REMOVE, &[&tenant, &ids]).await.map(drop) })
    }

    fn depths(&self) -> StoreResult<'_, Vec<QueueDepth>> {
        Box::pin(async { self.0.query(SELECT_DEPTHS, &[]).await?.iter().map(read_depth).collect() })
    }

    fn depths_of(&self, tenants: Vec<String>) -> StoreResult<'_, Vec<QueueDepth>> {
        Box::pin(async move {
            let select = format!("{SELECT_DEPTHS} AND tenant = ANY ($1)");
            self.0.query(&select, &[&tenants]).await?.iter().map(read_depth).collect()
        })
    }
}

fn read_depth(row: &Row<'_>) -> Result<QueueDepth> {
    Ok(QueueDepth {
        queue: QueueName { tenant: row.get("tenant")?, subscription: row.get("subscription")? },
        messages: row.unsigned("messages")?,
        oldest: row.time("published_at")?,
    })
}

//! The [backlogs](pumphouse_store::backlogs) of the tenants on plans. One table has the messages of
//! all tenants, and `functions.sql` changes it.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::names::is_name;
use pumphouse_contract::ports::{Action, Depth};
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::backlogs::{
    BacklogReceipt, BacklogSettlement, Backlogs, ImportedMessage, Push, PushResult, Received,
    TenantQueue, delay_micros,
};
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::envelope;
use pumphouse_store::queues::MAX_PAGE_BYTES;

use crate::batch::Batcher;
use crate::connect::Connector;
use crate::database::{Database, Result, Row};
use crate::parameter::{Parameter, to_bigint};

/// A statement may carry many megabytes of messages.
const TIMEOUT: Duration = Duration::from_secs(20);

const PUSH: &str =
    "SELECT unnest(pumphouse.push_messages($1, $2, $3, $4, $5, $6, $7, $8, $9, $10)) AS result";

const IMPORT: &str =
    "SELECT FROM pumphouse.import_messages($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)";

const RECEIVE: &str = "
    SELECT position, token, deliveries, first_received_at, envelope, body
    FROM pumphouse.receive_messages($1, $2, $3, $4, $5, $6, $7)";

const SETTLE: &str =
    "SELECT unnest(pumphouse.settle_messages($1, $2, $3, $4, $5, $6, $7)) AS has_effect";

/// Unlike `EXISTS`, the subqueries can't become joins that read whole tables.
const SELECT_DUE: &str = "
    SELECT * FROM unnest($1, $2, $3) AS given (tenant, tenant_id, queue)
    WHERE (
        SELECT due_at FROM pumphouse.backlog_messages
        WHERE tenant_id = given.tenant_id AND queue = given.queue ORDER BY due_at LIMIT 1
    ) <= now()
    AND tenant_id = (SELECT id FROM pumphouse.signups WHERE name = tenant AND state != 'erasing')";

const SELECT_DEPTH: &str = "
    SELECT count(*) AS messages, count(*) FILTER (WHERE due_at <= now()) AS due
    FROM pumphouse.backlog_messages WHERE queue = $3 AND tenant_id = (
        SELECT id FROM pumphouse.signups WHERE name = $1 AND id = $2 AND state != 'erasing'
    )";

type SettleRequest = (TenantQueue, Vec<BacklogSettlement>);

/// Has two pools, so that reading never waits behind a commit. All their statements are prepared.
pub(crate) struct PostgresBacklogs {
    writer: Arc<Database>,
    reader: Database,
    /// Lets the settlements of all tenants share a commit.
    settlements: Batcher<SettleRequest, Vec<bool>>,
}

impl PostgresBacklogs {
    pub(crate) fn new(connector: &Connector) -> Self {
        let pool = || Database::new(connector.clone(), 0, TIMEOUT);
        let writer = Arc::new(pool());
        Self { settlements: Batcher::spawn(&writer, settle), writer, reader: pool() }
    }

    fn read_received(&self, row: &Row<'_>) -> Result<Received> {
        let position = row.get("position")?;
        let message = envelope::decode(row.get("envelope")?, row.get("body")?);
        let message = message.ok_or_else(|| {
            self.reader.failure(format!("the backlog's message at position {position} is damaged"))
        })?;
        Ok(Received {
            receipt: BacklogReceipt { position, token: row.get("token")? },
            deliveries: row.unsigned("deliveries")?.try_into().unwrap_or(u32::MAX),
            first_received_at: row.time("first_received_at")?,
            message,
        })
    }

    fn read_push_result(&self, row: &Row<'_>) -> Result<PushResult> {
        match row.get("result")? {
            "added" => Ok(PushResult::Added),
            "unknown-tenant" => Ok(PushResult::UnknownTenant),
            "for-erased-tenant" => Ok(PushResult::ForErasedTenant),
            "not-in-plan" => Ok(PushResult::NotInPlan),
            "full" => Ok(PushResult::Full),
            other => Err(self.writer.failure(format!("a push has the unknown result {other:?}"))),
        }
    }
}

impl Backlogs for PostgresBacklogs {
    fn push(&self, push: Push) -> StoreResult<'_, Vec<PushResult>> {
        Box::pin(async move {
            let plans = Vec::from_iter(push.plans.keys());
            let limits = || push.plans.values().copied().chain([Some(BacklogLimit::default())]);
            let max_messages = Vec::from_iter(limits().map(|it| Some(to_bigint(it?.messages))));
            let max_bytes = Vec::from_iter(limits().map(|it| Some(to_bigint(it?.bytes))));

            let all = || push.messages.iter();
            // A sender chooses the name, and PostgreSQL's `text` refuses zero bytes.
            let tenants = Vec::from_iter(all().map(|(name, _)| is_name(name).then_some(name)));
            let times = Vec::from_iter(all().map(|(_, it)| Some(to_bigint(it.published_at?.0))));
            let keys = Vec::from_iter(all().map(|(tenant, it)| push.key_of(tenant, it)));
            let (sizes, envelopes, bodies) = encode(all().map(|(_, message)| &**message));

            let parameters: [Parameter<'_>; _] = [
                &push.queue,
                &plans,
                &max_messages,
                &max_bytes,
                &tenants,
                &times,
                &keys,
                &sizes,
                &envelopes,
                &bodies,
            ];
            let rows = self.writer.query_prepared(PUSH, &parameters).await?;
            rows.iter().map(|row| self.read_push_result(row)).collect()
        })
    }

    fn receive(
        &self,
        TenantQueue { tenant, tenant_id, name }: TenantQueue,
        max: usize,
        lease: Duration,
    ) -> StoreResult<'_, Vec<Received>> {
        Box::pin(async move {
            let (max, lease, token) = (to_bigint(max), delay_micros(lease), rand::random::<i64>());
            let parameters: [Parameter<'_>; _] =
                [&tenant, &tenant_id, &name, &max, &MAX_PAGE_BYTES, &lease, &token];
            let rows = self.reader.query_prepared(RECEIVE, &parameters).await?;
            rows.iter().map(|row| self.read_received(row)).collect()
        })
    }

    fn settle(
        &self,
        queue: TenantQueue,
        settlements: Vec<BacklogSettlement>,
    ) -> StoreResult<'_, Vec<bool>> {
        Box::pin(self.settlements.request((queue, settlements)))
    }

    fn with_due_messages(&self, queues: Vec<TenantQueue>) -> StoreResult<'_, Vec<TenantQueue>> {
        Box::pin(async move {
            let (tenants, ids, names) = columns(queues.iter());
            let rows = self.reader.query_prepared(SELECT_DUE, &[&tenants, &ids, &names]).await?;
            rows.iter().map(read_queue).collect()
        })
    }

    fn depth(
        &self,
        TenantQueue { tenant, tenant_id, name }: TenantQueue,
    ) -> StoreResult<'_, Depth> {
        Box::pin(async move {
            let parameters: [Parameter<'_>; _] = [&tenant, &tenant_id, &name];
            let rows = self.reader.query_prepared(SELECT_DEPTH, &parameters).await?;
            let count = |column| rows.first().map(|row| row.unsigned(column)).transpose();
            Ok(Depth { messages: count("messages")?, available: count("due")?, oldest_age: None })
        })
    }

    fn import(&self, messages: Vec<ImportedMessage>) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let all = || messages.iter();
            let (tenants, ids, queues) = columns(all().map(|it| &it.queue));
            let (sizes, envelopes, bodies) = encode(all().map(|it| &it.message));
            let parameters: [Parameter<'_>; _] = [
                &tenants,
                &ids,
                &queues,
                &Vec::from_iter(all().map(|it| it.position)),
                &Vec::from_iter(all().map(|it| it.due_in_micros)),
                &Vec::from_iter(all().map(|it| i64::from(it.deliveries))),
                &Vec::from_iter(all().map(|it| Some(to_bigint(it.first_received_at?.0)))),
                &Vec::from_iter(all().map(|it| it.key.as_deref())),
                &sizes,
                &envelopes,
                &bodies,
            ];
            self.writer.query_prepared(IMPORT, &parameters).await.map(drop)
        })
    }
}

async fn settle(database: Arc<Database>, requests: Vec<SettleRequest>) -> Result<Vec<Vec<bool>>> {
    let mut all = Vec::new();
    for (queue, settlements) in &requests {
        all.extend(settlements.iter().map(|settlement| (queue, settlement)));
    }
    let (tenants, ids, queues) = columns(all.iter().map(|(queue, _)| *queue));
    let positions = Vec::from_iter(all.iter().map(|(_, it)| it.receipt.position));
    let tokens = Vec::from_iter(all.iter().map(|(_, it)| it.receipt.token));
    let delays = Vec::from_iter(all.iter().map(|(_, it)| match it.action {
        Action::Remove => None,
        Action::Release(delay) => Some(delay_micros(delay)),
    }));
    let undoes_count = Vec::from_iter(all.iter().map(|(_, it)| it.undoes_count));

    let parameters: [Parameter<'_>; _] =
        [&tenants, &ids, &queues, &positions, &tokens, &delays, &undoes_count];
    let rows = database.query_prepared(SETTLE, &parameters).await?;
    let mut results = rows.iter().map(|row| row.get("has_effect"));
    requests.iter().map(|(_, asked)| results.by_ref().take(asked.len()).collect()).collect()
}

/// The queues' tenants, their ids, and the queues' names.
fn columns<'a>(
    queues: impl Iterator<Item = &'a TenantQueue>,
) -> (Vec<&'a String>, Vec<i64>, Vec<&'a String>) {
    queues.map(|queue| (&queue.tenant, queue.tenant_id, &queue.name)).collect()
}

/// The messages' sizes, envelopes and bodies.
fn encode<'a>(
    messages: impl Iterator<Item = &'a Message>,
) -> (Vec<i64>, Vec<Vec<u8>>, Vec<&'a [u8]>) {
    let envelope = |message: &Message| envelope::encode(message, message.ordering_key.as_deref());
    messages.map(|message| (stored_size(message), envelope(message), &*message.body)).collect()
}

fn read_queue(row: &Row<'_>) -> Result<TenantQueue> {
    let (tenant, tenant_id) = (row.get("tenant")?, row.get("tenant_id")?);
    Ok(TenantQueue { tenant, tenant_id, name: row.get("queue")? })
}

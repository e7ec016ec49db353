//! The [backlogs](pumphouse_store::backlogs) of a single host's tenants.

mod queue;
mod settle;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use pumphouse_contract::Message;
use pumphouse_contract::ports::Depth;
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::backlogs::{
    BacklogReceipt, BacklogSettlement, Backlogs, ImportedMessage, Push, PushResult, Received,
    TenantQueue, delay_micros,
};
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::envelope;
use pumphouse_store::queues::MAX_PAGE_BYTES;
use rusqlite::{Connection, Result, Row, ffi};

use self::queue::{NewMessage, Queue};
pub(super) use self::settle::SettleQueue;
use super::TenantDatabase;
use crate::connection::sqlite_error;
use crate::time::{from_sql, now_micros};

const SELECT_DUE: &str = "
    SELECT position, size, deliveries, first_received_at, random() AS new_token, envelope, body
    FROM backlog_messages JOIN backlog_bodies USING (position)
    WHERE tenant_id = ? AND queue = ? AND due_at <= ? ORDER BY due_at, position";

const DELIVER: &str = "
    UPDATE backlog_messages SET due_at = ?2, token = ?3, deliveries = ?4, is_counted = true,
        first_received_at = coalesce(first_received_at, ?5)
    WHERE position = ?1";

const HAS_DUE: &str =
    "SELECT 1 FROM backlog_messages WHERE tenant_id = ? AND queue = ? AND due_at <= ?";

const SELECT_DEPTH: &str = "
    SELECT count(*), count(*) FILTER (WHERE due_at <= ?3) FROM backlog_messages
    WHERE tenant_id = ?1 AND queue = ?2";

const RECORD_IMPORT: &str =
    "UPDATE signups SET imported_position = ?2 WHERE name = ?1 AND imported_position < ?2";

impl Backlogs for TenantDatabase {
    fn push(&self, push: Push) -> StoreResult<'_, Vec<PushResult>> {
        self.run_if_room(move |sql| {
            let transaction = sql.transaction()?;
            let results = push_all(&transaction, &push)?;
            transaction.commit().map(|()| results)
        })
    }

    fn receive(
        &self,
        queue: TenantQueue,
        max: usize,
        lease: Duration,
    ) -> StoreResult<'_, Vec<Received>> {
        self.run_without_sync(move |sql| match Queue::find(sql, &queue)? {
            Some(_) => receive(sql, &queue, max, lease),
            None => Ok(Vec::new()),
        })
    }

    fn settle(
        &self,
        queue: TenantQueue,
        settlements: Vec<BacklogSettlement>,
    ) -> StoreResult<'_, Vec<bool>> {
        Box::pin(self.settle_queue.settle(&self.database, queue, settlements))
    }

    fn with_due_messages(&self, queues: Vec<TenantQueue>) -> StoreResult<'_, Vec<TenantQueue>> {
        self.run(move |sql| {
            // One transaction is faster than one for each statement.
            let (sql, now, mut found) = (sql.transaction()?, now_micros(), Vec::new());
            for queue in queues {
                if sql.prepare_cached(HAS_DUE)?.exists((queue.tenant_id, &queue.name, now))?
                    && Queue::find(&sql, &queue)?.is_some()
                {
                    found.push(queue);
                }
            }
            Ok(found)
        })
    }

    fn depth(&self, queue: TenantQueue) -> StoreResult<'_, Depth> {
        self.run(move |sql| {
            let values = (queue.tenant_id, &queue.name, now_micros());
            let (messages, due): (i64, i64) = match Queue::find(sql, &queue)? {
                Some(_) => {
                    sql.prepare_cached(SELECT_DEPTH)?.query_row(values, |it| it.try_into())?
                }
                None => (0, 0),
            };
            let [messages, available] = [messages, due].map(|count| Some(count.unsigned_abs()));
            Ok(Depth { messages, available, oldest_age: None })
        })
    }

    fn import(&self, messages: Vec<ImportedMessage>) -> StoreResult<'_, ()> {
        self.run_if_room(move |sql| {
            let transaction = sql.transaction()?;
            for imported in &messages {
                import(&transaction, imported)?;
            }
            transaction.commit()
        })
    }
}

fn push_all(sql: &Connection, push: &Push) -> Result<Vec<PushResult>> {
    let (mut queues, mut results, now) = (BTreeMap::new(), Vec::new(), now_micros());
    for (tenant, message) in &push.messages {
        let queue = match queues.entry(tenant) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Queue::load(sql, tenant, &push.queue)?),
        };
        let Some(queue) = queue else {
            results.push(PushResult::UnknownTenant);
            continue;
        };

        let result = admit(queue, push, message);
        if result == PushResult::Added {
            let key = push.key_of(tenant, message);
            let key = key.as_deref();
            let new =
                NewMessage { message, key, due_at: now, deliveries: 0, first_received_at: None };
            queue.add(sql, &new)?;
        }
        results.push(result);
    }

    for queue in queues.into_values().flatten() {
        queue.save(sql)?;
    }
    Ok(results)
}

fn admit(queue: &Queue<'_>, push: &Push, message: &Message) -> PushResult {
    if message.published_at.zip(queue.erased_at).is_some_and(|(sent, erased)| sent < erased) {
        return PushResult::ForErasedTenant;
    }
    match push.plans.get(&queue.plan).copied().unwrap_or(Some(BacklogLimit::default())) {
        None => PushResult::NotInPlan,
        Some(limit) if queue.has_room(limit, stored_size(message)) => PushResult::Added,
        Some(_) => PushResult::Full,
    }
}

fn receive(
    sql: &Connection,
    queue: &TenantQueue,
    max: usize,
    lease: Duration,
) -> Result<Vec<Received>> {
    let (now, mut page, mut bytes) = (now_micros(), Vec::new(), 0);
    let now_millis = now / 1000;

    let mut select = sql.prepare_cached(SELECT_DUE)?;
    let mut rows = select.query((queue.tenant_id, &queue.name, now))?;
    while page.len() < max
        && bytes < MAX_PAGE_BYTES
        && let Some(row) = rows.next()?
    {
        bytes += row.get::<_, i64>("size")?;
        let first_received_at: Option<i64> = row.get("first_received_at")?;
        page.push(Received {
            receipt: BacklogReceipt {
                position: row.get("position")?,
                token: row.get("new_token")?,
            },
            deliveries: row.get::<_, u32>("deliveries")?.saturating_add(1),
            first_received_at: from_sql(first_received_at.unwrap_or(now_millis)),
            message: read_message(row)?,
        });
    }
    drop(rows);

    let (mut deliver, due_at) = (sql.prepare_cached(DELIVER)?, now + delay_micros(lease));
    for Received { receipt, deliveries, .. } in &page {
        deliver.execute((receipt.position, due_at, receipt.token, deliveries, now_millis))?;
    }
    Ok(page)
}

fn import(sql: &Connection, imported: &ImportedMessage) -> Result<()> {
    let Some(mut queue) = Queue::find(sql, &imported.queue)? else { return Ok(()) };
    let values = (&imported.queue.tenant, imported.position);
    if sql.prepare_cached(RECORD_IMPORT)?.execute(values)? == 0 {
        return Ok(());
    }

    let new = NewMessage {
        message: &imported.message,
        key: imported.key.as_deref(),
        due_at: now_micros().saturating_add(imported.due_in_micros),
        deliveries: imported.deliveries,
        first_received_at: imported.first_received_at,
    };
    queue.add(sql, &new)?;
    queue.save(sql)
}

pub(super) fn read_message(row: &Row<'_>) -> Result<Message> {
    let position: i64 = row.get("position")?;
    envelope::decode(row.get_ref("envelope")?.as_blob()?, row.get("body")?).ok_or_else(|| {
        let text = format!("the backlog's message at position {position} is damaged");
        sqlite_error(ffi::SQLITE_ERROR, Some(text))
    })
}

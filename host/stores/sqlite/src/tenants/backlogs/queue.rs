//! Changes one queue of a backlog, and keeps its tenant's row in step: the size of the backlog, and
//! when a host must lease the tenant.

use pumphouse_contract::ports::Action;
use pumphouse_contract::settings::BacklogLimit;
use pumphouse_contract::{Message, Timestamp};
use pumphouse_store::backlogs::{BacklogSettlement, TenantQueue, delay_micros};
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::envelope;
use rusqlite::{Connection, OptionalExtension, Result, Row, params};

use crate::time::{from_sql, now_micros, to_sql};

const LOAD: &str = "
    SELECT id, plan, erased_at, backlog, backlog_bytes, host IS NOT NULL, wake_at, retry_at,
        open_queues IS NULL OR ?2 IN (SELECT value FROM json_each(open_queues))
    FROM signups LEFT JOIN erasures USING (name) WHERE name = ?1 AND state != 'erasing'";

const SAVE: &str = "UPDATE signups SET backlog = ?, backlog_bytes = ?, wake_at = ? WHERE name = ?";
const OPEN: &str =
    "UPDATE signups SET open_queues = json_insert(open_queues, '$[#]', ?) WHERE name = ?";

const HAS_KEY: &str = "SELECT 1 FROM backlog_messages WHERE key = ?";
const INSERT: &str = "
    INSERT INTO backlog_messages (tenant_id, queue, key, size, due_at, deliveries, first_received_at)
    VALUES (?, ?, ?, ?, ?, ?, ?)";
const INSERT_BODY: &str = "INSERT INTO backlog_bodies VALUES (last_insert_rowid(), ?, ?)";

const SELECT_DELIVERY: &str = "
    SELECT token, size, key FROM backlog_messages WHERE position = ? AND tenant_id = ? AND queue = ?";
const DELETE: &str = "DELETE FROM backlog_messages WHERE position = ?";
const START_NEXT: &str = "
    UPDATE backlog_messages SET due_at = ?
    WHERE position = (SELECT min(position) FROM backlog_messages WHERE key = ?)";
const RELEASE: &str = "
    UPDATE backlog_messages
    SET due_at = ?2, deliveries = deliveries - (?3 AND is_counted), is_counted = is_counted AND NOT ?3
    WHERE position = ?1";

/// A message to add.
pub(super) struct NewMessage<'a> {
    pub(super) message: &'a Message,
    pub(super) key: Option<&'a [u8]>,
    /// Applies unless an older message has the same key.
    pub(super) due_at: i64,
    pub(super) deliveries: u32,
    pub(super) first_received_at: Option<Timestamp>,
}

/// A queue during a transaction. Call [`save`](Self::save) after changing it.
pub(super) struct Queue<'a> {
    tenant: &'a str,
    name: &'a str,
    tenant_id: i64,
    pub(super) plan: String,
    /// When an earlier tenant with this name was erased.
    pub(super) erased_at: Option<Timestamp>,
    /// These two are the sums of all the tenant's queues.
    messages: i64,
    bytes: i64,
    is_leased: bool,
    wake_at: Option<i64>,
    retry_at: Option<i64>,
    is_open: bool,
}

impl<'a> Queue<'a> {
    /// `None` if no tenant has this name, or it is being erased.
    pub(super) fn load(sql: &Connection, tenant: &'a str, name: &'a str) -> Result<Option<Self>> {
        let read = |row: &Row<'_>| {
            Ok(Self {
                tenant,
                name,
                tenant_id: row.get(0)?,
                plan: row.get(1)?,
                erased_at: row.get::<_, Option<i64>>(2)?.map(from_sql),
                messages: row.get(3)?,
                bytes: row.get(4)?,
                is_leased: row.get(5)?,
                wake_at: row.get(6)?,
                retry_at: row.get(7)?,
                is_open: row.get(8)?,
            })
        };
        sql.prepare_cached(LOAD)?.query_row([tenant, name], read).optional()
    }

    /// Like [`load`](Self::load), but also `None` if the tenant has another id.
    pub(super) fn find(sql: &Connection, queue: &'a TenantQueue) -> Result<Option<Self>> {
        let found = Self::load(sql, &queue.tenant, &queue.name)?;
        Ok(found.filter(|found| found.tenant_id == queue.tenant_id))
    }

    pub(super) fn has_room(&self, limit: BacklogLimit, size: i64) -> bool {
        self.messages == 0
            || (self.messages.unsigned_abs() < limit.messages
                && (self.bytes + size).unsigned_abs() <= limit.bytes)
    }

    pub(super) fn add(&mut self, sql: &Connection, new: &NewMessage<'_>) -> Result<()> {
        let NewMessage { message, key, due_at, deliveries, first_received_at } = *new;
        let is_first = key.is_none() || !sql.prepare_cached(HAS_KEY)?.exists([key])?;
        let size = stored_size(message);

        sql.prepare_cached(INSERT)?.execute(params![
            self.tenant_id,
            self.name,
            key,
            size,
            is_first.then_some(due_at),
            deliveries,
            first_received_at.map(to_sql),
        ])?;
        let envelope = envelope::encode(message, message.ordering_key.as_deref());
        sql.prepare_cached(INSERT_BODY)?.execute((envelope, &*message.body))?;

        self.messages += 1;
        self.bytes += size;
        if is_first {
            self.wake_for(due_at);
        }
        Ok(())
    }

    /// Returns whether the settlement has taken effect.
    pub(super) fn settle(&mut self, sql: &Connection, what: BacklogSettlement) -> Result<bool> {
        let BacklogSettlement { receipt, action, undoes_count } = what;
        let values = (receipt.position, self.tenant_id, self.name);
        let found: Option<(Option<i64>, i64, Option<Vec<u8>>)> = sql
            .prepare_cached(SELECT_DELIVERY)?
            .query_row(values, |it| it.try_into())
            .optional()?;
        let Some((token, size, key)) = found else { return Ok(action == Action::Remove) };
        if token != Some(receipt.token) {
            return Ok(false);
        }

        match action {
            Action::Remove => self.remove(sql, receipt.position, size, key.as_deref())?,
            Action::Release(delay) => {
                let due_at = now_micros() + delay_micros(delay);
                sql.prepare_cached(RELEASE)?.execute((receipt.position, due_at, undoes_count))?;
                self.wake_for(due_at);
            }
        }
        Ok(true)
    }

    pub(super) fn save(self, sql: &Connection) -> Result<()> {
        let wake_at = if self.is_leased || self.messages > 0 { self.wake_at } else { None };
        let values = (self.messages, self.bytes, wake_at, self.tenant);
        sql.prepare_cached(SAVE)?.execute(values).map(drop)
    }

    fn remove(
        &mut self,
        sql: &Connection,
        position: i64,
        size: i64,
        key: Option<&[u8]>,
    ) -> Result<()> {
        sql.prepare_cached(DELETE)?.execute([position])?;
        self.messages -= 1;
        self.bytes -= size;

        let now = now_micros();
        if key.is_some() && sql.prepare_cached(START_NEXT)?.execute((now, key))? > 0 {
            self.wake_for(now);
        }
        // The queue works again, and its tenant may stay leased for long.
        if self.is_leased && !self.is_open {
            sql.prepare_cached(OPEN)?.execute([self.name, self.tenant])?;
            self.is_open = true;
        }
        Ok(())
    }

    /// Makes a host lease the tenant for a message that is due at this time. A leased tenant needs
    /// nothing: a release looks at its messages, and it wakes anyway if its lease runs out.
    fn wake_for(&mut self, due_at: i64) {
        let at = if self.is_open { Some(due_at) } else { self.retry_at };
        if let (Some(at), false) = (at, self.is_leased) {
            self.wake_at = Some(at.max(now_micros()).min(self.wake_at.unwrap_or(i64::MAX)));
        }
    }
}

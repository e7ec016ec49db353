//! The [tenants on plans](pumphouse_store::signups) of a single host. Triggers in `schema.sql` count
//! them by plan, and unblock a tenant's queues at each new revision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::signups::{
    AddResult, Erasure, Release, Signup, SignupChange, SignupQuery, SignupState, Signups,
    decode_pauses, encode_pauses,
};
use rusqlite::types::Type;
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, params};

use super::{TenantDatabase, leases, names_of};
use crate::connection::truncate_log;
use crate::time::{from_sql, now, to_sql};

const SELECT_TOTAL: &str = "SELECT coalesce(sum(tenants), 0) FROM plans";
const SELECT_PLANS: &str = "SELECT name, tenants FROM plans WHERE tenants > 0";

const ADD: &str = "
    INSERT INTO signups (name, plan, id, state, reset_id, revision, pauses)
    VALUES (?, ?, random() | 1, 'active', random(), random(), '{}')";

const IMPORT: &str = "
    INSERT INTO signups (name, plan, id, state, reset_id, revision, pauses)
    VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING";

const SELECT_PAGE: &str = "
    SELECT * FROM signups
    WHERE name > ?1 AND instr(lower(name), ?2) > 0 AND (
        NOT ?3 OR state = 'erasing'
        OR (state = 'active' AND backlog > 0 AND open_queues IS NOT NULL AND EXISTS (
            SELECT 1 FROM backlog_messages
            WHERE tenant_id = signups.id AND queue NOT IN (SELECT value FROM json_each(open_queues))
        ))
    )
    ORDER BY name LIMIT ?4";

const CHANGE: &str = "
    UPDATE signups SET plan = ?2, state = ?3, pauses = ?4, reset_id = iif(?5, random(), reset_id),
        revision = random()
    WHERE name = ?1";

const REMOVE: &str = "DELETE FROM signups WHERE name = ? AND id = ? AND state = 'erasing'";

const REMOVE_BY_NAMES: [&str; 4] = [
    "DELETE FROM histories WHERE handler >= ? AND handler < ?",
    "DELETE FROM component_chunks WHERE handler >= ? AND handler < ?",
    "DELETE FROM secrets WHERE handler >= ? AND handler < ?",
    "DELETE FROM tokens WHERE name >= ? AND name < ?",
];

const RECORD_ERASURE: &str = "
    INSERT INTO erasures VALUES (?1, ?2) ON CONFLICT DO UPDATE SET erased_at = max(erased_at, ?2)";

const SELECT_ERASURES: &str = "
    SELECT name, erased_at FROM erasures
    WHERE erased_at >= ? AND NOT EXISTS (SELECT 1 FROM signups WHERE name = erasures.name)
    ORDER BY erased_at, name";

impl Signups for TenantDatabase {
    fn add(&self, name: String, plan: String, max_tenants: u64) -> StoreResult<'_, AddResult> {
        self.run(move |sql| {
            if get(sql, &name)?.is_some() {
                return Ok(AddResult::Exists);
            }
            let total: i64 = sql.prepare_cached(SELECT_TOTAL)?.query_row([], |row| row.get(0))?;
            if total.unsigned_abs() >= max_tenants {
                return Ok(AddResult::Full);
            }
            sql.prepare_cached(ADD)?.execute([name, plan]).map(|_| AddResult::Added)
        })
    }

    fn get(&self, names: Vec<String>) -> StoreResult<'_, Vec<Signup>> {
        self.run(move |sql| get_all(sql, BTreeSet::from_iter(names)))
    }

    fn list(&self, query: SignupQuery) -> StoreResult<'_, Vec<Signup>> {
        let SignupQuery { after, search, needs_attention, limit } = query;
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        let values = (after, search.to_ascii_lowercase(), needs_attention, limit);
        self.run(move |sql| sql.prepare_cached(SELECT_PAGE)?.query_map(values, read)?.collect())
    }

    fn count_by_plan(&self) -> StoreResult<'_, BTreeMap<String, u64>> {
        self.run(|sql| {
            let read = |row: &Row<'_>| Ok((row.get(0)?, row.get(1).map(i64::unsigned_abs)?));
            sql.prepare_cached(SELECT_PLANS)?.query_map([], read)?.collect()
        })
    }

    fn change(&self, name: String, change: SignupChange) -> StoreResult<'_, Option<Signup>> {
        self.run(move |sql| {
            let is_reset = change == SignupChange::Reset;
            let Some(new) = get(sql, &name)?.and_then(|old| apply(old, change)) else {
                return Ok(None);
            };
            let values =
                params![name, new.plan, new.state.label(), encode_pauses(&new.pauses), is_reset];
            sql.prepare_cached(CHANGE)?.execute(values)?;
            get(sql, &name)
        })
    }

    fn remove(&self, name: String, id: i64) -> StoreResult<'_, ()> {
        Box::pin(async move {
            self.run(move |sql| remove(sql, &name, id)).await?;
            self.free_removed_chunks().await;
            // Erased data must not stay readable in the log. If a backup is reading the file, the
            // next erasure empties the log instead.
            let _ = self.run(|sql| truncate_log(sql)).await;
            Ok(())
        })
    }

    fn erasures(&self, since: Timestamp) -> StoreResult<'_, Vec<Erasure>> {
        self.run(move |sql| {
            sql.prepare_cached(SELECT_ERASURES)?.query_map([to_sql(since)], read_erasure)?.collect()
        })
    }

    fn lease(
        &self,
        host: i64,
        plans: Vec<String>,
        max: usize,
        duration: Duration,
    ) -> StoreResult<'_, Vec<Signup>> {
        self.run_without_sync(move |sql| {
            get_all(sql, leases::lease(sql, host, &plans, max, duration)?)
        })
    }

    fn renew(
        &self,
        host: i64,
        names: Vec<String>,
        duration: Duration,
    ) -> StoreResult<'_, Vec<String>> {
        self.run_without_sync(move |sql| leases::renew(sql, host, &names, duration))
    }

    fn release(&self, host: i64, release: Release) -> StoreResult<'_, ()> {
        self.run_without_sync(move |sql| leases::release(sql, host, &release))
    }

    fn unblock(&self, configuration: String) -> StoreResult<'_, ()> {
        self.run(move |sql| leases::unblock(sql, &configuration))
    }

    fn import(&self, signup: Signup) -> StoreResult<'_, ()> {
        let Signup { name, id, plan, state, reset_id, revision, pauses, backlog: _ } = signup;
        let values = (name, plan, id, state.label(), reset_id, revision, encode_pauses(&pauses));
        self.run(move |sql| sql.execute(IMPORT, values).map(drop))
    }

    fn import_erasure(&self, Erasure { name, at }: Erasure) -> StoreResult<'_, ()> {
        self.run(move |sql| sql.execute(RECORD_ERASURE, (name, to_sql(at))).map(drop))
    }
}

fn get(sql: &Connection, name: &str) -> Result<Option<Signup>> {
    sql.prepare_cached("SELECT * FROM signups WHERE name = ?")?.query_row([name], read).optional()
}

fn get_all(sql: &Connection, names: impl IntoIterator<Item = String>) -> Result<Vec<Signup>> {
    names.into_iter().filter_map(|name| get(sql, &name).transpose()).collect()
}

/// Returns `None` if the change is refused. Leaves the random ids to the statement.
fn apply(mut signup: Signup, change: SignupChange) -> Option<Signup> {
    if signup.state == SignupState::Erasing {
        return None;
    }

    match change {
        SignupChange::Plan(plan) => signup.plan = plan,
        SignupChange::State(state) => signup.state = state,
        SignupChange::Reset => {}
        SignupChange::Pause { queue, is_paused, by } => {
            if signup.pauses.remove(&queue) == Some(Actor::Operator) && by == Actor::Tenant {
                return None;
            }
            if is_paused {
                signup.pauses.insert(queue, by);
            }
        }
    }
    Some(signup)
}

fn remove(sql: &mut Connection, name: &str, id: i64) -> Result<()> {
    let transaction = sql.transaction()?;
    if transaction.execute(REMOVE, (name, id))? == 0 {
        return Ok(());
    }

    for statement in REMOVE_BY_NAMES {
        transaction.execute(statement, names_of(name))?;
    }
    transaction.execute("DELETE FROM usage WHERE tenant = ?", [name])?;
    transaction.execute("DELETE FROM backlog_messages WHERE tenant_id = ?", [id])?;
    transaction.execute(RECORD_ERASURE, (name, to_sql(now())))?;
    transaction.commit()
}

fn read(row: &Row<'_>) -> Result<Signup> {
    let pauses = decode_pauses(row.get_ref("pauses")?.as_str()?);
    Ok(Signup {
        name: row.get("name")?,
        id: row.get("id")?,
        plan: row.get("plan")?,
        state: SignupState::from_label(row.get_ref("state")?.as_str()?),
        reset_id: row.get("reset_id")?,
        revision: row.get("revision")?,
        pauses: pauses.map_err(|it| Error::FromSqlConversionFailure(6, Type::Text, it.into()))?,
        backlog: row.get("backlog").map(i64::unsigned_abs)?,
    })
}

pub(super) fn read_erasure(row: &Row<'_>) -> Result<Erasure> {
    Ok(Erasure { name: row.get("name")?, at: from_sql(row.get("erased_at")?) })
}

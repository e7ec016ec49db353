//! Copies the tenants on plans and their backlogs into a shared store.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::store::StoreError;
use pumphouse_store::Store;
use pumphouse_store::backlogs::{Backlogs, ImportedMessage, TenantQueue};
use pumphouse_store::dead_letters::stored_size;
use pumphouse_store::queues::MAX_PAGE_BYTES;
use pumphouse_store::signups::{Signup, SignupQuery, Signups};
use pumphouse_store::tokens::Tokens;
use rusqlite::{Connection, Result, Row};

use super::TenantDatabase;
use super::backlogs::read_message;
use super::signups::read_erasure;
use crate::error::failure;
use crate::time::{from_sql, now_micros};

const SELECT_PAGE: &str = "
    SELECT *, coalesce(due_at - ?1, 0) AS due_in
    FROM backlog_messages JOIN backlog_bodies USING (position)
    WHERE position > ?2 ORDER BY position LIMIT 500";

impl TenantDatabase {
    /// Copies the tenants that `shared` lacks, and the erasures. Copies nothing if a name belongs to
    /// different tenants in the two stores, because each would get the other's tokens and data.
    pub(crate) async fn copy_signups(&self, shared: &Store) -> Result<(), StoreError> {
        let signups = self.all_signups().await?;
        if let Some(name) = self.find_conflict(&signups, shared).await? {
            let text = format!(
                "the shared store has another tenant named \"{name}\"; erase one of the two, and \
                 start again"
            );
            return Err(failure(&self.database.path, text));
        }

        let erasures = self.run(|sql| {
            let mut select = sql.prepare("SELECT name, erased_at FROM erasures")?;
            select.query_map([], read_erasure)?.collect::<Result<Vec<_>>>()
        });
        for erasure in erasures.await? {
            shared.signups.import_erasure(erasure).await?;
        }
        for signup in signups {
            shared.signups.import(signup).await?;
        }
        Ok(())
    }

    pub(crate) async fn copy_backlogs(&self, shared: &dyn Backlogs) -> Result<(), StoreError> {
        let names = self.all_signups().await?.into_iter().map(|it| (it.id, it.name));
        let (names, now, mut after) = (BTreeMap::from_iter(names), now_micros(), 0);

        loop {
            let mut page = self.run(move |sql| read_page(sql, now, after)).await?;
            let Some(last) = page.last() else { return Ok(()) };
            after = last.position;

            for ImportedMessage { queue, .. } in &mut page {
                queue.tenant = names.get(&queue.tenant_id).cloned().unwrap_or_default();
            }
            shared.import(page).await?;
        }
    }

    async fn all_signups(&self) -> Result<Vec<Signup>, StoreError> {
        Signups::list(self, SignupQuery { limit: usize::MAX, ..SignupQuery::default() }).await
    }

    /// Finds a name that is on a plan in one store, and belongs to another tenant in the other.
    async fn find_conflict(
        &self,
        signups: &[Signup],
        shared: &Store,
    ) -> Result<Option<String>, StoreError> {
        let ids = BTreeMap::from_iter(signups.iter().map(|it| (it.name.clone(), it.id)));
        let mut names = BTreeSet::from_iter(self.tenants_without_plan().await?);
        names.extend(ids.keys().cloned());

        let on_plans = shared.signups.get(names.into_iter().collect()).await?.into_iter();
        let on_plans = on_plans.filter(|it| ids.get(&it.name) != Some(&it.id)).map(|it| it.name);
        let others = shared.tokens.tenants_without_plan().await?.into_iter();
        Ok(on_plans.chain(others.filter(|name| ids.contains_key(name))).next())
    }
}

fn read_page(sql: &Connection, now: i64, after: i64) -> Result<Vec<ImportedMessage>> {
    let mut select = sql.prepare_cached(SELECT_PAGE)?;
    let (mut page, mut bytes) = (Vec::new(), 0);
    for imported in select.query_map([now, after], read)? {
        let imported = imported?;
        bytes += stored_size(&imported.message);
        page.push(imported);
        if bytes >= MAX_PAGE_BYTES {
            break;
        }
    }
    Ok(page)
}

/// Leaves the tenant's name empty.
fn read(row: &Row<'_>) -> Result<ImportedMessage> {
    let (tenant_id, name) = (row.get("tenant_id")?, row.get("queue")?);
    Ok(ImportedMessage {
        queue: TenantQueue { tenant: String::new(), tenant_id, name },
        position: row.get("position")?,
        key: row.get("key")?,
        due_in_micros: row.get("due_in")?,
        deliveries: row.get("deliveries")?,
        first_received_at: row.get::<_, Option<i64>>("first_received_at")?.map(from_sql),
        message: read_message(row)?,
    })
}

//! Adds the usage from the sandbox's meters to the store, and tells the meters what all hosts have
//! used of each quota. See ADR 131.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_config::Config;
use pumphouse_contract::Clock;
use pumphouse_contract::metering::{Day, Metered};
use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::Sandbox;
use pumphouse_store::usage::{DailyUsage, UsageBatch, UsageQuery, UsageRow};

use crate::tenant_data::TenantData;

pub(crate) struct Metering {
    store: Arc<dyn DailyUsage>,
    sandbox: Sandbox,
    tenant_data: Arc<TenantData>,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

struct State {
    /// Each tenant as it last was in this host's configuration. A removed tenant keeps its old id
    /// here, so that its last calls never count for a successor.
    accounts: BTreeMap<String, Account>,
    /// By tenant, id and day.
    unsent: BTreeMap<(String, i64, Day), Metered>,
    /// The latest batch. Its rows are removed when the store has confirmed it.
    batch: UsageBatch,
    /// The tenants with a quota whose usage must be read again.
    outdated: BTreeSet<String>,
}

#[derive(Clone, PartialEq)]
struct Account {
    id: i64,
    month: Range<Day>,
    quota: Metered,
}

impl Metering {
    pub(crate) fn new(
        store: Arc<dyn DailyUsage>,
        sandbox: Sandbox,
        tenant_data: Arc<TenantData>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let state = State {
            accounts: BTreeMap::new(),
            unsent: BTreeMap::new(),
            batch: UsageBatch { writer: rand::random(), number: 0, rows: Vec::new() },
            outdated: BTreeSet::new(),
        };
        Self { store, sandbox, tenant_data, clock, state: Mutex::new(state) }
    }

    /// Empties the meters, and then gives them the quotas of this configuration.
    pub(crate) fn collect(&self, config: &Config) {
        let (mut state, today) = (self.state.lock(), Day::of(self.clock.wall()));
        let State { accounts, unsent, outdated, .. } = &mut *state;
        let id_of = |tenant: &str| self.tenant_data.records.id(tenant);

        for (tenant, used) in self.sandbox.take_metered() {
            let account = accounts.get(&tenant);
            if account.is_some_and(|it| it.quota != Metered::UNLIMITED) {
                outdated.insert(tenant.clone());
            }
            let id = account.map_or_else(|| id_of(&tenant), |it| it.id);
            unsent.entry((tenant, id, today)).or_default().add(used);
        }

        for (name, tenant) in &config.tenants {
            let new = Account { id: id_of(name), month: today.month(), quota: tenant.monthly };
            match accounts.get(name) {
                Some(old) if *old == new => continue,
                Some(old) if old.id != new.id => self.sandbox.forget_usage(name),
                Some(old) if old.month != new.month => {
                    self.sandbox.set_month(name, Metered::default())
                }
                Some(_) | None => {}
            }
            self.sandbox.set_quota(name, new.quota);
            if new.quota != Metered::UNLIMITED {
                outdated.insert(name.clone());
            }
            accounts.insert(name.clone(), new);
        }
    }

    /// Lets [`Self::read_months`] read every quota's usage, which other hosts may have changed.
    pub(crate) fn mark_all_outdated(&self) {
        let State { accounts, outdated, .. } = &mut *self.state.lock();
        let with_quota = accounts.iter().filter(|(_, it)| it.quota != Metered::UNLIMITED);
        outdated.extend(with_quota.map(|(name, _)| name.clone()));
    }

    /// Adds all collected usage to the store. Cancel-safe, but don't call it concurrently.
    pub(crate) async fn save(&self) -> Result<(), StoreError> {
        while let Some(batch) = self.next_batch() {
            self.store.add(batch).await?;
            self.state.lock().batch.rows.clear();
        }
        Ok(())
    }

    /// The store may have added a batch without confirming it, so that batch is repeated unchanged.
    fn next_batch(&self) -> Option<UsageBatch> {
        let State { unsent, batch, .. } = &mut *self.state.lock();
        if batch.rows.is_empty() && !unsent.is_empty() {
            let to_row =
                |((tenant, tenant_id, day), used)| UsageRow { tenant, tenant_id, day, used };
            batch.rows = mem::take(unsent).into_iter().map(to_row).collect();
            batch.number += 1;
        }
        (!batch.rows.is_empty()).then(|| batch.clone())
    }

    /// Tells the meters of the outdated tenants what the month's usage is. Cancel-safe. Don't call it
    /// during [`Self::save`], whose batch it could miss.
    pub(crate) async fn read_months(&self) -> Result<(), StoreError> {
        let tenants = self.outdated_accounts();
        if tenants.is_empty() {
            return Ok(());
        }
        let month = Day::of(self.clock.wall()).month();
        let query = UsageQuery {
            tenants: Some(tenants.keys().cloned().collect()),
            days: month.clone(),
            after: String::new(),
            limit: tenants.len(),
        };
        let mut totals = BTreeMap::from_iter(self.store.sum(query).await?);

        let State { accounts, unsent, batch, outdated } = &mut *self.state.lock();
        let unconfirmed = batch.rows.iter().map(|it| (&it.tenant, it.tenant_id, it.day, it.used));
        let unsent = unsent.iter().map(|((tenant, id, day), used)| (tenant, *id, *day, *used));
        for (tenant, id, day, used) in unconfirmed.chain(unsent) {
            if month.contains(&day) && accounts.get(tenant).is_some_and(|it| it.id == id) {
                totals.entry(tenant.clone()).or_default().add(used);
            }
        }

        for (tenant, asked_for) in tenants {
            // The answer is of no use if the month has ended meanwhile, or the tenant was erased.
            if accounts.get(&tenant) == Some(&asked_for) {
                self.sandbox.set_month(&tenant, totals.remove(&tenant).unwrap_or_default());
                outdated.remove(&tenant);
            }
        }
        Ok(())
    }

    fn outdated_accounts(&self) -> BTreeMap<String, Account> {
        let State { accounts, outdated, .. } = &*self.state.lock();
        outdated
            .iter()
            .filter_map(|name| Some((name.clone(), accounts.get(name)?.clone())))
            .collect()
    }
}

//! Adds the usage from the sandbox's meters to the store, and tells the meters what all hosts have
//! used of each quota. See ADR 131.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::Clock;
use pumphouse_contract::metering::{Day, Metered};
use pumphouse_contract::store::StoreError;
use pumphouse_sandbox::Sandbox;
use pumphouse_store::usage::{DailyUsage, UsageBatch, UsageQuery, UsageRow};

use crate::subscriptions::active::ActiveConfig;

/// How long a tenant's last calls may still add usage after it has gone to sleep.
const SLEEP_RETENTION: Duration = Duration::from_mins(1);

pub(crate) struct Metering {
    store: Arc<dyn DailyUsage>,
    sandbox: Sandbox,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    /// Locked during a request to the store, because a read during a write could miss the batch.
    exchanging: tokio::sync::Mutex<()>,
}

struct State {
    /// Each tenant as it last was in this host's configuration. A removed tenant keeps its old id
    /// here, so that its last calls never count for a successor.
    accounts: BTreeMap<String, Account>,
    /// The id of each tenant on a plan that has just gone to sleep, with the time. Its last calls
    /// may still run.
    asleep: BTreeMap<String, (i64, Instant)>,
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
    is_on_plan: bool,
}

impl Metering {
    pub(crate) fn new(store: Arc<dyn DailyUsage>, sandbox: Sandbox, clock: Arc<dyn Clock>) -> Self {
        let state = State {
            accounts: BTreeMap::new(),
            asleep: BTreeMap::new(),
            unsent: BTreeMap::new(),
            batch: UsageBatch { writer: rand::random(), number: 0, rows: Vec::new() },
            outdated: BTreeSet::new(),
        };
        Self { store, sandbox, clock, state: Mutex::new(state), exchanging: Default::default() }
    }

    /// Empties the meters, and then gives them the quotas of the file's configuration, and of a new
    /// month.
    pub(crate) fn collect(&self, file: &ActiveConfig) {
        let (mut state, today) = (self.state.lock(), Day::of(self.clock.wall()));
        let State { accounts, asleep, unsent, outdated, .. } = &mut *state;
        let id_of = |tenant: &str| file.tenant_data.records.id(tenant);

        for (tenant, used) in self.sandbox.take_metered() {
            let account = accounts.get(&tenant);
            if account.is_some_and(|it| it.quota != Metered::UNLIMITED) {
                outdated.insert(tenant.clone());
            }
            let id = account.map(|it| it.id).or_else(|| Some(asleep.get(&tenant)?.0));
            let id = id.unwrap_or_else(|| id_of(&tenant));
            unsent.entry((tenant, id, today)).or_default().add(used);
        }
        asleep.retain(|_, (_, since)| since.elapsed() < SLEEP_RETENTION);

        let month = today.month();
        let on_plans = accounts.iter().filter(|(_, it)| it.is_on_plan && it.month != month);
        let on_plans =
            on_plans.map(|(name, it)| (name.clone(), Account { month: month.clone(), ..*it }));
        for (name, account) in Vec::from_iter(on_plans) {
            self.set_account(&mut state, &name, account);
        }
        for (name, tenant) in &file.config.tenants {
            let (id, month, quota) = (id_of(name), month.clone(), tenant.monthly);
            self.set_account(&mut state, name, Account { id, month, quota, is_on_plan: false });
        }
    }

    fn set_account(&self, state: &mut State, name: &str, new: Account) {
        let asleep = state.asleep.remove(name);
        match state.accounts.get(name) {
            Some(old) if *old == new => return,
            Some(old) if old.id != new.id => self.sandbox.forget_usage(name),
            Some(old) if old.month != new.month => self.sandbox.set_month(name, Metered::default()),
            None if asleep.is_some_and(|(id, _)| id != new.id) => self.sandbox.forget_usage(name),
            Some(_) | None => {}
        }
        self.sandbox.set_quota(name, new.quota);
        if new.quota != Metered::UNLIMITED {
            state.outdated.insert(name.to_owned());
        }
        state.accounts.insert(name.to_owned(), new);
    }

    /// Starts to meter a tenant on a plan. Call [`Self::read_months`] before it gets messages.
    pub(crate) fn wake(&self, name: &str, id: i64, quota: Metered) {
        let month = Day::of(self.clock.wall()).month();
        self.set_account(
            &mut self.state.lock(),
            name,
            Account { id, month, quota, is_on_plan: true },
        );
    }

    pub(crate) fn sleep(&self, name: &str) {
        let mut state = self.state.lock();
        state.outdated.remove(name);
        if let Some(account) = state.accounts.remove(name) {
            state.asleep.insert(name.to_owned(), (account.id, Instant::now()));
        }
    }

    /// The tenants on plans that may be calling their handlers.
    pub(crate) fn tenants_on_plans(&self) -> Vec<String> {
        let State { accounts, .. } = &*self.state.lock();
        accounts.iter().filter(|(_, it)| it.is_on_plan).map(|(name, _)| name.clone()).collect()
    }

    /// Whether the sandbox knows this name as that of a tenant on a plan.
    pub(crate) fn is_on_plan(&self, name: &str) -> bool {
        let State { accounts, asleep, .. } = &*self.state.lock();
        asleep.contains_key(name) || accounts.get(name).is_some_and(|it| it.is_on_plan)
    }

    /// Lets [`Self::read_months`] read every quota's usage, which other hosts may have changed.
    pub(crate) fn mark_all_outdated(&self) {
        let State { accounts, outdated, .. } = &mut *self.state.lock();
        let with_quota = accounts.iter().filter(|(_, it)| it.quota != Metered::UNLIMITED);
        outdated.extend(with_quota.map(|(name, _)| name.clone()));
    }

    /// Adds all collected usage to the store. Cancel-safe.
    pub(crate) async fn save(&self) -> Result<(), StoreError> {
        let _exchanging = self.exchanging.lock().await;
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

    /// Tells the meters of the outdated tenants what the month's usage is. Cancel-safe.
    pub(crate) async fn read_months(&self) -> Result<(), StoreError> {
        let _exchanging = self.exchanging.lock().await;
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

        let State { accounts, unsent, batch, outdated, .. } = &mut *self.state.lock();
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

//! Adds, changes and erases the tenants on plans, for the admin API.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_admin::{AwakeGuard, PlanTenants, RemovalError, SignupResult};
use pumphouse_config::Config;
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::ports::{Actor, EffectiveTenant};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::dead_letters::{DeadLetters, Filter, JobRequest, Operation};
use pumphouse_store::signups::{
    AddResult, MAX_SIGNUPS, Signup, SignupChange, SignupQuery, SignupState,
};
use pumphouse_store::versions::DesiredState;
use tokio::time::{Instant, sleep, timeout};

use super::Plans;
use crate::error::{Error, run_blocking};
use crate::services::erasure::erase_messages;
use crate::services::{Services, report};
use crate::subscriptions::mover::overflow_cause;

/// How long a start or a reload waits for the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time in which every host reports a tenant that it has loaded, writes a tenant's last log
/// lines, and stops accepting a removed token.
const SETTLE_TIME: Duration = Duration::from_millis(1_500);
/// How long an erasure waits for the hosts to unload the tenant.
const UNLOAD_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

type Result<T> = std::result::Result<T, RemovalError>;

/// Refuses a configuration that has a tenant with the name of one on a plan, or that lacks a plan
/// that is in use.
pub(crate) async fn check_configuration(
    store: &pumphouse_store::Store,
    old: Option<&Config>,
    new: &Config,
) -> crate::error::Result<()> {
    let mut problems = Vec::new();
    let is_new = |name: &&String| old.is_none_or(|old| !old.tenants.contains_key(*name));
    let added = Vec::from_iter(new.tenants.keys().filter(is_new).cloned());
    // A host must be able to start without the store. `tasks/removal.rs` then checks the names.
    if !added.is_empty()
        && let Ok(Ok(taken)) = timeout(STORE_TIMEOUT, store.signups.get(added)).await
    {
        problems.extend(taken.into_iter().map(|Signup { name, plan, .. }| {
            format!("tenant {name} is already on the plan {plan}; choose another name, or erase it first")
        }));
    }

    // Without its plan, a tenant would still get messages, but never handle them.
    let removes_plan =
        old.is_some_and(|old| old.plans.keys().any(|it| !new.plans.contains_key(it)));
    if removes_plan || new.shared_subscriptions().next().is_some() {
        match timeout(STORE_TIMEOUT, store.signups.count_by_plan()).await {
            Ok(Ok(counts)) => {
                let missing = counts.iter().filter(|(plan, _)| !new.plans.contains_key(*plan));
                problems.extend(missing.map(|(plan, count)| {
                    format!("the plan {plan} still has tenants ({count}); keep it until you have moved them with `pumphouse tenants add`, or erased them")
                }));
            }
            Ok(Err(_)) | Err(_) if removes_plan => problems.push(
                "can't tell whether a removed plan still has tenants; reload again when the store works".to_owned(),
            ),
            Ok(Err(_)) | Err(_) => {}
        }
    }
    if problems.is_empty() { Ok(()) } else { Err(Error::Unusable(problems)) }
}

/// The admin API's way to the tenants on plans.
#[derive(Clone)]
pub(crate) struct SignupApi {
    pub(crate) plans: Arc<Plans>,
    pub(crate) dead_letters: Arc<dyn DeadLetters>,
}

impl SignupApi {
    fn services(&self) -> &Services {
        &self.plans.services
    }

    /// Makes sure that every host can run a new tenant with this name and plan.
    async fn check_hosts(&self, name: &str, plan: &str) -> Result<()> {
        let file = self.services().registry.active();
        if file.config.tenants.contains_key(name) {
            return Err(RemovalError::InFile);
        }
        if !file.config.plans.contains_key(plan) {
            let known = Vec::from_iter(file.config.plans.keys().cloned());
            return Err(RemovalError::UnknownPlan(plan.to_owned(), known));
        }

        let Some(cluster) = &self.services().store.cluster else { return Ok(()) };
        let reports = report::of_other_hosts(&**cluster, self.services()).await;
        match reports.host_without_plan(plan) {
            Some(host) => Err(RemovalError::PlanMissingOn(host.to_owned())),
            None if reports.has_tenant_in_file(name) => Err(RemovalError::InFile),
            None => Ok(()),
        }
    }

    /// Whether the store has tokens or data of a tenant that was removed from a file.
    async fn has_removed_tenant(&self, name: &str) -> std::result::Result<bool, StoreError> {
        let Services { store, tenant_data, .. } = self.services();
        if tenant_data.records.suspension(name).is_some() {
            return Ok(true);
        }

        let (tokens, histories, letters) = tokio::try_join!(
            store.tokens.list_of(name.to_owned()),
            store.versions.list_of(name.to_owned()),
            store.queues.page(name.to_owned(), 0, 1),
        )?;
        Ok(!tokens.is_empty()
            || histories.values().any(DesiredState::has_data)
            || !letters.is_empty()
            || tenant_data.secrets.has_tenant(name))
    }

    async fn sign_up(&self, name: &str, plan: &str) -> Result<(Signup, bool)> {
        self.check_hosts(name, plan).await?;
        let store = &self.services().store;
        loop {
            if let Some(signup) = self.plans.find(name).await? {
                if signup.plan == plan && signup.state != SignupState::Erasing {
                    return Ok((signup, false));
                }
                return Ok((self.change(name, SignupChange::Plan(plan.to_owned())).await?, false));
            }
            // A concurrent sign-up may have got its first token since the check above.
            if self.has_removed_tenant(name).await? && self.plans.find(name).await?.is_none() {
                return Err(RemovalError::HasRemovedTenant);
            }

            match store.signups.add(name.to_owned(), plan.to_owned(), MAX_SIGNUPS).await? {
                AddResult::Added => break,
                AddResult::Exists => {}
                AddResult::Full => return Err(RemovalError::TooMany(MAX_SIGNUPS)),
            }
        }

        // A tenant that left a file without other data may have left these.
        store.logs.erase_tenant(name.to_owned()).await?;
        store.tenants.erase_activity(name.to_owned()).await?;
        Ok((self.plans.find(name).await?.ok_or(RemovalError::Erasing)?, true))
    }

    async fn change(&self, name: &str, change: SignupChange) -> Result<Signup> {
        let changed = self.services().store.signups.change(name.to_owned(), change).await?;
        let signup = changed.ok_or(RemovalError::Erasing)?;
        self.apply(&signup);
        Ok(signup)
    }

    /// Applies a tenant's new row on this host. The others read it within a second.
    fn apply(&self, signup: &Signup) {
        for tenant in self.plans.all().iter().filter(|tenant| tenant.name == signup.name) {
            self.plans.follow(tenant, Some(signup.clone()));
        }
        self.plans.has_work.notify_one();
    }

    async fn erase(&self, mut signup: Signup) -> Result<()> {
        let (services, name) = (self.services(), signup.name.clone());
        let begin = SignupChange::State(SignupState::Erasing);
        // If the name has got a new tenant meanwhile, this erases that one.
        signup = services.store.signups.change(name.clone(), begin).await?.unwrap_or(signup);
        signup.state = SignupState::Erasing;
        self.apply(&signup);

        // Otherwise a call that is still running could leave a log line or a dead letter behind.
        if services.store.cluster.is_some() {
            sleep(SETTLE_TIME).await;
        }
        self.wait_until_unloaded(&name).await?;
        sleep(SETTLE_TIME).await;

        // A concurrent request may have finished the erasure, and the name may be in use again.
        if self.plans.find(&name).await?.is_none_or(|current| current.id != signup.id) {
            return Ok(());
        }
        self.discard_overflow(&name).await?;
        erase_messages(services, &name).await?;
        let (sandbox, tenant) = (services.sandbox.clone(), name.clone());
        let _ = run_blocking(move || sandbox.reset_tenant(&tenant, 0)).await;
        Ok(services.store.signups.remove(name, signup.id).await?)
    }

    /// Starts to discard the shared subscriptions' dead letters that didn't fit into the backlog.
    async fn discard_overflow(&self, name: &str) -> Result<()> {
        let file = self.services().registry.active();
        for (subscription, _) in file.config.shared_subscriptions() {
            let (subscription, text) =
                (Some(subscription.name.clone()), Some(overflow_cause(name)));
            let filter = Filter { subscription, text, ..Filter::default() };
            if self.dead_letters.list(filter.clone(), None, 1).await?.entries.is_empty() {
                continue;
            }

            let (operation, started_by) = (Operation::Discard, format!("the erasure of {name}"));
            let request = JobRequest { operation, filter, dry_run: false, started_by, token: None };
            self.dead_letters.start(request).await?.ok_or(RemovalError::Erasing)?;
        }
        Ok(())
    }

    async fn wait_until_unloaded(&self, name: &str) -> Result<()> {
        let deadline = Instant::now() + UNLOAD_TIMEOUT;
        loop {
            let reports = report::of_all_hosts(self.services()).await;
            let error = match reports.host_with_tenant(name) {
                Some(host) => RemovalError::StillLoaded(host.to_owned()),
                None if reports.is_complete() => return Ok(()),
                None => RemovalError::HostsUnknown,
            };
            if Instant::now() >= deadline {
                return Err(error);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl PlanTenants for SignupApi {
    fn wake<'a>(&'a self, name: &'a str, by: Actor) -> StoreResult<'a, Option<AwakeGuard>> {
        Box::pin(async move {
            if self.services().registry.active().config.plans.is_empty() {
                return Ok(None);
            }
            let is_wanted = |it: &Signup| by == Actor::Operator || it.state == SignupState::Active;
            Ok(self.plans.wake(name, is_wanted).await?.map(|guard| Arc::new(guard) as AwakeGuard))
        })
    }

    fn find<'a>(&'a self, name: &'a str) -> StoreResult<'a, Option<Signup>> {
        Box::pin(self.plans.find(name))
    }

    fn find_all(&self, names: Vec<String>) -> StoreResult<'_, Vec<Signup>> {
        if self.services().registry.active().config.plans.is_empty() {
            return Box::pin(async { Ok(Vec::new()) });
        }
        self.services().store.signups.get(names)
    }

    fn list(&self, query: SignupQuery) -> StoreResult<'_, Vec<Signup>> {
        if self.services().registry.active().config.plans.is_empty() {
            return Box::pin(async { Ok(Vec::new()) });
        }
        self.services().store.signups.list(query)
    }

    fn is_loaded(&self, name: &str) -> bool {
        self.services().metering.is_on_plan(name)
    }

    fn limits(&self, plan: &str) -> Option<EffectiveTenant> {
        self.services().registry.active().config.effective_plan(plan)
    }

    fn sign_up<'a>(&'a self, name: &'a str, plan: &'a str) -> SignupResult<'a, (Signup, bool)> {
        Box::pin(self.sign_up(name, plan))
    }

    fn change<'a>(&'a self, name: &'a str, change: SignupChange) -> SignupResult<'a, Signup> {
        Box::pin(self.change(name, change))
    }

    fn set_paused<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> SignupResult<'a, bool> {
        Box::pin(async move {
            let (shared, name) = split_tenant_subscription(subscription).unwrap_or_default();
            if !is_paused && self.services().registry.is_paused(shared) {
                return Err(RemovalError::SharedPause(shared.to_owned()));
            }
            let Some(tenant) = self.plans.wake(name, |_signup| true).await? else {
                return Ok(false);
            };
            let Some(queue) = tenant.queue(subscription) else { return Ok(false) };

            let change = SignupChange::Pause { queue: queue.name, is_paused, by };
            let changed = self.services().store.signups.change(name.to_owned(), change).await?;
            let Some(signup) = changed else { return Ok(false) };
            // The tenant's task might apply the pause only after this request has ended.
            tenant.tenant().apply_pauses(self.services(), &signup);
            self.plans.follow(tenant.tenant(), Some(signup));
            self.plans.has_work.notify_one();
            Ok(true)
        })
    }

    fn erase(&self, signup: Signup) -> SignupResult<'_, ()> {
        // The erasure goes on if the client disconnects.
        let api = self.clone();
        let task = tokio::spawn(async move { api.erase(signup).await });
        Box::pin(async { task.await.unwrap_or(Err(RemovalError::Erasing)) })
    }
}

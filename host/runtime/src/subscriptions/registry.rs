//! The subscriptions of a running host. Reloads change them, and the admin API shows them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_config::Subscription;
use pumphouse_contract::Outgoing;
use pumphouse_contract::names::{split_tenant_subscription, tenant_of};
use pumphouse_contract::ports::{
    Actor, BoxFuture, EffectiveConcurrency, EffectiveHandler, EffectiveLimits, EffectiveTenant,
    PublishError, QueuedMessage, Queues, SubscriptionStatus, Subscriptions, UnreadQueue,
};
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::cluster::Cluster;
use pumphouse_store::pauses::{PauseState, Pauses};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::active::ActiveConfig;
use super::depths;
use super::pauses::KnownPauses;
use super::subscription::SubscriptionState;
use crate::state_folder::last_known::StoredPause;

/// Adds a subscription's new outcomes to the timeline.
pub(crate) type CollectCounts = Arc<dyn Fn(&SubscriptionState) + Send + Sync>;

/// The subscriptions by name, and the active configuration.
pub(crate) struct Registry {
    subscriptions: Mutex<BTreeMap<String, Arc<SubscriptionState>>>,
    /// The subscriptions that a reload has replaced or removed. Each stays in this list until it
    /// has settled its messages.
    retired: Arc<Mutex<Vec<Arc<SubscriptionState>>>>,
    /// The configuration of the file.
    active: Mutex<Arc<ActiveConfig>>,
    /// Notified when a reload has replaced `active`.
    pub(crate) reloaded: Notify,
    /// The configuration of each awake tenant on a plan.
    awake: Mutex<BTreeMap<String, Arc<ActiveConfig>>>,
    /// The digest of the last file that was accepted, even if it changed nothing.
    config_digest: Mutex<String>,
    /// Why the last reload failed.
    reload_error: Mutex<Option<String>>,
    stored_pauses: Arc<dyn Pauses>,
    pauses: Mutex<KnownPauses>,
    /// When each hold in the store ends, by subscription. During a hold, a subscription starts no
    /// calls. The times are kept here so that a subscription that starts later gets its hold too.
    holds: Mutex<BTreeMap<String, Instant>>,
    collect_counts: CollectCounts,
    /// `host.shutdown_timeout` at the start. A reload doesn't change it.
    pub(crate) shutdown_timeout: Duration,
    /// Cancelled when the host stops.
    pub(crate) closing: CancellationToken,
}

impl Registry {
    pub(crate) fn new(
        active: Arc<ActiveConfig>,
        stored_pauses: Arc<dyn Pauses>,
        pauses: KnownPauses,
        collect_counts: CollectCounts,
    ) -> Self {
        Self {
            subscriptions: Mutex::default(),
            retired: Arc::default(),
            config_digest: Mutex::new(active.config.digest.clone()),
            shutdown_timeout: active.config.host.shutdown_timeout,
            active: Mutex::new(active),
            reloaded: Notify::new(),
            awake: Mutex::default(),
            reload_error: Mutex::default(),
            stored_pauses,
            pauses: Mutex::new(pauses),
            holds: Mutex::default(),
            collect_counts,
            closing: CancellationToken::new(),
        }
    }

    pub(crate) fn active(&self) -> Arc<ActiveConfig> {
        self.active.lock().clone()
    }

    /// The configuration that has a tenant: its own if it is awake on a plan, or else the file's.
    pub(crate) fn active_of(&self, tenant: &str) -> Arc<ActiveConfig> {
        let awake = self.awake.lock().get(tenant).cloned();
        awake.unwrap_or_else(|| self.active())
    }

    /// Like [`Self::active_of`], for the name of a subscription.
    pub(crate) fn active_with(&self, subscription: &str) -> Arc<ActiveConfig> {
        self.active_of(split_tenant_subscription(subscription).map_or("", |(_, tenant)| tenant))
    }

    /// The configuration of the file, followed by those of the awake tenants.
    pub(crate) fn all_active(&self) -> Vec<Arc<ActiveConfig>> {
        let file = self.active();
        [file].into_iter().chain(self.awake.lock().values().cloned()).collect()
    }

    /// The configuration that has `tenant`, or all if none is given.
    pub(crate) fn active_for(&self, tenant: Option<&str>) -> Vec<Arc<ActiveConfig>> {
        tenant.map_or_else(|| self.all_active(), |tenant| vec![self.active_of(tenant)])
    }

    pub(crate) fn add_awake(&self, tenant: &str, active: Arc<ActiveConfig>) {
        self.awake.lock().insert(tenant.to_owned(), active);
    }

    /// Removes an awake tenant with its subscriptions, and returns those.
    pub(crate) fn remove_awake(&self, tenant: &str) -> Vec<Arc<SubscriptionState>> {
        let Some(active) = self.awake.lock().remove(tenant) else { return Vec::new() };
        let states = active.config.subscriptions.iter().filter_map(|it| self.get(&it.name));
        let states = Vec::from_iter(states);
        for state in &states {
            self.remove(state.name());
            self.pauses.lock().set_of_plan_tenant(state.name(), None);
        }
        states
    }

    /// Applies the pause that the row of a tenant on a plan has for one of its subscriptions.
    pub(crate) fn set_paused_on_plan(&self, subscription: &str, paused_by: Option<Actor>) {
        let mut pauses = self.pauses.lock();
        let was_paused = pauses.is_paused(subscription);
        pauses.set_of_plan_tenant(subscription, paused_by);
        if pauses.is_paused(subscription) != was_paused {
            self.set_paused_here(&pauses, subscription, !was_paused);
        }
    }

    pub(crate) fn set_active(&self, active: Arc<ActiveConfig>) {
        self.set_config_digest(active.config.digest.clone());
        *self.active.lock() = active;
        self.reloaded.notify_one();
    }

    pub(crate) fn config_digest(&self) -> String {
        self.config_digest.lock().clone()
    }

    pub(crate) fn set_config_digest(&self, digest: String) {
        *self.config_digest.lock() = digest;
    }

    /// Adds a subscription whose pump hasn't started yet. If a subscription with the same name
    /// exists, retires it.
    pub(crate) fn insert(&self, subscription: &Subscription) -> Arc<SubscriptionState> {
        let Subscription { name, paused, .. } = subscription;
        let mut pauses = self.pauses.lock();
        let mut subscriptions = self.subscriptions.lock();
        if !subscriptions.contains_key(name) {
            pauses.forget_earlier_commands(name);
        }
        pauses.set_in_config(name, *paused);
        let is_paused = pauses.is_paused(name);

        let old = subscriptions.remove(name);
        if let Some(old) = &old {
            // Pause the old subscription too. Otherwise its retired pump would still call the
            // handler for the messages that it has already received.
            if is_paused {
                old.set_paused(true);
            }
            self.retire(old);
        }

        let new = Arc::new(SubscriptionState::new(subscription, old.as_deref()));
        new.set_paused(is_paused);
        new.set_hold(self.holds.lock().get(name).copied());
        subscriptions.insert(name.clone(), new.clone());
        new
    }

    /// Removes a subscription. Its running calls finish, and its other messages are released.
    pub(crate) fn remove(&self, name: &str) {
        let mut subscriptions = self.subscriptions.lock();
        if let Some(old) = subscriptions.remove(name) {
            // `retire` alone would still handle the messages that wait for a call. Draining first
            // releases them instead.
            old.drain();
            self.retire(&old);
        }
    }

    /// Lets a subscription finish its messages in the background, however long that takes.
    fn retire(&self, subscription: &Arc<SubscriptionState>) {
        // Add the subscription's outcomes to the charts now. Its replacement takes over the same
        // counters, but may belong to another tenant. If they were read later, that tenant's charts
        // would show these outcomes.
        (self.collect_counts)(subscription);
        subscription.retire();
        self.retired.lock().push(subscription.clone());

        let (subscription, retired) = (subscription.clone(), self.retired.clone());
        let (shutdown_timeout, collect_counts) =
            (self.shutdown_timeout, self.collect_counts.clone());
        tokio::spawn(async move {
            if let Some(pump) = subscription.pump() {
                pump.wait_until_finished().await;
            }
            subscription.stop(shutdown_timeout).await;
            collect_counts(&subscription);
            retired.lock().retain(|other| !Arc::ptr_eq(other, &subscription));
        });
    }

    pub(crate) fn get(&self, name: &str) -> Option<Arc<SubscriptionState>> {
        self.subscriptions.lock().get(name).cloned()
    }

    pub(crate) fn set_reload_error(&self, error: Option<String>) {
        *self.reload_error.lock() = error;
    }

    /// All subscriptions, so that callers can use them without holding the lock.
    pub(crate) fn all(&self) -> Vec<Arc<SubscriptionState>> {
        self.subscriptions.lock().values().cloned().collect()
    }

    /// Like [`Self::all`], but only those of `tenant`, if given.
    pub(crate) fn all_of(&self, tenant: Option<&str>) -> Vec<Arc<SubscriptionState>> {
        let subscriptions = self.subscriptions.lock();
        let own =
            subscriptions.values().filter(|it| tenant.is_none_or(|name| it.config.tenant == name));
        own.cloned().collect()
    }

    /// All subscriptions, followed by those that still finish their messages after a reload.
    pub(crate) fn all_with_retired(&self) -> Vec<Arc<SubscriptionState>> {
        self.with_retired_of(None)
    }

    /// Like [`Self::all_with_retired`], but only those of `tenant`, if given.
    pub(crate) fn with_retired_of(&self, tenant: Option<&str>) -> Vec<Arc<SubscriptionState>> {
        let (subscriptions, retired) = (self.subscriptions.lock(), self.retired.lock());
        let all = subscriptions.values().chain(retired.iter());
        all.filter(|it| tenant.is_none_or(|name| it.config.tenant == name)).cloned().collect()
    }

    pub(crate) fn is_paused(&self, subscription: &str) -> bool {
        self.pauses.lock().is_paused(subscription)
    }

    /// Whether this host has ever learned which subscriptions are paused.
    pub(crate) fn knows_pauses(&self) -> bool {
        self.pauses.lock().is_known()
    }

    /// Reads and applies the pauses, resumes and holds of other hosts.
    pub(crate) async fn refresh_pauses(&self, cluster: &dyn Cluster) -> Result<(), StoreError> {
        let unsaved = self.pauses.lock().unsaved();
        for (subscription, by) in unsaved {
            if self.set_paused(&subscription, true, by).await.is_err() {
                break;
            }
        }

        let own_writes = self.pauses.lock().own_writes();
        let stored = self.stored_pauses.list().await?;
        self.apply_pauses(&stored, own_writes);

        // Write back the pauses that the store has lost. Otherwise a new host wouldn't know about
        // them, and would run these subscriptions.
        let lost = self.pauses.lock().lost(&stored);
        for (subscription, pause) in lost {
            if cluster.restore_pause(&subscription, pause.revision, pause.by).await? {
                tracing::warn!(subscription, "lost pause restored in the shared store");
            }
        }
        Ok(())
    }

    /// Applies the pauses and holds that the store has answered with. `own_writes` is the number of
    /// pauses and resumes that this host had written before it asked. If the host has written
    /// another one since, the answer may be outdated, and is ignored.
    fn apply_pauses(&self, stored: &[PauseState], own_writes: u64) {
        let mut pauses = self.pauses.lock();
        if pauses.own_writes() != own_writes {
            return;
        }

        for subscription in pauses.merge_from_store(stored) {
            let is_paused = pauses.is_paused(subscription);
            let event = if is_paused { "subscription paused" } else { "subscription resumed" };
            tracing::info!(subscription, "{event} in the shared store");
            self.set_paused_here(&pauses, subscription, is_paused);
        }

        let held = stored.iter().filter(|pause| !pause.held_for.is_zero());
        let holds: BTreeMap<_, _> = held
            .map(|pause| (pause.subscription.clone(), Instant::now() + pause.held_for))
            .collect();
        for subscription in self.all() {
            subscription.set_hold(holds.get(subscription.name()).copied());
        }
        *self.holds.lock() = holds;
    }

    /// Applies a pause or a resume to the pumps. `pauses` must have the change already, if it is
    /// that of a shared subscription.
    fn set_paused_here(&self, pauses: &KnownPauses, name: &str, is_paused: bool) {
        for subscription in self.all_with_retired() {
            let shared = split_tenant_subscription(subscription.name()).map(|(shared, _)| shared);
            if subscription.name() == name {
                subscription.set_paused(is_paused);
            } else if shared == Some(name) {
                subscription.set_paused(pauses.is_paused(subscription.name()));
            }
        }
    }

    /// The depth of each subscription's source, without a request to any broker.
    pub(crate) fn last_depths(&self, tenant: Option<&str>) -> BTreeMap<String, u64> {
        let mut depths = depths::of_embedded_sources(&self.active(), tenant);
        let measured = self.all_of(tenant).into_iter();
        depths.extend(measured.filter_map(|it| Some((it.name().to_owned(), it.source_depth()?))));
        depths
    }

    pub(crate) fn warn_about_unread_queues(&self) {
        for queue in self.unread_queues().iter().filter(|queue| !queue.is_destination) {
            tracing::warn!(
                queue = queue.name,
                messages = queue.messages,
                "queue has messages but no subscription"
            );
        }
    }

    fn queues(&self, queue: &str) -> Result<Arc<dyn Queues>, PublishError> {
        let missing =
            || PublishError::Missing(queue.to_owned(), "this host has no embedded broker".into());
        self.active().connections.queues().ok_or_else(missing)
    }
}

impl Subscriptions for Registry {
    fn list(&self) -> Vec<SubscriptionStatus> {
        statuses(self.all_with_retired())
    }

    fn list_of(&self, tenant: &str) -> Vec<SubscriptionStatus> {
        statuses(self.with_retired_of(Some(tenant)))
    }

    fn rejected_configuration(&self) -> Option<String> {
        self.reload_error.lock().clone()
    }

    fn depths<'a>(&'a self, tenant: Option<&'a str>) -> BoxFuture<'a, BTreeMap<String, u64>> {
        Box::pin(async move {
            let all = self.active_for(tenant);
            let depths = join_all(all.iter().map(|active| depths::of_sources(active, tenant)));
            depths.await.into_iter().flatten().collect()
        })
    }

    fn warnings(&self, tenant: Option<&str>) -> BTreeMap<String, Vec<String>> {
        self.all_of(tenant)
            .iter()
            .map(|state| (state.name().to_owned(), state.warnings()))
            .collect()
    }

    fn unread_queues(&self) -> Vec<UnreadQueue> {
        depths::unread_queues(&self.active())
    }

    fn is_paused_by_operator(&self, name: &str) -> bool {
        self.pauses.lock().forbids(name, Actor::Tenant)
    }

    fn set_paused<'a>(
        &'a self,
        name: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, bool> {
        Box::pin(async move {
            {
                let mut pauses = self.pauses.lock();
                if pauses.forbids(name, by) {
                    pauses.forget_unsaved_of_tenant(name);
                    return Ok(false);
                }
                // Apply the change on this host without waiting for the store, which may be slow or
                // unavailable. Only a tenant's resume must wait for the store, because the operator
                // may just have paused the subscription on another host.
                if is_paused || by == Actor::Operator {
                    pauses.set_locally(name, is_paused, by);
                    self.set_paused_here(&pauses, name, is_paused);
                }
            }

            let written = self.stored_pauses.set(name, is_paused, by).await;
            let mut pauses = self.pauses.lock();
            // While the write ran, a later command may have replaced this one. So both checks below
            // look at the current state.
            if pauses.forbids(name, by) {
                return Ok(false);
            }
            if written.is_err() && pauses.is_paused(name) == is_paused {
                pauses.record_failed_write(name, is_paused, by);
            }
            let Some(revision) = written? else { return Ok(false) };

            // While the write ran, this host may have applied an older pause, resume or hold from
            // the store. This command is newer, so it overrides them.
            if pauses.is_paused(name) != is_paused {
                pauses.set_locally(name, is_paused, by);
                self.set_paused_here(&pauses, name, is_paused);
            } else if !is_paused && let Some(pump) = self.get(name).and_then(|state| state.pump()) {
                pump.end_hold();
            }
            pauses.record_own_write(name, StoredPause { is_paused, by, revision });
            Ok(true)
        })
    }
}

impl EffectiveLimits for Registry {
    fn tenant(&self, name: &str) -> Option<EffectiveTenant> {
        self.active_of(name).config.effective_tenant(name)
    }

    fn handler(&self, name: &str) -> Option<EffectiveHandler> {
        self.active_of(tenant_of(name)).config.effective_handler(name)
    }

    fn concurrency(&self, tenant: Option<&str>) -> BTreeMap<String, EffectiveConcurrency> {
        let all = self.active_for(tenant).into_iter();
        all.flat_map(|active| active.config.effective_concurrency(tenant)).collect()
    }
}

impl Queues for Registry {
    fn publish<'a>(
        &'a self,
        queue: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<String, PublishError>> {
        Box::pin(async move { self.queues(queue)?.publish(queue, message).await })
    }

    fn peek<'a>(
        &'a self,
        queue: &'a str,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<QueuedMessage>, PublishError>> {
        Box::pin(async move { self.queues(queue)?.peek(queue, max).await })
    }

    fn purge<'a>(&'a self, queue: &'a str) -> BoxFuture<'a, Result<usize, PublishError>> {
        Box::pin(async move { self.queues(queue)?.purge(queue).await })
    }
}

/// The status of each name. A retired subscription adds its messages to its replacement's.
fn statuses(subscriptions: Vec<Arc<SubscriptionState>>) -> Vec<SubscriptionStatus> {
    let mut by_name = BTreeMap::<String, SubscriptionStatus>::new();
    for subscription in subscriptions {
        let status = subscription.status();
        match by_name.entry(status.name.clone()) {
            Entry::Vacant(entry) => {
                entry.insert(status);
            }
            Entry::Occupied(entry) => {
                let current = entry.into_mut();
                current.in_flight += status.in_flight;
                current.oldest_in_progress =
                    current.oldest_in_progress.max(status.oldest_in_progress);
            }
        }
    }
    by_name.into_values().collect()
}

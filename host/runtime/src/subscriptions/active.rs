//! The configuration that a running host uses.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_config::{Config, Endpoint, LimitName, RejectionDestination, Subscription};
use pumphouse_contract::SubscriptionInfo;
use pumphouse_contract::scopes::Scopes;
use pumphouse_contract::store::StoreError;
use pumphouse_pump::{RateLimiter, SharedLimit, SpareCalls};
use tokio::sync::OnceCell;

use super::first_name;
use super::membership::Membership;
use crate::connections::Connections;
use crate::handlers::ManagedHandlers;
use crate::tenant_data::TenantData;

/// The tenant or subscription that has a `messages_rate`.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RateOwner {
    Subscription(String),
    Tenant(String),
}

/// A configuration with everything that was opened for it: that of the file, which a reload
/// replaces, or that of an awake tenant on a plan.
pub(crate) struct ActiveConfig {
    pub(crate) config: Config,
    pub(crate) connections: Connections,
    pub(crate) handlers: ManagedHandlers,
    /// What its tenants have put into the store.
    pub(crate) tenant_data: Arc<TenantData>,
    /// The limits on concurrent calls, by the name of the tenant or handler.
    pub(crate) limits: BTreeMap<String, Arc<SharedLimit>>,
    pub(crate) spare_calls: BTreeMap<LimitName, Arc<SpareCalls>>,
    pub(crate) rate_limiters: BTreeMap<RateOwner, Arc<RateLimiter>>,
    /// Each subscription's source, limits and retry settings, from the configuration alone. The
    /// warnings about risky settings are based on them.
    pub(crate) subscription_infos: Vec<SubscriptionInfo>,
    /// The dead-letter queues, by their names in the index of dead letters.
    pub(crate) destinations: BTreeMap<String, RejectionDestination>,
    queue_names: OnceCell<BTreeMap<String, String>>,
}

impl ActiveConfig {
    /// Reuses the old configuration's concurrency limits, and its rate limiters whose rate is
    /// unchanged. During a reload, old and new pumps run at the same time, and must count towards
    /// the same limits.
    pub(crate) fn new(
        config: Config,
        connections: Connections,
        handlers: ManagedHandlers,
        tenant_data: Arc<TenantData>,
        membership: &Membership,
        old: Option<&Self>,
    ) -> Arc<Self> {
        let of_tenants =
            config.tenants.iter().map(|(name, tenant)| (name, tenant.limits.instances));
        let of_handlers =
            config.handlers.iter().map(|(name, handler)| (name, handler.limits.concurrency));
        let limits = of_tenants.chain(of_handlers).filter_map(|(name, max)| {
            let max = max?;
            let reused = old.and_then(|old| old.limits.get(name)).cloned();
            let limit = reused.unwrap_or_else(|| Arc::new(SharedLimit::new(max)));
            limit.set_max(max);
            Some((name.clone(), limit))
        });
        let spare_calls = config.spare_calls().into_iter().map(|(limit, calls)| {
            let reused = old.and_then(|old| old.spare_calls.get(&limit)).cloned();
            let spare = reused.unwrap_or_default();
            spare.set(calls);
            (limit, spare)
        });
        let spare_calls = spare_calls.collect();
        let (limits, rate_limiters) = (limits.collect(), rate_limiters(&config, membership, old));
        let (subscription_infos, destinations) = (config.facts(), config.rejection_destinations());
        Arc::new(Self {
            config,
            connections,
            handlers,
            tenant_data,
            limits,
            spare_calls,
            rate_limiters,
            subscription_infos,
            destinations,
            queue_names: OnceCell::new(),
        })
    }

    /// The name of each shared subscription's queue in the tenants' backlogs. It stays the same if
    /// the subscription is renamed.
    pub(crate) async fn queue_names(
        &self,
        scopes: &dyn Scopes,
    ) -> Result<&BTreeMap<String, String>, StoreError> {
        let find = async || {
            let mut names = BTreeMap::new();
            for subscription in self.config.subscriptions.iter().filter(|it| it.shared.is_some()) {
                let queue = first_name::of_queue(scopes, &self.config, subscription).await?;
                names.insert(subscription.name.clone(), queue);
            }
            Ok(names)
        };
        self.queue_names.get_or_try_init(find).await
    }

    /// Applies its copy of the tenants' data to its handlers.
    pub(crate) fn update_handlers(&self) {
        self.handlers.values().for_each(|handler| handler.update());
    }

    pub(crate) fn subscription(&self, name: &str) -> Option<&Subscription> {
        self.config.subscriptions.iter().find(|subscription| subscription.name == name)
    }

    /// The name of a rejection destination in the index of dead letters.
    pub(crate) fn destination_name(&self, endpoint: &Endpoint) -> Option<&String> {
        let mut destinations = self.destinations.iter();
        destinations.find(|(_, it)| it.endpoints.contains(endpoint)).map(|(name, _)| name)
    }

    pub(crate) fn subscription_info(&self, subscription: &str) -> Option<&SubscriptionInfo> {
        self.subscription_infos.iter().find(|info| info.name == subscription)
    }
}

fn rate_limiters(
    config: &Config,
    membership: &Membership,
    old: Option<&ActiveConfig>,
) -> BTreeMap<RateOwner, Arc<RateLimiter>> {
    let tenants = config.tenants.iter();
    let tenants = tenants.map(|(name, it)| (RateOwner::Tenant(name.clone()), it.messages_rate));
    let subscriptions = config.subscriptions.iter();
    let subscriptions =
        subscriptions.map(|it| (RateOwner::Subscription(it.name.clone()), it.messages_rate));

    let mut limiters = BTreeMap::new();
    for (owner, rate) in tenants.chain(subscriptions) {
        let Some(rate) = rate else { continue };
        let limiter = match old.and_then(|old| old.rate_limiters.get(&owner)) {
            Some(limiter) if limiter.rate() == rate => limiter.clone(),
            Some(_) | None => Arc::new(RateLimiter::divided_by(rate, membership.living_hosts())),
        };
        limiters.insert(owner, limiter);
    }
    limiters
}

//! The steps that erase a tenant. [`erase_messages`] serves any tenant. One in a file also has pauses
//! and embedded queues, which [`UsedNames`] finds.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use pumphouse_config::{Config, Endpoint};
use pumphouse_contract::names::ALL_TENANTS;
use pumphouse_contract::ports::{Actor, PublishError, Queues, Subscriptions};
use pumphouse_contract::scopes::{ScopeOwner, ScopeRecord};
use pumphouse_contract::store::StoreError;
use pumphouse_store::unsent;

use super::Services;

const ERASED_PER_REQUEST: usize = 1_000;

/// The key of the [`Use`]s among the store's records of scopes. No handler can have this name,
/// because it lacks a slash.
const USES: &str = "uses";
/// The `source` in the record of a use whose tenant was erased.
const ERASED: &str = "erased";

/// Erases a tenant's log lines, dead letters, charts and marks. Returns whether it had any lines or
/// dead letters.
pub(crate) async fn erase_messages(services: &Services, tenant: &str) -> Result<bool, StoreError> {
    let store = &services.store;
    let had_lines = store.logs.erase_tenant(tenant.to_owned()).await?;
    let had_unsent = empty_queues(services, &unsent::owner_name(tenant)).await?;
    let had_queues = empty_queues(services, tenant).await?;
    let had_letters = store.dead_letters.erase_tenant(tenant.to_owned()).await?;
    store.dead_letters.erase_deleted().await?;

    services.erase_activity(tenant);
    store.tenants.erase_activity(tenant.to_owned()).await?;
    Ok(had_lines || had_unsent || had_queues || had_letters)
}

/// Returns whether the tenant's queues in the store had any messages.
async fn empty_queues(services: &Services, tenant: &str) -> Result<bool, StoreError> {
    let queues = &services.store.queues;
    let mut position = 0;
    loop {
        let page = queues.page(tenant.to_owned(), position, ERASED_PER_REQUEST).await?;
        let Some(last) = page.last() else { return Ok(position > 0) };
        position = last.position;
        let ids = page.into_iter().map(|queued| queued.message.id).collect();
        queues.remove(tenant.to_owned(), ids).await?;
    }
}

/// A name that a tenant has in the file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    tenant: String,
    kind: Kind,
    name: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Subscription,
    /// An embedded queue with the tenant's messages or dead letters.
    Queue,
    /// An embedded queue in `grants.publish`. Its messages are meant for others.
    Grant,
}

impl Kind {
    /// The name in the store.
    fn label(self) -> &'static str {
        match self {
            Self::Subscription => "subscription",
            Self::Queue => "queue",
            Self::Grant => "grant",
        }
    }
}

impl Use {
    fn all_in(config: &Config) -> BTreeSet<Self> {
        let new = |tenant: &str, kind, name: &str| Self {
            tenant: tenant.to_owned(),
            kind,
            name: name.to_owned(),
        };
        let embedded = |tenant: &str, kind, endpoint: &Endpoint| {
            endpoint.connection.is_embedded().then(|| new(tenant, kind, &endpoint.name))
        };

        let mut uses = BTreeSet::new();
        for it in &config.subscriptions {
            uses.insert(new(&it.tenant, Kind::Subscription, &it.name));
            let queues = it.sinks().map(|(_, sink)| &sink.endpoint).chain([&it.source.endpoint]);
            uses.extend(queues.filter_map(|queue| embedded(&it.tenant, Kind::Queue, queue)));
        }

        let in_plans = config.plans.values().flat_map(|plan| plan.handlers.values());
        let handlers = config.handlers.values().map(|it| (it.tenant.as_str(), it));
        for (tenant, handler) in handlers.chain(in_plans.map(|it| (ALL_TENANTS, it))) {
            let queues = handler.grants.publish.values();
            uses.extend(queues.filter_map(|queue| embedded(tenant, Kind::Grant, queue)));
        }
        uses
    }

    fn has_same_target(&self, other: &Self) -> bool {
        self.name == other.name
            && (self.kind == Kind::Subscription) == (other.kind == Kind::Subscription)
    }

    fn to_record(&self, is_erased: bool) -> ScopeRecord {
        let source = if is_erased { ERASED } else { "" }.to_owned();
        ScopeRecord {
            first_name: format!("{} {} {}", self.tenant, self.kind.label(), self.name),
            owner: ScopeOwner { name: String::new(), source },
        }
    }

    /// An unknown kind counts as a grant, which protects a queue and never empties it.
    fn from_record(record: &ScopeRecord) -> Option<Self> {
        let (tenant, rest) = record.first_name.split_once(' ')?;
        let (label, name) = rest.split_once(' ')?;
        let kind = [Kind::Subscription, Kind::Queue].into_iter().find(|it| it.label() == label);
        Some(Self {
            tenant: tenant.to_owned(),
            kind: kind.unwrap_or(Kind::Grant),
            name: name.to_owned(),
        })
    }
}

/// Records in the store which subscriptions and embedded queues each tenant has had, because the
/// file no longer names them when the tenant is erased.
#[derive(Default)]
pub(crate) struct UsedNames {
    /// The uses that the store may lack.
    unsaved: Mutex<BTreeSet<Use>>,
    /// Locked while the records are written.
    writing: tokio::sync::Mutex<()>,
}

impl UsedNames {
    /// Notes the names in a configuration, for [`Self::save`].
    pub(crate) fn add(&self, config: &Config) {
        self.unsaved.lock().extend(Use::all_in(config));
    }

    pub(crate) async fn save(&self, services: &Services) -> Result<(), StoreError> {
        let _writing = self.writing.lock().await;
        let unsaved = self.unsaved.lock().clone();
        if unsaved.is_empty() {
            return Ok(());
        }

        let stored = read_uses(services).await?;
        for used in unsaved {
            if stored.get(&used).is_none_or(|is_erased| *is_erased) {
                services.store.scopes.save(USES, &used.to_record(false)).await?;
            }
            self.unsaved.lock().remove(&used);
        }
        Ok(())
    }

    /// Resumes a removed tenant's subscriptions, and empties its embedded queues on this host. Skips
    /// those that the configuration has, or that another tenant has had and isn't erased. Returns
    /// whether there was any pause or message.
    ///
    /// The records stay, so that a repeat can finish the work: on another host, or when the other
    /// tenant is gone.
    pub(crate) async fn erase(
        &self,
        services: &Services,
        tenant: &str,
    ) -> Result<bool, StoreError> {
        self.save(services).await?;
        let _writing = self.writing.lock().await;
        let stored = read_uses(services).await?;

        let mut had_any = false;
        for used in stored.keys().filter(|it| it.tenant == tenant) {
            // A reload may have happened during the previous step.
            let mut others = Use::all_in(&services.registry.active().config);
            others.extend(self.unsaved.lock().iter().cloned());
            let recorded = stored.iter().filter(|(it, erased)| it.tenant != tenant && !**erased);
            let mut others = others.iter().chain(recorded.map(|(it, _)| it));
            let other = others.find(|it| it.has_same_target(used));

            had_any |= match used.kind {
                Kind::Subscription => resume(services, used, other).await?,
                Kind::Queue => purge(services, used, other).await?,
                Kind::Grant => false,
            };
            services.store.scopes.save(USES, &used.to_record(true)).await?;
        }
        Ok(had_any)
    }
}

/// All recorded uses, each with whether its tenant was erased since.
async fn read_uses(services: &Services) -> Result<BTreeMap<Use, bool>, StoreError> {
    let records = services.store.scopes.list(USES).await?;
    let read = |it: &ScopeRecord| Some((Use::from_record(it)?, it.owner.source == ERASED));
    Ok(records.iter().filter_map(read).collect())
}

/// Ends a subscription's pause or hold, unless it has an `other` use. Returns whether it did.
async fn resume(services: &Services, used: &Use, other: Option<&Use>) -> Result<bool, StoreError> {
    let Use { tenant, name: subscription, .. } = used;
    let mut pauses = services.store.pauses.list().await?;
    pauses.retain(|it| it.subscription == *subscription);
    if pauses.iter().all(|it| !it.is_paused && it.held_for.is_zero()) {
        return Ok(false);
    }

    if let Some(Use { tenant: also_used_by, .. }) = other {
        tracing::warn!(tenant, subscription, also_used_by, "pause of erased tenant kept");
        return Ok(false);
    }
    services.registry.set_paused(subscription, false, Actor::Operator).await
}

/// Empties an embedded queue, unless it has an `other` use. Returns whether it deleted a message.
async fn purge(services: &Services, used: &Use, other: Option<&Use>) -> Result<bool, StoreError> {
    let Use { tenant, name: queue, .. } = used;
    if let Some(Use { tenant: also_used_by, .. }) = other {
        let depths = services.registry.active().connections.embedded_depths();
        if let Some(&messages @ 1..) = depths.get(queue) {
            tracing::warn!(tenant, queue, messages, also_used_by, "queue of erased tenant kept");
        }
        return Ok(false);
    }

    match services.registry.purge(queue).await {
        Ok(0) | Err(PublishError::Missing(..)) => Ok(false),
        Ok(messages) => {
            tracing::info!(target: "pumphouse::audit", tenant, queue, messages, "queue of erased tenant emptied");
            Ok(true)
        }
        Err(error) => {
            Err(StoreError { location: "embedded broker".to_owned(), text: error.to_string() })
        }
    }
}

//! Assembles the parts of a subscription's pump from the configuration and the host's services.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::SinkConfig;
use pumphouse_config::{Binding, MOVE_DEADLINE};
use pumphouse_contract::Clock;
use pumphouse_contract::names::{ALL_TENANTS, split_tenant_subscription, tenant_subscription};
use pumphouse_contract::ports::{Database, Handler, Observer, Sink, Tracer};
use pumphouse_dead_letters::{IndexedDepths, IndexingSink};
use pumphouse_pump::{
    BindingSettings, CrashGuard, Deduplicate, EffectGrants, Routing, Settings, Sinks, Subscription,
    Tail,
};
use pumphouse_store::Store;
use pumphouse_store::unsent::QueuedUnsent;
use pumphouse_telemetry::{Metrics, Subscription as Labels};

use super::active::{ActiveConfig, RateOwner};
use super::membership::Membership;
use super::mover::{Mover, OnMoved};
use super::registry::Registry;
use super::subscription::SubscriptionState;
use crate::connections::databases::DatabasePools;
use crate::connections::{Endpoints, GrantedSinks};

/// Maximum time that a receive waits for messages. A stopping host waits for its last receive, so
/// this must be shorter than the ten seconds after which `docker stop` kills the host.
const RECEIVE_WAIT: Duration = Duration::from_secs(8);
/// How much longer than its wait for messages a receive may take before the pump gives up on it.
/// For example, a receive that waits 8 s for messages must answer within 13 s. This margin is
/// shorter than every broker's own timeout, so the pump's timer fires first, and a request without
/// an answer counts as a receive timeout.
const RECEIVE_MARGIN: Duration = Duration::from_secs(5);

/// Changes a subscription before its pump starts.
pub(crate) type Customize = Arc<dyn Fn(&mut Subscription) + Send + Sync>;

/// Starts pumps, and has the parts that all of them share. It outlasts a reload.
pub(crate) struct PumpFactory {
    pub(crate) registry: Arc<Registry>,
    pub(crate) membership: Arc<Membership>,
    pub(crate) store: Store,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) databases: DatabasePools,
    pub(crate) metrics: Metrics,
    pub(crate) tracer: Option<Arc<dyn Tracer>>,
    pub(crate) indexed_depths: Arc<IndexedDepths>,
    pub(crate) tail: Arc<Tail>,
    pub(crate) customize: Option<Customize>,
    /// Set before the first subscription starts.
    pub(crate) on_moved: OnceLock<OnMoved>,
    /// Locked during the call for a suspect message, so that only one suspect runs at a time
    /// (C-17).
    pub(crate) suspect_lock: Arc<tokio::sync::Mutex<()>>,
    /// The subscriptions for which the host has already warned that `max_deliveries` has no effect
    /// (F-3).
    pub(crate) warned_uncounted: Mutex<BTreeSet<String>>,
}

/// The databases of the handlers that have one, by the handler's full name.
pub(super) type Databases = BTreeMap<String, Arc<dyn Database>>;

/// With `deduplicate`: the subscription's [first name](super::first_name) for each handler.
pub(super) type FirstNames = BTreeMap<String, String>;

/// What a subscription has once it has waited for all that it needs.
pub(super) struct Assembler<'a> {
    pub(super) state: &'a SubscriptionState,
    pub(super) factory: &'a PumpFactory,
    pub(super) active: &'a ActiveConfig,
    pub(super) databases: Databases,
    pub(super) first_names: FirstNames,
    /// The handler of a shared subscription.
    pub(super) mover: Option<Mover>,
}

impl Assembler<'_> {
    /// Collects everything that the pump needs.
    pub(super) fn assemble(&self, endpoints: Endpoints, routing: Routing) -> Option<Subscription> {
        let Self { state, factory, active, .. } = self;
        let subscription = &state.config;
        let pumphouse_config::Subscription { name, tenant, source, .. } = subscription;

        let handler = &subscription.handler_name();
        let (system, source) = (endpoints.source.capabilities().system, &source.endpoint.name);
        let shared_names = shared_labels(subscription);
        let labels = match &shared_names {
            Some((name, handler)) => Labels { name, tenant: ALL_TENANTS, handler, system, source },
            None => Labels { name, tenant, handler, system, source },
        };
        let native_limit = endpoints.broker_info.native_limit.or(subscription.native_limit());
        let observer = factory.metrics.subscription(labels, native_limit);

        let mut bindings = Vec::new();
        for (binding, sinks) in subscription.bindings.iter().zip(&endpoints.publishes_to) {
            let labels = Labels { handler: &binding.handler, ..labels };
            let observer = match subscription.single_handler() {
                Some(_) => observer.clone(),
                None => factory.metrics.binding(labels, native_limit),
            };
            bindings.push(match &self.mover {
                Some(mover) => move_with(mover, observer),
                None => self.assemble_binding(binding, sinks, observer)?,
            });
        }

        let rate_owners =
            [RateOwner::Subscription(name.clone()), RateOwner::Tenant(tenant.clone())];
        let rate_limiters = rate_owners.iter().filter_map(|owner| active.rate_limiters.get(owner));
        let spare_calls = active.config.growth_limits(subscription).map(|limits| {
            limits.iter().filter_map(|limit| active.spare_calls.get(limit)).cloned().collect()
        });
        // Only one host at a time runs a tenant on a plan, so no other must learn of its holds.
        let shares_holds = factory.store.cluster.is_some() && shared_names.is_none();
        Some(Subscription {
            name: name.as_str().into(),
            source_name: subscription.source.endpoint.name.as_str().into(),
            settings: self.settings(),
            source: endpoints.source,
            retention: state.retention.clone(),
            bindings,
            routing,
            sinks: self.with_index(endpoints.sinks),
            limits: active.limits.get(tenant).into_iter().cloned().collect(),
            spare_calls,
            rate_limiters: rate_limiters.cloned().collect(),
            on_hold: shares_holds.then(|| factory.membership.on_hold(name)),
            observer,
            tracer: factory.tracer.clone(),
            message_memory: active.connections.message_memory().clone(),
            tail: factory.tail.clone(),
            clock: factory.clock.clone(),
        })
    }

    fn assemble_binding(
        &self,
        Binding { handler, condition, .. }: &Binding,
        destinations: &GrantedSinks,
        observer: Arc<dyn Observer>,
    ) -> Option<BindingSettings> {
        let Self { state, factory, active, databases, first_names, .. } = self;
        let config = active.config.handlers.get(handler)?;
        // The scope separates this binding's rows in the store, such as its records of handled
        // messages, from those of other bindings.
        let scope = |name: &str| format!("{}/{name}/{handler}", state.config.tenant).into();

        Some(BindingSettings {
            handler: active.handlers.get(handler)?.loaded.clone() as Arc<dyn Handler>,
            condition: condition.clone(),
            deadline: config.limits.deadline,
            grants: EffectGrants {
                destinations: destinations.clone(),
                database: databases.get(handler).cloned(),
                max_connections: config.grants.database.as_ref().map(|it| it.max_connections),
                repeats_writes: config.grants.database.as_ref().is_some_and(|it| it.repeats_writes),
                unsent: Some(Arc::new(QueuedUnsent(factory.store.queues.clone()))),
            },
            deduplicate: first_names.get(handler).and_then(|name| self.deduplicate(scope(name))),
            crash_guard: Some(CrashGuard {
                store: factory.store.keys.clone(),
                scope: scope(&state.config.name),
                suspect_lock: factory.suspect_lock.clone(),
            }),
            limit: active.limits.get(handler).cloned(),
            observer,
        })
    }

    /// Makes the destinations record rejected messages in the index of dead letters.
    fn with_index(&self, sinks: Sinks) -> Sinks {
        let wrap = |(sink, config): (Arc<dyn Sink>, &SinkConfig)| -> Arc<dyn Sink> {
            let Some(name) = self.active.destination_name(&config.endpoint) else { return sink };
            let index = self.factory.store.dead_letters.clone();
            Arc::new(IndexingSink { sink, destination: name.clone(), index })
        };

        let pumphouse_config::Subscription { dead_letter, invalid_message, .. } =
            &self.state.config;
        Sinks {
            dead_letter: sinks.dead_letter.zip(dead_letter.as_ref()).map(wrap),
            invalid_message: sinks.invalid_message.zip(invalid_message.as_ref()).map(wrap),
            fallback: sinks.fallback.zip(dead_letter.as_ref()).map(wrap),
            is_route_broken: sinks.is_route_broken,
        }
    }

    fn settings(&self) -> Settings {
        let subscription = &self.state.config;
        Settings {
            concurrency: subscription.concurrency,
            batch: subscription.batch,
            policy: subscription.policy.clone(),
            reads_dead_letters: subscription.reads_dead_letters,
            lease: subscription.lease(&self.active.config.handlers),
            // A stopping pump waits for its open receive request, and then needs time for the
            // messages that the request returns. So the request gets at most half of the shutdown
            // timeout.
            receive_wait: RECEIVE_WAIT.min(self.factory.registry.shutdown_timeout / 2),
            receive_margin: RECEIVE_MARGIN,
        }
    }

    fn deduplicate(&self, scope: Arc<str>) -> Option<Deduplicate> {
        let settings = self.state.config.deduplicate.as_ref()?;
        Some(Deduplicate {
            store: self.factory.store.keys.clone(),
            scope,
            key: settings.key.clone(),
            ttl: settings.ttl,
        })
    }
}

/// The subscription and the handler in the metrics of a tenant on a plan. All such tenants share
/// them, because a series for each would be too many.
fn shared_labels(subscription: &pumphouse_config::Subscription) -> Option<(String, String)> {
    let (shared, tenant) = split_tenant_subscription(&subscription.name)?;
    let handler = subscription.handler_name().replacen(tenant, ALL_TENANTS, 1);
    Some((tenant_subscription(shared, ALL_TENANTS), handler))
}

fn move_with(mover: &Mover, observer: Arc<dyn Observer>) -> BindingSettings {
    BindingSettings {
        handler: Arc::new(mover.clone()),
        condition: Default::default(),
        deadline: MOVE_DEADLINE,
        grants: EffectGrants::default(),
        deduplicate: None,
        crash_guard: None,
        limit: None,
        observer,
    }
}

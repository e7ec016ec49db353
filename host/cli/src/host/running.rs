//! Starts the subscriptions of a running host.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use pumphouse_config::{Config, DeduplicationKey, Provision, UNCOUNTED};
use pumphouse_contract::findings::budget_unenforceable;
use pumphouse_contract::ports::{Handler, State};
use pumphouse_contract::{Backoff, Clock, Count, Jitter, JitterSample, SubscriptionFacts};
use pumphouse_pump::{
    CrashGuard, Deduplicate, KeySource, Pump, RateLimiter, Settings, SharedLimit, Subscription,
};
use pumphouse_sandbox::Sandbox;
use pumphouse_telemetry::Metrics;

use crate::host::depths;
use crate::host::handlers::Loaded;
use crate::host::slot::Slot;
use crate::host::transports::{OpenSource, SharedSinks, Transports, WireError, Wired};

/// Delay between attempts to open a subscription while its broker is unavailable.
const OPEN_BACKOFF: Backoff =
    Backoff { base: Duration::from_secs(1), max: Duration::from_secs(30), jitter: Jitter::Full };
/// Delay between checks for a missing source, and between attempts to create it again.
const FURNISH_BACKOFF: Backoff =
    Backoff { base: Duration::from_secs(2), max: Duration::from_secs(30), jitter: Jitter::Full };
/// How often to check whether a handler has been loaded.
const HANDLER_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum duration of one attempt to open a subscription.
const OPEN_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum time that a receive waits for messages.
const RECEIVE_WAIT: Duration = Duration::from_secs(20);
/// How much longer than its wait a receive may take. Shorter than every transport's own timeout, so that a request
/// without an answer counts as a receive timeout.
const RECEIVE_MARGIN: Duration = Duration::from_secs(5);

/// Parts of the host that survive a reload.
#[derive(Clone)]
pub(crate) struct Common {
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) sandbox: Sandbox,
    pub(crate) state: Arc<dyn State>,
    pub(crate) metrics: Metrics,
    pub(crate) shutdown_timeout: Duration,
    /// Locked while a message is handled that may have crashed the host before (C-17).
    suspect_lock: Arc<tokio::sync::Mutex<()>>,
    /// Subscriptions for which finding F-3 was logged.
    said: Arc<Mutex<BTreeSet<String>>>,
}

impl Common {
    pub(crate) fn new(
        clock: Arc<dyn Clock>,
        sandbox: Sandbox,
        state: Arc<dyn State>,
        metrics: Metrics,
        shutdown_timeout: Duration,
    ) -> Self {
        Self {
            clock,
            sandbox,
            state,
            metrics,
            shutdown_timeout,
            suspect_lock: Arc::default(),
            said: Arc::default(),
        }
    }
}

/// The active configuration with everything that was opened for it.
#[derive(Clone)]
pub(crate) struct InForce {
    pub(crate) config: Arc<Config>,
    pub(crate) transports: Transports,
    pub(crate) handlers: Loaded,
    /// The limits on concurrent calls, by the name of the tenant or handler.
    limits: BTreeMap<String, Arc<SharedLimit>>,
    rate_limiters: BTreeMap<String, Arc<RateLimiter>>,
    facts: Vec<SubscriptionFacts>,
}

impl InForce {
    /// Reuses existing concurrency limits and unchanged rate limiters, so that they also apply during the reload.
    pub(crate) fn new(
        config: Arc<Config>,
        transports: Transports,
        handlers: Loaded,
        before: Option<&Self>,
    ) -> Self {
        let tenants = config.tenants.keys().map(|name| (name, config.concurrency_of(name)));
        let own = config.handlers.values().map(|one| (&one.name, one.limits.concurrency));
        let limited = tenants.chain(own).filter_map(|(name, limit)| {
            let limit = limit? as usize;
            let kept = before.and_then(|before| before.limits.get(name)).cloned();
            kept.iter().for_each(|kept| kept.set_max(limit));
            Some((name.clone(), kept.unwrap_or_else(|| Arc::new(SharedLimit::new(limit)))))
        });
        let limits = limited.collect();
        let paced = config.tenants.keys().filter_map(|tenant| {
            let rate = config.rate_of(tenant)?;
            let kept = before.and_then(|before| before.rate_limiters.get(tenant));
            let kept = kept.filter(|pace| pace.per_second() == rate).cloned();
            Some((tenant.clone(), kept.unwrap_or_else(|| Arc::new(RateLimiter::new(rate)))))
        });
        let rate_limiters = paced.collect();
        let facts = config.facts();
        Self { config, transports, handlers, limits, rate_limiters, facts }
    }

    fn find(&self, name: &str) -> Option<&pumphouse_config::Subscription> {
        self.config.subscriptions.iter().find(|one| one.name == name)
    }
}

/// Tries once to open a subscription's source and destinations.
pub(crate) async fn attempt(
    config: &Config,
    subscription: &pumphouse_config::Subscription,
    transports: &Transports,
    shared: &SharedSinks,
) -> Result<Wired, WireError> {
    let wired = transports.wire(config, subscription, shared);
    tokio::time::timeout(OPEN_TIMEOUT, wired).await.unwrap_or_else(|_| {
        Err(WireError { away: true, text: "its broker did not answer in time".to_owned() })
    })
}

/// Opens and starts one subscription.
#[derive(Clone)]
pub(crate) struct Opening {
    name: String,
    common: Common,
    in_force: Arc<InForce>,
}

impl Opening {
    pub(crate) fn new(name: &str, common: &Common, in_force: &Arc<InForce>) -> Self {
        Self { name: name.to_owned(), common: common.clone(), in_force: Arc::clone(in_force) }
    }

    /// Creates the subscription's slot. If the broker is unavailable, a task retries until the slot is stopped.
    pub(crate) fn slot(self, first: Result<Wired, WireError>) -> Arc<Slot> {
        let handler = self.in_force.find(&self.name).map(|one| one.handler.clone());
        let slot = Arc::new(Slot::new(&self.name, &handler.unwrap_or_default()));
        match first {
            Ok(wired) => drop(tokio::spawn(self.start_with_handler(slot.clone(), wired))),
            Err(error) => {
                self.report(&slot, &error);
                tokio::spawn(self.keep_trying(slot.clone()));
            }
        }
        slot
    }

    /// Starts the pump when the handler has been loaded. Receiving earlier would cost the messages deliveries.
    async fn start_with_handler(self, slot: Arc<Slot>, wired: Wired) {
        while let Some(problem) = self.handler_problem() {
            slot.waits(problem);
            tokio::select! {
                () = slot.stopping.cancelled() => return,
                () = tokio::time::sleep(HANDLER_INTERVAL) => {}
            }
        }
        self.start(&slot, wired);
    }

    /// Why the handler can't be called yet. `None` if it can.
    fn handler_problem(&self) -> Option<String> {
        let name = &self.in_force.find(&self.name)?.handler;
        let handler = self.in_force.handlers.get(name)?;
        if handler.current().is_some() {
            return None;
        }
        let problem = handler.status().problem;
        let problem = problem.unwrap_or_else(|| "its component is still being loaded".to_owned());
        Some(format!("handler {name} can't be called: {problem}"))
    }

    async fn keep_trying(self, slot: Arc<Slot>) {
        let mut failures = 0;
        loop {
            let roll = JitterSample::new(0.5 + rand::random::<f64>() / 2.0);
            tokio::select! {
                () = slot.stopping.cancelled() => return,
                () = tokio::time::sleep(OPEN_BACKOFF.after(Count(failures), roll)) => {}
            }
            let Some(subscription) = self.in_force.find(&self.name) else { return };
            let InForce { config, transports, .. } = &*self.in_force;
            match attempt(config, subscription, transports, &SharedSinks::default()).await {
                Ok(wired) => return self.start_with_handler(slot, wired).await,
                Err(error) => self.report(&slot, &error),
            }
            failures = failures.saturating_add(1);
        }
    }

    fn report(&self, slot: &Slot, error: &WireError) {
        if slot.waits(error.text.clone()) {
            tracing::warn!(
                subscription = self.name,
                problem = error.text,
                "subscription not started"
            );
        }
    }

    /// Creates the source again if it disappears while the host runs. For example, a restarted emulator is empty.
    /// Only for sources with `provision = "create"`.
    async fn keep_furnished(self, slot: Arc<Slot>) {
        let mut failures = 0;
        loop {
            let roll = JitterSample::new(0.5 + rand::random::<f64>() / 2.0);
            tokio::select! {
                () = slot.stopping.cancelled() => return,
                () = tokio::time::sleep(FURNISH_BACKOFF.after(Count(failures), roll)) => {}
            }
            if !slot.is_source_missing() {
                failures = 0;
                continue;
            }
            failures = failures.saturating_add(1);
            self.furnish().await;
        }
    }

    async fn furnish(&self) {
        let Some(subscription) = self.in_force.find(&self.name) else { return };
        let InForce { config, transports, .. } = &*self.in_force;
        match attempt(config, subscription, transports, &SharedSinks::default()).await {
            // The running pump keeps its source, which works again now.
            Ok(_) => tracing::warn!(
                subscription = self.name,
                "missing source created again: its messages are lost"
            ),
            Err(error) => tracing::debug!(
                subscription = self.name,
                problem = error.text,
                "missing source not created"
            ),
        }
    }

    fn start(&self, slot: &Arc<Slot>, wired: Wired) {
        self.say_unenforceable(&wired);
        let Some(subscription) = self.subscription(wired) else { return };
        let (metrics, stop) = (self.common.metrics.clone(), slot.stopping.clone());
        tokio::spawn(depths::watch(self.name.clone(), subscription.sinks.clone(), metrics, stop));
        slot.pump(subscription.source.clone(), || Pump::start(subscription));
        let config = &self.in_force.config;
        let source = self.in_force.find(&self.name).map(|one| &one.source);
        if source.is_some_and(|source| config.provision_of(source) == Provision::Create) {
            tokio::spawn(self.clone().keep_furnished(slot.clone()));
        }
    }

    /// F-3: logs the finding with what the broker reported, once per subscription and process.
    fn say_unenforceable(&self, wired: &Wired) {
        let facts = &self.in_force.facts;
        let one = facts.iter().find(|facts| facts.name == self.name);
        let one = one.map(|one| with_broker_facts(one, wired));
        let Some(text) = one.and_then(|one| budget_unenforceable(&one, facts)) else { return };
        let mut said = self.common.said.lock().unwrap_or_else(PoisonError::into_inner);
        if said.insert(self.name.clone()) {
            tracing::warn!(subscription = self.name, rule = "F-3", finding = text, "finding");
        }
    }

    fn subscription(&self, wired: Wired) -> Option<Subscription> {
        let one = self.in_force.find(&self.name)?;
        let handler = self.in_force.handlers.get(&one.handler)?;
        let system = wired.opened.source.capabilities().system;
        let source = one.source.spelled();
        let observer = self.common.metrics.subscription(pumphouse_telemetry::Subscription {
            name: &one.name,
            tenant: &one.tenant,
            handler: &one.handler,
            system,
            source,
        });
        Some(Subscription {
            name: one.name.as_str().into(),
            source_name: source.into(),
            settings: self.settings(one)?,
            source: wired.opened.source,
            handler: handler.clone() as Arc<dyn Handler>,
            sinks: wired.sinks,
            deduplicate: self.deduplicate(one),
            crash_guard: Some(self.crash_guard(one)),
            limits: self.limits(one),
            rate_limiter: self.in_force.rate_limiters.get(&one.tenant).cloned(),
            observer,
            clock: self.common.clock.clone(),
        })
    }

    /// The limits of the handler and its tenant, in this order.
    fn limits(&self, one: &pumphouse_config::Subscription) -> Vec<Arc<SharedLimit>> {
        let names = [&one.handler, &one.tenant];
        names.into_iter().filter_map(|name| self.in_force.limits.get(name).cloned()).collect()
    }

    fn crash_guard(&self, one: &pumphouse_config::Subscription) -> CrashGuard {
        CrashGuard {
            state: self.common.state.clone(),
            scope: scope(one),
            suspect_lock: self.common.suspect_lock.clone(),
        }
    }

    fn settings(&self, one: &pumphouse_config::Subscription) -> Option<Settings> {
        Some(Settings {
            concurrency: one.concurrency as usize,
            policy: one.policy.clone(),
            reads_dead_letters: one.reads_dead_letters,
            lease: self.in_force.config.lease_of(one)?,
            // A drain waits for the open receive request, and then needs time for the messages it returns.
            receive_wait: RECEIVE_WAIT.min(self.common.shutdown_timeout / 2),
            receive_margin: RECEIVE_MARGIN,
        })
    }

    fn deduplicate(&self, one: &pumphouse_config::Subscription) -> Option<Deduplicate> {
        let settings = one.deduplicate.as_ref()?;
        Some(Deduplicate {
            state: self.common.state.clone(),
            scope: scope(one),
            key: match &settings.key {
                DeduplicationKey::Id => KeySource::Id,
                DeduplicationKey::Header(name) => KeySource::Header(name.clone()),
            },
            ttl: settings.ttl,
        })
    }
}

/// Separates the subscription's entries in the state store from those of others.
fn scope(one: &pumphouse_config::Subscription) -> Arc<str> {
    format!("{}/{}/{}", one.tenant, one.name, one.handler).into()
}

/// Adds what the broker reported to the facts behind F-2, F-3 and F-7. The source decides whether deliveries are
/// counted, not the configuration: the broker's dead-letter policy may differ from the configured one.
pub(crate) fn with_broker_facts(facts: &SubscriptionFacts, wired: &Wired) -> SubscriptionFacts {
    let OpenSource { source, native_limit, advisory_limit, retention } = &wired.opened;
    let counts = source.capabilities().count_advances;
    SubscriptionFacts {
        native_limit: native_limit.or(facts.native_limit).filter(|_| counts),
        count_stands_still: (!counts).then(|| UNCOUNTED.to_owned()),
        advisory_limit: advisory_limit.or(facts.advisory_limit),
        retention: retention.or(facts.retention),
        ..facts.clone()
    }
}

#[cfg(test)]
#[cfg(feature = "pubsub")]
mod tests {
    use super::*;
    use crate::host::transports::build;
    use pumphouse_contract::{Rule, review};
    use pumphouse_pump::SystemClock;

    const NATIVE: &str =
        "native = { max_delivery_attempts = 5, dead_letter.topic = \"orders-native\" }";

    /// With `assume`, nothing connects to the endpoint, so it needn't exist.
    fn config(native: &str) -> Config {
        let text = format!(
            "[pubsub]\nproject = \"demo\"\nendpoint = \"http://127.0.0.1:9\"\nprovision = \"assume\"\n[tenants.acme.handlers.orders]\ncomponent = \"orders.wasm\"\n[subscriptions.orders]\nsource.pubsub.subscription = \"orders-work\"\nhandler = \"acme/orders\"\nmax_deliveries = 3\ndead_letter.pubsub.topic = \"orders-dead\"\n{native}\n"
        );
        let loaded = pumphouse_config::parse(&text, std::path::Path::new("p.toml"), &build());
        loaded.expect("a sound configuration").config
    }

    async fn wired(config: &Config) -> Wired {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let transports = Transports::open(config, &clock).await.expect("a client");
        let subscription = config.subscriptions.first().expect("one");
        attempt(config, subscription, &transports, &SharedSinks::default())
            .await
            .expect("nothing was asked")
    }

    /// F-3: the source's report takes precedence over the configuration, with and without a policy.
    #[tokio::test]
    async fn f_3_the_source_says_whether_deliveries_are_counted() {
        let (with, without) = (config(NATIVE), config(""));
        for (written, found, rules) in [
            (&with, &with, vec![]),
            (&without, &without, vec![Rule::F3]),
            (&without, &with, vec![]),
            (&with, &without, vec![Rule::F3]),
        ] {
            let facts = written.facts();
            let known = with_broker_facts(facts.first().expect("one"), &wired(found).await);
            let said: Vec<Rule> =
                review(std::slice::from_ref(&known)).iter().map(|one| one.rule).collect();
            assert_eq!(said, rules);
            assert_eq!(
                known.native_limit.is_some(),
                written.subscriptions[0].native.is_some() && rules.is_empty()
            );
        }
    }

    /// A pull uses the subscription's lease, so the source needs it when it is created.
    #[test]
    fn the_lease_is_that_of_the_handler_and_its_destinations() {
        let config = config(NATIVE);
        let lease = config.lease_of(&config.subscriptions[0]);
        assert_eq!(lease.map(|lease| lease.length()), Some(Duration::from_secs(40)));
    }
}

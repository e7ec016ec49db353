//! Starts the pump of one subscription as soon as its broker, its database and its handler are
//! available.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::findings::budget_unenforceable;
use pumphouse_contract::ports::{Database, Handler, Sink};
use pumphouse_contract::{Backoff, Jitter, SubscriptionInfo};
use pumphouse_dead_letters::IndexingSink;
use pumphouse_pump::{
    BindingSettings, CrashGuard, Deduplicate, EffectGrants, Routing, Settings, Sinks, Subscription,
};
use pumphouse_transport::{OpenError, Provision, SinkConfig};
use tokio::time::timeout;

use crate::active::{ActiveConfig, RateOwner, Services};
use crate::connections::{Endpoints, SharedSinks};
use crate::open::{Attempt, log_broker_findings, try_open, with_broker_info};
use crate::subscription::SubscriptionState;
use crate::{depths, validation};

/// Delay between attempts to open a subscription that can't be opened yet.
const OPEN_BACKOFF: Backoff =
    Backoff { base: Duration::from_secs(1), max: Duration::from_secs(30), jitter: Jitter::Equal };
/// Delay between checks for a missing source, and between attempts to create it again.
const RECREATE_BACKOFF: Backoff = Backoff { base: Duration::from_secs(2), ..OPEN_BACKOFF };
/// How often to check whether the handler and the pauses are available.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum duration of one check of the handler's database.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time that a receive waits for messages.
const RECEIVE_WAIT: Duration = Duration::from_secs(20);
/// How much longer than its wait a receive may take. Shorter than every transport's own timeout, so
/// that a request without an answer counts as a receive timeout.
const RECEIVE_MARGIN: Duration = Duration::from_secs(5);

/// Starts a subscription in the background. Retries until it succeeds or the subscription is
/// stopped.
pub(crate) fn start(
    attempt: Attempt,
    state: &Arc<SubscriptionState>,
    services: &Services,
    active: &Arc<ActiveConfig>,
) {
    let starter = Starter {
        subscription: attempt.subscription.clone(),
        state: state.clone(),
        services: services.clone(),
        active: active.clone(),
    };
    tokio::spawn(starter.run(attempt));
}

struct Starter {
    subscription: pumphouse_config::Subscription,
    state: Arc<SubscriptionState>,
    services: Services,
    active: Arc<ActiveConfig>,
}

// Methods that wait return `None` if the subscription is stopped meanwhile.
impl Starter {
    async fn run(self, first_attempt: Attempt) -> Option<()> {
        let handler = self.active.config.handlers.get(&self.subscription.handler)?;
        let database = self.services.databases.get(handler);
        let database = database.inspect_err(|problem| self.report_database(problem)).ok()?;

        let result = self.state.stopping.run_until_cancelled(first_attempt.result()).await?;
        let endpoints = self.wait_for_broker(result).await?;
        log_broker_findings(self.active.facts_of(self.name())?, &self.facts(&endpoints)?);
        depths::spawn_for_source(&self.subscription.source, &self.state, &self.active);
        self.wait_for_pauses().await?;
        if let Some(database) = &database {
            self.wait_for_database(database.as_ref()).await?;
        }
        self.wait_for_handler().await?;
        self.warn_if_uncounted(&endpoints);
        let stopping = &self.state.stopping;
        depths::spawn(&self.subscription, &endpoints, &self.active, &self.services, stopping);
        validation::spawn(&self.subscription, &self.state, &self.active);

        let mut parts = self.assemble(endpoints, database)?;
        if let Some(customize) = &self.services.customize {
            customize(&mut parts);
        }
        self.state.start_pump(parts);

        if self.subscription.source.endpoint.provision == Provision::Create {
            self.recreate_source_when_missing().await;
        }
        Some(())
    }

    async fn wait_for_broker(&self, mut result: Result<Endpoints, OpenError>) -> Option<Endpoints> {
        let mut failures = 0;
        loop {
            let problem = match result {
                Ok(endpoints) => return Some(endpoints),
                Err(error) => error.message,
            };
            self.report(&problem);
            self.sleep(OPEN_BACKOFF.reconnect_delay(failures, rand::random())).await?;
            result = self.open().await;
            failures = failures.saturating_add(1);
        }
    }

    /// A wrong URL or role must show before the first message arrives.
    async fn wait_for_database(&self, database: &dyn Database) -> Option<()> {
        let needs_marks = self.subscription.deduplicate.is_some();
        let mut failures = 0;
        loop {
            let check = timeout(DATABASE_TIMEOUT, database.check(needs_marks));
            match self.state.stopping.run_until_cancelled(check).await? {
                Ok(Ok(())) => return Some(()),
                Ok(Err(error)) => self.report_database(&error.0),
                Err(_) => self.report_database("it did not answer in time"),
            }
            self.sleep(OPEN_BACKOFF.reconnect_delay(failures, rand::random())).await?;
            failures = failures.saturating_add(1);
        }
    }

    fn report_database(&self, problem: &str) {
        let handler = &self.subscription.handler;
        self.report(&format!("the database of {handler} can't be used: {problem}"));
    }

    /// Shows why the subscription waits, and logs each new reason.
    fn report(&self, problem: &str) {
        if self.state.set_problem(problem.to_owned()) {
            tracing::warn!(subscription = self.name(), problem, "subscription not started");
        }
    }

    /// Receiving before the handler has its component, its secrets and its AWS keys would cost
    /// the messages deliveries.
    async fn wait_for_handler(&self) -> Option<()> {
        let name = &self.subscription.handler;
        let handler = self.active.handlers.get(name)?;
        while !handler.is_callable() {
            let problem = handler.status().problem;
            if problem.is_none() && self.services.followers.is_undeployed(name) {
                self.state.set_undeployed();
            } else {
                let problem = problem.as_deref().unwrap_or("its component is still being loaded");
                self.state.set_problem(format!("handler {name} can't be called: {problem}"));
            }
            self.sleep(POLL_INTERVAL).await?;
        }
        Some(())
    }

    /// A new host can't know whether the subscription is paused until it has reached the store.
    async fn wait_for_pauses(&self) -> Option<()> {
        while let Some(error) = self.services.membership.pauses_unknown_because() {
            self.state
                .set_problem(format!("this host doesn't know yet whether it is paused: {error}"));
            self.sleep(POLL_INTERVAL).await?;
        }
        Some(())
    }

    /// Creates the source again if it disappears while the host runs. For example, a restarted
    /// emulator is empty.
    async fn recreate_source_when_missing(&self) {
        let subscription = self.name();
        let mut attempts = 0;
        while self.sleep(RECREATE_BACKOFF.reconnect_delay(attempts, rand::random())).await.is_some()
        {
            if !self.state.is_source_missing() {
                attempts = 0;
                continue;
            }
            attempts = attempts.saturating_add(1);
            match self.open().await {
                // The running pump keeps its source, which works again now.
                Ok(_) => tracing::warn!(
                    subscription,
                    "missing source created again: its messages are lost"
                ),
                Err(error) => tracing::debug!(
                    subscription,
                    problem = error.message,
                    "missing source not created"
                ),
            }
        }
    }

    /// The subscription as the rules see it, with what its broker reported.
    fn facts(&self, endpoints: &Endpoints) -> Option<SubscriptionInfo> {
        let offline = self.active.facts_of(self.name())?;
        let Endpoints { source, broker_info, .. } = endpoints;
        Some(with_broker_info(offline, &self.subscription, broker_info, source.capabilities()))
    }

    /// Logs finding F-3 with what the broker reported, once per subscription and process.
    fn warn_if_uncounted(&self, endpoints: &Endpoints) {
        let all = &self.active.facts;
        let Some(facts) = self.facts(endpoints) else { return };
        let Some(finding) = budget_unenforceable(&facts, all) else { return };
        let mut warned = self.services.warned_uncounted.lock();
        if warned.insert(self.name().to_owned()) {
            tracing::warn!(subscription = self.name(), rule = "F-3", finding, "finding");
        }
    }

    /// Collects everything that the pump needs.
    fn assemble(
        &self,
        endpoints: Endpoints,
        database: Option<Arc<dyn Database>>,
    ) -> Option<Subscription> {
        let Self { subscription, services, active, .. } = self;
        let pumphouse_config::Subscription { name, tenant, handler, .. } = subscription;
        let system = endpoints.source.capabilities().system;
        let source = subscription.source.endpoint.name.as_str();
        let labels = pumphouse_telemetry::Subscription { name, tenant, handler, system, source };
        let native_limit = endpoints.broker_info.native_limit.or(subscription.native_limit());
        // Separates the subscription's entries in the state store from those of others.
        let scope: Arc<str> = format!("{tenant}/{name}/{handler}").into();
        let rate_owners =
            [RateOwner::Subscription(name.clone()), RateOwner::Tenant(tenant.clone())];
        let rate_limiters = rate_owners.iter().filter_map(|owner| active.rate_limiters.get(owner));
        let grants = &active.config.handlers.get(handler)?.grants;
        let max_connections = grants.database.as_ref().map(|database| database.max_connections);
        let observer = services.metrics.subscription_with_native_limit(labels, native_limit);
        let settings = self.settings()?;
        let binding = BindingSettings {
            deduplicate: self.deduplicate(&scope),
            grants: EffectGrants {
                destinations: endpoints.publishes_to,
                database,
                max_connections,
            },
            crash_guard: Some(CrashGuard {
                state: services.store.state.clone(),
                scope,
                suspect_lock: services.suspect_lock.clone(),
            }),
            limit: active.limits.get(handler).cloned(),
            ..BindingSettings::new(
                active.handlers.get(handler)?.clone() as Arc<dyn Handler>,
                settings.lease.deadline,
                observer.clone(),
            )
        };
        Some(Subscription {
            name: name.as_str().into(),
            source_name: source.into(),
            settings,
            source: endpoints.source,
            bindings: vec![binding],
            routing: Routing::default(),
            sinks: self.with_index(endpoints.sinks),
            limits: active.limits.get(tenant).cloned().into_iter().collect(),
            rate_limiters: rate_limiters.cloned().collect(),
            on_hold: services.store.cluster.is_some().then(|| services.membership.on_hold(name)),
            observer,
            tracer: services.tracer.clone(),
            tail: services.tail.clone(),
            clock: services.clock.clone(),
        })
    }

    /// Makes the destinations record rejected messages in the index of dead letters.
    fn with_index(&self, sinks: Sinks) -> Sinks {
        let wrap = |(sink, config): (Arc<dyn Sink>, &SinkConfig)| -> Arc<dyn Sink> {
            let Some(name) = self.active.destination_name(&config.endpoint) else { return sink };
            let index = self.services.store.dead_letters.clone();
            Arc::new(IndexingSink { sink, destination: name.clone(), index })
        };

        let pumphouse_config::Subscription { dead_letter, invalid_message, .. } =
            &self.subscription;
        Sinks {
            dead_letter: sinks.dead_letter.zip(dead_letter.as_ref()).map(wrap),
            invalid_message: sinks.invalid_message.zip(invalid_message.as_ref()).map(wrap),
        }
    }

    fn settings(&self) -> Option<Settings> {
        let subscription = &self.subscription;
        Some(Settings {
            concurrency: subscription.concurrency,
            policy: subscription.policy.clone(),
            circuit_breaker: subscription.circuit_breaker,
            reads_dead_letters: subscription.reads_dead_letters,
            lease: self.active.config.handlers.get(&subscription.handler)?.lease(),
            // A drain waits for the open receive request, and then needs time for the messages it
            // returns.
            receive_wait: RECEIVE_WAIT.min(self.services.shutdown_timeout / 2),
            receive_margin: RECEIVE_MARGIN,
        })
    }

    fn deduplicate(&self, scope: &Arc<str>) -> Option<Deduplicate> {
        let settings = self.subscription.deduplicate.as_ref()?;
        Some(Deduplicate {
            state: self.services.store.state.clone(),
            scope: scope.clone(),
            key: settings.key.clone(),
            ttl: settings.ttl,
        })
    }

    async fn open(&self) -> Result<Endpoints, OpenError> {
        try_open(&self.subscription, &self.active.connections, &SharedSinks::default()).await
    }

    async fn sleep(&self, delay: Duration) -> Option<()> {
        self.state.stopping.run_until_cancelled(tokio::time::sleep(delay)).await
    }

    fn name(&self) -> &str {
        &self.subscription.name
    }
}

//! Starts the pump of one subscription as soon as its broker, its databases and its handlers are
//! available.

use std::fmt::Display;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_broker_common::OpenError;
use pumphouse_contract::findings::budget_unenforceable;
use pumphouse_contract::ports::Database;
use pumphouse_contract::store::StoreError;
use pumphouse_contract::{Backoff, Jitter, SubscriptionInfo};
use pumphouse_pump::Routing;
use pumphouse_sandbox::LoadedHandler;
use tokio::time::{Instant, timeout, timeout_at};

use super::active::ActiveConfig;
use super::factory::{Assembler, Databases, FirstNames, PumpFactory};
use super::mover::Mover;
use super::subscription::SubscriptionState;
use super::{depths, first_name, validation};
use crate::connections::open::{OpenAttempt, try_open, with_broker_info};
use crate::connections::{Endpoints, SharedSinks};

/// Delay between attempts to open a subscription that can't be opened yet.
const OPEN_BACKOFF: Backoff =
    Backoff { base: Duration::from_secs(1), max: Duration::from_secs(30), jitter: Jitter::Equal };
/// How often a waiting subscription checks whether its handlers can be called, and whether the host
/// knows the pauses. After a handler's first deployment, the first message can wait this much
/// longer.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often to check whether messages wait for a handler that isn't compiled yet.
const DEPTH_INTERVAL: Duration = Duration::from_secs(10);
/// How long a starting subscription waits for the store to say which handlers have a
/// `BindingState`.
const STORE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum duration of one check of a handler's database.
const DATABASE_TIMEOUT: Duration = Duration::from_secs(30);

impl PumpFactory {
    /// Starts these subscriptions in the background. Each replaces the subscription with the same
    /// name, and keeps trying to start until it succeeds or is stopped.
    pub(crate) fn start_all(
        self: &Arc<Self>,
        active: &Arc<ActiveConfig>,
        attempts: Vec<OpenAttempt>,
    ) {
        for attempt in attempts {
            let starter = Starter {
                state: self.registry.insert(&attempt.subscription),
                factory: self.clone(),
                active: active.clone(),
            };
            tokio::spawn(starter.run(attempt));
        }
    }

    /// The store's error, if this host has never learned which subscriptions are paused.
    pub(crate) fn pauses_unknown_because(&self) -> Option<StoreError> {
        let error = self.membership.store_error()?;
        if self.registry.knows_pauses() { None } else { Some(error) }
    }
}

struct Starter {
    state: Arc<SubscriptionState>,
    factory: Arc<PumpFactory>,
    active: Arc<ActiveConfig>,
}

// Methods that wait return `None` if the subscription is stopped meanwhile.
impl Starter {
    async fn run(self, first_attempt: OpenAttempt) -> Option<()> {
        let is_shared = self.state.config.shared.is_some();
        let databases = if is_shared { Databases::new() } else { self.databases()? };

        let result = self.state.stopping.run_until_cancelled(first_attempt.result()).await?;
        let endpoints = self.wait_for_broker(result).await?;
        // A backlog has no settings that could change, and its tenant has no metrics.
        let reads_backlog = self.state.config.source.endpoint.connection.is_backlog();
        if !reads_backlog {
            validation::spawn(&self.state, &self.active, &endpoints);
        }
        depths::spawn_for_source(&self.state, &self.active);
        self.wait_for_pauses().await?;
        for (handler, database) in &databases {
            self.wait_for_database(handler, database.as_ref()).await?;
        }
        let first_names = self.wait_for_first_names(&databases).await?;
        let mover = if is_shared {
            Some(self.wait_for_mover().await?)
        } else {
            tokio::select! {
                biased;
                ready = self.wait_for_handlers() => ready?,
                () = self.prioritize_if_messages_wait() => {}
            }
            self.warn_if_uncounted(&endpoints);
            None
        };
        let routing = if is_shared || reads_backlog {
            Routing::default()
        } else {
            self.state.stopping.run_until_cancelled(self.routing()).await??
        };

        let Self { state, factory, active } = &self;
        if !reads_backlog {
            depths::spawn(state, &endpoints, active, &factory.metrics, &factory.indexed_depths);
        }

        let assembler = Assembler { state, factory, active, databases, first_names, mover };
        let mut parts = assembler.assemble(endpoints, routing)?;
        if let Some(customize) = &self.factory.customize {
            customize(&mut parts);
        }
        self.state.start_pump(parts);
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

    /// Gets the pools of the handlers' databases, without connecting. `None` if a handler has a
    /// database, but this program can't use databases.
    fn databases(&self) -> Option<Databases> {
        let mut databases = Databases::new();
        for name in self.state.config.handlers() {
            let pool = self.factory.databases.get(self.active.config.handlers.get(name)?);
            let pool = pool.inspect_err(|problem| self.report_database(name, problem)).ok()?;
            databases.extend(pool.map(|pool| (name.clone(), pool)));
        }
        Some(databases)
    }

    /// Waits until the handler's database can be used. So the status shows a wrong URL or role
    /// before the first message is received.
    async fn wait_for_database(&self, handler: &str, database: &dyn Database) -> Option<()> {
        let needs_marks = self.state.config.deduplicate.is_some();
        let mut failures = 0;
        loop {
            let check = timeout(DATABASE_TIMEOUT, database.check(needs_marks));
            match self.state.stopping.run_until_cancelled(check).await? {
                Ok(Ok(())) => return Some(()),
                Ok(Err(error)) => self.report_database(handler, error),
                Err(_) => self.report_database(handler, "it did not answer in time"),
            }
            self.sleep(OPEN_BACKOFF.reconnect_delay(failures, rand::random())).await?;
            failures = failures.saturating_add(1);
        }
    }

    /// Waits until the store or the database that has the marks says under which name they are.
    async fn wait_for_first_names(&self, databases: &Databases) -> Option<FirstNames> {
        let Self { state, factory, active } = self;
        let mut names = FirstNames::new();
        if state.config.deduplicate.is_none() {
            return Some(names);
        }

        for handler in state.config.handlers() {
            let in_database = databases.get(handler).and_then(|database| database.scopes());
            let scopes = in_database.unwrap_or(&*factory.store.scopes);
            let find = || first_name::of_marks(scopes, &active.config, &state.config, handler);
            names.insert(handler.clone(), self.wait_for_store(find).await?);
        }
        Some(names)
    }

    /// Waits until the store says which queues a shared subscription fills.
    async fn wait_for_mover(&self) -> Option<Mover> {
        let Self { state, factory, active } = self;
        let queues = self.wait_for_store(|| active.queue_names(&*factory.store.scopes)).await?;
        Some(Mover::start(
            &active.config,
            (&state.config, &state.config.shared.as_ref()?.route),
            queues.get(self.name())?.clone(),
            factory.store.backlogs.clone(),
            factory.on_moved.get()?.clone(),
        ))
    }

    /// Repeats a request until it succeeds.
    async fn wait_for_store<T, F>(&self, request: impl Fn() -> F) -> Option<T>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        loop {
            match self.state.stopping.run_until_cancelled(request()).await? {
                Ok(answer) => return Some(answer),
                Err(error) => self.report(&error.to_string()),
            }
            self.sleep(OPEN_BACKOFF.base).await?;
        }
    }

    fn report_database(&self, handler: &str, problem: impl Display) {
        self.report(&format!("the database of {handler} can't be used: {problem}"));
    }

    /// Shows why the subscription waits, and logs each new reason.
    fn report(&self, problem: &str) {
        if self.state.set_problem(problem.to_owned()) {
            tracing::warn!(subscription = self.name(), problem, "subscription not started");
        }
    }

    /// Waits until each handler has its component, its secrets and its credentials. A message that
    /// is received earlier couldn't be handled, but the broker would still count the delivery.
    async fn wait_for_handlers(&self) -> Option<()> {
        loop {
            let (mut undeployed, mut problems) = (Vec::new(), Vec::new());
            let mut has_failed = false;
            for name in self.state.config.handlers() {
                let handler = self.active.handlers.get(name)?;
                if handler.loaded.is_callable() {
                    continue;
                }

                let problem = handler.loaded.status().problem;
                if problem.is_none() && handler.is_undeployed() {
                    undeployed.push(name.as_str());
                } else {
                    has_failed |= problem.is_some() && !handler.is_loading();
                    let problem =
                        problem.as_deref().unwrap_or("its component is still being loaded");
                    problems.push(format!("handler {name} can't be called: {problem}"));
                }
            }

            if undeployed.is_empty() && problems.is_empty() {
                return Some(());
            }
            self.state.set_waits_for_loading(!has_failed);
            self.report_handlers(&undeployed, &problems);
            self.sleep(POLL_INTERVAL).await?;
        }
    }

    /// Moves the handlers ahead in the compiler's queue once the source has messages. Never
    /// returns. It runs concurrently with the wait for the handlers, so that a broker that is slow
    /// to report its depth doesn't delay the start.
    async fn prioritize_if_messages_wait(&self) {
        loop {
            let is_compiling = self.missing_handlers().any(|it| it.status().compiling.is_some());
            if !is_compiling || self.state.is_paused() {
                tokio::time::sleep(POLL_INTERVAL).await;
            } else if depths::has_messages(&self.state.config.source, &self.active).await {
                break;
            } else {
                tokio::time::sleep(DEPTH_INTERVAL).await;
            }
        }

        for handler in self.missing_handlers() {
            handler.prioritize_compilation();
        }
        pending::<()>().await;
    }

    /// The subscription's handlers that have no version yet.
    fn missing_handlers(&self) -> impl Iterator<Item = &Arc<LoadedHandler>> {
        let handlers =
            self.state.config.handlers().filter_map(|name| self.active.handlers.get(name));
        handlers.map(|handler| &handler.loaded).filter(|handler| handler.current().is_none())
    }

    /// Shows in the status why the handlers can't be called. If none of the subscription's handlers
    /// is deployed yet, that is normal. If only some are, it is a problem, because the deployed
    /// handlers get no messages either.
    fn report_handlers(&self, undeployed: &[&str], problems: &[String]) {
        if !problems.is_empty() {
            self.state.set_problem(problems.join("; "));
        } else if undeployed.len() == self.state.config.bindings.len() {
            if self.state.set_undeployed() {
                let (subscription, handler) = (self.name(), undeployed.join(", "));
                tracing::info!(
                    subscription,
                    handler,
                    "no version yet; messages wait for `pumphouse deploy`"
                );
            }
        } else {
            self.report(&format!(
                "no handler gets messages until all are deployed; deploy {}, or change `handlers`",
                undeployed.join(" and ")
            ));
        }
    }

    async fn routing(&self) -> Option<Routing> {
        let Self { state, factory, active } = self;
        let pumphouse_config::Subscription { name, tenant, unmatched, bindings, .. } =
            &state.config;
        let find = || first_name::of_states(&*factory.store.scopes, &active.config, &state.config);
        let (first_name, deadline) = if bindings.len() > 1 {
            (self.wait_for_store(find).await?, Instant::now() + STORE_TIMEOUT)
        } else {
            // With one handler, the subscription must be able to start without the store.
            let deadline = Instant::now() + STORE_TIMEOUT;
            let found = timeout_at(deadline, find()).await.ok().and_then(Result::ok);
            (found.unwrap_or_else(|| name.clone()), deadline)
        };
        let scope: Arc<str> = format!("{tenant}/{first_name}").into();

        // Ask the store only if this host hasn't itself seen a reload remove a handler. The store
        // may not show that removal yet, because the old pump may still be saving the handler's
        // states.
        let may_have_lost_binding =
            self.state.has_lost_binding() || self.store_has_removed_handler(&scope, deadline).await;
        Some(Routing {
            unmatched: *unmatched,
            states: Some(self.factory.store.binding_states.clone()),
            scope,
            may_have_lost_binding,
        })
    }

    /// Whether the stored states show that the subscription used to have another handler. A
    /// remaining handler may then already have finished a message that comes again.
    ///
    /// False if the store doesn't answer. The remaining handler may then get such a message twice,
    /// but a subscription that needs no store must be able to start without it.
    async fn store_has_removed_handler(&self, scope: &str, deadline: Instant) -> bool {
        let request = self.factory.store.binding_states.handlers(scope);
        let Ok(Ok(with_states)) = timeout_at(deadline, request).await else {
            tracing::debug!(subscription = self.name(), "states of removed handlers not read");
            return false;
        };

        // A handler has states only for messages that it shared with another handler. So if the
        // subscription has only one handler now, any state shows that a handler was removed.
        let is_alone = self.state.config.bindings.len() == 1;
        let is_removed = |name| !self.state.config.handlers().any(|other| other == name);
        with_states.iter().any(|name| is_alone || is_removed(name))
    }

    /// A new host can't know whether the subscription is paused until it has reached the store.
    async fn wait_for_pauses(&self) -> Option<()> {
        while let Some(error) = self.factory.pauses_unknown_because() {
            self.state
                .set_problem(format!("this host doesn't know yet whether it is paused: {error}"));
            self.sleep(POLL_INTERVAL).await?;
        }
        Some(())
    }

    /// Describes the subscription's source and limits, from the configuration and from what the
    /// broker has reported.
    fn describe_subscription(&self, endpoints: &Endpoints) -> Option<SubscriptionInfo> {
        let offline = self.active.subscription_info(self.name())?;
        Some(with_broker_info(offline, &self.state.config, &endpoints.broker_info))
    }

    /// Warns if `max_deliveries` has no effect (F-3), for example because the broker doesn't count
    /// deliveries. Warns only once for each subscription, even across reloads.
    fn warn_if_uncounted(&self, endpoints: &Endpoints) {
        let all = &self.active.subscription_infos;
        let Some(info) = self.describe_subscription(endpoints) else { return };
        let Some(finding) = budget_unenforceable(&info, all) else { return };
        let mut warned = self.factory.warned_uncounted.lock();
        if warned.insert(self.name().to_owned()) {
            tracing::warn!(subscription = self.name(), rule = "F-3", finding, "finding");
        }
    }

    async fn open(&self) -> Result<Endpoints, OpenError> {
        try_open(&self.state.config, &self.active.connections, &SharedSinks::default()).await
    }

    async fn sleep(&self, delay: Duration) -> Option<()> {
        self.state.stopping.run_until_cancelled(tokio::time::sleep(delay)).await
    }

    fn name(&self) -> &str {
        &self.state.config.name
    }
}

//! A running host.

pub(crate) mod builder;
pub(crate) mod reload;

use std::collections::BTreeSet;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use pumphouse_admin::{Readiness, ReadinessCheck};
use pumphouse_contract::ports::{Queues, Subscriptions, Tenants as _};
use pumphouse_contract::with_causes;
use pumphouse_dead_letters::DeadLetterService;
use pumphouse_pump::Stopped;
use pumphouse_store::dead_letters::DeadLetters;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::api::{Listeners, readiness};
use crate::error::{Error, Result};
use crate::plans::catalog::PlanCatalog;
use crate::plans::{Plans, scheduler};
use crate::services::Services;
use crate::state_folder::lock::StateLock;
use crate::subscriptions::subscription::SubscriptionState;
use crate::tasks::removal::TenantRemoval;
use crate::tasks::{cluster, handlers, judge, logs, metering, usage};
use crate::timeline;

/// How often to check that the state directory is still in place.
const LOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a stopping host waits for its background tasks: the admin API, and the writes of the
/// last log lines, the last usage and the timeline's last minute. The wait for the workers to end
/// has the same limit.
const TASK_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a step of the shutdown may take before the host logs what it waits for, and how often
/// the host repeats that log line.
const FIRST_PROGRESS_LOG_DELAY: Duration = Duration::from_secs(1);
const PROGRESS_LOG_INTERVAL: Duration = Duration::from_secs(5);

/// Receives the messages of all configured subscriptions, and calls their handlers.
///
/// Call [`stop`](Self::stop) when you are done. Dropping a host ends its receives and jobs, but
/// doesn't wait for running calls, and doesn't save the last seconds of logs and usage. The state
/// directory is locked until the drop.
pub struct Host {
    services: Services,
    removal: Arc<TenantRemoval>,
    plans: Arc<Plans>,
    dead_letters: Arc<DeadLetterService>,
    readiness: ReadinessCheck,
    lock: StateLock,
    /// Locked during a reload, and while the host stops.
    changing: Mutex<()>,
    tasks: Mutex<JoinSet<()>>,
    /// Cancelled by [`Self::abort`].
    aborted: CancellationToken,
    /// Cancelled after the last message is settled. That ends the `tasks` that are still running.
    stopped: CancellationToken,
}

impl Host {
    fn new(
        services: Services,
        removal: Arc<TenantRemoval>,
        plans: Arc<Plans>,
        lock: StateLock,
        listeners: Listeners,
    ) -> Self {
        let Services { registry, store, clock, .. } = &services;
        let memory = pumphouse_sandbox::host_memory();
        let catalog = Arc::new(PlanCatalog::new(plans.clone()));
        let dead_letters = Arc::new(DeadLetterService::new(store, catalog, clock.clone(), memory));
        let readiness = readiness::watch(services.clone());

        let (mut tasks, stopped) = (JoinSet::new(), CancellationToken::new());
        let serving = tokio::spawn(listeners.serve(
            services.clone(),
            (removal.clone(), plans.clone()),
            dead_letters.clone(),
            readiness.clone(),
            stopped.clone(),
        ));
        // Aborting this task leaves the listeners time to answer their open requests.
        tasks.spawn(serving.map(drop));
        tasks.spawn(usage::log(services.sandbox.clone(), stopped.clone()));
        tasks.spawn(metering::run(services.clone(), stopped.clone()));
        tasks.spawn(logs::run(services.clone(), stopped.clone()));
        tasks.spawn(timeline::run(services.timeline.clone(), registry.clone(), stopped.clone()));
        tasks.spawn(cluster::run(services.clone(), stopped.clone()));
        tasks.spawn(until(&stopped, handlers::follow_store(services.clone())));
        tasks.spawn(until(&stopped, judge::judge_canaries(services.clone())));
        tasks.spawn(until(&stopped, scheduler::run(plans.clone())));

        // The tasks above run until the last message is settled. The tasks below end as soon as the
        // host begins to stop.
        let closing = &registry.closing;
        tasks.spawn(until(closing, handlers::follow_files(registry.clone())));
        tasks.spawn(until(closing, removal.clone().run()));

        tracing::info!(
            version = env!("CARGO_PKG_VERSION"),
            subscriptions = registry.list().len(),
            handlers = registry.active().handlers.len(),
            isolation = services.sandbox.isolation().isolation.label(),
            "pumphouse started"
        );
        Self {
            services,
            removal,
            plans,
            dead_letters,
            readiness,
            lock,
            changing: Mutex::default(),
            tasks: Mutex::new(tasks),
            aborted: CancellationToken::new(),
            stopped,
        }
    }

    /// Shows, pauses and resumes the subscriptions.
    pub fn subscriptions(&self) -> &dyn Subscriptions {
        &*self.services.registry
    }

    /// Publishes to the embedded queues, and shows their messages.
    pub fn queues(&self) -> &dyn Queues {
        &*self.services.registry
    }

    /// Lists, redrives and discards dead letters.
    pub fn dead_letters(&self) -> &dyn DeadLetters {
        &*self.dead_letters
    }

    /// Applies the configuration in a file. Unchanged subscriptions keep running, and changed ones
    /// finish their calls in the background. If you cancel the future, stop the host, because the
    /// reload may be half done: the tenants may already have their new limits.
    ///
    /// # Errors
    ///
    /// Fails if anything in the file is wrong, or if the host is stopping. The host then keeps its
    /// configuration, logs the error, and shows it in its status.
    pub async fn reload(&self, path: &Path) -> Result<()> {
        let _changing = self.changing.lock().await;
        let registry = &self.services.registry;
        let old_names = self.tenants_and_handlers();
        let reload = reload::reload(path, &self.services, &self.plans);
        let Some(result) = registry.closing.run_until_cancelled(reload).await else {
            return Err(Error::Stopping);
        };

        let problem = result.as_ref().err().map(|error| with_causes(error));
        if let Some(problem) = &problem {
            tracing::error!(problem, "configuration rejected");
        }
        registry.set_reload_error(problem);

        if old_names != self.tenants_and_handlers() {
            registry.closing.run_until_cancelled(self.removal.apply_reload()).await;
        }
        result
    }

    fn tenants_and_handlers(&self) -> BTreeSet<String> {
        let config = &self.services.registry.active().config;
        config.tenants.keys().chain(config.handlers.keys()).cloned().collect()
    }

    /// The answer of `/readyz`.
    pub fn readiness(&self) -> Readiness {
        (self.readiness)()
    }

    /// Waits until the host can't go on, because its state directory was removed or replaced. Then
    /// call [`stop`](Self::stop).
    pub async fn failed(&self) {
        while self.lock.is_held() {
            sleep(LOCK_CHECK_INTERVAL).await;
        }
        tracing::error!("state folder removed or replaced: stopping");
    }

    /// Stops receiving, and waits for running calls and dead-letter jobs. Each instance then gets a
    /// last call, in which it finishes its background work. All of that may take up to
    /// `host.shutdown_timeout`. Then closes the connections. The result says whether all messages
    /// were settled.
    pub async fn stop(&self) -> Stopped {
        self.services.registry.closing.cancel();
        let _changing = self.changing.lock().await;
        let deadline = Instant::now() + self.services.registry.shutdown_timeout;
        let is_settled = self.drain().await;
        self.finish_background_work(deadline).await;
        join(self.close(), self.services.pumps.databases.close()).await;

        tracing::info!(clean = is_settled, "pumphouse stopped");
        Stopped { clean: is_settled && self.lock.is_held() }
    }

    /// Gives the handlers' instances their last calls, so that they can finish their background
    /// work. Cancels the last calls at the deadline, or if the host is aborted.
    async fn finish_background_work(&self, deadline: Instant) {
        let last_calls = timeout_at(deadline, self.services.sandbox.finish_background_work());
        let last_calls = self.aborted.run_until_cancelled(last_calls);
        let finished =
            log_while_waiting(last_calls, || "the handlers' background work".into()).await;
        if !matches!(finished, Some(Ok(()))) {
            for active in self.services.registry.all_active() {
                active.handlers.values().for_each(|handler| handler.loaded.cancel_last_calls());
            }
        }
    }

    /// Flushes the store, ends the background tasks, and closes the connections to the brokers.
    async fn close(&self) {
        let store = &self.services.store;
        let _ = timeout(TASK_TIMEOUT, self.plans.close()).await;
        join(store.keys.flush(), store.dead_letters.flush()).await;
        self.stopped.cancel();
        let mut tasks = self.tasks.lock().await;
        let _ = timeout(TASK_TIMEOUT, async { while tasks.join_next().await.is_some() {} }).await;

        let active = self.services.registry.active();
        active.connections.close().await;
        for handler in active.handlers.values() {
            handler.unload();
        }
        let _ = timeout(TASK_TIMEOUT, self.services.sandbox.end_unused_workers()).await;
    }

    /// Aborts the running calls, so that [`stop`](Self::stop) needn't wait for them. Their messages
    /// are delivered again.
    pub fn abort(&self) {
        for pump in self.services.registry.all_with_retired().iter().filter_map(|it| it.pump()) {
            pump.abort();
        }
        self.aborted.cancel();
    }

    /// Stops all subscriptions and jobs. Returns whether all messages were settled.
    async fn drain(&self) -> bool {
        let shutdown_timeout = self.services.registry.shutdown_timeout;
        self.dead_letters.cancel_all();
        let subscriptions = self.services.registry.all_with_retired();
        for subscription in &subscriptions {
            subscription.drain();
        }
        tracing::info!(
            timeout_s = shutdown_timeout.as_secs(),
            "shutting down; a second signal aborts running calls"
        );

        let jobs =
            self.aborted.run_until_cancelled(timeout(shutdown_timeout, self.dead_letters.stop()));
        let pumps = subscriptions.iter().map(|subscription| subscription.stop(shutdown_timeout));
        let all = join(jobs, join_all(pumps));
        let (_, stopped) = log_while_waiting(all, || describe_unfinished(&subscriptions)).await;
        stopped.iter().all(|stopped| stopped.clean)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        // Otherwise `stopped` would start their last writes, to a state directory that is no longer
        // this host's.
        self.tasks.get_mut().abort_all();
        self.services.registry.closing.cancel();
        self.dead_letters.cancel_all();
        self.stopped.cancel();
        self.plans.dropped.cancel();
        for subscription in self.services.registry.all_with_retired() {
            subscription.stopping.cancel();
            subscription.drain();
        }
    }
}

/// Runs a step of the shutdown. While the step is slow, logs the result of `describe`.
async fn log_while_waiting<F: Future>(step: F, describe: impl Fn() -> String) -> F::Output {
    let (mut step, mut wait) = (pin!(step), FIRST_PROGRESS_LOG_DELAY);
    loop {
        match timeout(wait, &mut step).await {
            Ok(output) => return output,
            Err(_) => tracing::info!(waits_for = describe(), "shutdown in progress"),
        }
        wait = PROGRESS_LOG_INTERVAL;
    }
}

/// Describes what the shutdown still waits for.
fn describe_unfinished(subscriptions: &[Arc<SubscriptionState>]) -> String {
    let pumps = Vec::from_iter(subscriptions.iter().filter_map(|it| it.pump()));
    let messages: usize = pumps.iter().map(|pump| pump.status().in_flight).sum();
    match messages {
        0 if pumps.iter().any(|pump| pump.open_receives() > 0) => {
            "the broker's answer to a long poll, which may still bring messages".to_owned()
        }
        0 => "dead-letter jobs to stop, or a source to close".to_owned(),
        1 => "1 message in progress".to_owned(),
        _ => format!("{messages} messages in progress"),
    }
}

fn until<F: Future>(stop: &CancellationToken, task: F) -> impl Future<Output = ()> + use<F> {
    stop.clone().run_until_cancelled_owned(task).map(drop)
}

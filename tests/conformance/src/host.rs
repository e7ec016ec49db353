//! Runs a real host for a conformance case, and records its calls, events and logs. The case can
//! also make the host's requests to the broker fail.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use async_trait::async_trait;
use pumphouse_broker_common::Brokers;
use pumphouse_config::Config;
use pumphouse_contract::Outgoing;
use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::ports::{Actor, Capabilities, Condition, Source, SubscriptionStatus};
use pumphouse_pump::Subscription;
use pumphouse_store::Store;
use pumphouse_store::signups::{Signup, SignupState, Signups};
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tracing::Level;

use crate::backend::{Fault, Role};
use crate::faulty_broker::{Faults, FaultyBroker};
use crate::fixture::{Queues, TIMEOUT, TrialHost, wait_until};
use crate::logs::{self, Line};
pub(crate) use crate::options::HostOptions;
use crate::options::{PLAN, Plan};
use crate::recorder::{Call, Calls, Events, RecordingHandler};
use crate::retry::CountTooHigh;
use crate::stalls::Stalls;
use crate::workers::Workers;
use crate::wrappers::{FaultyBacklogs, RecordingSource, SourceFaults};

/// The time limit of a call in the sandbox. It replaces the configured deadline, which is tiny in
/// cases with short leases, and would abort calls on a busy machine.
const DEADLINE: Duration = Duration::from_secs(60);

pub(crate) struct Host {
    /// The name of the subscription.
    pub(crate) name: String,
    pub(crate) runtime: pumphouse_runtime::Host,
    pub(crate) calls: Arc<Calls>,
    pub(crate) events: Arc<Events>,
    pub(crate) source: Arc<RecordingSource>,
    pub(crate) faults: Arc<Faults>,
    pub(crate) workers: Arc<Workers>,
    pub(crate) signups: Arc<dyn Signups>,
    queues: Queues,
    /// The number of lines that earlier hosts logged about the subscription.
    earlier_lines: usize,
    is_stopped: AtomicBool,
    _directory: TempDir,
}

impl Queues {
    /// Starts a host with its own source and sinks.
    pub(crate) async fn start_host(&self, options: HostOptions) -> Result<Arc<Host>> {
        Host::start(self, options).await
    }
}

impl Host {
    /// Returns when the subscription has started.
    pub(crate) async fn start(queues: &Queues, options: HostOptions) -> Result<Arc<Self>> {
        let name = queues.subscription(options.reads);
        let earlier_lines = logs::lines_of(&name).len();
        let directory = tempfile::tempdir()?;
        let faults = Arc::<Faults>::default();
        let config = read_config(queues, &options, &directory, &faults)?;

        let mut store = pumphouse_sqlite::open_temporary(directory.path())?;
        if let Some(state) = &options.state {
            store.keys = state.clone();
        }
        if let Some(states) = &options.binding_states {
            store.binding_states = states.clone();
        }
        if let Some(plan) = &options.plan {
            sign_up(&mut store, plan, &name).await?;
        }
        let signups = store.signups.clone();
        let backlog_faults = options.plan.as_ref().map(|plan| plan.faults.clone());

        let source_faults = Arc::<SourceFaults>::default();
        if options.loses_first_response {
            // The proxy picks the rules for a stream when the stream opens, so this fault must be
            // set up before the host starts.
            inject(queues, Fault::LostResponse, Role::Source, 1, &source_faults.drop_responses);
        }

        let (started, mut sources) = mpsc::unbounded_channel();
        let events = Arc::<Events>::default();
        let calls = options.calls.clone();
        let workers = Arc::new(Workers::new(queues.fixture.shared().cache.path())?);
        let recording = Recording {
            name: name.clone(),
            options,
            source_faults,
            stalls: queues.fixture.stalls(),
            events: events.clone(),
            workers: workers.clone(),
            started,
        };
        let runtime = pumphouse_runtime::Host::builder(config)
            .store(store)
            .sandbox(workers.sandbox.clone())
            .customize(move |subscription| recording.attach(subscription))
            .start()
            .await?;

        let source = timeout(TIMEOUT, sources.recv()).await.ok().flatten();
        let source =
            source.with_context(|| format!("not started: {:?}", runtime.subscriptions().list()))?;
        // `Recording::attach` sends the source just before the pump starts, so wait for the start.
        // A pump whose store has refused a message has started, but is waiting again.
        let has_started = |status: &SubscriptionStatus| {
            !matches!(status.condition, Condition::Starting | Condition::Waiting)
                || backlog_faults.as_ref().is_some_and(|it| it.refused.load(Ordering::SeqCst) > 0)
        };
        wait_until("the pump starts", || runtime.subscriptions().list().iter().all(has_started))
            .await?;

        let host = Arc::new(Self {
            name,
            runtime,
            calls,
            events,
            source,
            faults,
            workers,
            signups,
            queues: queues.clone(),
            earlier_lines,
            is_stopped: AtomicBool::new(false),
            _directory: directory,
        });
        queues.fixture.register_host(host.clone());
        Ok(host)
    }

    /// The full name of the handler.
    pub(crate) fn handler(&self) -> String {
        format!("test/{}", self.name)
    }

    pub(crate) fn capabilities(&self) -> Capabilities {
        *self.source.capabilities()
    }

    /// Stops the host, and fails if it can't settle everything within the shutdown timeout.
    pub(crate) async fn stop(&self) -> Result<()> {
        self.is_stopped.store(true, Ordering::SeqCst);
        ensure!(self.runtime.stop().await.clean, "{} did not stop cleanly", self.name);
        Ok(())
    }

    /// Stops without waiting for messages in progress.
    pub(crate) async fn abort(&self) {
        if !self.is_stopped.swap(true, Ordering::SeqCst) {
            self.source.faults.hold.store(false, Ordering::SeqCst);
            self.runtime.abort();
            self.runtime.stop().await;
        }
    }

    /// Handles the result of a check that assumes exact delivery counts for the messages with these
    /// tags. If the check has failed and one of their counts is too high, this returns `Ok`, so the
    /// case continues. The trial then fails at its end, or runs again (see [`crate::retry`]).
    ///
    /// Never use this for a check that a message has arrived or still exists. A retry could hide a
    /// lost message.
    pub(crate) fn check_count(&self, tags: &[&str], check: Result<()>) -> Result<()> {
        let Err(error) = check else { return Ok(()) };
        let call = tags.iter().find_map(|tag| self.calls.find_high_count(tag));
        let Some(Call { tag, count, .. }) = call else { return Err(error) };
        self.queues.fixture.record_high_count(CountTooHigh {
            tag,
            count,
            check: error.to_string(),
        });
        Ok(())
    }

    /// Returns the lines that were logged about the subscription since this host started.
    pub(crate) fn logs(&self) -> Vec<Line> {
        logs::lines_of(&self.name).split_off(self.earlier_lines)
    }

    /// The log lines with this level and message.
    pub(crate) fn lines(&self, level: Level, message: &str) -> Vec<Line> {
        let mut lines = self.logs();
        lines.retain(|line| line.level == level && line.message == message);
        lines
    }

    /// Waits until the handler was called `times` times for a message.
    pub(crate) async fn wait_for_calls(&self, tag: &str, times: usize) -> Result<()> {
        let what = format!("{times} calls for {tag}");
        wait_until(&what, || self.calls.counts(tag).len() >= times).await
    }

    pub(crate) async fn wait_for_ack(&self, tag: &str) -> Result<()> {
        wait_until(&format!("{tag} is acknowledged"), || {
            self.calls.for_tag(tag).iter().any(Call::is_acknowledged)
        })
        .await
    }

    /// Waits until the pump reported `times` events whose text starts with `prefix`.
    pub(crate) async fn wait_for_events(&self, prefix: &str, times: usize) -> Result<()> {
        let what = format!("{times} events {prefix}");
        wait_until(&what, || self.events.count(prefix) >= times).await
    }

    /// Call this before waiting for a lease to expire. On a broker whose leases never expire, it
    /// waits until the condition is true, and then ends them by cutting the host's connections. On
    /// other brokers, it does nothing.
    pub(crate) async fn end_leases_when(&self, condition: impl FnMut() -> bool) -> Result<()> {
        let fixture = &self.queues.fixture;
        if !fixture.configuration().leases_expire {
            wait_until("the time to end the leases", condition).await?;
            fixture.backend().end_leases().await;
        }
        Ok(())
    }

    /// Like [`Self::end_leases_when`], but waits until the host has tried this many settlements.
    /// Lost and failed ones count too.
    pub(crate) async fn end_leases_after(&self, settlements: usize) -> Result<()> {
        self.end_leases_when(|| self.source.settled().len() >= settlements).await
    }

    /// Every message that the host has tried to publish to a queue.
    pub(crate) fn attempts(&self, role: Role) -> Vec<Outgoing> {
        self.faults.sink(&self.queues.queue(role)).attempts.lock().clone()
    }

    /// Makes the next publishes to a destination fail before they reach it.
    pub(crate) fn fail_publishes(&self, role: Role, times: usize) {
        let faults = self.faults.sink(&self.queues.queue(role));
        inject(&self.queues, Fault::Publish, role, times, &faults.refuse);
    }

    /// Makes the next publishes reach their queue, but loses the confirmations.
    pub(crate) fn lose_confirmations(&self, role: Role, times: usize) {
        let faults = self.faults.sink(&self.queues.queue(role));
        inject(&self.queues, Fault::Confirmation, role, times, &faults.unconfirmed);
    }

    /// Makes the next acknowledgement fail, and all its retries.
    pub(crate) fn fail_next_ack(&self) {
        self.source.faults.fails_repeated_acks.store(true, Ordering::SeqCst);
        inject(&self.queues, Fault::Ack, Role::Source, 1, &self.source.faults.fail_acks);
    }

    pub(crate) fn fail_releases(&self, times: usize) {
        inject(
            &self.queues,
            Fault::Release,
            Role::Source,
            times,
            &self.source.faults.fail_releases,
        );
    }
}

#[async_trait]
impl TrialHost for Host {
    async fn close(&self) {
        self.abort().await;
        self.workers.sandbox.shutdown();
    }

    fn ensure_confined(&self) -> Result<()> {
        self.workers.ensure_confined()
    }

    fn history(&self) -> String {
        let mut history = format!("host {}: calls", self.name);
        for Call { tag, handler, count, ended, .. } in self.calls.all() {
            let ended = ended.map_or_else(|| "running".to_owned(), |(_, result)| result);
            // Writing to a string can't fail.
            let _ = write!(history, " [{tag} {handler} count {count} {ended:.60}]");
        }
        history.push_str("\n  settled");
        for settlement in self.source.settled().iter().rev().take(20).rev() {
            let _ = write!(
                history,
                " [{} {:?} {:?}]",
                settlement.tag, settlement.action, settlement.failed
            );
        }
        for line in self.logs().iter().rev().take(12).rev() {
            let _ = write!(history, "\n  {line:.300}");
        }
        history
    }
}

/// Makes the next `times` requests of a kind fail. They fail on the network if the backend supports
/// that. Otherwise this sets `counter`, which makes a wrapper inside the host fail them.
fn inject(queues: &Queues, fault: Fault, role: Role, times: usize, counter: &AtomicUsize) {
    if !queues.fixture.backend().inject(fault, &queues.queue(role), times as u64) {
        counter.store(times, Ordering::SeqCst);
    }
}

/// Adds the plan's tenants and faults to the store.
async fn sign_up(store: &mut Store, plan: &Plan, subscription: &str) -> Result<()> {
    for (id, &name) in (1..).zip(plan.tenants) {
        let pause = (plan.paused == Some(name)).then(|| (subscription.to_owned(), Actor::Tenant));
        // With a random `reset_id`, each trial would compile the handler again.
        let signup = Signup {
            name: name.to_owned(),
            id,
            plan: PLAN.to_owned(),
            state: SignupState::Active,
            reset_id: 1,
            revision: 1,
            pauses: pause.into_iter().collect(),
            backlog: 0,
        };
        store.signups.import(signup).await?;
    }

    let (inner, faults) = (store.backlogs.clone(), plan.faults.clone());
    store.backlogs = Arc::new(FaultyBacklogs { inner, faults });
    Ok(())
}

fn read_config(
    queues: &Queues,
    options: &HostOptions,
    directory: &TempDir,
    faults: &Arc<Faults>,
) -> Result<Config> {
    let broker = FaultyBroker {
        inner: queues.fixture.backend().broker(),
        faults: faults.clone(),
        stalls: queues.fixture.stalls(),
    };
    let brokers = Brokers::new().with(broker);
    let text = options.to_toml(queues);
    let loaded = pumphouse_config::parse(&text, &directory.path().join("pumphouse.toml"), &brokers);
    let mut config = loaded.map_err(|errors| anyhow!("{errors}\n{text}"))?.config;

    for handler in config.handlers.values_mut() {
        handler.limits.deadline = DEADLINE;
    }
    Ok(config)
}

/// Wraps a subscription's source and handlers as it starts, to record what they do.
struct Recording {
    name: String,
    options: HostOptions,
    source_faults: Arc<SourceFaults>,
    stalls: Arc<Stalls>,
    events: Arc<Events>,
    workers: Arc<Workers>,
    started: mpsc::UnboundedSender<Arc<RecordingSource>>,
}

impl Recording {
    fn attach(&self, subscription: &mut Subscription) {
        if split_tenant_subscription(&subscription.name).is_some() {
            return self.record_calls(subscription);
        }
        if *subscription.name != self.name {
            return;
        }

        let source = RecordingSource::new(
            subscription.source.clone(),
            self.source_faults.clone(),
            self.stalls.clone(),
        );
        subscription.source = source.clone();
        subscription.observer = self.events.clone();
        subscription.limits.extend(self.options.limits.iter().cloned());

        // A configuration file can't set these times, and the defaults would make the cases slow.
        // Cases with batches keep the lease that the host has computed, because they test that
        // lease (B-8). A shared subscription keeps it too, and has no handler to record.
        if self.options.plan.is_none() {
            self.record_calls(subscription);
            let bindings = self.options.bindings.len().max(1) as u32;
            for binding in &mut subscription.bindings {
                binding.deadline = self.options.lease().deadline / bindings;
            }
            if self.options.batch.is_none() {
                subscription.settings.lease = self.options.lease();
            }
        }
        subscription.settings.receive_wait = Duration::from_secs(1);
        subscription.settings.receive_margin = Duration::from_secs(10);

        let _ = self.started.send(source);
    }

    fn record_calls(&self, subscription: &mut Subscription) {
        for binding in &mut subscription.bindings {
            binding.handler = Arc::new(RecordingHandler {
                inner: binding.handler.clone(),
                calls: self.options.calls.clone(),
                script: self.options.script,
                workers: self.workers.clone(),
            });
            binding.observer = self.events.clone();
        }
    }
}

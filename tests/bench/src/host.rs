//! Runs a host in this process, with its handlers in worker processes.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::{Actor, Event, Observer};
use pumphouse_runtime::{Brokers, Builder, EmbeddedBroker, Host};
use pumphouse_sandbox::{Sandbox, SandboxSettings, WorkerProgram};
use tempfile::TempDir;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::measure::{ROUND_TIMEOUT, Sample, Stopwatch};
use crate::{children, guests};

/// The argument that makes this program a worker or a compiler.
pub(crate) const WORKER: &str = "worker";

/// The highest concurrency of any benchmark, so that only the subscription's limit applies.
const TENANT_CONCURRENCY: usize = 400;
/// Shorter than usual, because a host waits for its last receives when it stops.
const RECEIVE_WAIT: Duration = Duration::from_secs(1);

/// Uses the disk of the build directory, because a temporary folder may be in memory.
pub(crate) fn create_folder() -> Result<TempDir> {
    let executable = std::env::current_exe()?;
    let disk = executable.parent().unwrap_or(Path::new("."));
    tempfile::tempdir_in(disk).context("creating a state folder")
}

/// The brokers that every host has.
pub(crate) fn brokers() -> Brokers {
    Brokers::new().with(EmbeddedBroker::default())
}

/// Starts only a host's sandbox, to time single calls.
pub(crate) fn start_sandbox(folder: &Path) -> Result<Sandbox> {
    let program = WorkerProgram::this_program(WORKER);
    Ok(pumphouse_sandbox::start(SandboxSettings {
        cache: Some(folder.join("cache")),
        compile_worker: Some(program.clone().into()),
        workers: Some(program),
        ..SandboxSettings::default()
    })?)
}

/// A host with the subscription `work`, and its handler `bench/work`.
pub(crate) struct HostSpec<'a> {
    /// The host's folder. Successive hosts reuse it, so that they needn't compile components again.
    pub(crate) folder: &'a Path,
    pub(crate) brokers: Brokers,
    /// The value of the subscription's `source`.
    pub(crate) source: String,
    pub(crate) concurrency: usize,
    /// More lines for the configuration, with their full keys.
    pub(crate) settings: String,
}

impl HostSpec<'_> {
    pub(crate) fn builder(&self, component: &str) -> Result<Builder> {
        let Self { folder, brokers, source, concurrency, settings } = self;
        let component = guests::component(component)?;
        let text = format!(
            r#"
            host = {{ state = "state", admin.listen = "off" }}
            tenants.bench.limits.concurrency = {TENANT_CONCURRENCY}
            tenants.bench.handlers.work.component = {component:?}
            subscriptions.work.source = {source}
            subscriptions.work.handler = "bench/work"
            subscriptions.work.concurrency = {concurrency}
            {settings}
            "#
        );
        let config = pumphouse_config::parse(&text, &folder.join("pumphouse.toml"), brokers)?;
        Ok(Host::builder(config.config).worker_program(WorkerProgram::this_program(WORKER)))
    }

    /// Runs a new host until an empty handler has handled the source's messages. Returns the cost
    /// per message, without the host's start and stop.
    pub(crate) async fn consume(&self, messages: usize) -> Result<Sample> {
        self.consume_with(guests::EMPTY, messages).await
    }

    /// Like [`Self::consume`], with another handler.
    pub(crate) async fn consume_with(&self, component: &str, messages: usize) -> Result<Sample> {
        let host = CountingHost::start_paused(self.builder(component)?, messages).await?;
        let sample = time_with_workers(messages, host.consume()).await?;
        host.stop().await?;
        Ok(sample)
    }
}

/// Measures `work`, and returns the cost per message, including the processor time of the worker
/// processes. Fails if there is no worker process.
pub(crate) async fn time_with_workers(
    messages: usize,
    work: impl Future<Output = Result<()>>,
) -> Result<Sample> {
    let before = children::worker_times();
    let watch = Stopwatch::start();
    work.await?;
    let sample = watch.stop(messages);

    // A worker stays alive for a while after its last message, so we can still read its times.
    let after = children::worker_times();
    ensure!(!after.is_empty(), "the handler did not run in a worker process");
    let used = |(thread, now): (i32, f64)| now - before.get(&thread).unwrap_or(&0.0);
    let worker_cpu: f64 = after.into_iter().map(used).sum();
    Ok(Sample { cpu: sample.cpu + worker_cpu / messages as f64, ..sample })
}

/// A host that knows when it has acknowledged all messages of its source.
pub(crate) struct CountingHost {
    host: Host,
    done: Arc<Notify>,
}

impl CountingHost {
    /// Starts a host with a paused subscription, and waits until its source is open and its handler
    /// is compiled. `messages` is the number of acknowledgements to expect.
    pub(crate) async fn start_paused(builder: Builder, messages: usize) -> Result<Self> {
        let (ready, done) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let (report_ready, report_done) = (ready.clone(), done.clone());
        let builder = builder.paused(true).customize(move |subscription| {
            subscription.settings.receive_wait = RECEIVE_WAIT;
            subscription.observer = Arc::new(AckCountdown {
                inner: subscription.observer.clone(),
                remaining: AtomicUsize::new(messages),
                done: report_done.clone(),
            });
            report_ready.notify_one();
        });

        let host = Self { host: builder.start().await?, done };
        host.wait_for(&ready).await?;
        Ok(host)
    }

    pub(crate) async fn resume(&self) -> Result<()> {
        self.host.subscriptions().set_paused("work", false, Actor::Operator).await?;
        Ok(())
    }

    /// Resumes, and waits until all messages are acknowledged.
    pub(crate) async fn consume(&self) -> Result<()> {
        self.resume().await?;
        self.wait_for(&self.done).await
    }

    pub(crate) async fn stop(self) -> Result<()> {
        ensure!(self.host.stop().await.clean, "the host did not stop cleanly");
        Ok(())
    }

    async fn wait_for(&self, event: &Notify) -> Result<()> {
        let context = || format!("the host timed out: {:?}", self.host.subscriptions().list());
        timeout(ROUND_TIMEOUT, event.notified()).await.with_context(context)
    }
}

/// Signals `done` after the expected number of acknowledgements. Passes all events on to `inner`.
struct AckCountdown {
    inner: Arc<dyn Observer>,
    remaining: AtomicUsize,
    done: Arc<Notify>,
}

impl Observer for AckCountdown {
    fn record(&self, event: Event<'_>) {
        let is_ack = matches!(event, Event::Settled { action: "ack", failure: None, .. });
        self.inner.record(event);
        if is_ack && self.remaining.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.done.notify_one();
        }
    }
}

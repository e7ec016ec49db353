//! Starts and watches a contestant. Contestants take turns, so that only one is busy at a time.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::process::Process;
use crate::rows::{DEFAULT_CONCURRENCY, Entrant, Handler, Runner};
use crate::servers::{Counts, Servers};
use crate::setup::Setup;

const REFILL_INTERVAL: Duration = Duration::from_millis(200);
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum wait for the next tenant's first request. The host may have to compile its handler.
pub(crate) const START_TIMEOUT: Duration = Duration::from_mins(4);
const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);

/// What the host logs about a failed call.
const CALL_FAILED: &str = "handler failed";
/// Texts in a host's log that mean that a message won't reach the service.
const PROBLEMS: [&str; 4] =
    [CALL_FAILED, "rejected message", "handler not available", "component not loaded"];

/// A running Pumphouse host or plain worker. It receives orders from a broker, and sends their sums
/// to the HTTPS service.
pub(crate) struct Contestant {
    pub(crate) process: Process,
    /// One queue for each handler.
    pub(crate) queues: Vec<String>,
    pub(crate) entrant: Entrant,
}

/// A host's handler, with its queue.
pub(crate) struct Deployment {
    pub(crate) tenant: usize,
    pub(crate) component: PathBuf,
    pub(crate) queue: String,
}

/// The service's counts, and the processor times of the contestant and the broker, at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) counts: Counts,
    pub(crate) cpu_seconds: f64,
    pub(crate) broker_cpu_seconds: f64,
}

impl Contestant {
    /// Starts a contestant, and waits until it has handled one message for each tenant. A plain
    /// worker has only one tenant.
    pub(crate) fn start(
        setup: &Setup,
        servers: &mut Servers,
        entrant: Entrant,
        tenants: usize,
    ) -> Result<Self> {
        servers.prepare(setup, entrant.load)?;
        let queues = (0..tenants).map(|_| servers.create_queue()).collect::<Result<Vec<_>>>()?;
        let Entrant { runner, handler, load } = entrant;

        let mut contestant = if runner.is_worker() {
            let mut command = setup.worker(entrant)?;
            command.arg(servers.broker_endpoint()).args(&queues).arg(load.concurrency.to_string());
            command.args((runner == Runner::OrderedWorker).then_some("ordered"));
            Self::spawn(setup, servers, entrant, command, queues)?
        } else {
            let component = setup.component(runner, handler)?;
            let deploy =
                |(tenant, queue)| Deployment { tenant, component: component.clone(), queue };
            let deployments: Vec<_> = queues.into_iter().enumerate().map(deploy).collect();
            // Reuse the state folder between runs, because it has the compiled code. Hosts that run
            // at the same time need separate folders.
            let state = format!("state/{runner:?}-{}-{}", handler.folder, handler.variant);
            let state = setup.folder.join(state.to_lowercase());
            Self::spawn_host(setup, servers, entrant, &state, &deployments)?
        };
        contestant.handle_first_messages(servers)?;
        Ok(contestant)
    }

    /// Starts a host with these handlers, without waiting until it is ready.
    pub(crate) fn spawn_host(
        setup: &Setup,
        servers: &Servers,
        entrant: Entrant,
        state: &Path,
        deployments: &[Deployment],
    ) -> Result<Self> {
        let config = setup.folder.join(format!("{}.toml", file_name(entrant)));
        fs::write(&config, configuration(setup, servers, entrant, state, deployments)?)?;
        let mut command = Command::new(&setup.program(entrant.runner).path);
        command.args(["run", "--config"]).arg(config);
        let queues = deployments.iter().map(|it| it.queue.clone()).collect();
        Self::spawn(setup, servers, entrant, command, queues)
    }

    fn spawn(
        setup: &Setup,
        servers: &Servers,
        entrant: Entrant,
        mut command: Command,
        queues: Vec<String>,
    ) -> Result<Self> {
        let Entrant { runner, handler, .. } = entrant;
        // The user's proxy or AWS profile must not apply.
        command.env_clear().envs(std::env::var_os("PATH").map(|path| ("PATH", path)));
        command
            .envs(variables(servers, handler))
            .envs(SECRETS)
            .env("BROKER_URL", servers.broker_endpoint());
        if runner.is_worker() {
            let names = ["NODE_EXTRA_CA_CERTS", "REQUESTS_CA_BUNDLE", "AWS_CA_BUNDLE"];
            command.envs(names.map(|name| (name, &setup.certificate.certificate)));
        }

        let process = Process::start(&mut command, &setup.log(&file_name(entrant)))?;
        Ok(Self { process, queues, entrant })
    }

    fn handle_first_messages(&mut self, servers: &mut Servers) -> Result<()> {
        servers.reset(self.entrant.load)?;
        self.queues.iter().try_for_each(|queue| servers.send(queue, 1).map(drop))?;

        for handled in 0..self.queues.len() {
            let started = Instant::now();
            while self.sample(servers)?.counts.orders <= handled as f64 {
                let log = self.process.log();
                // Skip the host's warning that the subscription has no destination for dead
                // letters. That is expected here.
                let mut lines = log.lines().filter(|line| !line.contains("warning[F-5]"));
                if lines.any(|line| PROBLEMS.iter().any(|text| line.contains(text))) {
                    return Err(self.process.error("its first message failed"));
                }
                if started.elapsed() > START_TIMEOUT {
                    return Err(self.process.error("its first request didn't come"));
                }
                sleep(POLL_INTERVAL);
            }
        }
        self.wait_until_deleted(servers).map(drop)
    }

    pub(crate) fn first_queue(&self) -> Result<&String> {
        self.queues.first().context("the contestant has no queue")
    }

    /// Refills the contestant's queue to `backlog` messages, again and again, for this time.
    pub(crate) fn supply(&self, servers: &mut Servers, backlog: u32, time: Duration) -> Result<()> {
        let started = Instant::now();
        while started.elapsed() < time {
            servers.fill(self.first_queue()?, backlog)?;
            sleep(REFILL_INTERVAL);
        }
        Ok(())
    }

    /// Removes the waiting messages, and lets the contestant finish those in flight. Fails if it
    /// has deleted more orders than it has sent to the service.
    pub(crate) fn end_turn(&mut self, servers: &mut Servers) -> Result<Counts> {
        let counts = self.wait_until_deleted(servers)?;
        let failed_calls = self.process.log().matches(CALL_FAILED).count();
        if failed_calls > 0 {
            let problem = format!("{}: {failed_calls} calls have failed so far", self.entrant);
            eprintln!("warning: {}", self.process.error(&problem));
        }
        Ok(counts)
    }

    fn wait_until_deleted(&mut self, servers: &mut Servers) -> Result<Counts> {
        let started = Instant::now();
        while started.elapsed() < DRAIN_TIMEOUT {
            let deleted = servers.drain()?;
            let counts = self.sample(servers)?.counts;
            match deleted {
                Some(deleted) if deleted > counts.orders => {
                    let problem =
                        format!("it deleted {deleted} orders, but sent {}", counts.orders);
                    return Err(self.process.error(&problem));
                }
                Some(_) => return Ok(counts),
                None => sleep(POLL_INTERVAL),
            }
        }
        Err(self.process.error("it didn't delete its messages"))
    }

    /// Takes a sample. Fails if the contestant has ended, or has sent a wrong request.
    pub(crate) fn sample(&mut self, servers: &mut Servers) -> Result<Sample> {
        let counts = servers.counts()?;
        if counts.invalid > 0.0 {
            return Err(servers.service_error("the service got an invalid request"));
        }

        self.process.ensure_running()?;
        let cpu_seconds = self.process.cpu_seconds()?;
        Ok(Sample { counts, cpu_seconds, broker_cpu_seconds: servers.broker_cpu_seconds()? })
    }
}

fn file_name(Entrant { runner, handler, load }: Entrant) -> String {
    let Handler { folder, variant, .. } = handler;
    format!("{runner:?}-{folder}-{variant}-{}-{:?}", load.concurrency, load.broker).to_lowercase()
}

pub(crate) const SECRETS: [(&str, &str); 3] = [
    ("SERVICE_TOKEN", "token-of-the-benchmark"),
    ("AWS_ACCESS_KEY_ID", "key-of-the-benchmark"),
    ("AWS_SECRET_ACCESS_KEY", "secret-of-the-benchmark"),
];

/// The handlers' other environment variables.
fn variables(servers: &Servers, handler: Handler) -> [(&'static str, &str); 6] {
    [
        ("VARIANT", handler.variant),
        ("SERVICE_URL", servers.service_endpoint()),
        ("BUCKET", "orders"),
        ("AWS_ENDPOINT_URL_S3", servers.service_endpoint()),
        ("AWS_REGION", "us-east-1"),
        ("AWS_DEFAULT_REGION", "us-east-1"),
    ]
}

fn configuration(
    setup: &Setup,
    servers: &Servers,
    Entrant { runner, handler, load }: Entrant,
    state: &Path,
    deployments: &[Deployment],
) -> Result<String> {
    let config =
        variables(servers, handler).map(|(name, value)| format!("{name} = {value:?}")).join(", ");
    let secrets = SECRETS.map(|(name, _)| format!("{name} = {{ env = {name:?} }}")).join(", ");

    let broker = load.broker.key();
    let isolation = if runner == Runner::WithoutIsolation { "none" } else { "process" };

    let mut text = format!(
        r#"[host]
state = {state:?}
isolation = "{isolation}"
admin.listen = "off"
http.ca_file = {certificate:?}

[{broker}]
{section}
"#,
        certificate = setup.certificate.certificate,
        section = load.broker.section(servers.broker_endpoint()),
    );

    let mut concurrency = String::new();
    if load.concurrency != DEFAULT_CONCURRENCY {
        concurrency = format!("concurrency = {}", load.concurrency);
        for tenant in BTreeSet::from_iter(deployments.iter().map(|it| it.tenant)) {
            writeln!(text, "\n[tenants.tenant{tenant}.limits]\n{concurrency}\nmemory = '128MiB'")?;
        }
    }
    let batch = handler.batch_size.map(|size| format!("batch.size = {size}")).unwrap_or_default();
    for (index, Deployment { tenant, component, queue }) in deployments.iter().enumerate() {
        write!(
            text,
            r#"
[tenants.tenant{tenant}.handlers.orders{index}]
component = {component:?}
grants.settings = {{ {config} }}
grants.secrets = {{ {secrets} }}
{grant}

[subscriptions.{queue}]
source = {source}
handler = "tenant{tenant}/orders{index}"
{concurrency}
{batch}
max_deliveries = 10
{native}
"#,
            source = load.broker.source(queue),
            native = load.broker.native_keys(),
            grant = load.service.grant(servers.service_endpoint()),
        )?;
    }
    Ok(text)
}

//! The stub of SQS, the service, and hosts that work on the stub's endless backlog.

use std::path::PathBuf;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{fs, slice};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::contestant::{POLL_INTERVAL, SECRETS, START_TIMEOUT};
use crate::process::Process;
use crate::rows::{Handler, Runner, Service};
use crate::servers::{Server, start_https_service};
use crate::setup::Setup;

/// A tenant's default `limits.concurrency`.
pub(super) const TENANT_LIMIT: u32 = 384;
/// The time in which a host must have found its concurrency.
pub(super) const FINDING_TIME: Duration = Duration::from_secs(10);
const MEASURED_TIME: Duration = Duration::from_secs(4);

/// What a host runs.
pub(super) struct Job {
    pub(super) component: PathBuf,
    /// The setting `VARIANT`.
    pub(super) variant: &'static str,
}

impl Job {
    /// Builds the handler with the runner's program.
    pub(super) fn build(setup: &Setup, runner: Runner, handler: Handler) -> Result<Self> {
        Ok(Self { component: setup.component(runner, handler)?, variant: "default" })
    }
}

/// The figures of one host in one round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Turn {
    pub(super) per_second: f64,
    pub(super) cpu_micros: f64,
    pub(super) memory_mib: f64,
}

pub(super) struct Stage<'a> {
    setup: &'a Setup,
    pub(super) broker: Server,
    pub(super) service: Server,
}

impl<'a> Stage<'a> {
    pub(super) fn new(setup: &'a Setup) -> Result<Self> {
        let broker = Server::start(setup, "distant-sqs", &[])?;
        Ok(Self { setup, broker, service: start_https_service(setup)? })
    }

    /// Starts hosts together, and returns when the first message is done.
    pub(super) fn start(&mut self, job: &Job, count: usize) -> Result<Vec<Process>> {
        let start = |number| self.spawn(Runner::Pumphouse, job, None, number);
        let mut hosts = (0..count).map(start).collect::<Result<Vec<_>>>()?;
        self.wait_for_first_message(&mut hosts)?;
        Ok(hosts)
    }

    /// Measures a new host, so that it must find its concurrency again. The service answers after
    /// `delay` milliseconds.
    pub(super) fn take_turn(
        &mut self,
        spawn: impl FnOnce(&Self) -> Result<Process>,
        delay: u32,
        warm_up: Duration,
    ) -> Result<Turn> {
        let divisor = if self.setup.is_quick { 4 } else { 1 };
        self.service.call("reset", json!([delay, false]))?;
        let mut host = spawn(self)?;
        self.wait_for_first_message(slice::from_mut(&mut host))?;
        sleep(warm_up / divisor);

        let before = (self.broker.call("counts", Value::Null)?, host.cpu_seconds()?);
        sleep(MEASURED_TIME / divisor);
        let after = (self.broker.call("counts", Value::Null)?, host.cpu_seconds()?);
        let grown = |name| anyhow::Ok(number(&after.0, name)? - number(&before.0, name)?);

        let invalid = number(&self.service.call("counts", Value::Null)?, "invalid")?;
        let failures = invalid + number(&after.0, "deadLetters")?;
        ensure!(failures == 0.0, host.error("some messages have failed"));
        Ok(Turn {
            per_second: grown("deleted")? / grown("seconds")?,
            cpu_micros: (after.1 - before.1) * 1e6 / grown("deleted")?,
            memory_mib: host.memory_mib()?,
        })
    }

    fn wait_for_first_message(&mut self, hosts: &mut [Process]) -> Result<()> {
        self.broker.call("reset", Value::Null)?;
        let started = Instant::now();
        while number(&self.broker.call("counts", Value::Null)?, "deleted")? == 0.0 {
            for host in &mut *hosts {
                host.ensure_running()?;
                if started.elapsed() > START_TIMEOUT {
                    return Err(host.error("it handled no message"));
                }
            }
            sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    /// `number` tells hosts apart that run together.
    pub(super) fn spawn(
        &self,
        runner: Runner,
        Job { component, variant }: &Job,
        concurrency: Option<u32>,
        number: usize,
    ) -> Result<Process> {
        let Self { setup, broker, service } = self;
        let name = format!("defaults-{runner:?}-{number}").to_lowercase();
        let (mut limit, mut own_limit) = (String::new(), String::new());
        if let Some(concurrency) = concurrency {
            limit = format!("tenants.shop.limits.concurrency = {TENANT_LIMIT}");
            own_limit = format!("concurrency = {concurrency}");
        }

        let text = format!(
            r#"host = {{ state = {state:?}, admin.listen = "off", http.ca_file = {certificate:?} }}
            sqs = {{ region = "us-east-1", endpoint = {sqs:?} }}
            {limit}

            [tenants.shop.handlers.orders]
            component = {component:?}
            grants.settings = {{ SERVICE_URL = {url:?}, VARIANT = {variant:?} }}
            grants.secrets.SERVICE_TOKEN.env = "SERVICE_TOKEN"
            grants.publish.events.sqs.queue = "events"
            {grant}

            [subscriptions.orders]
            source.sqs.queue = "orders"
            handler = "shop/orders"
            dead_letter.sqs.queue = "dead"
            max_deliveries = 5
            {own_limit}"#,
            state = setup.folder.join("state").join(&name),
            certificate = setup.certificate.certificate,
            sqs = broker.endpoint,
            url = service.endpoint,
            grant = Service::Https.grant(&service.endpoint),
        );
        let config = setup.folder.join(format!("{name}.toml"));
        fs::write(&config, text)?;

        let mut command = Command::new(&setup.program(runner).path);
        command.args(["run", "--config"]).arg(config).env_clear().envs(SECRETS);
        Process::start(&mut command, &setup.log(&name))
    }
}

/// A field of a server's counts.
pub(super) fn number(counts: &Value, name: &str) -> Result<f64> {
    counts.get(name).and_then(Value::as_f64).with_context(|| format!("no {name} in {counts}"))
}

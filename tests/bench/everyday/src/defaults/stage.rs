//! The stub of SQS, the service, and hosts that work on the stub's endless backlog.

use std::fs;
use std::process::Command;
use std::thread::sleep;
use std::time::Instant;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::contestant::{POLL_INTERVAL, SECRETS, START_TIMEOUT};
use crate::process::Process;
use crate::rows::{Handler, Runner, Service};
use crate::servers::{Server, start_https_service};
use crate::setup::Setup;

/// A tenant's default `limits.concurrency`.
pub(super) const TENANT_LIMIT: u32 = 384;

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
    pub(super) fn start(
        &mut self,
        runner: Runner,
        handler: Handler,
        concurrency: Option<u32>,
        count: usize,
    ) -> Result<Vec<Process>> {
        let start = |number| self.spawn(runner, handler, concurrency, number);
        let mut hosts = (0..count).map(start).collect::<Result<Vec<_>>>()?;
        self.broker.call("reset", Value::Null)?;

        let started = Instant::now();
        while number(&self.broker.call("counts", Value::Null)?, "deleted")? == 0.0 {
            for host in &mut hosts {
                host.ensure_running()?;
                if started.elapsed() > START_TIMEOUT {
                    return Err(host.error("it handled no message"));
                }
            }
            sleep(POLL_INTERVAL);
        }
        Ok(hosts)
    }

    fn spawn(
        &self,
        runner: Runner,
        handler: Handler,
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
            grants.settings = {{ SERVICE_URL = {url:?}, VARIANT = "default" }}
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
            component = setup.component(runner, handler)?,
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

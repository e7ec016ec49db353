//! Deploys and rolls back through the admin API, with each host in turn.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use pumphouse_store::versions::{Digest, HistoryEntry};
use serde_json::Value;
use ureq::Agent;

use super::HANDLER;
use crate::guests::with_serial_number;
use crate::measure::ROUND_TIMEOUT;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The admin API of one host.
#[derive(Clone)]
pub(super) struct Api {
    pub(super) url: String,
    pub(super) authorization: String,
}

pub(super) struct Tenant {
    agent: Agent,
    hosts: Vec<Api>,
    component: PathBuf,
    changes: usize,
}

impl Tenant {
    pub(super) fn new(hosts: Vec<Api>, component: PathBuf) -> Self {
        let config = Agent::config_builder().timeout_global(Some(ROUND_TIMEOUT)).proxy(None);
        Self { agent: config.build().into(), hosts, component, changes: 0 }
    }

    /// Deploys the component with a new serial number. That changes its digest, so every host must
    /// compile it.
    pub(super) fn deploy(&mut self) -> Result<()> {
        let bytes = with_serial_number(&self.component, self.changes)?;
        let path = format!("versions?digest={}", Digest::of(&bytes));
        self.change(&path, "application/octet-stream", &bytes).context("deploying")
    }

    pub(super) fn roll_back(&mut self) -> Result<()> {
        self.change("rollback", "application/json", b"{}").context("rolling back")
    }

    /// Posts a deployment or a rollback to the next host, and waits until every host runs the
    /// resulting version.
    fn change(&mut self, path: &str, content_type: &str, body: &[u8]) -> Result<()> {
        let host = self.hosts.iter().cycle().nth(self.changes).context("no hosts")?;
        let request = self.agent.post(format!("{}/v1/handlers/{HANDLER}/{path}", host.url));
        let request = request.header("authorization", &host.authorization);
        let mut response = request.content_type(content_type).send(body)?;
        let entry: HistoryEntry = response.body_mut().read_json()?;
        self.changes += 1;

        self.hosts.iter().try_for_each(|host| self.wait_until_running(host, &entry.digest))
    }

    /// Polls a host's own status until it runs this version. The API's status of the rollout would
    /// report that later, because it waits for the hosts' heartbeats.
    fn wait_until_running(&self, host: &Api, digest: &Digest) -> Result<()> {
        let start = Instant::now();
        loop {
            let request = self.agent.get(format!("{}/status?local=true", host.url));
            let mut response = request.header("authorization", &host.authorization).call()?;
            let status: Value = response.body_mut().read_json()?;
            if status.pointer("/handlers/0/digest").is_some_and(|it| it == digest.as_str()) {
                return Ok(());
            }

            ensure!(start.elapsed() < ROUND_TIMEOUT, "a host doesn't run {digest}: {status}");
            sleep(POLL_INTERVAL);
        }
    }
}

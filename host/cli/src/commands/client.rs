//! Calls the admin interface of a running host.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use pumphouse_config::Config;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::Agent;

use crate::args::RunningHost;
use crate::host;

/// Maximum duration of a request. Publishing waits for the disk.
const TIMEOUT: Duration = Duration::from_secs(30);
/// A peek returns up to 8 MiB of bodies, and JSON needs up to six bytes for each byte.
const MAX_RESPONSE_BYTES: u64 = 128 << 20;

pub(crate) struct Client {
    agent: Agent,
    base: String,
}

impl Client {
    /// A client for the host that the command line names.
    pub(crate) fn find(arguments: &RunningHost) -> Result<Self> {
        match arguments.admin {
            Some(address) => Ok(Self::new(address)),
            None => Self::from_config(&host::load(&arguments.config)?.config),
        }
    }

    pub(crate) fn from_config(config: &Config) -> Result<Self> {
        let Some(listen) = config.host.admin_listen else {
            bail!("can't reach the host, because the configuration has admin.listen = \"off\"");
        };
        Ok(Self::new(listen))
    }

    fn new(listen: SocketAddr) -> Self {
        let agent = Agent::config_builder()
            .timeout_global(Some(TIMEOUT))
            // Read the response of a failed request, because it contains the error.
            .http_status_as_error(false)
            // `HTTP_PROXY` leads to the internet, not to the host.
            .proxy(None)
            .build()
            .into();
        Self { agent, base: format!("http://{listen}") }
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let url = format!("{}{path}", self.base);
        let response = self.agent.get(&url).call().with_context(|| self.unreachable())?;
        read(response)
    }

    /// The body of `/readyz`, whose status is an error if the host isn't ready.
    pub(crate) fn readiness(&self) -> Result<Value> {
        let url = format!("{}/readyz", self.base);
        let mut response = self.agent.get(&url).call().with_context(|| self.unreachable())?;
        response.body_mut().read_json().context("can't read the host's response")
    }

    pub(crate) fn post(&self, path: &str, body: &impl Serialize) -> Result<Value> {
        let url = format!("{}{path}", self.base);
        let response = self.agent.post(&url).send_json(body).with_context(|| self.unreachable())?;
        read(response)
    }

    fn unreachable(&self) -> String {
        format!(
            "no host answers at {} (is `pumphouse run` running with this configuration?)",
            self.base
        )
    }
}

fn read<T: DeserializeOwned>(mut response: ureq::http::Response<ureq::Body>) -> Result<T> {
    let status = response.status();
    let body = response.body_mut().with_config().limit(MAX_RESPONSE_BYTES);
    let text = body.read_to_string().context("can't read the host's response")?;
    if !status.is_success() {
        let value: Value = serde_json::from_str(&text).unwrap_or_default();
        let error = value.get("error").and_then(Value::as_str).unwrap_or(&text);
        bail!("the host answers {status}: {error}");
    }
    serde_json::from_str(&text).context("can't read the host's response")
}

//! Calls the admin interface of a running host.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use pumphouse_config::Config;
use serde_json::Value;
use ureq::Agent;

use crate::args::RunningHost;
use crate::host;

/// Maximum duration of a request. Publishing waits for the disk.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Client {
    agent: Agent,
    base: String,
}

impl Client {
    /// A client for the host that the command line names.
    pub(crate) fn find(arguments: &RunningHost) -> Result<Self> {
        match &arguments.config {
            Some(path) => Self::from_config(&host::load(path)?.config),
            None => arguments.admin.map(Self::new).context("give a configuration file or --admin"),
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
            .build()
            .into();
        Self { agent, base: format!("http://{listen}") }
    }

    pub(crate) fn get(&self, path: &str) -> Result<Value> {
        let url = format!("{}{path}", self.base);
        let response = self.agent.get(&url).call().with_context(|| self.unreachable())?;
        read(response)
    }

    pub(crate) fn post(&self, path: &str, body: &Value) -> Result<Value> {
        let url = format!("{}{path}", self.base);
        let response = self.agent.post(&url).send_json(body).with_context(|| self.unreachable())?;
        read(response)
    }

    fn unreachable(&self) -> String {
        format!(
            "no host answers at {}: is `pumphouse run` running with this configuration?",
            self.base
        )
    }
}

fn read(mut response: ureq::http::Response<ureq::Body>) -> Result<Value> {
    let status = response.status();
    let text = response.body_mut().read_to_string().context("can't read the host's response")?;
    let value: Value = serde_json::from_str(&text).unwrap_or(Value::String(text));
    if !status.is_success() {
        let error = value.get("error").and_then(Value::as_str).map(str::to_owned);
        bail!("the host answers {}: {}", status, error.unwrap_or_else(|| value.to_string()));
    }
    Ok(value)
}

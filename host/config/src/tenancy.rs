//! Tenants and handlers, as the configuration describes them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use crate::endpoint::HttpEndpoint;
use crate::types::{Secret, Setting};

/// `[tenants.<tenant>]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tenant {
    /// Its name.
    pub name: String,
    /// The limits of each call. `concurrency` applies to all handlers of the tenant together.
    pub limits: Limits,
    /// The limits that apply to all handlers of the tenant together.
    pub share: Share,
}

/// Limits that apply to all handlers of a tenant together. After a reload, only a new rate restarts subscriptions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Share {
    /// `weight`.
    pub weight: u32,
    /// `max_running`.
    pub max_running: u32,
    /// `log_rate`, in bytes per second.
    pub log_bytes_per_second: u64,
    /// `messages_rate`, per second.
    pub messages_per_second: Option<u32>,
}

/// Limits of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `memory`, in bytes.
    pub memory_bytes: u64,
    /// `cpu`: processor time.
    pub cpu: Option<Duration>,
    /// `deadline`.
    pub deadline: Duration,
    /// `concurrency`. A handler doesn't inherit it from its tenant.
    pub concurrency: Option<u32>,
}

/// `[tenants.<tenant>.handlers.<handler>]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandlerConfig {
    /// `tenant/handler`.
    pub name: String,
    /// The tenant's name.
    pub tenant: String,
    /// `component`. A relative path starts at the configuration's directory.
    pub component: PathBuf,
    /// `limits`. Missing ones are inherited from the tenant.
    pub limits: Limits,
    /// `grants`.
    pub grants: Grants,
    /// `reuse_instances`. None: only if the component includes an interpreter.
    pub reuse_instances: Option<bool>,
}

impl HandlerConfig {
    /// The name without the tenant.
    #[must_use]
    pub fn short_name(&self) -> &str {
        self.name.split_once('/').map_or(self.name.as_str(), |(_, short)| short)
    }
}

/// `grants`: what the handler can use in addition to its message. Nothing by default.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Grants {
    /// `logging`.
    pub logging: bool,
    /// `config`, by name.
    pub config: BTreeMap<String, Setting>,
    /// `secrets`, by name.
    pub secrets: BTreeMap<String, Secret>,
    /// `http`.
    pub http: Vec<HttpGrant>,
}

/// One entry of `grants.http`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpGrant {
    /// `host`.
    pub endpoint: HttpEndpoint,
    /// `methods`, in capitals and without duplicates.
    pub methods: Vec<String>,
    /// `private`: whether the host may have an address outside the public network.
    pub private: bool,
}

impl fmt::Display for HttpGrant {
    /// `GET, POST https://api.example.com`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.methods.join(", "), self.endpoint)?;
        f.write_str(if self.private { " (private addresses too)" } else { "" })
    }
}

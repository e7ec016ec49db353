//! The effective limits of tenants and handlers, for `check` and the admin API.

use pumphouse_contract::effective_limits::{EffectiveHandler, EffectiveTenant, Limit};

use crate::tenancy::{HandlerConfig, Tenant};
use crate::types::Config;
use crate::units::{Readable, ReadableSize};

impl Config {
    /// The effective limits of a tenant. None if it isn't in the configuration.
    #[must_use]
    pub fn tenant_terms(&self, name: &str) -> Option<EffectiveTenant> {
        let Tenant { name, limits, share } = self.tenants.get(name)?;
        let prefix = format!("{name}/");
        let own = self.handlers.range(prefix.clone()..);
        let rate = |limit: Option<u32>| limit.map_or_else(none, |limit| format!("{limit}/s"));
        let quarter = (self.host.max_instances / 4).max(1);
        Some(EffectiveTenant {
            name: name.clone(),
            handlers: own.take_while(|(name, _)| name.starts_with(&prefix)).count(),
            limits: vec![
                ("concurrency", limits.concurrency.unwrap_or(quarter).to_string()),
                ("weight", share.weight.to_string()),
                ("max_running", share.max_running.to_string()),
                ("messages_rate", rate(share.messages_per_second)),
                ("log_rate", format!("{}/s", ReadableSize(share.log_bytes_per_second))),
            ],
        })
    }

    /// The effective limits and grants of a handler, by its full name. None if it isn't in the configuration.
    #[must_use]
    pub fn handler_terms(&self, name: &str) -> Option<EffectiveHandler> {
        let handler = self.handlers.get(name)?;
        Some(EffectiveHandler {
            name: handler.name.clone(),
            component: handler.component.display().to_string(),
            instances: match handler.reuse_instances {
                Some(true) => "reused",
                Some(false) => "a fresh one for each message",
                None => "reused if the component includes an interpreter",
            },
            limits: limits(handler),
            grants: grants(handler),
        })
    }
}

fn none() -> String {
    "none".to_owned()
}

fn or_none(limit: Option<u32>) -> String {
    limit.map_or_else(none, |limit| limit.to_string())
}

fn limits(handler: &HandlerConfig) -> Vec<Limit> {
    let limits = &handler.limits;
    vec![
        ("memory", ReadableSize(limits.memory_bytes).to_string()),
        ("cpu", limits.cpu.map_or_else(none, |cpu| Readable(cpu).to_string())),
        ("deadline", Readable(limits.deadline).to_string()),
        ("concurrency", or_none(limits.concurrency)),
    ]
}

/// Shows only names, because even a plain-text setting may be secret.
fn grants(handler: &HandlerConfig) -> Vec<String> {
    let grants = &handler.grants;
    let mut all: Vec<String> = grants.logging.then(|| "logging".to_owned()).into_iter().collect();
    all.extend(grants.config.keys().map(|name| format!("config.{name}")));
    all.extend(grants.secrets.keys().map(|name| format!("secrets.{name}")));
    all.extend(grants.http.iter().map(|grant| format!("http {grant}")));
    all
}

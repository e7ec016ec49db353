//! The effective limits of tenants and handlers, for `check` and the admin API.

use pumphouse_contract::effective_limits::{EffectiveHandler, EffectiveTenant, Limit};
use pumphouse_reader::units::{format_duration, format_size};

use crate::sections::root::Config;
use crate::sections::tenant::{HandlerConfig, Tenant};

impl Config {
    /// The effective limits of a tenant. None if it isn't in the configuration.
    #[must_use]
    pub fn effective_tenant(&self, name: &str) -> Option<EffectiveTenant> {
        let Tenant { limits, messages_rate, storage, .. } = self.tenants.get(name)?;
        let prefix = format!("{name}/");
        let handlers = self.handlers.range(prefix.clone()..);
        Some(EffectiveTenant {
            name: name.to_owned(),
            handlers: handlers.take_while(|(name, _)| name.starts_with(&prefix)).count(),
            limits: vec![
                ("concurrency", self.tenant_concurrency(name).to_string()),
                ("weight", limits.weight.to_string()),
                ("max_running", limits.max_running.to_string()),
                ("messages_rate", messages_rate.map_or_else(none, |rate| rate.to_string())),
                ("log_rate", format!("{}/s", format_size(limits.log_bytes_per_second))),
                ("storage", format_size(*storage)),
            ],
        })
    }

    /// The effective limits and grants of a handler, by its full name. None if it isn't in the
    /// configuration.
    #[must_use]
    pub fn effective_handler(&self, name: &str) -> Option<EffectiveHandler> {
        let handler = self.handlers.get(name)?;
        Some(EffectiveHandler {
            name: handler.name.clone(),
            component: match &handler.component {
                Some(path) => path.display().to_string(),
                None => "uploaded with `pumphouse deploy`".to_owned(),
            },
            instances: match handler.reuse_instances {
                Some(true) => "reused",
                Some(false) => "a fresh one for each message",
                None => "reused if the component includes an interpreter",
            },
            limits: list_limits(handler),
            grants: list_grants(handler),
        })
    }
}

fn none() -> String {
    "none".to_owned()
}

fn list_limits(handler: &HandlerConfig) -> Vec<Limit> {
    let limits = &handler.limits;
    vec![
        ("memory", format_size(limits.memory)),
        ("cpu", limits.cpu.map_or_else(none, format_duration)),
        ("deadline", format_duration(limits.deadline)),
        ("concurrency", limits.concurrency.map_or_else(none, |max| max.to_string())),
    ]
}

/// Shows only names, because even a plain-text setting may be secret.
fn list_grants(handler: &HandlerConfig) -> Vec<String> {
    let grants = &handler.grants;
    let mut names = Vec::new();
    if grants.logging {
        names.push("logging".to_owned());
    }
    names.extend(grants.config.keys().map(|name| format!("settings.{name}")));
    names.extend(grants.secrets.keys().map(|name| format!("secrets.{name}")));
    names.extend(grants.http.iter().map(|grant| format!("http {grant}")));
    names.extend(grants.tcp.iter().map(|grant| format!("tcp {grant}")));
    names.extend(grants.publish.iter().map(|(name, to)| format!("publish.{name} ({to})")));
    if let Some(database) = &grants.database {
        names.push(format!("database (max_connections {})", database.max_connections));
        if database.allow_store_server {
            names.push("database.allow_store_server".to_owned());
        }
    }
    if handler.has_manual_transactions() {
        names.push("database.transactions (manual)".to_owned());
    }
    names.extend(grants.aws_role.iter().map(|arn| format!("aws_role {arn}")));
    if let Some(account) = &grants.google_service_account {
        names.push(format!("google_service_account {account}"));
    }
    names
}

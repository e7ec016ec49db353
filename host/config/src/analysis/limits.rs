//! The effective limits of tenants and handlers, for `check` and the admin API.

use pumphouse_contract::effective_limits::{EffectiveHandler, EffectiveTenant, Limit};
use pumphouse_contract::metering::Metered;
use pumphouse_reader::units::{format_duration, format_size};

use crate::sections::root::Config;
use crate::sections::tenant::{HandlerConfig, Tenant};

impl Config {
    /// The effective limits of a tenant. None if it isn't in the configuration.
    #[must_use]
    pub fn effective_tenant(&self, name: &str) -> Option<EffectiveTenant> {
        let Tenant { limits, messages_rate, storage, monthly, .. } = self.tenants.get(name)?;
        let prefix = format!("{name}/");
        let handlers = self.handlers.range(prefix.clone()..);
        let limits = [
            ("concurrency", self.tenant_concurrency(name).to_string()),
            ("weight", limits.weight.to_string()),
            ("max_running", limits.max_running.to_string()),
            ("messages_rate", messages_rate.map_or_else(none, |rate| rate.to_string())),
            ("log_rate", format!("{}/s", format_size(limits.log_bytes_per_second))),
            ("storage", format_size(*storage)),
        ];
        Some(EffectiveTenant {
            name: name.to_owned(),
            handlers: handlers.take_while(|(name, _)| name.starts_with(&prefix)).count(),
            limits: limits.into_iter().chain(list_quota(*monthly)).collect(),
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
            grants: handler.list_grants(),
        })
    }
}

fn none() -> String {
    "none".to_owned()
}

/// Only the parts that the file sets.
fn list_quota(quota: Metered) -> impl Iterator<Item = Limit> {
    let texts = [
        quota.calls.to_string(),
        format_duration(quota.cpu()),
        quota.requests.to_string(),
        format_size(quota.sent_bytes),
        format_size(quota.published_bytes),
    ];
    let parts = Metered::KEYS.into_iter().zip(texts).zip(quota.to_array());
    parts.filter(|(_, max)| *max != u64::MAX).map(|(limit, _)| limit)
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

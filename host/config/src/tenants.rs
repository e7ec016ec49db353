//! Reads `[tenants]`: tenants, their handlers, limits and grants.

use std::collections::BTreeMap;
use std::path::Path;

use crate::section::Section;
use crate::tenancy::{Grants, HandlerConfig, HttpGrant, Limits, Share, Tenant};
use crate::types::{Secret, Setting};
use crate::values;

/// Tenants by name and handlers by full name. A handler with an error is included, so that references to it aren't
/// reported as errors too.
pub(crate) fn read(
    section: &Section<'_>,
    directory: &Path,
) -> (BTreeMap<String, Tenant>, BTreeMap<String, HandlerConfig>) {
    let mut tenants = BTreeMap::new();
    let mut handlers = BTreeMap::new();
    for (name, tenant) in section.each() {
        let section = tenant.below("limits");
        let limits = limits(&section, None);
        for (short, handler) in tenant.below("handlers").each() {
            let config = read_handler(&handler, (&name, &short), limits, directory);
            handlers.insert(config.name.clone(), config);
        }
        tenants.insert(name.clone(), Tenant { name, limits, share: share(&section) });
    }
    (tenants, handlers)
}

fn share(section: &Section<'_>) -> Share {
    Share {
        weight: section.count("weight").unwrap_or_default(),
        max_running: section.count("max_running").unwrap_or_default(),
        log_bytes_per_second: section.size("log_rate").unwrap_or_default(),
        messages_per_second: section.count("messages_rate"),
    }
}

/// Reads limits. Missing ones are inherited from the tenant.
fn limits(section: &Section<'_>, tenant: Option<Limits>) -> Limits {
    let memory = section.size("memory").or(tenant.map(|limits| limits.memory_bytes));
    let deadline = section.duration("deadline").or(tenant.map(|limits| limits.deadline));
    Limits {
        memory_bytes: memory.unwrap_or_default(),
        cpu: section.duration("cpu").or(tenant.and_then(|limits| limits.cpu)),
        deadline: deadline.unwrap_or_default(),
        concurrency: section.count("concurrency"),
    }
}

fn read_handler(
    section: &Section<'_>,
    (tenant, short): (&str, &str),
    tenant_limits: Limits,
    directory: &Path,
) -> HandlerConfig {
    HandlerConfig {
        name: format!("{tenant}/{short}"),
        tenant: tenant.to_owned(),
        component: directory.join(section.path_value("component").unwrap_or_default()),
        limits: limits(&section.below("limits"), Some(tenant_limits)),
        grants: read_grants(&section.below("grants"), directory),
        reuse_instances: section.read("reuse_instances", values::flag),
    }
}

fn read_grants(section: &Section<'_>, directory: &Path) -> Grants {
    let settings = section.below("config").named(values::setting).into_iter();
    let secrets = section.below("secrets").named(values::secret).into_iter();
    Grants {
        logging: section.flag("logging"),
        config: settings.map(|(name, one)| (name, one.relative_to(directory))).collect(),
        secrets: secrets.map(|(name, one)| (name, one.relative_to(directory))).collect(),
        http: section.items("http").iter().filter_map(http).collect(),
    }
}

/// One entry of `grants.http`. None if its host is wrong.
fn http(section: &Section<'_>) -> Option<HttpGrant> {
    let endpoint = section.read("host", values::http_endpoint);
    let methods = section.read("methods", values::methods).unwrap_or_default();
    let private = section.flag("private");
    Some(HttpGrant { endpoint: endpoint?, methods, private })
}

impl Setting {
    pub(crate) fn relative_to(self, directory: &Path) -> Self {
        match self {
            Self::Secret(secret) => Self::Secret(secret.relative_to(directory)),
            Self::Text(text) => Self::Text(text),
        }
    }
}

impl Secret {
    pub(crate) fn relative_to(self, directory: &Path) -> Self {
        match self {
            Self::File(path) => Self::File(directory.join(path)),
            Self::Env(name) => Self::Env(name),
        }
    }
}

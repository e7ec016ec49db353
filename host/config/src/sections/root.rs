//! The top level of the file.

use std::collections::BTreeMap;
use std::sync::Arc;

use pumphouse_broker_common::{Brokers, ConnectionConfig};
use pumphouse_reader::Table;
use pumphouse_reader::parser::string;

use super::connection::BrokerSection;
use super::host::Host;
use super::plan::Plan;
use super::subscription::Subscription;
use super::tenant::{HandlerConfig, Tenant};

/// A whole configuration. Two are equal if they mean the same, so a reload can find the
/// differences.
#[derive(Debug, Clone, Eq)]
pub struct Config {
    /// `[host]`.
    pub host: Host,
    /// The brokers that the file was read with. A reload uses them too.
    pub brokers: Brokers,
    /// The embedded broker, and all connections that have a section or that a subscription uses.
    pub connections: Vec<Arc<ConnectionConfig>>,
    /// The tenants by name.
    pub tenants: BTreeMap<String, Tenant>,
    /// The handlers by full name, `tenant/handler`.
    pub handlers: BTreeMap<String, HandlerConfig>,
    /// The plans by name.
    pub plans: BTreeMap<String, Plan>,
    /// The subscriptions in the order of their names.
    pub subscriptions: Vec<Subscription>,
    /// A digest of the file's keys and values, with which hosts compare their configurations. It
    /// omits `[host]`, which depends on the machine.
    pub digest: String,
}

impl PartialEq for Config {
    /// Ignores the digest, because setting a key to its default value changes the digest, but not
    /// the meaning.
    fn eq(&self, other: &Self) -> bool {
        let Self { host, brokers, connections, tenants, handlers, plans, subscriptions, digest: _ } =
            self;
        *host == other.host
            && *brokers == other.brokers
            && *connections == other.connections
            && *tenants == other.tenants
            && *handlers == other.handlers
            && *plans == other.plans
            && *subscriptions == other.subscriptions
    }
}

impl Config {
    pub(crate) fn read(root: &Table<'_>, brokers: &Brokers) -> Self {
        let host = Host::read(&root.table("host"));
        let sections = BrokerSection::read_all(root, brokers);
        let (tenants, handlers) = read_tenants(root, &sections);

        let mut plans = BTreeMap::new();
        root.named_tables("plans", |name, table| {
            plans.insert(name.to_owned(), Plan::read(name, table, &sections));
        });

        let mut subscriptions = Vec::new();
        root.named_tables("subscriptions", |name, table| {
            subscriptions.extend(Subscription::read(name, table, &sections, &handlers, &plans));
        });

        // Only `pumphouse build` uses the value.
        root.table("build").optional("entry", string("`\"MODULE.FUNCTION\"`", |_| Ok(())));

        let mut connections = Vec::new();
        for BrokerSection { key, default, has_default_section, named, .. } in sections {
            let used_by = subscriptions.iter().find(|subscription| {
                subscription.endpoints().any(|it| Arc::ptr_eq(&it.connection, &default))
            });
            // A subscription uses the default connection, but the file has no section for it. That
            // is an error if the section has required keys.
            if let Some(Subscription { name, .. }) = used_by
                && !has_default_section
            {
                let alternative = format!(
                    "set `connection` in the source and each destination of subscription `{name}`"
                );
                root.table(key).require((!named.is_empty()).then_some(&alternative));
            }

            if used_by.is_some() || has_default_section || default.is_embedded() {
                connections.push(default);
            }
            connections.extend(named);
        }

        let (brokers, digest) = (brokers.clone(), root.digest_without("host"));
        Self { host, brokers, connections, tenants, handlers, plans, subscriptions, digest }
    }

    /// Whether there are brokers, and all of them lose their messages when the process ends.
    #[must_use]
    pub fn is_volatile(&self) -> bool {
        !self.connections.is_empty()
            && self.connections.iter().all(|connection| connection.section.is_volatile)
    }
}

fn read_tenants(
    root: &Table<'_>,
    sections: &[BrokerSection<'_>],
) -> (BTreeMap<String, Tenant>, BTreeMap<String, HandlerConfig>) {
    let (mut tenants, mut handlers) = (BTreeMap::new(), BTreeMap::new());
    root.named_tables("tenants", |tenant_name, table| {
        let tenant = Tenant::read(&table.table("limits"));
        table.named_tables("handlers", |name, table| {
            let handler =
                HandlerConfig::read(tenant_name, name, table, tenant.handler_defaults, sections);
            handlers.insert(handler.name.clone(), handler);
        });
        tenants.insert(tenant_name.to_owned(), tenant);
    });
    (tenants, handlers)
}

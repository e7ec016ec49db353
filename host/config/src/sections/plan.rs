//! `[plans.<plan>]`: the section of every tenant that signs up for it.

use std::collections::BTreeMap;

use pumphouse_contract::settings::BacklogLimit;
use pumphouse_reader::parser::{integer, size};
use pumphouse_reader::units::{GIB, KIB};
use pumphouse_reader::{Code, Problem, Report, Table};

use super::connection::BrokerSection;
use super::tenant::{HandlerConfig, Tenant, stand_in};

/// A tenant's section without a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// The limits of each tenant.
    pub tenant: Tenant,
    /// `limits.backlog`.
    pub backlog: BacklogLimit,
    /// The handlers of each tenant, by their names without the tenant.
    pub handlers: BTreeMap<String, HandlerConfig>,
}

impl Plan {
    pub(super) fn read(name: &str, table: &Table<'_>, sections: &[BrokerSection<'_>]) -> Self {
        let limits = table.table("limits");
        let (tenant, backlog) = (Tenant::read(&limits), read_backlog(&limits.table("backlog")));

        let (owner, mut handlers) = (stand_in(name), BTreeMap::new());
        table.named_tables("handlers", |name, table| {
            let handler =
                HandlerConfig::read(&owner, name, table, tenant.handler_defaults, sections);
            handlers.insert(name.to_owned(), handler);
        });
        Self { tenant, backlog, handlers }
    }

    /// Refuses the grants that would give all tenants the same identity, and so each other's data.
    pub(crate) fn check_grants(&self, report: &Report<'_>) {
        const OWN_SECRET: &str = "each tenant can store a login with `pumphouse secrets set`";
        for handler in self.handlers.values() {
            let grants = &handler.grants;
            let has_private_tcp = grants.tcp.iter().any(|rule| rule.private);
            for (key, is_set, shared) in [
                ("database", grants.database.is_some(), "one database"),
                ("aws_role", grants.aws_role.is_some(), "one role"),
                ("google_service_account", grants.google_service_account.is_some(), "one account"),
                ("secrets", !grants.secrets.is_empty(), "the same secrets"),
                ("tcp", has_private_tcp, "a server of your private network"),
            ] {
                if is_set {
                    let message = format!(
                        "all tenants on this plan would share {shared}, and could reach each other's data; remove the grant: {OWN_SECRET}"
                    );
                    let key = handler.key_path(&format!("grants.{key}"));
                    report.error(&key, Problem::new(Code::Grant, message));
                }
            }
        }
    }
}

fn read_backlog(table: &Table<'_>) -> BacklogLimit {
    let defaults = BacklogLimit::default();
    BacklogLimit {
        messages: table.optional("messages", integer(1..=10_000_000)).unwrap_or(defaults.messages),
        bytes: table.optional("size", size(KIB..=1024 * GIB)).unwrap_or(defaults.bytes),
    }
}

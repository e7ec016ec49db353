//! Lists a handler's grants, and compares them across a reload.

use std::collections::{BTreeMap, BTreeSet};

use crate::sections::tenant::HandlerConfig;

/// What a reload does to one grant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GrantChange {
    /// Only the new configuration has it.
    Added,
    /// Only the old one has it.
    Removed,
    /// It keeps its name, but has another value, or reads its value from another variable or file.
    Changed,
}

impl GrantChange {
    /// The name in the audit log.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Removed => "removed",
            Self::Changed => "changed",
        }
    }
}

impl HandlerConfig {
    /// Describes each grant in one text. Settings and secrets appear without their values, because
    /// even a plain-text setting may be secret.
    #[must_use]
    pub fn list_grants(&self) -> Vec<String> {
        let grants = &self.grants;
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
        if self.has_manual_transactions() {
            names.push("database.transactions (manual)".to_owned());
        }
        names.extend(grants.aws_role.iter().map(|arn| format!("aws_role {arn}")));
        if let Some(account) = &grants.google_service_account {
            names.push(format!("google_service_account {account}"));
        }
        names
    }

    /// Splits the grants into single permissions, such as one for each HTTP method and server, and
    /// leaves out limits such as `max_connections`. Widening a grant therefore only adds entries,
    /// so that two sets can be compared with `is_superset`.
    #[must_use]
    pub fn list_permissions(&self) -> BTreeSet<String> {
        let grants = &self.grants;
        let mut names = BTreeSet::new();
        names.extend(grants.config.keys().map(|name| format!("settings.{name}")));
        names.extend(grants.secrets.keys().map(|name| format!("secrets.{name}")));
        names.extend(grants.publish.keys().map(|name| format!("publish.{name}")));
        names.extend(grants.database.iter().map(|_| "database".to_owned()));
        names.extend(grants.aws_role.iter().map(|arn| format!("aws_role {arn}")));
        let accounts = grants.google_service_account.iter();
        names.extend(accounts.map(|account| format!("google_service_account {account}")));

        let mut add_server = |name: String, allows_private: bool| {
            names.extend(allows_private.then(|| format!("{name} (private addresses)")));
            names.insert(name);
        };
        for rule in &grants.http {
            for method in &rule.methods {
                add_server(format!("http {method} {}", rule.origin()), rule.allows_private());
            }
        }
        for rule in &grants.tcp {
            add_server(format!("tcp {}", rule.server()), rule.allows_private());
        }
        names
    }

    /// Whether code that worked with the configuration `old` still has everything that it had: each
    /// permission, the same values, the same kind of Lambda events and the same transaction mode.
    /// Limits aren't compared.
    #[must_use]
    pub fn keeps_everything_of(&self, old: &Self) -> bool {
        self.list_permissions().is_superset(&old.list_permissions())
            && changed_values(old, self).is_empty()
            && self.lambda_trigger == old.lambda_trigger
            && self.has_manual_transactions() == old.has_manual_transactions()
    }

    /// The grants that differ, named as in [`Self::list_grants`]. `None` stands for a handler that
    /// the configuration doesn't have.
    #[must_use]
    pub fn compare_grants(old: Option<&Self>, new: Option<&Self>) -> Vec<(GrantChange, String)> {
        let [before, after] = [old, new].map(|it| it.map(Self::list_grants).unwrap_or_default());
        let removed = before.iter().filter(|grant| !after.contains(grant));
        let added = after.iter().filter(|grant| !before.contains(grant));

        let mut changes = Vec::from_iter(removed.map(|it| (GrantChange::Removed, it.clone())));
        changes.extend(added.map(|it| (GrantChange::Added, it.clone())));
        if let Some((old, new)) = old.zip(new) {
            changes
                .extend(changed_values(old, new).into_iter().map(|it| (GrantChange::Changed, it)));
        }
        changes
    }
}

/// The grants whose values changed although their texts in [`HandlerConfig::list_grants`] didn't.
fn changed_values(old: &HandlerConfig, new: &HandlerConfig) -> Vec<String> {
    let (old, new) = (&old.grants, &new.grants);
    let mut names = changed_entries("settings", &old.config, &new.config);
    names.extend(changed_entries("secrets", &old.secrets, &new.secrets));

    // A destination can change and still be displayed as before, because its text doesn't show all
    // of its settings.
    for (name, before) in &old.publish {
        if let Some(after) = new.publish.get(name)
            && after != before
            && after.to_string() == before.to_string()
        {
            names.push(format!("publish.{name} ({after})"));
        }
    }
    if let Some((before, after)) = old.database.as_ref().zip(new.database.as_ref())
        && before.url != after.url
    {
        names.push("database.url".to_owned());
    }
    names
}

fn changed_entries<T: PartialEq>(
    table: &str,
    old: &BTreeMap<String, T>,
    new: &BTreeMap<String, T>,
) -> Vec<String> {
    let changed = old.iter().filter(|(name, old)| new.get(*name).is_some_and(|new| new != *old));
    changed.map(|(name, _)| format!("{table}.{name}")).collect()
}

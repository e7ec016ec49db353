//! Resolves the secrets in a handler's grants, and adds the values that its tenant has set.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_config::{HandlerConfig, Secret, SecretError, Setting};
use pumphouse_contract::ports::AwsRole;
use pumphouse_contract::with_causes;
use pumphouse_sandbox::{Grants, HandlerSpec, HttpGrant, HttpRule, InstancePolicy, SecretText};
use pumphouse_store::versions::Settings;

use crate::error::{Error, Result};
use crate::tenant_data::HandlerData;

/// The values of `grants.settings` and `grants.secrets`.
#[derive(PartialEq)]
pub(super) struct OperatorValues {
    settings: BTreeMap<String, String>,
    secrets: BTreeMap<String, SecretText>,
    /// Names each value that the latest attempt couldn't read, and says why.
    problems: Vec<String>,
}

impl OperatorValues {
    /// Leaves out the values that can't be read. Reads files, so don't call it in async code.
    pub(super) fn read(handler: &HandlerConfig) -> Self {
        let (grants, mut problems) = (&handler.grants, Vec::new());
        let settings = read_values("settings", &grants.config, Setting::resolve, &mut problems);
        let secrets = read_secrets(&grants.secrets, &mut problems);
        Self { settings, secrets, problems }
    }

    /// Copies the values that can't be read now from `earlier`, because a file may be missing only
    /// for a moment.
    pub(super) fn keep_unreadable_from(&mut self, earlier: &Self) {
        for (name, value) in &earlier.settings {
            self.settings.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for (name, value) in &earlier.secrets {
            self.secrets.entry(name.clone()).or_insert_with(|| value.clone());
        }
    }

    /// Why the latest attempt couldn't read some of the values. `None` if it read all of them.
    pub(super) fn error(&self) -> Option<Error> {
        (!self.problems.is_empty()).then(|| Error::Grants(self.problems.clone()))
    }

    /// The operator's grants. If one of the values has never been read, the grants block all calls
    /// of the handler.
    pub(super) fn to_grants(&self, handler: &HandlerConfig) -> Grants {
        let (configured, grants) = (&handler.grants, without_values(handler));
        if self.settings.len() < configured.config.len()
            || self.secrets.len() < configured.secrets.len()
        {
            return Grants { blocked_by: self.error().map(|error| error.to_string()), ..grants };
        }

        let config = (!self.settings.is_empty()).then(|| self.settings.clone());
        Grants { config, secrets: self.secrets.clone(), ..grants }
    }
}

fn without_values(handler: &HandlerConfig) -> Grants {
    let grants = &handler.grants;
    Grants {
        logging: grants.logging,
        config: None,
        config_references: list_references(&grants.config),
        secrets: BTreeMap::new(),
        http: allow_http(&grants.http),
        tcp: grants.tcp.clone(),
        aws_role: grants.aws_role.as_ref().map(|arn| AwsRole::new(arn, &handler.name)),
        google_service_account: grants.google_service_account.clone(),
        blocked_by: None,
    }
}

/// Whether the operator's grants have a secret or a setting with this name.
pub(crate) fn defines(handler: &HandlerConfig, name: &str) -> bool {
    handler.grants.config.contains_key(name) || handler.grants.secrets.contains_key(name)
}

/// Adds the tenant's settings and secrets to the operator's grants. If the operator has meanwhile
/// defined a value with the same name, the operator's value wins. A handler that must not be called
/// gets none of its tenant's values.
pub(super) fn add_tenant_values(
    mut grants: Grants,
    handler: &HandlerConfig,
    settings: &Settings,
    data: &HandlerData,
) -> Grants {
    grants.blocked_by = data.blocked_by.clone().or(grants.blocked_by);
    if grants.blocked_by.is_some() {
        return grants;
    }

    for (name, setting) in settings.iter().filter(|(name, _)| !defines(handler, name)) {
        grants.config.get_or_insert_default().insert(name.clone(), setting.value.clone());
    }
    for (name, value) in data.secrets.values.iter().filter(|(name, _)| !defines(handler, name)) {
        grants.secrets.insert(name.clone(), value.clone());
    }
    grants
}

/// Whether a secret or a setting of the handler comes from a file.
pub(super) fn has_files(handler: &HandlerConfig) -> bool {
    let grants = &handler.grants;
    grants.secrets.values().any(|secret| matches!(secret, Secret::File(_)))
        || grants.config.values().any(|setting| matches!(setting, Setting::Secret(Secret::File(_))))
}

fn read_values<T, V>(
    table: &str,
    sources: &BTreeMap<String, T>,
    read: impl Fn(&T) -> std::result::Result<V, SecretError>,
    problems: &mut Vec<String>,
) -> BTreeMap<String, V> {
    let mut values = BTreeMap::new();
    for (name, source) in sources {
        match read(source) {
            Ok(value) => drop(values.insert(name.clone(), value)),
            Err(error) => problems.push(format!("grants.{table}.{name}: {}", with_causes(&error))),
        }
    }
    values
}

fn read_secrets(
    secrets: &BTreeMap<String, Secret>,
    problems: &mut Vec<String>,
) -> BTreeMap<String, SecretText> {
    read_values("secrets", secrets, |secret| secret.resolve().map(SecretText::new), problems)
}

fn list_references(settings: &BTreeMap<String, Setting>) -> BTreeSet<String> {
    let by_reference = settings.iter().filter(|(_, setting)| matches!(setting, Setting::Secret(_)));
    by_reference.map(|(name, _)| name.clone()).collect()
}

/// Reads the values of secrets. Reads files, so don't call it in async code.
///
/// # Errors
/// A variable or a file is missing.
pub fn resolve_secrets(secrets: &BTreeMap<String, Secret>) -> Result<BTreeMap<String, SecretText>> {
    let mut problems = Vec::new();
    let values = read_secrets(secrets, &mut problems);
    if problems.is_empty() { Ok(values) } else { Err(Error::Grants(problems)) }
}

/// The grant for HTTP requests. `None` if there are no rules, so that the handler may reach no
/// server.
pub fn allow_http(rules: &[HttpRule]) -> Option<HttpGrant> {
    (!rules.is_empty()).then(|| HttpGrant { rules: rules.to_vec() })
}

/// Describes a configured handler for the sandbox. Reads its secrets, so don't call it in async
/// code.
///
/// # Errors
/// A secret can't be read.
pub fn to_spec(handler: &HandlerConfig) -> Result<HandlerSpec> {
    let values = OperatorValues::read(handler);
    match values.error() {
        Some(error) => Err(error),
        None => Ok(spec_with(handler, values.to_grants(handler))),
    }
}

pub(super) fn spec_with(handler: &HandlerConfig, grants: Grants) -> HandlerSpec {
    HandlerSpec {
        name: handler.name.clone(),
        component: handler.component.clone(),
        limits: handler.limits,
        grants,
        lambda_trigger: handler.lambda_trigger,
        needs_batches: handler.needs_batches,
        instances: handler
            .reuse_instances
            .map(|reuse| if reuse { InstancePolicy::Reused } else { InstancePolicy::Fresh }),
    }
}

//! Resolves the secrets in a handler's grants, and adds the values that its tenant has set.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

use pumphouse_config::{HandlerConfig, Secret, SecretError, Setting};
use pumphouse_contract::ports::AwsRole;
use pumphouse_contract::with_causes;
use pumphouse_sandbox::{Grants, HttpGrant, HttpRule, LoadedHandler, SecretText};

use crate::error::{Error, Result};
use crate::values::HandlerValues;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until a handler has its secrets and keys, or is dropped.
pub(crate) async fn wait_for_grants(handler: &Weak<LoadedHandler>) {
    while handler.upgrade().is_some_and(|handler| !handler.has_grants()) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The grants of a handler, including the values of its secrets. Reads files, so don't call it in
/// async code.
pub(crate) fn resolve(handler: &HandlerConfig) -> Result<Grants> {
    let mut problems = Vec::new();
    let grants = resolve_readable(handler, &mut problems);
    if problems.is_empty() { Ok(grants) } else { Err(Error::Grants(problems)) }
}

/// Like [`resolve`], but leaves out the values that can't be read, and adds a problem for each.
pub(crate) fn resolve_readable(handler: &HandlerConfig, problems: &mut Vec<String>) -> Grants {
    let grants = &handler.grants;
    let settings = read_values("settings", &grants.config, Setting::resolve, problems);
    Grants {
        config: (!settings.is_empty()).then_some(settings),
        secrets: read_secrets(&grants.secrets, problems),
        ..without_values(handler)
    }
}

/// The grants of a handler whose secrets and settings can't be read yet.
pub(crate) fn without_values(handler: &HandlerConfig) -> Grants {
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

/// Leaves out the names that the operator has added to the grants since the tenant set them.
pub(crate) fn add_tenant_values(
    grants: &mut Grants,
    handler: &HandlerConfig,
    values: Option<&HandlerValues>,
) {
    let Some(values) = values else { return };

    for (name, value) in values.settings.iter().filter(|(name, _)| !defines(handler, name)) {
        grants.config.get_or_insert_default().insert(name.clone(), value.clone());
    }
    for (name, value) in values.secrets.iter().filter(|(name, _)| !defines(handler, name)) {
        grants.secrets.insert(name.clone(), value.clone());
    }
    grants.blocked_by.clone_from(&values.problem);
}

/// Whether a secret or a setting of the handler comes from a file.
pub(crate) fn has_files(handler: &HandlerConfig) -> bool {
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

/// `None` if no host is allowed.
pub fn allow_http(rules: &[HttpRule]) -> Option<HttpGrant> {
    (!rules.is_empty()).then(|| HttpGrant { rules: rules.to_vec() })
}

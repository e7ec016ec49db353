//! Resolves the secrets in a handler's grants.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_config::{HandlerConfig, Secret, Setting};
use pumphouse_contract::ports::AwsRole;
use pumphouse_sandbox::{Grants, HttpGrant, HttpRule, SecretText};

use crate::error::{Error, Result};

/// The grants of a handler, including the values of its secrets. Reads files, so don't call it in
/// async code.
pub(crate) fn resolve(handler: &HandlerConfig) -> Result<Grants> {
    let grants = &handler.grants;
    Ok(Grants {
        config: resolve_settings(&grants.config)?,
        secrets: resolve_secrets(&grants.secrets)?,
        ..without_values(handler)
    })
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
        aws_role: grants.aws_role.as_ref().map(|arn| AwsRole::new(arn, &handler.name)),
        wasi_async: grants.wasi_async,
    }
}

/// Whether a secret or a setting of the handler comes from a file.
pub(crate) fn has_files(handler: &HandlerConfig) -> bool {
    let grants = &handler.grants;
    grants.secrets.values().any(|secret| matches!(secret, Secret::File(_)))
        || grants.config.values().any(|setting| matches!(setting, Setting::Secret(Secret::File(_))))
}

/// `None` if there are no settings.
fn resolve_settings(
    settings: &BTreeMap<String, Setting>,
) -> Result<Option<BTreeMap<String, String>>> {
    let resolve = |(name, setting): (&String, &Setting)| {
        let value = setting
            .resolve()
            .map_err(|source| Error::Secret { key: format!("grants.config.{name}"), source })?;
        Ok((name.clone(), value))
    };
    let resolved: BTreeMap<String, String> = settings.iter().map(resolve).collect::<Result<_>>()?;
    Ok((!resolved.is_empty()).then_some(resolved))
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
    let resolve = |(name, secret): (&String, &Secret)| {
        let value = secret
            .resolve()
            .map_err(|source| Error::Secret { key: format!("grants.secrets.{name}"), source })?;
        Ok((name.clone(), SecretText::new(value)))
    };
    secrets.iter().map(resolve).collect()
}

/// `None` if no host is allowed.
pub fn allow_http(rules: &[HttpRule]) -> Option<HttpGrant> {
    (!rules.is_empty()).then(|| HttpGrant { rules: rules.to_vec(), ..HttpGrant::default() })
}

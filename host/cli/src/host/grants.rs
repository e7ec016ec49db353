//! Converts grants from the configuration for the sandbox.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Context, Result};
use pumphouse_config::{HandlerConfig, Secret, Setting};
use pumphouse_sandbox::{Grants, HttpGrant, HttpHost, HttpRule, HttpScheme, SecretText};

/// The grants of a handler, including the values of its secrets. Reads files, so don't call it in async code.
pub(crate) fn of(handler: &HandlerConfig) -> Result<Grants> {
    let grants = &handler.grants;
    Ok(Grants {
        logging: grants.logging,
        config: settings(&grants.config)?,
        config_references: references(&grants.config),
        secrets: secrets(&grants.secrets)?,
        http: http(&grants.http, handler.limits.deadline)?,
    })
}

/// `None` if there are no settings.
fn settings(settings: &BTreeMap<String, Setting>) -> Result<Option<BTreeMap<String, String>>> {
    let resolve = |(name, setting): (&String, &Setting)| {
        let value = setting.resolve().with_context(|| format!("grants.config.{name}"))?;
        Ok((name.clone(), value))
    };
    let resolved: BTreeMap<String, String> = settings.iter().map(resolve).collect::<Result<_>>()?;
    Ok((!resolved.is_empty()).then_some(resolved))
}

fn references(settings: &BTreeMap<String, Setting>) -> BTreeSet<String> {
    let by_reference = settings.iter().filter(|(_, one)| matches!(one, Setting::Secret(_)));
    by_reference.map(|(name, _)| name.clone()).collect()
}

pub(crate) fn secrets(secrets: &BTreeMap<String, Secret>) -> Result<BTreeMap<String, SecretText>> {
    let resolve = |(name, secret): (&String, &Secret)| {
        let value = secret.resolve().with_context(|| format!("grants.secrets.{name}"))?;
        Ok((name.clone(), SecretText::new(value)))
    };
    secrets.iter().map(resolve).collect()
}

/// `None` if no host is allowed.
pub(crate) fn http(
    grants: &[pumphouse_config::HttpGrant],
    deadline: Duration,
) -> Result<Option<HttpGrant>> {
    if grants.is_empty() {
        return Ok(None);
    }
    let rules = grants.iter().map(rule).collect::<Result<_>>()?;
    Ok(Some(HttpGrant { rules, timeout: deadline, ..HttpGrant::default() }))
}

fn rule(grant: &pumphouse_config::HttpGrant) -> Result<HttpRule> {
    let endpoint = &grant.endpoint;
    Ok(HttpRule {
        scheme: match endpoint.scheme {
            pumphouse_config::HttpScheme::Https => HttpScheme::Https,
            pumphouse_config::HttpScheme::Http => HttpScheme::Http,
        },
        host: HttpHost::parse(&endpoint.host).context("grants.http")?,
        port: endpoint.port,
        methods: grant.methods.clone(),
        private: grant.private,
    })
}

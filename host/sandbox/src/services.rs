//! The data and interfaces that a handler's grants allow, prepared when a version is deployed.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::http::{Outside, Reach};
use crate::secrets::{Redactor, SecretText};
use crate::settings::Grants;
use crate::tenant::Tenant;

/// The services of one version, shared by its calls.
#[derive(Debug, Default)]
pub(crate) struct Services {
    pub(crate) logging: bool,
    pub(crate) config: Option<BTreeMap<String, String>>,
    pub(crate) secrets: BTreeMap<String, SecretText>,
    pub(crate) http: Option<Arc<Reach>>,
    /// `None` if there are no secrets.
    pub(crate) redactor: Option<Redactor>,
    /// The tenant whose log rate applies.
    pub(crate) tenant: Option<Arc<Tenant>>,
}

impl Services {
    /// Prepares the granted services. May read files with trusted certificates.
    ///
    /// # Errors
    /// HTTPS is granted, but the system trusts no certificate authority.
    pub(crate) fn new(outside: &Outside, handler: &str, grants: &Grants) -> Result<Self, String> {
        let http = grants.http.as_ref().map(|grant| outside.reach(handler, grant)).transpose()?;
        let redactor = redactor(grants);
        if let Some(redactor) =
            redactor.as_ref().filter(|redactor| !redactor.too_short().is_empty())
        {
            tracing::warn!(
                handler,
                secrets = redactor.too_short().join(", "),
                "secrets too short to be removed from logs: use at least 8 bytes"
            );
        }
        Ok(Self {
            logging: grants.logging,
            config: grants.config.clone(),
            secrets: grants.secrets.clone(),
            http: http.map(Arc::new),
            redactor,
            tenant: None,
        })
    }

    /// Sets the tenant whose log rate applies.
    pub(crate) fn of(self, tenant: Arc<Tenant>) -> Self {
        Self { tenant: Some(tenant), ..self }
    }
}

/// Redacts secrets, and settings whose values came from references.
fn redactor(grants: &Grants) -> Option<Redactor> {
    let secrets = grants.secrets.iter().map(|(name, value)| (name.as_str(), value.expose()));
    let config = grants.config.iter().flatten();
    let references = config.filter(|(name, _)| grants.config_references.contains(*name));
    let references = references.map(|(name, value)| (name.as_str(), value.as_str()));
    let values: Vec<_> = secrets.chain(references).collect();
    (!values.is_empty()).then(|| Redactor::new(values))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_came_by_reference_are_hidden_and_others_are_not() {
        let grants = Grants {
            config: Some(
                [("url".into(), "postgres://secret".into()), ("mode".into(), "production".into())]
                    .into(),
            ),
            config_references: ["url".into()].into(),
            ..Grants::default()
        };
        let redactor = redactor(&grants).unwrap();
        let text = redactor.apply("postgres://secret in production");
        assert_eq!(text, "[secret url] in production");
        assert!(super::redactor(&Grants::default()).is_none());
    }
}

//! What the calls of one version share: its HTTP client, its secrets and its missing grants.

use std::sync::Arc;

use parking_lot::Mutex;
use pumphouse_http::{HttpClient, HttpClients};

use super::Redactor;
use crate::capabilities::warn_about_missing_variables;
use crate::files::Bundle;
use crate::role::AssumedRole;
use crate::settings::HandlerSpec;
use crate::tenant::Owner;
use crate::util::escape;

// Limits for the warnings about one version's missing grants. The guest chooses the names in them.
const MAX_WARNINGS: usize = 16;
const MAX_WARNING_BYTES: usize = 600;

/// What host functions need to know about a version of a handler. All its calls share this.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) spec: Arc<HandlerSpec>,
    pub(crate) digest: Arc<str>,
    pub(crate) bundle: Arc<Bundle>,
    pub(crate) owner: Arc<Owner>,
    pub(crate) http: Arc<HttpClient>,
    pub(crate) role: Option<Arc<AssumedRole>>,
    pub(crate) redactor: Redactor,
    warnings: Mutex<Vec<String>>,
}

impl Services {
    /// May read files with trusted certificates. Fails if HTTPS is granted, but no certificate
    /// authority is trusted.
    pub(crate) fn new(
        spec: Arc<HandlerSpec>,
        digest: Arc<str>,
        bundle: Arc<Bundle>,
        owner: Arc<Owner>,
        role: Option<Arc<AssumedRole>>,
        clients: &HttpClients,
    ) -> Result<Self, String> {
        let grant = spec.grants.http.clone().unwrap_or_default();
        let aws = role.as_ref().map(|role| role.endpoint().clone());
        let http = Arc::new(clients.create(&spec.name, &grant)?.with_aws(aws));
        let redactor = Redactor::from_grants(&spec.grants, role.clone());
        if !redactor.too_short.is_empty() {
            tracing::warn!(
                handler = spec.name,
                secrets = redactor.too_short.join(", "),
                "secrets too short to be removed from logs: use at least 8 bytes"
            );
        }
        warn_about_missing_variables(&spec);

        Ok(Self { spec, digest, bundle, owner, http, role, redactor, warnings: Mutex::default() })
    }

    /// Logs each problem once. Otherwise, the operator might never learn about it.
    pub(crate) fn warn_missing_grant(&self, problem: &str) {
        let problem = escape(&self.redactor.redact(problem), MAX_WARNING_BYTES);
        let mut warnings = self.warnings.lock();
        if warnings.len() < MAX_WARNINGS && !warnings.contains(&problem) {
            tracing::warn!(handler = self.spec.name, problem, "grant missing");
            warnings.push(problem);
        }
    }
}

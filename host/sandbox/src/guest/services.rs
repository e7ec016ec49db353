//! What the calls of one version share: its grants, its files and its HTTP client.

use std::sync::Arc;

use pumphouse_http::HttpClient;

use super::environment::warn_about_missing_variables;
use crate::files::Bundle;
use crate::redactor::Redactor;
use crate::role::RoleKeys;
use crate::schedule::ComputingCalls;
use crate::settings::HandlerSpec;

/// What host functions need to know about a version of a handler. All its calls share this.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) spec: Arc<HandlerSpec>,
    pub(crate) digest: Arc<str>,
    pub(crate) bundle: Arc<Bundle>,
    pub(crate) http: Arc<HttpClient>,
    pub(crate) role: Option<Arc<RoleKeys>>,
    pub(crate) redactor: Redactor,
    pub(crate) computing: Arc<ComputingCalls>,
}

impl Services {
    pub(crate) fn new(
        spec: Arc<HandlerSpec>,
        digest: Arc<str>,
        bundle: Arc<Bundle>,
        role: Option<Arc<RoleKeys>>,
        http: HttpClient,
    ) -> Self {
        let http = Arc::new(http.with_aws(role.as_ref().map(|role| role.endpoint.clone())));
        let role_redactor = role.as_ref().map(|role| role.redactor.clone());
        let redactor = Redactor::from_grants(&spec.grants, role_redactor);
        if !redactor.too_short.is_empty() {
            tracing::warn!(
                handler = spec.name,
                secrets = redactor.too_short.join(", "),
                "secrets too short to be removed from logs: use at least 8 bytes"
            );
        }
        warn_about_missing_variables(&spec);

        Self { spec, digest, bundle, http, role, redactor, computing: Arc::default() }
    }
}

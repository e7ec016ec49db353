//! What the calls of one version share: its grants, its files and its clients.

use std::sync::Arc;

use pumphouse_http::HttpClient;
use pumphouse_http::tcp::TcpClient;
use pumphouse_protocol::VersionSpec;

use super::redactor::Redactor;
use super::role::RoleKeys;
use crate::files::Bundle;
use crate::schedule::ComputingCalls;

/// What host functions need to know about a version of a handler. All its calls share this.
pub(crate) struct Services {
    pub(crate) spec: VersionSpec,
    pub(crate) digest: Arc<str>,
    pub(crate) bundle: Arc<Bundle>,
    pub(crate) http: Arc<HttpClient>,
    pub(crate) tcp: Arc<TcpClient>,
    pub(crate) role: Option<Arc<RoleKeys>>,
    pub(crate) redactor: Redactor,
    pub(crate) computing: Arc<ComputingCalls>,
}

impl Services {
    pub(crate) fn new(
        spec: VersionSpec,
        digest: Arc<str>,
        bundle: Arc<Bundle>,
        role: Option<Arc<RoleKeys>>,
        http: HttpClient,
        tcp: TcpClient,
    ) -> Self {
        let http = Arc::new(http.with_aws(role.as_ref().map(|role| role.endpoint.clone())));
        let role_redactor = role.as_ref().map(|role| role.redactor.clone());
        let redactor = Redactor::from_grants(&spec.grants, role_redactor);

        Self {
            spec,
            digest,
            bundle,
            http,
            tcp: Arc::new(tcp),
            role,
            redactor,
            computing: Arc::default(),
        }
    }
}

//! What the calls of one version share: its grants, its files and its clients.

use std::sync::Arc;

use pumphouse_outbound::HttpClient;
use pumphouse_outbound::tcp::TcpClient;
use pumphouse_protocol::VersionSpec;
use pumphouse_session::Addresses;

use super::identity::Identity;
use super::redactor::Redactor;
use crate::files::Bundle;
use crate::schedule::ComputingCalls;

/// The data about a version of a handler that the functions behind its imports need. All its calls
/// share this.
pub(crate) struct Services {
    pub(crate) spec: VersionSpec,
    pub(crate) digest: Arc<str>,
    pub(crate) bundle: Arc<Bundle>,
    pub(crate) http: Arc<HttpClient>,
    pub(crate) tcp: Arc<TcpClient>,
    pub(crate) identity: Option<Arc<Identity>>,
    pub(crate) redactor: Redactor,
    pub(crate) computing: Arc<ComputingCalls>,
    pub(crate) sql_addresses: Addresses,
    pub(crate) has_middleware: bool,
}

impl Services {
    pub(crate) fn new(
        spec: VersionSpec,
        digest: Arc<str>,
        bundle: Arc<Bundle>,
        identity: Option<Arc<Identity>>,
        mut http: HttpClient,
        tcp: TcpClient,
    ) -> Self {
        if let Some(identity) = &identity {
            http = http.with_aws(identity.aws.clone());
            if let Some(account) = identity.google.clone() {
                http = http.with_google(account);
            }
        }
        let identity_redactor = identity.as_ref().map(|identity| identity.redactor.clone());
        let redactor = Redactor::from_grants(&spec.grants, identity_redactor);

        Self {
            spec,
            digest,
            bundle,
            http: Arc::new(http),
            tcp: Arc::new(tcp),
            identity,
            redactor,
            computing: Arc::default(),
            sql_addresses: Addresses::default(),
            has_middleware: false,
        }
    }
}

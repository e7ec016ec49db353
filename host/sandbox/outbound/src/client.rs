//! Creates each handler's HTTP and TCP clients. They live in a worker, which gets its sockets from
//! the host.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::TextError;
use pumphouse_net::{Limit, ReservedServers, Target, shorten_names};
use pumphouse_protocol::network::{HttpGrant, TcpRule};
use rustls::ClientConfig;
use tokio::sync::Semaphore;

use crate::aws::AwsEndpoint;
use crate::connect::HttpConnector;
use crate::dialer::Dialer;
use crate::errors::{Failure, explain_refusal};
use crate::google::GoogleAccount;
use crate::mock::HttpMock;
use crate::pool::Pool;
use crate::tcp::TcpClient;
use crate::tls::Roots;

/// Maximum number of TCP sockets that a worker has asked the host for and not yet received. The
/// host stops reading from a worker that has too many unanswered requests. This number, plus the
/// worker's requests for HTTP sockets, stays below that limit.
const MAX_TCP_DIALS: usize = 768;

/// A worker's settings for outgoing HTTP.
#[derive(Debug, Clone, Default)]
pub struct HttpSettings {
    /// The host's addresses for the admin API and for metrics. No client connects to them.
    pub admin_addresses: Vec<SocketAddr>,
    /// The process's limit on open files, if it has one. Connections use at most half of that
    /// limit.
    pub max_open_files: Option<u64>,
    /// If set, the mock answers all requests, and no client opens a connection or looks up a name.
    pub mock: Option<Arc<dyn HttpMock>>,
}

/// The resources that the handlers of one tenant share for outgoing HTTP and TCP.
#[derive(Debug)]
pub struct HttpClients {
    mock: Option<Arc<dyn HttpMock>>,
    reserved: Arc<ReservedServers>,
    active_limit: Limit,
    idle_limit: Limit,
    pools: Mutex<Vec<Weak<Pool>>>,
    /// Empty until the host has sent the certificate authorities.
    roots: OnceLock<Arc<Roots>>,
    tcp_dials: Arc<Semaphore>,
}

impl Default for HttpClients {
    fn default() -> Self {
        Self::new(HttpSettings::default())
    }
}

impl HttpClients {
    /// Trusts no certificate authority until [`Self::set_roots`] is called.
    #[must_use]
    pub fn new(settings: HttpSettings) -> Self {
        Self {
            mock: settings.mock,
            // A worker doesn't have the host's environment variables, so only the host can check
            // for the servers that they name.
            reserved: Arc::new(ReservedServers::new(settings.admin_addresses, |_| None)),
            active_limit: Limit::for_worker(settings.max_open_files),
            idle_limit: Limit::for_worker(settings.max_open_files),
            pools: Mutex::default(),
            roots: OnceLock::new(),
            tcp_dials: Arc::new(Semaphore::new(MAX_TCP_DIALS)),
        }
    }

    /// Creates the client for one version of a handler. It gets its sockets from `dialer`.
    ///
    /// # Errors
    /// A rule requires TLS, but there is no trusted certificate authority.
    pub fn create(
        &self,
        grant: &HttpGrant,
        dialer: impl Dialer + 'static,
    ) -> Result<HttpClient, TextError> {
        let needs_tls = self.mock.is_none() && grant.allows_https();
        let tls = if needs_tls { Some(self.new_tls_config()?) } else { None };
        let connector = HttpConnector { tls, dialer: Box::new(dialer) };

        let pool = Arc::new(Pool::new(self.idle_limit.clone()));
        if !grant.rules.is_empty() {
            self.pools.lock().push(Arc::downgrade(&pool));
        }

        Ok(HttpClient {
            grant: grant.clone(),
            connector,
            reserved: self.reserved.clone(),
            active_limit: self.active_limit.clone(),
            pool,
            aws: None,
            google: None,
            mock: self.mock.clone(),
        })
    }

    /// Creates the client for `grants.tcp` of one version of a handler.
    pub fn create_tcp(&self, rules: &[TcpRule]) -> TcpClient {
        let roots = match self.roots.get() {
            Some(roots) if !rules.is_empty() => roots.clone(),
            _ => Arc::new(Roots::empty()),
        };
        TcpClient {
            rules: rules.to_vec(),
            roots,
            default_tls: OnceLock::new(),
            reserved: self.reserved.clone(),
            dials: self.tcp_dials.clone(),
            mock: self.mock.clone(),
        }
    }

    /// Closes the connections that were idle for too long. Call it every few seconds.
    pub fn close_expired(&self) {
        let mut pools = self.pools.lock();
        pools.retain(|pool| pool.upgrade().inspect(|pool| pool.close_expired()).is_some());
    }

    /// Closes all connections that no request uses.
    pub fn close_idle(&self) {
        self.pools.lock().iter().filter_map(Weak::upgrade).for_each(|pool| pool.close_all());
    }

    /// Trusts these certificate authorities, given as DER. Does nothing if the list is empty, or if
    /// there are trusted ones already.
    pub fn set_roots(&self, roots: Vec<Bytes>) {
        if self.roots.get().is_none()
            && let Ok(roots) = Roots::parse(roots)
        {
            self.roots.get_or_init(|| Arc::new(roots));
        }
    }

    fn new_tls_config(&self) -> Result<Arc<ClientConfig>, TextError> {
        let roots = self.roots.get().ok_or("the host sent no certificate authorities")?;
        let mut config = roots.new_config()?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }
}

/// The client of one version of a handler. Dropping it closes its connections.
#[derive(Debug)]
pub struct HttpClient {
    pub(crate) grant: HttpGrant,
    pub(crate) connector: HttpConnector,
    pub(crate) reserved: Arc<ReservedServers>,
    /// Limits the connections in use.
    pub(crate) active_limit: Limit,
    pub(crate) pool: Arc<Pool>,
    pub(crate) aws: Option<Arc<AwsEndpoint>>,
    pub(crate) google: Option<Arc<dyn GoogleAccount>>,
    pub(crate) mock: Option<Arc<dyn HttpMock>>,
}

impl HttpClient {
    /// Lets the handler ask for the keys of its AWS role, if it has one. Those requests need no
    /// rule in `grants.http`.
    #[must_use]
    pub fn with_aws(self, aws: Option<Arc<AwsEndpoint>>) -> Self {
        Self { aws, ..self }
    }

    /// Lets the handler ask for the tokens of its Google service account. Those requests need no
    /// rule in `grants.http`.
    #[must_use]
    pub fn with_google(self, account: Arc<dyn GoogleAccount>) -> Self {
        Self { google: Some(account), ..self }
    }

    /// Tells the handler's author why a request failed, and what to change if the grant is the
    /// reason.
    pub(crate) fn explain(&self, failure: &Failure, method: &str, target: &Target) -> String {
        let (method, host) = shorten_names(method, &target.host);
        let target = Target { host, ..*target };
        let reason = match failure {
            Failure::Refused(refusal) => {
                // If no rule could allow this server, say so instead of advising a rule.
                let refusal =
                    self.reserved.find_by_name(&target.host, target.port).unwrap_or(*refusal);
                explain_refusal(refusal, &method, &target, &self.grant)
            }
            Failure::Failed(_) => format!("failed: {failure}"),
        };
        format!("{method} {}://{} {reason}", target.scheme, target.host_header())
    }
}

//! Creates a client for each handler.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use pumphouse_contract::TextError;
use pumphouse_contract::names::tenant_of;
use rustls::ClientConfig;
use rustls::client::Resumption;
use tokio::time::{Instant, timeout_at};

use crate::aws::AwsEndpoint;
use crate::connect::Connector;
use crate::dialer::{Cause, DialError, Dialer, Socket, SocketRequest};
use crate::dns::{self, Resolver};
use crate::errors::{Failure, Refusal, shorten_names};
use crate::grant::{HttpGrant, HttpScheme};
use crate::limit::{Limit, Limits, Permit};
use crate::mock::HttpMock;
use crate::pool::Pool;
use crate::proxy::Proxies;
use crate::reserved::ReservedServers;
use crate::target::Target;
use crate::tls;

/// Maximum number of connections in use, for the host and for one tenant. The same numbers may be
/// idle.
const MAX_CONNECTIONS: usize = 8_192;
const MAX_CONNECTIONS_PER_TENANT: usize = 1_024;

/// TLS sessions that a handler remembers: eight for each server.
const MAX_TLS_SESSIONS: usize = 64;

/// The host's settings for outgoing HTTP.
#[derive(Debug, Clone, Default)]
pub struct HttpSettings {
    /// PEM files with certificate authorities to trust in addition to the system's.
    pub ca_files: Vec<PathBuf>,
    /// The host's addresses for the admin API and for metrics. No client connects to them.
    pub admin_addresses: Vec<SocketAddr>,
    /// The process's limit on open files, if it has one. Connections use at most half of them.
    pub max_open_files: Option<u64>,
    /// Answers all requests. No client opens a connection or looks up a name then.
    pub mock: Option<Arc<dyn HttpMock>>,
}

/// The resources that all handlers share for outgoing HTTP.
#[derive(Debug)]
pub struct HttpClients {
    ca_files: Vec<PathBuf>,
    mock: Option<Arc<dyn HttpMock>>,
    lookup_limits: Limits,
    proxies: Arc<Proxies>,
    reserved: Arc<ReservedServers>,
    active_limits: Limits,
    idle_limits: Limits,
    pools: Mutex<Vec<Weak<Pool>>>,
    /// Created for the first handler that needs it, because reading the system's certificates takes
    /// milliseconds.
    tls: OnceLock<Tls>,
}

#[derive(Debug)]
struct Tls {
    roots: Vec<Bytes>,
    config: ClientConfig,
}

impl Default for HttpClients {
    /// Has the default settings and ignores the environment.
    fn default() -> Self {
        Self::new(HttpSettings::default(), |_| None)
    }
}

impl HttpClients {
    /// `variable` reads one of the host's environment variables. They name its proxy, and the
    /// servers that have its credentials.
    pub fn new(settings: HttpSettings, variable: impl Fn(&str) -> Option<String>) -> Self {
        let files = settings.max_open_files.and_then(|files| usize::try_from(files).ok());
        let max = files.map_or(MAX_CONNECTIONS, |files| (files / 4).clamp(2, MAX_CONNECTIONS));
        let max_per_tenant = MAX_CONNECTIONS_PER_TENANT.min(max / 2);
        let limits = || Limits::new(max, max_per_tenant);
        if max_per_tenant < MAX_CONNECTIONS_PER_TENANT {
            tracing::warn!(
                connections_per_tenant = max_per_tenant,
                "open file limit reduces HTTP concurrency: raise the hard limit to 8192"
            );
        }

        Self {
            ca_files: settings.ca_files,
            mock: settings.mock,
            lookup_limits: dns::limits(),
            proxies: Arc::new(Proxies::from_variables(&variable)),
            reserved: Arc::new(ReservedServers::new(settings.admin_addresses.clone(), &variable)),
            active_limits: limits(),
            idle_limits: limits(),
            pools: Mutex::default(),
            tls: OnceLock::new(),
        }
    }

    /// Creates the client for one version of a handler. May read files.
    ///
    /// # Errors
    /// A rule requires TLS, but there is no trusted certificate authority.
    pub fn create(&self, handler: &str, grant: &HttpGrant) -> Result<HttpClient, TextError> {
        let tenant = tenant_of(handler);
        let needs_tls =
            self.mock.is_none() && grant.rules.iter().any(|rule| rule.scheme == HttpScheme::Https);
        let connector = Connector {
            handler: handler.to_owned(),
            named_rules: grant.rules.iter().filter(|rule| !rule.host.is_any()).cloned().collect(),
            last_logged: Mutex::default(),
            resolver: Resolver(self.lookup_limits.for_tenant(tenant)),
            reserved: self.reserved.clone(),
            proxies: self.proxies.clone(),
            tls: if needs_tls { Some(self.new_tls_config()?) } else { None },
            dialer: None,
        };

        let pool = Arc::new(Pool::new(self.idle_limits.for_tenant(tenant)));
        if !grant.rules.is_empty() {
            self.pools.lock().push(Arc::downgrade(&pool));
        }

        Ok(HttpClient {
            grant: grant.clone(),
            connector,
            active_limit: self.active_limits.for_tenant(tenant),
            pool,
            aws: None,
            mock: self.mock.clone(),
        })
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

    /// Whether all tenants together have as many connections as the host allows.
    pub fn is_full(&self) -> bool {
        self.active_limits.is_exhausted() && self.idle_limits.is_exhausted()
    }

    /// The trusted certificate authorities, as DER. Empty until a client has needed them.
    pub fn roots(&self) -> Vec<Bytes> {
        self.tls.get().map(|tls| tls.roots.clone()).unwrap_or_default()
    }

    /// Trusts these certificate authorities instead of reading files. Does nothing if the list is
    /// empty, or if there are trusted ones already.
    pub fn set_roots(&self, roots: Vec<Bytes>) {
        drop(self.get_or_create_tls(|| Ok(roots)));
    }

    /// Doesn't store failures, so the next deployment tries again.
    fn get_or_create_tls(
        &self,
        roots: impl FnOnce() -> Result<Vec<Bytes>, TextError>,
    ) -> Result<&Tls, TextError> {
        if let Some(tls) = self.tls.get() {
            return Ok(tls);
        }
        let roots = roots()?;
        let config = tls::config(&roots)?;
        Ok(self.tls.get_or_init(|| Tls { roots, config }))
    }

    fn new_tls_config(&self) -> Result<Arc<ClientConfig>, TextError> {
        let mut config = self.get_or_create_tls(|| tls::read_roots(&self.ca_files))?.config.clone();

        // With a shared cache, a handler could tell which servers other tenants call.
        config.resumption = Resumption::in_memory_sessions(MAX_TLS_SESSIONS);
        Ok(Arc::new(config))
    }
}

/// The client of one version of a handler. Dropping it closes its connections.
#[derive(Debug)]
pub struct HttpClient {
    pub(crate) grant: HttpGrant,
    pub(crate) connector: Connector,
    /// Limits the connections in use.
    pub(crate) active_limit: Limit,
    pub(crate) pool: Arc<Pool>,
    pub(crate) aws: Option<Arc<AwsEndpoint>>,
    pub(crate) mock: Option<Arc<dyn HttpMock>>,
}

impl HttpClient {
    /// Lets the handler ask for the keys of its AWS role, if it has one. That needs no rule.
    #[must_use]
    pub fn with_aws(self, aws: Option<Arc<AwsEndpoint>>) -> Self {
        Self { aws, ..self }
    }

    /// Gets its sockets from the dialer, instead of opening them.
    #[must_use]
    pub fn with_dialer(mut self, dialer: impl Dialer + 'static) -> Self {
        self.connector.dialer = Some(Box::new(dialer));
        self
    }

    /// Connects for a worker. The request is untrusted, so this checks it against the grant again.
    /// Keep the permit as long as the connection is open.
    ///
    /// # Errors
    /// No rule allows the server, or it can't be reached.
    pub async fn dial(&self, request: SocketRequest) -> Result<(Socket, Permit), DialError> {
        let SocketRequest { scheme, host, port, allows_private, timeout } = request;
        let target = Target { scheme, host: host.to_ascii_lowercase(), port };
        let rules = self.grant.rules.iter().filter(|rule| target.matches(rule));
        let rule = rules.max_by_key(|rule| rule.allows_private());
        let rule = rule.ok_or(Failure::Refused(Refusal::NoRule))?;
        let allows_private = allows_private && rule.allows_private();

        let deadline = Instant::now().checked_add(timeout).ok_or(DialError(Cause::Timeout))?;
        // The host doesn't know when the connection is idle, so either kind of permit will do.
        let permit = async {
            tokio::select! {
                permit = self.active_limit.acquire() => permit,
                permit = self.pool.limit.acquire() => permit,
            }
        };
        let permit = timeout_at(deadline, permit).await;
        let permit = permit.ok().flatten().ok_or(DialError(Cause::LimitReached))?;

        Ok((self.connector.dial(&target, allows_private, deadline).await?, permit))
    }

    /// Tells the handler's author why a request failed, and what to change if the grant is the
    /// reason.
    pub(crate) fn explain(&self, failure: &Failure, method: &str, target: &Target) -> String {
        let (method, host) = shorten_names(method, &target.host);
        let target = Target { host, ..*target };
        let reason = match failure {
            Failure::Refused(refusal) => {
                // Don't advise a rule that wouldn't help.
                let refusal = self.connector.reserved.find_by_url(&target).unwrap_or(*refusal);
                refusal.explain(&method, &target, &self.grant)
            }
            Failure::Failed(_) => format!("failed: {failure}"),
        };
        format!("{method} {}://{} {reason}", target.scheme, target.host_header())
    }

    /// Whether a rule allows HTTPS.
    #[must_use]
    pub fn needs_roots(&self) -> bool {
        self.connector.tls.is_some()
    }
}

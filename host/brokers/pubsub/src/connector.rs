//! Opens gRPC channels, with TLS and through a proxy if necessary.

use std::time::Duration;

use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use pumphouse_broker_common::Timeouts;
use pumphouse_broker_common::environment::InvalidVariable;
use pumphouse_contract::TextError;
use tonic::transport::{Channel, ClientTlsConfig, Endpoint};

/// Pings detect dead connections.
const PING_INTERVAL: Duration = Duration::from_secs(20);
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// A pull can return several messages of up to 10 MB, and tonic's default limit is 4 MiB.
pub(crate) const MAX_RESPONSE_BYTES: usize = 64 << 20;

/// Why the connection could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PubsubError {
    /// A topic or subscription is given only by its id, and no project is configured.
    #[error(
        "pubsub has no project: set its project, PUBSUB_PROJECT_ID or GOOGLE_CLOUD_PROJECT, or use full names"
    )]
    NoProject,
    /// The endpoint isn't an HTTP URL.
    #[error("invalid pubsub endpoint {0}: it must begin with http:// or https://")]
    Endpoint(String),
    /// There are no credentials, or they are invalid.
    #[error("pubsub has no credentials: {0}")]
    Credentials(TextError),
    /// One of Google's environment variables has an unusable value.
    #[error(transparent)]
    Variable(#[from] InvalidVariable),
}

/// Opens gRPC channels to one of Google's services.
pub(crate) struct Connector(Endpoint);

impl Connector {
    pub(crate) fn new(endpoint: &str, timeouts: &Timeouts) -> Result<Self, PubsubError> {
        let invalid = || PubsubError::Endpoint(endpoint.to_owned());
        let is_https = endpoint.starts_with("https://");
        if !is_https && !endpoint.starts_with("http://") {
            return Err(invalid());
        }
        let mut builder = Endpoint::from_shared(endpoint.to_owned())
            .map_err(|_| invalid())?
            .connect_timeout(timeouts.connect)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT)
            .keep_alive_while_idle(false);
        if is_https {
            let mut roots = rustls::RootCertStore::empty();
            roots.add_parsable_certificates(pumphouse_roots::system_roots());
            let tls = ClientTlsConfig::new().trust_anchors(roots.roots);
            builder = builder.tls_config(tls).map_err(|_| invalid())?;
        }
        Ok(Self(builder))
    }

    /// The channel connects at its first call.
    pub(crate) fn open(&self) -> Channel {
        // `Matcher` reads `HTTPS_PROXY` and `NO_PROXY`.
        let Some(proxy) = Matcher::from_env().intercept(self.0.uri()) else {
            return self.0.connect_lazy();
        };
        let mut connector = HttpConnector::new();
        connector.set_nodelay(true);
        let mut tunnel = Tunnel::new(proxy.uri().clone(), connector);
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        self.0.connect_with_connector_lazy(tunnel)
    }
}

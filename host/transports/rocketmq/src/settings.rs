use std::fmt;
use std::sync::Arc;

use pumphouse_contract::Clock;
use pumphouse_transport::Timeouts;

/// Settings for the connection to RocketMQ.
#[derive(Clone)]
pub struct RocketmqSettings {
    /// The name servers, each as `host:port`. At least one.
    pub name_servers: Vec<String>,
    /// The namespace of topics and groups. RocketMQ calls them `namespace%name`.
    pub namespace: Option<String>,
    /// Signs the requests. `None` if the brokers don't require it.
    pub access: Option<Access>,
    /// Settings for TLS. `None` for plain TCP.
    pub tls: Option<Tls>,
    /// The time limits of calls.
    pub timeouts: Timeouts,
    /// The clock that measures leases.
    pub clock: Arc<dyn Clock>,
}

/// An access key and its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Access {
    /// The access key.
    pub key: String,
    /// The secret.
    pub secret: String,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Access").field("key", &self.key).finish_non_exhaustive()
    }
}

/// Paths of PEM files for TLS.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tls {
    /// The trusted certificates. `None` for the system's.
    pub trust: Option<String>,
    /// The client's certificate, if the servers require one.
    pub certificate: Option<String>,
    /// The private key of the client's certificate.
    pub key: Option<String>,
}

impl RocketmqSettings {
    /// Settings without a namespace, TLS or signatures.
    #[must_use]
    pub fn new(name_servers: Vec<String>, clock: Arc<dyn Clock>) -> Self {
        Self {
            name_servers,
            namespace: None,
            access: None,
            tls: None,
            timeouts: Timeouts::default(),
            clock,
        }
    }
}

impl fmt::Debug for RocketmqSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RocketmqSettings")
            .field("name_servers", &self.name_servers)
            .field("namespace", &self.namespace)
            .field("access", &self.access)
            .field("tls", &self.tls)
            .field("timeouts", &self.timeouts)
            .finish_non_exhaustive()
    }
}

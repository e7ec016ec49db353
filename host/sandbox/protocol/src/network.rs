//! Types for handlers' outgoing HTTP and TCP. A worker can't open sockets, so it asks the host for
//! each connection.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use pumphouse_contract::http_rule::{HttpHost, HttpRule, HttpScheme};
pub use pumphouse_contract::tcp_rule::TcpRule;

/// The values that `error.type` can have in the span of a request.
pub const FAILURE_KINDS: [&str; 7] =
    ["denied", "dns", "timeout", "unavailable", "connection-closed", "tls", "_OTHER"];

/// Outgoing HTTP: the allowed requests, by default none. Requests that match no rule are rejected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpGrant {
    /// `grants.http`: the allowed requests.
    pub rules: Vec<HttpRule>,
}

impl HttpGrant {
    /// Whether a rule allows HTTPS.
    #[must_use]
    pub fn allows_https(&self) -> bool {
        self.rules.iter().any(|rule| rule.scheme == HttpScheme::Https)
    }
}

/// Asks for a connection to a server.
#[derive(Debug, Serialize, Deserialize)]
pub struct SocketRequest {
    /// The scheme. A rule in the handler's `grants.http` must allow it for this server.
    pub scheme: HttpScheme,
    /// The server's name or address.
    pub host: String,
    /// The server's port.
    pub port: u16,
    /// Whether the rule that matched the HTTP request allows private addresses. The host checks the
    /// grant itself, so this flag can forbid such addresses but never allow them.
    pub allows_private: bool,
    /// How long the lookup and the connection may take together.
    pub timeout: Duration,
}

/// Why there is no connection.
#[derive(Debug, Serialize, Deserialize)]
pub enum DialError {
    /// The host refused to connect.
    NotAllowed(Refusal),
    /// The lookup failed, for this reason.
    Dns(Option<String>),
    /// The lookup took too long.
    DnsTimeout,
    /// Connecting took too long.
    Timeout,
    /// The rule, the tenant or the host has too many connections.
    LimitReached,
    /// The server refused the connection.
    Refused,
    /// There is no route to the server.
    Unroutable,
    /// The host's proxy failed, for this reason.
    Proxy(Option<String>),
    /// Any other failure.
    Unavailable,
}

impl fmt::Display for DialError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NotAllowed(Refusal::NoRule) => "no rule allows the server",
            Self::NotAllowed(_) => "private or reserved address",
            Self::Dns(reason) => reason.as_deref().unwrap_or("DNS error"),
            Self::DnsTimeout => "DNS lookup timed out",
            Self::Timeout => "connection timeout",
            Self::LimitReached => "connection limit reached",
            Self::Refused => "connection refused",
            Self::Unroutable => "destination IP address is unroutable",
            Self::Proxy(reason) => reason.as_deref().unwrap_or("the host's proxy failed"),
            Self::Unavailable => "destination unavailable",
        })
    }
}

impl std::error::Error for DialError {}

impl From<Refusal> for DialError {
    fn from(refusal: Refusal) -> Self {
        Self::NotAllowed(refusal)
    }
}

/// Why a request isn't allowed.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Refusal {
    /// No rule of the grant matches.
    NoRule,
    /// The server has a private address, and the rule doesn't allow that.
    Private,
    /// The server is the host's admin API.
    Admin,
    /// The server is a cloud's metadata service, or another one that hands out the host's
    /// credentials.
    Metadata,
    /// The server runs the host's own database, the store. Only for `grants.tcp`.
    Store,
    /// The server is the host's HTTP proxy, through which a handler could reach any other server.
    /// Only for `grants.tcp`.
    Proxy,
}

/// How a server in a handler's grants has failed.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum ServerFailure {
    /// Its name couldn't be looked up.
    Lookup,
    /// It refused the connection.
    Refused,
    /// Connecting failed for another reason.
    Unreachable,
    /// Its certificate isn't trusted, or TLS failed for another reason.
    Tls,
    /// It closed the connection before its response.
    Closed,
    /// It didn't accept the connection or didn't respond, until the host or the guest gave up.
    Timeout,
    /// It responded with 429, or with 500 to 599. The supervisor ignores any other status.
    Status(u16),
}

/// An HTTP request as the log shows it, without secrets.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoggedRequest {
    /// The method.
    pub method: String,
    /// The server's name or address.
    pub host: String,
    /// The status, or the error.
    pub outcome: String,
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_default_grant_allows_nothing() {
        assert!(super::HttpGrant::default().rules.is_empty());
    }
}

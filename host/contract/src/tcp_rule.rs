//! One entry of `grants.tcp`: the servers that a handler may connect to.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::http_rule::{HttpHost, HttpRuleError, split_port};

/// Allows connections to one port of a server, of all servers of a domain, or of any public server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TcpRule {
    /// The server's name or address, in the same forms as for HTTP.
    pub host: HttpHost,
    /// The server's port.
    pub port: u16,
    /// Whether the server may have an address that isn't on the public internet.
    pub private: bool,
    /// The maximum number of connections, for all instances of the handler on one host together.
    pub max_connections: usize,
}

/// Why a text isn't a valid rule.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TcpRuleError {
    /// The text is a URL. The error doesn't repeat it, because it may contain a password.
    #[error("expected only a host and a port, such as \"redis.internal:6379\", and not a URL")]
    Url,
    /// There is no default port.
    #[error("the port is missing; expected a host and a port, such as \"redis.internal:6379\"")]
    MissingPort,
    /// The host or the port is invalid.
    #[error(transparent)]
    Invalid(#[from] HttpRuleError),
}

impl TcpRule {
    /// The default of `max_connections`. It is low enough that three hosts stay below MySQL's
    /// default limit of 151. It is high enough for 16 concurrent calls with MongoDB's client, which
    /// opens three connections in each of the handler's instances.
    pub const DEFAULT_MAX_CONNECTIONS: usize = 48;

    /// Parses `HOST:PORT`. The rule allows only public addresses.
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Self, TcpRuleError> {
        if text.contains(['/', '@', '?', '#']) {
            return Err(TcpRuleError::Url);
        }

        let (host, port) = split_port(text)?;
        Ok(Self {
            host: HttpHost::parse(&host.to_ascii_lowercase())?,
            port: port.ok_or(TcpRuleError::MissingPort)?,
            private: false,
            max_connections: Self::DEFAULT_MAX_CONNECTIONS,
        })
    }

    /// Returns the rule for a server, and its index. Prefers one that allows private addresses, and
    /// then the most specific one, so that the order of the rules doesn't matter.
    #[must_use]
    pub fn find<'a>(rules: &'a [Self], host: &str, port: u16) -> Option<(usize, &'a Self)> {
        let host = host.to_ascii_lowercase();
        let rules = rules.iter().enumerate();
        let matching = rules.filter(|(_, rule)| rule.port == port && rule.host.matches(&host));
        matching.max_by_key(|(_, rule)| (rule.allows_private(), rule.host.specificity()))
    }

    /// Whether the server may have a private address. A rule for the host `*` never allows that.
    #[must_use]
    pub fn allows_private(&self) -> bool {
        self.private && !self.host.is_any()
    }

    /// `redis.internal:6379`.
    #[must_use]
    pub fn server(&self) -> String {
        join_host_port(&self.host.to_string(), self.port)
    }
}

impl fmt::Display for TcpRule {
    /// `redis.internal:6379 (up to 48 connections from each host)`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let private = if self.allows_private() { ", private addresses too" } else { "" };
        let (server, max) = (self.server(), self.max_connections);
        write!(f, "{server} (up to {max} connections from each host{private})")
    }
}

/// `HOST:PORT`, with brackets around an IPv6 address.
#[must_use]
pub fn join_host_port(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_rule_for_the_port_applies() {
        let rules = ["a.example.com:25", "*.example.com:25", "*:25", "[::1]:26"];
        let rules = rules.map(|text| TcpRule::parse(text).unwrap());
        for (host, port, expected) in [
            ("A.example.com", 25, Some(0)),
            ("b.example.com", 25, Some(1)),
            ("example.net", 25, Some(2)),
            ("0::1", 26, Some(3)),
            ("a.example.com", 26, None),
            ("0X7f000001", 25, None),
        ] {
            assert_eq!(TcpRule::find(&rules, host, port).map(|it| it.0), expected, "{host}");
        }
    }
}

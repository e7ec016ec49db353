//! `grants.http`: the servers that a handler may call, and the limits.

use serde::{Deserialize, Serialize};

pub use pumphouse_contract::http_rule::{HttpHost, HttpRule, HttpScheme};

/// Outgoing HTTP: the allowed requests and their limits. Requests that match no rule are rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpGrant {
    /// `grants.http`: the allowed requests.
    pub rules: Vec<HttpRule>,
    /// Maximum number of requests of one call that are sent or wait for their response's headers.
    /// Further requests wait.
    pub max_concurrent_requests: usize,
}

impl Default for HttpGrant {
    /// Has no rules, so it allows nothing.
    fn default() -> Self {
        Self { rules: Vec::new(), max_concurrent_requests: 16 }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_default_grant_allows_nothing() {
        assert!(super::HttpGrant::default().rules.is_empty());
    }
}

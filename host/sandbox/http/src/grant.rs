//! `grants.http`: the servers that a handler may call.

use serde::{Deserialize, Serialize};

pub use pumphouse_contract::http_rule::{HttpHost, HttpRule, HttpScheme};

/// Outgoing HTTP: the allowed requests, by default none. Requests that match no rule are rejected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpGrant {
    /// `grants.http`: the allowed requests.
    pub rules: Vec<HttpRule>,
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_default_grant_allows_nothing() {
        assert!(super::HttpGrant::default().rules.is_empty());
    }
}

//! Parses the destination of a request, and finds the rule that allows it.

use http::Uri;
use http::uri::{Authority, Scheme};
use pumphouse_contract::text::shorten;
use pumphouse_protocol::network::{HttpGrant, HttpRule, HttpScheme};

const MAX_METHOD_LEN: usize = 32;
const MAX_HOST_LEN: usize = 253;

/// The destination of a request. The host connects only to the destination that it checked here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// HTTP or HTTPS.
    pub scheme: HttpScheme,
    /// In lower case, and without the brackets of an IPv6 address.
    pub host: String,
    /// The URL's port, or the scheme's default.
    pub port: u16,
}

impl Target {
    /// Returns `None` unless this is an HTTP or HTTPS URL with a valid host and port.
    pub fn parse(uri: &Uri) -> Option<Self> {
        let scheme = match uri.scheme() {
            Some(scheme) if *scheme == Scheme::HTTPS => HttpScheme::Https,
            Some(scheme) if *scheme == Scheme::HTTP => HttpScheme::Http,
            _ => return None,
        };
        let authority = uri.authority()?;
        let (host, port) = split(authority)?;
        Some(Self { scheme, host: host.to_ascii_lowercase(), port: port.unwrap_or(scheme.port()) })
    }

    /// Returns a rule that allows the request. Prefers one that allows private addresses, so that
    /// the order of the rules doesn't matter.
    pub fn find_rule<'a>(&self, grant: &'a HttpGrant, method: &str) -> Option<&'a HttpRule> {
        if method == "CONNECT" {
            return None;
        }

        let matches = |rule: &&HttpRule| {
            self.matches(rule) && rule.methods.iter().any(|allowed| allowed == method)
        };
        grant.rules.iter().filter(matches).max_by_key(|rule| rule.allows_private())
    }

    /// Whether the rule is for this server.
    pub fn matches(&self, rule: &HttpRule) -> bool {
        rule.scheme == self.scheme && rule.port == self.port && rule.host.matches(&self.host)
    }

    /// The `host` header for the checked destination. It replaces the handler's own header.
    pub fn host_header(&self) -> String {
        let host =
            if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        if self.port == self.scheme.port() { host } else { format!("{host}:{}", self.port) }
    }
}

/// Shortens a method and a host for use in logs and errors. The handler chooses both, so they could
/// have any length.
#[must_use]
pub fn shorten_names(method: &str, host: &str) -> (String, String) {
    (shorten(method, MAX_METHOD_LEN), shorten(host, MAX_HOST_LEN))
}

/// Splits host and port. Returns `None` if the port is invalid or there is anything else, such as a
/// user name.
fn split(authority: &Authority) -> Option<(&str, Option<u16>)> {
    let text = authority.as_str();
    let host = authority.host();
    let rest = text.strip_prefix(host)?;
    let port = match rest.strip_prefix(':') {
        Some(port) => Some(port.parse().ok().filter(|port| *port != 0)?),
        None if rest.is_empty() => None,
        None => return None,
    };
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    Some((bare.unwrap_or(host), port))
}

#[cfg(test)]
mod tests {
    use pumphouse_protocol::network::HttpHost;

    use super::*;

    fn target(uri: &str) -> Option<Target> {
        Target::parse(&uri.parse().unwrap())
    }

    fn grant(rules: &[(HttpScheme, &str, u16, &[&str])]) -> HttpGrant {
        let rule = |(scheme, host, port, methods): &(HttpScheme, &str, u16, &[&str])| HttpRule {
            scheme: *scheme,
            host: HttpHost::parse(host).unwrap(),
            port: *port,
            methods: methods.iter().map(|method| (*method).to_owned()).collect(),
            private: false,
        };
        HttpGrant { rules: rules.iter().map(rule).collect() }
    }

    #[test]
    fn scheme_host_port_and_method_must_match_the_same_rule() {
        let grant = grant(&[
            (HttpScheme::Https, "api.example.com", 443, &["GET", "CONNECT"]),
            (HttpScheme::Http, "*.example.net", 8080, &["POST"]),
        ]);
        for (uri, method, allowed) in [
            ("https://api.example.com/v1", "GET", true),
            ("https://API.example.com:443/", "GET", true),
            ("https://api.example.com/", "POST", false),
            ("https://api.example.com/", "get", false),
            ("https://api.example.com/", "CONNECT", false),
            ("http://api.example.com/", "GET", false),
            ("http://api.example.com:443/", "GET", false),
            ("https://api.example.com:8443/", "GET", false),
            ("http://a.example.net:8080/", "POST", true),
            ("http://a.example.net:8080/", "GET", false),
            ("https://example.com/", "GET", false),
        ] {
            let target = target(uri).unwrap();
            assert_eq!(target.find_rule(&grant, method).is_some(), allowed, "{method} {uri}");
        }
    }

    #[test]
    fn misleading_urls_are_rejected() {
        for uri in [
            "https://user@api.example.com/",
            "https://api.example.com:80@evil.net/",
            "https://api.example.com:0/",
            "https://api.example.com:99999/",
            "ftp://api.example.com/",
            "/path",
        ] {
            assert!(target(uri).is_none(), "{uri}");
        }
    }

    #[test]
    fn the_host_header_names_the_checked_destination() {
        for (uri, header) in [
            ("https://API.example.com:443/", "api.example.com"),
            ("https://api.example.com:8443/", "api.example.com:8443"),
            ("http://[::1]:8080/", "[::1]:8080"),
            ("http://127.0.0.1/", "127.0.0.1"),
        ] {
            assert_eq!(target(uri).unwrap().host_header(), header);
        }
    }
}

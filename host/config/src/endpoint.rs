//! The servers to which a handler may send HTTP requests.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A server, or every server below a domain. Written as `[SCHEME://]HOST[:PORT]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpEndpoint {
    /// The scheme. The default is `https`.
    pub scheme: HttpScheme,
    /// A name in lower case, an address, or `*.` and a domain.
    pub host: String,
    /// The port. The default depends on the scheme.
    pub port: u16,
}

/// The scheme of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HttpScheme {
    /// With TLS.
    Https,
    /// Without encryption.
    Http,
}

impl HttpScheme {
    fn port(self) -> u16 {
        match self {
            Self::Https => 443,
            Self::Http => 80,
        }
    }
}

/// Why a text isn't a valid endpoint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HttpEndpointError {
    /// The scheme is neither `http` nor `https`.
    #[error("unknown scheme {0:?}; expected `http` or `https`")]
    Scheme(String),
    /// The port isn't a number from 1 to 65535.
    #[error("invalid port {0:?}")]
    Port(String),
    /// It has a path or a user.
    #[error("{0:?} has more than a scheme, a host and a port")]
    Rest(String),
    /// The host is neither a name, an address nor a pattern.
    #[error(
        "invalid host {0:?}; expected a name, an address, or `*.` and a domain such as `example.com`"
    )]
    Host(String),
}

impl FromStr for HttpEndpoint {
    type Err = HttpEndpointError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.to_ascii_lowercase();
        let (scheme, rest) = match text.split_once("://") {
            Some(("http", rest)) => (HttpScheme::Http, rest),
            Some(("https", rest)) => (HttpScheme::Https, rest),
            Some((other, _)) => return Err(HttpEndpointError::Scheme(other.to_owned())),
            None => (HttpScheme::Https, text.as_str()),
        };
        if rest.contains(['/', '@', '?', '#']) {
            return Err(HttpEndpointError::Rest(text));
        }
        let (host, port) = match rest.rsplit_once(':') {
            // An IPv6 address needs brackets before a port.
            Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
                let number = port.parse().ok().filter(|number| *number != 0);
                (host, number.ok_or_else(|| HttpEndpointError::Port(port.to_owned()))?)
            }
            _ => (rest, scheme.port()),
        };
        let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
        if !is_host(host) && bare.parse::<Ipv6Addr>().is_err() {
            return Err(HttpEndpointError::Host(host.to_owned()));
        }
        Ok(Self { scheme, host: bare.to_owned(), port })
    }
}

impl fmt::Display for HttpEndpoint {
    /// `https://api.example.com`, with the port if it isn't the scheme's default.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = match self.scheme {
            HttpScheme::Https => "https",
            HttpScheme::Http => "http",
        };
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        write!(f, "{scheme}://{open}{}{close}", self.host)?;
        if self.port == self.scheme.port() { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

/// A name, an IPv4 address, or a pattern for the names of one owner: `*.example.com`, but neither `*` nor `*.com`.
fn is_host(host: &str) -> bool {
    match host.strip_prefix("*.") {
        Some(domain) => domain.contains('.') && is_domain(domain),
        None => host.parse::<Ipv4Addr>().is_ok() || is_domain(host),
    }
}

/// Letters, digits, hyphens and underscores. Some programs read a numeric last label as part of an address.
fn is_domain(text: &str) -> bool {
    let plain = |c: u8| c.is_ascii_alphanumeric() || c == b'-' || c == b'_';
    let label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(plain);
    let last = text.rsplit('.').next().unwrap_or_default();
    let numeric = last.bytes().all(|c| c.is_ascii_digit()) || last.starts_with("0x");
    text.len() <= 253 && text.split('.').all(label) && !numeric
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_a_host_with_an_optional_scheme_and_port() {
        for (text, shown) in [
            ("API.example.com", "https://api.example.com"),
            ("http://*.internal.example:8080", "http://*.internal.example:8080"),
            ("https://a_b.c-d.e:443", "https://a_b.c-d.e"),
            ("127.0.0.1:9000", "https://127.0.0.1:9000"),
            ("::1", "https://[::1]"),
            ("[::1]", "https://[::1]"),
            ("http://[2001:db8::1]:81", "http://[2001:db8::1]:81"),
        ] {
            assert_eq!(text.parse::<HttpEndpoint>().map(|it| it.to_string()), Ok(shown.to_owned()));
        }
    }

    #[test]
    fn other_texts_are_refused() {
        for text in [
            "",
            "*",
            "*.com",
            "*.",
            "a.*.com",
            "ftp://a.com",
            "a.com:0",
            "a.com:http",
            "a.com/x",
            "u@a.com",
            "a..com",
            "ä.com",
            "127.1",
            "0x7f000001",
            "a.com.",
            "[a.com]",
            "::1:x",
        ] {
            assert!(text.parse::<HttpEndpoint>().is_err(), "{text}");
        }
    }
}

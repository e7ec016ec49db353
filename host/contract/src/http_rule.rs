//! One entry of `grants.http`: the servers that a handler may call.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

/// Maximum length of a DNS name.
const MAX_HOST_LEN: usize = 253;
const MAX_LABEL_LEN: usize = 63;

const ANY_HOST: &str = "*";

/// Allows requests to one server, to all servers of a domain, or to any public server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpRule {
    /// The scheme of the URL.
    pub scheme: HttpScheme,
    /// The server's name or address.
    pub host: HttpHost,
    /// The server's port.
    pub port: u16,
    /// The allowed methods, in capitals. `CONNECT` is never allowed.
    pub methods: Vec<String>,
    /// Whether the server may have an address that isn't on the public internet: loopback, or a
    /// private network. A cloud's metadata service is never allowed.
    pub private: bool,
}

impl HttpRule {
    /// The methods of a rule that doesn't list any.
    pub const DEFAULT_METHODS: [&'static str; 2] = ["GET", "HEAD"];

    /// The methods that a rule can list. `*` stands for all of them.
    pub const ALL_METHODS: [&'static str; 7] =
        ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

    /// Allows `GET` and `HEAD` with HTTPS on port 443 of public addresses.
    #[must_use]
    pub fn new(host: HttpHost) -> Self {
        Self {
            scheme: HttpScheme::Https,
            host,
            port: HttpScheme::Https.port(),
            methods: Self::DEFAULT_METHODS.map(str::to_owned).to_vec(),
            private: false,
        }
    }

    /// Parses `[SCHEME://]HOST[:PORT]`. The other fields get the defaults of [`HttpRule::new`].
    ///
    /// # Errors
    /// The text has another form.
    pub fn parse(text: &str) -> Result<Self, HttpRuleError> {
        let text = text.to_ascii_lowercase();
        let (scheme, rest) = match text.split_once("://") {
            Some(("http", rest)) => (HttpScheme::Http, rest),
            Some(("https", rest)) => (HttpScheme::Https, rest),
            Some((other, _)) => return Err(HttpRuleError::Scheme(other.to_owned())),
            None => (HttpScheme::Https, text.as_str()),
        };

        if rest.contains(['/', '@', '?', '#']) {
            return Err(HttpRuleError::ExtraParts(text));
        }

        let (host, port) = split_port(rest)?;
        let port = port.unwrap_or(scheme.port());
        Ok(Self { scheme, port, ..Self::new(HttpHost::parse(host)?) })
    }

    /// Whether the server may have a private address. A rule for the host `*` never allows that.
    #[must_use]
    pub fn allows_private(&self) -> bool {
        self.private && !self.host.is_any()
    }

    /// `https://api.example.com`, with the port if it isn't the scheme's default.
    #[must_use]
    pub fn origin(&self) -> String {
        let Self { scheme, host, port, .. } = self;
        let host = if host.name.contains(':') { format!("[{host}]") } else { host.to_string() };
        if *port == scheme.port() {
            format!("{scheme}://{host}")
        } else {
            format!("{scheme}://{host}:{port}")
        }
    }
}

impl fmt::Display for HttpRule {
    /// `GET, POST https://api.example.com`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.methods.join(", "), self.origin())?;
        f.write_str(if self.allows_private() { " (private addresses too)" } else { "" })
    }
}

/// The scheme of a URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum HttpScheme {
    /// Without encryption.
    Http,
    /// With TLS.
    Https,
}

impl HttpScheme {
    /// The default port.
    #[must_use]
    pub fn port(self) -> u16 {
        match self {
            Self::Http => 80,
            Self::Https => 443,
        }
    }
}

impl fmt::Display for HttpScheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Http => "http",
            Self::Https => "https",
        })
    }
}

/// The host of a rule: a name, an address, all subdomains of a name, or any host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpHost {
    /// In lower case. Addresses are in their shortest form. `*` for any host.
    name: String,
    /// Whether the rule is for the subdomains of `name`, at any depth, and not for `name` itself.
    is_wildcard: bool,
}

/// Why a text isn't a valid rule or host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HttpRuleError {
    /// The scheme is neither `http` nor `https`.
    #[error("unknown scheme {0:?}; expected `http` or `https`")]
    Scheme(String),
    /// The host is neither a name, a wildcard nor an address.
    #[error(
        "invalid host {0:?}; expected a name (`api.example.com`), a wildcard (`*.example.com`), an address, or `*` for any public host"
    )]
    Host(String),
    /// The port isn't a number from 1 to 65535.
    #[error("invalid port {0:?}")]
    Port(String),
    /// It has a path, a query or a user.
    #[error("{0:?} has more than a scheme, a host and a port")]
    ExtraParts(String),
}

impl HttpHost {
    /// Parses `api.example.com`, `*.example.com`, `192.0.2.1`, `2001:db8::1` or `[2001:db8::1]`.
    ///
    /// `*.example.com` matches all subdomains of `example.com` at any depth, but not `example.com`
    /// itself. `*` matches every name and address.
    ///
    /// # Errors
    /// The text has another form, or its wildcard would match a whole top-level domain (`*.com`).
    pub fn parse(text: &str) -> Result<Self, HttpRuleError> {
        if text == ANY_HOST {
            return Ok(Self { name: ANY_HOST.to_owned(), is_wildcard: false });
        }

        let error = || HttpRuleError::Host(text.to_owned());
        if let Some(parent) = text.strip_prefix("*.") {
            let name = parse_domain(parent).filter(|name| name.contains('.')).ok_or_else(error)?;
            return Ok(Self { name, is_wildcard: true });
        }
        let name = normalize(text).ok_or_else(error)?;
        Ok(Self { name, is_wildcard: false })
    }

    /// Whether this is `*`.
    #[must_use]
    pub fn is_any(&self) -> bool {
        self.name == ANY_HOST
    }

    /// Whether this stands for all subdomains of a name.
    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.is_wildcard
    }

    /// Ranks hosts that match the same server. A more specific host gets a higher number, and `*`
    /// gets 0.
    pub(crate) fn specificity(&self) -> usize {
        if self.is_any() { 0 } else { self.name.len() }
    }

    /// Whether the host is `localhost` or a private address. Doesn't resolve names, so it is false
    /// for any other name.
    #[must_use]
    pub fn is_private(&self) -> bool {
        let v4 = |ip: Ipv4Addr| ip.is_loopback() || ip.is_private() || ip.is_link_local();
        let v6 =
            |ip: Ipv6Addr| ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local();
        self.name == "localhost"
            || self.name.parse().is_ok_and(v4)
            || self.name.parse().is_ok_and(v6)
    }

    /// Whether this matches the host of a URL.
    #[must_use]
    pub fn matches(&self, host: &str) -> bool {
        let Some(host) = normalize(host) else { return false };
        if !self.is_wildcard {
            return self.is_any() || host == self.name;
        }
        let label = host.strip_suffix(&self.name).and_then(|rest| rest.strip_suffix('.'));
        label.is_some_and(|label| !label.is_empty())
    }
}

impl fmt::Display for HttpHost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_wildcard { "*." } else { "" }, self.name)
    }
}

/// Splits `HOST[:PORT]`.
pub(crate) fn split_port(text: &str) -> Result<(&str, Option<u16>), HttpRuleError> {
    match text.rsplit_once(':') {
        // An IPv6 address needs brackets before a port.
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => {
            match port.parse::<u16>() {
                Ok(0) | Err(_) => Err(HttpRuleError::Port(port.to_owned())),
                Ok(number) => Ok((host, Some(number))),
            }
        }
        _ => Ok((text, None)),
    }
}

/// Normalizes a host for comparison.
fn normalize(text: &str) -> Option<String> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    if let Ok(address) = bare.unwrap_or(text).parse::<Ipv6Addr>() {
        return Some(address.to_string());
    }
    match text.parse::<Ipv4Addr>() {
        Ok(address) => Some(address.to_string()),
        Err(_) => parse_domain(text),
    }
}

/// Accepts names of letters, digits, hyphens and underscores. Refuses names whose last label is a
/// number, such as `127.1`, because some programs read them as IP addresses.
fn parse_domain(text: &str) -> Option<String> {
    let is_allowed = |c: u8| c.is_ascii_alphanumeric() || c == b'-' || c == b'_';
    let is_label =
        |label: &str| (1..=MAX_LABEL_LEN).contains(&label.len()) && label.bytes().all(is_allowed);
    let is_numeric =
        |label: &str| label.bytes().all(|c| c.is_ascii_digit()) || label.starts_with("0x");
    let last = text.rsplit('.').next()?;
    let valid = text.len() <= MAX_HOST_LEN && text.split('.').all(is_label) && !is_numeric(last);
    valid.then(|| text.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_is_a_name_an_address_or_a_wildcard() {
        for (rule, host, matches) in [
            ("api.example.com", "api.example.com", true),
            ("api.example.com", "API.Example.COM", true),
            ("api.example.com", "example.com", false),
            ("api.example.com", "evil-api.example.com", false),
            ("api.example.com", "api.example.com.", false),
            ("api.example.com", "api.example.com.evil.net", false),
            ("*.example.com", "a.example.com", true),
            ("*.example.com", "a.b.example.com", true),
            ("*.example.com", "example.com", false),
            ("*.example.com", ".example.com", false),
            ("*.example.com", "evilexample.com", false),
            ("127.0.0.1", "127.0.0.1", true),
            ("127.0.0.1", "127.1", false),
            ("127.0.0.1", "0x7f000001", false),
            ("127.0.0.1", "2130706433", false),
            ("2001:DB8:0::1", "[2001:db8::1]", true),
            ("[::1]", "[0:0::1]", true),
            ("::ffff:127.0.0.1", "127.0.0.1", false),
            ("localhost", "localhost", true),
            ("*", "hooks.example.com", true),
            ("*", "192.0.2.1", true),
            ("*", "0x7f000001", false),
            ("*", "*", false),
        ] {
            assert_eq!(HttpHost::parse(rule).unwrap().matches(host), matches, "{rule} {host}");
        }
    }

    #[test]
    fn invalid_hosts_are_rejected() {
        for text in [
            "",
            "**",
            "*.com",
            "*.",
            "a.*.com",
            "https://a.com",
            "a.com:443",
            "a.com/path",
            "u@a.com",
            "a..com",
            "ä.com",
            "127.1",
            "1.2.3",
            "0x7f000001",
            "a.com.",
        ] {
            let error = HttpHost::parse(text).unwrap_err();
            assert!(error.to_string().contains("api.example.com"), "{text}");
        }
    }

    #[test]
    fn the_default_rule_allows_reading_from_public_https_servers() {
        let rule = HttpRule::new(HttpHost::parse("api.example.com").unwrap());
        assert_eq!((rule.scheme, rule.port, rule.private), (HttpScheme::Https, 443, false));
        assert_eq!(rule.methods, ["GET", "HEAD"]);
    }

    #[test]
    fn a_rule_is_a_host_with_an_optional_scheme_and_port() {
        for (text, origin) in [
            ("API.example.com", "https://api.example.com"),
            ("http://*.internal.example:8080", "http://*.internal.example:8080"),
            ("https://a_b.c-d.e:443", "https://a_b.c-d.e"),
            ("127.0.0.1:9000", "https://127.0.0.1:9000"),
            ("*", "https://*"),
            ("http://*:8080", "http://*:8080"),
            ("::1", "https://[::1]"),
            ("[::1]", "https://[::1]"),
            ("http://[2001:db8::1]:81", "http://[2001:db8::1]:81"),
        ] {
            assert_eq!(HttpRule::parse(text).map(|rule| rule.origin()), Ok(origin.to_owned()));
        }
    }

    #[test]
    fn invalid_rules_are_refused() {
        for text in [
            "ftp://a.com",
            "a.com:0",
            "a.com:http",
            "a.com/x",
            "u@a.com",
            "*.com",
            "[a.com]",
            "::1:x",
        ] {
            assert!(HttpRule::parse(text).is_err(), "{text}");
        }
    }
}

//! Reads the keys of the configuration that several brokers have.

use std::net::{Ipv6Addr, SocketAddr};

use pumphouse_reader::parser::{as_strings, is_name};
use pumphouse_reader::{Code, Parser, Problem, Table};

const MAX_HOST_LEN: usize = 253;

/// `tls`: the PEM files for encrypted connections.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Tls {
    /// The certificate authorities to trust. By default, those of the system.
    pub ca_file: Option<String>,
    /// The client's certificate.
    pub cert_file: Option<String>,
    /// The private key of `cert_file`.
    pub key_file: Option<String>,
}

impl Tls {
    /// Reads the table `tls`. `None` if the file doesn't have it.
    #[must_use]
    pub fn read(table: &Table<'_>) -> Option<Self> {
        require_both_or_neither(table, "cert_file", "key_file");
        let path = |key| table.optional_file(key).map(|path| path.display().to_string());
        let tls = Self {
            ca_file: path("ca_file"),
            cert_file: path("cert_file"),
            key_file: path("key_file"),
        };
        table.exists().then_some(tls)
    }
}

/// Reports `needed` as missing if the table has only `key`.
pub fn require_with(table: &Table<'_>, key: &str, needed: &str) {
    if table.has(key) && !table.has(needed) {
        let message = format!("`{needed}` is missing: `{key}` needs it");
        table.error(needed, Problem::new(Code::Missing, message));
    }
}

/// Reports one of two keys as missing if the table has only the other.
pub fn require_both_or_neither(table: &Table<'_>, first: &str, second: &str) {
    require_with(table, second, first);
    require_with(table, first, second);
}

/// A list of `HOST:PORT`. Errors show an example with the broker's usual port.
#[must_use]
pub fn addresses(usual_port: u16) -> Parser<Vec<String>> {
    Parser::new("list of `\"HOST:PORT\"`", move |value| {
        let addresses = as_strings(value)?;
        match addresses.iter().find(|address| !is_host_and_port(address)) {
            None => Ok(addresses),
            Some(address) if address.contains('@') => {
                let message = "an address is `HOST:PORT`, without a user or a password";
                Err(Problem::new(Code::LiteralSecret, message).redact())
            }
            Some(address) => Err(Problem::wrong_value(format!(
                "invalid address {address:?}; use a host with a port, such as `\"127.0.0.1:{usual_port}\"`"
            ))),
        }
    })
}

/// For a connection that signs in without TLS. Warns unless all addresses in `key` are local.
pub fn warn_about_missing_tls(table: &Table<'_>, key: &str, addresses: &[String]) {
    let is_local = |address: &String| {
        address.starts_with("localhost:")
            || address.parse().is_ok_and(|address: SocketAddr| address.ip().is_loopback())
    };
    if !addresses.iter().all(is_local) {
        let message = "the credentials and the messages cross the network unencrypted; set `tls = {}`, and use the server's port for TLS";
        table.warn(key, Problem::new(Code::Exposed, message));
    }
}

fn is_host_and_port(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else { return false };
    let is_host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(ip) => ip.parse::<Ipv6Addr>().is_ok(),
        None => is_name(host, "-._", MAX_HOST_LEN),
    };
    is_host && port.parse::<u16>().is_ok_and(|port| port != 0)
}

//! Finds the address and the token of the host that a command talks to.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use pumphouse_config::{Config, Secret};
use pumphouse_runtime::token::{FoundToken, link_path};

use crate::args::{HostOptions, parse_url};
use crate::exit::InvalidConfig;
use crate::host;

pub(crate) const URL_VARIABLE: &str = "PUMPHOUSE_URL";
pub(crate) const TOKEN_VARIABLE: &str = "PUMPHOUSE_TOKEN";
const USE_URL: &str = "a running host keeps its earlier configuration; reach it with --url ADDRESS, by default \
     --url 127.0.0.1:9180";

#[derive(Debug, PartialEq)]
pub(crate) struct Target {
    /// `SCHEME://HOST:PORT`.
    pub(crate) url: String,
    pub(crate) token: Option<String>,
    /// Whether the address comes from a configuration file, and not from `--url` or the
    /// environment.
    pub(crate) is_configured: bool,
}

/// Whether [`Target::find`] takes the host's address from the command line or the environment.
pub(crate) fn has_url(options: &HostOptions) -> bool {
    options.url.is_some() || (variable(URL_VARIABLE).is_some() && !options.config.is_given())
}

/// Whether the environment has a token.
pub(crate) fn has_token() -> bool {
    variable(TOKEN_VARIABLE).is_some()
}

impl Target {
    /// Finds the host. The command line takes precedence over the environment, and the environment
    /// over `pumphouse.toml`.
    pub(crate) fn find(options: &HostOptions) -> Result<Self> {
        let configured = || Self::from_config(&load_config(options.config.path())?);
        let mut target = match (&options.url, variable(URL_VARIABLE)) {
            // `PUMPHOUSE_TOKEN` is meant for the host in `PUMPHOUSE_URL`. In the next two cases,
            // `--url` or `--config` may name another host, so they return early, without that
            // token.
            (Some(url), Some(other)) if parse_url(&other).as_ref() != Ok(url) => {
                return Self::at_url(url, options);
            }
            (None, Some(_)) if options.config.is_given() => return configured(),

            (Some(url), _) => Self::at_url(url, options)?,
            (None, Some(text)) => {
                let url = parse_url(&text).map_err(|error| anyhow!("{URL_VARIABLE}: {error}"))?;
                // Don't look for the operator's token on this machine. A tenant who forgets to set
                // a token must not act as the operator by accident.
                Self { url, token: None, is_configured: false }
            }
            (None, None) => configured()?,
        };

        if variable(TOKEN_VARIABLE).is_some() {
            let token = Secret::Env(TOKEN_VARIABLE.to_owned()).resolve_token();
            let problem = || anyhow!("{TOKEN_VARIABLE} isn't a complete token; copy it again");
            target.token = Some(token.map_err(|_| problem())?);
        }
        Ok(target)
    }

    fn from_config(config: &Config) -> Result<Self> {
        let listen = config.host.admin_listen.context(
            "can't reach the host, because the configuration has admin.listen = \"off\"",
        )?;
        let address = local_address(listen);
        // The file may come from a stranger, for example with a cloned project. It must not be able
        // to send the user's tokens or secrets to another machine.
        ensure!(
            is_this_machine(address),
            "`admin.listen` is {address}, which isn't this machine; to reach another one, set \
             {URL_VARIABLE} and {TOKEN_VARIABLE}"
        );

        let token = FoundToken::from_config(&config.host);
        Ok(Self { is_configured: true, ..Self::choose(&address.to_string(), &[address], token) })
    }

    /// The target for `--url`. For plain HTTP, also looks for the operator's token of a host on
    /// this machine. Needs no valid configuration, so that the user can reach a running host whose
    /// file has errors.
    fn at_url(url: &str, options: &HostOptions) -> Result<Self> {
        let Some(address) = url.strip_prefix("http://") else {
            return Ok(Self { url: url.to_owned(), token: None, is_configured: false });
        };

        let resolved =
            address.to_socket_addrs().with_context(|| format!("can't find {address}"))?;
        let resolved: Vec<_> = resolved.map(local_address).collect();

        // A running host leaves a symlink to its state directory, at a path that depends on its
        // port. The token is in that directory.
        let link = resolved.first().and_then(|address| link_path(address.port()));
        let linked = link.and_then(|state| FoundToken::from_state_directory(&state));
        let loaded = host::load(options.config.path()).ok();
        let configured = loaded.and_then(|loaded| FoundToken::from_config(&loaded.config.host));
        Ok(Self::choose(address, &resolved, linked.into_iter().chain(configured)))
    }

    /// Chooses the address and the token for the host `name`, which resolves to the addresses in
    /// `resolved`. Each of `tokens` comes with the address on which its host listens. This takes
    /// the first token whose host is on this machine, at one of the resolved addresses. If there is
    /// no such token, requests go to `name` without a token.
    ///
    /// With a token, requests go to its host's exact address instead of `name`. For example,
    /// `localhost` may resolve to both `127.0.0.1` and `::1`. Another user could listen on the
    /// address that the host doesn't use, and would get the token.
    fn choose(
        name: &str,
        resolved: &[SocketAddr],
        tokens: impl IntoIterator<Item = FoundToken>,
    ) -> Self {
        for FoundToken { listen, token } in tokens {
            let address = local_address(listen);
            let is_host = |other: &SocketAddr| {
                let is_on_all = listen.ip().is_unspecified() && other.port() == listen.port();
                *other == address || (is_on_all && other.ip().is_loopback())
            };
            if resolved.iter().any(is_host) && is_this_machine(address) {
                return Self::plain(&address.to_string(), Some(token));
            }
        }

        Self::plain(name, None)
    }

    pub(crate) fn plain(address: &str, token: Option<String>) -> Self {
        Self { url: format!("http://{address}"), token, is_configured: false }
    }
}

pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Loads the configuration. If that fails, the error also says how to reach a host without the
/// file.
fn load_config(path: &Path) -> Result<Config, InvalidConfig> {
    let no_host = |problem: &str| {
        InvalidConfig(format!(
            "{problem}\nname a host's configuration with --config, or set {URL_VARIABLE} and {TOKEN_VARIABLE}"
        ))
    };
    match host::load(path) {
        // A file with only `[build]` is valid, but describes no host. Using it would send a token
        // to whichever program listens at the default address.
        Ok(_) if has_only_build_settings(path) => {
            Err(no_host(&format!("{} describes no host", path.display())))
        }
        Ok(loaded) => Ok(loaded.config),
        Err(InvalidConfig(errors)) if path.is_file() => {
            Err(InvalidConfig(format!("{}\n{USE_URL}", errors.trim_end())))
        }
        Err(InvalidConfig(error)) => Err(no_host(error.trim_end())),
    }
}

/// Whether the file has nothing but `[build]`, like the file that `build --entry` creates.
fn has_only_build_settings(path: &Path) -> bool {
    let text = pumphouse_contract::text::read_file(path).unwrap_or_default();
    let Ok(toml) = toml_span::parse(&text) else { return false };
    toml.has_key("build") && toml.as_table().is_some_and(|table| table.len() == 1)
}

/// The address at which this machine reaches a listener.
fn local_address(listen: SocketAddr) -> SocketAddr {
    match listen {
        _ if !listen.ip().is_unspecified() => listen,
        SocketAddr::V4(_) => (Ipv4Addr::LOCALHOST, listen.port()).into(),
        SocketAddr::V6(_) => (Ipv6Addr::LOCALHOST, listen.port()).into(),
    }
}

/// Whether the address belongs to this machine. Connecting a UDP socket sends no packet, but makes
/// the system choose a source address. For a local address, it chooses that same address.
fn is_this_machine(address: SocketAddr) -> bool {
    let source = || {
        let socket = UdpSocket::bind(if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
        socket.connect(address)?;
        socket.local_addr()
    };
    address.ip().is_loopback() || source().is_ok_and(|source| source.ip() == address.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_found_token_goes_only_to_its_host() {
        let localhost = ["[::1]:9180", "127.0.0.1:9180"];
        for (listen, resolved, sent_to) in [
            ("127.0.0.1:9180", &localhost[..], Some("127.0.0.1:9180")),
            ("0.0.0.0:9180", &localhost, Some("127.0.0.1:9180")),
            ("[::]:9180", &["127.0.0.1:9180"], Some("[::1]:9180")),
            ("203.0.113.7:9180", &["203.0.113.7:9180"], None),
            ("127.0.0.1:9181", &localhost, None),
            ("127.0.0.2:9180", &localhost, None),
            ("0.0.0.0:9181", &localhost, None),
            ("0.0.0.0:9180", &["10.0.0.2:9180"], None),
        ] {
            let found = FoundToken { listen: listen.parse().unwrap(), token: "t".into() };
            let resolved: Vec<_> = resolved.iter().map(|text| text.parse().unwrap()).collect();

            let expected =
                Target::plain(sent_to.unwrap_or("name:9180"), sent_to.map(|_| "t".into()));
            assert_eq!(Target::choose("name:9180", &resolved, [found]), expected, "{listen}");
        }
    }
}

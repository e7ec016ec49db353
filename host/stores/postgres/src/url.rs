//! Reads the URL of the database. Errors never quote it, because it has a password.

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use pumphouse_contract::TextError;
use pumphouse_contract::ports::ReadUrl;
use pumphouse_roots::pem::read_certificates;
use rustls::{ClientConfig, RootCertStore};
use tokio::task::spawn_blocking;
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres_rustls::MakeRustlsConnect;

/// After this time, a connection is replaced. So a changed URL takes effect without a restart.
pub const MAX_CONNECTION_AGE: Duration = Duration::from_mins(5);

const INVALID: &str = "invalid URL; expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with \
    special characters percent-encoded; of the parameters, try only `sslmode` and `sslrootcert`";
const UNSAFE_SSL_MODE: &str = "unsupported sslmode; use `verify-full` for TLS with a verified \
    certificate, or `disable` for none";
const DEFAULT_PORT: u16 = 5432;

/// Checks the form of a URL, without connecting or reading a file.
///
/// # Errors
/// What is wrong with the URL. The text never contains a part of it.
pub fn check_url(text: &str) -> Result<(), &'static str> {
    Url::parse(text).map(drop)
}

/// Reads the URL as it is now, and the certificates that it names.
///
/// # Errors
/// One of them can't be read or is invalid.
pub async fn read_settings(read_url: ReadUrl) -> Result<(Url, MakeRustlsConnect), TextError> {
    let read = move || {
        let url = Url::parse(&read_url()?).map_err(TextError::new)?;
        let tls = MakeRustlsConnect::new(url.tls_config()?);
        Ok((url, tls))
    };
    spawn_blocking(read).await.map_err(TextError::new)?
}

/// The names and addresses of the servers in a URL, each with its port. A Unix socket is listed as
/// `localhost`, because its server may listen there too.
///
/// # Errors
/// The URL is invalid.
pub fn list_servers(text: &str) -> Result<Vec<(String, u16)>, TextError> {
    let config = Url::parse(text).map_err(TextError::new)?.config;
    let mut servers = Vec::new();
    for (index, host) in config.get_hosts().iter().enumerate() {
        let name = match (config.get_hostaddrs().get(index), host) {
            (Some(address), _) => address.to_string(),
            (None, Host::Tcp(name)) => name.clone(),
            (None, Host::Unix(_)) => "localhost".to_owned(),
        };
        servers.push((name, port(&config, index)));
    }
    Ok(servers)
}

/// Where and how to connect.
pub struct Url {
    /// Everything that the URL says, apart from the certificates.
    pub config: Config,
    /// `config` without hosts and ports. Parsed separately, because `Config` can't remove them.
    without_servers: Config,
    /// `sslrootcert`. Without it, the system's certificate authorities are trusted.
    root_certificates: Option<PathBuf>,
}

/// One server of a URL.
pub(crate) struct Server {
    /// `HOST:PORT`
    pub(crate) name: String,
    /// Connects only to this server.
    pub(crate) config: Config,
}

impl Url {
    /// Unlike libpq, never uses TLS without verifying the server, and never falls back to plain
    /// text. Without `sslmode`, only connections within this machine have no TLS.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let (base, query) = text.trim().split_once('?').unwrap_or((text.trim(), ""));
        let has_scheme = base.starts_with("postgres://") || base.starts_with("postgresql://");
        // An extra `@` probably belongs to a password that isn't percent-encoded. A part of the
        // password could then be parsed as the host, and appear in errors.
        let is_ambiguous = base.matches('@').count() > 1 || query.contains('@');
        if !has_scheme || is_ambiguous {
            return Err(INVALID);
        }

        // Take out `sslmode` and `sslrootcert`, and handle them here. tokio-postgres knows neither
        // `sslrootcert` nor the modes `verify-ca` and `verify-full`.
        let (mut ssl_mode, mut root_certificates, mut others) = (None, None, Vec::new());
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            match parameter.split_once('=') {
                Some(("sslmode", "disable")) => ssl_mode = Some(SslMode::Disable),
                Some(("sslmode", "require" | "verify-ca" | "verify-full")) => {
                    ssl_mode = Some(SslMode::Require);
                }
                Some(("sslmode", _)) => return Err(UNSAFE_SSL_MODE),
                Some(("sslrootcert", "system")) => ssl_mode = ssl_mode.or(Some(SslMode::Require)),
                Some(("sslrootcert", path)) => {
                    root_certificates =
                        Some((*percent_decode_str(path).decode_utf8_lossy()).into());
                }
                _ => others.push(parameter),
            }
        }

        let mut config: Config = format!("{base}?{}", others.join("&")).parse().or(Err(INVALID))?;
        // After a typo such as `&` for `?`, a parameter like `password=…` becomes part of the
        // host's or the database's name. Refuse that, because errors show those names.
        let is_mistyped = |name: &str| name.contains(['=', '\n']);
        let has_mistyped_parameters = config.get_dbname().is_some_and(is_mistyped)
            || config
                .get_hosts()
                .iter()
                .any(|it| matches!(it, Host::Tcp(name) if is_mistyped(name)));
        let hosts = config.get_hosts().len();
        let has_matching_lists = [0, 1, hosts].contains(&config.get_ports().len())
            && [0, hosts].contains(&config.get_hostaddrs().len());
        if hosts == 0 || has_mistyped_parameters || !has_matching_lists {
            return Err(INVALID);
        }

        let stays_on_machine = config.get_hosts().iter().all(is_local)
            && config.get_hostaddrs().iter().all(IpAddr::is_loopback);
        let is_plain = stays_on_machine && root_certificates.is_none();
        config.ssl_mode(ssl_mode.unwrap_or(if is_plain {
            SslMode::Disable
        } else {
            SslMode::Require
        }));

        let without_servers = remove_servers(base, &others).parse().or(Err(INVALID))?;
        Ok(Self { config, without_servers, root_certificates })
    }

    /// The servers and the database, without credentials.
    pub fn location(&self) -> String {
        let servers = Vec::from_iter(self.servers().into_iter().map(|server| server.name));
        format!("postgres://{}/{}", servers.join(","), self.config.get_dbname().unwrap_or_default())
    }

    /// The URL's servers, in order. There is at least one.
    pub(crate) fn servers(&self) -> Vec<Server> {
        let server = |(index, host): (usize, &Host)| {
            let host = match host {
                Host::Tcp(name) => name.clone(),
                Host::Unix(path) => path.display().to_string(),
            };
            let port = port(&self.config, index);

            let mut config = self.without_servers.clone();
            config.host(&host).port(port).ssl_mode(self.config.get_ssl_mode());
            if let Some(address) = self.config.get_hostaddrs().get(index) {
                config.hostaddr(*address);
            }
            Server { name: format!("{host}:{port}"), config }
        };
        self.config.get_hosts().iter().enumerate().map(server).collect()
    }

    /// Reads the trusted certificates. Blocks.
    pub(crate) fn tls_config(&self) -> Result<ClientConfig, TextError> {
        let certificates = match &self.root_certificates {
            _ if self.config.get_ssl_mode() == SslMode::Disable => Vec::new(),
            Some(path) => read_certificates(path)?,
            None => pumphouse_roots::system_roots(),
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);

        #[expect(deprecated, reason = "we keep ring; see ADR 110")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(TextError::new)?;
        Ok(builder.with_root_certificates(roots).with_no_client_auth())
    }
}

/// The port of the host with this index.
pub fn port(config: &Config, index: usize) -> u16 {
    let ports = config.get_ports();
    ports.get(index).or(ports.first()).copied().unwrap_or(DEFAULT_PORT)
}

/// Returns the URL without its hosts and ports. `base` is the part before the parameters.
fn remove_servers(base: &str, parameters: &[&str]) -> String {
    let (_, rest) = base.split_once("://").unwrap_or_default();
    let (credentials, rest) = rest.split_at(rest.find('@').map_or(0, |at| at + 1));
    let (_, database) = rest.split_once('/').unwrap_or_default();

    let is_server_parameter =
        |text: &&str| matches!(text.split_once('='), Some(("host" | "hostaddr" | "port", _)));
    let parameters =
        Vec::from_iter(parameters.iter().copied().filter(|it| !is_server_parameter(it)));
    format!("postgres://{credentials}/{database}?{}", parameters.join("&"))
}

fn is_local(host: &Host) -> bool {
    match host {
        Host::Tcp(name) => {
            name == "localhost" || name.parse().is_ok_and(|address: IpAddr| address.is_loopback())
        }
        Host::Unix(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_connections_have_no_tls_by_default() {
        for (url, expected) in [
            ("postgres://u:p@db.example/app", SslMode::Require),
            ("postgres://u:p@localhost,db.example/app", SslMode::Require),
            ("postgres://u:p@localhost/app?hostaddr=10.0.0.5", SslMode::Require),
            ("postgres://u:p@db.example/app?sslmode=disable", SslMode::Disable),
            ("postgresql://u:p@localhost/app", SslMode::Disable),
            ("postgres://u:p@[::1]:5433/app", SslMode::Disable),
            ("postgres://u@/app?host=/run/postgresql", SslMode::Disable),
            ("postgres://u:p@127.0.0.1/app?sslmode=verify-full", SslMode::Require),
            ("postgres://u:p@127.0.0.1/app?sslrootcert=/ca.pem", SslMode::Require),
        ] {
            assert_eq!(Url::parse(url).unwrap().config.get_ssl_mode(), expected, "{url}");
        }
    }

    #[test]
    fn each_server_gets_all_other_parts_of_the_url() {
        let cases = [
            ("u:a/b@one,two:6432/app?", vec!["u:a/b@one/app?", "u:a/b@two:6432/app?"]),
            ("/app?host=one&host=two&port=1&", vec!["one:1/app?", "two:1/app?"]),
            ("one?hostaddr=::1&user=u&", vec!["u@one?hostaddr=::1&"]),
            ("u@/app?host=/run/postgresql&", vec!["u@/app?host=/run/postgresql&port=5432&"]),
        ];

        for (url, expected) in cases {
            let parse = |url| Url::parse(&format!("postgres://{url}connect_timeout=7")).unwrap();
            let servers = parse(url).servers().into_iter().map(|server| server.config);
            let expected = expected.into_iter().map(|url| parse(url).config);
            assert_eq!(Vec::from_iter(servers), Vec::from_iter(expected), "{url}");
        }
    }

    #[test]
    fn no_part_of_a_password_is_shown() {
        let passwords = ["secret", "a@secret", "a?secret", "a/secret", "a?secret=1", "a#secret"];
        let urls = passwords.map(|password| format!("postgres://user:{password}@db/app"));
        let mistakes = ["?password=a@secret", "&password=secret", "\nsecret"];
        let starts = ["postgres://db/app", "postgres://db", "postgres://one,two"];
        let mistyped = starts.iter().flat_map(|start| mistakes.map(|end| format!("{start}{end}")));

        for url in urls.into_iter().chain(mistyped) {
            let shown = Url::parse(&url).map_or_else(str::to_owned, |url| url.location());
            assert!(!shown.contains("secret"), "{url}: {shown}");
        }
    }

    #[test]
    fn mismatched_lists_of_hosts_ports_and_addresses_are_refused() {
        for url in ["postgres://db:1/app?port=2", "postgres://one,two/app?hostaddr=::1"] {
            assert!(Url::parse(url).is_err(), "{url}");
        }
    }

    #[test]
    fn other_formats_and_optional_tls_are_refused() {
        for url in ["", "host=db", "mysql://db/app", "postgres://", "postgres://db?sslmode=prefer"]
        {
            assert!(Url::parse(url).is_err(), "{url}");
        }
    }
}

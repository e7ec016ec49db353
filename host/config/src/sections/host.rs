//! `[host]`.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use pumphouse_contract::isolation::Isolation;
use pumphouse_contract::settings::LogFormat;
use pumphouse_contract::text_error;
use pumphouse_reader::Secret;
use pumphouse_reader::parser::{duration, integer, one_of, string};
use pumphouse_reader::units::{HOUR, SECOND};
use pumphouse_reader::{Code, Parser, Problem, Table};

const DEFAULT_LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9180);

/// The most heavy instances, such as those of Python or JavaScript, whatever `max_instances` says.
/// The sandbox reserves address space in advance for each kind of instance. With a higher limit,
/// the process could run out of address space if `max_instances` is at its maximum.
const MAX_HEAVY_INSTANCES: usize = 1_500;

/// `[host]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host {
    /// The state directory.
    pub state: PathBuf,
    /// The URL of the PostgreSQL database that several hosts share.
    pub store: Option<Secret>,
    /// The key that encrypts the secrets that tenants set.
    pub secrets_key: Option<Secret>,
    /// `admin.listen`. `None` if it's `off`.
    pub admin_listen: Option<SocketAddr>,
    /// `admin.token`.
    pub admin_token: Option<Secret>,
    /// `admin.tls`.
    pub admin_tls: Option<TlsFiles>,
    /// `admin.metrics_listen`. `None` if it's `off`.
    pub metrics_listen: Option<SocketAddr>,
    /// How long running handlers may finish after SIGTERM.
    pub shutdown_timeout: Duration,
    /// The format and level of the log.
    pub log: Log,
    /// Maximum number of handler instances, for all tenants together.
    pub max_instances: usize,
    /// Whether handlers run in a separate process for each tenant, or in the host's process.
    pub isolation: Isolation,
    /// `http.ca_file`.
    pub http_ca_file: Option<PathBuf>,
}

impl Host {
    pub(super) fn read(table: &Table<'_>) -> Self {
        let isolations = [Isolation::Process, Isolation::None].map(|it| (it.label(), it));
        let isolation = table.optional("isolation", one_of(isolations)).unwrap_or_default();
        Self {
            state: table.optional_path("state").unwrap_or_else(|| table.directory().join("state")),
            store: table.optional("store", Secret::parser(table.directory())),
            secrets_key: table.optional("secrets_key", Secret::parser(table.directory())),
            admin_listen: table
                .table("admin")
                .optional("listen", listen_address())
                .unwrap_or(Some(DEFAULT_LISTEN)),
            admin_token: table.table("admin").optional("token", Secret::parser(table.directory())),
            admin_tls: TlsFiles::read(&table.table("admin").table("tls")),
            metrics_listen: table
                .table("admin")
                .optional("metrics_listen", listen_address())
                .flatten(),
            shutdown_timeout: table
                .optional("shutdown_timeout", duration(SECOND..=HOUR))
                .unwrap_or(30 * SECOND),
            log: Log::read(&table.table("log")),
            max_instances: table.optional("max_instances", integer(1..=10_000)).unwrap_or(512),
            isolation,
            http_ca_file: table.table("http").optional_file("ca_file"),
        }
    }

    /// Maximum number of instances that include an interpreter.
    #[must_use]
    pub fn max_heavy_instances(&self) -> usize {
        self.max_instances.min(MAX_HEAVY_INSTANCES)
    }

    /// The addresses that the host listens on.
    #[must_use]
    pub fn listen_addresses(&self) -> Vec<SocketAddr> {
        self.admin_listen.into_iter().chain(self.metrics_listen).collect()
    }

    /// Each key, and whether `new` changes it. A change takes effect only after a restart.
    pub(crate) fn compare(&self, new: &Self) -> Vec<(&'static str, bool)> {
        let Self {
            state,
            store,
            secrets_key,
            admin_listen,
            admin_token,
            admin_tls,
            metrics_listen,
            shutdown_timeout,
            log,
            max_instances,
            isolation,
            http_ca_file,
        } = self;
        vec![
            ("host.state", *state != new.state),
            ("host.store", *store != new.store),
            ("host.secrets_key", *secrets_key != new.secrets_key),
            ("host.admin.listen", *admin_listen != new.admin_listen),
            ("host.admin.token", *admin_token != new.admin_token),
            ("host.admin.tls", *admin_tls != new.admin_tls),
            ("host.admin.metrics_listen", *metrics_listen != new.metrics_listen),
            ("host.shutdown_timeout", *shutdown_timeout != new.shutdown_timeout),
            ("host.log", *log != new.log),
            ("host.max_instances", *max_instances != new.max_instances),
            ("host.isolation", *isolation != new.isolation),
            ("host.http.ca_file", *http_ca_file != new.http_ca_file),
        ]
    }
}

/// `host.admin.tls`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// The certificate and its chain, in PEM format.
    pub cert_file: PathBuf,
    /// Its private key, in PEM format.
    pub key_file: PathBuf,
}

impl TlsFiles {
    fn read(table: &Table<'_>) -> Option<Self> {
        let [cert_file, key_file] = ["cert_file", "key_file"].map(|key| {
            if table.exists() && !table.has(key) {
                let message = format!("`{key}` is missing: TLS needs a certificate and its key");
                table.error(key, Problem::new(Code::Missing, message));
            }
            table.optional_file(key)
        });
        Some(Self { cert_file: cert_file?, key_file: key_file? })
    }
}

/// `host.log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Log {
    /// The format of log lines.
    pub format: LogFormat,
    /// The lowest severity that is logged, as in `RUST_LOG`.
    pub level: &'static str,
}

impl Log {
    fn read(table: &Table<'_>) -> Self {
        let formats =
            [("auto", LogFormat::Auto), ("text", LogFormat::Text), ("json", LogFormat::Json)];
        let levels = ["error", "warn", "info", "debug", "trace"].map(|level| (level, level));
        Self {
            format: table.optional("format", one_of(formats)).unwrap_or_default(),
            level: table.optional("level", one_of(levels)).unwrap_or("info"),
        }
    }
}

fn listen_address() -> Parser<Option<SocketAddr>> {
    string("IP address and port, or `\"off\"`", |text| match text.parse::<SocketAddr>() {
        Ok(address) if address.port() == 0 => {
            Err("the commands can't find a host with port 0; choose a port, or `\"off\"`".into())
        }
        Ok(address) => Ok(Some(address)),
        Err(_) if text == "off" => Ok(None),
        Err(_) => Err(text_error!(
            "invalid address {text:?}; use an IP address with a port, such as `\"{DEFAULT_LISTEN}\"`"
        )),
    })
}

//! Reads the URL of the database. Errors never quote it, because it has a password.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use percent_encoding::percent_decode_str;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode};

const INVALID: &str = "invalid URL; expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, with \
    special characters percent-encoded and only the parameters that the documentation lists";
const UNSAFE_SSL_MODE: &str = "unsupported sslmode; use `verify-full` for TLS with a verified \
    certificate, or `disable` for none";

/// Checks the form of a URL, without connecting or reading a file.
///
/// # Errors
/// What is wrong with the URL. The text never contains a part of it.
pub fn check_url(text: &str) -> Result<(), &'static str> {
    Url::parse(text).map(drop)
}

/// Where and how to connect.
pub(crate) struct Url {
    pub(crate) config: Config,
    /// `sslrootcert`. Without it, the system's certificate authorities are trusted.
    root_certificates: Option<PathBuf>,
}

impl Url {
    /// Unlike libpq, never uses TLS without verifying the server, and never falls back to plain
    /// text. Without `sslmode`, only connections within this machine have no TLS.
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let (base, query) = text.trim().split_once('?').unwrap_or((text.trim(), ""));
        let has_scheme = base.starts_with("postgres://") || base.starts_with("postgresql://");
        // With these, a part of the password could become the host, and appear in errors.
        let is_ambiguous = base.matches('@').count() > 1 || query.contains('@');
        if !has_scheme || is_ambiguous {
            return Err(INVALID);
        }

        // tokio-postgres doesn't know these values of `sslmode`, or `sslrootcert`.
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
        let has_mistyped_parameters =
            config.get_dbname().is_some_and(|name| name.contains(['=', '\n']));
        if config.get_hosts().is_empty() || has_mistyped_parameters {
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
        Ok(Self { config, root_certificates })
    }

    /// The server and the database, without credentials.
    pub(crate) fn location(&self) -> String {
        let host = match self.config.get_hosts().first() {
            Some(Host::Tcp(name)) => name.clone(),
            Some(Host::Unix(path)) => path.display().to_string(),
            None => String::new(),
        };
        let port = self.config.get_ports().first().unwrap_or(&5432);
        format!("postgres://{host}:{port}/{}", self.config.get_dbname().unwrap_or_default())
    }

    /// Reads the trusted certificates. Blocks.
    pub(crate) fn tls_config(&self) -> Result<ClientConfig, String> {
        let certificates = match &self.root_certificates {
            _ if self.config.get_ssl_mode() == SslMode::Disable => Vec::new(),
            Some(path) => read_certificates(path)?,
            None => rustls_native_certs::load_native_certs().certs,
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates);

        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?;
        Ok(builder.with_root_certificates(roots).with_no_client_auth())
    }
}

fn is_local(host: &Host) -> bool {
    match host {
        Host::Tcp(name) => {
            name == "localhost" || name.parse().is_ok_and(|address: IpAddr| address.is_loopback())
        }
        Host::Unix(_) => true,
    }
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let certificates =
        CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(format!("sslrootcert {} contains no certificate", path.display())),
        Err(error) => Err(format!("can't read sslrootcert {}: {error}", path.display())),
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
    fn no_part_of_a_password_is_shown() {
        let passwords = ["secret", "a@secret", "a?secret", "a/secret", "a?secret=1", "a#secret"];
        let urls = passwords.map(|password| format!("postgres://user:{password}@db/app"));
        let mistakes = ["?password=a@secret", "&password=secret", "\nsecret"];

        for url in urls.into_iter().chain(mistakes.map(|end| format!("postgres://db/app{end}"))) {
            let shown = Url::parse(&url).map_or_else(str::to_owned, |url| url.location());
            assert!(!shown.contains("secret"), "{url}: {shown}");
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

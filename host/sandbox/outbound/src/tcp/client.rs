//! The state that the TCP connections of one version of a handler share: the rules of its
//! `grants.tcp`, and its settings for TLS.

use std::sync::{Arc, OnceLock};

use pumphouse_contract::tcp_rule::join_host_port;
use pumphouse_contract::{TextError, text_error};
use pumphouse_net::ReservedServers;
use pumphouse_protocol::network::{DialError, Refusal, TcpRule};
use rustls::client::Resumption;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use tokio::sync::Semaphore;

use super::types::{FailureKind, TlsOptions};
use crate::errors::{explain_reserved, looks_private};
use crate::mock::HttpMock;
use crate::tls::{Roots, config_builder};

// Maximum sizes of the PEM texts that a guest passes. The guest's limit on processor time can't
// interrupt our parser, so the input must be small.
const MAX_AUTHORITIES_KIB: usize = 512;
const MAX_IDENTITY_KIB: usize = 64;

const LIMIT_ADVICE: &str = "close unused connections, or raise `max_connections` in `grants.tcp`";

/// The TCP client of one version of a handler.
#[derive(Debug)]
pub struct TcpClient {
    pub(crate) rules: Vec<TcpRule>,
    pub(crate) roots: Arc<Roots>,
    /// The TLS configuration for handshakes in which the guest supplies no certificates. Created on
    /// first use.
    pub(crate) default_tls: OnceLock<Arc<ClientConfig>>,
    pub(crate) reserved: Arc<ReservedServers>,
    /// Limits how many sockets the tenant's worker process may be waiting for from the host.
    pub(crate) dials: Arc<Semaphore>,
    pub(crate) mock: Option<Arc<dyn HttpMock>>,
}

impl TcpClient {
    /// Returns the kind of a failure, and an explanation. The explanation continues a sentence that
    /// begins with "the connection to HOST:PORT".
    pub(super) fn explain(
        &self,
        error: &DialError,
        host: &str,
        port: u16,
    ) -> (FailureKind, String) {
        let kind = match error {
            DialError::NotAllowed(refusal) => {
                return (FailureKind::Denied, self.explain_refusal(*refusal, host, port));
            }
            DialError::LimitReached => {
                return (FailureKind::Limit, format!("failed: {error}; {LIMIT_ADVICE}"));
            }
            DialError::Dns(_) | DialError::DnsTimeout => FailureKind::Dns,
            DialError::Timeout => FailureKind::Timeout,
            DialError::Refused => FailureKind::Refused,
            DialError::Unroutable | DialError::Proxy(_) | DialError::Unavailable => {
                FailureKind::Unreachable
            }
        };
        (kind, format!("failed: {error}"))
    }

    fn explain_refusal(&self, refusal: Refusal, host: &str, port: u16) -> String {
        // If no rule could allow this server, say so instead of advising a rule.
        let refusal = self.reserved.find_by_name(host, port).unwrap_or(refusal);
        let server = join_host_port(host, port);
        if !TcpRule::parse(&server).is_ok_and(|rule| rule.host.matches(host)) {
            return "has an invalid host or port; expected a host such as `redis.internal`"
                .to_owned();
        }

        let is_named =
            TcpRule::find(&self.rules, host, port).is_some_and(|(_, it)| !it.host.is_any());
        let is_private = matches!(refusal, Refusal::Private) || looks_private(host);
        let private = if is_private { ", private = true" } else { "" };
        let rule = format!("{{ host = {server:?}{private} }}");

        match refusal {
            Refusal::Private if is_named => {
                "goes to a private address; if you want that, add `private = true` to its rule in \
                 `grants.tcp`"
                    .to_owned()
            }
            Refusal::Private => {
                format!("goes to a private address; if you want that, add `{rule}` to `grants.tcp`")
            }
            Refusal::NoRule if self.rules.is_empty() => {
                format!("is not granted; add `grants.tcp = [{rule}]`")
            }
            Refusal::NoRule => format!("is not granted; add `{rule}` to `grants.tcp`"),
            _ => explain_reserved(refusal).to_owned(),
        }
    }

    /// Creates a TLS session with the guest's options. Errors never quote the options, because
    /// those may contain a private key.
    pub(super) fn new_session(
        &self,
        host: &str,
        options: &TlsOptions,
    ) -> Result<Box<ClientConnection>, TextError> {
        let name = options.server_name.as_deref().unwrap_or(host);
        let name = ServerName::try_from(name).map_err(|_| "the server's name is invalid")?;
        let session = ClientConnection::new(self.tls_config(options)?, name.to_owned());
        session.map(Box::new).map_err(TextError::new)
    }

    fn tls_config(&self, options: &TlsOptions) -> Result<Arc<ClientConfig>, TextError> {
        let roots = match &options.certificate_authorities {
            Some(pem) => Arc::new(parse_authorities(pem)?),
            None if options.identity.is_some() => self.roots.store.clone(),
            None => return self.default_tls_config(),
        };

        let builder = config_builder(roots)?;
        let mut config = match &options.identity {
            Some(pem) => {
                let chain = parse_certificates(pem, "client's certificates", MAX_IDENTITY_KIB)?;
                let key = PrivateKeyDer::from_pem_slice(pem.as_bytes())
                    .map_err(|_| "the client's private key is missing, or has a password")?;
                builder.with_client_auth_cert(chain, key).map_err(TextError::new)?
            }
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        Ok(Arc::new(config))
    }

    fn default_tls_config(&self) -> Result<Arc<ClientConfig>, TextError> {
        if let Some(config) = self.default_tls.get() {
            return Ok(config.clone());
        }
        let config = self.roots.new_config()?;
        Ok(self.default_tls.get_or_init(|| Arc::new(config)).clone())
    }
}

fn parse_authorities(pem: &str) -> Result<RootCertStore, TextError> {
    let certificates = parse_certificates(pem, "certificate authorities", MAX_AUTHORITIES_KIB)?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    if roots.is_empty() {
        return Err("none of the certificate authorities is valid".into());
    }
    Ok(roots)
}

fn parse_certificates(
    pem: &str,
    what: &str,
    max_kib: usize,
) -> Result<Vec<CertificateDer<'static>>, TextError> {
    if pem.len() > max_kib * 1024 {
        return Err(text_error!("the {what} are larger than {max_kib}KiB"));
    }
    match CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(text_error!("the {what} aren't valid PEM")),
    }
}

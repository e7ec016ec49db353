//! Encrypts connections, and checks the server's certificate.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use pumphouse_contract::TextError;
use pumphouse_net::parse_roots;
use rustls::client::{Resumption, WantsClientCert};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ConfigBuilder, RootCertStore};
use tokio_rustls::TlsConnector;
use wasmtime_wasi_http::Error;

use crate::connection::Stream;

/// The size of a handler's cache of TLS sessions. rustls keeps eight sessions for each server, so
/// this is enough for eight servers.
const MAX_SESSIONS: usize = 64;

pub(crate) async fn connect(
    config: Arc<ClientConfig>,
    host: &str,
    stream: impl Stream + 'static,
) -> Result<Box<dyn Stream>, Error> {
    let name = ServerName::try_from(host.to_owned()).map_err(|_| Error::HttpRequestUriInvalid)?;
    let stream = TlsConnector::from(config).connect(name, stream).await;
    Ok(Box::new(stream.map_err(|error| convert_error(&error))?))
}

fn convert_error(error: &io::Error) -> Error {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match inner {
        Some(rustls::Error::InvalidCertificate(_)) => Error::TlsCertificateError,
        Some(rustls::Error::AlertReceived(alert)) => Error::TlsAlertReceived {
            alert_id: Some(u8::from(*alert)),
            alert_message: Some(format!("{alert:?}")),
        },
        Some(_) => Error::TlsProtocolError,
        None => Error::ConnectionTerminated,
    }
}

/// The certificate authorities that the host trusts.
#[derive(Debug)]
pub(crate) struct Roots {
    pub(crate) der: Vec<Bytes>,
    pub(crate) store: Arc<RootCertStore>,
}

impl Roots {
    pub(crate) fn empty() -> Self {
        Self { der: Vec::new(), store: Arc::new(RootCertStore::empty()) }
    }

    /// Parses certificates from DER. Fails if none of them is valid.
    pub(crate) fn parse(der: Vec<Bytes>) -> Result<Self, TextError> {
        Ok(Self { store: Arc::new(parse_roots(&der)?), der })
    }

    /// Creates a TLS configuration with its own cache of sessions. Each handler needs a separate
    /// one. With a shared cache, a handler could tell which servers other handlers call.
    pub(crate) fn new_config(&self) -> Result<ClientConfig, TextError> {
        let mut config = config_builder(self.store.clone())?.with_no_client_auth();
        config.resumption = Resumption::in_memory_sessions(MAX_SESSIONS);
        Ok(config)
    }
}

pub(crate) fn config_builder(
    roots: Arc<RootCertStore>,
) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TextError> {
    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    Ok(builder.map_err(TextError::new)?.with_root_certificates(roots))
}

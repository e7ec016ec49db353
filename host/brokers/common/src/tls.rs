//! Encrypts connections as the key `tls` says, for brokers that open their own sockets.

use std::fmt::Display;
use std::sync::Arc;

use pumphouse_contract::{TextError, text_error};
use pumphouse_roots::pem::{read_certificates, read_private_key};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::CallError;
use crate::keys::Tls;

/// The certificates for a broker's connections.
pub struct Connector(TlsConnector);

impl Connector {
    /// Starts TLS on a connection. The server's certificate must be for `host`, which is a name or
    /// an IP address.
    ///
    /// # Errors
    /// The handshake has failed. The error's kind is `Unavailable`.
    pub async fn encrypt<S>(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> Result<TlsStream<TcpStream>, CallError<S>> {
        let failed = |error: &dyn Display| CallError::unavailable(format!("TLS: {error}"));
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name = name.map_err(|error| failed(&error))?;
        self.0.connect(name, stream).await.map_err(|error| failed(&error))
    }
}

/// Reads the certificates. Blocks.
///
/// # Errors
/// A file can't be read, or the key doesn't fit the certificate.
pub fn connector(tls: &Tls) -> Result<Connector, TextError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match &tls.ca_file {
        Some(path) => read_certificates(path.as_ref())?,
        None => pumphouse_roots::system_roots(),
    });

    #[expect(deprecated, reason = "we keep ring; see ADR 110")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(TextError::new)?
        .with_root_certificates(roots);

    let config = match tls.cert_file.as_ref().zip(tls.key_file.as_ref()) {
        None => builder.with_no_client_auth(),
        Some((cert_file, key_file)) => {
            let key = read_private_key(key_file.as_ref())?;
            builder
                .with_client_auth_cert(read_certificates(cert_file.as_ref())?, key)
                .map_err(|error| text_error!("can't use {key_file} with {cert_file}: {error}"))?
        }
    };
    Ok(Connector(Arc::new(config).into()))
}

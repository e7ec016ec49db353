//! Encrypts connections, and checks the server's certificate.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use pumphouse_contract::{TextError, text_error};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio_rustls::TlsConnector;
use wasmtime_wasi_http::Error;

use crate::connection::Stream;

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

/// Reads the system's certificate authorities and those in `files`, as DER.
///
/// # Errors
/// A file can't be read, or contains no certificate or an invalid one.
pub(crate) fn read_roots(files: &[PathBuf]) -> Result<Vec<Bytes>, TextError> {
    let mut roots = rustls_native_certs::load_native_certs().certs;
    for path in files {
        for certificate in read_certificates(path)? {
            let check = RootCertStore::empty().add(certificate.clone());
            check.map_err(|error| text_error!("{}: {error}", path.display()))?;
            roots.push(certificate);
        }
    }
    Ok(roots.iter().map(|root| Bytes::copy_from_slice(root)).collect())
}

/// Trusts these certificate authorities. Fails if there are none.
pub(crate) fn config(certificates: &[Bytes]) -> Result<ClientConfig, TextError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().map(|der| CertificateDer::from_slice(der)));
    if roots.is_empty() {
        return Err("no trusted certificate authorities found; install `ca-certificates`, or set \
                    `SSL_CERT_FILE`"
            .into());
    }

    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder =
        ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(TextError::new)?;
    let mut config = builder.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

fn read_certificates(path: &PathBuf) -> Result<Vec<CertificateDer<'static>>, TextError> {
    let error = |error: rustls::pki_types::pem::Error| text_error!("{}: {error}", path.display());
    let certificates = CertificateDer::pem_file_iter(path).map_err(error)?;
    let certificates = certificates.collect::<Result<Vec<_>, _>>().map_err(error)?;
    if certificates.is_empty() {
        return Err(text_error!("{} contains no certificate", path.display()));
    }
    Ok(certificates)
}

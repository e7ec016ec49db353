//! Encrypts the connections of the admin listener.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::RwLock;
use pumphouse_contract::TextError;
use pumphouse_roots::pem::{read_certificates, read_private_key};
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

/// How often the files are read again.
const READ_INTERVAL: Duration = Duration::from_secs(2);
/// The first byte that a TLS client sends.
const HANDSHAKE: u8 = 0x16;
const USE_HTTPS: &[u8] = b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n\
    this host requires https://; if the request had a token, it was sent unencrypted, so revoke it\n";

pub(crate) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// Why a certificate can't be used. The text names the file, and never has a part of the key.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

/// The certificate of a listener. Its files are read again every few seconds, so renewing it needs
/// no restart.
#[derive(Clone)]
pub struct Tls(TlsAcceptor);

impl Tls {
    /// Reads a certificate chain and its private key from PEM files. Needs a Tokio runtime.
    ///
    /// # Errors
    /// A file can't be read, or the key doesn't belong to the certificate.
    pub fn open(cert_file: &Path, key_file: &Path) -> Result<Self, TlsError> {
        let current = Arc::new(Current(RwLock::new(read(cert_file, key_file)?)));
        tokio::spawn(poll_files(Arc::downgrade(&current), cert_file.into(), key_file.into()));

        let config = ServerConfig::builder_with_provider(Arc::new(crypto_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| TlsError(error.to_string()))?
            .with_no_client_auth()
            .with_cert_resolver(current);
        Ok(Self(Arc::new(config).into()))
    }

    /// Performs the TLS handshake, or accepts plain HTTP from a client on the same machine. Such a
    /// client often couldn't use TLS, because certificates rarely cover addresses such as
    /// 127.0.0.1. It doesn't need TLS either, because its data never crosses a network. Plain HTTP
    /// from another machine gets an error.
    pub(crate) async fn accept(&self, mut stream: TcpStream) -> io::Result<Stream> {
        let mut first = [0];
        stream.peek(&mut first).await?;
        if first == [HANDSHAKE] {
            return Ok(Either::Right(Box::new(self.0.accept(stream).await?)));
        }

        let (peer, own) = (stream.peer_addr()?.ip(), stream.local_addr()?.ip());
        if peer == own {
            return Ok(Either::Left(stream));
        }

        stream.write_all(USE_HTTPS).await?;
        stream.shutdown().await?;
        // Read the rest of the request first. Closing a socket with unread data resets the
        // connection, and the client would lose the error.
        tokio::io::copy(&mut stream.take(1 << 20), &mut tokio::io::sink()).await?;
        Err(io::Error::other("plain HTTP from another machine"))
    }
}

pub(crate) fn socket(stream: &Stream) -> &TcpStream {
    match stream {
        Either::Left(plain) => plain,
        Either::Right(encrypted) => encrypted.get_ref().0,
    }
}

#[derive(Debug)]
struct Current(RwLock<Arc<CertifiedKey>>);

impl ResolvesServerCert for Current {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.0.read().clone())
    }
}

fn read(cert_file: &Path, key_file: &Path) -> Result<Arc<CertifiedKey>, TlsError> {
    let (cert_name, key_name) = (cert_file.display(), key_file.display());
    let unreadable = |error: TextError| TlsError(error.to_string());
    let chain = read_certificates(cert_file).map_err(unreadable)?;
    let key = read_private_key(key_file).map_err(unreadable)?;
    CertifiedKey::from_der(chain, key, &crypto_provider()).map(Arc::new).map_err(|error| {
        TlsError(format!("{key_name} isn't a usable key for the certificate {cert_name}: {error}"))
    })
}

/// Reads the files periodically, and replaces the certificate if they have changed. Keeps the old
/// one while the files are unusable, for example if only one of them has been replaced so far.
async fn poll_files(current: Weak<Current>, cert_file: PathBuf, key_file: PathBuf) {
    let mut has_warned = false;
    loop {
        sleep(READ_INTERVAL).await;
        let (cert_file, key_file) = (cert_file.clone(), key_file.clone());
        let result = spawn_blocking(move || read(&cert_file, &key_file)).await;
        let (Ok(result), Some(current)) = (result, current.upgrade()) else { return };

        match &result {
            Ok(new) if new.cert != current.0.read().cert => {
                *current.0.write() = new.clone();
                tracing::info!("admin certificate replaced");
            }
            Err(error) if !has_warned => {
                tracing::warn!(%error, "admin certificate not replaced; the earlier one stays");
            }
            Ok(_) | Err(_) => {}
        }
        has_warned = result.is_err();
    }
}

#[expect(deprecated, reason = "we keep ring; see ADR 110")]
fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

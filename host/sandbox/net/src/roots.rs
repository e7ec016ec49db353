//! Reads the certificate authorities that handlers trust.

use std::path::PathBuf;

use bytes::Bytes;
use pumphouse_contract::{TextError, text_error};
use pumphouse_roots::pem::read_certificates;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

pub(crate) const NO_ROOTS: &str =
    "no trusted certificate authorities found; install `ca-certificates`, or set `SSL_CERT_FILE`";

/// Reads the system's certificate authorities and those in `files`, as DER.
///
/// # Errors
/// A file can't be read, or contains no certificate or an invalid one.
pub(crate) fn read_roots(files: &[PathBuf]) -> Result<Vec<Bytes>, TextError> {
    let mut roots = pumphouse_roots::system_roots();
    for path in files {
        for certificate in read_certificates(path)? {
            let check = RootCertStore::empty().add(certificate.clone());
            check.map_err(|error| text_error!("{}: {error}", path.display()))?;
            roots.push(certificate);
        }
    }
    Ok(roots.iter().map(|root| Bytes::copy_from_slice(root)).collect())
}

/// Parses certificate authorities from DER, and skips invalid ones.
///
/// # Errors
/// None of them is valid.
pub fn parse_roots(certificates: &[Bytes]) -> Result<RootCertStore, TextError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().map(|der| CertificateDer::from_slice(der)));
    if roots.is_empty() {
        return Err(NO_ROOTS.into());
    }

    Ok(roots)
}

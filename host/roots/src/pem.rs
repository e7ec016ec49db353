//! Reads certificates and private keys from PEM files.
//!
//! The parser's errors are left out, because they quote the line that they refuse. If a key has
//! lost its line breaks, that line is the whole key.

use std::path::Path;

use pumphouse_contract::{TextError, text, text_error};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Reads all certificates of a file. Blocks.
///
/// # Errors
/// The file can't be read, or contains no certificate or a damaged one.
pub fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TextError> {
    let certificates: Result<Vec<_>, _> =
        CertificateDer::pem_slice_iter(read(path)?.as_bytes()).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(text_error!("{} contains no certificate in PEM format", path.display())),
        Err(_) => Err(text_error!("{} isn't valid PEM; check its line breaks", path.display())),
    }
}

/// Reads the first private key of a file. Blocks.
///
/// # Errors
/// The file can't be read, or contains no usable key.
pub fn read_private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TextError> {
    PrivateKeyDer::from_pem_slice(read(path)?.as_bytes()).map_err(|_| {
        text_error!("{} contains no unencrypted private key in PEM format", path.display())
    })
}

/// Reads a file's text, for a client that parses PEM itself. Blocks.
///
/// # Errors
/// The file can't be read, or isn't text.
pub fn read(path: &Path) -> Result<String, TextError> {
    text::read_file(path)
        .map_err(|error| text_error!("can't read the PEM file {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "-----BEGIN PRIVATE KEY-----\r\nAQID\r\n-----END PRIVATE KEY-----\r\n";

    #[test]
    fn a_byte_order_mark_hides_no_certificate_and_no_key() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let certificate = KEY.replace("PRIVATE KEY", "CERTIFICATE");
        std::fs::write(&file, format!("\u{feff}{certificate}{certificate}")).unwrap();
        assert_eq!(read_certificates(file.path()).unwrap().len(), 2);

        std::fs::write(&file, format!("\u{feff}{KEY}")).unwrap();
        assert_eq!(read_private_key(file.path()).unwrap().secret_der(), [1, 2, 3]);
    }

    #[test]
    fn a_key_without_line_breaks_is_not_quoted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, KEY.replace("\r\n", r"\n")).unwrap();
        let error = read_private_key(file.path()).unwrap_err().to_string();
        assert!(error.ends_with("contains no unencrypted private key in PEM format"), "{error}");
    }
}

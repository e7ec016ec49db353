//! The system's certificate authorities (*roots*), for the host's TLS clients. [`pem`] reads the
//! certificates and keys that users name.
//!
//! The roots are in hundreds of files, which take about ten milliseconds to read. So the first
//! client that needs them reads them, and later clients share the result.

pub mod pem;

use parking_lot::Mutex;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls_native_certs::{CertificateResult, load_native_certs};

static ROOTS: Mutex<Vec<CertificateDer<'static>>> = Mutex::new(Vec::new());

/// Returns the authorities in `SSL_CERT_FILE` and `SSL_CERT_DIR`, or else the system's. Omits
/// certificates that rustls can't use. The first call blocks while it reads the files.
///
/// The result is cached until a restart, unless it is empty or a file couldn't be read.
#[must_use]
pub fn system_roots() -> Vec<CertificateDer<'static>> {
    let mut cached = ROOTS.lock();
    if !cached.is_empty() {
        return cached.clone();
    }

    let CertificateResult { certs: mut roots, errors, .. } = load_native_certs();
    roots.retain(|root| RootCertStore::empty().add(root.clone()).is_ok());
    if errors.is_empty() {
        cached.clone_from(&roots);
    }
    roots
}

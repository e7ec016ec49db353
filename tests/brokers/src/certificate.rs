//! Generates TLS certificates for test servers and their clients.

use std::io;
use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

use crate::Error;

/// A self-signed certificate for servers on loopback, stored in files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The path of the certificate, in PEM format.
    pub certificate: String,
    /// The path of the private key, in PEM format.
    pub key: String,
}

impl Certificate {
    /// Creates a certificate in the files `<name>.pem` and `<name>.key` of this folder.
    ///
    /// # Errors
    /// The key can't be generated, or a file can't be written.
    pub fn make(folder: &Path, name: &str) -> Result<Self, Error> {
        let generated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]);
        let generated = generated.map_err(|error| Error::Io {
            context: format!("generating the certificate {name} failed"),
            source: io::Error::other(error),
        })?;
        let write = |extension: &str, text: String| {
            let path = folder.join(format!("{name}.{extension}"));
            std::fs::write(&path, text).map_err(Error::path("writing", &path))?;
            Ok(path.display().to_string())
        };
        Ok(Self {
            certificate: write("pem", generated.cert.pem())?,
            key: write("key", generated.signing_key.serialize_pem())?,
        })
    }
}

/// Creates a certificate authority, and writes it to `ca.pem`. For each name, writes a certificate
/// `NAME.pem` that the authority has signed, and its key `NAME.key`.
pub(crate) fn write_with_authority(folder: &Path, names: &[&str]) -> Result<(), Error> {
    let generate = || -> Result<_, rcgen::Error> {
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;

        let mut files = vec![("ca.pem".to_owned(), authority.pem())];
        for name in names {
            let mut params = CertificateParams::new(["127.0.0.1", name].map(str::to_owned))?;
            params.distinguished_name.push(DnType::CommonName, *name);
            let key = KeyPair::generate()?;
            files.push((format!("{name}.pem"), params.signed_by(&key, &authority)?.pem()));
            files.push((format!("{name}.key"), key.serialize_pem()));
        }
        Ok(files)
    };

    let files = generate().map_err(|error| Error::Io {
        context: "generating certificates failed".to_owned(),
        source: io::Error::other(error),
    })?;
    files.iter().try_for_each(|(name, text)| {
        let path = folder.join(name);
        std::fs::write(&path, text).map_err(Error::path("writing", &path))
    })
}

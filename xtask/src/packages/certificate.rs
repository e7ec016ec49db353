//! Makes certificates for the API server and the hosts.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::run::check;

/// Creates the folder with `tls.key`, and a self-signed `tls.crt` for a name such as `DNS:a.test`.
pub(super) fn create(folder: &Path, name: &str) -> Result<()> {
    fs::create_dir_all(folder)?;
    let mut openssl = Command::new("openssl");
    openssl.args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test"]);
    openssl.args(["-addext", &format!("subjectAltName={name}")]);
    openssl.args(["-addext", "basicConstraints=critical,CA:FALSE"]);
    check(openssl.args(["-keyout", "tls.key", "-out", "tls.crt"]).current_dir(folder))
}

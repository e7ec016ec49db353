//! Checks that the libraries behind the sandbox and TLS have their newest patch releases.
//!
//! A patch can appear without any change of ours, and the check needs the network. So only a release
//! and the nightly workflow run it. The README's commands and `.ci/run` never do.

use anyhow::{Context, Result};

use crate::run::{cargo, check, run};

/// Their patches often fix faults in security, and not all of those get an advisory.
const LIBRARIES: [&str; 5] =
    ["wasmtime", "wasmtime-wasi", "wasmtime-wasi-http", "rustls", "rustls-webpki"];

/// Fails if `cargo update` would change one of the libraries, or if the registry doesn't answer.
pub(crate) fn require_newest_patches() -> Result<()> {
    let update = |option| {
        let mut update = cargo(&["update", option, "--ignore-rust-version"]);
        // Offline, cargo would only see the versions that it has downloaded.
        update.args(LIBRARIES).env("CARGO_NET_OFFLINE", "false");
        update
    };

    // The first command shows the newer versions. The second fails if there are any.
    run(&mut update("--dry-run")).context("can't look up the newest patches")?;
    check(&mut update("--locked")).with_context(|| {
        let libraries = LIBRARIES.join(" ");
        format!("a newer patch exists; run `cargo update {libraries}`, and commit Cargo.lock")
    })?;
    println!("These have their newest patches: {}", LIBRARIES.join(", "));
    Ok(())
}

//! Checks that the libraries behind the sandbox and TLS have their newest patch releases.
//!
//! A patch can appear without any change of ours, and the check needs the network. So only a release
//! and the nightly workflow run it. The README's commands and `.ci/run` never do.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use crate::run::{cargo, check, recreate_folder, root};

/// Their patches often fix security flaws, and not all of those get an advisory.
const LIBRARIES: [&str; 5] =
    ["wasmtime", "wasmtime-wasi", "wasmtime-wasi-http", "rustls", "rustls-webpki"];

/// The version of each library.
type Versions = BTreeMap<&'static str, String>;

/// Fails if a library has a newer, compatible release, or if the registry doesn't answer.
pub(crate) fn require_newest_patches() -> Result<()> {
    let current = read_versions(&root().join("Cargo.lock"))?;
    let newest = find_newest(&current).context("can't look up the newest patches")?;

    let outdated = newest.iter().filter(|(name, version)| current.get(*name) != Some(version));
    let commands =
        outdated.map(|(name, version)| format!("\n  cargo update {name} --precise {version}"));
    let commands = String::from_iter(commands);
    ensure!(commands.is_empty(), "newer patches exist; update, and commit Cargo.lock:{commands}");

    for (name, version) in current {
        println!("{name} {version} is the newest patch");
    }
    Ok(())
}

/// Finds the newest compatible version of each library, by letting cargo choose the versions for an
/// empty crate. `cargo update` in our workspace wouldn't do: it silently skips a patch that needs a
/// newer version of another locked dependency.
fn find_newest(current: &Versions) -> Result<Versions> {
    let mut manifest = "[workspace]\n[package]\nname = 'updates'\nedition = '2024'\n".to_owned();
    manifest += "[lib]\npath = 'lib.rs'\n[dependencies]\n";
    for (name, version) in current {
        manifest += &format!("{name} = {{ version = '{version}', default-features = false }}\n");
    }
    let folder = recreate_folder("updates")?;
    fs::write(folder.join("Cargo.toml"), manifest)?;

    let mut resolve = cargo(&["generate-lockfile", "--ignore-rust-version"]);
    // Offline, cargo would see only the versions that it has downloaded.
    check(resolve.current_dir(&folder).env("CARGO_NET_OFFLINE", "false"))?;
    read_versions(&folder.join("Cargo.lock"))
}

fn read_versions(lock_file: &Path) -> Result<Versions> {
    let text = fs::read_to_string(lock_file)?;
    let mut versions = Versions::new();
    for name in LIBRARIES {
        let start = format!("name = \"{name}\"\nversion = \"");
        let found =
            Vec::from_iter(text.split(&start).skip(1).filter_map(|it| it.split('"').next()));
        ensure!(
            found.len() == 1,
            "{} must have one {name}, but has {found:?}",
            lock_file.display()
        );
        versions.insert(name, found.concat());
    }
    Ok(versions)
}

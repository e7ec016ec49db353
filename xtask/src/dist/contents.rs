//! The files and texts that all packages share.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::platform::Platform;
use crate::run::{output, root};

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");
pub(super) const LICENSE: &str = env!("CARGO_PKG_LICENSE");
pub(super) const SUMMARY: &str = "Runs message handlers as sandboxed WebAssembly components";
/// The packages have a separate README, because the links in the repository's wouldn't work there.
pub(super) const README: &str = include_str!("../../dist/README.md.in");
/// The Cargo features that the released program has in addition to its default ones.
pub(super) const FEATURES: &str = "vendored-openssl";

pub(super) struct Contents {
    pub(super) program: PathBuf,
    pub(super) platform: Platform,
    pub(super) notices: String,
}

impl Contents {
    pub(super) fn add_program(&self, folder: &Path) -> Result<()> {
        let path = folder.join("pumphouse");
        copy(&self.program, &path)?;
        Ok(fs::set_permissions(path, Permissions::from_mode(0o755))?)
    }

    pub(super) fn add_licenses(&self, folder: &Path) -> Result<()> {
        copy_tracked("", &["LICENSE-*"], folder)?;
        write(&folder.join("THIRD-PARTY-NOTICES"), &self.notices)
    }
}

/// Copies `paths` from the repository's folder `base`. It takes only the files that Git tracks,
/// because a clone may have caches and secrets next to them.
pub(super) fn copy_tracked(base: &str, paths: &[&str], folder: &Path) -> Result<()> {
    let base = root().join(base);
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--error-unmatch"]).args(paths).current_dir(&base);
    for file in output(&mut git)?.split_terminator('\0') {
        copy(&base.join(file), &folder.join(file))?;
    }
    Ok(())
}

pub(super) fn copy(from: &Path, to: &Path) -> Result<()> {
    create_parent(to)?;
    fs::copy(from, to).with_context(|| format!("can't copy {}", from.display()))?;
    Ok(())
}

pub(super) fn write(path: &Path, text: &str) -> Result<()> {
    create_parent(path)?;
    fs::write(path, text).with_context(|| format!("can't write {}", path.display()))
}

fn create_parent(path: &Path) -> Result<()> {
    let folder = path.parent().unwrap_or(path);
    fs::create_dir_all(folder).with_context(|| format!("can't create {}", folder.display()))
}

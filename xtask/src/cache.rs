//! The folder of downloaded tools, and the search path that finds them.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{env, fs, iter};

use anyhow::{Context, Result};

use crate::run::{root, target};

/// The environment variable for the folder of downloads, which several clones can share.
const CACHE: &str = "PUMPHOUSE_TEST_CACHE";

/// The folder of downloads.
pub(crate) fn cache() -> PathBuf {
    root().join(env::var_os(CACHE).map_or_else(|| target().join("test-servers"), PathBuf::from))
}

/// The search path for tests. It starts with the installed tools.
pub(crate) fn search_path() -> Result<OsString> {
    let path = env::var_os("PATH").unwrap_or_default();
    Ok(env::join_paths(iter::once(cache().join("bin")).chain(env::split_paths(&path)))?)
}

/// Puts a program on the tests' search path, by a link with this name. It doesn't add the program's
/// whole folder, because other programs there, such as `python3`, would hide the system's.
pub(crate) fn add_to_search_path(program: &Path, name: &str) -> Result<()> {
    let links = cache().join("bin");
    fs::create_dir_all(&links)?;

    let link = links.join(name);
    // The link may not exist yet.
    let _ = fs::remove_file(&link);
    std::os::unix::fs::symlink(program, &link)
        .with_context(|| format!("can't create {}", link.display()))
}

//! Chooses the folders in which test servers are installed, and in which running ones keep their
//! data.

use std::env;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use crate::Error;

/// The environment variable for the folder of installed servers. A relative path starts at the
/// workspace.
const CACHE_VARIABLE: &str = "PUMPHOUSE_TEST_CACHE";

/// The age at which a run's folder is removed, if its test process didn't clean up.
const STALE_AFTER: Duration = Duration::from_secs(24 * 60 * 60);

/// A file system in memory. Doesn't exist on every system.
const SHARED_MEMORY: &str = "/dev/shm";
/// How full a disk may be, in percent. This leaves a margin, because RocketMQ checks the disk every
/// ten seconds and rejects messages at 90 %.
const MAX_DISK_USE: u64 = 80;
/// Enough for what the servers of a few tests write, in bytes.
const MIN_FREE_BYTES: u64 = 2 << 30;

/// The folder for everything that is downloaded.
pub(crate) fn root() -> PathBuf {
    if let Some(configured) = env::var_os(CACHE_VARIABLE) {
        return workspace().join(configured);
    }
    let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    workspace().join(target).join("test-servers")
}

pub(crate) fn workspace() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().nth(2).unwrap_or(package).to_path_buf()
}

/// Creates a folder for one running server. The folder is removed when the result is dropped.
pub(crate) fn run_directory(server: &'static str) -> Result<tempfile::TempDir, Error> {
    directory_in(&root().join("run"), server)
}

/// Like `run_directory`, for a server that rejects messages if the disk is nearly full. Uses a file
/// system in memory if the disk has little space.
///
/// # Errors
/// Both the disk and the memory have too little space.
pub(crate) fn run_directory_with_space(server: &'static str) -> Result<tempfile::TempDir, Error> {
    let disk = root().join("run");
    let memory = Path::new(SHARED_MEMORY).join("pumphouse-test-servers");
    if let Some(runs) = [&disk, &memory].into_iter().find(|runs| has_space(runs)) {
        return directory_in(runs, server);
    }
    let detail = format!(
        "it needs disk space, but {} and {} have less than \
         {MIN_FREE_BYTES} bytes free or are more than {MAX_DISK_USE} % full; free some space, or name another folder \
         in {CACHE_VARIABLE}",
        disk.display(),
        memory.display()
    );
    Err(Error::Start { server, detail })
}

/// Whether the folder's file system has enough free space. False if the folder can't be created or
/// checked.
fn has_space(folder: &Path) -> bool {
    let disk = std::fs::create_dir_all(folder).and_then(|()| Ok(rustix::fs::statvfs(folder)?));
    let Ok(disk) = disk else { return false };
    let (used, free) = (disk.f_blocks.saturating_sub(disk.f_bfree), disk.f_bavail);
    let is_full = used.saturating_mul(100) > MAX_DISK_USE.saturating_mul(used.saturating_add(free));
    !is_full && free.saturating_mul(disk.f_frsize) >= MIN_FREE_BYTES
}

fn directory_in(runs: &Path, server: &'static str) -> Result<tempfile::TempDir, Error> {
    std::fs::create_dir_all(runs).map_err(Error::path("creating", runs))?;
    remove_stale(runs);
    tempfile::Builder::new()
        .prefix(&format!("{server}-"))
        .tempdir_in(runs)
        .map_err(Error::path("creating a folder in", runs))
}

/// Removes old folders that earlier runs left behind. Ignores errors, because the next start tries
/// again.
fn remove_stale(runs: &Path) {
    let Ok(entries) = std::fs::read_dir(runs) else { return };
    for entry in entries.flatten().filter(|entry| is_stale(&entry.path())) {
        let _ = std::fs::remove_dir_all(entry.path());
    }
}

fn is_stale(path: &Path) -> bool {
    let modified = std::fs::metadata(path).and_then(|metadata| metadata.modified());
    let age = modified.ok().and_then(|then| SystemTime::now().duration_since(then).ok());
    age.is_some_and(|age| age > STALE_AFTER)
}

//! Keeps other users out of the files in the state directory.

use std::fs::{self, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustix::fs::Mode;

use super::last_known::LAST_KNOWN_FILE;
use super::token::{ADDRESS_FILE, TOKEN_FILE};

/// All permissions of the group and of other users.
const OTHERS: u32 = 0o077;
/// Only the permissions of the group and of other users to read and to search.
const OTHERS_READ: u32 = 0o055;

/// The entries of the state directory that may have private data, except the cache.
const ENTRIES: [&str; 22] = [
    TOKEN_FILE,
    ADDRESS_FILE,
    "broker",
    "components",
    "dead-letters.db",
    "dead-letters.db-shm",
    "dead-letters.db-wal",
    "dead-letters.reserve",
    "host.lock",
    LAST_KNOWN_FILE,
    "moved-to-store",
    "paused",
    "queues.db",
    "queues.db-shm",
    "queues.db-wal",
    "state.db",
    "state.db-shm",
    "state.db-wal",
    "state.opening",
    "tenants.db",
    "tenants.db-shm",
    "tenants.db-wal",
];

/// Makes the host's existing files private, and all files that this process creates from now on.
///
/// The state directory itself keeps its mode, because it may belong to another user or hold other
/// files.
pub fn make_private(state: &Path) {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);

    // Don't remove the write permissions of the cache. If other users have been able to write to
    // it, its compiled code can't be trusted. The sandbox detects that from those permissions, so
    // removing them would hide the problem.
    let entries = ENTRIES.map(|name| (name, OTHERS)).into_iter().chain([("cache", OTHERS_READ)]);
    for (name, permissions) in entries {
        let path = state.join(name);
        match remove_permissions(&path, permissions) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                tracing::warn!(path = %path.display(), %error, "file not made private");
            }
            Ok(()) | Err(_) => {}
        }
    }
}

fn remove_permissions(path: &Path, permissions: u32) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & permissions == 0 {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !permissions))
}

//! Looks at the store's files without SQLite.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::reserve::SpaceReserve;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FileId {
    device: u64,
    inode: u64,
}

pub(super) fn read_file_id(path: &Path) -> Option<FileId> {
    fs::metadata(path).ok().map(|file| FileId { device: file.dev(), inode: file.ino() })
}

/// 0 if the file is missing.
pub(super) fn file_size(path: &Path) -> usize {
    fs::metadata(path).map_or(0, |file| usize::try_from(file.len()).unwrap_or(usize::MAX))
}

/// Whether the file is missing or empty.
pub(super) fn is_empty(path: &Path) -> bool {
    file_size(path) == 0
}

/// The free space of the disk with this file. Unlimited if the file system doesn't report it.
pub(super) fn available_bytes(path: &Path) -> usize {
    match rustix::fs::statvfs(path) {
        Ok(disk) if disk.f_blocks > 0 => {
            usize::try_from(disk.f_bavail.saturating_mul(disk.f_frsize)).unwrap_or(usize::MAX)
        }
        _ => usize::MAX,
    }
}

pub(super) fn wal_path(path: &Path) -> PathBuf {
    path.with_extension("sqlite-wal")
}

/// Whether there was a database that is missing or empty now. After the first start, the log or the
/// reserve file always exists: closing the database keeps the log, and only a full disk removes the
/// reserve.
pub(super) fn is_lost(path: &Path) -> bool {
    let was_used = wal_path(path).exists()
        || path.parent().is_some_and(|directory| SpaceReserve::new(directory).exists());
    was_used && is_empty(path)
}

//! The free space of a disk, and a reserve for when it is full.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate, statvfs};
use rustix::io::Errno;

use crate::files::file_size;

/// A reserve grows in steps of this size. A single large allocation would get nothing if the disk
/// had room for only a part of it.
const STEP_BYTES: usize = 256 << 10;

/// A file that only occupies space.
///
/// Deleting a row also writes to the disk, so a database on a full disk could never make room. When
/// the disk is full, the database's owner releases this reserve, and occupies the space again
/// later.
#[derive(Debug, Clone)]
pub struct Reserve(PathBuf);

impl Reserve {
    /// Doesn't create the file yet.
    pub fn new(path: PathBuf) -> Self {
        Self(path)
    }

    /// The bytes that it occupies.
    pub fn size(&self) -> usize {
        file_size(&self.0)
    }

    /// Occupies all of `bytes` or nothing. Returns false if there isn't enough space.
    pub fn occupy(&self, bytes: usize) -> bool {
        if self.size() == bytes {
            return true;
        }

        self.occupy_up_to(bytes);
        // Some file systems report a lack of space only at a sync.
        let is_complete =
            self.size() == bytes && File::open(&self.0).and_then(|file| file.sync_all()).is_ok();
        if !is_complete {
            self.release();
        }
        is_complete
    }

    /// Occupies as much of `bytes` as it can get. A step may fail because other programs write to
    /// the disk at the same time. So the loop allows twice as many attempts as there are steps.
    pub fn occupy_up_to(&self, bytes: usize) {
        let Ok(file) = File::create(&self.0) else { return };

        let mut size = 0;
        for _ in 0..2 * bytes.div_ceil(STEP_BYTES) {
            let step = STEP_BYTES.min(bytes - size).min(free_bytes(&self.0));
            if step == 0 {
                return;
            }
            if allocate(&file, size, step).is_ok() {
                size += step;
            }
        }
    }

    /// Deletes the file to free its space.
    pub fn release(&self) {
        if let Err(error) = fs::remove_file(&self.0)
            && error.kind() != ErrorKind::NotFound
        {
            tracing::warn!(file = %self.0.display(), %error, "reserved disk space not released");
        }
    }
}

/// Allocates a part of the file. Writes zeros if the file system doesn't support `fallocate`.
fn allocate(file: &File, offset: usize, bytes: usize) -> io::Result<()> {
    match fallocate(file, FallocateFlags::empty(), offset as u64, bytes as u64) {
        Ok(()) => Ok(()),
        Err(Errno::NOSPC) => Err(ErrorKind::StorageFull.into()),
        Err(_) => file.write_all_at(&vec![0; bytes], offset as u64),
    }
}

/// The free space of the disk with this file. Unlimited if the file system doesn't report it.
pub fn free_bytes(path: &Path) -> usize {
    match statvfs(path) {
        Ok(disk) if disk.f_blocks > 0 => {
            usize::try_from(disk.f_bavail.saturating_mul(disk.f_frsize)).unwrap_or(usize::MAX)
        }
        _ => usize::MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: usize = 3 * STEP_BYTES + 1;

    #[test]
    fn the_file_is_allocated_released_and_repaired() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("reserve");
        let reserve = Reserve::new(file.clone());
        assert!(reserve.occupy(BYTES) && reserve.occupy(BYTES));
        assert_eq!(fs::metadata(&file).unwrap().len(), BYTES as u64);
        reserve.release();
        assert!(!file.exists());
        reserve.release();
        fs::write(&file, "truncated").unwrap();
        assert!(reserve.occupy(BYTES));
        assert_eq!(fs::metadata(&file).unwrap().len(), BYTES as u64);
    }
}

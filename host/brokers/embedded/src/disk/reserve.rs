//! Keeps some disk space in reserve for when the disk is full.
//!
//! Receiving and settling also write to the disk. Without any space, no message could be handled,
//! and so none could be removed to free space. A file therefore occupies some space, and is deleted
//! when the disk is full. The queues then deliver and reject their messages, but accept no new ones
//! until the file can be created again.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const FILE: &str = "broker.reserve";

/// Twice the size that the write-ahead log reaches before a checkpoint.
pub(super) const BYTES: usize = 8 << 20;

/// The file that occupies the space.
#[derive(Debug)]
pub(super) struct SpaceReserve(PathBuf);

impl SpaceReserve {
    pub(super) fn new(directory: &Path) -> Self {
        Self(directory.join(FILE))
    }

    /// Whether the file exists, at any size.
    pub(super) fn exists(&self) -> bool {
        self.0.exists()
    }

    /// Creates the file if necessary. Returns false if there isn't enough space.
    pub(super) fn allocate(&self) -> bool {
        if fs::metadata(&self.0).is_ok_and(|file| file.len() == BYTES as u64) {
            return true;
        }
        self.write().inspect_err(|_| self.release()).is_ok()
    }

    fn write(&self) -> io::Result<()> {
        let mut file = File::create(&self.0)?;
        let block = vec![0; 1 << 16];
        for _ in 0..BYTES / block.len() {
            file.write_all(&block)?;
        }
        file.sync_all()
    }

    /// Deletes the file to free its space.
    pub(super) fn release(&self) {
        if let Err(error) = fs::remove_file(&self.0)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(file = %self.0.display(), %error, "reserved disk space not released");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_allocated_released_and_repaired() {
        let directory = tempfile::tempdir().unwrap();
        let reserve = SpaceReserve::new(directory.path());
        let file = directory.path().join(FILE);
        assert!(reserve.allocate() && reserve.allocate());
        assert_eq!(fs::metadata(&file).unwrap().len(), BYTES as u64);
        reserve.release();
        assert!(!file.exists());
        reserve.release();
        fs::write(&file, "truncated").unwrap();
        assert!(reserve.allocate());
        assert_eq!(fs::metadata(&file).unwrap().len(), BYTES as u64);
    }
}

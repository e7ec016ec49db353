//! Keeps some disk space in reserve for when the disk is full.
//!
//! Receiving and settling also write to the disk. Without any space, no message could be handled, and so none could
//! be removed to free space. A file therefore occupies some space, and is deleted when the disk is full. The queues
//! then deliver their messages, but accept no new ones until the file can be created again.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const FILE: &str = "broker.reserve";

/// Twice the size that the write-ahead log reaches before a checkpoint.
const BYTES: usize = 8 << 20;

/// The file that occupies the space.
#[derive(Debug)]
pub(crate) struct Reserve(PathBuf);

impl Reserve {
    pub(crate) fn of(directory: &Path) -> Self {
        Self(directory.join(FILE))
    }

    /// Whether the file exists, at any size.
    pub(crate) fn exists(&self) -> bool {
        self.0.exists()
    }

    /// Creates the file if necessary. Returns false if there isn't enough space.
    pub(crate) fn hold(&self) -> bool {
        if fs::metadata(&self.0).is_ok_and(|file| file.len() == BYTES as u64) {
            return true;
        }
        let held = self.write();
        if held.is_err() {
            self.give_up();
        }
        held.is_ok()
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
    pub(crate) fn give_up(&self) {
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
    fn the_room_is_held_and_given_up() {
        let directory = tempfile::tempdir().expect("a directory");
        let reserve = Reserve::of(directory.path());
        let file = directory.path().join(FILE);
        assert!(reserve.hold() && reserve.hold());
        assert_eq!(fs::metadata(&file).expect("a file").len(), BYTES as u64);
        reserve.give_up();
        assert!(!file.exists());
        reserve.give_up();
        fs::write(&file, "cut short").expect("written");
        assert!(reserve.hold());
        assert_eq!(fs::metadata(&file).expect("a file").len(), BYTES as u64);
    }
}

//! Ensures that only one host uses a state directory.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::path::Path;

use crate::error::BrokerError;

const FILE: &str = "broker.lock";

/// A lock on the directory. The system releases it when the process ends, even after a crash.
#[derive(Debug)]
pub(crate) struct DirectoryLock {
    _file: File,
}

impl DirectoryLock {
    /// Locks the directory, which must exist.
    pub(crate) fn take(directory: &Path) -> Result<Self, BrokerError> {
        let unusable = |source| BrokerError::Directory { directory: directory.to_owned(), source };
        let mut file = open(&directory.join(FILE)).map_err(unusable)?;
        match file.try_lock() {
            Ok(()) => {
                // The process id is only for the error message. It can be missing if the disk is full.
                let _ = write_pid(&mut file);
                Ok(Self { _file: file })
            }
            Err(TryLockError::WouldBlock) => Err(BrokerError::InUse {
                directory: directory.to_owned(),
                pid: read_pid(&mut file),
            }),
            Err(TryLockError::Error(source)) => Err(unusable(source)),
        }
    }
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)
}

fn write_pid(file: &mut File) -> io::Result<()> {
    file.set_len(0)?;
    file.rewind()?;
    writeln!(file, "{}", std::process::id())
}

fn read_pid(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.take(16).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

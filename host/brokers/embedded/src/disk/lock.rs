//! Ensures that only one process uses the broker's directory.

use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::path::Path;

use crate::error::BrokerError;

/// Locks an existing directory until the returned file is closed, or the process ends.
pub(super) fn lock_directory(directory: &Path) -> Result<File, BrokerError> {
    let unusable = |source| BrokerError::Directory { directory: directory.to_owned(), source };
    let path = directory.join("broker.lock");
    let mut file = File::options().append(true).create(true).open(&path).map_err(unusable)?;

    match file.try_lock() {
        Ok(()) => {
            // The process id is only for the error message. It can be missing if the disk is full.
            let _ = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
            Ok(file)
        }
        Err(TryLockError::WouldBlock) => {
            let pid = fs::read_to_string(path).ok().and_then(|text| text.trim().parse().ok());
            Err(BrokerError::InUse { directory: directory.to_owned(), pid })
        }
        Err(TryLockError::Error(source)) => Err(unusable(source)),
    }
}

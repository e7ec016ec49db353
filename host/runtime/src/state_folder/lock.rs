//! Ensures that only one host uses a state directory.

use std::fs::{DirBuilder, File, OpenOptions, TryLockError};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::{Error, Result};

const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Together the attempts take a minute. That is twice the default shutdown timeout, so a host that
/// is stopping has time to release the lock.
const MAX_ATTEMPTS: u32 = 240;

/// A lock on the directory. The system releases it when the process ends, even after a crash.
pub(crate) struct StateLock {
    file: File,
    path: PathBuf,
}

impl StateLock {
    /// Locks the directory, and creates it if it doesn't exist. Waits for a host that is still
    /// shutting down.
    pub(crate) async fn acquire(state: &Path) -> Result<Self> {
        create_folder(state).map_err(|error| Error::file("create host.state", state, error))?;

        let path = state.join("host.lock");
        let file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)
            .map_err(|error| Error::file("open", &path, error))?;

        for attempt in 0..MAX_ATTEMPTS {
            match file.try_lock() {
                Ok(()) => return Ok(Self { file, path }),
                Err(TryLockError::WouldBlock) if attempt == 0 => {
                    tracing::warn!(folder = %state.display(), "another host is using host.state; waiting up to a minute");
                }
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => {
                    return Err(Error::file("lock", &path, error));
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        Err(Error::StateInUse(state.to_owned()))
    }

    /// Whether the locked directory is still in place. If it was removed or replaced, everything
    /// the host stores is lost, and another host may have locked the new directory.
    pub(crate) fn is_held(&self) -> bool {
        let identity = |data: std::fs::Metadata| (data.dev(), data.ino());
        let held = self.file.metadata().map(identity);
        matches!((held, std::fs::metadata(&self.path).map(identity)), (Ok(held), Ok(current)) if held == current)
    }
}

/// A new folder tells Git to ignore it, because it is often inside a project, and will have the admin
/// token. An existing folder stays as it is, because it may also have the user's files.
fn create_folder(state: &Path) -> std::io::Result<()> {
    if state.is_dir() {
        return Ok(());
    }
    DirBuilder::new().recursive(true).mode(0o700).create(state)?;
    std::fs::write(state.join(".gitignore"), "*\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn git_ignores_only_a_folder_that_the_host_has_created() {
        let project = tempfile::tempdir().expect("a folder");
        for (state, is_ignored) in
            [(project.path().join("state"), true), (project.path().into(), false)]
        {
            let _lock = StateLock::acquire(&state).await.expect("taken");
            assert_eq!(state.join(".gitignore").exists(), is_ignored);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_directory_that_is_removed_or_replaced_is_no_longer_held() {
        let home = tempfile::tempdir().expect("a folder");
        let state = home.path().join("state");
        let lock = StateLock::acquire(&state).await.expect("taken");
        assert!(lock.is_held());
        let error = StateLock::acquire(&state).await.err().expect("only one host at a time");
        assert!(error.to_string().contains("strategy: Recreate"), "{error}");
        std::fs::remove_dir_all(&state).expect("removed");
        assert!(!lock.is_held());
        let _other = StateLock::acquire(&state).await.expect("taken again");
        assert!(!lock.is_held());
    }
}

//! The pauses of a single host. Each is an empty file, so it also applies while the database is
//! damaged.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::pauses::{PauseState, Pauses};

pub(crate) const DIRECTORY: &str = "paused";

pub(crate) struct PauseFiles {
    directory: PathBuf,
    /// Needn't outlast the process, because no other host compares it.
    revision: AtomicU64,
}

impl PauseFiles {
    pub(crate) fn new(state: &Path) -> Self {
        Self { directory: state.join(DIRECTORY), revision: AtomicU64::new(0) }
    }

    fn read(&self) -> io::Result<Vec<PauseState>> {
        let files = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            files => files?,
        };

        let to_pause = |file: fs::DirEntry| PauseState {
            subscription: file.file_name().to_string_lossy().into_owned(),
            is_paused: true,
            revision: self.revision.load(Ordering::Relaxed),
            held_for: Duration::ZERO,
        };
        files.map(|file| file.map(to_pause)).collect()
    }

    fn write(&self, subscription: &str, is_paused: bool) -> io::Result<u64> {
        let file = self.directory.join(subscription);
        if is_paused {
            fs::create_dir_all(&self.directory)?;
            fs::write(file, "")?;
        } else if file.try_exists()? {
            fs::remove_file(file)?;
        }
        Ok(self.revision.fetch_add(1, Ordering::Relaxed) + 1)
    }

    fn describe(&self, error: &io::Error) -> StoreError {
        StoreError { location: self.directory.display().to_string(), text: error.to_string() }
    }
}

impl Pauses for PauseFiles {
    fn list(&self) -> StoreResult<'_, Vec<PauseState>> {
        Box::pin(async { self.read().map_err(|error| self.describe(&error)) })
    }

    fn set<'a>(&'a self, subscription: &'a str, is_paused: bool) -> StoreResult<'a, u64> {
        Box::pin(async move {
            self.write(subscription, is_paused).map_err(|error| self.describe(&error))
        })
    }
}

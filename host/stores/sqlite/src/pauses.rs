//! The paused subscriptions of a single host. Each pause is a file with the subscription's name, so
//! pauses also work while the database is damaged. The file of an operator's pause is empty, so the
//! operator can pause even if the disk is full.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::{StoreError, StoreResult};
use pumphouse_store::pauses::{PauseState, Pauses};

pub(crate) const DIRECTORY: &str = "paused";
/// The content of the file if a tenant has paused the subscription.
const BY_TENANT: &str = "tenant";

pub(crate) struct PauseFiles {
    directory: PathBuf,
    /// Counts the pauses and resumes. It needn't survive a restart, because no other host compares
    /// it. Locked during a change.
    revision: Mutex<u64>,
}

impl PauseFiles {
    pub(crate) fn new(state: &Path) -> Self {
        Self { directory: state.join(DIRECTORY), revision: Mutex::new(0) }
    }

    fn read(&self) -> io::Result<Vec<PauseState>> {
        let files = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            files => files?,
        };

        let to_pause = |file: fs::DirEntry| PauseState {
            subscription: file.file_name().to_string_lossy().into_owned(),
            is_paused: true,
            by: owner_of(&file.path()),
            revision: *self.revision.lock(),
            held_for: Duration::ZERO,
        };
        files.map(|file| file.map(to_pause)).collect()
    }

    fn write(&self, subscription: &str, is_paused: bool, by: Actor) -> io::Result<Option<u64>> {
        let (file, mut revision) = (self.directory.join(subscription), self.revision.lock());
        let was_paused = file.try_exists()?;
        if was_paused && by == Actor::Tenant && owner_of(&file) == Actor::Operator {
            return Ok(None);
        }

        if is_paused {
            fs::create_dir_all(&self.directory)?;
            fs::write(file, if by == Actor::Tenant { BY_TENANT } else { "" })?;
        } else if was_paused {
            fs::remove_file(file)?;
        }
        *revision += 1;
        Ok(Some(*revision))
    }

    fn describe(&self, error: &io::Error) -> StoreError {
        StoreError { location: self.directory.display().to_string(), text: error.to_string() }
    }
}

/// Who has paused the subscription. A file that can't be read counts as the operator's, so that no
/// tenant can remove it.
fn owner_of(file: &Path) -> Actor {
    let is_by_tenant = fs::read_to_string(file).is_ok_and(|text| text == BY_TENANT);
    if is_by_tenant { Actor::Tenant } else { Actor::Operator }
}

impl Pauses for PauseFiles {
    fn list(&self) -> StoreResult<'_, Vec<PauseState>> {
        Box::pin(async { self.read().map_err(|error| self.describe(&error)) })
    }

    fn set<'a>(
        &'a self,
        subscription: &'a str,
        is_paused: bool,
        by: Actor,
    ) -> StoreResult<'a, Option<u64>> {
        Box::pin(async move {
            self.write(subscription, is_paused, by).map_err(|error| self.describe(&error))
        })
    }
}

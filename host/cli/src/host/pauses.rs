//! Remembers which subscriptions are paused. Each has an empty file in the state directory.

use std::collections::HashMap;
use std::fs;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};

pub(crate) struct Pauses {
    directory: PathBuf,
    /// `run --paused`. It isn't saved.
    starts_paused: bool,
    /// The changes since the start, by subscription.
    changes: HashMap<String, bool>,
}

impl Pauses {
    pub(crate) fn new(state: &Path, starts_paused: bool) -> Self {
        Self { directory: state.join("paused"), starts_paused, changes: HashMap::new() }
    }

    pub(crate) fn contains(&self, subscription: &str) -> bool {
        let at_start = || self.starts_paused || self.directory.join(subscription).exists();
        self.changes.get(subscription).copied().unwrap_or_else(at_start)
    }

    /// The name must come from the configuration, which allows only safe file names.
    pub(crate) fn set(&mut self, subscription: &str, is_paused: bool) -> Result<()> {
        self.changes.insert(subscription.to_owned(), is_paused);
        let file = self.directory.join(subscription);
        if is_paused {
            return fs::create_dir_all(&self.directory).and_then(|()| fs::write(file, ""));
        }
        match fs::remove_file(file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }
}

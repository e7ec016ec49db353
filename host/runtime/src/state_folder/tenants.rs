//! Remembers the tenants, to notice those that were removed while the host wasn't running.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The [`KnownTenants`], one on each line.
const CACHE_FILE: &str = "last-known-tenants";

/// The tenants that this host has run, also before a restart. A tenant stays until the host has
/// handled its removal.
pub(crate) struct KnownTenants {
    pub(crate) names: BTreeSet<String>,
    file: PathBuf,
}

impl KnownTenants {
    pub(crate) fn load(state: &Path) -> Self {
        let file = state.join(CACHE_FILE);
        let text = fs::read_to_string(&file).unwrap_or_default();
        Self { names: text.lines().map(str::to_owned).collect(), file }
    }

    pub(crate) fn set(&mut self, names: BTreeSet<String>) {
        if self.names != names {
            let text: String = names.iter().flat_map(|name| [name.as_str(), "\n"]).collect();
            // Without the file, a suspension waits for the operator.
            let _ = fs::write(&self.file, text);
            self.names = names;
        }
    }
}

//! What the host knew when it last ran. With it, a host can start while the store is unavailable,
//! and can tell a store that has lost data from a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use pumphouse_contract::ports::Actor;
use pumphouse_store::tenants::TenantRecord;
use serde::{Deserialize, Serialize};

pub(super) const LAST_KNOWN_FILE: &str = "last-known.json";

/// A field that is `None` is unknown. What depends on it then waits for the store.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LastKnown {
    /// The number of hosts that share the store, including this one. 0 if it is unknown.
    pub(crate) living_hosts: u32,
    /// The pauses in a shared store, by subscription.
    pub(crate) pauses: Option<BTreeMap<String, StoredPause>>,
    /// The tenants that this host has run. A tenant stays until the host has handled its removal.
    pub(crate) own_tenants: BTreeSet<String>,
    /// The suspensions and resets, by tenant.
    pub(crate) tenant_records: BTreeMap<String, TenantRecord>,
    /// These handlers must not run without their tenants' secrets. The values never reach this file.
    pub(crate) handlers_with_secrets: Option<BTreeSet<String>>,
    /// The same for settings.
    pub(crate) handlers_with_settings: Option<BTreeSet<String>>,
}

/// The latest pause or resume of a subscription in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredPause {
    pub(crate) is_paused: bool,
    pub(crate) by: Actor,
    pub(crate) revision: u64,
}

/// Keeps [`LastKnown`] on the disk.
pub(crate) struct LastKnownFile {
    path: PathBuf,
    content: Mutex<LastKnown>,
}

impl LastKnownFile {
    /// If the file is missing or damaged, nothing is known.
    pub(crate) fn load(state: &Path) -> Self {
        let path = state.join(LAST_KNOWN_FILE);
        let content = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        Self { path, content: Mutex::new(content.unwrap_or_default()) }
    }

    pub(crate) fn read<T>(&self, select: impl FnOnce(&LastKnown) -> T) -> T {
        select(&self.content.lock())
    }

    /// Writes the file if `change` changes anything.
    ///
    /// If that fails, it removes the old file. The next start then waits for the store, instead of
    /// missing a pause or a secret.
    pub(crate) fn update(&self, change: impl FnOnce(&mut LastKnown)) {
        let mut content = self.content.lock();
        let old = content.clone();
        change(&mut content);

        if *content != old && self.write(&content).is_err() {
            let _ = fs::remove_file(&self.path);
        }
    }

    fn write(&self, content: &LastKnown) -> io::Result<()> {
        let partial = self.path.with_extension("partial");
        fs::write(&partial, serde_json::to_vec(content)?)?;
        File::open(&partial)?.sync_all()?;
        fs::rename(&partial, &self.path)
    }
}

//! A file with what the host knew about the store when it last ran. With this file, a host can
//! start while the store is unavailable. The host can also notice if the store has lost data.
//! Without the file, an emptied store would look like a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use parking_lot::Mutex;
use pumphouse_contract::ports::Actor;
use pumphouse_store::tenants::TenantRecord;
use serde::{Deserialize, Serialize};

pub(super) const LAST_KNOWN_FILE: &str = "last-known.json";

/// The content of the file. A field that is `None` is unknown, so the subscriptions or handlers
/// that depend on the field wait until the store answers.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LastKnown {
    /// The number of hosts that share the store, including this one. 0 if it is unknown.
    pub(crate) living_hosts: u32,
    /// The pauses in a shared store, by subscription.
    pub(crate) pauses: Option<BTreeMap<String, StoredPause>>,
    /// The tenants that this host has run. A tenant that has left the configuration stays in this
    /// set until `tasks/removal.rs` has handled its removal.
    pub(crate) own_tenants: BTreeSet<String>,
    /// The suspensions and resets, by tenant.
    pub(crate) tenant_records: BTreeMap<String, TenantRecord>,
    /// The handlers whose tenants have set secrets. These handlers must not run until the store has
    /// delivered the secrets. This file has only the handlers' names, never the secrets.
    pub(crate) handlers_with_secrets: Option<BTreeSet<String>>,
    /// The handlers whose tenants have set settings. These handlers wait for the store too.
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
    /// If the write fails, removes the old file, because it is outdated. The next start then waits
    /// for the store, instead of missing a pause or a secret.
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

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
    /// The same for handlers, by their full names.
    pub(crate) own_handlers: BTreeSet<String>,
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
    /// `None` if the content is only in memory.
    path: Option<PathBuf>,
    content: Mutex<LastKnown>,
}

impl LastKnownFile {
    /// If the file is missing or damaged, nothing is known.
    pub(crate) fn load(state: &Path) -> Self {
        let path = state.join(LAST_KNOWN_FILE);
        let content = fs::read(&path).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let is_missing = content.is_none();
        let file = Self { path: Some(path), content: Mutex::new(content.unwrap_or_default()) };
        if is_missing {
            file.convert_separate_files(state);
        }
        file
    }

    /// For a tenant on a plan, which is loaded only while the store answers.
    pub(crate) fn in_memory(content: LastKnown) -> Self {
        Self { path: None, content: Mutex::new(content) }
    }

    /// Takes over the four files that a host with `tenants.db` 6 wrote instead of this one.
    fn convert_separate_files(&self, state: &Path) {
        let paths = ["hosts", "pauses", "tenants", "values"];
        let paths = paths.map(|name| state.join(format!("last-known-{name}")));
        let [hosts, pauses, tenants, values] =
            paths.each_ref().map(|it| fs::read_to_string(it).ok());
        let read_pause = |line: &str| {
            let mut words = line.splitn(3, ' ');
            let (revision, is_paused) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            Some((
                words.next()?.to_owned(),
                StoredPause { is_paused, by: Actor::Operator, revision },
            ))
        };
        // A name that ends with a slash stood for a suspension.
        let read_handlers = |text: String| {
            text.lines().filter(|it| !it.ends_with('/')).map(str::to_owned).collect()
        };

        self.update(|known| {
            known.living_hosts = hosts.and_then(|text| text.parse().ok()).unwrap_or(0);
            known.pauses = pauses.and_then(|text| text.lines().map(read_pause).collect());
            known.own_tenants = tenants.unwrap_or_default().lines().map(str::to_owned).collect();
            known.handlers_with_secrets = values.map(read_handlers);
        });
        if self.path.as_deref().is_some_and(Path::exists) {
            paths.iter().for_each(|path| drop(fs::remove_file(path)));
        }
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

        if let Some(path) = &self.path
            && *content != old
            && write(path, &content).is_err()
        {
            let _ = fs::remove_file(path);
        }
    }
}

fn write(path: &Path, content: &LastKnown) -> io::Result<()> {
    let partial = path.with_extension("partial");
    fs::write(&partial, serde_json::to_vec(content)?)?;
    File::open(&partial)?.sync_all()?;
    fs::rename(&partial, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_separate_files_of_an_older_release_are_converted_once() {
        let state = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("hosts", "3"),
            ("pauses", "17 true orders\n"),
            ("tenants", "acme\n"),
            ("values", "acme/orders\ngone/\n"),
        ] {
            fs::write(state.path().join(format!("last-known-{name}")), text).unwrap();
        }
        LastKnownFile::load(state.path());
        assert_eq!(fs::read_dir(state.path()).unwrap().count(), 1);

        let known = LastKnownFile::load(state.path()).read(LastKnown::clone);
        let pause = StoredPause { is_paused: true, by: Actor::Operator, revision: 17 };
        assert_eq!((known.living_hosts, known.pauses.unwrap()["orders"]), (3, pause));
        assert_eq!(Vec::from_iter(known.own_tenants), ["acme"]);
        assert_eq!(Vec::from_iter(known.handlers_with_secrets.unwrap()), ["acme/orders"]);
    }
}

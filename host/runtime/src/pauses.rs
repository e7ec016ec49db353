//! Which subscriptions are paused, as far as this host knows.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use pumphouse_contract::store::{PauseState, Store};

use crate::error::{Error, Result};

/// A copy of a shared store's pauses, for a start while the store is away. Each line has a
/// revision, `true` or `false`, and the name of a subscription.
const CACHE_FILE: &str = "last-known-pauses";

#[derive(Default)]
pub(crate) struct KnownPauses {
    /// The store's answer for each subscription. `None` until the first answer.
    stored: Option<BTreeMap<String, StoredPause>>,
    /// `None` unless the store is shared.
    cache: Option<PathBuf>,
    /// `run --paused`. It isn't saved.
    starts_paused: bool,
    /// The changes since the start, by subscription.
    changes: HashMap<String, bool>,
    /// The subscriptions that last started with `paused = true`.
    configured: HashSet<String>,
}

#[derive(Clone, Copy)]
struct StoredPause {
    is_paused: bool,
    revision: u64,
}

impl KnownPauses {
    /// Reads the pauses from the store. If a shared store fails, uses the last known ones.
    pub(crate) async fn load(store: &Store, state: &Path, starts_paused: bool) -> Result<Self> {
        let cache = store.cluster.is_some().then(|| state.join(CACHE_FILE));
        let mut pauses = Self { cache, starts_paused, ..Self::default() };

        match (store.pauses.list().await, &pauses.cache) {
            (Ok(stored), _) => {
                pauses.update(&stored);
                pauses.changes.clear();
            }
            (Err(_), Some(cache)) => pauses.stored = read_cache(cache),
            (Err(error), None) => return Err(Error::Pauses(error)),
        }
        Ok(pauses)
    }

    pub(crate) fn is_known(&self) -> bool {
        self.stored.is_some()
    }

    /// Whether a subscription starts paused. `is_configured` is its key `paused`. A `resume`
    /// overrides that key only if it came later.
    pub(crate) fn starts_paused(&mut self, subscription: &str, is_configured: bool) -> bool {
        if !is_configured {
            self.configured.remove(subscription);
        } else if self.configured.insert(subscription.to_owned()) {
            self.changes.retain(|name, is_paused| *is_paused || name != subscription);
        }

        let is_stored = self.stored_pause(subscription).is_some_and(|pause| pause.is_paused);
        let at_start = is_configured || self.starts_paused || is_stored;
        self.changes.get(subscription).copied().unwrap_or(at_start)
    }

    /// Records a pause or a resume on this host, before the store has it.
    pub(crate) fn set(&mut self, subscription: &str, is_paused: bool) {
        self.changes.insert(subscription.to_owned(), is_paused);
    }

    /// Records that the store has a change of this host. Returns whether the change must be applied
    /// again, because an older one from another host has arrived meanwhile.
    pub(crate) fn confirm(&mut self, subscription: &str, is_paused: bool, revision: u64) -> bool {
        if !self.is_newer(subscription, revision) {
            return false;
        }

        if let Some(stored) = &mut self.stored {
            stored.insert(subscription.to_owned(), StoredPause { is_paused, revision });
            self.write_cache();
        }
        self.changes.insert(subscription.to_owned(), is_paused) != Some(is_paused)
    }

    /// Takes over the store's answer. Returns the pauses and resumes that are new to this host.
    pub(crate) fn update<'a>(&mut self, answer: &'a [PauseState]) -> Vec<&'a PauseState> {
        let is_first = !self.is_known();
        let mut new: Vec<_> = answer
            .iter()
            .filter(|it| is_first || self.is_newer(&it.subscription, it.revision))
            .collect();
        if new.is_empty() && !is_first {
            return new;
        }

        let stored = self.stored.get_or_insert_default();
        for &PauseState { subscription, is_paused, revision, .. } in &new {
            let pause = StoredPause { is_paused: *is_paused, revision: *revision };
            stored.insert(subscription.clone(), pause);
        }
        self.write_cache();

        // The resumes in the first answer are old, so they don't override `paused = true`.
        new.retain(|pause| pause.is_paused || !is_first);
        new.iter().for_each(|pause| self.set(&pause.subscription, pause.is_paused));
        new
    }

    /// Whether this host knows of no later pause or resume.
    pub(crate) fn is_current(&self, pause: &PauseState) -> bool {
        self.revision(&pause.subscription) <= pause.revision
    }

    fn is_newer(&self, subscription: &str, revision: u64) -> bool {
        revision > self.revision(subscription)
    }

    fn revision(&self, subscription: &str) -> u64 {
        self.stored_pause(subscription).map_or(0, |pause| pause.revision)
    }

    fn stored_pause(&self, subscription: &str) -> Option<&StoredPause> {
        self.stored.as_ref()?.get(subscription)
    }

    fn write_cache(&self) {
        let (Some(cache), Some(stored)) = (&self.cache, &self.stored) else { return };
        let to_line = |(name, pause): (&String, &StoredPause)| {
            format!("{} {} {name}\n", pause.revision, pause.is_paused)
        };
        let text: String = stored.iter().map(to_line).collect();

        let partial = cache.with_extension("partial");
        let write = || {
            fs::write(&partial, text)?;
            fs::File::open(&partial)?.sync_all()?;
            fs::rename(&partial, cache)
        };
        if write().is_err() {
            // Without a copy, the next start waits for the store instead of missing a pause.
            let _ = fs::remove_file(cache);
        }
    }
}

fn read_cache(path: &Path) -> Option<BTreeMap<String, StoredPause>> {
    let read_line = |line: &str| {
        let mut words = line.splitn(3, ' ');
        let (revision, is_paused) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
        Some((words.next()?.to_owned(), StoredPause { is_paused, revision }))
    };
    fs::read_to_string(path).ok()?.lines().map(read_line).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn answer(is_paused: bool, revision: u64) -> [PauseState; 1] {
        [PauseState { subscription: "work".into(), is_paused, revision, held_for: Duration::ZERO }]
    }

    #[test]
    fn the_later_of_a_configured_pause_and_a_resume_applies() {
        let mut pauses = KnownPauses::default();
        pauses.set("work", false);
        assert!(pauses.starts_paused("work", true));
        assert!(!pauses.starts_paused("work", false));
        assert!(pauses.starts_paused("work", true));

        pauses.set("work", false);
        assert!(!pauses.starts_paused("work", true));
    }

    #[test]
    fn only_a_resume_since_the_start_overrides_a_configured_pause() {
        let mut pauses = KnownPauses::default();
        assert!(pauses.starts_paused("work", true));
        assert!(pauses.update(&answer(false, 5)).is_empty());
        assert!(pauses.starts_paused("work", true));

        assert_eq!(pauses.update(&answer(false, 6)).len(), 1);
        assert!(!pauses.starts_paused("work", true));
    }

    #[test]
    fn the_change_that_the_store_got_last_wins() {
        let mut pauses = KnownPauses::default();
        pauses.update(&[]);

        pauses.set("work", true);
        pauses.update(&answer(false, 1));
        assert!(pauses.confirm("work", true, 2));
        assert!(pauses.update(&answer(false, 1)).is_empty(), "an outdated answer");
        assert!(pauses.update(&answer(true, 2)).is_empty(), "its own change");

        pauses.set("work", true);
        pauses.update(&answer(false, 4));
        assert!(!pauses.confirm("work", true, 3));
        assert!(!pauses.starts_paused("work", false));
    }
}

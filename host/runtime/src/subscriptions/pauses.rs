//! Which subscriptions are paused, as far as this host knows.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use pumphouse_contract::names::split_tenant_subscription;
use pumphouse_contract::ports::Actor;
use pumphouse_store::Store;
use pumphouse_store::pauses::PauseState;

use crate::error::{Error, Result};
use crate::state_folder::last_known::{LastKnownFile, StoredPause};

/// A subscription is paused if the store, its configuration or `run --paused` says so. A pause from
/// the configuration or the flag counts as the operator's, so a tenant can't end it. Such a pause
/// applies until the operator's next `pause` or `resume` command for the subscription, which
/// replaces it.
#[derive(Default)]
pub(crate) struct KnownPauses {
    /// The pauses in the store's last answer. `None` if the store has never answered, and the host
    /// has no copy from its last run.
    stored: Option<BTreeMap<String, StoredPause>>,
    has_store_answered: bool,
    /// `None` unless the store is shared.
    last_known: Option<Arc<LastKnownFile>>,
    paused_by_flag: bool,
    /// The subscriptions that last started with `paused = true`.
    paused_in_config: HashSet<String>,
    /// The subscriptions that the operator has paused or resumed while this host runs.
    changed_by_operator: HashSet<String>,
    /// The pauses and resumes since this host started, which take precedence over `stored`. The
    /// value is who has paused the subscription, or `None` after a resume.
    overrides: HashMap<String, Option<Actor>>,
    own_writes: u64,
    /// The subscriptions that were paused on this host while the store failed.
    unsaved: HashMap<String, Actor>,
}

impl KnownPauses {
    /// Reads the pauses of a single host, or the last known ones of a shared store.
    pub(crate) async fn load(
        store: &Store,
        last_known: &Arc<LastKnownFile>,
        paused_by_flag: bool,
    ) -> Result<Self> {
        let mut pauses = Self { paused_by_flag, ..Self::default() };
        if store.cluster.is_some() {
            pauses.stored = last_known.read(|known| known.pauses.clone());
            pauses.last_known = Some(last_known.clone());
        } else {
            pauses.merge_from_store(&store.pauses.list().await.map_err(Error::Pauses)?);
        }
        Ok(pauses)
    }

    pub(crate) fn is_known(&self) -> bool {
        self.stored.is_some()
    }

    pub(crate) fn is_paused(&self, subscription: &str) -> bool {
        self.paused_by(subscription).is_some()
    }

    fn paused_by(&self, subscription: &str) -> Option<Actor> {
        // The pause of a shared subscription also applies to each tenant's part of it.
        if let Some((shared, _)) = split_tenant_subscription(subscription) {
            return self.paused_by(shared).or_else(|| *self.overrides.get(subscription)?);
        }

        let starts_paused = self.paused_by_flag || self.paused_in_config.contains(subscription);
        if starts_paused && !self.changed_by_operator.contains(subscription) {
            return Some(Actor::Operator);
        }

        let stored = self.stored.as_ref().and_then(|stored| stored.get(subscription));
        let stored = stored.filter(|pause| pause.is_paused).map(|pause| pause.by);
        self.overrides.get(subscription).copied().unwrap_or(stored)
    }

    /// Whether `by` may not pause or resume the subscription: a tenant can't change the operator's
    /// pause.
    pub(crate) fn forbids(&self, subscription: &str, by: Actor) -> bool {
        by == Actor::Tenant && self.paused_by(subscription) == Some(Actor::Operator)
    }

    /// Records the key `paused` of a subscription's configuration. If the key has just become true,
    /// it overrides an earlier resume.
    pub(crate) fn set_in_config(&mut self, subscription: &str, is_paused: bool) {
        if !is_paused {
            self.paused_in_config.remove(subscription);
        } else if self.paused_in_config.insert(subscription.to_owned()) {
            self.changed_by_operator.remove(subscription);
        }
    }

    /// Call this for a subscription that is new in the configuration. Erasing a tenant resumes its
    /// subscriptions, which must not override `paused` or `run --paused` for a later one with the
    /// same name.
    pub(crate) fn forget_earlier_commands(&mut self, subscription: &str) {
        self.changed_by_operator.remove(subscription);
    }

    /// Records a pause or a resume on this host, before the store has it.
    pub(crate) fn set_locally(&mut self, subscription: &str, is_paused: bool, by: Actor) {
        if by == Actor::Operator {
            self.changed_by_operator.insert(subscription.to_owned());
        }
        self.overrides.insert(subscription.to_owned(), is_paused.then_some(by));
    }

    /// Sets who has paused a subscription of a tenant on a plan, whose row has its pauses.
    pub(crate) fn set_of_plan_tenant(&mut self, subscription: &str, paused_by: Option<Actor>) {
        match paused_by {
            Some(by) => self.overrides.insert(subscription.to_owned(), Some(by)),
            None => self.overrides.remove(subscription),
        };
    }

    /// Records that the store has confirmed a pause or a resume that this host wrote.
    pub(crate) fn record_own_write(&mut self, subscription: &str, written: StoredPause) {
        self.own_writes += 1;
        self.unsaved.remove(subscription);
        self.set_locally(subscription, written.is_paused, written.by);
        if let Some(stored) = &mut self.stored {
            stored.insert(subscription.to_owned(), written);
            self.save();
        }
    }

    /// Records that the store didn't confirm a change. A pause is written again later. A resume
    /// isn't, because repeating it could undo a later pause. So an unconfirmed resume applies only
    /// until the store's next answer.
    pub(crate) fn record_failed_write(&mut self, subscription: &str, is_paused: bool, by: Actor) {
        if is_paused {
            self.unsaved.insert(subscription.to_owned(), by);
            return;
        }

        self.unsaved.remove(subscription);
        if let Some(pause) = self.stored.as_mut().and_then(|stored| stored.get_mut(subscription)) {
            pause.revision = 0; // so that the next answer counts as a change
        }
    }

    /// The pauses that the store still has to get.
    pub(crate) fn unsaved(&self) -> Vec<(String, Actor)> {
        self.unsaved.clone().into_iter().collect()
    }

    /// Forgets a tenant's pause that the store doesn't have yet, because the operator's pause has
    /// replaced it.
    pub(crate) fn forget_unsaved_of_tenant(&mut self, subscription: &str) {
        self.unsaved.retain(|name, by| name != subscription || *by == Actor::Operator);
    }

    /// How many pauses and resumes this host has written to the store. If this number changes while
    /// the store is read, the store's answer may be outdated.
    pub(crate) fn own_writes(&self) -> u64 {
        self.own_writes
    }

    /// Takes over the store's answer. Returns the subscriptions that were paused or resumed.
    pub(crate) fn merge_from_store<'a>(&mut self, answer: &'a [PauseState]) -> Vec<&'a str> {
        let is_first = !std::mem::replace(&mut self.has_store_answered, true);
        let mut changed = Vec::new();

        // Skip the rows of subscriptions that were never paused or resumed. Such a row has no
        // revision. It exists only to record a hold.
        for pause in answer.iter().filter(|pause| pause.is_paused || pause.revision > 0) {
            let PauseState { subscription, is_paused, by, revision, .. } = pause;
            let new = StoredPause { is_paused: *is_paused, by: *by, revision: *revision };
            if self.is_lost(subscription, Some(pause)) {
                continue;
            }

            let was_paused = self.is_paused(subscription);
            if self.stored.get_or_insert_default().insert(subscription.clone(), new) == Some(new) {
                continue;
            }

            // The store's first answer describes pauses and resumes from before this host started.
            // So it doesn't override `run --paused`, the configuration, or a command that this host
            // has got since.
            if !is_first {
                self.set_locally(subscription, *is_paused, *by);
                // A pause on this host that the store doesn't have yet still applies.
                if let Some(&by) = self.unsaved.get(subscription)
                    && !self.forbids(subscription, by)
                {
                    self.set_locally(subscription, true, by);
                }
            }
            if !is_first || was_paused != self.is_paused(subscription) {
                changed.push(subscription.as_str());
            }
        }

        if is_first || !changed.is_empty() {
            self.stored.get_or_insert_default();
            self.save();
        }
        changed
    }

    /// The pauses that the store has lost in a failover or a restore.
    pub(crate) fn lost(&self, answer: &[PauseState]) -> Vec<(String, StoredPause)> {
        let row = |name: &str| answer.iter().find(|pause| pause.subscription == name);
        let lost = self.stored.iter().flatten().filter(|(name, _)| self.is_lost(name, row(name)));
        lost.map(|(name, pause)| (name.clone(), *pause)).collect()
    }

    /// Whether this host knows a pause that is newer than the store's row.
    fn is_lost(&self, subscription: &str, row: Option<&PauseState>) -> bool {
        let known = self.stored.as_ref().and_then(|stored| stored.get(subscription));
        let stored_revision = row.map_or(0, |row| row.revision);
        known.is_some_and(|known| known.is_paused && known.revision > stored_revision)
    }

    fn save(&self) {
        if let Some(last_known) = &self.last_known {
            last_known.update(|known| known.pauses.clone_from(&self.stored));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use pumphouse_contract::ports::Actor::{Operator, Tenant};

    use super::*;

    fn answer(is_paused: bool, revision: u64) -> [PauseState; 1] {
        let (subscription, held_for) = ("work".into(), Duration::ZERO);
        [PauseState { subscription, is_paused, by: Operator, revision, held_for }]
    }

    fn stored(is_paused: bool, revision: u64) -> StoredPause {
        StoredPause { is_paused, by: Operator, revision }
    }

    #[test]
    fn a_tenant_cannot_lift_the_pause_of_one_host_through_another_host() {
        let mut pauses = KnownPauses { paused_by_flag: true, ..KnownPauses::default() };
        pauses.merge_from_store(&[]);
        for (is_paused, revision) in [(true, 1), (false, 2)] {
            pauses.merge_from_store(
                &answer(is_paused, revision).map(|it| PauseState { by: Tenant, ..it }),
            );
            assert!(pauses.is_paused("work") && pauses.forbids("work", Tenant));
        }
    }

    #[test]
    fn the_later_of_a_configured_pause_and_a_resume_applies() {
        let mut pauses = KnownPauses::default();
        pauses.set_locally("work", false, Operator);
        for is_paused in [true, false, true] {
            pauses.set_in_config("work", is_paused);
            assert_eq!(pauses.is_paused("work"), is_paused);
        }

        pauses.set_locally("work", false, Operator);
        pauses.set_in_config("work", true);
        assert!(!pauses.is_paused("work"));
    }

    #[test]
    fn only_a_resume_since_the_start_overrides_the_flag() {
        for paused_by_flag in [false, true] {
            let cached = [("work".to_owned(), stored(true, 4))];
            let stored = Some(cached.into());
            let mut pauses = KnownPauses { stored, paused_by_flag, ..KnownPauses::default() };

            assert_eq!(pauses.merge_from_store(&answer(false, 5)).is_empty(), paused_by_flag);
            assert_eq!(pauses.is_paused("work"), paused_by_flag);

            assert_eq!(pauses.merge_from_store(&answer(false, 6)), ["work"]);
            assert!(!pauses.is_paused("work"));
        }
    }

    #[test]
    fn after_a_failed_write_a_pause_stays_and_a_resume_does_not() {
        for is_paused in [true, false] {
            let mut pauses = KnownPauses::default();
            pauses.merge_from_store(&answer(true, 1));
            pauses.set_locally("work", is_paused, Operator);
            pauses.record_failed_write("work", is_paused, Operator);

            // After the failed pause, the store reports a resume: an earlier command that reached
            // it late. After the failed resume, the store still has the old pause.
            pauses.merge_from_store(&if is_paused { answer(false, 2) } else { answer(true, 1) });
            assert!(pauses.is_paused("work"));
            assert_eq!(pauses.unsaved().len(), usize::from(is_paused));
        }
    }

    #[test]
    fn a_pause_that_the_store_has_lost_still_applies() {
        for backup in [&[][..], &answer(false, 2)] {
            let mut pauses = KnownPauses::default();
            pauses.merge_from_store(&answer(true, 7));

            assert!(pauses.merge_from_store(backup).is_empty());
            assert!(pauses.is_paused("work"));
            assert_eq!(pauses.lost(backup), [("work".to_owned(), stored(true, 7))]);
            assert_eq!(pauses.lost(&answer(false, 8)), [], "a later resume");
        }
    }

    #[test]
    fn a_resume_that_the_store_has_lost_is_undone() {
        let mut pauses = KnownPauses::default();
        pauses.merge_from_store(&[]);
        pauses.record_own_write("work", stored(false, 7));
        assert!(pauses.merge_from_store(&answer(false, 7)).is_empty(), "its own change");

        assert_eq!(pauses.merge_from_store(&answer(true, 2)), ["work"]);
        assert!(pauses.is_paused("work"));
    }
}

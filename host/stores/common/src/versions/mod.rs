//! The code and the settings of handlers.
//!
//! Each handler has a [`History`]: its settings, and a numbered *entry* for each deployment and
//! rollback. The rules for changing a history are in [`History::apply`]. A store only keeps the
//! history, and replaces it with compare-and-set. If a handler runs a `component` file instead of
//! uploads, its history has only settings.

mod commit;
mod digest;
mod quota;
mod removal;
mod settings;
mod store;

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::Timestamp;
use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::store::StoreError;
use pumphouse_contract::text::shorten;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::commit::GitCommit;
pub use self::digest::{Digest, Hasher};
pub use self::quota::{ComponentSizes, Quota};
pub use self::removal::HandlerRemoval;
pub use self::settings::{LastRun, Permissions, Setting, SettingChange, Settings};
pub use self::store::{ChangeRequest, Snapshot, Versions};

/// A store keeps a component in chunks of this size, so that each request is short.
pub const CHUNK_BYTES: usize = 1 << 20;

/// The number of different components that a history keeps.
pub const MAX_COMPONENTS: usize = 10;
/// The maximum number of entries. `MAX_COMPONENTS` alone wouldn't limit a history that switches
/// between the same few components.
const MAX_ENTRIES: usize = 50;
/// The number of changes of settings that a history remembers.
const MAX_SETTING_CHANGES: usize = 50;
/// The maximum length of a canary's error. The handler chooses that text, so it needs a limit.
const MAX_ERROR_BYTES: usize = 4096;

/// The fewest digits of a digest that select a version. A shorter text is read only as the number
/// of an entry.
const MIN_PREFIX_LENGTH: usize = 6;

/// What the hosts must run for a handler.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DesiredState {
    /// The number of the history's latest entry. 0 before the first deployment.
    pub number: u64,
    /// Counts all changes, including those of settings.
    #[serde(rename = "change_count")]
    pub revision: u64,
    /// The version that handles the messages. Absent before the first deployment, and after a
    /// `removal`.
    pub active: Option<Digest>,
    /// A new version that gets a share of the messages.
    pub canary: Option<Canary>,
    /// The first line of the error, if the latest change has rolled a canary back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canary_error: Option<String>,
    /// Changes whenever the settings do. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings_digest: Option<Digest>,
    /// Set from the handler's removal from the configuration until its next deployment or rollback.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removal: Option<HandlerRemoval>,
}

impl DesiredState {
    /// Whether the handler had versions, which were erased with its tenant or deactivated by its
    /// removal. A history that the store has lost looks different: its `number` is 0.
    #[must_use]
    pub fn is_withdrawn(&self) -> bool {
        self.number > 0 && self.active.is_none()
    }

    /// Whether the handler has a version or a setting.
    #[must_use]
    pub fn has_data(&self) -> bool {
        self.active.is_some() || self.removal.is_some() || self.settings_digest.is_some()
    }

    /// Whether [`History::record_removal`] would change anything.
    #[must_use]
    pub fn needs_removal(&self, is_certain: bool) -> bool {
        self.active.is_some() || (is_certain && self.has_uncertain_removal())
    }

    /// Whether [`History::undo_uncertain_removal`] would change anything.
    #[must_use]
    pub fn has_uncertain_removal(&self) -> bool {
        self.removal.as_ref().is_some_and(|removal| !removal.is_certain)
    }
}

/// A new version that is on trial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Canary {
    /// The new version.
    pub digest: Digest,
    /// When the trial began, by the store's clock.
    pub started_at: Timestamp,
    /// Its share, and when it is promoted.
    pub plan: CanaryPlan,
}

/// One change in a history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryEntry {
    /// Counts the handler's changes, from 1.
    pub number: u64,
    /// What happened.
    pub kind: ChangeKind,
    /// The version that became active. For the kinds about a canary, the canary.
    pub digest: Digest,
    /// The Git commit that the version was built from, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<GitCommit>,
    /// When it happened, by the store's clock.
    pub at: Timestamp,
    /// The name of the token that asked for it.
    pub author: String,
    /// Why a canary was rolled back.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// Whether this change or a later one has rolled the version back.
    #[serde(default)]
    pub is_rolled_back: bool,
    /// The names of the settings that a rollback has set or unset.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restored_settings: Vec<String>,
}

/// What a [`HistoryEntry`] records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ChangeKind {
    /// A version became active, and nothing was rolled back.
    Deploy,
    /// An earlier version became active.
    Rollback,
    /// An uploaded version became the canary.
    CanaryStarted,
    /// The canary became active.
    CanaryPromoted,
    /// The canary failed, and the active version stayed.
    CanaryRolledBack,
}

impl ChangeKind {
    /// The name for people.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Deploy => "deploy",
            Self::Rollback => "rollback",
            Self::CanaryStarted => "canary started",
            Self::CanaryPromoted => "canary promoted",
            Self::CanaryRolledBack => "canary rolled back",
        }
    }

    fn is_rollback(self) -> bool {
        matches!(self, Self::Rollback | Self::CanaryRolledBack)
    }

    fn activates(self) -> bool {
        matches!(self, Self::Deploy | Self::Rollback | Self::CanaryPromoted)
    }
}

/// A request to change a handler's code or its settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HandlerChange {
    /// Activates a new version, and ends a canary.
    Deploy(Digest, Option<GitCommit>),
    /// Activates a version from the history with the settings that it last had, and ends a canary.
    /// The history records this as a deployment if that version was itself rolled back, or was
    /// never active.
    Rollback(Digest),
    /// Puts a new version on trial.
    StartCanary(Digest, Option<GitCommit>, CanaryPlan),
    /// Activates the canary.
    PromoteCanary,
    /// Ends the canary because of this error.
    RollBackCanary(String),
    /// Gives the setting with this name a value, or unsets it. A canary continues.
    Setting(String, Option<String>),
}

/// Why a history wasn't changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// Another change came first.
    #[error("another change of this handler finished first; check the history, and try again")]
    Conflict,
    /// No entry has this number or digest.
    #[error(
        "the history has no version {0:?}; it keeps at most the last {MAX_COMPONENTS} versions, which `pumphouse history` lists"
    )]
    UnknownVersion(String),
    /// Several digests begin with this text.
    #[error("several versions begin with {0:?}; give more digits")]
    AmbiguousVersion(String),
    /// A rollback has no version to return to.
    #[error("the handler has no earlier version to return to; see `pumphouse history`")]
    NoEarlierVersion,
    /// The latest change was already a rollback. Repeating the command would go back one more
    /// version, which may be an accident.
    #[error(
        "the latest change was already a rollback, and version {} is active; to go further back, use `pumphouse rollback NUMBER` with a number from `pumphouse history`",
        .0.short()
    )]
    AlreadyRolledBack(Digest),
    /// The version was rolled back, and may run again only with `--force`.
    #[error(
        "version {} was rolled back; see `pumphouse history`, and add --force to run it again",
        .0.short()
    )]
    RolledBackVersion(Digest),
    /// The upload is a new build of a Git commit that was rolled back, and also needs `--force`.
    #[error(
        "a version from Git commit {} was rolled back; see `pumphouse history`, and add --force to run it again",
        .0.short()
    )]
    RolledBackCommit(GitCommit),
    /// A canary needs a version to be compared with.
    #[error("the handler has no version yet, so the first one can't be a canary")]
    NoActiveVersion,
    /// A canary must differ from the active version.
    #[error("this version is already active, so it can't be a canary")]
    AlreadyActive,
    /// A handler has at most one canary.
    #[error("the handler already has a canary; wait for its result, or roll it back")]
    CanaryRunning,
    /// There is no canary to promote or roll back.
    #[error("the handler has no canary")]
    NoCanary,
    /// The versions that can't be removed would exceed the tenant's [`Quota`].
    #[error(
        "the tenant's versions would need {needed} bytes, limit {limit}; deploy a smaller component, or ask the operator to raise limits.storage"
    )]
    QuotaExceeded {
        /// The bytes of all the tenant's versions after the change.
        needed: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The store failed. The change may still have been made.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A handler's recent changes, and their result.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct History {
    /// What the hosts must run now.
    pub desired: DesiredState,
    /// Oldest first. The store has the component of each.
    pub entries: Vec<HistoryEntry>,
    /// The settings of the active version and the canary.
    #[schema(value_type = BTreeMap<String, Setting>)]
    pub settings: Settings,
    /// The recent changes of single settings, oldest first.
    pub setting_changes: Vec<SettingChange>,
    /// What each earlier version last had. The admin API leaves this out, because it has values
    /// that were unset.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(ignore, value_type = Object)]
    pub last_runs: BTreeMap<Digest, LastRun>,
}

impl History {
    /// A history that has only these settings. A host writes it if the store has lost the history.
    #[must_use]
    pub fn with_settings(settings: Settings) -> Self {
        let mut history = Self { settings, ..Self::default() };
        history.start_revision();
        history
    }

    /// Records a change, and forgets the oldest ones if there are too many. `permissions` are those
    /// that the handler has now.
    ///
    /// # Errors
    /// The change isn't possible in this state. The history is unchanged then.
    pub fn apply(
        &mut self,
        change: HandlerChange,
        permissions: &Permissions,
        author: &str,
        now: Timestamp,
    ) -> Result<(), ChangeError> {
        let restores_settings = matches!(change, HandlerChange::Rollback(_));
        let (mut canary, mut error) = (None, None);
        let (kind, digest, commit) = match change {
            HandlerChange::Deploy(digest, commit) => (ChangeKind::Deploy, digest, commit),
            HandlerChange::Rollback(digest) => {
                (self.kind_of_return_to(&digest), self.find(digest.as_str())?, None)
            }
            HandlerChange::StartCanary(digest, commit, plan) => {
                self.check_new_canary(&digest)?;
                canary = Some(Canary { digest: digest.clone(), started_at: now, plan });
                (ChangeKind::CanaryStarted, digest, commit)
            }
            HandlerChange::PromoteCanary => {
                (ChangeKind::CanaryPromoted, self.canary_digest()?, None)
            }
            HandlerChange::RollBackCanary(text) => {
                error = Some(shorten(&text, MAX_ERROR_BYTES));
                (ChangeKind::CanaryRolledBack, self.canary_digest()?, None)
            }
            HandlerChange::Setting(name, value) => {
                self.change_setting(name, value, author, now);
                return Ok(());
            }
        };
        // The same digest means the same component, so an earlier entry's commit still applies.
        let commit = commit.or_else(|| self.latest_entry(&digest)?.commit.clone());

        let rolled_back = match kind {
            ChangeKind::Rollback => self.versions_after(&digest),
            ChangeKind::CanaryRolledBack => vec![digest.clone()],
            _ => Vec::new(),
        };
        let mut restored_settings = Vec::new();
        if kind.activates()
            && let Some(last_run) = self.activate(&digest, permissions)
            && restores_settings
        {
            restored_settings = self.restore_settings(last_run.settings, permissions);
        }

        let number = self.desired.number + 1;
        self.desired.number = number;
        self.desired.canary = canary;
        self.desired.canary_error =
            error.as_deref().and_then(|it| it.lines().next()).map(str::to_owned);
        self.start_revision();

        let author = author.to_owned();
        self.entries.push(HistoryEntry {
            number,
            kind,
            digest,
            commit,
            at: now,
            author,
            error,
            is_rolled_back: false,
            restored_settings,
        });
        self.mark_as_rolled_back(&rolled_back);
        self.forget_old_entries();
        Ok(())
    }

    /// Makes a version the active one, and saves the replaced version's settings and permissions in
    /// `last_runs`. If the newly active version has run before, returns the settings and
    /// permissions that it had then.
    fn activate(&mut self, digest: &Digest, permissions: &Permissions) -> Option<LastRun> {
        let last_run = self.last_runs.remove(digest);
        let removed = self.desired.removal.take().map(|removal| removal.digest);
        if let Some(replaced) = self.desired.active.replace(digest.clone()).or(removed)
            && replaced != *digest
        {
            let (settings, permissions) = (self.settings.clone(), permissions.clone());
            self.last_runs.insert(replaced, LastRun { settings, permissions });
        }
        last_run
    }

    /// Replaces the settings with `earlier`, and returns the names whose values have changed. Skips
    /// a setting if a secret now has its name.
    fn restore_settings(&mut self, mut earlier: Settings, now: &Permissions) -> Vec<String> {
        earlier.retain(|name, _| !now.secrets.contains(name));
        let changed = settings::changed_names(&self.settings, &earlier);
        self.settings = earlier;
        changed
    }

    fn change_setting(&mut self, name: String, value: Option<String>, author: &str, at: Timestamp) {
        self.setting_changes.push(SettingChange {
            after_entry: self.desired.number,
            name: name.clone(),
            is_set: value.is_some(),
            at,
            author: author.to_owned(),
        });
        if self.setting_changes.len() > MAX_SETTING_CHANGES {
            self.setting_changes.remove(0);
        }

        if let Some(value) = value {
            let setting = Setting { value, updated_at: at, updated_by: author.to_owned() };
            self.settings.insert(name, setting);
        } else {
            self.settings.remove(&name);
        }
        self.start_revision();
    }

    /// Updates the revision and the digest of the settings. Call it after every change, because
    /// hosts poll only `desired`, and would otherwise miss the change.
    fn start_revision(&mut self) {
        let mut hasher = Hasher::default();
        for (name, Setting { value, .. }) in &self.settings {
            // Neither a name nor a value can contain a zero byte, so the separators are
            // unambiguous.
            hasher.update(format!("{name}\0{value}\0").as_bytes());
        }
        self.desired.settings_digest = (!self.settings.is_empty()).then(|| hasher.finish());
        self.desired.revision += 1;
    }

    /// Finds a version by the number of an entry, or by the first six or more digits of its digest.
    ///
    /// # Errors
    /// There is no such version, or several.
    pub fn find(&self, version: &str) -> Result<Digest, ChangeError> {
        if let Some(entry) = self.entries.iter().find(|it| version.parse() == Ok(it.number)) {
            return Ok(entry.digest.clone());
        }

        let is_prefix = version.len() >= MIN_PREFIX_LENGTH;
        let mut found = self.digests().into_iter().filter(|it| it.as_str().starts_with(version));
        match (found.next(), found.next()) {
            (Some(digest), None) if is_prefix => Ok(digest.clone()),
            (Some(_), Some(_)) if is_prefix => Err(ChangeError::AmbiguousVersion(version.into())),
            _ => Err(ChangeError::UnknownVersion(version.into())),
        }
    }

    /// The version that a rollback returns to by default: the last one that was active before and
    /// wasn't rolled back. While a canary runs, the result is the active version, so the rollback
    /// only ends the canary. After a removal, it is the version that the removal has deactivated.
    ///
    /// # Errors
    /// There is no such version, or the latest change was already a rollback.
    pub fn previous(&self) -> Result<Digest, ChangeError> {
        if let Some(removal) = &self.desired.removal {
            return Ok(removal.digest.clone());
        }
        let active = self.desired.active.clone().ok_or(ChangeError::NoEarlierVersion)?;
        if self.desired.canary.is_some() {
            return Ok(active);
        }
        if self.ends_with_rollback() {
            return Err(ChangeError::AlreadyRolledBack(active));
        }

        let entry = self.previous_activation().ok_or(ChangeError::NoEarlierVersion)?;
        Ok(entry.digest.clone())
    }

    /// Checks that a version may run without `--force`.
    ///
    /// # Errors
    /// It was rolled back the last time that it ran.
    pub fn check_not_rolled_back(&self, digest: &Digest) -> Result<(), ChangeError> {
        if self.latest_entry(digest).is_some_and(|entry| entry.is_rolled_back) {
            return Err(ChangeError::RolledBackVersion(digest.clone()));
        }
        Ok(())
    }

    /// Checks that a build of this Git commit may run without `--force`. Checking the digest isn't
    /// enough, because each build of a commit may have a different digest.
    ///
    /// # Errors
    /// A version from the commit was rolled back the last time that it ran. A build with
    /// uncommitted changes is always accepted.
    pub fn check_commit_not_rolled_back(&self, commit: &GitCommit) -> Result<(), ChangeError> {
        let latest = self.entries.iter().rfind(|entry| entry.commit.as_ref() == Some(commit));
        if !commit.is_dirty() && latest.is_some_and(|entry| entry.is_rolled_back) {
            return Err(ChangeError::RolledBackCommit(commit.clone()));
        }
        Ok(())
    }

    /// The components that the store must keep.
    #[must_use]
    pub fn digests(&self) -> BTreeSet<&Digest> {
        self.entries.iter().map(|entry| &entry.digest).collect()
    }

    /// The entry that made the active version active.
    #[must_use]
    pub fn last_activation(&self) -> Option<&HistoryEntry> {
        self.desired.active.as_ref().and(self.activations().next_back())
    }

    /// The latest entry about a version.
    #[must_use]
    pub fn latest_entry(&self, digest: &Digest) -> Option<&HistoryEntry> {
        self.entries.iter().rfind(|entry| entry.digest == *digest)
    }

    /// The latest entry that activated a version that isn't active now, and wasn't rolled back.
    fn previous_activation(&self) -> Option<&HistoryEntry> {
        let active = self.desired.active.as_ref()?;
        self.activations().rfind(|entry| entry.digest != *active && !entry.is_rolled_back)
    }

    fn activations(&self) -> impl DoubleEndedIterator<Item = &HistoryEntry> {
        self.entries.iter().filter(|entry| entry.kind.activates())
    }

    fn ends_with_rollback(&self) -> bool {
        self.entries.last().is_some_and(|entry| entry.kind.is_rollback())
    }

    /// Whether a return to the version `target` is recorded as a rollback or as a deployment.
    ///
    /// A rollback sets `is_rolled_back` on the versions that came after `target`, because they are
    /// taken to be bad. But `target` may itself have been rolled back, or have only been a canary.
    /// Giving such a version another try doesn't mean that the active version is bad. So that
    /// counts as a deployment, which a rollback can undo.
    fn kind_of_return_to(&self, target: &Digest) -> ChangeKind {
        let is_repeated =
            self.desired.active.as_ref() == Some(target) && self.desired.canary.is_none();
        let is_rollback = if is_repeated {
            // The target is already active. Repeating a rollback is still a rollback.
            self.ends_with_rollback()
        } else {
            self.activations().any(|entry| entry.digest == *target && !entry.is_rolled_back)
        };
        if is_rollback { ChangeKind::Rollback } else { ChangeKind::Deploy }
    }

    /// The versions that were activated after the last activation of `target`, and the canary.
    fn versions_after(&self, target: &Digest) -> Vec<Digest> {
        let later = self.activations().rev().take_while(|entry| entry.digest != *target);
        let mut versions: Vec<_> = later.map(|entry| entry.digest.clone()).collect();
        if let Some(canary) = &self.desired.canary
            && canary.digest != *target
        {
            versions.push(canary.digest.clone());
        }
        versions
    }

    fn mark_as_rolled_back(&mut self, versions: &[Digest]) {
        for entry in &mut self.entries {
            if versions.contains(&entry.digest) {
                entry.is_rolled_back = true;
            }
        }
    }

    fn canary_digest(&self) -> Result<Digest, ChangeError> {
        let canary = self.desired.canary.as_ref().ok_or(ChangeError::NoCanary)?;
        Ok(canary.digest.clone())
    }

    /// Checks that a version may become the canary.
    ///
    /// # Errors
    /// There is no other version to compare it with, or there already is a canary.
    pub fn check_new_canary(&self, digest: &Digest) -> Result<(), ChangeError> {
        match &self.desired.active {
            None => Err(ChangeError::NoActiveVersion),
            Some(active) if active == digest => Err(ChangeError::AlreadyActive),
            Some(_) if self.desired.canary.is_some() => Err(ChangeError::CanaryRunning),
            Some(_) => Ok(()),
        }
    }

    /// Forgets the oldest entries while the history exceeds its limits. Always keeps the active
    /// version and the one before it, however many canaries have failed since.
    fn forget_old_entries(&mut self) {
        let needed = [self.last_activation(), self.previous_activation()];
        let needed = needed.map(|entry| entry.map(|entry| entry.number));

        while self.entries.len() > MAX_ENTRIES || self.digests().len() > MAX_COMPONENTS {
            let is_optional = |entry: &HistoryEntry| !needed.contains(&Some(entry.number));
            let Some(oldest) = self.entries.iter().position(is_optional) else { return };
            self.forget_entry(oldest);
        }
    }

    fn forget_entry(&mut self, position: usize) {
        let forgotten = self.entries.remove(position).digest;
        if self.latest_entry(&forgotten).is_none() {
            self.last_runs.remove(&forgotten);
        }
    }
}

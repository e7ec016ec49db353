//! The settings that a tenant gives its handler. They are part of the handler's history, so one
//! write changes both its code and its settings.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::Timestamp;
use pumphouse_contract::settings::Limits;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A handler's settings, by name.
pub type Settings = BTreeMap<String, Setting>;

/// One setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Setting {
    /// Its value.
    pub value: String,
    /// When it got this value, by the store's clock.
    pub updated_at: Timestamp,
    /// The name of the token that set it.
    pub updated_by: String,
}

/// Records that a setting was set or unset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SettingChange {
    /// The number of the history's latest entry at that time. 0 before the first deployment.
    pub after_entry: u64,
    /// The setting's name.
    pub name: String,
    /// False if it was unset.
    pub is_set: bool,
    /// When it happened, by the store's clock.
    pub at: Timestamp,
    /// The name of the token that asked for it.
    pub author: String,
}

/// The settings and permissions that a version had when another version replaced it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastRun {
    /// A rollback to the version restores these.
    pub settings: Settings,
    /// A rollback doesn't restore these. It only warns about those that the handler has lost since.
    pub permissions: Permissions,
}

/// The secrets, grants and limits of a handler. A rollback never restores any of them, because that
/// would undo a revocation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Permissions {
    /// The names of the secrets that its tenant has set.
    pub secrets: BTreeSet<String>,
    /// What the operator's grants allow, such as `tcp db.internal:3306`.
    pub grants: BTreeSet<String>,
    /// The limits of each call.
    pub limits: Limits,
}

impl Permissions {
    /// Describes everything that `earlier` allowed and `self` doesn't, each in a short sentence.
    #[must_use]
    pub fn lost_since(&self, earlier: &Self) -> Vec<String> {
        let mut lost = Vec::new();
        for name in earlier.secrets.difference(&self.secrets) {
            lost.push(format!("the secret {name} was unset"));
        }
        for grant in earlier.grants.difference(&self.grants) {
            lost.push(format!("the grant `{grant}` was removed"));
        }

        let (now, before) = (&self.limits, &earlier.limits);
        for (name, is_lowered) in [
            ("memory", now.memory < before.memory),
            ("cpu", is_lower(now.cpu, before.cpu)),
            ("deadline", now.deadline < before.deadline),
        ] {
            if is_lowered {
                lost.push(format!("limits.{name} was lowered"));
            }
        }
        lost
    }
}

/// Whether `limit` is stricter than `earlier`. `None` stands for no limit.
fn is_lower<T: PartialOrd>(limit: Option<T>, earlier: Option<T>) -> bool {
    limit.is_some_and(|limit| earlier.is_none_or(|earlier| limit < earlier))
}

/// The names of the settings that were added, removed or changed.
pub(super) fn changed_names(old: &Settings, new: &Settings) -> Vec<String> {
    let names: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let is_changed =
        |name: &&String| old.get(*name).map(|it| &it.value) != new.get(*name).map(|it| &it.value);
    names.into_iter().filter(is_changed).cloned().collect()
}

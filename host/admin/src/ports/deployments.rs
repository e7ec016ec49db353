//! The trait through which the endpoints deploy handlers and roll them back. The host implements
//! it.

use std::collections::BTreeMap;

use pumphouse_contract::canary::CanaryPlan;
use pumphouse_contract::ports::{BoxFuture, StoreError};
use pumphouse_store::versions::{ChangeError, History, HistoryEntry};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::upload::{Upload, UploadError};

/// The result of a request about a handler's versions.
pub type DeploymentResult<'a, T> = BoxFuture<'a, Result<T, DeploymentError>>;

/// Changes the versions of handlers, which are named `tenant/name`.
///
/// Dropping a future before the version has passed its checks cancels the change.
pub trait Deployments: Send + Sync {
    /// A handler's recent changes.
    fn history<'a>(&'a self, handler: &'a str) -> DeploymentResult<'a, History>;

    /// Receives a component and checks it. Then makes it the active version on all hosts. With
    /// `canary`, it becomes a canary instead: a version on trial, which gets only a share of the
    /// messages. Without `force`, refuses a version that was rolled back.
    fn deploy<'a>(
        &'a self,
        handler: &'a str,
        upload: Upload,
        canary: Option<CanaryPlan>,
        force: bool,
        author: Author,
    ) -> DeploymentResult<'a, HistoryEntry>;

    /// Activates a version from the history, with the settings that it last had. Without `version`,
    /// it activates the previous one. With `expected_number`, it fails unless the history's latest
    /// entry has that number.
    fn roll_back<'a>(
        &'a self,
        handler: &'a str,
        version: Option<&'a str>,
        expected_number: Option<u64>,
        force: bool,
        author: Author,
    ) -> DeploymentResult<'a, RollbackResult>;
}

/// What a rollback has done.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct RollbackResult {
    /// Its entry in the history.
    #[serde(flatten)]
    pub entry: HistoryEntry,
    /// The new value of each setting in `restored_settings`. Null if the setting was unset.
    pub settings: BTreeMap<String, Option<String>>,
    /// Why the version may not work as it did: it doesn't start now, or has lost secrets or grants
    /// since it last ran, or has lower limits.
    pub warnings: Vec<String>,
}

/// The caller who asks for a change.
#[derive(Debug, Clone)]
pub struct Author {
    /// The name of the token, for the history.
    pub token: String,
    /// For the audit log.
    pub description: String,
}

/// Why a handler's code or settings weren't changed.
#[derive(Debug, thiserror::Error)]
pub enum DeploymentError {
    /// The handler's configuration names a file.
    #[error(
        "the handler takes no uploads, because it runs a file on the host; the operator can remove `component` from its configuration"
    )]
    HasFile,
    /// The handler has a database and publishes, but the named subscription has no `deduplicate`.
    /// The host publishes a handler's outgoing messages after the commit, and saves them in between
    /// only with `deduplicate`. So they would be lost if the canary committed, and the publishing
    /// then kept failing.
    #[error(
        "a canary with a database could lose messages that it publishes; deploy without --canary, or let the operator set `deduplicate` for subscription {0}"
    )]
    CanaryWithoutMarks(String),
    /// The handler commits its own transactions. A failed canary's commits would stay, and the
    /// active version would then repeat that work for the same message.
    #[error(
        "a failed canary's commits would stay, because the handler has manual transactions; deploy without --canary"
    )]
    CanaryWithManualTransactions,
    /// The tenant already has this many deployments in progress on this host.
    #[error("the tenant already has {0} deployments in progress; try again when one has ended")]
    TooManyInProgress(usize),
    /// The tenant has started this many deployments on this host in the last minute.
    #[error("the tenant has started {0} deployments in the last minute; try again later")]
    TooFrequent(usize),
    /// The component didn't arrive.
    #[error(transparent)]
    Upload(#[from] UploadError),
    /// The component can't run. The text is the rest of a sentence that starts with "the
    /// component".
    #[error("the version was refused, and nothing has changed: the component {0}")]
    Refused(String),
    /// The active version starts with the current settings, but not with the new ones. The text is
    /// the rest of a sentence that starts with "the component".
    #[error(
        "nothing has changed (--force overrides this), because after the change the component {0}"
    )]
    SettingRefused(String),
    /// A setting can't be checked, because this host doesn't run the active version. Starting
    /// another version with the setting would prove nothing.
    #[error(
        "nothing has changed, because this host can't check the setting until it runs the active version; try again later, or add --force"
    )]
    SettingUnchecked,
    /// The check failed because of the host, not the component. The text is the rest of a sentence
    /// that starts with "the component".
    #[error("nothing has changed; try again later: the component {0}")]
    Unavailable(String),
    /// The store failed in the last step, perhaps after it made the change.
    #[error(
        "the change may or may not have been made; see `pumphouse history` when the store works: {0}"
    )]
    Unconfirmed(StoreError),
    /// The history doesn't allow the change, or the store failed.
    #[error(transparent)]
    Change(#[from] ChangeError),
}

impl From<StoreError> for DeploymentError {
    fn from(error: StoreError) -> Self {
        Self::Change(error.into())
    }
}

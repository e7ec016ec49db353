//! The part of the status that says what needs attention.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Something that needs attention. `subject` and `text` together are a sentence.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AttentionItem {
    /// `store`, `configuration`, `host`, `handler`, `undeployed`, `canary`, `requests`, `worker`,
    /// `shortage`, `dead-letters`, `subscription`, `paused`, `notice`, `backlog`,
    /// `unfinished`, `queue` or `tenants`. Later versions may add kinds.
    pub kind: String,
    pub level: AttentionLevel,
    pub subject: String,
    pub text: String,
    /// The cause, or what to do.
    pub detail: Option<String>,
    /// The arguments for `pumphouse` that lead further. Empty if the status has all there is.
    pub command: Vec<String>,
    /// The tenant, if the item concerns all its subscriptions.
    pub tenant: Option<String>,
    pub subscription: Option<String>,
    /// A handler's full name, or `TENANT/*` for dead letters that no handler got.
    pub handler: Option<String>,
    /// The group of the dead letters, if they all have one cause.
    pub group: Option<String>,
}

#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum AttentionLevel {
    /// Work doesn't get done.
    Error,
    #[default]
    Warning,
}

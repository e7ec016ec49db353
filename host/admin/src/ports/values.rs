//! How the host keeps the settings and secrets of handlers.

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::{BoxFuture, StoreError};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::deployments::{Author, DeploymentError};

/// The settings and secrets that tenants have set. Nothing here returns a secret's value.
pub trait ValuesPort: Send + Sync {
    /// A handler's values of one kind, sorted by name.
    fn list<'a>(&'a self, handler: &'a str, kind: ValueKind) -> ValueResult<'a, Vec<ValueInfo>>;

    /// Adds, replaces or removes a value. A change of a setting is refused if the handler's version
    /// would then no longer start. A change of a secret isn't checked in that way.
    fn change(&self, change: ValueChange) -> ValueResult<'_, ()>;
}

/// The result of a request to [`ValuesPort`].
pub type ValueResult<'a, T> = BoxFuture<'a, Result<T, ValueError>>;

/// Why a value can't be read or changed. The texts never quote a value.
#[derive(Debug, thiserror::Error)]
pub enum ValueError {
    /// The name or the value is invalid, whichever handler it is for.
    #[error("{0}")]
    Invalid(String),
    /// The handler's grants, its other values or the host's `secrets_key` don't allow the change.
    #[error("{0}")]
    Conflict(String),
    /// The handler or the value doesn't exist.
    #[error("{0}")]
    NotFound(String),
    /// The store failed. The change may still have been applied.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A setting failed the checks of a deployment.
    #[error(transparent)]
    Deployment(#[from] DeploymentError),
}

/// Whether a value is a setting or a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ValueKind {
    /// Stored and listed as it is.
    Setting,
    /// Stored encrypted, and never shown.
    Secret,
}

impl ValueKind {
    /// The name in messages.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Setting => "setting",
            Self::Secret => "secret",
        }
    }
}

/// A request to set or unset one value.
pub struct ValueChange {
    /// `tenant/name`.
    pub handler: String,
    /// Whether it is a setting or a secret.
    pub kind: ValueKind,
    /// Its name.
    pub name: String,
    /// `None` unsets it.
    pub value: Option<String>,
    /// Changes a setting without checking that the handler's version starts with it.
    pub force: bool,
    /// Who asks for it.
    pub author: Author,
}

/// A setting, or the description of a secret.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ValueInfo {
    /// Its name.
    pub name: String,
    /// The value of a setting. A secret has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// When it was last set.
    pub updated_at: Timestamp,
    /// The name of the token that set it.
    pub updated_by: String,
    /// Why the handler doesn't get it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

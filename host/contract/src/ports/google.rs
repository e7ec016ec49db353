//! How the host gets Google's tokens for a handler.

use std::fmt;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use crate::future::BoxFuture;
use crate::{TextError, text_error};

/// The scope for all APIs of Google Cloud.
pub const CLOUD_SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";

/// Maximum size of an audience, or of all scopes together.
const MAX_KIND_BYTES: usize = 1024;

/// Google's IAM Credentials API, called with the host's own identity.
pub trait GoogleIam: fmt::Debug + Send + Sync {
    /// Returns a new token of the service account with this email address. Has a timeout, and
    /// doesn't retry.
    ///
    /// # Errors
    /// Google gives no token, or the account is the host's own, which no handler may use.
    fn generate_token<'a>(
        &'a self,
        account: &'a str,
        kind: &'a GoogleTokenKind,
    ) -> BoxFuture<'a, Result<GoogleToken, GoogleTokenError>>;
}

/// What a token is for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GoogleTokenKind {
    /// An access token for these scopes, which are separated by spaces.
    Access(String),
    /// An ID token for this audience.
    Id(String),
}

impl GoogleTokenKind {
    /// An access token for [`CLOUD_SCOPE`].
    #[must_use]
    pub fn cloud() -> Self {
        Self::Access(CLOUD_SCOPE.to_owned())
    }

    /// Checks the length of the scopes or the audience, which a handler or a sender has chosen.
    ///
    /// # Errors
    /// It is empty or too long.
    pub fn check(&self) -> Result<(), GoogleTokenError> {
        let (name, text) = match self {
            Self::Access(scopes) => ("scopes", scopes),
            Self::Id(audience) => ("audience", audience),
        };
        if text.is_empty() || text.len() > MAX_KIND_BYTES {
            let problem = text_error!("the {name} must have 1 to {MAX_KIND_BYTES} bytes");
            return Err(GoogleTokenError::Invalid(problem));
        }
        Ok(())
    }
}

/// A token of a service account. `Debug` omits it.
#[derive(Clone, Serialize, Deserialize)]
pub struct GoogleToken {
    /// The token itself.
    pub value: String,
    /// When it stops working.
    pub expires: SystemTime,
    /// The id of the host's own Google Cloud project, for a handler whose account doesn't name a
    /// project. It is set only in a token for [`CLOUD_SCOPE`], and only if [`project_of_account`]
    /// finds no project in the account's address.
    pub host_project: Option<String>,
}

impl GoogleToken {
    /// The time until the token expires. Zero if it has expired.
    #[must_use]
    pub fn expires_in(&self) -> Duration {
        self.expires.duration_since(SystemTime::now()).unwrap_or_default()
    }
}

impl fmt::Debug for GoogleToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GoogleToken").field("expires", &self.expires).finish_non_exhaustive()
    }
}

/// Why there is no token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum GoogleTokenError {
    /// The request is wrong, for example its audience.
    #[error("{0}")]
    Invalid(TextError),
    /// The operator must change something.
    #[error("{0}")]
    Denied(TextError),
    /// A later attempt may succeed.
    #[error("{0}")]
    Unavailable(TextError),
}

/// The project id in a service account's address. Compute Engine's default account has none.
#[must_use]
pub fn project_of_account(account: &str) -> Option<String> {
    let (name, domain) = account.split_once('@')?;
    let project = match domain {
        "appspot.gserviceaccount.com" => name,
        _ => domain.strip_suffix(".iam.gserviceaccount.com")?,
    };
    // The project `example.com:shop` appears as `shop.example.com`.
    match project.split_once('.') {
        Some((project, organization)) => Some(format!("{organization}:{project}")),
        None => Some(project.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_accounts_name_their_project() {
        for (account, project) in [
            ("orders@shop.iam.gserviceaccount.com", Some("shop")),
            ("orders@shop.example.com.iam.gserviceaccount.com", Some("example.com:shop")),
            ("shop@appspot.gserviceaccount.com", Some("shop")),
            ("123-compute@developer.gserviceaccount.com", None),
        ] {
            assert_eq!(project_of_account(account).as_deref(), project);
        }
    }
}

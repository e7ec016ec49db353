//! How the host gets AWS keys for a handler.

use std::fmt;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::TextError;
use crate::future::BoxFuture;

/// The longest session name that AWS allows.
const MAX_SESSION_NAME_LEN: usize = 64;

/// AWS's Security Token Service, called with the host's own identity.
pub trait Sts: fmt::Debug + Send + Sync {
    /// Returns new keys for a role. Has a timeout, and doesn't retry.
    ///
    /// # Errors
    /// The text tells the operator why there are no keys.
    fn assume_role<'a>(&'a self, role: &'a AwsRole) -> BoxFuture<'a, Result<AwsKeys, StsError>>;
}

/// Why there are no keys for a role.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StsError {
    /// The operator must change something, such as the role's trust policy.
    #[error("{0}")]
    Denied(TextError),
    /// A later attempt may succeed.
    #[error("{0}")]
    Unavailable(TextError),
}

/// `grants.aws_role`: a role, and the handler for which the host assumes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AwsRole {
    /// The role's ARN.
    pub arn: String,
    /// Names the handler in AWS's logs.
    pub session_name: String,
    /// Names the tenant. A role's trust policy can require this id, so that another tenant can't
    /// trick the host into assuming the role.
    pub external_id: String,
}

impl AwsRole {
    /// `handler` is the full name, `tenant/name`.
    #[must_use]
    pub fn new(arn: &str, handler: &str) -> Self {
        let (tenant, _) = handler.split_once('/').unwrap_or_default();
        Self {
            arn: arn.to_owned(),
            session_name: handler.replace('/', "@").chars().take(MAX_SESSION_NAME_LEN).collect(),
            external_id: format!("pumphouse:{tenant}"),
        }
    }
}

/// The temporary keys of a role. `Debug` omits them.
#[derive(Clone, Serialize, Deserialize)]
pub struct AwsKeys {
    /// The access key's id.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
    /// The session token.
    pub session_token: String,
    /// When the keys stop working.
    pub expires: SystemTime,
    /// The host's region.
    pub region: String,
}

impl fmt::Debug for AwsKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AwsKeys").field("expires", &self.expires).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_name_is_cut_in_the_session_name_but_never_in_the_external_id() {
        let tenant = "t".repeat(63);
        let role = AwsRole::new("arn", &format!("{tenant}/orders"));
        assert_eq!(role.session_name, format!("{tenant}@"));
        assert_eq!(role.external_id, format!("pumphouse:{tenant}"));
    }
}

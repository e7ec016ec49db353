//! The settings of a handler that the host sends to its tenant's worker. These types hold secrets,
//! so they have no `Debug`.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::lambda::LambdaTrigger;
use pumphouse_contract::settings::Limits;
use serde::{Deserialize, Serialize};

use crate::network::{HttpGrant, TcpRule};

/// Shorter secrets aren't redacted, because they would match unrelated text.
pub const MIN_SECRET_BYTES: usize = 4;

/// The settings of a handler that its calls use.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct VersionSpec {
    /// The handler's name, as `tenant/name`.
    pub name: String,
    /// Whether the tenant uploads the component. Such a tenant can't edit the host's configuration,
    /// so the advice in a fault names a command to run instead of a key to add.
    pub takes_uploads: bool,
    /// Limits for each call.
    pub limits: Limits,
    /// The event that a function for AWS Lambda gets.
    pub lambda_trigger: LambdaTrigger,
    /// What the guest can access.
    pub grants: VersionGrants,
}

/// The grants of a version, with the values of its secrets.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct VersionGrants {
    /// Whether the guest may log. The supervisor checks this again.
    pub logging: bool,
    /// Settings by name.
    pub config: Option<BTreeMap<String, String>>,
    /// The names in `config` whose values came from an environment variable or a file. Logs hide
    /// these values like secrets.
    pub config_references: BTreeSet<String>,
    /// Secrets by name.
    pub secrets: BTreeMap<String, String>,
    /// The allowed requests. The supervisor checks their servers again.
    pub http: HttpGrant,
    /// The allowed connections. The supervisor checks them again, and counts them.
    pub tcp: Vec<TcpRule>,
}

impl VersionGrants {
    /// The settings and secrets by name. A secret hides a setting with the same name.
    pub fn values(&self) -> BTreeMap<&str, &str> {
        let all = self.config.iter().flatten().chain(&self.secrets);
        all.map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// The value of the first of these names that is a secret or a setting.
    pub fn first_value(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| match self.secrets.get(*name) {
            Some(secret) => Some(secret.as_str()),
            None => Some(self.config.as_ref()?.get(*name)?.as_str()),
        })
    }

    /// The names and values of the settings that came from a variable or a file. They may be
    /// confidential too.
    pub fn referenced_settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let settings = self.config.iter().flatten();
        let references = settings.filter(|(name, _)| self.config_references.contains(*name));
        references.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The names of the secrets that can't be redacted, because all their lines are shorter than
    /// [`MIN_SECRET_BYTES`]. Values are redacted line by line.
    pub fn too_short_to_redact(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for (name, value) in &self.secrets {
            let max_line = value.lines().map(|line| line.trim().len()).max().unwrap_or(0);
            if (1..MIN_SECRET_BYTES).contains(&max_line) {
                names.push(name.as_str());
            }
        }
        names
    }
}

/// Whether a setting or secret can be passed to a guest as an environment variable.
///
/// Guests store a variable as `NAME=value`, ended by a zero byte. So they would misread a name with
/// `=`, and anything with a zero byte. The guest can still read such a value through the interfaces
/// for settings and secrets.
pub fn can_be_variable(name: &str, value: &str) -> bool {
    !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_too_short_if_all_its_lines_are() {
        let secrets = [("pin", "123\n456"), ("key", "a long line\n=="), ("empty", "")];
        let secrets = secrets.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let grants = VersionGrants { secrets, ..VersionGrants::default() };
        assert_eq!(grants.too_short_to_redact(), ["pin"]);
    }
}

//! A handler's environment variables: its settings and secrets, and the variables that tell cloud
//! SDKs where to get its credentials. The host's own variables are never included.

use pumphouse_outbound::{GOOGLE_METADATA_HOST, GoogleAccount as _};
use pumphouse_protocol::{VersionSpec, can_be_variable};

use super::identity::{Identity, PROJECT_VARIABLES};

/// The variables for the AWS region. Both are set, because JavaScript's SDK reads only the first,
/// and Python's only the second.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// Returns the names and values.
pub(crate) fn variables<'a>(
    spec: &'a VersionSpec,
    identity: Option<&'a Identity>,
) -> Vec<(&'a str, &'a str)> {
    let mut by_name = spec.grants.values();
    if let Some(endpoint) = identity.and_then(|identity| identity.aws.as_ref()) {
        by_name.extend(endpoint.variables());
        if let Some(region) = region(spec, identity) {
            for name in REGION_VARIABLES {
                by_name.entry(name).or_insert(region);
            }
        }
    }
    // An SDK would pair this variable with the handler's own keys, which may be another account's.
    if let Some(account) = identity.and_then(|identity| identity.aws_account.as_ref())
        && !by_name.contains_key("AWS_ACCESS_KEY_ID")
    {
        by_name.entry("AWS_ACCOUNT_ID").or_insert(account);
    }
    if let Some(account) = identity.and_then(|identity| identity.google.as_ref()) {
        // If this variable is missing, Google's library for Go first tests whether there is a
        // metadata server. That request lacks the header that the server requires. With the
        // variable, the library skips the test.
        by_name.entry("GCE_METADATA_HOST").or_insert(GOOGLE_METADATA_HOST);
        if let Some(project) = account.project() {
            for name in PROJECT_VARIABLES {
                by_name.entry(name).or_insert(project);
            }
        }
    }
    by_name.into_iter().filter(|(name, value)| can_be_variable(name, value)).collect()
}

/// The AWS region in the handler's settings or secrets. If it has none there but has a role,
/// returns the host's region.
pub(crate) fn region<'a>(spec: &'a VersionSpec, identity: Option<&'a Identity>) -> Option<&'a str> {
    spec.grants.first_value(&REGION_VARIABLES).or_else(|| identity?.aws_region())
}

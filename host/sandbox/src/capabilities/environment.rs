//! A handler's environment variables: its settings and secrets, never the host's own variables.

use std::collections::BTreeMap;

use crate::guest::Services;

/// Returns the names and values. A secret hides a setting with the same name.
pub(super) fn variables(services: &Services) -> Vec<(&str, &str)> {
    let grants = &services.spec.grants;
    let settings = grants.config.iter().flatten().map(|(name, value)| (&**name, &**value));
    let secrets = grants.secrets.iter().map(|(name, value)| (&**name, value.expose()));

    let by_name: BTreeMap<_, _> = settings.chain(secrets).collect();
    by_name.into_iter().filter(|(name, value)| can_be_variable(name, value)).collect()
}

/// Guests store variables as `NAME=value`, ended by a zero byte. They would misread the others,
/// which remain available as settings and secrets.
fn can_be_variable(name: &str, value: &str) -> bool {
    !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0')
}

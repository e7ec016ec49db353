//! A handler's environment variables: its settings and secrets, and the way to the keys of its AWS
//! role. Never the host's own variables.

use std::collections::BTreeMap;

use crate::role::RoleKeys;
use crate::settings::HandlerSpec;

/// Python's SDK reads only the second, and JavaScript's only the first.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// The settings and secrets by name. A secret hides a setting with the same name.
fn granted(spec: &HandlerSpec) -> BTreeMap<&str, &str> {
    let settings = spec.grants.config.iter().flatten().map(|(name, value)| (&**name, &**value));
    let secrets = spec.grants.secrets.iter().map(|(name, value)| (&**name, value.expose()));
    settings.chain(secrets).collect()
}

/// Returns the names and values.
pub(crate) fn variables<'a>(
    spec: &'a HandlerSpec,
    role: Option<&'a RoleKeys>,
) -> Vec<(&'a str, &'a str)> {
    let mut by_name = granted(spec);
    if let Some(role) = role {
        by_name.extend(role.endpoint.variables());
        if let Some(region) = region(spec, Some(role)) {
            for name in REGION_VARIABLES {
                by_name.entry(name).or_insert(region);
            }
        }
    }
    by_name.into_iter().filter(|(name, value)| can_be_variable(name, value)).collect()
}

/// The handler's own region, or else the host's if the handler has a role.
pub(crate) fn region<'a>(spec: &'a HandlerSpec, role: Option<&'a RoleKeys>) -> Option<&'a str> {
    let grants = &spec.grants;
    let own_region = REGION_VARIABLES.iter().find_map(|name| match grants.secrets.get(*name) {
        Some(secret) => Some(secret.expose()),
        None => Some(grants.config.as_ref()?.get(*name)?.as_str()),
    });
    own_region.or_else(|| role?.region())
}

/// Guests store variables as `NAME=value`, ended by a zero byte. They would misread the others,
/// which remain available as settings and secrets.
fn can_be_variable(name: &str, value: &str) -> bool {
    !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0')
}

/// Warns about secrets and settings that can't be environment variables.
pub(crate) fn warn_about_missing_variables(spec: &HandlerSpec) {
    for (name, _) in granted(spec).iter().filter(|(name, value)| !can_be_variable(name, value)) {
        tracing::warn!(
            handler = spec.name,
            name,
            "secret or setting left out of the environment: remove zero bytes, and `=` from its name"
        );
    }
}

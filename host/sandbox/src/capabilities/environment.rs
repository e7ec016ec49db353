//! A handler's environment variables: its settings and secrets, and the way to the keys of its AWS
//! role. Never the host's own variables.

use std::collections::BTreeMap;

use crate::guest::Services;
use crate::role::AssumedRole;

/// Python's SDK reads only the second, and JavaScript's only the first.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// Returns the names and values. A secret hides a setting with the same name.
pub(super) fn variables(services: &Services) -> Vec<(&str, &str)> {
    let grants = &services.spec.grants;
    let settings = grants.config.iter().flatten().map(|(name, value)| (&**name, &**value));
    let secrets = grants.secrets.iter().map(|(name, value)| (&**name, value.expose()));

    let mut by_name: BTreeMap<_, _> = settings.chain(secrets).collect();
    if let Some(role) = &services.role {
        add_aws_variables(&mut by_name, role);
    }
    by_name.into_iter().filter(|(name, value)| can_be_variable(name, value)).collect()
}

/// The handler's own region comes before the host's.
fn add_aws_variables<'a>(variables: &mut BTreeMap<&'a str, &'a str>, role: &'a AssumedRole) {
    for (name, value) in role.endpoint().variables() {
        variables.insert(name, value);
    }

    let own_region = REGION_VARIABLES.iter().find_map(|name| variables.get(name).copied());
    if let Some(region) = own_region.or(role.region()) {
        for name in REGION_VARIABLES {
            variables.entry(name).or_insert(region);
        }
    }
}

/// Guests store variables as `NAME=value`, ended by a zero byte. They would misread the others,
/// which remain available as settings and secrets.
fn can_be_variable(name: &str, value: &str) -> bool {
    !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0')
}

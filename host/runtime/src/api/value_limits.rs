//! Which names and values a tenant may set. No error quotes a value.

use pumphouse_admin::{ValueError, ValueKind};
use pumphouse_config::HandlerConfig;
use pumphouse_sandbox::MIN_SECRET_BYTES;
use pumphouse_store::versions::Settings;

use crate::handlers::grants;
use crate::tenant_data::DecryptedSecrets;

const MAX_NAME_BYTES: usize = 64;
const MAX_VALUE_BYTES: usize = 8 * 1024;

// Limits for all values of a handler together.
const MAX_VALUES: usize = 64;
const MAX_TOTAL_BYTES: usize = 32 * 1024;
/// The host searches the handler's logs for each line of a secret, to redact it. So each line needs
/// memory in the host.
const MAX_SECRET_LINES: usize = 256;

/// The host sets environment variables with this prefix, to tell a handler's AWS SDK where to get
/// the credentials of its role.
const ROLE_PREFIX: &str = "AWS_CONTAINER_";

pub(super) fn check_name(handler: &HandlerConfig, name: &str) -> Result<(), ValueError> {
    let is_valid = name.len() <= MAX_NAME_BYTES
        && name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.'));
    if !is_valid {
        return Err(ValueError::Invalid(format!(
            "invalid name; use up to {MAX_NAME_BYTES} letters, digits, `_`, `-` and `.`, and \
             start with a letter or `_`"
        )));
    }

    let is_for_role = handler.grants.aws_role.is_some() && name.starts_with(ROLE_PREFIX);
    if is_for_role || grants::defines(handler, name) {
        return Err(ValueError::Conflict(format!(
            "{name} belongs to the operator's grants; choose another name, or ask the operator"
        )));
    }
    Ok(())
}

pub(super) fn check_value(kind: ValueKind, value: &str) -> Result<(), ValueError> {
    let can_be_redacted = || value.lines().any(|line| line.trim().len() >= MIN_SECRET_BYTES);
    let problem = if value.len() > MAX_VALUE_BYTES {
        format!("the value has {} bytes, but the limit is {MAX_VALUE_BYTES}", value.len())
    } else if value.contains('\0') {
        "the value contains a zero byte; encode it, for example with base64".to_owned()
    } else if kind == ValueKind::Secret && !can_be_redacted() {
        format!(
            "a secret needs a line of at least {MIN_SECRET_BYTES} bytes, or the host can't remove it from \
             logs; use a setting for a shorter value"
        )
    } else {
        return Ok(());
    };
    Err(ValueError::Invalid(problem))
}

/// Checks the values that a handler would have after `name` is set as this kind.
pub(super) fn check_all(
    name: &str,
    kind: ValueKind,
    settings: &Settings,
    decrypted: &DecryptedSecrets,
) -> Result<(), ValueError> {
    if settings.contains_key(name) && decrypted.names().any(|secret| secret == name) {
        let other = if kind == ValueKind::Secret { ValueKind::Setting } else { ValueKind::Secret };
        return Err(ValueError::Conflict(format!("{name} is a {}; unset it first", other.label())));
    }

    let secrets = || decrypted.values.values().map(|secret| secret.expose());
    let count = settings.len() + decrypted.names().count();
    let all = settings.values().map(|setting| setting.value.as_str()).chain(secrets());

    let limit = if count > MAX_VALUES {
        format!("{MAX_VALUES} settings and secrets")
    } else if all.map(str::len).sum::<usize>() > MAX_TOTAL_BYTES {
        format!("{MAX_TOTAL_BYTES} bytes of settings and secrets")
    } else if secrets().flat_map(str::lines).count() > MAX_SECRET_LINES {
        format!("{MAX_SECRET_LINES} lines of secrets")
    } else {
        return Ok(());
    };
    Err(ValueError::Conflict(format!("a handler can have at most {limit}; unset some first")))
}

//! The names and ids that logs, dead letters and the store have in common.

use sha2::{Digest, Sha256};

const SHORT_DIGEST_LENGTH: usize = 12;

/// The length of the longest name of a tenant, a handler, a subscription or a token.
pub const MAX_NAME_BYTES: usize = 64;

/// Stands in for the tenant of a shared subscription, which belongs to the operator.
pub const ALL_TENANTS: &str = "*";

/// Whether a tenant, a handler, a subscription or a token can have this name.
#[must_use]
pub fn is_name(name: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&name.len())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
}

/// The name of the subscription that reads one tenant's part of a shared subscription.
#[must_use]
pub fn tenant_subscription(shared: &str, tenant: &str) -> String {
    format!("{shared}@{tenant}")
}

/// Splits a [`tenant_subscription`] into its parts. `None` for a subscription in the file.
#[must_use]
pub fn split_tenant_subscription(name: &str) -> Option<(&str, &str)> {
    name.split_once('@')
}

/// Returns the tenant from the `tenant/name` of a token or a handler. Empty if there is no slash.
#[must_use]
pub fn tenant_of(name: &str) -> &str {
    name.split_once('/').map_or("", |(tenant, _)| tenant)
}

/// The start of a digest, as logs, dead letters and commands show it.
#[must_use]
pub fn short_digest(digest: &str) -> &str {
    digest.get(..SHORT_DIGEST_LENGTH).unwrap_or(digest)
}

/// The first hexadecimal digits of a hash of all parts.
#[must_use]
pub fn hash(parts: &[&[u8]], digits: usize) -> String {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update((part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.finalize().iter().take(digits / 2).map(|byte| format!("{byte:02x}")).collect()
}

//! The names and ids that logs, dead letters and the store have in common.

use sha2::{Digest, Sha256};

const SHORT_DIGEST_LENGTH: usize = 12;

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
